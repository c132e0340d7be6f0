//! Joining, leaving, full state synchronization and partition recovery.

use rumormill_core::{Duration, PeerId};

use super::local_health::Health;
use super::message::PAGE_MAX;
use super::{
    Body, CONTACTS_MAX, Cx, Detector, Indication, MemberState, Membership, MembershipUpdate, NEW_MEMBER_PERIODS,
    STATES_PER_PERIOD, Stage, Status,
};
use super::{DisseminationQueue, ProbeOrder, Table, Timer};

/// The number of members that are notified directly of a leave. The others learn of it by gossip.
const LEAVE_FANOUT: usize = 4;

impl Membership {
    /// Joins through any of `contacts`, or starts a new group if there are none. A member that is already active only
    /// saves the contacts.
    pub(super) fn join(&mut self, cx: Cx<'_, '_>, contacts: Vec<PeerId>) {
        for contact in contacts {
            if contact != cx.me && !self.contacts.contains(&contact) && self.contacts.len() < CONTACTS_MAX {
                self.contacts.push(contact);
            }
        }
        if self.is_active() {
            return;
        }
        if self.stage == Stage::Left {
            self.incarnation = self.incarnation.saturating_add(1);
            self.save_incarnation(cx);
        }
        self.stage = Stage::Joining;
        self.epoch = self.epoch.wrapping_add(1);
        self.health = Health::new(cx.config.lifeguard.health_max);
        self.rumors.put(MembershipUpdate::new(cx.me, MemberState::alive(self.incarnation)));
        self.set_timers(cx);
        if self.contacts.is_empty() { self.enter(cx) } else { self.request_join(cx, 1) }
    }

    /// Starts the timers. The first period is randomized, which spreads the members' probes over time.
    fn set_timers(&mut self, cx: Cx<'_, '_>) {
        let first = cx.rng.between(Duration::ZERO, cx.config.period);
        cx.set_timer(first, Timer::Period(self.epoch));
        // Concurrent joins can leave the first state transfer incomplete, so a new member soon syncs again.
        self.fresh_until = cx.now + cx.config.period * NEW_MEMBER_PERIODS;
        self.schedule_sync(cx);
        self.schedule_reconnect(cx);
        if let Detector::Heartbeats { .. } = cx.config.detector {
            self.schedule_heartbeat_check(cx);
        }
    }

    fn enter(&mut self, cx: Cx<'_, '_>) {
        self.stage = Stage::Inside;
        cx.indicate(Indication::Joined { peer: cx.me });
    }

    /// Sends join requests to `count` random contacts.
    pub(super) fn request_join(&mut self, cx: Cx<'_, '_>, count: usize) {
        for contact in cx.rng.sample(&self.contacts, count) {
            self.send(cx, contact, Body::Join);
        }
    }

    /// Sends the full state, in pages. If `wants` is set, the last page requests the receiver's state in return.
    pub(super) fn send_state(&mut self, cx: Cx<'_, '_>, to: PeerId, wants: bool) {
        if self.states >= STATES_PER_PERIOD {
            return;
        }
        self.states += 1;
        let own = MembershipUpdate::new(cx.me, MemberState::alive(self.incarnation));
        let others = self.table.all().filter_map(|(peer, _)| self.update_for(peer));
        let all: Vec<MembershipUpdate> = [own].into_iter().chain(others).collect();
        let pages = all.chunks(PAGE_MAX);
        let last = pages.len() - 1;
        for (position, page) in pages.enumerate() {
            self.send_with(cx, to, Body::State { wants: wants && position == last }, page.to_vec());
        }
    }

    /// Handles a page of a peer's full state, which completes a pending join.
    pub(super) fn on_state_page(&mut self, cx: Cx<'_, '_>, from: PeerId, wants: bool) {
        if self.stage == Stage::Joining {
            self.enter(cx);
        }
        if wants {
            self.send_state(cx, from, false);
        }
    }

    /// Exchanges full state with a random member. A member that has just joined picks one of its contacts instead,
    /// because they know about concurrent joins.
    pub(super) fn sync(&mut self, cx: Cx<'_, '_>) {
        let is_fresh = cx.now < self.fresh_until && !self.contacts.is_empty();
        let peers = if is_fresh { &self.contacts } else { self.order.all() };
        if let Some(peer) = cx.rng.choose(peers).copied() {
            self.send_state(cx, peer, true);
        }
        self.schedule_sync(cx);
    }

    /// Partition recovery: sends a join request to a random failed member or forgotten contact, which may be alive on
    /// the other side of a healed partition.
    pub(super) fn reconnect(&mut self, cx: Cx<'_, '_>) {
        let lost = self.table.gone().filter(|&peer| self.has_failed(peer));
        let unknown = self.contacts.iter().copied().filter(|&peer| self.table.get(peer).is_none());
        let lost: Vec<PeerId> = lost.chain(unknown).collect();
        if let Some(peer) = cx.rng.choose(&lost).copied() {
            self.send(cx, peer, Body::Join);
        }
        self.schedule_reconnect(cx);
    }

    fn has_failed(&self, peer: PeerId) -> bool {
        self.table.get(peer).is_some_and(|member_state| member_state.status == Status::Failed)
    }

    fn schedule_sync(&self, cx: Cx<'_, '_>) {
        let interval = cx.config.sync_every;
        let mean = if cx.now < self.fresh_until { interval.min(cx.config.period * 2) } else { interval };
        set_jittered_timer(cx, mean, Timer::Sync(self.epoch));
    }

    fn schedule_reconnect(&self, cx: Cx<'_, '_>) {
        set_jittered_timer(cx, cx.config.reconnect_every, Timer::Reconnect(self.epoch));
    }

    /// Leaves the group: notifies a few members, which disseminate the update, and clears all membership state.
    pub(super) fn leave(&mut self, cx: Cx<'_, '_>) {
        if !self.is_active() {
            return;
        }
        self.stage = Stage::Left;
        for peer in cx.rng.sample(self.order.all(), LEAVE_FANOUT) {
            self.announce_leave(cx, peer);
        }
        self.epoch = self.epoch.wrapping_add(1);
        (self.table, self.order, self.rumors) =
            (Table::default(), ProbeOrder::default(), DisseminationQueue::default());
        (self.probe, self.contacts) = (None, Vec::new());
        self.suspicions.clear();
        self.relays.clear();
        self.heartbeats = Default::default();
        cx.indicate(Indication::Left { peer: cx.me });
    }

    /// Responds to a member that does not yet know that this one has left.
    pub(super) fn reply_after_leave(&self, cx: Cx<'_, '_>, from: PeerId, body: Body) {
        if matches!(body, Body::Ping { .. } | Body::Heartbeat { .. } | Body::Join) {
            self.announce_leave(cx, from);
        }
    }

    fn announce_leave(&self, cx: Cx<'_, '_>, to: PeerId) {
        let member_state = MemberState { incarnation: self.incarnation, status: Status::Left };
        self.send_with(cx, to, Body::Gossip, vec![MembershipUpdate::new(cx.me, member_state)]);
    }
}

/// Sets a timer with jitter around `mean`, so that members do not act in lockstep. Does nothing if `mean` is zero.
fn set_jittered_timer(cx: Cx<'_, '_>, mean: Duration, timer: Timer) {
    if !mean.is_zero() {
        let after = cx.rng.between(mean / 2, mean * 3 / 2);
        cx.set_timer(after, timer);
    }
}
