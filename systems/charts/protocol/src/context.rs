//! The context available to a chart's actions, and the queues of pending and deferred events.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::Instant;
use serde::Serialize;

use crate::event::Event;
use crate::spy::Spy;
use crate::timers::{TimerId, Timers};

/// The capacity of the pending event queue, and also of the deferred event queue.
pub const QUEUE_MAX: usize = 500;

/// The error for an event or timer that was rejected because its queue is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the event queue is full ({QUEUE_MAX} events)")]
pub struct Full;

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Queues<P> {
    /// Completion events, which are processed before all other events.
    pub(crate) ends: VecDeque<Event<P>>,
    pub(crate) next: VecDeque<Event<P>>,
    pub(crate) deferred: VecDeque<Event<P>>,
    /// Outgoing events, with their routing keys.
    #[serde(skip)]
    pub(crate) sent: Vec<(String, Event<P>)>,
}

impl<P> Queues<P> {
    pub(crate) const fn new() -> Self {
        Self { ends: VecDeque::new(), next: VecDeque::new(), deferred: VecDeque::new(), sent: Vec::new() }
    }

    pub(crate) fn pop(&mut self) -> Option<Event<P>> {
        self.ends.pop_front().or_else(|| self.next.pop_front())
    }

    pub(crate) fn waiting(&self) -> usize {
        self.ends.len() + self.next.len()
    }
}

/// The context of an action: the machine's data, event queues and timers.
pub struct Cx<'a, D, P = ()> {
    /// The machine's data.
    pub data: &'a mut D,
    pub(crate) queues: &'a mut Queues<P>,
    pub(crate) timers: &'a mut Timers<P>,
    pub(crate) spy: &'a mut Spy,
}

impl<D, P> Cx<'_, D, P> {
    /// Posts an event to the back of this machine's queue.
    ///
    /// # Errors
    /// If the queue is full.
    pub fn post(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        let event = event.into();
        self.spy.log_queue_operation("POST_FIFO", &event.signal);
        put(&mut self.queues.next, event)
    }

    /// Posts an event to the front of this machine's queue.
    ///
    /// # Errors
    /// If the queue is full.
    pub fn post_first(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        let event = event.into();
        self.spy.log_queue_operation("POST_LIFO", &event.signal);
        put(&mut self.queues.next, event)?;
        self.queues.next.rotate_right(1);
        Ok(())
    }

    /// Defers an event until it is [recalled](Cx::recall).
    ///
    /// # Errors
    /// If too many events are deferred.
    pub fn defer(&mut self, event: Event<P>) -> Result<(), Full> {
        self.spy.log_queue_operation("POST_DEFERRED", &event.signal);
        put(&mut self.queues.deferred, event)
    }

    /// Moves the oldest deferred event to the back of the queue. Returns false if there is none.
    ///
    /// # Errors
    /// If the queue is full. The event then stays deferred.
    pub fn recall(&mut self) -> Result<bool, Full> {
        if self.queues.next.len() >= QUEUE_MAX {
            return Err(Full);
        }
        let Some(event) = self.queues.deferred.pop_front() else { return Ok(false) };
        self.spy.log_queue_operation("RECALL", &event.signal);
        self.post(event).map(|()| true)
    }

    /// Returns the machine's current time.
    #[must_use]
    pub const fn now(&self) -> Instant {
        self.timers.now
    }

    /// Starts a one-shot timer that posts an event to this machine after `span`.
    ///
    /// # Errors
    /// If there are too many timers.
    pub fn after(&mut self, span: Duration, event: impl Into<Event<P>>) -> Result<TimerId, Full> {
        self.timers.add(span, None, event.into())
    }

    /// Starts a periodic timer that fires after `first`, and then every `span`.
    ///
    /// # Errors
    /// If there are too many timers.
    pub fn every(&mut self, first: Duration, span: Duration, event: impl Into<Event<P>>) -> Result<TimerId, Full> {
        self.timers.add(first, Some(span), event.into())
    }

    /// Cancels a timer. Returns false if it is no longer pending.
    pub fn cancel(&mut self, id: TimerId) -> bool {
        self.timers.end(|other, _| other == id) > 0
    }

    /// Cancels all timers for this signal, and returns how many there were.
    pub fn cancel_all(&mut self, signal: &str) -> usize {
        self.timers.end(|_, event| event.signal == signal)
    }

    /// Publishes an event to the other machines whose topic [matches](crate::topic_matches) this key.
    ///
    /// # Errors
    /// If too many outgoing events are queued.
    pub fn transmit(&mut self, key: impl Into<String>, event: impl Into<Event<P>>) -> Result<(), Full> {
        if self.queues.sent.len() >= QUEUE_MAX {
            return Err(Full);
        }
        self.queues.sent.push((key.into(), event.into()));
        Ok(())
    }

    /// Queues a completion event, which precedes all other events.
    pub(crate) fn raise_completion(&mut self, event: Event<P>) {
        // This queue overflows only if completion events trigger each other endlessly.
        let _ = put(&mut self.queues.ends, event);
    }

    /// Writes a custom line to the spy log.
    pub fn scribble(&mut self, line: impl Into<String>) {
        self.spy.log_text(line.into());
    }
}

pub(crate) fn put<P>(queue: &mut VecDeque<Event<P>>, event: Event<P>) -> Result<(), Full> {
    if queue.len() >= QUEUE_MAX {
        return Err(Full);
    }
    queue.push_back(event);
    Ok(())
}
