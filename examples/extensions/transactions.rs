//! Transfers between accounts by two-phase commit, with recovery from the logs (Gray, 1978).
//!
//! Peer 1 is the coordinator, and every other peer holds one account. The coordinator logs each transfer's start,
//! decision and end. After a restart, it aborts undecided transfers and resends its logged decisions. An account that
//! has voted yes stays locked until it receives the decision.

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(100);
/// The coordinator's vote timeout.
const VOTE_TICKS: u32 = 4;
const BALANCE: i64 = 100;
/// The points at which the coordinator writes its log.
const LOG_POINTS: [&str; 3] = ["begin", "decide", "end"];

pub struct Config {
    peers: u32,
    transfers: u64,
    /// Injected bug: the coordinator announces a decision without logging it.
    forgets_decision: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Prepare { id: u64, change: i64 },
    Vote { id: u64, is_yes: bool },
    Decision { id: u64, commits: bool },
    Ack { id: u64 },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

/// The coordinator's log record of a transfer.
#[derive(Clone, Serialize, Deserialize)]
struct Transfer {
    /// `(account, balance change)` for both participants.
    changes: [(u32, i64); 2],
    decision: Option<bool>,
}

/// Volatile state of a transfer's current phase: the accounts that have responded, and the elapsed ticks.
#[derive(Clone, Default, Serialize)]
struct Round {
    responded: BTreeSet<u32>,
    ticks: u32,
}

#[derive(Clone, Default, Serialize)]
pub struct Coordinator {
    begun: u64,
    open: BTreeMap<u64, (Transfer, Round)>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Account {
    balance: i64,
    /// The transfer that holds the lock, and its pending change to the balance.
    prepared: Option<(u64, i64)>,
    /// Whether each past transfer committed. Prevents a delayed message from preparing a finished transfer again.
    outcomes: BTreeMap<u64, bool>,
}

#[derive(Clone, Serialize)]
pub enum Transactions {
    Coordinator(Coordinator),
    Account(Account),
}

type Cx<'a> = Context<'a, Transactions>;

impl Protocol for Transactions {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Cx<'_>) {
        match self {
            Self::Coordinator(coordinator) => coordinator.recover(cx),
            Self::Account(account) => {
                *account = cx.load(b"account").unwrap_or_else(|| account.clone());
                account.show(cx);
                cx.done();
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_>, (): ()) {
        if let Self::Coordinator(coordinator) = self {
            coordinator.tick(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_>, from: PeerId, message: Message) {
        match (self, cx.peer_number(from)) {
            (Self::Coordinator(coordinator), Some(from)) => coordinator.receive(cx, from, &message),
            (Self::Account(account), Some(1)) => account.receive(cx, &message),
            _ => {}
        }
    }
}

impl Coordinator {
    fn recover(&mut self, cx: &mut Cx<'_>) {
        cx.show_role("coordinator", "");
        self.begun = cx.load(b"begun").unwrap_or(0);
        for id in 1..=self.begun {
            let Some(transfer) = cx.load::<Transfer>(&id.to_be_bytes()) else { continue };
            let decision = transfer.decision;
            self.open.insert(id, (transfer, Round::default()));
            cx.begin_operation(id, format_args!("recover transfer {id}"));
            cx.reach(if decision.is_some() { "a decision is recovered" } else { "an undecided transfer is recovered" });
            self.decide(cx, id, decision.unwrap_or(false));
        }
        cx.set_timer(TICK, ());
    }

    fn tick(&mut self, cx: &mut Cx<'_>) {
        for id in self.open.keys().copied().collect::<Vec<_>>() {
            let Some((transfer, round)) = self.open.get_mut(&id) else { continue };
            round.ticks += 1;
            match transfer.decision {
                None if round.ticks > VOTE_TICKS => self.decide(cx, id, false),
                _ if round.ticks > 1 => self.send_phase(cx, id),
                _ => {}
            }
        }
        if self.begun < cx.config.transfers {
            self.begin(cx);
        }
        cx.progress("transfers", self.begun - self.open.len() as u64, cx.config.transfers);
        if self.open.is_empty() { cx.done() } else { cx.set_timer(TICK, ()) }
    }

    fn begin(&mut self, cx: &mut Cx<'_>) {
        let accounts = cx.rng.sample(&(2..=cx.config.peers).collect::<Vec<_>>(), 2);
        let (from, to, amount) = (accounts[0], accounts[1], 1 + cx.rng.below(80) as i64);
        let transfer = Transfer { changes: [(from, -amount), (to, amount)], decision: None };
        self.begun += 1;
        cx.save(b"begun", &self.begun);
        cx.save(&self.begun.to_be_bytes(), &transfer);
        cx.reach("begin");
        cx.begin_operation(self.begun, format_args!("transfer {amount} from {from} to {to}"));
        self.open.insert(self.begun, (transfer, Round::default()));
        self.send_phase(cx, self.begun);
    }

    /// Logs the decision, which takes effect once the record is durable. Outgoing messages are held until then.
    fn decide(&mut self, cx: &mut Cx<'_>, id: u64, commits: bool) {
        let Some((transfer, round)) = self.open.get_mut(&id) else { return };
        (transfer.decision, *round) = (Some(commits), Round::default());
        if !cx.config.forgets_decision {
            cx.save(&id.to_be_bytes(), transfer);
        }
        cx.reach("decide");
        self.send_phase(cx, id);
    }

    /// Sends the message of a transfer's current phase to the accounts that have not responded.
    fn send_phase(&self, cx: &mut Cx<'_>, id: u64) {
        let (Transfer { changes, decision }, round) = &self.open[&id];
        for &(account, change) in changes.iter().filter(|(account, _)| !round.responded.contains(account)) {
            cx.send_to(
                account,
                decision.map_or(Message::Prepare { id, change }, |commits| Message::Decision { id, commits }),
            );
        }
    }

    fn receive(&mut self, cx: &mut Cx<'_>, from: u32, message: &Message) {
        let (Message::Vote { id, .. } | Message::Ack { id }) = *message else { return };
        let Some((transfer, round)) = self.open.get_mut(&id) else { return };
        let mut is_last = || round.responded.insert(from) && round.responded.len() == transfer.changes.len();
        match (message, transfer.decision) {
            (&Message::Vote { is_yes, .. }, None) if !is_yes || is_last() => self.decide(cx, id, is_yes),
            (Message::Ack { .. }, Some(commits)) if is_last() => {
                self.open.remove(&id);
                cx.forget(&id.to_be_bytes());
                cx.reach("end");
                if commits { cx.end_operation(id, "committed") } else { cx.fail_operation(id, "aborted") }
            }
            _ => {}
        }
    }
}

impl Account {
    fn receive(&mut self, cx: &mut Cx<'_>, message: &Message) {
        let response = match *message {
            Message::Prepare { id, change } => {
                if self.prepared.is_none() && !self.outcomes.contains_key(&id) && self.balance + change >= 0 {
                    self.prepared = Some((id, change));
                }
                let is_yes = self.prepared == Some((id, change));
                if !is_yes {
                    self.outcomes.entry(id).or_insert(false);
                }
                Message::Vote { id, is_yes }
            }
            Message::Decision { id, commits } => {
                if let Some((_, change)) = self.prepared.take_if(|(prepared, _)| *prepared == id) {
                    self.balance += if commits { change } else { 0 };
                }
                self.outcomes.entry(id).or_insert(commits);
                Message::Ack { id }
            }
            Message::Vote { .. } | Message::Ack { .. } => return,
        };
        cx.save(b"account", self);
        cx.send_to(1, response);
        self.show(cx);
    }

    fn show(&self, cx: &mut Cx<'_>) {
        cx.show_role(if self.prepared.is_some() { "locked" } else { "account" }, self.balance);
        cx.show_cell("Accounts", "balance", self.balance);
        cx.show_cell(
            "Accounts",
            "prepared",
            self.prepared.map_or(String::new(), |(id, change)| format!("{change:+} in {id}")),
        );
        cx.measure("money", self.balance.unsigned_abs());
    }
}

fn account<'a>(peer: &Peer<'a, Transactions>) -> Option<&'a Account> {
    if let Transactions::Account(account) = peer.state { Some(account) } else { None }
}

/// Checks that the balances add up to the initial total. Skipped while any account is locked or down.
fn money_is_conserved(world: &World<'_, Transactions>) -> Result<(), String> {
    let settled = |peer| account(&peer).filter(|account| peer.is_up && account.prepared.is_none()).map(|it| it.balance);
    let expected = BALANCE * i64::from(world.count() - 1);
    let wrong = world.all().skip(1).map(settled).sum::<Option<i64>>().filter(|total| *total != expected);
    wrong.map_or(Ok(()), |total| Err(format!("the accounts have {total} in total, not {expected}")))
}

impl Launch for Transactions {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            peers: parameters::count(parameters, "peers", 5, 3..=100)? as u32,
            transfers: parameters::count(parameters, "transfers", 20, 1..=1000)?,
            forgets_decision: parameters::choice(parameters, "bug", &[((), "forgets-decision")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        match seat.peerid {
            1 => Self::Coordinator(Coordinator::default()),
            _ => Self::Account(Account { balance: BALANCE, prepared: None, outcomes: BTreeMap::new() }),
        }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::always("money_is_conserved", "the balances add up whenever none is locked", money_is_conserved),
            Property::always_each("no_overdraft", "no balance is negative", |peer| {
                account(peer).is_none_or(|it| it.balance >= 0)
            }),
            Property::eventually_each("locks_are_released", "no account stays locked", |peer| {
                account(peer).is_none_or(|account| account.prepared.is_none())
            }),
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        let recoveries = ["a decision is recovered", "an undecided transfer is recovered"];
        LOG_POINTS.into_iter().chain(recoveries).map(Coverage::reachable).collect()
    }
}
