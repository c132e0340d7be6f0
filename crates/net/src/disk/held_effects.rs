//! Effects that wait for a write to become durable.

use std::collections::VecDeque;

/// A FIFO queue whose items are released only once all earlier writes are durable.
#[derive(Debug)]
pub(crate) struct Held<T> {
    waiting: VecDeque<(u64, T)>,
}

/// Backpressure threshold: a peer stops taking input while more than this many items are held.
pub(crate) const MAX_HELD: usize = 16_384;

impl<T> Default for Held<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new() }
    }
}

impl<T> Held<T> {
    /// Holds `item` until the write with `ticket` is durable or, without a ticket, until all earlier items are
    /// released. Returns the item if there is nothing to wait for.
    pub fn hold(&mut self, ticket: Option<u64>, item: T) -> Option<T> {
        match ticket.or(self.waiting.back().map(|&(ticket, _)| ticket)) {
            Some(ticket) => {
                self.waiting.push_back((ticket, item));
                None
            }
            None => Some(item),
        }
    }

    /// Releases the next item if the write that it waits for is durable, that is, its ticket is at most `durable`.
    pub fn release(&mut self, durable: u64) -> Option<T> {
        self.waiting.pop_front_if(|(ticket, _)| *ticket <= durable).map(|(_, item)| item)
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub fn full(&self) -> bool {
        self.waiting.len() > MAX_HELD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_effects_are_released_in_order_once_writes_are_durable() {
        let mut held = Held::default();
        assert_eq!(held.hold(None, 'a'), Some('a'));
        assert_eq!(held.hold(Some(1), 'b'), None);
        assert_eq!(held.hold(None, 'c'), None, "overtook a held item");
        assert_eq!(held.hold(Some(2), 'd'), None);
        assert_eq!(held.release(0), None);
        let released: String = std::iter::from_fn(|| held.release(1)).collect();
        assert_eq!(released, "bc");
        assert_eq!(held.release(2), Some('d'));
        assert_eq!(held.hold(None, 'e'), Some('e'));
    }
}
