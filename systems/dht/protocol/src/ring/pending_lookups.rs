//! Starts and drives a node's lookups: client requests, joins, routing table refresh and synthetic load.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, Instant};
use serde::Serialize;

use super::chord::{DisjointPathLookup, IterativeLookup};
use super::config::{Overlay, Routing};
use super::kademlia::NodeLookup;
use super::rpc::RpcPurpose;
use super::{Id, Indication, Lookup, Next, Node, Phase, Ring, Step};

/// Maximum number of in-flight lookups at a node. Further ones fail immediately.
pub(super) const LOOKUPS_MAX: usize = 4096;

/// A node's in-flight lookups.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct PendingLookups {
    /// The in-flight lookups. They are boxed because a map allocates several slots, but most nodes need at most one.
    open: BTreeMap<u64, Box<Open>>,
    next: u64,
}

#[derive(Clone, Debug, Serialize)]
struct Open {
    purpose: Purpose,
    lookup: Lookup,
    since: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Purpose {
    /// A request from the layer above.
    Asked,
    /// Finding the position of a joining virtual node.
    Join,
    /// Refreshing the finger with this index.
    Finger(u32),
    /// Refreshing a k-bucket.
    Bucket,
    /// Partition recovery for the virtual node with this index.
    Around(u16),
    Load,
}

impl Purpose {
    /// Whether the lookup serves a client, as opposed to ring maintenance.
    pub(super) const fn is_for_client(self) -> bool {
        matches!(self, Self::Asked | Self::Load)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Cost {
    pub(super) hops: u32,
    pub(super) timeouts: u32,
    pub(super) took: Duration,
}

impl PendingLookups {
    pub(super) fn clear(&mut self) {
        self.open.clear();
    }

    /// Returns whether the purpose of any in-flight lookup satisfies `filter`.
    pub(super) fn has(&self, filter: impl Fn(Purpose) -> bool) -> bool {
        self.open.values().any(|open| filter(open.purpose))
    }
}

impl Ring {
    pub(super) fn start_lookup(&mut self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose) {
        self.show_lookup(cx, key, purpose);
        if self.phase != Phase::Member {
            return self.lookup_failed(cx, key, purpose);
        }
        let may_know = purpose.is_for_client() && cx.config.overlay == Overlay::Chord;
        if may_know && let Some(owners) = self.known_owners(key) {
            return self.lookup_succeeded(cx, (key, purpose), None, owners, Cost::default());
        }
        match self.step(cx.config, key) {
            (before, Step::Owners(mut owners)) => {
                if owners.is_empty() {
                    owners.push(before);
                }
                self.lookup_succeeded(cx, (key, purpose), Some(before), owners, Cost::default());
            }
            (_, Step::Nearer(_)) if purpose.is_for_client() && self.is_recursive(cx) => {
                self.start_recursive(cx, key, purpose)
            }
            (me, Step::Nearer(nodes)) => self.start_lookup_from(cx, key, purpose, (Some(me), nodes)),
        }
    }

    fn is_recursive(&self, cx: &Context<'_, Self>) -> bool {
        cx.config.overlay == Overlay::Chord && cx.config.routing == Routing::Recursive
    }

    /// Starts a lookup whose first candidates are `from`. `me` is the local virtual node that supplied them, if any.
    pub(super) fn start_lookup_from(
        &mut self,
        cx: &mut Context<'_, Self>,
        key: Id,
        purpose: Purpose,
        (me, from): (Option<Node>, impl IntoIterator<Item = Node>),
    ) {
        if self.lookups.open.len() >= LOOKUPS_MAX {
            return self.lookup_failed(cx, key, purpose);
        }
        let mut lookup = match cx.config.overlay {
            // Maintenance lookups use a single path, as they should be cheap and are repeated anyway.
            Overlay::Chord if purpose.is_for_client() && cx.config.paths > 1 => {
                Lookup::Chords(DisjointPathLookup::of(key, cx.config.paths, from))
            }
            Overlay::Chord => Lookup::Chord(IterativeLookup::of(key, me, from)),
            Overlay::Kademlia => {
                let me = purpose.is_for_client().then_some(self.node());
                Lookup::Kademlia(NodeLookup::of(key, from, me, cx.config.kademlia))
            }
        };
        let next = lookup.begin();
        self.lookups.next += 1;
        let number = self.lookups.next;
        self.lookups.open.insert(number, Box::new(Open { purpose, lookup, since: cx.now }));
        self.advance_lookup(cx, number, next);
    }

    /// Handles the response to a query sent to `from`. `place` is the virtual node that actually responded.
    pub(super) fn handle_step(&mut self, cx: &mut Context<'_, Self>, number: u64, from: Node, place: u16, step: Step) {
        if let Some(open) = self.lookups.open.get_mut(&number) {
            let next = open.lookup.hear(from, place, step);
            self.advance_lookup(cx, number, next);
        }
    }

    pub(super) fn handle_step_timeout(&mut self, cx: &mut Context<'_, Self>, number: u64, silent: Node) {
        if let Some(open) = self.lookups.open.get_mut(&number) {
            let next = open.lookup.give_up(silent);
            self.advance_lookup(cx, number, next);
        }
    }

    fn advance_lookup(&mut self, cx: &mut Context<'_, Self>, number: u64, next: Next) {
        let Some(Open { purpose, lookup, since }) = self.lookups.open.get(&number).map(Box::as_ref) else { return };
        let (purpose, key) = (*purpose, lookup.key());
        let cost = Cost { hops: lookup.hops(), timeouts: lookup.timeouts(), took: cx.now.since(*since) };
        match next {
            Next::Ask(nodes) => {
                nodes.into_iter().for_each(|node| self.ask(cx, node, RpcPurpose::Lookup { number, key }))
            }
            Next::Done { before, owners } => {
                self.lookups.open.remove(&number);
                self.lookup_succeeded(cx, (key, purpose), before, owners, cost);
            }
            Next::Failed => {
                self.lookups.open.remove(&number);
                self.lookup_failed(cx, key, purpose);
            }
        }
    }

    pub(super) fn lookup_succeeded(
        &mut self,
        cx: &mut Context<'_, Self>,
        (key, purpose): (Id, Purpose),
        before: Option<Node>,
        owners: Vec<Node>,
        cost: Cost,
    ) {
        match purpose {
            Purpose::Join => self.complete_join(cx, before, &owners),
            Purpose::Finger(power) => self.fix_finger(cx, power, &owners),
            // The responses have already refilled the buckets.
            Purpose::Bucket => {}
            Purpose::Around(place) => self.handle_recovery_lookup(cx, place, &owners),
            Purpose::Load => self.check_load(cx, key, owners, cost),
            Purpose::Asked => {
                let Cost { hops, timeouts, took } = cost;
                self.show_owner(cx, key, purpose, owners.first().map(|&owner| (owner, hops)));
                cx.indicate(Indication::Found { key, owners, hops, timeouts, took });
            }
        }
    }

    pub(super) fn lookup_failed(&mut self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose) {
        self.show_owner(cx, key, purpose, None);
        match purpose {
            Purpose::Join => self.retry_join_later(cx),
            Purpose::Finger(_) | Purpose::Bucket | Purpose::Around(_) => {}
            Purpose::Asked => cx.indicate(Indication::NotFound { key }),
            Purpose::Load => {
                cx.indicate(Indication::NotFound { key });
                self.finish_load(cx);
            }
        }
    }
}
