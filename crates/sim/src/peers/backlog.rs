//! The input backlog of a paused or slow peer.

use std::collections::VecDeque;

use crate::limits::WAITING_PER_PEER;

#[derive(Clone)]
pub(crate) struct Backlog<E> {
    pub(crate) paused: bool,
    /// The processing time of each input in nanoseconds.
    pub(crate) by: u64,
    /// Whether a wake-up is scheduled for the input at the head of the queue.
    pub(crate) waking: bool,
    waiting: VecDeque<E>,
    /// The number of messages in `waiting`, not counting other inputs.
    messages: usize,
}

impl<E> Default for Backlog<E> {
    fn default() -> Self {
        Self { paused: false, by: 0, waking: false, waiting: VecDeque::new(), messages: 0 }
    }
}

impl<E> Backlog<E> {
    /// Queues an input. Returns it instead if it is a message and the queue is full.
    pub(crate) fn push(&mut self, input: E, is_message: bool) -> Option<E> {
        if is_message && self.messages == WAITING_PER_PEER {
            return Some(input);
        }
        self.messages += usize::from(is_message);
        self.waiting.push_back(input);
        None
    }

    pub(crate) fn pop(&mut self, is_message: impl Fn(&E) -> bool) -> Option<E> {
        let first = self.waiting.pop_front()?;
        self.messages -= usize::from(is_message(&first));
        Some(first)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether the backlog can be removed: it is empty, and the peer is neither paused nor slow.
    pub(crate) fn is_removable(&self) -> bool {
        !self.paused && self.by == 0 && self.waiting.is_empty()
    }

    /// Takes the queued input after a crash. A crash clears a pause fault, but not a slowdown.
    pub(crate) fn crash(&mut self) -> VecDeque<E> {
        (self.paused, self.waking, self.messages) = (false, false, 0);
        std::mem::take(&mut self.waiting)
    }

    pub(crate) fn waiting(&self) -> impl Iterator<Item = &E> {
        self.waiting.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_backlog_rejects_messages_but_accepts_timers() {
        let mut backlog = Backlog::default();
        for number in 0..WAITING_PER_PEER {
            assert_eq!(backlog.push(number, true), None);
        }
        assert_eq!(backlog.push(7, true), Some(7));
        assert_eq!(backlog.push(8, false), None);
        assert_eq!(backlog.pop(|_| true), Some(0));
        assert_eq!(backlog.push(9, true), None);
        assert_eq!(backlog.crash().len(), WAITING_PER_PEER + 1);
        assert!(backlog.is_removable());
    }
}
