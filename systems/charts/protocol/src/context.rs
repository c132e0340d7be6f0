//! The context available to a chart's actions, and the queues of pending and deferred events.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::Instant;
use serde::Serialize;

use crate::event::Event;
use crate::spy::Spy;
use crate::timers::{TimerId, Timers};

/// Events that wait for their turn, at most, and as many that were put off.
pub const QUEUE_MAX: usize = 500;

/// So many events wait already that this one was not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the event queue is full ({QUEUE_MAX} events)")]
pub struct Full;

/// Events that wait, and those that were put off until somebody recalls them.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Queues<P> {
    /// Those that tell a state of its end: they come before all others.
    pub(crate) ends: VecDeque<Event<P>>,
    pub(crate) next: VecDeque<Event<P>>,
    pub(crate) deferred: VecDeque<Event<P>>,
    /// For others.
    #[serde(skip)]
    pub(crate) sent: Vec<(String, Event<P>)>,
}

impl<P> Queues<P> {
    pub(crate) const fn new() -> Self {
        Self { ends: VecDeque::new(), next: VecDeque::new(), deferred: VecDeque::new(), sent: Vec::new() }
    }

    /// The event whose turn it is.
    pub(crate) fn pop(&mut self) -> Option<Event<P>> {
        self.ends.pop_front().or_else(|| self.next.pop_front())
    }

    /// How many wait for their turn.
    pub(crate) fn waiting(&self) -> usize {
        self.ends.len() + self.next.len()
    }
}

/// What an action can do: change the machine's data, and see to further events.
pub struct Cx<'a, D, P = ()> {
    /// The machine's data.
    pub data: &'a mut D,
    pub(crate) queues: &'a mut Queues<P>,
    pub(crate) timers: &'a mut Timers<P>,
    pub(crate) spy: &'a mut Spy,
}

impl<D, P> Cx<'_, D, P> {
    /// An event for this machine itself, after all that wait.
    ///
    /// # Errors
    /// When too many wait.
    pub fn post(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        let event = event.into();
        self.spy.done("POST_FIFO", &event.signal);
        put(&mut self.queues.next, event)
    }

    /// An event for this machine itself, before all that wait.
    ///
    /// # Errors
    /// When too many wait.
    pub fn post_first(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        let event = event.into();
        self.spy.done("POST_LIFO", &event.signal);
        put(&mut self.queues.next, event)?;
        self.queues.next.rotate_right(1);
        Ok(())
    }

    /// Puts an event off until it is [recalled](Cx::recall).
    ///
    /// # Errors
    /// When too many were put off.
    pub fn defer(&mut self, event: Event<P>) -> Result<(), Full> {
        self.spy.done("POST_DEFERRED", &event.signal);
        put(&mut self.queues.deferred, event)
    }

    /// The event that was put off first waits for its turn again, after all others. False when there is none.
    ///
    /// # Errors
    /// When too many wait; it stays put off.
    pub fn recall(&mut self) -> Result<bool, Full> {
        if self.queues.next.len() >= QUEUE_MAX {
            return Err(Full);
        }
        let Some(event) = self.queues.deferred.pop_front() else { return Ok(false) };
        self.spy.done("RECALL", &event.signal);
        self.post(event).map(|()| true)
    }

    /// The time.
    #[must_use]
    pub const fn now(&self) -> Instant {
        self.timers.now
    }

    /// An event for this machine itself, after so long.
    ///
    /// # Errors
    /// When there are too many timers.
    pub fn after(&mut self, span: Duration, event: impl Into<Event<P>>) -> Result<TimerId, Full> {
        self.timers.add(span, None, event.into())
    }

    /// The same again and again: for the first time after `first`.
    ///
    /// # Errors
    /// When there are too many timers.
    pub fn every(&mut self, first: Duration, span: Duration, event: impl Into<Event<P>>) -> Result<TimerId, Full> {
        self.timers.add(first, Some(span), event.into())
    }

    /// Ends a timer. False when it was over.
    pub fn cancel(&mut self, id: TimerId) -> bool {
        self.timers.end(|other, _| other == id) > 0
    }

    /// Ends all timers for this signal; returns how many there were.
    pub fn cancel_all(&mut self, signal: &str) -> usize {
        self.timers.end(|_, event| event.signal == signal)
    }

    /// An event for other machines: those that [hear](crate::topic_matches) this key.
    ///
    /// # Errors
    /// When too many are to be sent in one step.
    pub fn transmit(&mut self, key: impl Into<String>, event: impl Into<Event<P>>) -> Result<(), Full> {
        if self.queues.sent.len() >= QUEUE_MAX {
            return Err(Full);
        }
        self.queues.sent.push((key.into(), event.into()));
        Ok(())
    }

    /// A state has come to its end: it hears so before anything else.
    pub(crate) fn tell_end(&mut self, event: Event<P>) {
        // Only a chart that ends again and again has so many.
        let _ = put(&mut self.queues.ends, event);
    }

    /// Writes a line of one's own into the spy.
    pub fn scribble(&mut self, line: impl Into<String>) {
        self.spy.say(line.into());
    }
}

pub(crate) fn put<P>(queue: &mut VecDeque<Event<P>>, event: Event<P>) -> Result<(), Full> {
    if queue.len() >= QUEUE_MAX {
        return Err(Full);
    }
    queue.push_back(event);
    Ok(())
}
