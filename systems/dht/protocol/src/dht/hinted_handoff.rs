//! Hinted handoff: transfers keys that a node stores but is not responsible for.
//!
//! A node has such keys after standing in for a failed replica, or after new nodes joined between it and the owner. It
//! sends them to the current preference list and deletes them only when every replica has them. One mechanism thus
//! implements Dynamo's hinted handoff, DHash's global maintenance and a graceful leave, in which all keys are handed
//! off. A leaving node stores nothing for others, so nodes that leave together never count each other as copies.
//!
//! Coverage is handed off in the same way, to one node, which first receives the covered keys.

use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId, Protocol as _};
use serde::Serialize;

use super::anti_entropy::{End, Purpose};
use super::owned_ranges::LEASE_ROUNDS;
use super::range::{Range, before, next};
use super::range_digest::RangeDigest;
use super::{Dht, InjectedBug, Message, PreferenceList};
use crate::ring::{self, Id, Node};

/// Maximum number of keys examined in one scan for keys to hand off.
const SCAN_KEYS_MAX: usize = 4096;

/// The progress of hinted handoff, which transfers one range at a time.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct HintedHandoff {
    /// The key at which the next scan starts.
    next: Id,
    job: Option<Job>,
    leaving: Option<Leaving>,
    /// During a graceful leave: the nodes that accepted no keys, because they are down or are leaving too.
    skipped: Vec<PeerId>,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Leaving {
    /// The deadline for the handoff.
    until: Instant,
    /// The range still to be handed off.
    left: Option<Range>,
}

/// The handoff of a contiguous range of keys that share an owner, or of a range's coverage.
#[derive(Clone, Debug, Serialize)]
struct Job {
    /// The first key to hand off.
    key: Id,
    since: Instant,
    /// The range and its digest at the start of the handoff. `None` until the owner is known.
    range: Option<(Range, RangeDigest)>,
    /// The number of sessions still running.
    open: usize,
    #[serde(rename = "silent")]
    has_failed_session: bool,
    /// The covered range that begins at `key`, if the job hands off coverage.
    covered: Option<Range>,
}

impl Job {
    const fn new(key: Id, since: Instant, covered: Option<Range>) -> Self {
        Self { key, since, range: None, open: 0, has_failed_session: false, covered }
    }
}

impl Dht {
    pub(super) const fn is_leaving(&self) -> bool {
        self.handoff.leaving.is_some()
    }

    /// Whether to refuse `message` because this node is leaving and must not be counted as a replica.
    pub(super) fn refuses_while_leaving(&self, cx: &Context<'_, Self>, message: &Message) -> bool {
        use Message::{Compare, Push, Replicate, Write};
        let relies = matches!(message, Write { .. } | Replicate { .. } | Compare { .. } | Push { .. });
        relies && self.is_leaving() && cx.config.flaw != Some(InjectedBug::LeavingNodesStore)
    }

    /// The number of keys that await handoff.
    pub(super) fn handoff_count(&self, now: Instant, lease: Duration) -> usize {
        self.key_store.keys().filter(|key| !self.is_responsible(now, lease, *key)).count()
    }

