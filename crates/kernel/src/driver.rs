//! Joins a [kernel](crate::linux::Kernel) to the simulator, for every kind of host.
//!
//! The kernel lives where the program does, which can be another thread or process. So the two sides exchange plain
//! data: the peer's [`Driver`] makes a [`Boot`] and [`Clocks`], and applies the [`Effects`] that come back.

use std::collections::BTreeSet;

use rumormill_core::facts::Author;
use rumormill_core::plan::Situation;
use rumormill_core::trace::OMITTED;
use rumormill_core::{Context, Duration, Protocol, Rng};
use serde::{Deserialize, Serialize};

use crate::fs::Record;
use crate::net::Packet;

/// The most losses of one power cut that become notes.
const LOSSES_MAX: usize = 10_000;

/// The key of the record which says that a host's set-up has ended. It is no part of the journal.
const SET_UP: &[u8] = b"the set-up is complete";

/// What a kernel starts from.
#[derive(Clone, Serialize, Deserialize)]
pub struct Boot {
    /// The records on the simulator's disk.
    pub journal: Vec<Vec<u8>>,
    /// How the host went down, and the model of its files.
    pub situation: Situation,
    /// Decides what a power cut has left.
    pub power_cut_seed: u64,
    /// The source of all other randomness.
    pub rng: Rng,
}

/// A host's clocks, in nanoseconds since the run's start.
#[derive(Clone, Copy, Default, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "clock_gettime(2) describes them")]
pub struct Clocks {
    pub monotonic: u64,
    pub realtime: i64,
}

impl Clocks {
    /// Returns clocks that no fault has skewed.
    #[must_use]
    pub const fn at(time: u64) -> Self {
        Self { monotonic: time, realtime: time.cast_signed() }
    }
}

/// Why a kernel runs.
#[derive(Clone, Serialize, Deserialize)]
pub enum Input {
    /// It has started, or time has passed.
    Time,
    /// A packet has come from the host with this number.
    Packet(u32, Packet),
    /// There is text for the standard input.
    Text(String),
    /// The [parked](crate::linux::Step::Parked) threads have work.
    Unpark,
    /// All processes get `SIGTERM`, as when systemd stops a service.
    Terminate,
    /// All processes end at once, which closes their connections.
    Kill,
    /// The connections with other hosts are reset.
    ResetConnections,
    /// The network forgets those connections.
    ForgetConnections,
}

/// What a kernel has done that concerns the simulator.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Effects {
    /// What the power cut before its start has lost.
    pub losses: Vec<String>,
    /// What it has ignored or declined for the first time, as in `declined io_uring_setup`.
    pub omissions: Vec<String>,
    /// The new records of the file system.
    pub journal: Vec<Record>,
    /// The packets, each with the number of its destination.
    pub packets: Vec<(u32, Packet)>,
    /// The monotonic time at which it must run again at the latest.
    pub deadline: Option<u64>,
}

/// The simulator's side of a host, for one life of it.
#[derive(Default)]
pub struct Driver {
    /// The monotonic times of the timers that are set.
    timers: BTreeSet<u64>,
    /// The keys of the journal, which the next checkpoint removes.
    keys: Vec<Vec<u8>>,
    /// The monotonic time of the current activation.
    monotonic: u64,
}

impl Driver {
    /// Reads what the host's earlier lives have left.
    pub fn boot<P: Protocol>(&mut self, cx: &Context<'_, P>, power_cut_seed: u64, rng: Rng) -> Boot {
        let mut journal = Vec::new();
        cx.scan(b"", |key, record| {
            if key != SET_UP {
                self.keys.push(key.into());
                journal.push(record.into());
            }
        });
        Boot { journal, situation: cx.situation(), power_cut_seed, rng }
    }

    /// Whether the host's disk has the result of a whole set-up.
    pub fn is_set_up<P: Protocol>(cx: &Context<'_, P>) -> bool {
        cx.stored(SET_UP).is_some()
    }

    /// Records that it has. The journal so far becomes durable first.
    pub fn mark_set_up<P: Protocol>(cx: &mut Context<'_, P>) {
        cx.persist(SET_UP, &[]);
    }

    /// Removes what earlier lives have left, so that a set-up that was interrupted begins anew.
    pub fn erase<P: Protocol>(&mut self, cx: &mut Context<'_, P>, boot: &mut Boot) {
        boot.journal.clear();
        self.keys.drain(..).rev().for_each(|key| cx.forget(&key));
    }

    /// Begins an activation. `timer` is the time of the timer that has caused it, if one has.
    pub fn clocks<P: Protocol>(&mut self, cx: &Context<'_, P>, timer: Option<u64>) -> Clocks {
        self.monotonic = cx.monotonic().as_nanos();
        if let Some(time) = timer {
            self.timers.retain(|set| *set > time);
            // On a clock that drifts, rounding can make a timer a little early.
            self.monotonic = self.monotonic.max(time);
        }
        let realtime = cx.now.as_nanos().cast_signed() - cx.situation().clock_setback.cast_signed();
        Clocks { monotonic: self.monotonic, realtime }
    }

    /// Ends an activation. `message` and `timer` wrap a packet and a monotonic time in the peer's own types.
    pub fn apply<P: Protocol>(
        &mut self,
        cx: &mut Context<'_, P>,
        effects: Effects,
        message: impl Fn(Packet) -> P::Message,
        timer: impl FnOnce(u64) -> P::Timer,
    ) {
        for loss in effects.losses.iter().take(LOSSES_MAX) {
            cx.publish("", Author::Disk as u64, format_args!("{loss}"));
        }
        if effects.losses.len() > LOSSES_MAX {
            cx.note(format_args!("the power cut lost or tore {} more changes", effects.losses.len() - LOSSES_MAX));
        }
        for omission in effects.omissions {
            cx.publish(OMITTED, 0, format_args!("{omission}"));
        }
        for record in effects.journal {
            self.store(cx, record);
        }
        for (to, packet) in effects.packets {
            cx.send_to(to, message(packet));
        }
        if let Some(time) = effects.deadline.filter(|time| self.timers.first().is_none_or(|first| first > time)) {
            self.timers.insert(time);
            cx.set_timer(Duration::from_nanos(time.saturating_sub(self.monotonic)), timer(time));
        }
    }

    fn store<P: Protocol>(&mut self, cx: &mut Context<'_, P>, record: Record) {
        let obsolete = if record.is_checkpoint() { std::mem::take(&mut self.keys) } else { Vec::new() };
        self.keys.push(record.key.clone().into());
        record.store(cx);
        // Writes become durable in order. With the latest removed first, what a crash leaves is still a valid journal.
        for key in obsolete.into_iter().rev() {
            cx.write_behind(key, None);
        }
    }
}
