//! The commit protocol of Sinfonia's minitransactions (Aguilera, Merchant, Shah, Veitch, Karamanolis, SOSP 2007).
//!
//! Peer 1 is the management node, peers 2 and 3 are memory nodes, and the others are coordinators, which keep no log. A
//! transaction commits if and only if both memory nodes vote for it. The management node recovers a stuck transaction by
//! forcing the nodes that have not voted to vote against it. A node forgets aborted transactions after two epochs, and
//! votes against all transactions of that age.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A memory node does not persist a forced abort before it votes.
    UnsavedVote,
    /// A memory node does not restore its epoch after a restart, so it accepts transactions that it has forgotten.
    ForgetsEpoch,
}

pub const BUGS: [(Bug, &str); 2] = [(Bug::UnsavedVote, "unsaved-vote"), (Bug::ForgetsEpoch, "forgets-epoch")];

const MANAGER: u32 = 1;
const NODES: [u32; 2] = [2, 3];
const TICK: Duration = Duration::from_millis(100);
const EPOCH_TICKS: u32 = 4;
/// A memory node asks for recovery when it has been uncertain for this many ticks.
const RECOVERY_TICKS: u32 = 5;
/// Each transaction locks one of this many addresses at both memory nodes.
const ADDRESSES: u32 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Transaction {
    epoch: u32,
    id: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Status {
    Uncertain,
    Committed,
    Aborted,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Epoch(u32),
    Prepare(Transaction),
    /// The flag says whether the vote is for committing.
    Vote(Transaction, bool),
    Decide(Transaction, Status),
    Recover(Transaction),
    RequestAbort(Transaction),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Sinfonia {
    number: u32,
    peers: u32,
    ticks: u32,
    /// Durable, like `log`.
    epoch: u32,
    /// At a memory node: the transactions on which it has voted. Committed ones are kept for the whole run.
    log: BTreeMap<Transaction, Status>,
    /// At a memory node: the uncertain transactions, which hold locks, and the tick at which each took its lock.
    locks: BTreeMap<Transaction, u32>,
    /// At a memory node: the last decision that it applied.
    applied: Option<(Transaction, Status)>,
    /// At a coordinator or the management node: the nodes that have voted for each undecided transaction.
    votes: BTreeMap<Transaction, BTreeSet<PeerId>>,
}

impl Protocol for Sinfonia {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.epoch, self.log) = cx.load(b"state").unwrap_or_default();
        if *cx.config == Some(Bug::ForgetsEpoch) && NODES.contains(&self.number) {
            self.epoch = 0;
        }
        let uncertain = self.log.iter().filter(|(_, status)| **status == Status::Uncertain);
        self.locks = uncertain.map(|(transaction, _)| (*transaction, 0)).collect();
        cx.enter(match self.number {
            MANAGER => "manager",
            number if NODES.contains(&number) => "memory-node",
            _ => "coordinator",
        });
        cx.set_timer(first_tick(TICK, self.number), ());
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.set_timer(TICK, ());
        self.ticks += 1;
        if self.number == MANAGER {
            if self.ticks.is_multiple_of(EPOCH_TICKS) {
                self.epoch += 1;
                self.save(cx);
            }
            cx.send_all(cx.peer_ids(2..=self.peers), &Message::Epoch(self.epoch));
        } else if NODES.contains(&self.number) {
            let stuck = self.locks.iter().filter(|(_, since)| self.ticks - **since >= RECOVERY_TICKS);
            stuck.for_each(|(transaction, _)| cx.send_to(MANAGER, Message::Recover(*transaction)));
        } else if !self.ticks.is_multiple_of(2) {
            let transaction = Transaction { epoch: self.epoch, id: cx.rng.next_u64() as u32 };
            self.votes.insert(transaction, BTreeSet::new());
            cx.send_all(cx.peer_ids(NODES), &Message::Prepare(transaction));
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Epoch(epoch) if epoch > self.epoch => {
                self.epoch = epoch;
                self.log.retain(|transaction, status| *status != Status::Aborted || !is_stale(*transaction, epoch));
                self.save(cx);
            }
            Message::Prepare(transaction) => {
                if !self.log.contains_key(&transaction) {
                    let is_locked = self.locks.keys().any(|other| other.id % ADDRESSES == transaction.id % ADDRESSES);
                    if is_locked || is_stale(transaction, self.epoch) {
                        self.log.insert(transaction, Status::Aborted);
                    } else {
                        self.log.insert(transaction, Status::Uncertain);
                        self.locks.insert(transaction, self.ticks);
                    }
                    self.save(cx);
                }
                cx.send(from, Message::Vote(transaction, self.log[&transaction] != Status::Aborted));
            }
            Message::RequestAbort(transaction) => {
                let status = *self.log.entry(transaction).or_insert(Status::Aborted);
                if *cx.config != Some(Bug::UnsavedVote) {
                    self.save(cx);
                }
                cx.send(from, Message::Vote(transaction, status != Status::Aborted));
            }
            Message::Decide(transaction, status) if self.locks.contains_key(&transaction) => {
                self.locks.remove(&transaction);
                self.log.insert(transaction, status);
                self.applied = Some((transaction, status));
                self.save(cx);
            }
            Message::Recover(transaction) => {
                self.votes.entry(transaction).or_default();
                cx.send_all(cx.peer_ids(NODES), &Message::RequestAbort(transaction));
            }
            Message::Vote(transaction, is_yes) => {
                let Some(voters) = self.votes.get_mut(&transaction) else { return };
                voters.insert(from);
                if !is_yes || voters.len() == NODES.len() {
                    self.votes.remove(&transaction);
                    let status = if is_yes { Status::Committed } else { Status::Aborted };
                    cx.send_all(cx.peer_ids(NODES), &Message::Decide(transaction, status));
                }
            }
            _ => {}
        }
    }
}

