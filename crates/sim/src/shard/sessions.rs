//! Links with sessions, which behave like TCP connections. Such a run has one shard.
//!
//! Each peer has an endpoint for every peer that it has dealt with. An endpoint's inputs, which are the other peer's
//! messages and the changes of the link, wait in a queue. Only the first is in the event queue, so whatever delays it
//! also delays the others. A message is therefore handled after its session's `Link::Up` and before its `Link::Down`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rumormill_core::coverage::hash;
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::time::nanos;
use rumormill_core::trace::Kind;
use rumormill_core::{Link, PeerId, Rng};

use super::activate::Trigger;
use super::buffer::Effect;
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::digest::Entry;
use crate::draws::log_uniform;
use crate::event::{Event, EventOf, Input, Layout, Simulable};
use crate::network::{Fate, Packet};
use crate::peers::{CRASHED, UP};
use crate::recording::Recording;

/// The number that stands for no session. The sessions of two peers are numbered from 1.
const NO_SESSION: u32 = 0;

#[derive(Clone)]
pub struct Sessions<E> {
    timeout: u64,
    /// The endpoints, by their own peer and the other peer.
    endpoints: BTreeMap<(u32, u32), Endpoint<E>>,
}

#[derive(Clone)]
struct Endpoint<E> {
    /// The newest session, and whether it still accepts messages. Both are the same at the other endpoint.
    session: u32,
    is_open: bool,
    /// The session that the peer's messages belong to. `None` if this incarnation has had no connection or attempt.
    sends_in: Option<u32>,
    /// Whether the peer must get a `Link::Down` once it has no open session.
    awaits_down: bool,
    /// The messages of this session and all earlier ones are lost when they arrive.
    lost: u32,
    /// The session of the input that is in the event queue or intercepted.
    first: Option<u32>,
    /// The further inputs, with their times and sessions.
    queue: VecDeque<(u64, u32, E)>,
    /// The time of the last input.
    last_at: u64,
}

impl<E> Sessions<E> {
    pub(super) fn of(plan: &Plan) -> Option<Box<Self>> {
        plan.faults.iter().find_map(|timed| match timed.fault {
            Fault::Sessions { timeout } => Some(Box::new(Self { timeout: nanos(timeout), endpoints: BTreeMap::new() })),
            _ => None,
        })
    }

    fn endpoint(&mut self, peer: u32, other: u32) -> &mut Endpoint<E> {
        self.endpoints.entry((peer, other)).or_insert_with(|| Endpoint {
            session: NO_SESSION,
            is_open: false,
            sends_in: None,
            awaits_down: false,
            lost: NO_SESSION,
            first: None,
            queue: VecDeque::new(),
            last_at: 0,
        })
    }

    fn endpoints_of(&self, peer: u32) -> impl Iterator<Item = (u32, &Endpoint<E>)> {
        self.endpoints.range((peer, 0)..=(peer, u32::MAX)).map(|(&(_, other), endpoint)| (other, endpoint))
    }

    /// Returns a peer's inputs that are not in the event queue yet, with their earliest times.
    pub(crate) fn queued(&self, peer: u32) -> impl Iterator<Item = (u64, &E)> {
        self.endpoints_of(peer).flat_map(|(_, endpoint)| &endpoint.queue).map(|(at, _, input)| (*at, input))
    }

    /// Returns whether the message that is arriving at `peer` belongs to the lost part of a session.
    pub(super) fn is_lost(&self, peer: u32, from: u32) -> bool {
        self.endpoints.get(&(peer, from)).is_some_and(|it| it.first.is_some_and(|session| session <= it.lost))
    }

    /// Corrects a message's fate, so that it arrives once, and after those that were sent before it.
    pub(super) fn in_order(&self, packet: Packet, fate: Fate) -> Fate {
        match (fate, self.endpoints.get(&(packet.to, packet.from))) {
            (Fate::Arrives(at) | Fate::Duplicated(at, _), Some(it)) => Fate::Arrives(at.max(it.last_at + 1)),
            _ => fate,
        }
    }
}

