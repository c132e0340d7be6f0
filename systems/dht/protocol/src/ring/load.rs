//! Synthetic load: lookups of random keys.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::Context;
use serde::Serialize;

use super::pending_lookups::{Cost, Purpose};
use super::rpc::RpcPurpose;
use super::{Id, Indication, Node, Phase, Ring, TARGET};

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Load {
    #[serde(rename = "begun")]
    started: u32,
    #[serde(rename = "over")]
    finished: u32,
    next: u64,
    checks: BTreeMap<u64, Check>,
    /// The owner found by each lookup, by key. The configured number of lookups bounds the size of this map.
    found: BTreeMap<Id, Node>,
}

/// A lookup result awaiting a liveness check. The lookup counts as successful only once one of the owners responds.
#[derive(Clone, Debug, Serialize)]
struct Check {
    key: Id,
    owners: VecDeque<Node>,
    cost: Cost,
}

impl Load {
    pub(super) const fn found(&self) -> &BTreeMap<Id, Node> {
        &self.found
    }

    /// Abandons the checks in progress.
    pub(super) fn clear(&mut self) {
        self.checks.clear();
    }
}

impl Ring {
    /// Schedules the first lookup after the node has joined.
    pub(super) fn start_load(&self, cx: &mut Context<'_, Self>) {
        let lookups = cx.config.lookups(self.seat.peerid);
        if lookups > 0 {
            cx.progress(TARGET, self.load.finished.into(), lookups.into());
        }
        if self.load.finished >= lookups {
            cx.done();
        } else {
            let pause = cx.rng.between(Duration::ZERO, cx.config.think);
            cx.set_timer(cx.config.load_after + pause, super::Timer::Think);
        }
    }

    pub(super) fn start_synthetic_lookup(&mut self, cx: &mut Context<'_, Self>) {
        if self.phase == Phase::Member && self.load.started < cx.config.lookups(self.seat.peerid) {
            self.load.started += 1;
            let key = Id::random(&mut cx.rng);
            self.start_lookup(cx, key, Purpose::Load);
        }
    }

    /// Starts pinging the owners that a synthetic lookup returned, to find the first live one.
    pub(super) fn check_load(&mut self, cx: &mut Context<'_, Self>, key: Id, owners: Vec<Node>, cost: Cost) {
        self.load.next += 1;
        let number = self.load.next;
        self.load.checks.insert(number, Check { key, owners: owners.into(), cost });
        self.check_owner(cx, number);
    }

    /// Pings the next candidate owner.
    fn check_owner(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        let Some(check) = self.load.checks.get(&number) else { return };
        match check.owners.front() {
            Some(&owner) if owner.peer() == cx.me => self.handle_owner(cx, number, owner),
            Some(&owner) => self.ask(cx, owner, RpcPurpose::Owner(number)),
            None => {
                let key = check.key;
                self.load.checks.remove(&number);
                self.lookup_failed(cx, key, Purpose::Load);
            }
        }
    }

    /// Completes a lookup whose owner responded.
    pub(super) fn handle_owner(&mut self, cx: &mut Context<'_, Self>, number: u64, owner: Node) {
        let Some(Check { key, cost, owners }) = self.load.checks.remove(&number) else { return };
        let Cost { hops, timeouts, took } = cost;
        self.load.found.insert(key, owner);
        self.show_owner(cx, key, Purpose::Load, Some((owner, hops)));
        cx.measure("hops", hops.into());
        cx.measure("timeouts", timeouts.into());
        cx.measure("lookup_us", took.as_micros() as u64);
        cx.indicate(Indication::Found { key, owners: owners.into(), hops, timeouts, took });
        self.finish_load(cx);
    }

    /// Handles a ping timeout by trying the next candidate owner, which would take over the key.
    pub(super) fn handle_owner_timeout(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        if let Some(check) = self.load.checks.get_mut(&number) {
            check.owners.pop_front();
            check.cost.timeouts += 1;
            self.check_owner(cx, number);
        }
    }

    /// Counts a finished lookup, and schedules the next.
    pub(super) fn finish_load(&mut self, cx: &mut Context<'_, Self>) {
        self.load.finished += 1;
        let lookups = cx.config.lookups(self.seat.peerid);
        cx.progress(TARGET, self.load.finished.into(), lookups.into());
        if self.load.finished >= lookups {
            cx.done();
        } else {
            let think = cx.config.think;
            let pause = cx.rng.between(think / 2, think + think / 2);
            cx.set_timer(pause, super::Timer::Think);
        }
    }
}
