//! Membership changes: adding, removing and evicting replicas.
//!
//! A new member first joins the consensus group, so that it receives every log command. A log command then admits it to
//! the store, after which no replica truncates records that it lacks. A departing member first leaves the store, in a
//! barrier, and then the consensus group. After a disk loss, a member rejoins the group as a new incarnation.

use rumormill_core::{Context, PeerId, Protocol as _};
use serde::Serialize;

use super::super::Replica;
use super::{MAX_JOIN_REQUESTS, barrier_coordinator::Coordinator};
use crate::{AdminCommand, Application, LogCommand, Refusal, Store};
use rumormill_raft_protocol::{self as raft, Change, Member};

/// A peer that is being added to the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Joining {
    peer: PeerId,
    /// Whether it has joined the consensus group.
    #[serde(rename = "is_heard")]
    is_in_group: bool,
    /// Whether its admission to the store has been proposed.
    pub(super) is_proposed: bool,
}

impl<A: Application> Replica<A> {
    /// Starts a membership change. Fails unless this replica is the primary.
    pub(in crate::replica) fn change_members(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        command: AdminCommand,
    ) -> Result<(), Refusal> {
        if self.is_fenced() {
            return Err(Refusal::Fenced);
        }
        let primary = self.consensus.primary();
        if self.consensus.coordinator.is_none() {
            return Err(Refusal::NotPrimary(primary));
        }
        let members = &self.consensus.cursor.replicas.members;
        match command {
            AdminCommand::Add(peer) if members.contains(&peer) => Ok(()),
            AdminCommand::Add(peer) => self.admit(cx, peer),
            AdminCommand::Remove(peer) | AdminCommand::Evict(peer) if !members.contains(&peer) => Ok(()),
            AdminCommand::Remove(_) | AdminCommand::Evict(_) if members.len() <= cx.config.ack.write_quorum() => {
                Err(Refusal::LastMember)
            }
            // The primary does not remove itself: it transfers leadership to a member that stays.
            AdminCommand::Remove(peer) | AdminCommand::Evict(peer) if peer == cx.me => {
                let next = self.transfer_leadership(cx);
                Err(Refusal::NotPrimary(next))
            }
            AdminCommand::Remove(peer) => self.enqueue_removal(peer, false),
            // A responsive member would keep serving calls after an eviction, so it is removed gracefully.
            AdminCommand::Evict(peer) if self.consensus.is_responsive(peer, cx) => self.enqueue_removal(peer, false),
            AdminCommand::Evict(peer) if self.may_have_lease(cx, peer) => Err(Refusal::Overloaded),
            AdminCommand::Evict(peer) => self.enqueue_removal(peer, true),
            AdminCommand::Status | AdminCommand::Switch(_) | AdminCommand::Gossip => Ok(()),
        }
    }

