//! A bounded queue between tasks on one thread, without atomics and with one wake-up for each batch of items.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use tokio::sync::Notify;

/// A handle to a queue with any number of producers and one consumer.
pub(crate) struct Queue<T>(Rc<Inner<T>>);

struct Inner<T> {
    items: RefCell<VecDeque<T>>,
    limit: usize,
    /// The consumer's waker.
    consumer: RefCell<Option<Waker>>,
    /// Notified when a full queue has free capacity again.
    not_full: Notify,
    full: Cell<bool>,
    closed: Cell<bool>,
}

impl<T> Clone for Queue<T> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<T> fmt::Debug for Queue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Queue").field("length", &self.len()).field("limit", &self.0.limit).finish()
    }
}

impl<T> Queue<T> {
    pub fn new(limit: usize) -> Self {
        Self(Rc::new(Inner {
            items: RefCell::default(),
            limit,
            consumer: RefCell::default(),
            not_full: Notify::new(),
            full: Cell::new(false),
            closed: Cell::new(false),
        }))
    }

    pub fn len(&self) -> usize {
        self.0.items.borrow().len()
    }

    /// Appends an item, or returns it if the queue is full.
    pub fn try_put(&self, item: T) -> Result<(), T> {
        let mut items = self.0.items.borrow_mut();
        if items.len() >= self.0.limit {
            return Err(item);
        }
        items.push_back(item);
        if items.len() == 1
            && let Some(consumer) = self.0.consumer.take()
        {
            consumer.wake();
        }
        Ok(())
    }

    /// Appends an item, waiting for room. Drops the item if the queue is full and closed.
    pub async fn put(&self, mut item: T) {
        while let Err(back) = self.try_put(item) {
            if self.0.closed.get() {
                return;
            }
            item = back;
            // No wake-up can be lost between the check and the wait, because all tasks run on one thread.
            self.0.full.set(true);
            self.0.not_full.notified().await;
        }
    }

    /// Marks the consumer as dropped, and wakes the producers that are blocked on the full queue.
    pub fn close(&self) {
        self.0.closed.set(true);
        self.0.not_full.notify_waiters();
    }

    /// Returns items to the front of the queue, even if that exceeds its capacity.
    pub fn put_back(&self, back: VecDeque<T>) {
        let mut items = self.0.items.borrow_mut();
        let rest = std::mem::replace(&mut *items, back);
        items.extend(rest);
    }

    pub fn take(&self) -> Option<T> {
        let mut items = self.0.items.borrow_mut();
        let item = items.pop_front();
        // Producers are woken only once the queue is half empty, so that they refill it in batches.
        if self.0.full.get() && items.len() <= self.0.limit / 2 {
            self.0.full.set(false);
            self.0.not_full.notify_waiters();
        }
        item
    }

    /// Removes the first item if it satisfies `wanted`.
    pub fn take_if(&self, wanted: impl FnOnce(&T) -> bool) -> Option<T> {
        let wants = self.0.items.borrow().front().is_some_and(wanted);
        if wants { self.take() } else { None }
    }

    /// Waits until the queue is not empty. It is cancel safe.
    pub async fn filled(&self) {
        poll_fn(|cx| {
            if !self.0.items.borrow().is_empty() {
                return Poll::Ready(());
            }
            match &mut *self.0.consumer.borrow_mut() {
                Some(consumer) => consumer.clone_from(cx.waker()),
                none => *none = Some(cx.waker().clone()),
            }
            Poll::Pending
        })
        .await;
    }

    /// Waits for the first item and removes it. It is cancel safe.
    #[cfg(test)]
    pub async fn next(&self) -> T {
        loop {
            self.filled().await;
            if let Some(item) = self.take() {
                return item;
            }
        }
    }
}

/// Yields to the other runnable tasks on this thread. Unlike tokio's `yield_now`, it does not poll the I/O driver.
pub(crate) async fn yield_to_tasks() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::task::{LocalSet, spawn_local};
    use tokio::time::timeout;

    #[tokio::test]
    async fn the_queue_is_fifo_and_bounded() {
        let queue = Queue::new(3);
        assert!((0..3).all(|number| queue.try_put(number).is_ok()));
        assert_eq!(queue.try_put(3), Err(3));
        assert_eq!((queue.take(), queue.take(), queue.len()), (Some(0), Some(1), 1));
        queue.put_back([7, 8, 9].into());
        assert_eq!(std::iter::from_fn(|| queue.take()).collect::<Vec<_>>(), [7, 8, 9, 2]);
        assert!(timeout(Duration::from_millis(20), queue.filled()).await.is_err());
    }

    #[tokio::test]
    async fn full_queue_blocks_producers_without_loss() {
        let queue = Queue::new(8);
        let both = async {
            for source in 0..2 {
                let queue = queue.clone();
                spawn_local(async move {
                    for number in 0..1_000 {
                        queue.put((source, number)).await;
                    }
                });
            }
            let mut seen = [0, 0];
            for _ in 0..2_000 {
                let (source, number) = timeout(Duration::from_secs(5), queue.next()).await.unwrap();
                assert!(queue.len() < 8);
                assert_eq!(seen[source], number);
                seen[source] += 1;
            }
        };
        LocalSet::new().run_until(both).await;
    }

    #[tokio::test]
    async fn closing_the_queue_releases_waiting_producers() {
        let queue = Queue::new(1);
        queue.put('a').await;
        let both = async { tokio::join!(timeout(Duration::from_secs(5), queue.put('b')), async { queue.close() }) };
        assert!(both.await.0.is_ok());
        assert!(timeout(Duration::from_secs(5), queue.put('c')).await.is_ok());
        assert_eq!((queue.take(), queue.take()), (Some('a'), None));
    }
}
