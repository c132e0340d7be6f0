//! A node's requests in flight, and its membership phase.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_dht_protocol::dht::{Indication, Status};
use rumormill_service::pending::PendingRequests;
use tokio::sync::{oneshot, watch};

/// A node's membership state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Joining,
    Member,
    /// The node has left the ring. Contains the number of keys that it could not hand off.
    Left(usize),
}

/// The calls that await a response.
pub(super) struct Calls {
    pub requests: PendingRequests<Indication>,
    /// Pending status requests. They have no ids, because the node responds to them in order.
    statuses: Mutex<VecDeque<oneshot::Sender<Box<Status>>>>,
    phase: watch::Sender<Phase>,
}

impl Calls {
    pub fn new() -> Self {
        Self {
            requests: PendingRequests::new(1),
            statuses: Mutex::default(),
            phase: watch::Sender::new(Phase::Joining),
        }
    }

    fn statuses(&self) -> MutexGuard<'_, VecDeque<oneshot::Sender<Box<Status>>>> {
        self.statuses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a receiver for the node's next status report.
    pub fn ask_status(&self) -> oneshot::Receiver<Box<Status>> {
        let (answer, answered) = oneshot::channel();
        self.statuses().push_back(answer);
        answered
    }

    /// Subscribes to the membership state.
    pub fn phase(&self) -> watch::Receiver<Phase> {
        self.phase.subscribe()
    }

    /// Delivers an indication to the waiting caller, if any. Returns the indication if it is not handled here.
    pub fn handle_indication(&self, indication: Indication) -> Option<Indication> {
        match indication {
            Indication::Got { call, .. }
            | Indication::Block { call, .. }
            | Indication::Done { call, .. }
            | Indication::Held { call, .. }
            | Indication::Located { call, .. } => self.requests.complete(call, indication),
            Indication::Status(status) => {
                let waiter = self.statuses().pop_front();
                drop(waiter.map(|waiter| waiter.send(status)));
            }
            Indication::Joined => drop(self.phase.send_replace(Phase::Member)),
            Indication::Left { behind } => drop(self.phase.send_replace(Phase::Left(behind))),
            other => return Some(other),
        }
        None
    }
}
