//! Parked calls: queries blocked on their dependencies, the calls queued behind them, and deferred replies to updates.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::PeerId;
use serde::Serialize;
use smallvec::SmallVec;

use crate::{Application, Call, CallId, SessionId, Slot, Timestamp};

/// Maximum number of waiting calls at a replica. Further ones are refused.
const MAX_WAITING: usize = 1 << 18;

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Parked<A: Application> {
    chains: BTreeMap<u64, Chain<A>>,
    /// For each session, the key in `chains` of its queue of blocked calls. Only the newest queue is kept.
    sessions: BTreeMap<SessionId, u64>,
    next: u64,
    /// Total number of parked calls, over all sessions.
    calls: usize,
    /// Deferred replies, keyed by the stream and update number of the log record that they wait for.
    #[serde(rename = "owed")]
    deferred: BTreeMap<(Slot, u64), SmallVec<DeferredAnswer, 1>>,
}

/// A session's queued calls, blocked behind a query whose dependencies have not been executed yet.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Chain<A: Application> {
    pub(super) front: PeerId,
    /// The updates that all of these calls depend on, in addition to each call's own label.
    pub(super) seen: Timestamp,
    pub(super) calls: VecDeque<(Timestamp, Call<A>)>,
}

/// A reply that is withheld until a log record is executed or is on enough disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct DeferredAnswer {
    pub(super) front: PeerId,
    pub(super) id: CallId,
    /// Whether the reply must include the update's result.
    pub(super) wait: bool,
}

impl<A: Application> Default for Parked<A> {
    fn default() -> Self {
        let (chains, sessions, deferred) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { chains, sessions, next: 0, calls: 0, deferred }
    }
}

impl<A: Application> Parked<A> {
    pub(super) fn len(&self) -> usize {
        self.calls + self.deferred.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.len() >= MAX_WAITING
    }

    /// Parks a session's blocked calls, replacing any that it parked earlier. Returns the key of the new `Chain`.
    pub(super) fn park(&mut self, chain: Chain<A>) -> u64 {
        self.next += 1;
        if let Some((_, call)) = chain.calls.front()
            && let Some(earlier) = self.sessions.insert(call.id.session, self.next)
            && let Some(earlier) = self.chains.remove(&earlier)
        {
            self.calls -= earlier.calls.len();
        }
        self.calls += chain.calls.len();
        self.chains.insert(self.next, chain);
        debug_assert_eq!(self.chains.len(), self.sessions.len(), "a session has at most one parked chain");
        self.next
    }

    /// Appends a call to the parked `Chain` with this key.
    pub(super) fn follow(&mut self, number: u64, label: Timestamp, call: Call<A>) {
        if let Some(chain) = self.chains.get_mut(&number) {
            chain.calls.push_back((label, call));
            self.calls += 1;
        }
    }

    /// Removes and returns the `Chain` with this key, or `None` if its session has since parked a newer one.
    pub(super) fn take(&mut self, number: u64) -> Option<Chain<A>> {
        let chain = self.chains.remove(&number)?;
        self.calls -= chain.calls.len();
        if let Some((_, call)) = chain.calls.front() {
            self.sessions.remove(&call.id.session);
        }
        Some(chain)
    }

    /// Returns the key of each `Chain` whose first call was made before `time`.
    pub(super) fn older_than(&self, time: u64) -> Vec<u64> {
        let old = |chain: &Chain<A>| chain.calls.front().is_none_or(|(_, call)| call.time < time);
        self.chains.iter().filter(|(_, chain)| old(chain)).map(|(&number, _)| number).collect()
    }

    /// Defers a reply until the log record `at` (stream, update number) is executed or is on enough disks.
    pub(super) fn defer_answer(&mut self, at: (Slot, u64), deferred: DeferredAnswer) {
        let waiting = self.deferred.entry(at).or_default();
        if !waiting.contains(&deferred) {
            waiting.push(deferred);
        }
    }

    pub(super) fn clear_deferred(&mut self) {
        self.deferred.clear();
    }

    /// Removes and returns the deferred replies that wait for the log record `at` and satisfy `which`.
    pub(super) fn due(
        &mut self,
        at: (Slot, u64),
        which: impl Fn(&DeferredAnswer) -> bool,
    ) -> SmallVec<DeferredAnswer, 1> {
        if self.deferred.is_empty() {
            return SmallVec::new();
        }
        let Some(mut waiting) = self.deferred.remove(&at) else { return SmallVec::new() };
        let due = waiting.iter().copied().filter(&which).collect();
        waiting.retain(|deferred| !which(deferred));
        if !waiting.is_empty() {
            self.deferred.insert(at, waiting);
        }
        due
    }
}
