//! Recursive lookup: each node forwards the lookup to the next hop, and the last one responds to the initiator.
//!
//! This takes half the time of an iterative lookup, and less with nearby fingers (Dabek et al., NSDI 2004, section
//! 4.2). Each node waits for the next hop's acknowledgement and tries another node on timeout. The initiator
//! retransmits a lookup that is lost nevertheless.

use std::collections::BTreeMap;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::chord::SUCCESSORS_MAX;
use super::pending_lookups::{Cost, LOOKUPS_MAX, Purpose};
use super::rpc::{RPCS_MAX, RpcPurpose};
use super::{Id, Indication, Message, Node, RecursiveLookup, Ring, Step, Timer};

/// A recursive lookup is dropped after this many hops.
const HOPS_MAX: u32 = 256;

/// The retransmission timeout of a recursive lookup, as a multiple of the time needed to detect a dead node.
const RETRY_AFTER_TIMEOUTS: u32 = 8;

/// The in-flight recursive lookups that this node initiated, keyed by a lookup number that others cannot guess.
pub(super) type RecursiveLookups = BTreeMap<u64, PendingRecursive>;

/// An in-flight recursive lookup, as its initiator tracks it.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct PendingRecursive {
    key: Id,
    purpose: Purpose,
    since: Instant,
    tries: u32,
}

impl Ring {
    pub(super) fn start_recursive(&mut self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose) {
        if self.recursive_lookups.len() >= LOOKUPS_MAX {
            return self.lookup_failed(cx, key, purpose);
        }
        let number = cx.rng.next_u64();
        self.recursive_lookups.insert(number, PendingRecursive { key, purpose, since: cx.now, tries: 0 });
        self.retry_recursive(cx, number);
    }

    /// Sends or retransmits a recursive lookup, and gives up after several attempts.
    pub(super) fn retry_recursive(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        let Some(sent) = self.recursive_lookups.get_mut(&number) else { return };
        let (key, purpose) = (sent.key, sent.purpose);
        if sent.tries == cx.config.tries {
            self.recursive_lookups.remove(&number);
            return self.lookup_failed(cx, key, purpose);
        }
        sent.tries += 1;
        cx.set_timer(cx.config.timeout * cx.config.tries * RETRY_AFTER_TIMEOUTS, Timer::Overdue(number));
        self.forward(cx, RecursiveLookup { origin: cx.me, number, key, hops: 0, timeouts: 0 });
    }

    /// Handles a recursive lookup that another node forwarded.
    pub(super) fn handle_recursive(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        ticket: u64,
        mut lookup: RecursiveLookup,
    ) {
        if self.rpcs.count() >= RPCS_MAX || lookup.hops >= HOPS_MAX {
            return;
        }
        cx.send(from, Message::Pong { ticket });
        lookup.hops += 1;
        self.forward(cx, lookup);
    }

    /// Forwards a recursive lookup to the next hop, or sends its result to the initiator.
    pub(super) fn forward(&mut self, cx: &mut Context<'_, Self>, lookup: RecursiveLookup) {
        let is_own = lookup.origin == cx.me;
        let (before, step) =
            if is_own { self.step(cx.config, lookup.key) } else { self.respond_to(cx.config, lookup.key) };
        match step {
            Step::Nearer(nodes) => {
                if let Some(&next) = nodes.first() {
                    self.ask(cx, next, RpcPurpose::Relay(lookup));
                }
            }
            Step::Owners(mut owners) => {
                if owners.is_empty() {
                    owners.push(before);
                }
                if is_own {
                    self.handle_arrived(cx, cx.me, lookup, owners);
                } else {
                    cx.send(lookup.origin, Message::RecursiveLookupResponse { errand: lookup, owners });
                }
            }
        }
    }

    /// Handles the result of a recursive lookup.
    pub(super) fn handle_arrived(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        lookup: RecursiveLookup,
        owners: Vec<Node>,
    ) {
        if owners.is_empty() || owners.len() > SUCCESSORS_MAX {
            return cx
                .indicate(Indication::Misbehaved { peer: from, why: "a lookup result with no owners, or too many" });
        }
        // Ignore the duplicate result that a retransmitted lookup can produce.
        let Some(sent) = self.recursive_lookups.remove(&lookup.number) else { return };
        let cost = Cost { hops: lookup.hops, timeouts: lookup.timeouts, took: cx.now.since(sent.since) };
        self.lookup_succeeded(cx, (sent.key, sent.purpose), None, owners, cost);
    }
}