    /// Finds the next keys to hand off, and starts a lookup of their preference list.
    pub(super) fn start_handoff(&mut self, cx: &mut Context<'_, Self>) {
        let lease = cx.config.sync_every * LEASE_ROUNDS;
        if self.handoff.job.as_ref().is_some_and(|job| job.range.is_some() || cx.now.since(job.since) < lease) {
            return;
        }
        self.handoff.job = None;
        let mut covered = None;
        let first_key = match self.handoff.leaving {
            Some(leaving) if cx.now >= leaving.until => return self.depart(cx),
            Some(leaving) => {
                let first = leaving.left.and_then(|left| self.key_store.fingerprints(left).next());
                let Some((key, _)) = first else { return self.pass_coverage_to_successor(cx) };
                key
            }
            None if self.collection.is_some() => return,
            // A new member waits one lease period, so that owners can announce which ranges it replicates.
            None if self
                .member_since
                .is_none_or(|since| cx.config.replication_factor > 1 && cx.now.since(since) < lease) =>
            {
                return;
            }
            None => {
                covered = self.misplaced_coverage(cx, lease);
                let start = covered.map(|range| next(range.after));
                let Some(key) = start.or_else(|| self.next_misplaced_key(cx, lease)) else { return };
                key
            }
        };
        self.handoff.job = Some(Job::new(first_key, cx.now, covered));
        match PreferenceList::own(&self.ring, first_key) {
            Some(own) => self.hand_off(cx, first_key, &own.nodes),
            None => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Lookup(first_key))),
        }
    }

    /// Whether a key must go. A covered one stays until its coverage has been handed off.
    fn is_misplaced(&self, cx: &Context<'_, Self>, lease: Duration, key: Id) -> bool {
        !self.is_responsible(cx.now, lease, key) && !self.covers(cx, key)
    }

    fn next_misplaced_key(&mut self, cx: &Context<'_, Self>, lease: Duration) -> Option<Id> {
        let all = Range { after: before(self.handoff.next), upto: before(self.handoff.next) };
        let some: Vec<Id> = self.key_store.fingerprints(all).map(|(key, _)| key).take(SCAN_KEYS_MAX).collect();
        let &last = some.last()?;
        let first_key = some.into_iter().find(|&key| self.is_misplaced(cx, lease, key));
        self.handoff.next = next(first_key.unwrap_or(last));
        first_key
    }

    /// Hands a leaving node's next covered range to the first successor that stays. Departs if there is none of either.
    fn pass_coverage_to_successor(&mut self, cx: &mut Context<'_, Self>) {
        let mut successors = self.ring.neighbors().successors().iter().map(|node| node.peer());
        let successor = successors.find(|peer| !self.handoff.skipped.contains(peer));
        let range = self.covered_ranges(cx).next();
        match (successor, range) {
            (Some(successor), Some(range)) => self.pass_coverage(cx, successor, range),
            _ => self.depart(cx),
        }
    }

    fn pass_coverage(&mut self, cx: &mut Context<'_, Self>, to: PeerId, range: Range) {
        let job = Job::new(next(range.after), cx.now, Some(range));
        self.handoff.job = Some(Job { range: Some((range, self.key_store.digest(range))), open: 1, ..job });
        self.start_coverage_session(cx, to, range);
    }

    /// Continues the handoff that starts at `key` once its lookup has returned `owners`: sends them the stored keys
    /// from `key` to the end of the owner's range.
    pub(super) fn hand_off(&mut self, cx: &mut Context<'_, Self>, key: Id, owners: &[Node]) {
        let Some(job) = self.handoff.job.as_mut().filter(|job| job.key == key && job.range.is_none()) else { return };
        let Some(owner) = owners.first() else { return };
        let is_leaving = self.handoff.leaving.is_some();
        let range = Range { after: before(key), upto: owner.id() };
        let replicas = owners.iter().map(|node| node.peer()).filter(|&peer| !is_leaving || peer != cx.me);
        let replicas: Vec<PeerId> =
            replicas.filter(|peer| !self.handoff.skipped.contains(peer)).take(cx.config.replication_factor).collect();
        if replicas.is_empty() {
            // No other node can take the keys.
            return self.depart(cx);
        }
        if let Some(covered) = job.covered {
            // A replica keeps its arc, but a fragment is of use only to its owner.
            let stays = owner.peer() == cx.me || (replicas.contains(&cx.me) && covered.upto == self.ring.node().id());
            if stays || range.has(self.ring.node().id()) {
                self.handoff.job = None;
                return;
            }
            return self.pass_coverage(cx, owner.peer(), if range.contains(covered) { covered } else { range });
        }
        if replicas.contains(&cx.me) {
            // This node is one of the key's replicas, although the owner has not announced that yet, so keep the key.
            self.handoff.job = None;
            self.handoff.next = next(range.upto);
            return;
        }
        job.open = replicas.len();
        job.range = Some((range, self.key_store.digest(range)));
        for peer in replicas {
            self.start_session(cx, peer, Purpose::HandOver, range);
        }
    }

    /// Handles the completion or timeout of a handoff session with one replica.
    pub(super) fn handle_handoff_session_end(&mut self, cx: &mut Context<'_, Self>, with: PeerId, end: End) {
        if self.is_leaving() && end == End::Silent {
            self.handoff.skipped.push(with);
        }
        let Some(job) = &mut self.handoff.job else { return };
        job.open = job.open.saturating_sub(1);
        job.has_failed_session |= end == End::Silent;
        if job.open > 0 {
            return;
        }
        let Some(Job { range: Some((range, sum)), has_failed_session, covered, .. }) = self.handoff.job.take() else {
            return;
        };
        // If keys in the range changed during the handoff, some replicas may lack those changes.
        let is_done = !has_failed_session && self.key_store.digest(range) == sum;
        if covered.is_some() {
            if !has_failed_session {
                self.uncover(cx, range);
            }
        } else if let Some(leaving) = &mut self.handoff.leaving {
            if is_done {
                leaving.left = leaving.left.filter(|left| left.has(range.upto)).and_then(|left| left.rest(range.upto));
            }
        } else if is_done && self.collection.is_none() {
            let lease = cx.config.sync_every * LEASE_ROUNDS;
            let handed_off = self.key_store.fingerprints(range).map(|(key, _)| key);
            let handed_off: Vec<Id> = handed_off.filter(|&key| self.is_misplaced(cx, lease, key)).collect();
            handed_off.into_iter().for_each(|key| self.key_store.drop(cx, key));
            self.handoff.next = next(range.upto);
        }
        self.start_handoff(cx);
    }

    /// Starts a graceful leave, which hands off all keys first.
    pub(super) fn leave(&mut self, cx: &mut Context<'_, Self>) {
        if !self.is_member() || self.handoff.leaving.is_some() {
            return;
        }
        let me = self.ring.node().id();
        let left = Some(Range { after: me, upto: me });
        self.sessions.stop(Purpose::HandOver);
        self.handoff.job = None;
        self.handoff.leaving = Some(Leaving { until: cx.now + cx.config.leave_within, left });
        self.start_handoff(cx);
    }

    /// Leaves the ring. Keys that were handed off are deleted, and the others stay on disk.
    fn depart(&mut self, cx: &mut Context<'_, Self>) {
        let Some(Leaving { left, .. }) = std::mem::take(&mut self.handoff).leaving else { return };
        self.sessions.stop(Purpose::HandOver);
        let handed: Vec<Id> = self.key_store.keys().collect();
        for key in handed.into_iter().filter(|&key| left.is_none_or(|left| !left.has(key))) {
            self.key_store.drop(cx, key);
        }
        self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Leave));
    }
}
