//! Chain replication of a log (van Renesse, Schneider, "Chain Replication for Supporting High Throughput and
//! Availability", OSDI 2004).
//!
//! Peer 1 is the master, which removes silent servers from the chain and adds returning ones at its end. A joining server
//! replaces its log with its predecessor's. The head appends an entry at every tick, which is committed when the tail has
//! it. An entry consists of the epoch in which it was appended.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A joining server does not check the epoch of a snapshot.
    StaleSnapshot,
    /// A server forgets in a restart that it has installed its snapshot, so it installs one again.
    ReinstallsSnapshot,
}

pub const BUGS: [(Bug, &str); 2] =
    [(Bug::StaleSnapshot, "stale-snapshot"), (Bug::ReinstallsSnapshot, "reinstalls-snapshot")];

const MASTER: u32 = 1;
const TICK: Duration = Duration::from_millis(50);
/// The master removes a server after this many ticks without a heartbeat.
const SILENCE_TICKS: u32 = 7;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Configuration {
    epoch: u32,
    /// The servers from the head to the tail.
    chain: Vec<u32>,
    /// The server that was added in this epoch.
    joiner: Option<u32>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Heartbeat { epoch: u32, installed: u32 },
    Configure(Configuration),
    Fetch { epoch: u32 },
    Snapshot { epoch: u32, log: Vec<u32> },
    Update { epoch: u32, start: usize, entries: Vec<u32> },
    Committed { epoch: u32, length: usize },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Chain {
    number: u32,
    /// Durable, like `installed` and `log`.
    current: Configuration,
    /// The last epoch in which this server installed a snapshot. At the master, the last in which a joiner did.
    installed: u32,
    log: Vec<u32>,
    /// At the head: the number of entries that the tail has acknowledged.
    committed: usize,
    /// At the master: the ticks since each server's last heartbeat.
    silence: BTreeMap<u32, u32>,
}

impl Protocol for Chain {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(state) = cx.load(b"state") {
            (self.current, self.installed, self.log) = state;
        }
        if *cx.config == Some(Bug::ReinstallsSnapshot) && self.number != MASTER {
            self.installed = 0;
        }
        cx.enter(self.role());
        cx.set_timer(first_tick(TICK, self.number), ());
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.set_timer(TICK, ());
        if self.number == MASTER {
            return self.remove_silent_servers(cx);
        }
        let epoch = self.current.epoch;
        cx.send_to(MASTER, Message::Heartbeat { epoch, installed: self.installed });
        self.fetch(cx);
        if self.current.chain[0] == self.number {
            self.log.push(epoch);
            self.save(cx);
            self.forward(cx, self.committed, self.log[self.committed..].to_vec());
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let Some(sender) = cx.peer_number(from) else { return };
        let (role, current, is_joining) = (self.role(), self.current.epoch, self.joining() == Some(self.number));
        match message {
            Message::Heartbeat { epoch, installed } => {
                self.silence.remove(&sender);
                if self.joining() == Some(sender) && installed == current {
                    self.installed = current;
                    self.save(cx);
                } else if self.joining().is_none() && !self.current.chain.contains(&sender) {
                    self.reconfigure(cx, [&self.current.chain[..], &[sender]].concat(), Some(sender));
                } else if epoch < current {
                    cx.send(from, Message::Configure(self.current.clone()));
                }
            }
            Message::Configure(new) if new.epoch > current => {
                self.current = new;
                self.save(cx);
                self.fetch(cx);
            }
            Message::Fetch { epoch } if epoch == current => {
                cx.send(from, Message::Snapshot { epoch, log: self.log.clone() });
            }
            Message::Snapshot { epoch, .. } if epoch != current && *cx.config != Some(Bug::StaleSnapshot) => {}
            Message::Snapshot { log, .. } if is_joining => {
                (self.log, self.installed, self.committed) = (log, current, 0);
                self.save(cx);
            }
            Message::Update { epoch, start, entries } if epoch == current && !is_joining && start <= self.log.len() => {
                self.log.extend(entries.iter().skip(self.log.len() - start));
                self.save(cx);
                self.forward(cx, start, entries);
            }
            Message::Committed { epoch, length } if epoch == current => self.committed = self.committed.max(length),
            _ => {}
        }
        change_role(cx, role, self.role());
    }
}

impl Chain {
    /// Returns the server that has yet to install its snapshot, as far as this peer knows.
    fn joining(&self) -> Option<u32> {
        self.current.joiner.filter(|_| self.installed != self.current.epoch)
    }

    fn role(&self) -> &'static str {
        match self.current.chain.iter().position(|&server| server == self.number) {
            None if self.number == MASTER => "master",
            None => "removed",
            Some(_) if self.joining() == Some(self.number) => "joining",
            Some(0) => "head",
            Some(place) if place + 1 == self.current.chain.len() => "tail",
            Some(_) => "middle",
        }
    }

    /// A join that is still in progress is abandoned too. The chain stays as it is if no other server would remain.
    fn remove_silent_servers(&mut self, cx: &mut Context<'_, Self>) {
        let mut chain = self.current.chain.clone();
        chain.iter().for_each(|&server| *self.silence.entry(server).or_default() += 1);
        chain.retain(|server| self.silence[server] < SILENCE_TICKS);
        let has_failure = chain.len() < self.current.chain.len();
        chain.retain(|&server| self.joining() != Some(server));
        if has_failure && !chain.is_empty() {
            self.reconfigure(cx, chain, None);
        }
    }

    fn reconfigure(&mut self, cx: &mut Context<'_, Self>, chain: Vec<u32>, joiner: Option<u32>) {
        self.current = Configuration { epoch: self.current.epoch + 1, chain, joiner };
        self.save(cx);
        cx.send_all(cx.peer_ids(self.current.chain.iter().copied()), &Message::Configure(self.current.clone()));
    }

    /// Asks the predecessor for its log, if this server is joining.
    fn fetch(&self, cx: &mut Context<'_, Self>) {
        if let (true, [.., predecessor, _]) = (self.joining() == Some(self.number), &self.current.chain[..]) {
            cx.send_to(*predecessor, Message::Fetch { epoch: self.current.epoch });
        }
    }

    /// Passes entries to the successor. The tail acknowledges them to the head instead.
    fn forward(&self, cx: &mut Context<'_, Self>, start: usize, entries: Vec<u32>) {
        let Configuration { epoch, ref chain, .. } = self.current;
        match chain.iter().skip_while(|&&server| server != self.number).nth(1) {
            Some(&successor) => cx.send_to(successor, Message::Update { epoch, start, entries }),
            None => cx.send_to(chain[0], Message::Committed { epoch, length: start + entries.len() }),
        }
    }

    fn save(&self, cx: &mut Context<'_, Self>) {
        cx.save(b"state", &(&self.current, self.installed, &self.log));
    }
}