pub(crate) fn link_text(other: u32, session: u32) -> String {
    format!("the link to peer {other} is {}", if session == NO_SESSION { "down" } else { "up" })
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Returns an endpoint, which is created if necessary. Returns `None` if links have no sessions.
    fn endpoint(&mut self, peer: u32, other: u32) -> Option<&mut Endpoint<EventOf<P, F>>> {
        Some(self.sessions.as_mut().filter(|_| peer != other)?.endpoint(peer, other))
    }

    /// Connects a peer that is booting to its neighbors, and to the peers that it has dealt with before.
    pub(super) fn connect_all(&mut self, time: u64, index: usize) {
        let Some(sessions) = &self.sessions else { return };
        let peer = self.first + index as u32;
        let neighbors = self.neighbors.of(index, self.cells[index].meta).iter().map(|id| id.0 as u32);
        let others: BTreeSet<u32> = neighbors.chain(sessions.endpoints_of(peer).map(|(other, _)| other)).collect();
        others.into_iter().for_each(|other| self.connect(time, peer, other));
    }

    /// Returns whether a message that `peer` sends now belongs to an open session. The first message tries to open one.
    pub(super) fn is_connected(&mut self, time: u64, peer: u32, other: u32) -> bool {
        if self.endpoint(peer, other).is_some_and(|it| it.sends_in.is_none()) {
            self.connect(time, peer, other);
        }
        self.endpoint(peer, other).is_none_or(|it| it.is_open && it.sends_in == Some(it.session))
    }

    fn is_separated(&self, peer: u32, other: u32) -> bool {
        self.network.is_cut(peer, other) || self.network.is_cut(other, peer)
    }

    /// Opens a session, if there is none and `other` is reachable. The peer is told if its first attempt fails.
    fn connect(&mut self, time: u64, peer: u32, other: u32) {
        let index = (other - self.first) as usize;
        let meta = self.cells[index].meta;
        let is_listening = meta.is(UP) || !self.begun && !meta.is(CRASHED) && !self.joins_later(index);
        let is_reachable = is_listening && !self.is_separated(peer, other);
        let Some(endpoint) = self.endpoint(peer, other).filter(|it| !it.is_open) else { return };
        let session = endpoint.session + 1;
        if is_reachable {
            for (to, from) in [(peer, other), (other, peer)] {
                let at = self.network.plain_arrival(Packet { time, from, to, sequence: !session, bytes: 0 });
                self.tell_down(at, to, from);
                let Some(endpoint) = self.endpoint(to, from) else { return };
                (endpoint.session, endpoint.is_open, endpoint.awaits_down) = (session, true, true);
                endpoint.sends_in.get_or_insert(session);
                self.tell(at, to, from, session);
            }
        } else if endpoint.sends_in.is_none() {
            (endpoint.sends_in, endpoint.awaits_down) = (Some(NO_SESSION), true);
            // When `other` boots, this endpoint makes it connect.
            self.endpoint(other, peer);
            self.schedule_poll(time, peer, other);
        }
    }

    /// Ends the open session of two peers, if there is one. The messages that are in flight still arrive.
    pub(super) fn end_session(&mut self, time: u64, one: u32, another: u32) {
        for (peer, other) in [(one, another), (another, one)] {
            if self.endpoint(peer, other).is_some_and(|it| std::mem::take(&mut it.is_open)) {
                self.schedule_poll(time, peer, other);
            }
        }
    }

    /// Ends the session of the message that `peer` has just lost, and marks its remaining messages as lost.
    pub(super) fn lose_rest_of_session(&mut self, time: u64, peer: u32, from: u32) {
        let Some(endpoint) = self.endpoint(peer, from) else { return };
        endpoint.lost = endpoint.lost.max(endpoint.first.unwrap_or(NO_SESSION));
        if endpoint.lost == endpoint.session {
            self.end_session(time, peer, from);
        }
    }

    /// Ends the sessions of a peer that is going down. After a kill, its machine sends what is left and closes them. In
    /// other cases, on half of its links, what it has sent has not left it yet.
    pub(super) fn crash_sessions(&mut self, time: u64, index: usize, is_kill: bool) {
        let Some(sessions) = &self.sessions else { return };
        let (seed, peer) = (self.shared.seed, self.first + index as u32);
        for (other, session) in sessions.endpoints_of(peer).map(|(other, it)| (other, it.session)).collect::<Vec<_>>() {
            let Some(endpoint) = self.endpoint(peer, other) else { continue };
            (endpoint.lost, endpoint.sends_in, endpoint.awaits_down) = (session, None, false);
            if is_kill && endpoint.is_open {
                let close = Packet { time, from: peer, to: other, sequence: !session, bytes: 0 };
                self.tell_down(self.network.plain_arrival(close), other, peer);
            }
            let is_unsent = !is_kill && Rng::new(hash(&(seed, peer, other, session))).chance(0.5);
            self.endpoint(other, peer).filter(|_| is_unsent).into_iter().for_each(|endpoint| endpoint.lost = session);
            self.end_session(time, peer, other);
        }
    }

    /// After partitions have changed, ends the sessions that they separate, and lets the other endpoints reconnect.
    pub(super) fn review_sessions(&mut self, time: u64) {
        let Some(sessions) = &self.sessions else { return };
        let endpoints = sessions.endpoints.iter().map(|(&(peer, other), it)| (peer, other, it.is_open));
        let changed: Vec<_> =
            endpoints.filter(|&(peer, other, is_open)| is_open == self.is_separated(peer, other)).collect();
        for (peer, other, is_open) in changed {
            if is_open { self.end_session(time, peer, other) } else { self.schedule_poll(time, peer, other) }
        }
    }

    fn schedule_poll(&mut self, time: u64, peer: u32, other: u32) {
        let Some(sessions) = &mut self.sessions else { return };
        let (timeout, endpoint) = (sessions.timeout, sessions.endpoint(peer, other));
        let mut rng = Rng::new(hash(&(self.shared.seed, peer, other, endpoint.session, endpoint.awaits_down)));
        let at = time + log_uniform(&mut rng, timeout / 100, timeout);
        self.calendar.push(at, Event::planned(peer, CauseOf::<P, F>::default(), Input::Poll(other)));
    }

    /// Tells a peer without a session that its link is down or, if it knows that already, lets it reconnect.
    pub(super) fn poll_session(&mut self, time: u64, peer: u32, other: u32) {
        let is_up = self.cells[(peer - self.first) as usize].meta.is(UP);
        let Some(endpoint) = self.endpoint(peer, other).filter(|it| is_up && !it.is_open) else { return };
        if endpoint.awaits_down {
            self.tell_down(time, peer, other);
            self.schedule_poll(time, peer, other);
        } else {
            self.connect(time, peer, other);
        }
    }

    fn tell_down(&mut self, at: u64, peer: u32, other: u32) {
        if self.endpoint(peer, other).is_some_and(|it| std::mem::take(&mut it.awaits_down)) {
            self.tell(at, peer, other, NO_SESSION);
        }
    }

    fn tell(&mut self, at: u64, peer: u32, other: u32, session: u32) {
        let from = self.cells[(peer - self.first) as usize].meta.incarnation.into();
        let cause = CauseOf::<P, F>::default();
        self.append_input(at, other, Event { to: peer, from, cause, input: Input::Link { other, session } });
    }

    /// Appends an input to its receiver's endpoint for `other`.
    pub(super) fn append_input(&mut self, at: u64, other: u32, input: EventOf<P, F>) {
        let Some(endpoint) = self.endpoint(input.to, other) else { return };
        endpoint.last_at = endpoint.last_at.max(at);
        if endpoint.first.is_some() {
            endpoint.queue.push_back((at, endpoint.session, input));
        } else {
            endpoint.first = Some(endpoint.session);
            self.calendar.push(at, input);
        }
    }

    /// Moves an endpoint's next input to the event queue, after the previous one was admitted or lost.
    pub(super) fn release_next(&mut self, time: u64, peer: u32, other: u32) {
        let Some(endpoint) = self.endpoint(peer, other) else { return };
        let next = endpoint.queue.pop_front();
        endpoint.first = next.as_ref().map(|(_, session, _)| *session);
        next.into_iter().for_each(|(at, _, input)| self.calendar.push(at.max(time), input));
    }

    /// Calls `on_link` for the beginning of this session, or for the end of one if `session` is 0.
    pub fn report_link(&mut self, time: u64, index: usize, other: u32, session: u32) {
        let (id, link) = (PeerId(other.into()), if session == NO_SESSION { Link::Down } else { Link::Up });
        let cause = self.recorder.write(time, self.first + index as u32, Kind::Note, Default::default(), |event| {
            event.text = link_text(other, session);
        });
        let trigger = Trigger { time, index, cause };
        self.notify(&trigger, Hook::Link(other, link));
        // Earlier messages may still be waiting for the disk. As an effect, the change stays behind them.
        self.effects.push(Effect::SendIn { other, session });
        let input = (id.0 << 1 | u64::from(link == Link::Up), if link == Link::Up { "link up" } else { "link down" });
        self.activate(trigger, Entry::Link, input, |state, cx| state.on_link(cx, id, link));
    }

    pub(super) fn send_in(&mut self, index: usize, other: u32, session: u32) {
        self.endpoint(self.first + index as u32, other).into_iter().for_each(|it| it.sends_in = Some(session));
    }
}
