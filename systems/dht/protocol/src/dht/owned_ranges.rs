//! The ranges that a node is responsible for: those it owns, and those it replicates for preceding owners.
//!
//! Once every `sync_every`, an owner runs anti-entropy over its range with each of its successors (the local
//! maintenance of DHash: Cates, "Robust and Efficient Data Management for a Distributed Hash Table", MIT 2003). After
//! one round the owner has every version that any of them had, and after a second round so do they. Their responses
//! then count as complete.

use std::collections::BTreeMap;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::anti_entropy::{End, Purpose};
use super::range::Range;
use super::{Dht, Indication, Message, PreferenceList, Timer};
use crate::ring::Id;

/// Maximum number of ranges that a node replicates. It allows for the maximum replication factor at each virtual node,
/// plus ranges that have changed owners.
const OWNERS_MAX: usize = 1024;

/// A node stops replicating a range after this many anti-entropy rounds without a message from the range's owner.
pub(super) const LEASE_ROUNDS: u32 = 4;

/// The ranges that a node owns or replicates.
#[derive(Clone, Debug, Default, Serialize)]
pub struct OwnedRanges {
    /// The owned ranges that have been reconciled with all their replicas.
    #[serde(rename = "whole")]
    complete: Vec<Range>,
    round: Option<Round>,
    /// The replicated ranges, by the owner's identifier.
    owners: BTreeMap<Id, ReplicatedRange>,
}

/// One round of anti-entropy over this node's owned ranges. Each virtual node owns one range.
#[derive(Clone, Debug, Serialize)]
struct Round {
    ranges: Vec<Range>,
    /// The replica and key range of each anti-entropy session in this round.
    with: Vec<(PeerId, Range)>,
    /// The number of anti-entropy sessions still running in this round.
    open: usize,
    #[serde(rename = "news")]
    has_new_versions: bool,
    #[serde(rename = "silent")]
    has_failed_session: bool,
    /// Whether this is the second round, which distributes the versions collected in the first.
    second: bool,
    /// The subranges for which a replica has reported complete data.
    #[serde(rename = "vouched")]
    covered: Vec<Range>,
}

/// A range that a node replicates for its owner.
#[derive(Clone, Debug, Serialize)]
struct ReplicatedRange {
    range: Range,
    /// The part of the range for which this node has every key.
    #[serde(rename = "whole")]
    complete: Option<Range>,
    #[serde(rename = "heard")]
    last_announced: Instant,
}

impl Dht {
    /// Whether this node owns or replicates a key.
    pub(super) fn is_responsible(&self, now: Instant, lease: std::time::Duration, key: Id) -> bool {
        let is_kept =
            |replicated: &ReplicatedRange| replicated.range.has(key) && now.since(replicated.last_announced) < lease;
        self.ring.owns(key) || self.owned_ranges.owners.values().any(is_kept)
    }

    /// Whether this node believes that its data for `key` is complete.
    pub(super) fn has_complete_data(&self, cx: &Context<'_, Self>, key: Id) -> bool {
        let has = |range: &Range| range.has(key);
        let is_fresh = |replicated: &&ReplicatedRange| {
            cx.now.since(replicated.last_announced) < cx.config.sync_every * LEASE_ROUNDS
        };
        let mut kept = self.owned_ranges.owners.values().filter(is_fresh);
        let is_synced =
            self.owned_ranges.complete.iter().any(has) || kept.any(|replicated| replicated.complete.iter().any(has));
        let lease = cx.config.sync_every * LEASE_ROUNDS;
        let is_synced = is_synced || (self.was_synchronized(cx, key) && self.is_responsible(cx.now, lease, key));
        is_synced && self.covered(cx).is_some_and(|arc| arc.has(key)) && !self.is_leaving()
    }

    /// Runs the periodic maintenance: expiry, anti-entropy and handoff.
    pub(super) fn sync(&mut self, cx: &mut Context<'_, Self>, since: Instant) {
        if self.member_since != Some(since) {
            return;
        }
        let every = cx.config.sync_every;
        let pause = cx.rng.between(every / 2, every * 3 / 2);
        cx.set_timer(pause, Timer::Sync(since));
        self.owned_ranges.owners.retain(|_, replicated| cx.now.since(replicated.last_announced) < every * LEASE_ROUNDS);
        self.update_coverage(cx, Vec::new());
        self.expire_collection(cx.now);
        self.key_store.sweep(cx, cx.config.tombstone_ttl);
        cx.measure("stored_bytes", self.key_store.bytes());
        // Re-announce the ranges, so that the replicas' leases on them do not expire during a long round.
        for &(peer, range) in self.owned_ranges.round.iter().flat_map(|round| &round.with) {
            cx.send(peer, Message::OwnedRange { range, whole: false });
        }
        self.moved(cx);
        self.start_handoff(cx);
    }

    /// Starts the maintenance and the synthetic load after the node has joined.
    pub(super) fn joined(&mut self, cx: &mut Context<'_, Self>) {
        self.member_since = Some(cx.now);
        cx.indicate(Indication::Joined);
        let first = cx.rng.between(cx.config.sync_every / 2, cx.config.sync_every);
        cx.set_timer(first, Timer::Sync(cx.now));
        self.start_load(cx);
    }

