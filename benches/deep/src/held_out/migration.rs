//! Stop-and-copy migration of a shard, which holds one register (Elmore, Das, Agrawal, El Abbadi, "Zephyr", SIGMOD 2011,
//! describe it as their baseline).
//!
//! Peer 1 is the controller, which keeps moving the shard among the other peers. The owner freezes the shard and sends it
//! to the target, which stages it on its disk. The controller then commits the move, or aborts it after a timeout. Every
//! peer forwards its clients' calls to the owner.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A server forgets in a restart which move it has staged, so an older transfer can replace the staged shard.
    Restages,
    /// The controller does not persist an abort, so it can still commit that move after a restart.
    UnsavedAbort,
}

pub const BUGS: [(Bug, &str); 2] = [(Bug::Restages, "restages"), (Bug::UnsavedAbort, "unsaved-abort")];

const CONTROLLER: u32 = 1;
const TICK: Duration = Duration::from_millis(100);
/// The controller starts a move this many ticks after the last one ended.
const REST_TICKS: u32 = 2;
/// The controller aborts a move after this many ticks.
const MOVE_TICKS: u32 = 7;
/// A peer ignores further calls while this many are pending.
const PENDING_MAX: usize = 16;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Assignment {
    version: u32,
    owner: u32,
    /// The version of the move that brought the shard to its owner.
    since: u32,
    /// The destination of the move in progress.
    target: Option<u32>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Shard {
    value: Option<u64>,
    /// The ids of the writes that have taken effect.
    applied: Vec<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Assign(Assignment),
    Transfer { version: u32, shard: Shard },
    Staged { version: u32 },
    Request(Call<Register>),
    Reply { id: u64, value: Option<u64> },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Migration {
    number: u32,
    peers: u32,
    /// Durable, like `shard`, `staged` and `staged_version`.
    assignment: Assignment,
    shard: Shard,
    staged: Shard,
    staged_version: u32,
    /// At the controller: the ticks since the assignment changed.
    age: u32,
    pending: BTreeMap<u64, Call<Register>>,
}

impl Protocol for Migration {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(state) = cx.load(b"state") {
            (self.assignment, self.shard, self.staged, self.staged_version) = state;
        }
        if *cx.config == Some(Bug::Restages) {
            self.staged_version = 0;
        }
        cx.enter(self.role());
        cx.set_timer(first_tick(TICK, self.number), ());
        cx.done();
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        if self.pending.len() < PENDING_MAX {
            cx.send_to(self.assignment.owner, Message::Request(call.clone()));
            self.pending.insert(call.id, call);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.set_timer(TICK, ());
        self.pending.values().for_each(|call| cx.send_to(self.assignment.owner, Message::Request(call.clone())));
        if self.number != CONTROLLER {
            return;
        }
        self.age += 1;
        let old = self.assignment;
        if old.target.is_none() && self.age >= REST_TICKS {
            let target = if old.owner < self.peers { old.owner + 1 } else { 2 };
            self.adopt(cx, Assignment { version: old.version + 1, target: Some(target), ..old });
            self.save(cx);
        } else if self.age >= MOVE_TICKS {
            self.adopt(cx, Assignment { version: old.version + 1, target: None, ..old });
            if *cx.config != Some(Bug::UnsavedAbort) {
                self.save(cx);
            }
        }
        self.broadcast(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let old = self.assignment;
        match message {
            Message::Assign(new) if new.version >= old.version => {
                if new.version > old.version {
                    if new.owner == self.number && new.since != old.since {
                        self.shard = self.staged.clone();
                    }
                    self.adopt(cx, new);
                    self.save(cx);
                }
                if let Some(target) = self.assignment.target.filter(|_| self.assignment.owner == self.number) {
                    cx.send_to(target, Message::Transfer { version: new.version, shard: self.shard.clone() });
                }
            }
            Message::Transfer { version, shard } if version >= self.staged_version => {
                (self.staged, self.staged_version) = (shard, version);
                self.save(cx);
                if version >= old.version {
                    cx.send_to(CONTROLLER, Message::Staged { version });
                }
            }
            Message::Staged { version } if version == old.version => {
                let Some(owner) = old.target else { return };
                self.adopt(cx, Assignment { version: version + 1, owner, since: version, target: None });
                self.save(cx);
                self.broadcast(cx);
            }
            Message::Request(call) if old.owner == self.number && old.target.is_none() => {
                if let RegisterOp::Write(value) = call.operation
                    && !self.shard.applied.contains(&call.id)
                {
                    self.shard.value = Some(value);
                    self.shard.applied.push(call.id);
                    self.save(cx);
                }
                cx.send(from, Message::Reply { id: call.id, value: self.shard.value });
            }
            Message::Reply { id, value } => {
                if let Some(call) = self.pending.remove(&id) {
                    call.complete(cx, &value);
                }
            }
            _ => {}
        }
    }
}

impl Migration {
    fn role(&self) -> &'static str {
        match self.assignment {
            _ if self.number == CONTROLLER => "controller",
            Assignment { owner, target: None, .. } if owner == self.number => "owner",
            Assignment { owner, .. } if owner == self.number => "frozen",
            Assignment { target, .. } if target == Some(self.number) => "target",
            _ => "idle",
        }
    }

    fn adopt(&mut self, cx: &mut Context<'_, Self>, assignment: Assignment) {
        let role = self.role();
        (self.assignment, self.age) = (assignment, 0);
        change_role(cx, role, self.role());
    }

    fn broadcast(&self, cx: &mut Context<'_, Self>) {
        cx.send_all(cx.peer_ids(2..=self.peers), &Message::Assign(self.assignment));
    }

    fn save(&self, cx: &mut Context<'_, Self>) {
        cx.save(b"state", &(self.assignment, &self.shard, &self.staged, self.staged_version));
    }
}

impl Launch for Migration {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        let assignment = Assignment { owner: 2, ..Assignment::default() };
        Self { number: seat.peerid, peers: seat.peers, assignment, ..Self::default() }
    }

    fn request(text: &str) -> Option<Call<Register>> {
        Call::parse(text)
    }

    fn operation(_: &Option<Bug>, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![linearizable::<_, Register>()]
    }
}

#[cfg(test)]
mod tests {
    use super::Migration;
    use crate::aimed::{DuplicateNext, Schedule};

    /// Peer 3 restarts after it has staged the third move. A duplicate of the first transfer arrives before the commit.
    #[test]
    fn aimed_faults_trigger_restages() {
        let faults = Schedule::new(3).first("Transfer", 3, DuplicateNext, 412).crash(3, 628..629);
        faults.write(3, 300).read(3, 700).assert_triggers::<Migration>("restages", "linearizable");
    }

    /// The target pauses until the move is aborted. The controller restarts, and then learns that the shard is staged.
    #[test]
    fn aimed_faults_trigger_unsaved_abort() {
        let faults = Schedule::new(3).pause(3, 215..1000).crash(1, 950..951);
        faults.write(2, 920).read(2, 1500).assert_triggers::<Migration>("unsaved-abort", "linearizable");
    }
}