impl Launch for Chain {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        let current = Configuration { epoch: 1, chain: (2..=seat.peers.max(2)).collect(), joiner: None };
        Self { number: seat.peerid, current, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        let check = |all: &mut Vec<u32>, peer: &Peer<'_, Self>, _: &World<'_, Self>| {
            extend_committed(all, peer.seat.peerid, &peer.state.log[..peer.state.committed])
        };
        vec![Property::incremental("agreement", "no two different entries are committed at one index", check)]
    }
}

#[cfg(test)]
mod tests {
    use super::Chain;
    use crate::aimed::{DuplicateNext, Schedule};

    /// Server 4 is removed and rejoins twice. A duplicate of its first snapshot arrives during the second join. The
    /// other servers then fail, so it becomes the head.
    #[test]
    fn aimed_faults_trigger_stale_snapshot() {
        let schedule =
            Schedule::new(4).isolate(4, 100..450).isolate(4, 600..950).first("Snapshot", 4, DuplicateNext, 489);
        schedule.crash(2, 1020..1900).crash(3, 1020..1900).assert_triggers::<Chain>("stale-snapshot", "agreement");
    }

    /// Server 4 is removed, rejoins, and later restarts. A duplicate of its snapshot arrives just after the restart. The
    /// other servers then fail, so it becomes the head.
    #[test]
    fn aimed_faults_trigger_reinstalls_snapshot() {
        let schedule =
            Schedule::new(4).isolate(4, 100..450).crash(4, 800..801).first("Snapshot", 4, DuplicateNext, 315);
        schedule.crash(2, 850..1900).crash(3, 850..1900).assert_triggers::<Chain>("reinstalls-snapshot", "agreement");
    }
}
