//! Applies membership updates about other members, refutes those about this member, and queues them for dissemination.

use rumormill_core::PeerId;

use super::local_health::HealthEvent;
use super::suspicion::Suspicion;
use super::{Body, Cx, Indication, MemberState, Membership, MembershipUpdate, Stage, Status, Timer};

/// The maximum number of members notified of claims about them, per page of a state exchange. Members that have refuted
/// the claim drop out, so the next exchange reaches the rest.
const NOTIFIED_MAX: usize = 64;

impl Membership {
    /// News for a message. What is held of the receiver itself goes first when it must hear it: that it failed, or in
    /// the buddy system that it is suspected. Then it can refute it.
    pub(super) fn piggyback(&mut self, cx: Cx<'_, '_>, to: PeerId) -> Vec<MembershipUpdate> {
        let (count, times) = (cx.config.piggyback, cx.config.times(self.group()));
        let urgent = self.update_for(to).filter(|rumor| match rumor.standing.status {
            Status::Alive => false,
            Status::Suspect => cx.config.lifeguard.buddy,
            Status::Failed | Status::Left => true,
        });
        let rest = self.rumors.take(count - usize::from(urgent.is_some()), times);
        let rest = rest.into_iter().filter(|rumor| urgent.is_none() || rumor.peer != to);
        urgent.into_iter().chain(rest).collect()
    }

    /// The known state of a peer, as an update.
    pub(super) fn update_for(&self, peer: PeerId) -> Option<MembershipUpdate> {
        let standing = self.table.get(peer)?;
        let by = self.suspicions.get(&peer).and_then(Suspicion::first);
        Some(MembershipUpdate { peer, standing, by })
    }

    /// Hears news from a peer.
    pub(super) fn hear(&mut self, cx: Cx<'_, '_>, from: PeerId, rumor: MembershipUpdate) {
        if rumor.peer == cx.me {
            return self.refute(cx, from, rumor.standing);
        }
        let by = rumor.by.unwrap_or(from);
        let known = self.table.get(rumor.peer);
        if known == Some(rumor.standing) && rumor.standing.status == Status::Suspect {
            return self.confirm(cx, rumor, by);
        }
        if known.is_none_or(|known| known.merge(rumor.standing) != known) {
            self.learn(cx, rumor, known, by);
        }
    }

    /// Hears a part of all that a peer knows. It may be old, or from the other half of a split group: who failed is not
    /// news when it was never known here, and one who is a member here is told what is said of it, so that it can
    /// refute it. Should it really have failed, it does not answer here either.
    pub(super) fn handle_state_update(&mut self, cx: Cx<'_, '_>, from: PeerId, page: Vec<MembershipUpdate>) {
        let mut told = 0;
        for rumor in page {
            match (rumor.standing.status, self.table.get(rumor.peer)) {
                (Status::Failed | Status::Left, None) if rumor.peer != cx.me => {}
                (Status::Failed, Some(known)) if known.status.is_live() => {
                    if known < rumor.standing && told < NOTIFIED_MAX {
                        told += 1;
                        self.send_with(cx, rumor.peer, Body::Gossip, vec![rumor]);
                    }
                }
                _ => self.hear(cx, from, rumor),
            }
            // What the others tell a newcomer is no news to them, but what one tells of itself may be.
            if cx.now < self.fresh_until && rumor.peer != from && rumor.peer != cx.me {
                self.rumors.drop(rumor);
            }
        }
    }

