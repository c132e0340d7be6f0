//! Hinted handoff: transfers keys that a node stores but is not responsible for.
//!
//! A node has such keys after standing in for a failed replica, or after new nodes joined between it and the owner. It
//! sends them to the current preference list and deletes them only when every replica has them. One mechanism thus
//! implements Dynamo's hinted handoff, DHash's global maintenance and a graceful leave, in which all keys are handed
//! off. A leaving node stores nothing for others, so nodes that leave together never count each other as copies.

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

/// The handoff of a contiguous range of keys that share an owner.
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
}

impl Dht {
    pub(super) const fn is_leaving(&self) -> bool {
        self.handoff.leaving.is_some()
    }

    /// Whether to refuse `message` because this node is leaving and must not be counted as a replica.
    pub(super) fn refuses_while_leaving(&self, cx: &Context<'_, Self>, message: &Message) -> bool {
        use Message::{Compare, Keep, Take, Write};
        let relies = matches!(message, Write { .. } | Keep { .. } | Compare { .. } | Take { .. });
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
        let first_key = match self.handoff.leaving {
            Some(leaving) if cx.now >= leaving.until => return self.depart(cx),
            Some(leaving) => {
                let first = leaving.left.and_then(|left| self.key_store.fingerprints(left).next());
                let Some((key, _)) = first else { return self.depart(cx) };
                key
            }
            None if self.collection.is_some() => return,
            // A new member waits one lease period, so that owners can announce which ranges it replicates.
            None if self.member_since.is_none_or(|since| cx.now.since(since) < lease) => return,
            None => {
                let all = Range { after: before(self.handoff.next), upto: before(self.handoff.next) };
                let some: Vec<Id> = self.key_store.fingerprints(all).map(|(key, _)| key).take(SCAN_KEYS_MAX).collect();
                let Some(&last) = some.last() else { return };
                let first_key = some.into_iter().find(|&key| !self.is_responsible(cx.now, lease, key));
                self.handoff.next = next(first_key.unwrap_or(last));
                let Some(key) = first_key else { return };
                key
            }
        };
        self.handoff.job = Some(Job { key: first_key, since: cx.now, range: None, open: 0, has_failed_session: false });
        match PreferenceList::own(&self.ring, first_key) {
            Some(own) => self.hand_off(cx, first_key, &own.nodes),
            None => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Lookup(first_key))),
        }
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
            replicas.filter(|peer| !self.handoff.skipped.contains(peer)).take(cx.config.copies).collect();
        if replicas.is_empty() {
            // No other node can take the keys.
            return self.depart(cx);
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
        let Some(Job { range: Some((range, sum)), has_failed_session, .. }) = self.handoff.job.take() else { return };
        // If keys in the range changed during the handoff, some replicas may lack those changes.
        let is_done = !has_failed_session && self.key_store.digest(range) == sum;
        if let Some(leaving) = &mut self.handoff.leaving {
            if is_done {
                leaving.left = leaving.left.filter(|left| left.has(range.upto)).and_then(|left| left.rest(range.upto));
            }
        } else if is_done && self.collection.is_none() {
            let lease = cx.config.sync_every * LEASE_ROUNDS;
            let handed_off = self.key_store.fingerprints(range).map(|(key, _)| key);
            let handed_off: Vec<Id> = handed_off.filter(|key| !self.is_responsible(cx.now, lease, *key)).collect();
            if let Some(&last) = handed_off.last() {
                self.uncover(cx, Some(last));
            }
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
        let HintedHandoff { leaving: Some(Leaving { left, .. }), skipped, .. } = std::mem::take(&mut self.handoff)
        else {
            return;
        };
        self.sessions.stop(Purpose::HandOver);
        let is_complete = left.is_none_or(|left| self.key_store.fingerprints(left).next().is_none());
        let successor =
            self.ring.neighbors().successors().iter().map(|node| node.peer()).find(|peer| !skipped.contains(peer));
        if let (true, Some(successor), Some(range)) = (is_complete, successor, self.covered(cx)) {
            cx.send(successor, Message::Charge { range, whole: true });
        }
        let handed: Vec<Id> = self.key_store.keys().collect();
        for key in handed.into_iter().filter(|&key| left.is_none_or(|left| !left.has(key))) {
            self.key_store.drop(cx, key);
        }
        self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Leave));
    }
}
