//! Leadership transfer (section 3.10): the leader brings the target up to date and then sends it TimeoutNow.

use rumormill_core::{Context, PeerId};

use super::message::{Body, Command, Member};
use super::{Raft, Role, State};

impl<C: Command> Raft<C> {
    /// Handles TimeoutNow: the leader transfers leadership to this peer.
    pub(super) fn on_timeout_now(&mut self, cx: &mut Context<'_, Self>, leader: Member, term: u64) {
        let is_from_leader = term == self.vote.term && self.leader == Some(leader);
        if is_from_leader && self.role() == Role::Follower && self.is_member(cx.me) {
            self.request_votes(cx, false, true);
        }
    }

    pub(super) fn transfer_leadership(&mut self, cx: &mut Context<'_, Self>, to: PeerId) {
        let member = self.log.members().iter().copied().find(|member| member.peer == to);
        let State::Leader(lead) = &mut self.state else { return };
        if let Some(member) = member.filter(|member| lead.followers.contains_key(member)) {
            lead.transfer_target = Some(member);
            self.transfer_when_caught_up(cx);
        }
    }

    /// Sends TimeoutNow to the target of the transfer once it has the whole log.
    pub(super) fn transfer_when_caught_up(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &mut self.state else { return };
        let is_ready = |member: &Member| lead.followers.get(member).is_some_and(|f| f.matched == self.log.last_index());
        if let Some(member) = lead.transfer_target.filter(is_ready) {
            (lead.transfer_target, lead.handed_over) = (None, true);
            cx.note(format_args!("transfers leadership to {member}"));
            self.send(cx, member.peer, Body::TimeoutNow);
        }
    }
}
