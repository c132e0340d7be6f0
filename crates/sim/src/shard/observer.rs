//! Observer hooks, with which the failure explainer follows a run step by step and takes over its scheduling.

use std::any::Any;

use rumormill_core::trace::EventId;
use rumormill_core::{Link, Protocol};

use super::activate::Trigger;
use super::buffer::Effect;
use super::{CauseOf, Shard};
use crate::event::{Layout, Simulable};
use crate::recording::Recording;

/// A point in a shard's execution. Each variant documents the `event` that is passed to the observer along with it.
pub enum Hook<'a, P: Protocol> {
    /// The fault at this timeline index is being applied. `event` is the fault.
    Fault(usize),
    /// The fault point at this timeline index has fired in the current activation. `event` is the fault.
    Fired(usize),
    /// The next activation handles a change of the link to this peer. `event` is the note that records the change.
    Link(u32, Link),
    /// The next activation handles the request at this timeline index. `event` is the request.
    Request(usize),
    /// The next activation handles a message from this peer. `event` is its send event.
    Message(u32, &'a P::Message),
    /// The next activation handles a timer. `event` is the event whose handler set the timer.
    Timer(&'a P::Timer),
    /// The next activation is `on_stop`. `event` is the shutdown.
    Stop,
    /// Precedes [`Hook::Before`], with a function that says whether a key is durable on the peer's disk.
    Disk(&'a dyn Fn(&[u8]) -> bool),
    /// The handler for `event` is about to run. Changing the peer's activation count changes its random numbers.
    Before(&'a P, &'a mut u32),
    /// The handler for `event` has returned or panicked, and requested these effects.
    After(&'a P, &'a [Effect<P>]),
    /// The handler for `event` is sending a message. The fields are the receiver, the send's id and the message.
    Send(u64, EventId, &'a P::Message),
    /// The handler for `event` is setting a timer that is due at this time.
    SetTimer(u64, &'a P::Timer),
}

/// Follows a shard's execution through [hooks](Hook), and may take over its scheduling.
pub trait Observer<P: Protocol>: Any + Send {
    /// Handles a hook. Returns `true` if the observer, rather than the shard, schedules messages, timers and requests.
    fn observe(&mut self, time: u64, peer: u32, event: EventId, hook: Hook<'_, P>) -> bool;
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Calls the observer, if there is one: see [`Observer::observe`].
    #[inline]
    pub(super) fn notify(&mut self, trigger: &Trigger<CauseOf<P, F>>, hook: Hook<'_, P>) -> bool {
        let (peer, event) = (self.first + trigger.index as u32, F::Recorder::id(trigger.cause).unwrap_or_default());
        F::Recorder::ON && self.observer.as_mut().is_some_and(|it| it.observe(trigger.time, peer, event, hook))
    }

    /// Calls the observer with [`Hook::Before`] or [`Hook::After`].
    #[inline]
    pub(super) fn notify_activation(&mut self, trigger: &Trigger<CauseOf<P, F>>, is_after: bool) {
        let Some(observer) = self.observer.as_mut().filter(|_| F::Recorder::ON) else { return };
        let cell = &mut self.cells[trigger.index];
        let hook = match is_after {
            true => Hook::After(&cell.state, &self.effects),
            false => Hook::Before(&cell.state, &mut cell.meta.activations),
        };
        let (peer, event) = (self.first + trigger.index as u32, F::Recorder::id(trigger.cause).unwrap_or_default());
        if !is_after {
            let is_stored =
                |key: &[u8]| self.disks.get(&(trigger.index as u64)).is_some_and(|it| it.get(key).is_some());
            observer.observe(trigger.time, peer, event, Hook::Disk(&is_stored));
        }
        observer.observe(trigger.time, peer, event, hook);
    }
}