    /// Takes in something that is newer than what it holds.
    fn learn(&mut self, cx: Cx<'_, '_>, rumor: MembershipUpdate, known: Option<MemberState>, by: PeerId) {
        let MembershipUpdate { peer, standing, .. } = rumor;
        if !self.table.set(cx.now, peer, standing, cx.config.members_max) {
            return;
        }
        let was_live = known.is_some_and(|known| known.status.is_live());
        let was_suspect = self.suspicions.remove(&peer).is_some();
        if standing.status.is_live() && !was_live {
            self.order.insert(&mut cx.rng, peer);
            cx.indicate(Indication::Joined { peer });
        }
        if !standing.status.is_live() && was_live {
            self.order.remove(peer);
            self.heartbeats.forget(peer);
        }
        match standing.status {
            Status::Alive if was_suspect => cx.indicate(Indication::Alive { peer }),
            Status::Suspect => {
                self.suspect(cx, peer, standing.incarnation, by);
                if !was_suspect {
                    cx.indicate(Indication::Suspected { peer });
                }
            }
            Status::Failed if was_live => cx.indicate(Indication::Failed { peer }),
            Status::Left if was_live => cx.indicate(Indication::Left { peer }),
            _ => {}
        }
        self.rumors.put(if standing.status == Status::Suspect {
            MembershipUpdate { by: Some(by), ..rumor }
        } else {
            rumor
        });
    }

    /// Gives a member time to refute a suspicion.
    fn suspect(&mut self, cx: Cx<'_, '_>, peer: PeerId, incarnation: u32, by: PeerId) {
        let time = cx.config.suspicion_time(self.group());
        let suspicion = Suspicion::new(cx.now, incarnation, by, time);
        cx.set_timer(suspicion.deadline() - cx.now, Timer::Suspicion { peer, incarnation });
        self.suspicions.insert(peer, suspicion);
    }

    /// Somebody else suspects it too: less time, and others shall hear of it.
    fn confirm(&mut self, cx: Cx<'_, '_>, rumor: MembershipUpdate, by: PeerId) {
        let Some(suspicion) = self.suspicions.get_mut(&rumor.peer) else { return };
        if suspicion.confirm(by) {
            let timer = Timer::Suspicion { peer: rumor.peer, incarnation: suspicion.incarnation };
            cx.set_timer(suspicion.deadline() - cx.now, timer);
            self.rumors.put(MembershipUpdate { by: Some(by), ..rumor });
        }
    }

    /// A suspicion may have had its time; a clock that was set back gives it more.
    pub(super) fn suspicion_over(&mut self, cx: Cx<'_, '_>, peer: PeerId, incarnation: u32) {
        let Some(suspicion) = self.suspicions.get(&peer).filter(|suspicion| suspicion.incarnation == incarnation)
        else {
            return;
        };
        if suspicion.deadline() > cx.now {
            return cx.set_timer(suspicion.deadline() - cx.now, Timer::Suspicion { peer, incarnation });
        }
        self.hear(cx, cx.me, MembershipUpdate::new(peer, MemberState { incarnation, status: Status::Failed }));
    }

    /// Suspects a peer that did not respond to this member itself.
    pub(super) fn suspect_unresponsive(&mut self, cx: Cx<'_, '_>, peer: PeerId) {
        let Some(MemberState { incarnation, status }) = self.table.get(peer) else { return };
        if !status.is_live() {
            return;
        }
        let rumor = match cx.config.suspicion {
            true => MembershipUpdate::suspect(peer, incarnation, cx.me),
            false => MembershipUpdate::new(peer, MemberState { incarnation, status: Status::Failed }),
        };
        self.hear(cx, cx.me, rumor);
    }

    /// Handles a claim about this member, and refutes it with a higher incarnation number unless it is true.
    fn refute(&mut self, cx: Cx<'_, '_>, from: PeerId, said: MemberState) {
        if said <= MemberState::alive(self.incarnation) {
            return;
        }
        // A higher incarnation that it knows nothing of is one that it had before it lost its disk.
        let Some(next) = said.incarnation.checked_add(1) else {
            return cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "an incarnation number that cannot be incremented",
            });
        };
        if self.stage == Stage::Inside && said.status != Status::Alive {
            self.health.note(HealthEvent::Refuted);
        }
        cx.note(format_args!("refutes {said} with incarnation {next}"));
        self.incarnation = next;
        self.save_incarnation(cx);
        self.rumors.put(MembershipUpdate::new(cx.me, MemberState::alive(next)));
    }
}