    /// Transfers leadership of the consensus group to another member, and returns that member.
    pub(in crate::replica) fn transfer_leadership(&mut self, cx: &mut Context<'_, Store<A>>) -> Option<PeerId> {
        let others = self.members.others();
        let to = others.into_iter().find(|&peer| self.consensus.is_responsive(peer, cx))?;
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::HandOver { to }));
        Some(to)
    }

    /// Starts adding a peer, which must have sent a join request.
    fn admit(&mut self, cx: &mut Context<'_, Store<A>>, peer: PeerId) -> Result<(), Refusal> {
        let member = self.consensus.raft.members().iter().copied().find(|member| member.peer == peer);
        let join_request = self.consensus.join_requests.get(&peer).copied();
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else {
            return Err(Refusal::NotPrimary(None));
        };
        match &coordinator.joining {
            Some(joining) if joining.peer == peer => return Ok(()),
            Some(_) => return Err(Refusal::Overloaded),
            None => {}
        }
        // Prefer the incarnation in the join request: the peer may have lost its disk since an earlier join.
        let Some(newcomer) = join_request.or(member) else { return Err(Refusal::Missing(peer)) };
        let is_in_group = member == Some(newcomer);
        coordinator.joining = Some(Joining { peer, is_in_group, is_proposed: false });
        if !is_in_group {
            let change = raft::Request::Change(Change::Add(newcomer));
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, change));
        }
        Ok(())
    }

    pub(super) fn on_raft_members(&mut self, cx: &mut Context<'_, Store<A>>, members: &[Member]) {
        self.consensus.counts |= members.contains(&self.as_member(cx));
        // A replica that rejoins as a new incarnation may accept calls once the group includes it.
        self.lift_fence(cx);
        self.consensus.join_requests.retain(|_, join_requests| !members.contains(join_requests));
        let joining = self.consensus.coordinator.as_deref_mut().and_then(|coordinator| coordinator.joining.as_mut());
        if let Some(joining) = joining {
            joining.is_in_group = members.iter().any(|member| member.peer == joining.peer);
        }
    }

    /// Handles a request to join the consensus group. A store member that has lost its disk is admitted.
    pub(super) fn on_join_request(&mut self, member: Member) -> Option<raft::Request<LogCommand<A>>> {
        if self.consensus.cursor.replicas.members.contains(&member.peer) {
            // The member has lost its state, including any barrier that it stopped for.
            self.require_stop_again(member.peer);
            return Some(raft::Request::Change(Change::Add(member)));
        }
        if self.consensus.join_requests.len() < MAX_JOIN_REQUESTS
            || self.consensus.join_requests.contains_key(&member.peer)
        {
            self.consensus.join_requests.insert(member.peer, member);
        }
        None
    }

    /// Handles Raft rejecting a change of its members.
    pub(super) fn on_raft_change_refused(&mut self, change: Change) {
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else { return };
        coordinator
            .joining
            .take_if(|joining| Change::Add(change.member()) == change && joining.peer == change.member().peer);
    }

    /// Completes the addition of a peer.
    pub(super) fn on_admitted(&mut self, peer: PeerId) {
        if let Some(coordinator) = self.consensus.coordinator.as_deref_mut() {
            coordinator.joining.take_if(|joining| joining.peer == peer);
        }
    }

    /// Handles Raft refusing the command that admits this peer, which is then proposed again.
    pub(super) fn on_admission_refused(&mut self, peer: PeerId) {
        let joining = self.consensus.coordinator.as_deref_mut().and_then(|coordinator| coordinator.joining.as_mut());
        if let Some(joining) = joining.filter(|joining| joining.peer == peer) {
            joining.is_proposed = false;
        }
    }

    /// Returns whether this peer is being added, and so may fetch a snapshot before it is a member.
    pub(in crate::replica) fn is_being_added(&self, peer: PeerId) -> bool {
        self.consensus
            .coordinator
            .as_ref()
            .and_then(|coordinator| coordinator.joining)
            .is_some_and(|joining| joining.peer == peer)
    }

    /// Continues adding a joining peer, and removes former members of the store from the consensus group.
    pub(super) fn reconcile(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else { return };
        let is_barrier_active = Coordinator::is_barrier_active(coordinator);
        let joining = coordinator.joining.as_mut();
        if let Some(joining) =
            joining.filter(|joining| joining.is_in_group && !joining.is_proposed && !is_barrier_active)
        {
            joining.is_proposed = true;
            let command = LogCommand::Admit(joining.peer);
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(command)));
            return;
        }
        let coming = coordinator.joining.map(|joining| joining.peer);
        let members = &self.consensus.cursor.replicas.members;
        let stays = |member: &&Member| members.contains(&member.peer) || coming == Some(member.peer);
        let gone = self.consensus.raft.members().iter().find(|member| !stays(member)).copied();
        if let Some(gone) = gone.filter(|gone| gone.peer != cx.me) {
            let change = raft::Request::Change(Change::Remove(gone));
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, change));
        }
        // A fenced replica cannot order calls, so it gives up leadership.
        if self.is_fenced() {
            self.transfer_leadership(cx);
        }
    }
}