    /// Starts an anti-entropy round if none is running. Called when the owned ranges or replicas may have changed.
    pub(super) fn moved(&mut self, cx: &mut Context<'_, Self>) {
        if self.is_member() && !self.sessions.has(Purpose::Own) {
            self.begin_round(cx, false);
        }
    }

    /// Starts a session for each owned range with each of its replicas.
    fn begin_round(&mut self, cx: &mut Context<'_, Self>, second: bool) {
        let own: Vec<PreferenceList> = PreferenceList::all(&self.ring).collect();
        let others = |own: &PreferenceList| {
            let (range, copies) = (own.range, cx.config.replication_factor);
            let others: Vec<PeerId> = own.nodes.iter().skip(1).take(copies - 1).map(|node| node.peer()).collect();
            others.into_iter().map(move |peer| (peer, range))
        };
        let with: Vec<(PeerId, Range)> = own.iter().flat_map(others).collect();
        let ranges: Vec<Range> = own.iter().map(|own| own.range).collect();
        if with.is_empty() {
            return self.complete_round(cx, ranges, Vec::new());
        }
        let (open, covered) = (with.len(), Vec::new());
        let round = Round {
            ranges,
            with: with.clone(),
            open,
            has_new_versions: false,
            has_failed_session: false,
            second,
            covered,
        };
        self.owned_ranges.round = Some(round);
        for (peer, range) in with {
            cx.send(peer, Message::OwnedRange { range, whole: false });
            self.start_session(cx, peer, Purpose::Own, range);
        }
    }

    /// Handles the end of an anti-entropy session for an owned range. The last session to end completes the round.
    pub(super) fn handle_owned_session_end(&mut self, cx: &mut Context<'_, Self>, end: End) {
        let Some(round) = &mut self.owned_ranges.round else { return };
        round.open = round.open.saturating_sub(1);
        match end {
            End::Through { has_new_versions } => round.has_new_versions |= has_new_versions,
            End::Silent => round.has_failed_session = true,
        }
        if round.open > 0 {
            return;
        }
        let Some(round) = self.owned_ranges.round.take() else { return };
        if round.has_failed_session
            || !PreferenceList::all(&self.ring).map(|own| own.range).eq(round.ranges.iter().copied())
        {
            return;
        }
        if round.has_new_versions && !round.second && round.with.len() > 1 {
            // Run a second round: replicas that finished early lack the versions collected in later sessions.
            return self.begin_round(cx, true);
        }
        self.complete_round(cx, round.ranges, round.covered);
        for (peer, range) in round.with {
            if let Some(range) = self.covered_part(cx, range) {
                cx.send(peer, Message::OwnedRange { range, whole: true });
            }
        }
    }

    /// Completes a round, after which this node has every version that its replicas store in `ranges`.
    fn complete_round(&mut self, cx: &mut Context<'_, Self>, ranges: Vec<Range>, covered: Vec<Range>) {
        self.owned_ranges.complete = ranges;
        self.update_coverage(cx, covered);
    }

    /// Adds `ranges` and the fully replicated ranges to this node's coverage (the arc for which it has every key).
    fn update_coverage(&mut self, cx: &mut Context<'_, Self>, mut ranges: Vec<Range>) {
        ranges.extend(self.owned_ranges.owners.values().filter_map(|replicated| replicated.complete));
        self.extend_coverage(cx, &ranges);
    }

    /// Handles a range announcement: an owner's replica assignment, or a replica's coverage report.
    pub(super) fn handle_replica_assignment(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        range: Range,
        whole: bool,
    ) {
        if self.ring.virtual_nodes().any(|virtual_node| virtual_node.me().id() == range.upto) {
            if let Some(round) = &mut self.owned_ranges.round
                && round.with.iter().any(|&(peer, own)| peer == from && own.contains(range))
                && round.covered.len() < round.with.len()
                && !round.covered.contains(&range)
            {
                round.covered.push(range);
            }
            return;
        }
        let owners = &mut self.owned_ranges.owners;
        if owners.len() >= OWNERS_MAX && !owners.contains_key(&range.upto) {
            return;
        }
        let replicated =
            owners.entry(range.upto).or_insert(ReplicatedRange { range, complete: None, last_announced: cx.now });
        replicated.last_announced = cx.now;
        if whole {
            replicated.complete = Some(range);
            return self.update_coverage(cx, Vec::new());
        }
        replicated.range = range;
        // Keep telling the owner which part of the range this replica has, until the owner declares it all complete.
        if replicated.complete != Some(range)
            && let Some(range) = self.covered_part(cx, range)
        {
            cx.send(from, Message::OwnedRange { range, whole: true });
        }
    }

    /// Forgets all owned and replicated ranges, so that none of this node's data counts as complete.
    pub(super) fn forget_owned_ranges(&mut self) {
        self.owned_ranges = OwnedRanges::default();
        self.sessions.stop(Purpose::Own);
    }
}
