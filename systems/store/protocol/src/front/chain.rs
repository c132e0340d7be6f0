//! A chain: the in-flight calls of one session, sent in one message.

use std::collections::VecDeque;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

use super::session::Waiting;
use crate::{Application, Failure, Order, Refusal, Reply, Timestamp};

/// Maximum number of calls in a chain.
const MAX_CHAIN: usize = 256;

/// Maximum total size of a chain's operations. A single operation may exceed it.
const MAX_CHAIN_BYTES: usize = 1 << 20;

/// The calls at the head of a session's queue that are in flight.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Chain {
    pub len: usize,
    /// Total size of the operations in bytes when the chain was built.
    pub bytes: usize,
    /// Whether any call carries a token from another front end.
    #[serde(rename = "is_told")]
    pub has_token: bool,
    /// The current target replica.
    pub to: PeerId,
    /// The session's label merged with the calls' session tokens, or `None` if the label alone covers the calls.
    pub prev: Option<Box<Timestamp>>,
    /// The refusal from the target replica, if any.
    pub refused: Option<Refusal>,
    /// Number of replicas tried in the current round of retries.
    pub tried: usize,
    /// Number of rounds in which no replica accepted the calls.
    pub rounds: u32,
    /// Whether a replica did not respond, and so may have accepted some calls.
    #[serde(rename = "is_unsure")]
    pub may_be_accepted: bool,
    /// The unresponsive replica that prevents the calls from being ordered.
    pub missing: Option<PeerId>,
    /// Whether a replica refused the calls as older than the deduplication window.
    pub is_late: bool,
    /// Whether the chain is backing off until `retry_at`, because all replicas refused.
    #[serde(rename = "is_resting")]
    pub is_backing_off: bool,
    /// The time at which to try the next replica.
    pub retry_at: Instant,
    /// The index of the call for which the next reply is expected.
    cursor: usize,
}

/// Determines whether a call can be batched. Only `Causal` calls can share a chain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    /// Causal calls with a timeout.
    Causal,
    /// Calls that go to the primary, and calls without a timeout. These are sent one at a time.
    Single,
}

impl Lane {
    fn of<A: Application>(call: &Waiting<A>) -> Self {
        if call.order == Order::Causal && call.expires_at.is_some() { Self::Causal } else { Self::Single }
    }
}

impl Chain {
    /// Builds a chain from the longest prefix of `calls` that can be sent together. `calls` must not be empty.
    pub fn of<A: Application>(calls: &VecDeque<Waiting<A>>, to: PeerId, now: Instant) -> Self {
        let (mut len, mut bytes, mut has_token, mut is_behind_query) = (0, 0, false, false);
        for call in calls.iter().take(MAX_CHAIN) {
            let lane = Lane::of(call);
            // An update must supersede any write that a preceding query sees, so it cannot be timestamped until that
            // query is answered.
            let is_timed = !(is_behind_query && call.is_update());
            let fits = lane == Lane::Causal && bytes + call.bytes <= MAX_CHAIN_BYTES && is_timed;
            if len > 0 && !fits {
                break;
            }
            (len, bytes, has_token) = (len + 1, bytes + call.bytes, has_token || call.seen.is_some());
            is_behind_query |= !call.is_update();
            if lane == Lane::Single {
                break;
            }
        }
        Self {
            len,
            bytes,
            has_token,
            to,
            prev: None,
            refused: None,
            tried: 0,
            rounds: 0,
            may_be_accepted: false,
            missing: None,
            is_late: false,
            is_backing_off: false,
            retry_at: now,
            cursor: 0,
        }
    }

    /// Returns the index of the unanswered call that matches `reply`. Replies usually arrive in order.
    pub fn find<A: Application>(&mut self, calls: &VecDeque<Waiting<A>>, reply: &Reply<A>) -> Option<usize> {
        let is_it = |index: &usize| {
            calls.get(*index).is_some_and(|call| {
                call.number == reply.id.number && call.is_update() == reply.update && call.outcome.is_none()
            })
        };
        let index = (self.cursor..self.len).chain(0..self.cursor.min(self.len)).find(is_it)?;
        self.cursor = index + 1;
        Some(index)
    }

    /// Classifies the failure of a call that timed out or that all replicas refused. An update is reported as a
    /// definite failure only if no replica could have accepted it.
    pub fn failure(&self, is_update: bool, is_refused: bool) -> Failure {
        let is_certain = is_refused && !self.may_be_accepted;
        match self.missing {
            Some(replica) if is_certain || !is_update => Failure::Refused(Refusal::Missing(replica)),
            Some(replica) => Failure::Silent(replica),
            None if is_certain => Failure::Busy,
            None => Failure::Unknown,
        }
    }

    /// Returns the calls' dependencies: `prev` if it is set, and otherwise the session's label `seen`.
    pub fn label<'a>(&'a self, seen: &'a Timestamp) -> &'a Timestamp {
        self.prev.as_deref().unwrap_or(seen)
    }

    /// Drops the first `by` calls, which have completed.
    pub fn shorten(&mut self, by: usize) {
        self.len -= by;
        self.cursor = self.cursor.saturating_sub(by);
    }
}
