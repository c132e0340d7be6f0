//! Applies membership updates about other members, refutes those about this member, and queues them for dissemination.

use rumormill_core::PeerId;

use super::local_health::HealthEvent;
use super::suspicion::Suspicion;
use super::{Body, Cx, Indication, MemberState, Membership, MembershipUpdate, Stage, Status, Timer};

/// Maximum number of live members that one page of a state transfer causes to be notified that it lists them as failed.
/// Members that have already refuted the claim are not counted, so later exchanges notify the remaining ones.
const NOTIFIED_MAX: usize = 64;

impl Membership {
    /// Returns the updates to piggyback on a message. An update that marks the receiver as failed or left goes first,
    /// so that the receiver can refute it. With the buddy system, so does a suspicion.
    pub(super) fn piggyback(&mut self, cx: Cx<'_, '_>, to: PeerId) -> Vec<MembershipUpdate> {
        let (count, times) = (cx.config.piggyback, cx.config.times(self.group()));
        let urgent = self.update_for(to).filter(|update| match update.standing.status {
            Status::Alive => false,
            Status::Suspect => cx.config.lifeguard.buddy,
            Status::Failed | Status::Left => true,
        });
        let rest = self.rumors.take(count - usize::from(urgent.is_some()), times);
        let rest = rest.into_iter().filter(|update| urgent.is_none() || update.peer != to);
        urgent.into_iter().chain(rest).collect()
    }

    /// Returns a membership update that carries the locally known state of `peer`.
    pub(super) fn update_for(&self, peer: PeerId) -> Option<MembershipUpdate> {
        let state = self.table.get(peer)?;
        let by = self.suspicions.get(&peer).and_then(Suspicion::first);
        Some(MembershipUpdate { peer, standing: state, by })
    }

    pub(super) fn handle_update(&mut self, cx: Cx<'_, '_>, from: PeerId, update: MembershipUpdate) {
        if update.peer == cx.me {
            return self.refute(cx, from, update.standing);
        }
        let by = update.by.unwrap_or(from);
        let known = self.table.get(update.peer);
        if known == Some(update.standing) && update.standing.status == Status::Suspect {
            return self.confirm(cx, update, by);
        }
        if known.is_none_or(|known| known.merge(update.standing) != known) {
            self.apply_update(cx, update, known, by);
        }
    }

    /// Merges a page of a peer's full state, which may be stale or come from the other side of a partition. Unknown
    /// peers that failed or left are ignored. If the page lists a live member as failed, the claim is not applied but
    /// sent to that member to refute. A real failure is found by the local failure detector.
    pub(super) fn handle_state_update(&mut self, cx: Cx<'_, '_>, from: PeerId, page: Vec<MembershipUpdate>) {
        let mut notified = 0;
        for update in page {
            match (update.standing.status, self.table.get(update.peer)) {
                (Status::Failed | Status::Left, None) if update.peer != cx.me => {}
                (Status::Failed, Some(known)) if known.status.is_live() => {
                    if known < update.standing && notified < NOTIFIED_MAX {
                        notified += 1;
                        self.send_with(cx, update.peer, Body::Gossip, vec![update]);
                    }
                }
                _ => self.handle_update(cx, from, update),
            }
            // A new member gossips only updates about itself or the sender; the group already knows the rest.
            if cx.now < self.fresh_until && update.peer != from && update.peer != cx.me {
                self.rumors.drop(update);
            }
        }
    }