fn is_stale(transaction: Transaction, epoch: u32) -> bool {
    transaction.epoch + 2 <= epoch
}

impl Sinfonia {
    fn save(&self, cx: &mut Context<'_, Self>) {
        cx.save(b"state", &(self.epoch, &self.log));
    }
}

/// The first node that applied a decision for each transaction, and that decision.
type Decisions = BTreeMap<Transaction, (u32, Status)>;

fn atomicity(decisions: &mut Decisions, peer: &Peer<'_, Sinfonia>, _: &World<'_, Sinfonia>) -> Result<(), String> {
    let (Some((transaction, status)), node) = (peer.state.applied, peer.seat.peerid) else { return Ok(()) };
    let (other, first) = *decisions.entry(transaction).or_insert((node, status));
    if first == status {
        return Ok(());
    }
    Err(format!("transaction {} is {status:?} at node {node}, but {first:?} at node {other}", transaction.id))
}

impl Launch for Sinfonia {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { number: seat.peerid, peers: seat.peers, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::incremental("atomicity", "the memory nodes apply the same decision to a transaction", atomicity)]
    }
}

#[cfg(test)]
mod tests {
    use super::Sinfonia;
    use crate::aimed::{DelayNext, Schedule};

    /// A prepare is delayed until recovery has aborted its transaction and its receiver has restarted.
    #[test]
    fn aimed_faults_trigger_unsaved_vote() {
        let schedule = Schedule::new(4).first("Prepare", 3, DelayNext, 560).crash(3, 650..651);
        schedule.assert_triggers::<Sinfonia>("unsaved-vote", "atomicity");
    }

    /// A prepare is delayed until its receiver has forgotten the forced abort, and arrives just after a restart.
    #[test]
    fn aimed_faults_trigger_forgets_epoch() {
        let schedule = Schedule::new(4).first("Prepare", 3, DelayNext, 750).crash(3, 850..851);
        schedule.assert_triggers::<Sinfonia>("forgets-epoch", "atomicity");
    }
}
