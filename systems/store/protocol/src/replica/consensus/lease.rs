//! Leases: a member that has lost contact with the primary accepts no calls, so it can be evicted without knowing
//! whether it is dead.
//!
//! A member sends the primary its local time, and the primary echoes it. The lease starts at that time, not when the
//! response arrives, so it has expired once the primary has not heard from the member for the lease duration, however
//! slow the network is. Clocks need not be synchronized, and a 25 % margin allows for drift.

use rumormill_core::{Context, Instant, PeerId};

use super::super::Replica;
use crate::{Application, Message, Store};

impl<A: Application> Replica<A> {
    /// Returns whether this member's lease has expired, so that it may have been evicted.
    pub(in crate::replica) fn is_lease_expired(&self, cx: &Context<'_, Store<A>>) -> bool {
        let Some(lease) = cx.config.lease else { return false };
        let since = match self.consensus.coordinator {
            Some(_) => self.consensus.raft.majority_heard_at(),
            None => self.consensus.leased_at,
        };
        since.is_none_or(|since| cx.now.since(since) >= lease)
    }

    /// Requests a lease from the primary. Called on every tick.
    pub(super) fn ask_for_lease(&self, cx: &mut Context<'_, Store<A>>) {
        let primary = self.consensus.primary().filter(|&primary| primary != cx.me);
        if let (Some(primary), Some(_)) = (primary, cx.config.lease) {
            cx.send(primary, Message::Lease { at: cx.now, is_answer: false });
        }
    }

    /// Handles a lease request or a grant.
    pub(crate) fn on_alive(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, at: Instant, is_answer: bool) {
        if is_answer {
            if self.consensus.primary() == Some(from) && at <= cx.now {
                self.consensus.leased_at = self.consensus.leased_at.max(Some(at));
            }
            return;
        }
        // Grant a lease only while no other primary can exist: a new primary must know when all leases expire.
        let heard_at = self.consensus.raft.majority_heard_at().filter(|_| self.consensus.coordinator.is_some());
        let leads = heard_at.is_some_and(|heard_at| cx.now.since(heard_at) < cx.config.consensus.timeout);
        if leads && self.consensus.cursor.replicas.members.contains(&from) {
            self.consensus.last_heard.insert(from, cx.now);
            cx.send(from, Message::Lease { at, is_answer: true });
        }
    }

    /// Returns whether an unresponsive member may still hold a lease.
    pub(super) fn may_have_lease(&self, cx: &Context<'_, Store<A>>, peer: PeerId) -> bool {
        let Some(lease) = cx.config.lease else { return false };
        let is_recent = |at: Instant| cx.now.since(at) < lease + lease / 4;
        let is_new = self.consensus.coordinator.as_ref().is_none_or(|coordinator| is_recent(coordinator.since));
        is_new || self.consensus.last_heard.get(&peer).is_some_and(|&at| is_recent(at))
    }
}
