//! Strays: keys that a node holds and is not in charge of. It stood in for somebody, or others have come between it and
//! their owner. It hands them over to those who hold the key now, and lets go of them only when all of these have them:
//! Dynamo's hinted hand-off and DHash's global maintenance are the same thing here. So is leaving, when all are strays.

use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId, Protocol as _};
use serde::Serialize;

use super::charge::PATIENCE;
use super::compare::Sum;
use super::range::{Range, before, next};
use super::sessions::{End, Purpose};
use super::{Dht, Territory};
use crate::ring::{self, Id, Node};

/// Keys looked at in one go for whether they are strays.
const LOOK_AT: usize = 4096;

/// Handing over strays, one range after the other.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Strays {
    /// Where to look next.
    next: Id,
    job: Option<Job>,
    /// The node wants to leave.
    leaving: Option<Leaving>,
}

/// A node that hands over all that it has before it leaves.
#[derive(Clone, Copy, Debug, Serialize)]
struct Leaving {
    /// It does not wait longer than this.
    until: Instant,
    /// What is still to be handed over.
    left: Option<Range>,
}

/// Strays that have one owner.
#[derive(Clone, Debug, Serialize)]
struct Job {
    /// The first of them.
    key: Id,
    since: Instant,
    /// Once the owner is known: the range, and what was in it.
    range: Option<(Range, Sum)>,
    /// So many of those who should have it are still being told.
    open: usize,
    silent: bool,
}

impl Dht {
    /// How many strays there are.
    pub(super) fn strays(&self, now: Instant, patience: Duration) -> usize {
        self.shelf.iter().filter(|(key, _)| !self.is_in_charge(now, patience, *key)).count()
    }

    /// Looks for strays, and for who should have them.
    pub(super) fn seek_strays(&mut self, cx: &mut Context<'_, Self>) {
        let patience = cx.config.sync_every * PATIENCE;
        if self.strays.job.as_ref().is_some_and(|job| job.range.is_some() || cx.now.since(job.since) < patience) {
            return;
        }
        self.strays.job = None;
        let stray = match self.strays.leaving {
            Some(leaving) if cx.now >= leaving.until => return self.depart(cx),
            Some(leaving) => {
                let first = leaving.left.and_then(|left| self.shelf.prints(left).next());
                let Some((key, _)) = first else { return self.depart(cx) };
                key
            }
            // Owners need some time to say what this node is in charge of.
            None if self.member_since.is_none_or(|since| cx.now.since(since) < patience) => return,
            None => {
                let all = Range { after: before(self.strays.next), upto: before(self.strays.next) };
                let some: Vec<Id> = self.shelf.prints(all).map(|(key, _)| key).take(LOOK_AT).collect();
                let Some(&last) = some.last() else { return };
                let stray = some.into_iter().find(|&key| !self.is_in_charge(cx.now, patience, key));
                self.strays.next = next(stray.unwrap_or(last));
                let Some(key) = stray else { return };
                key
            }
        };
        self.strays.job = Some(Job { key: stray, since: cx.now, range: None, open: 0, silent: false });
        match Territory::own(&self.ring, stray) {
            Some(own) => self.hand_over(cx, stray, &own.nodes),
            None => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Lookup(stray))),
        }
    }

    /// It is known who owns a key: if it is a stray, they get it, and all others up to the owner's place.
    pub(super) fn hand_over(&mut self, cx: &mut Context<'_, Self>, key: Id, owners: &[Node]) {
        let Some(job) = self.strays.job.as_mut().filter(|job| job.key == key && job.range.is_none()) else { return };
        let Some(owner) = owners.first() else { return };
        let is_leaving = self.strays.leaving.is_some();
        let range = Range { after: before(key), upto: owner.id() };
        let holders = owners.iter().map(|node| node.peer()).filter(|&peer| !is_leaving || peer != cx.me);
        let holders: Vec<PeerId> = holders.take(cx.config.copies).collect();
        if holders.is_empty() {
            // Nobody else is there.
            return self.depart(cx);
        }
        if holders.contains(&cx.me) {
            // It is in charge, and has only not heard so yet.
            self.strays.job = None;
            self.strays.next = next(range.upto);
            return;
        }
        job.open = holders.len();
        job.range = Some((range, self.shelf.sum(range)));
        for peer in holders {
            self.go_through(cx, peer, Purpose::HandOver, range);
        }
    }

    /// One of those who should have strays has them, or does not answer.
    pub(super) fn hand_over_session_over(&mut self, cx: &mut Context<'_, Self>, end: End) {
        let Some(job) = &mut self.strays.job else { return };
        job.open = job.open.saturating_sub(1);
        job.silent |= end == End::Silent;
        if job.open > 0 {
            return;
        }
        let Some(Job { range: Some((range, sum)), silent, .. }) = self.strays.job.take() else { return };
        // What has changed in the meantime, some may not have.
        let is_done = !silent && self.shelf.sum(range) == sum;
        if let Some(leaving) = &mut self.strays.leaving {
            if is_done {
                leaving.left = leaving.left.filter(|left| left.has(range.upto)).and_then(|left| left.rest(range.upto));
            }
        } else if is_done {
            let patience = cx.config.sync_every * PATIENCE;
            let strays = self.shelf.prints(range).map(|(key, _)| key);
            let strays: Vec<Id> = strays.filter(|key| !self.is_in_charge(cx.now, patience, *key)).collect();
            strays.into_iter().for_each(|key| self.shelf.drop(cx, key));
            self.strays.next = next(range.upto);
        }
        self.seek_strays(cx);
    }

    /// Hands over everything, and leaves then.
    pub(super) fn leave(&mut self, cx: &mut Context<'_, Self>) {
        if !self.is_member() || self.strays.leaving.is_some() {
            return;
        }
        let me = self.ring.node().id();
        let left = Some(Range { after: me, upto: me });
        self.sessions.stop(Purpose::HandOver);
        self.strays.job = None;
        self.strays.leaving = Some(Leaving { until: cx.now + cx.config.leave_within, left });
        self.seek_strays(cx);
    }

    /// Leaves. What was handed over it lets go of; what was not stays on its disk.
    fn depart(&mut self, cx: &mut Context<'_, Self>) {
        let Some(Leaving { left, .. }) = std::mem::take(&mut self.strays).leaving else { return };
        self.sessions.stop(Purpose::HandOver);
        let handed: Vec<Id> = self.shelf.iter().map(|(key, _)| key).collect();
        for key in handed.into_iter().filter(|&key| left.is_none_or(|left| !left.has(key))) {
            self.shelf.drop(cx, key);
        }
        self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Leave));
    }
}
