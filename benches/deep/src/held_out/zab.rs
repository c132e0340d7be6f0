//! Zab (Junqueira, Reed, Serafini, "Zab: High-performance broadcast for primary-backup systems", DSN 2011).
//!
//! A peer that hears no leader proposes a new epoch, and adopts the most recent history of a majority. A follower
//! installs the leader's history before it accepts proposals, and again after each restart. The leader proposes an entry
//! at every tick. An entry consists of the epoch in which it was proposed.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A follower persists its current epoch before it has installed the history of that epoch.
    EarlyEpoch,
    /// A follower installs a history even if it has already accepted later proposals of the same epoch.
    BlindSync,
}

pub const BUGS: [(Bug, &str); 2] = [(Bug::EarlyEpoch, "early-epoch"), (Bug::BlindSync, "blind-sync")];

const TICK: Duration = Duration::from_millis(50);
/// A peer proposes an epoch when it has heard no leader for this many ticks plus its own number.
const SILENCE_TICKS: u32 = 5;
/// How long a follower takes to install a history.
const INSTALLATION: Duration = Duration::from_millis(3);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    NewEpoch { epoch: u32 },
    AckEpoch { epoch: u32, current: u32, history: Vec<u32> },
    FollowerInfo { epoch: u32 },
    NewLeader { epoch: u32, history: Vec<u32> },
    Propose { epoch: u32, start: usize, entries: Vec<u32>, committed: usize },
    Ack { epoch: u32, length: usize },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Debug)]
pub enum Timer {
    Tick,
    Install { epoch: u32, leader: PeerId, history: Vec<u32> },
}

#[derive(Clone, Default, Serialize)]
enum Role {
    #[default]
    Syncing,
    Follower,
    /// Holds the current epoch and the history of each peer that has acknowledged the new epoch.
    Candidate(BTreeMap<PeerId, (u32, Vec<u32>)>),
    /// Holds the length of the history that each follower has acknowledged.
    Leader(BTreeMap<PeerId, usize>),
}

impl Role {
    fn name(&self) -> &'static str {
        match self {
            Self::Syncing => "syncing",
            Self::Follower => "follower",
            Self::Candidate(_) => "candidate",
            Self::Leader(_) => "leader",
        }
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Zab {
    number: u32,
    peers: u32,
    role: Role,
    /// The highest epoch that this peer has acknowledged. Durable, like `current` and `history`.
    accepted: u32,
    /// The epoch of the last leader whose history this peer has installed.
    current: u32,
    history: Vec<u32>,
    committed: usize,
    silence: u32,
}

impl Protocol for Zab {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = Timer;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.accepted, self.current, self.history) = cx.load(b"state").unwrap_or_default();
        cx.enter(self.role.name());
        cx.set_timer(first_tick(TICK, self.number), Timer::Tick);
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Tick => self.tick(cx),
            Timer::Install { epoch, leader, history }
                if epoch == self.accepted && matches!(self.role, Role::Syncing) =>
            {
                let is_ahead = self.history.last() == Some(&epoch) && self.history.len() > history.len();
                if !is_ahead || *cx.config == Some(Bug::BlindSync) {
                    (self.history, self.committed) = (history, 0);
                }
                self.current = epoch;
                self.assume(cx, Role::Follower, epoch);
                cx.send(leader, Message::Ack { epoch, length: self.history.len() });
            }
            Timer::Install { .. } => {}
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if let Message::NewLeader { epoch, .. } | Message::Propose { epoch, .. } = message {
            if epoch < self.accepted {
                return;
            } else if epoch > self.accepted {
                self.assume(cx, Role::Syncing, epoch);
            }
            self.silence = 0;
        }
        // The number of other peers that form a majority together with this one.
        let needed = self.peers as usize / 2;
        match (message, &mut self.role) {
            (Message::NewEpoch { epoch }, _) if epoch > self.accepted => {
                self.assume(cx, Role::Syncing, epoch);
                cx.send(from, Message::AckEpoch { epoch, current: self.current, history: self.history.clone() });
            }
            (Message::AckEpoch { epoch, current, history }, Role::Candidate(replies)) if epoch == self.accepted => {
                replies.insert(from, (current, history));
                if replies.len() >= needed {
                    let all = std::mem::take(replies).into_values().chain([(self.current, self.history.clone())]);
                    let (_, history) =
                        all.max_by_key(|(current, history)| (*current, history.len())).unwrap_or_default();
                    (self.current, self.history, self.committed) = (epoch, history.clone(), 0);
                    self.assume(cx, Role::Leader(BTreeMap::new()), epoch);
                    cx.send_all(self.others(cx), &Message::NewLeader { epoch, history });
                }
            }
            (Message::FollowerInfo { epoch }, Role::Leader(_)) if epoch == self.accepted => {
                cx.send(from, Message::NewLeader { epoch, history: self.history.clone() });
            }
            (Message::NewLeader { epoch, history }, Role::Syncing) => {
                if *cx.config == Some(Bug::EarlyEpoch) {
                    cx.save(b"state", &(self.accepted, epoch, &self.history));
                }
                cx.set_timer(INSTALLATION, Timer::Install { epoch, leader: from, history });
            }
            (Message::Propose { epoch, .. }, Role::Syncing) => cx.send(from, Message::FollowerInfo { epoch }),
            (Message::Propose { epoch, start, entries, committed }, Role::Follower) if start <= self.history.len() => {
                self.history.extend(entries.iter().skip(self.history.len() - start));
                self.committed = self.committed.max(committed);
                self.save(cx);
                cx.send(from, Message::Ack { epoch, length: self.history.len() });
            }
            (Message::Ack { epoch, length }, Role::Leader(acknowledged)) if epoch == self.accepted => {
                let known = acknowledged.entry(from).or_default();
                *known = length.max(*known);
                let is_replicated = |length: &&usize| acknowledged.values().filter(|it| it >= length).count() >= needed;
                self.committed = acknowledged.values().filter(is_replicated).max().copied().unwrap_or(0);
            }
            _ => {}
        }
    }
}

