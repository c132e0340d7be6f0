//! Calls under way at a node, and what it says of itself.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_dht_protocol::dht::{Indication, Status};
use tokio::sync::{oneshot, watch};

/// What a node is to its ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It looks for its place.
    Joining,
    /// It is a member.
    Member,
    /// It has left, and could not hand over so many keys.
    Left(usize),
}

/// Calls that wait for their answers.
pub(super) struct Calls {
    waiting: Mutex<Waiting>,
    phase: watch::Sender<Phase>,
}

#[derive(Default)]
struct Waiting {
    last: u64,
    answers: BTreeMap<u64, oneshot::Sender<Indication>>,
    /// A node answers these in the order in which they were asked.
    statuses: VecDeque<oneshot::Sender<Box<Status>>>,
}

impl Calls {
    pub fn new() -> Self {
        Self { waiting: Mutex::default(), phase: watch::Sender::new(Phase::Joining) }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A number for a call, and where its answer comes.
    pub fn begin(&self) -> (u64, oneshot::Receiver<Indication>) {
        let (answer, answered) = oneshot::channel();
        let mut waiting = self.waiting();
        waiting.last += 1;
        let call = waiting.last;
        waiting.answers.insert(call, answer);
        (call, answered)
    }

    /// Where the node's next status comes.
    pub fn ask_status(&self) -> oneshot::Receiver<Box<Status>> {
        let (answer, answered) = oneshot::channel();
        self.waiting().statuses.push_back(answer);
        answered
    }

    /// Nobody waits for this call any more.
    pub fn give_up(&self, call: u64) {
        self.waiting().answers.remove(&call);
    }

    /// What the node is to its ring, now and from now on.
    pub fn phase(&self) -> watch::Receiver<Phase> {
        self.phase.subscribe()
    }

    /// The node reports something, which is for this layer unless it comes back. Whoever no longer waits for an answer
    /// does not mind.
    pub fn hear(&self, indication: Indication) -> Option<Indication> {
        match indication {
            Indication::Got { call, .. }
            | Indication::Block { call, .. }
            | Indication::Done { call, .. }
            | Indication::Held { call, .. }
            | Indication::Located { call, .. } => {
                let waiter = self.waiting().answers.remove(&call);
                drop(waiter.map(|waiter| waiter.send(indication)));
            }
            Indication::Status(status) => {
                let waiter = self.waiting().statuses.pop_front();
                drop(waiter.map(|waiter| waiter.send(status)));
            }
            Indication::Joined => drop(self.phase.send_replace(Phase::Member)),
            Indication::Left { behind } => drop(self.phase.send_replace(Phase::Left(behind))),
            other => return Some(other),
        }
        None
    }
}
