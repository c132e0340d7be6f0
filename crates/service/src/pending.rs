//! A pending-request table: matches a protocol's indications to the tasks that wait for them, by request id.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

/// Requests awaiting a response of type `T`. Holds at most one entry per waiting task.
pub struct PendingRequests<T> {
    next: AtomicU64,
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<T>>>,
}

/// A request in flight. Dropping it removes it from the table.
pub struct InFlight<'a, T> {
    /// The id to send with the request.
    pub id: u64,
    response: oneshot::Receiver<T>,
    table: &'a PendingRequests<T>,
}

impl<T> PendingRequests<T> {
    /// Creates an empty table that allocates ids starting at `first`.
    #[must_use]
    pub fn new(first: u64) -> Self {
        Self { next: AtomicU64::new(first), waiting: Mutex::default() }
    }

    /// Allocates an id without registering a request.
    pub fn next_id(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    /// Registers a request. Call this before sending it, so that the response cannot be missed.
    pub fn begin(&self) -> InFlight<'_, T> {
        let (id, (sender, response)) = (self.next_id(), oneshot::channel());
        self.waiting().insert(id, sender);
        InFlight { id, response, table: self }
    }

    /// Delivers a response. It is dropped if its request is no longer in flight.
    pub fn complete(&self, id: u64, response: T) {
        let sender = self.waiting().remove(&id);
        drop(sender.map(|sender| sender.send(response)));
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<u64, oneshot::Sender<T>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> InFlight<'_, T> {
    /// Waits for the response; `None` on timeout.
    pub async fn response(mut self, within: Duration) -> Option<T> {
        timeout(within, &mut self.response).await.ok()?.ok()
    }
}

impl<T> Drop for InFlight<'_, T> {
    fn drop(&mut self) {
        self.table.waiting().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn responses_are_matched_to_requests_without_leaking_entries() {
        let table = PendingRequests::new(7);
        let (unanswered, answered, cancelled) = (table.begin(), table.begin(), table.begin());
        table.complete(8, "eight");
        table.complete(99, "never requested");
        assert_eq!(answered.response(Duration::from_secs(60)).await, Some("eight"));
        assert_eq!(unanswered.response(Duration::ZERO).await, None);
        drop(cancelled);
        assert!(table.waiting().is_empty());
    }
}
