//! Applies individual trace events to a view.

use rumormill_core::trace::{Event, Kind, RANGES};

use super::links::{LinkId, Traffic};
use super::peers::{Progress, Status};
use super::{View, number};

impl View {
    /// Handles a peer's start. For a real peer, the event's text contains the process ID.
    pub(super) fn note_boot(&mut self, event: &Event, peerid: u32) -> bool {
        self.gauges.forget(peerid);
        self.published.reset(peerid);
        self.forget(peerid);
        let pid = event.text.strip_prefix("process ").and_then(|pid| pid.parse().ok());
        let moved = pid.is_some_and(|pid| self.peers.set_pid(peerid, pid));
        self.peers.set_status(peerid, Status::Up) || moved
    }

    /// Clears the overlay links and key ranges of a peer that stopped or restarted.
    fn forget(&mut self, peerid: u32) {
        self.relations.forget(peerid);
        self.ranges.forget(peerid);
    }

    /// Handles a peer's stop or crash.
    pub(super) fn note_end(&mut self, peerid: u32, status: Status) -> bool {
        self.forget(peerid);
        self.peers.set_status(peerid, status)
    }

    /// Whether the peer is a known member of the event's community.
    pub(super) fn is_member(&mut self, event: &Event, peerid: u32) -> bool {
        !event.community.is_empty() && self.peers.is_member(peerid, self.names.communities.number(&event.community))
    }

    /// Adds the peer to the event's community: any event in a community implies membership.
    pub(super) fn note_community(&mut self, event: &Event, peerid: u32) -> bool {
        let joined =
            if event.kind == Kind::Joined && event.community.is_empty() { &event.name } else { &event.community };
        !joined.is_empty() && peerid > 0 && self.peers.join(peerid, self.names.communities.number(joined))
    }

    pub(super) fn note_progress(&mut self, event: &Event, peerid: u32) -> bool {
        let target = self.names.targets.number(&event.name);
        let progress = Progress { target, current: event.value, goal: event.goal };
        self.spread.iter_mut().for_each(|spread| spread.progress(event, peerid));
        let changed = self.peers.set_progress(peerid, progress);
        if changed && let Some(&reach) = self.peers.reach().get(usize::from(target)) {
            self.timeline.target(event, target, reach.met == reach.peers);
            if self.counts_totals() {
                let name = &self.names.targets.list()[usize::from(target)];
                match self.run.targets.get_mut(name) {
                    Some(known) => *known = reach.into(),
                    None => drop(self.run.targets.insert(name.clone(), reach.into())),
                }
            }
        }
        changed
    }

    /// Handles a fault event. If a pause or resume names no peer, the affected peers are looked up in the fault plan.
    pub(super) fn note_fault(&mut self, event: &Event, peerid: u32) -> bool {
        self.operations.add(event);
        let paused = match &*event.name {
            "pause" => true,
            "resume" => false,
            _ => return false,
        };
        if peerid > 0 {
            return self.peers.set_paused(peerid, paused);
        }
        let peers = self.pauses.take(paused);
        for peerid in peers.map(|peers| peers.resolve(self.run.seed, self.run.peers)).unwrap_or_default() {
            self.change(peerid, |view| view.peers.set_paused(peerid, paused));
        }
        false
    }

    /// Records a gauge reading reported by a peer or sampled from its process.
    pub(super) fn note_measure(&mut self, event: &Event, peerid: u32) {
        if self.groups.is_some() {
            return;
        }
        let peerid = event.other.map_or(peerid, |other| number(other.0));
        let measures = &mut self.names.measures;
        let name = measures.number(&event.name);
        // Skip a reading whose name was truncated or did not fit in the name table: it could collide with another.
        if measures.list().get(usize::from(name)).is_some_and(|known| *known == event.name) {
            self.gauges.set(peerid, name, event.value);
        } else {
            self.gauges.leave_out();
        }
    }

    /// Whether the peer is no longer running. Events from before it stopped may still arrive.
    fn is_gone(&self, peerid: u32) -> bool {
        !matches!(self.peers.status(peerid), Some(Status::Waiting | Status::Up | Status::Paused))
    }

    /// Records a value that a peer published. If peers are shown in groups, only client operations are recorded.
    pub(super) fn note_published(&mut self, event: &Event, peerid: u32) {
        self.operations.add(event);
        if self.groups.is_some() || self.is_gone(peerid) {
            return;
        }
        match &*event.name {
            RANGES => self.ranges.set(peerid, &event.text),
            name => self.published.set(peerid, name, &event.text),
        }
    }

    /// Records a peer's new neighbor list in one overlay relation.
    pub(super) fn note_relation(&mut self, event: &Event, peerid: u32) {
        if self.is_gone(peerid) {
            return;
        }
        let names = &mut self.names.relations;
        let name = names.number(&event.name);
        if names.list().get(usize::from(name)).is_some_and(|known| *known == event.name) {
            self.relations.set(peerid, name, event.value, &event.text);
        }
    }

    fn note_delivery(&mut self, event: &Event, peerid: u32) {
        let from = event.other.map_or(0, |other| number(other.0));
        if let Some(spread) = &mut self.spread {
            spread.delivered(event.id, from);
        } else if from > 0 && peerid > 0 {
            let link = LinkId::new(from, peerid, 0, self.names.communities.number(&event.community));
            let traffic = Traffic { sent: 1, bytes: event.bytes, lost: 0, last: event.time };
            self.deliveries.add(link, traffic);
            if self.is_watched() {
                self.pending.deliveries.add(link, traffic);
            }
        }
    }

    pub(super) fn note_message(&mut self, event: &Event, peerid: u32) {
        let messages = &mut self.totals;
        match event.kind {
            Kind::Delivered => messages.delivered += 1,
            Kind::Dropped => messages.dropped += 1,
            _ => {
                messages.sent += 1;
                messages.bytes = messages.bytes.saturating_add(event.bytes);
            }
        }
        if self.counts_totals() {
            self.run.messages = self.totals;
        }
        let traffic = match event.kind {
            Kind::Delivered => return self.note_delivery(event, peerid),
            Kind::Dropped => Traffic { sent: 0, bytes: 0, lost: 1, last: event.time },
            _ => Traffic { sent: 1, bytes: event.bytes, lost: 0, last: event.time },
        };
        let other = event.other.map_or(0, |other| number(other.0));
        let kind = self.names.kinds.number(&event.name);
        if self.kinds.len() <= usize::from(kind) {
            self.kinds.resize(usize::from(kind) + 1, Traffic::default());
        }
        self.kinds[usize::from(kind)] += traffic;
        if peerid == 0 || other == 0 {
            return;
        }
        let community = self.names.communities.number(&event.community);
        // A drop was recorded at the receiver if another peer's event caused it, and otherwise at the sender.
        let at_receiver = event.cause.is_some_and(|cause| u64::from(cause.peerid()) != event.peer.0);
        let at_receiver = event.kind == Kind::Dropped && at_receiver;
        let (from, to) = if at_receiver { (other, peerid) } else { (peerid, other) };
        let link = LinkId::new(self.end(from), self.end(to), kind, community);
        self.links.add(link, traffic);
        if self.is_watched() && self.streams_links {
            self.pending.links.add(link, traffic);
        }
    }
}