impl Zab {
    fn tick(&mut self, cx: &mut Context<'_, Self>) {
        cx.set_timer(TICK, Timer::Tick);
        self.silence += 1;
        if let Role::Leader(acknowledged) = &self.role {
            let (epoch, committed) = (self.accepted, self.committed);
            self.history.push(epoch);
            self.save(cx);
            for peer in self.others(cx) {
                let start = acknowledged.get(&peer).copied().unwrap_or(0);
                cx.send(peer, Message::Propose { epoch, start, entries: self.history[start..].to_vec(), committed });
            }
        } else if self.silence >= SILENCE_TICKS + self.number {
            // No two peers propose the same epoch.
            let epoch = (self.accepted / self.peers + 1) * self.peers + self.number - 1;
            self.assume(cx, Role::Candidate(BTreeMap::new()), epoch);
            cx.send_all(self.others(cx), &Message::NewEpoch { epoch });
        }
    }

    /// Takes on a role in an epoch, and persists the state.
    fn assume(&mut self, cx: &mut Context<'_, Self>, role: Role, epoch: u32) {
        change_role(cx, self.role.name(), role.name());
        (self.role, self.accepted, self.silence) = (role, epoch, 0);
        self.save(cx);
    }

    fn others(&self, cx: &Context<'_, Self>) -> Vec<PeerId> {
        cx.peer_ids((1..=self.peers).filter(|&peer| peer != self.number))
    }

    fn save(&self, cx: &mut Context<'_, Self>) {
        cx.save(b"state", &(self.accepted, self.current, &self.history));
    }
}

impl Launch for Zab {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { number: seat.peerid, peers: seat.peers, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        let check = |all: &mut Vec<u32>, peer: &Peer<'_, Self>, _: &World<'_, Self>| {
            extend_committed(all, peer.seat.peerid, &peer.state.history[..peer.state.committed])
        };
        vec![Property::incremental("agreement", "no two different entries are committed at one index", check)]
    }
}

#[cfg(test)]
mod tests {
    use super::Zab;
    use crate::aimed::{DuplicateNext, Schedule};

    /// Peer 3 misses committed entries. It crashes together with the next leader while it installs that leader's history,
    /// and its own short history then counts as the most recent.
    #[test]
    fn aimed_faults_trigger_early_epoch() {
        let schedule =
            Schedule::new(3).crash(3, 400..700).crash(1, 700..1050).crash(3, 1037..1050).crash(2, 1040..1900);
        schedule.assert_triggers::<Zab>("early-epoch", "agreement");
    }

    /// While peer 3 is down, peer 2 restarts and receives a duplicate of the epoch's first history. The leader then
    /// fails.
    #[test]
    fn aimed_faults_trigger_blind_sync() {
        let schedule = Schedule::new(3).crash(3, 400..750).crash(2, 700..701).crash(1, 720..1800).first(
            "NewLeader",
            2,
            DuplicateNext,
            371,
        );
        schedule.assert_triggers::<Zab>("blind-sync", "agreement");
    }
}
