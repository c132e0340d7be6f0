//! Captures the watched peer's state and the sought event's message during a replay.

use rumormill_core::Wire;
use rumormill_core::trace::{Event, Kind};

use super::{CauseOf, Shard};
use crate::event::{Layout, Simulable};
use crate::recording::Recording;

pub(crate) struct Probe<P> {
    /// The watched peer's index, or `None` if this shard has no watched peer.
    pub(crate) index: Option<usize>,
    pub(crate) clone: fn(&P) -> P,
    /// The peer's state before its latest activation. No longer updated once the seek has reached its target event.
    pub(crate) before: Option<P>,
    /// The peer's state just after the seek's target event. Set only if another activation followed immediately.
    pub(crate) after: Option<P>,
    /// The message of the seek's target event, if it has one.
    pub(crate) message: Option<Body>,
}

/// A message in encoded and in human-readable form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Body {
    /// The encoded message.
    pub bytes: Vec<u8>,
    /// The complete message, pretty-printed.
    pub text: String,
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Captures the watched peer's state before an activation.
    #[inline]
    pub(super) fn probe_state(&mut self, index: usize, cause: CauseOf<P, F>) {
        if !F::Recorder::ON {
            return;
        }
        let Some(probe) = self.probe.as_deref_mut().filter(|probe| probe.index == Some(index)) else { return };
        let state = (probe.clone)(&self.cells[index].state);
        // An activation's first event is recorded before its handler runs, so it may already be the seek's result.
        let opening = F::Recorder::id(cause);
        let opens = |event: &Event| opening == Some(event.id) || opening.is_some() && opening == event.cause;
        if self.recorder.found().is_some_and(|event| !opens(event)) {
            probe.after.get_or_insert(state);
        } else {
            probe.before = Some(state);
        }
    }

    /// Captures the message if the seek's target event has just been recorded. A replay that seeks nothing, and records
    /// its events, gets each message as the body of the event that sends it.
    #[inline]
    pub(super) fn probe_message(&mut self, message: &P::Message) {
        let is_about_one = |event: &Event| matches!(event.kind, Kind::Sent | Kind::Delivered | Kind::Dropped);
        if !F::Recorder::ON || self.probe.is_none() {
            return;
        }
        if !self.recorder.found().is_some_and(is_about_one) {
            if let Some(sent) = self.recorder.last_mut().filter(|event| event.kind == Kind::Sent) {
                message.encode(&mut sent.body);
            }
            return;
        }
        if let Some(probe) = self.probe.as_deref_mut().filter(|probe| probe.message.is_none()) {
            let mut bytes = Vec::new();
            message.encode(&mut bytes);
            probe.message = Some(Body { bytes, text: format!("{message:#?}") });
        }
    }
}