    /// Applies an update that overrides the known state, and queues it for dissemination.
    fn apply_update(&mut self, cx: Cx<'_, '_>, update: MembershipUpdate, known: Option<MemberState>, by: PeerId) {
        let MembershipUpdate { peer, standing: state, .. } = update;
        if !self.table.set(cx.now, peer, state, cx.config.members_max) {
            return;
        }
        let was_live = known.is_some_and(|known| known.status.is_live());
        let was_suspect = self.suspicions.remove(&peer).is_some();
        if state.status.is_live() && !was_live {
            self.order.insert(&mut cx.rng, peer);
            cx.indicate(Indication::Joined { peer });
        }
        if !state.status.is_live() && was_live {
            self.order.remove(peer);
            self.heartbeats.forget(peer);
        }
        match state.status {
            Status::Alive if was_suspect => cx.indicate(Indication::Alive { peer }),
            Status::Suspect => {
                self.suspect(cx, peer, state.incarnation, by);
                if !was_suspect {
                    cx.indicate(Indication::Suspected { peer });
                }
            }
            Status::Failed if was_live => cx.indicate(Indication::Failed { peer }),
            Status::Left if was_live => cx.indicate(Indication::Left { peer }),
            _ => {}
        }
        self.rumors.put(if state.status == Status::Suspect {
            MembershipUpdate { by: Some(by), ..update }
        } else {
            update
        });
    }

    /// Starts the suspicion timeout.
    fn suspect(&mut self, cx: Cx<'_, '_>, peer: PeerId, incarnation: u32, by: PeerId) {
        let time = cx.config.suspicion_time(self.group());
        let suspicion = Suspicion::new(cx.now, incarnation, by, time);
        cx.set_timer(suspicion.deadline() - cx.now, Timer::Suspicion { peer, incarnation });
        self.suspicions.insert(peer, suspicion);
    }

    /// Handles an independent confirmation of a suspicion: shortens the timeout and disseminates the confirmation.
    fn confirm(&mut self, cx: Cx<'_, '_>, update: MembershipUpdate, by: PeerId) {
        let Some(suspicion) = self.suspicions.get_mut(&update.peer) else { return };
        if suspicion.confirm(by) {
            let timer = Timer::Suspicion { peer: update.peer, incarnation: suspicion.incarnation };
            cx.set_timer(suspicion.deadline() - cx.now, timer);
            self.rumors.put(MembershipUpdate { by: Some(by), ..update });
        }
    }

    /// Declares a suspect failed if its deadline has passed. Re-arms the timer if the clock has been set back.
    pub(super) fn on_suspicion_timeout(&mut self, cx: Cx<'_, '_>, peer: PeerId, incarnation: u32) {
        let Some(suspicion) = self.suspicions.get(&peer).filter(|suspicion| suspicion.incarnation == incarnation)
        else {
            return;
        };
        if suspicion.deadline() > cx.now {
            return cx.set_timer(suspicion.deadline() - cx.now, Timer::Suspicion { peer, incarnation });
        }
        self.handle_update(cx, cx.me, MembershipUpdate::new(peer, MemberState { incarnation, status: Status::Failed }));
    }

    /// Suspects a peer that this member's own failure detector found unresponsive.
    pub(super) fn suspect_unresponsive(&mut self, cx: Cx<'_, '_>, peer: PeerId) {
        let Some(MemberState { incarnation, status }) = self.table.get(peer) else { return };
        if !status.is_live() {
            return;
        }
        let update = match cx.config.suspicion {
            true => MembershipUpdate::suspect(peer, incarnation, cx.me),
            false => MembershipUpdate::new(peer, MemberState { incarnation, status: Status::Failed }),
        };
        self.handle_update(cx, cx.me, update);
    }

    /// Refutes a claim about this member by raising its incarnation number, unless the claim is accurate or stale.
    fn refute(&mut self, cx: Cx<'_, '_>, from: PeerId, claim: MemberState) {
        if claim <= MemberState::alive(self.incarnation) {
            return;
        }
        // If this member lost its disk, the claim's incarnation may exceed the current one.
        let Some(next) = claim.incarnation.checked_add(1) else {
            return cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "an incarnation number that cannot be incremented",
            });
        };
        if self.stage == Stage::Inside && claim.status != Status::Alive {
            self.health.note(HealthEvent::Refuted);
        }
        cx.note(format_args!("refutes {claim} with incarnation {next}"));
        self.incarnation = next;
        self.save_incarnation(cx);
        self.rumors.put(MembershipUpdate::new(cx.me, MemberState::alive(next)));
    }
}
