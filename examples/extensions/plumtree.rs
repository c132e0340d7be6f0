//! Plumtree on [HyParView](super::hyparview) (Leitão, Pereira, Rodrigues, "Epidemic Broadcast Trees", SRDS 2007).
//!
//! A peer pushes payloads over its eager links and only announces them over its lazy links. The first broadcast floods,
//! and pruning each link that carries a duplicate leaves a tree. If an announced payload does not arrive, the peer
//! grafts the announcing link into the tree. Peer 1 is both the source and the contact node for joins.

#[path = "hyparview.rs"]
mod hyparview;

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::property::World;
use rumormill::prelude::*;

use hyparview::HyParView;

const TICK: Duration = Duration::from_millis(100);
/// The number of ticks before the first broadcast.
const WARM_UP_TICKS: u32 = 12;
const BROADCAST_TICKS: u32 = 2;
/// How many ticks a peer waits for an announced payload before grafting. Must exceed the delay through the tree.
const GRAFT_TICKS: u32 = 3;
/// A peer that gets no new payload for this many ticks rejoins, in case the overlay is partitioned.
const REJOIN_TICKS: u32 = 20;

pub struct Config {
    peers: u32,
    broadcasts: u32,
    /// Injected bug: announcements are ignored, so a broken tree is never repaired.
    never_grafts: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// A broadcast's sequence number, and the sender's depth in the tree.
    Payload(u32, u32),
    /// Announces all broadcasts below this sequence number. It is also the heartbeat, so lost announcements are resent.
    Ihave(u32),
    Graft(u32),
    Prune,
    Membership(hyparview::Message),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Plumtree {
    me: u32,
    depth: u32,
    membership: HyParView,
    /// Maps each neighbor to `true` for an eager link or `false` for a lazy link.
    links: BTreeMap<u32, bool>,
    delivered: BTreeSet<u32>,
    /// The sequence number of the first broadcast not yet received.
    next: u32,
    /// The value of `next` that each neighbor last announced.
    announced: BTreeMap<u32, u32>,
    ticks: u32,
    waiting_ticks: u32,
    starved_ticks: u32,
    /// The number of payload messages that this peer has sent for each broadcast.
    sent: BTreeMap<u32, u32>,
}

impl Protocol for Plumtree {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.show_role(if self.me == 1 { "source" } else { "" }, "");
        self.place(cx);
        cx.progress("broadcasts", 0, cx.config.broadcasts.into());
        let phase = cx.rng.between(Duration::ZERO, 5 * TICK);
        cx.set_timer(phase, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let is_complete = self.next >= cx.config.broadcasts;
        if self.links.is_empty() && self.ticks.is_multiple_of(5) || self.starved_ticks > REJOIN_TICKS {
            self.starved_ticks = 0;
            self.membership.join(1);
        }
        self.ticks += 1;
        self.starved_ticks += u32::from(!is_complete);
        self.membership.tick(&mut cx.rng);
        self.follow_membership(cx);
        if self.me == 1 && !is_complete && self.ticks >= WARM_UP_TICKS && self.ticks.is_multiple_of(BROADCAST_TICKS) {
            self.deliver(cx, self.next, None);
        }
        self.graft_if_overdue(cx);
        cx.send_all(cx.peer_ids(self.links.keys().copied()), &Message::Ihave(self.next));
        cx.set_timer(TICK, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let Some(from) = cx.peer_number(from) else { return };
        match message {
            Message::Payload(id, _) if self.delivered.contains(&id) => {
                self.set_eager(cx, from, false);
                cx.send_to(from, Message::Prune);
            }
            Message::Payload(id, depth) => {
                self.depth = depth + 1;
                self.set_eager(cx, from, true);
                self.deliver(cx, id, Some(from));
            }
            Message::Ihave(next) => {
                self.membership.heard(from);
                self.announced.insert(from, next);
            }
            Message::Graft(first) => {
                self.set_eager(cx, from, true);
                let missed: Vec<u32> = self.delivered.range(first..).copied().collect();
                missed.into_iter().for_each(|id| self.push(cx, from, id));
            }
            Message::Prune => self.set_eager(cx, from, false),
            Message::Membership(message) => self.membership.receive(&mut cx.rng, from, message),
        }
        self.follow_membership(cx);
    }
}

impl Plumtree {
    fn deliver(&mut self, cx: &mut Context<'_, Self>, id: u32, from: Option<u32>) {
        self.delivered.insert(id);
        self.starved_ticks = 0;
        self.place(cx);
        while self.delivered.contains(&self.next) {
            (self.next, self.waiting_ticks) = (self.next + 1, 0);
        }
        let children: Vec<u32> = self.linked(true).filter(|peer| Some(*peer) != from).collect();
        cx.measure("payloads per broadcast", children.len() as u64);
        children.into_iter().for_each(|peer| self.push(cx, peer, id));
        cx.progress("broadcasts", self.delivered.len() as u64, cx.config.broadcasts.into());
        if self.next >= cx.config.broadcasts {
            cx.done();
        }
    }

