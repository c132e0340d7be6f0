//! The effect buffer, which holds the effects of one activation in order until they are applied.

use std::time::Duration;

use rumormill_core::trace::{COMPLETED, POSITION, RANGES, REACHED, ranges_text};
use rumormill_core::{Effects, Observation, PeerId, Protocol};

use crate::disk::Write;

/// An externally visible effect.
#[derive(Debug)]
pub(crate) enum Effect<P: Protocol> {
    Send { to: PeerId, message: P::Message },
    Indicate(P::Indication),
    Progress { target: &'static str, current: u64, goal: u64 },
    Done,
    Observed(Observed),
}

/// An owned `Observation`, which can outlive its activation.
#[derive(Debug)]
pub(crate) enum Observed {
    Joined(&'static str),
    Entered(String),
    Exited(String),
    Measured {
        name: String,
        value: u64,
    },
    Related {
        name: String,
        peers: Vec<PeerId>,
    },
    /// A note's name, value and text.
    Note(&'static str, u64, String),
}

/// The effects of one activation.
#[derive(Debug)]
pub(crate) struct EffectBuffer<P: Protocol> {
    pub timers: Vec<(Duration, P::Timer)>,
    pub writes: Vec<Write>,
    /// Whether the other effects must wait for the writes to become durable. False if every write is write-behind.
    pub is_awaited: bool,
    pub rest: Vec<Effect<P>>,
    /// The halt reason, if the protocol has halted.
    pub halted: Option<String>,
    recording: bool,
}

impl<P: Protocol> EffectBuffer<P> {
    pub fn new(recording: bool) -> Self {
        Self { timers: Vec::new(), writes: Vec::new(), is_awaited: false, rest: Vec::new(), halted: None, recording }
    }
}

impl<P: Protocol> Effects<P> for EffectBuffer<P> {
    fn send(&mut self, to: PeerId, message: P::Message) {
        self.rest.push(Effect::Send { to, message });
    }

    fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        self.timers.push((after, timer));
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.rest.push(Effect::Indicate(indication));
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.write(key.to_vec(), value.map(<[u8]>::to_vec));
    }

    fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.is_awaited = true;
        self.write_behind(key, value);
    }

    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.writes.push((key, value));
    }

    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.rest.push(Effect::Progress { target, current, goal });
    }

    fn done(&mut self) {
        self.rest.push(Effect::Done);
    }

    fn observe(&mut self, observation: Observation<'_>) {
        self.rest.push(Effect::Observed(match observation {
            Observation::Joined(community) => Observed::Joined(community),
            Observation::Entered(state) => Observed::Entered(state.to_string()),
            Observation::Exited(state) => Observed::Exited(state.to_string()),
            Observation::Placed { x, y } => Observed::Note(POSITION, 0, format!("{x:.6} {y:.6}")),
            Observation::Covers { ranges } => Observed::Note(RANGES, 0, ranges_text(ranges)),
            Observation::Measured { name, value } => Observed::Measured { name: name.to_string(), value },
            Observation::Related { name, peers } => Observed::Related { name: name.into(), peers: peers.to_vec() },
            Observation::Note(note) => Observed::Note("", 0, note.to_string()),
            Observation::Reached(point) => Observed::Note(REACHED, 0, point.into()),
            Observation::Completed { id, result } => Observed::Note(COMPLETED, id, result.into()),
            Observation::Published { name, value, text } => Observed::Note(name, value, text.to_string()),
            _ => return,
        }));
    }

    fn recording(&self) -> bool {
        self.recording
    }

    fn warn(&mut self, warning: std::fmt::Arguments<'_>) {
        tracing::warn!("{warning}");
        self.rest.push(Effect::Observed(Observed::Note("", 0, warning.to_string())));
    }

    fn halt(&mut self, why: std::fmt::Arguments<'_>) {
        self.halted.get_or_insert_with(|| why.to_string());
    }
}
