//! Recursive lookups: each node hands the errand on to the next, and the last one answers whoever began it.
//!
//! It takes half as long as asking each node oneself, the more so when fingers are near (Dabek et al., NSDI 2004, section
//! 4.2). Each node waits until the next one has taken the errand, and tries another one when it does not. An errand that is
//! lost all the same is sent again by who wants to know.

use std::collections::BTreeMap;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::chord::SUCCESSORS_MAX;
use super::questions::{QUESTIONS_MAX, Why};
use super::seek::{Cost, LOOKUPS_MAX, Purpose};
use super::{Errand, Id, Indication, Message, Node, Ring, Step, Timer};

/// An errand that was handed on so often is dropped.
const HOPS_MAX: u32 = 256;

/// An errand is sent again after the time in which so many nodes could be found silent, one after the other.
const PATIENCE: u32 = 8;

/// Errands that others run for this node, by their numbers, which nobody else can guess.
pub(super) type Errands = BTreeMap<u64, Sent>;

/// An errand that others run.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Sent {
    key: Id,
    purpose: Purpose,
    since: Instant,
    tries: u32,
}

impl Ring {
    /// Has others look a key up.
    pub(super) fn send_errand(&mut self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose) {
        if self.errands.len() >= LOOKUPS_MAX {
            return self.missed(cx, key, purpose);
        }
        let number = cx.rng.next_u64();
        self.errands.insert(number, Sent { key, purpose, since: cx.now, tries: 0 });
        self.try_errand(cx, number);
    }

    /// Sends an errand, or sends it again; after a while that is enough.
    pub(super) fn try_errand(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        let Some(sent) = self.errands.get_mut(&number) else { return };
        let (key, purpose) = (sent.key, sent.purpose);
        if sent.tries == cx.config.tries {
            self.errands.remove(&number);
            return self.missed(cx, key, purpose);
        }
        sent.tries += 1;
        cx.set_timer(cx.config.timeout * cx.config.tries * PATIENCE, Timer::Overdue(number));
        self.pass_on(cx, Errand { origin: cx.me, number, key, hops: 0, timeouts: 0 });
    }

    /// Somebody hands an errand on to this node.
    pub(super) fn take_errand(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, mut errand: Errand) {
        if self.questions.count() >= QUESTIONS_MAX || errand.hops >= HOPS_MAX {
            return;
        }
        cx.send(from, Message::Pong { ticket });
        errand.hops += 1;
        self.pass_on(cx, errand);
    }

    /// Hands an errand on, or brings it to its end.
    pub(super) fn pass_on(&mut self, cx: &mut Context<'_, Self>, errand: Errand) {
        let is_own = errand.origin == cx.me;
        let (before, step) = if is_own { self.step(cx.config, errand.key) } else { self.say(cx.config, errand.key) };
        match step {
            Step::Nearer(nodes) => {
                if let Some(&next) = nodes.first() {
                    self.ask(cx, next, Why::Relay(errand));
                }
            }
            Step::Owners(mut owners) => {
                if owners.is_empty() {
                    owners.push(before);
                }
                if is_own {
                    self.hear_arrived(cx, cx.me, errand, owners);
                } else {
                    cx.send(errand.origin, Message::Arrived { errand, owners });
                }
            }
        }
    }

    /// An errand is done.
    pub(super) fn hear_arrived(&mut self, cx: &mut Context<'_, Self>, from: PeerId, errand: Errand, owners: Vec<Node>) {
        if owners.is_empty() || owners.len() > SUCCESSORS_MAX {
            return cx
                .indicate(Indication::Misbehaved { peer: from, why: "an errand without owners, or with too many" });
        }
        // One that was sent twice may be done twice.
        let Some(sent) = self.errands.remove(&errand.number) else { return };
        let cost = Cost { hops: errand.hops, timeouts: errand.timeouts, took: cx.now.since(sent.since) };
        self.reached(cx, (sent.key, sent.purpose), None, owners, cost);
    }
}