    fn push(&mut self, cx: &mut Context<'_, Self>, to: u32, id: u32) {
        *self.sent.entry(id).or_default() += 1;
        cx.send_to(to, Message::Payload(id, self.depth));
    }

    fn graft_if_overdue(&mut self, cx: &mut Context<'_, Self>) {
        let has_next = |peer: &u32| self.announced.get(peer).is_some_and(|next| *next > self.next);
        let candidates: Vec<u32> = self.links.keys().copied().filter(has_next).collect();
        let Some(&peer) = cx.rng.choose(&candidates).filter(|_| !cx.config.never_grafts) else { return };
        self.waiting_ticks += 1;
        if self.waiting_ticks >= GRAFT_TICKS {
            self.waiting_ticks = 0;
            self.set_eager(cx, peer, true);
            cx.send_to(peer, Message::Graft(self.next));
            cx.reach("a link is grafted");
        }
    }

    /// Flushes HyParView's outbox and updates `links` to match its active view. Unlike in the paper, a link that is
    /// added after the first delivery is initially lazy, so that it does not disturb the tree.
    fn follow_membership(&mut self, cx: &mut Context<'_, Self>) {
        self.membership.outbox.drain(..).for_each(|(to, message)| cx.send_to(to, Message::Membership(message)));
        let neighbors = self.membership.neighbors();
        if !self.links.keys().eq(&neighbors) {
            let is_eager = |peer| self.links.get(&peer).copied().unwrap_or(self.delivered.is_empty());
            self.links = neighbors.into_iter().map(|peer| (peer, is_eager(peer))).collect();
            self.show(cx);
        }
    }

    fn set_eager(&mut self, cx: &mut Context<'_, Self>, peer: u32, is_eager: bool) {
        if let Some(link) = self.links.get_mut(&peer).filter(|link| **link != is_eager) {
            *link = is_eager;
            self.show(cx);
        }
    }

    fn linked(&self, is_eager: bool) -> impl Iterator<Item = u32> {
        self.links.iter().filter(move |(_, link)| **link == is_eager).map(|(peer, _)| *peer)
    }

    /// Positions this peer in the web UI's tree layout, which has the root at the top.
    fn place(&self, cx: &mut Context<'_, Self>) {
        let x = if self.me == 1 { 0.5 } else { f64::from(self.me - 2) / f64::from(cx.config.peers) };
        cx.place(x, (f64::from(self.depth) / 6.0).min(1.0));
    }

    fn show(&self, cx: &mut Context<'_, Self>) {
        cx.relate("eager", cx.peer_ids(self.linked(true)));
        cx.relate("lazy", cx.peer_ids(self.linked(false)));
    }
}

fn tree_has_no_redundancy(world: &World<'_, Plumtree>) -> Result<(), String> {
    let last = world.config.broadcasts - 1;
    let payloads: u32 = world.all().filter_map(|peer| peer.state.sent.get(&last)).sum();
    if payloads < world.count() {
        return Ok(());
    }
    Err(format!("the last broadcast took {payloads} payloads for {} peers", world.count()))
}

impl Launch for Plumtree {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            peers: parameters::count(parameters, "peers", 24, 1..=1_000_000)? as u32,
            broadcasts: parameters::count(parameters, "broadcasts", 25, 1..=1000)? as u32,
            never_grafts: parameters::choice(parameters, "bug", &[((), "never-grafts")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { me: seat.peerid, membership: HyParView::new(seat.peerid), ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::<Self>::eventually_each("all_delivered", "every peer has every broadcast", |peer| {
                peer.state.next >= peer.config.broadcasts
            }),
            Property::eventually(
                "tree_has_no_redundancy",
                "the last broadcast takes N - 1 payloads",
                tree_has_no_redundancy,
            ),
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        vec![Coverage::reachable("a link is grafted")]
    }
}
