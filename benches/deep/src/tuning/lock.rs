//! A lock service with leases and fencing tokens (Burrows, "The Chubby lock service", OSDI 2006, which calls the tokens
//! sequencers).
//!
//! Peer 1 is the lock server, and peer 2 stores a file. The other peers are workers, which repeatedly take the lock, read
//! the file and write it back with one more line. The storage rejects tokens below the highest that it has seen, so
//! safety does not depend on clocks.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// The storage persists its fence with writes, but not with reads.
    VolatileReadFence,
    /// The server does not persist a grant that follows an expired lease, so it can issue that token again.
    UnsavedTakeover,
}

pub const BUGS: [(Bug, &str); 2] =
    [(Bug::VolatileReadFence, "volatile-read-fence"), (Bug::UnsavedTakeover, "unsaved-takeover")];

const SERVER: u32 = 1;
const STORAGE: u32 = 2;
const TICK: Duration = Duration::from_millis(50);
/// The server may grant the lock to another worker after this many ticks.
const LEASE_TICKS: u32 = 12;
/// A worker abandons its update this many ticks after it asked for the lock, and lets its lease expire.
const WORK_TICKS: u32 = 6;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    worker: u32,
    token: u32,
}

/// An unnamed number is a fencing token. `asked` is the worker's tick at which it asked for the lock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Acquire { asked: u32 },
    Granted { token: u32, asked: u32 },
    Release(u32),
    Read(u32),
    Contents(u32, Vec<Line>),
    Write(u32, Vec<Line>),
    Written(u32),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Copy, Default, PartialEq, Serialize)]
enum Phase {
    #[default]
    Waiting,
    Reading,
    Writing,
}

#[derive(Clone, Default, Serialize)]
pub struct Lock {
    number: u32,
    /// The highest token that the server has issued, the storage has seen, or a worker has used. Durable.
    token: u32,
    ticks: u32,
    /// The tick at which the lease began. A restart of the server renews the lease.
    since: u32,
    /// At the server: the worker that has the lock. Durable.
    holder: Option<u32>,
    /// The storage's durable file, or the contents that a worker is writing.
    file: Vec<Line>,
    phase: Phase,
    /// At a worker: the contents of its last acknowledged write.
    written: Vec<Line>,
}

impl Protocol for Lock {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.token, self.holder, self.file) = cx.load(b"state").unwrap_or_default();
        cx.enter(match self.number {
            SERVER => "server",
            STORAGE => "storage",
            _ => "waiting",
        });
        if self.number != STORAGE {
            cx.set_timer(first_tick(TICK, self.number), ());
        }
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.set_timer(TICK, ());
        self.ticks += 1;
        if self.number == SERVER {
            return;
        }
        if self.phase == Phase::Waiting {
            cx.send_to(SERVER, Message::Acquire { asked: self.ticks });
        } else if self.ticks >= self.since + WORK_TICKS {
            self.stop_working(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let Some(sender) = cx.peer_number(from) else { return };
        match message {
            Message::Acquire { asked } => {
                let is_takeover = self.holder.is_some() && self.ticks >= self.since + LEASE_TICKS;
                if self.holder.is_none() || is_takeover {
                    (self.token, self.holder, self.since) = (self.token + 1, Some(sender), self.ticks);
                    if !is_takeover || *cx.config != Some(Bug::UnsavedTakeover) {
                        self.save(cx);
                    }
                }
                if self.holder == Some(sender) {
                    cx.send(from, Message::Granted { token: self.token, asked });
                }
            }
            Message::Release(token) if token == self.token && self.holder == Some(sender) => {
                self.holder = None;
                self.save(cx);
            }
            Message::Read(token) if token >= self.token => {
                self.token = token;
                if *cx.config != Some(Bug::VolatileReadFence) {
                    self.save(cx);
                }
                cx.send(from, Message::Contents(token, self.file.clone()));
            }
            Message::Write(token, file) if token >= self.token => {
                (self.token, self.file) = (token, file);
                self.save(cx);
                cx.send(from, Message::Written(token));
            }
            Message::Granted { asked, .. } if !(asked..asked + WORK_TICKS).contains(&self.ticks) => {}
            Message::Granted { token, asked } if token > self.token && self.phase == Phase::Waiting => {
                (self.token, self.since, self.phase) = (token, asked, Phase::Reading);
                self.save(cx);
                change_role(cx, "waiting", "holder");
                cx.send_to(STORAGE, Message::Read(token));
            }
            Message::Contents(token, file) if token == self.token && self.phase == Phase::Reading => {
                (self.file, self.phase) = (file, Phase::Writing);
                self.file.push(Line { worker: self.number, token });
                cx.send_to(STORAGE, Message::Write(token, self.file.clone()));
            }
            Message::Written(token) if token == self.token && self.phase == Phase::Writing => {
                self.written = std::mem::take(&mut self.file);
                self.stop_working(cx);
                cx.send_to(SERVER, Message::Release(token));
            }
            _ => {}
        }
    }
}

impl Lock {
    fn stop_working(&mut self, cx: &mut Context<'_, Self>) {
        self.phase = Phase::Waiting;
        change_role(cx, "holder", "waiting");
    }

    fn save(&self, cx: &mut Context<'_, Self>) {
        cx.save(b"state", &(self.token, self.holder, &self.file));
    }
}

impl Launch for Lock {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { number: seat.peerid, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        let check = |all: &mut Vec<Line>, peer: &Peer<'_, Self>, _: &World<'_, Self>| {
            extend_committed(all, peer.seat.peerid, &peer.state.written)
        };
        vec![Property::incremental("no_lost_update", "no acknowledged line is overwritten", check)]
    }
}

#[cfg(test)]
mod tests {
    use super::Lock;
    use crate::aimed::Schedule;

    /// Worker 3 pauses until its lease has expired. The storage restarts between worker 4's read and write, and worker 3's
    /// write arrives first.
    #[test]
    fn aimed_faults_trigger_volatile_read_fence() {
        let schedule = Schedule::new(4).pause(3, 80..685).crash(2, 689..690);
        schedule.assert_triggers::<Lock>("volatile-read-fence", "no_lost_update");
    }

    /// Worker 4 takes over from worker 3, and pauses after its read. The server restarts and gives the same token to
    /// worker 5, whose line worker 4 then overwrites.
    #[test]
    fn aimed_faults_trigger_unsaved_takeover() {
        let schedule = Schedule::new(5).crash(3, 60..1600).pause(4, 690..1370).crash(1, 700..701);
        schedule.assert_triggers::<Lock>("unsaved-takeover", "no_lost_update");
    }
}
