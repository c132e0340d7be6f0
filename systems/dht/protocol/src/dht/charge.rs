//! What a node is in charge of: the range that it owns, and those of the owners before it, whose copies it keeps.
//!
//! Once every `sync_every` an owner goes through its range with each of its successors (the local maintenance of DHash:
//! Cates, "Robust and Efficient Data Management for a Distributed Hash Table", MIT 2003). After one round it has whatever
//! any of them had, and after a second so have they: then their answers count as whole.

use std::collections::BTreeMap;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::range::Range;
use super::sessions::{End, Purpose};
use super::{Dht, Indication, Message, Territory, Timer};
use crate::ring::Id;

/// Ranges of which a node keeps copies, at most: for each of its places as many as there may be copies, and some that
/// have changed hands.
const OWNERS_MAX: usize = 1024;

/// Rounds without a word from an owner until a node is no longer in charge of its copies.
pub(super) const PATIENCE: u32 = 4;

/// What a node is in charge of.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Charges {
    /// The ranges that it has been through with all successors.
    whole: Vec<Range>,
    round: Option<Round>,
    /// What it keeps copies of, by the owner's place.
    owners: BTreeMap<Id, Charge>,
}

/// Going through the own ranges, one at each place, with successors.
#[derive(Clone, Debug, Serialize)]
struct Round {
    ranges: Vec<Range>,
    /// With whom it goes through which.
    with: Vec<(PeerId, Range)>,
    /// So many are not done.
    open: usize,
    /// Did it learn anything?
    news: bool,
    /// Did somebody not answer?
    silent: bool,
    /// Is it the second one?
    second: bool,
}

/// A range of which a node keeps copies.
#[derive(Clone, Debug, Serialize)]
struct Charge {
    range: Range,
    /// The part of it that it has all of.
    whole: Option<Range>,
    heard: Instant,
}

impl Dht {
    /// Is this node in charge of a key?
    pub(super) fn is_in_charge(&self, now: Instant, patience: std::time::Duration, key: Id) -> bool {
        let is_kept = |charge: &Charge| charge.range.has(key) && now.since(charge.heard) < patience;
        self.ring.owns(key) || self.charges.owners.values().any(is_kept)
    }

    /// Has this node all that was ever written under a key, as far as can be known?
    pub(super) fn is_whole(&self, cx: &Context<'_, Self>, key: Id) -> bool {
        let has = |range: &Range| range.has(key);
        let is_fresh = |charge: &&Charge| cx.now.since(charge.heard) < cx.config.sync_every * PATIENCE;
        let mut kept = self.charges.owners.values().filter(is_fresh);
        self.charges.whole.iter().any(has) || kept.any(|charge| charge.whole.iter().any(has))
    }

    /// It is time to go through the own range again.
    pub(super) fn sync(&mut self, cx: &mut Context<'_, Self>, since: Instant) {
        if self.member_since != Some(since) {
            return;
        }
        let every = cx.config.sync_every;
        let pause = cx.rng.between(every / 2, every * 3 / 2);
        cx.set_timer(pause, Timer::Sync(since));
        self.charges.owners.retain(|_, charge| cx.now.since(charge.heard) < every * PATIENCE);
        self.shelf.sweep(cx, cx.config.remember_deleted);
        cx.measure("kept_bytes", self.shelf.bytes());
        self.moved(cx);
        self.seek_strays(cx);
    }

    /// It is a member from now on.
    pub(super) fn joined(&mut self, cx: &mut Context<'_, Self>) {
        self.member_since = Some(cx.now);
        cx.indicate(Indication::Joined);
        let first = cx.rng.between(cx.config.sync_every / 2, cx.config.sync_every);
        cx.set_timer(first, Timer::Sync(cx.now));
        self.start_load(cx);
    }

    /// Others are next to it than before, or may be: it may own more, and others may have to keep copies.
    pub(super) fn moved(&mut self, cx: &mut Context<'_, Self>) {
        if self.is_member() && !self.sessions.has(Purpose::Own) {
            self.begin_round(cx, false);
        }
    }

    /// Goes through the own ranges with all that keep copies of them.
    fn begin_round(&mut self, cx: &mut Context<'_, Self>, second: bool) {
        let own: Vec<Territory> = Territory::all(&self.ring).collect();
        let others = |own: &Territory| {
            let (range, copies) = (own.range, cx.config.copies);
            let others: Vec<PeerId> = own.nodes.iter().skip(1).take(copies - 1).map(|node| node.peer()).collect();
            others.into_iter().map(move |peer| (peer, range))
        };
        let with: Vec<(PeerId, Range)> = own.iter().flat_map(others).collect();
        let ranges: Vec<Range> = own.iter().map(|own| own.range).collect();
        if with.is_empty() {
            self.charges.whole = ranges;
            return;
        }
        let round = Round { ranges, with: with.clone(), open: with.len(), news: false, silent: false, second };
        self.charges.round = Some(round);
        for (peer, range) in with {
            cx.send(peer, Message::Charge { range, whole: false });
            self.go_through(cx, peer, Purpose::Own, range);
        }
    }

    /// A session about an own range is over.
    pub(super) fn own_session_over(&mut self, cx: &mut Context<'_, Self>, end: End) {
        let Some(round) = &mut self.charges.round else { return };
        round.open = round.open.saturating_sub(1);
        match end {
            End::Through { news } => round.news |= news,
            End::Silent => round.silent = true,
        }
        if round.open > 0 {
            return;
        }
        let Some(round) = self.charges.round.take() else { return };
        if round.silent || !Territory::all(&self.ring).map(|own| own.range).eq(round.ranges.iter().copied()) {
            return;
        }
        if round.news && !round.second && round.with.len() > 1 {
            // Who was first lacks what came from the last one.
            return self.begin_round(cx, true);
        }
        self.charges.whole = round.ranges;
        for (peer, range) in round.with {
            cx.send(peer, Message::Charge { range, whole: true });
        }
    }

    /// An owner says that this node keeps copies of its range.
    pub(super) fn hear_charge(&mut self, cx: &Context<'_, Self>, range: Range, whole: bool) {
        let owners = &mut self.charges.owners;
        if owners.len() >= OWNERS_MAX && !owners.contains_key(&range.upto) {
            return;
        }
        let before = owners.get(&range.upto).and_then(|charge| charge.whole);
        let whole = if whole { Some(range) } else { before };
        owners.insert(range.upto, Charge { range, whole, heard: cx.now });
    }

    /// Nothing that it has is known to be all that there is.
    pub(super) fn forget_charges(&mut self) {
        self.charges = Charges::default();
        self.sessions.stop(Purpose::Own);
    }
}
