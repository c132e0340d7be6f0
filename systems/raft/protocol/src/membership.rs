//! Membership: bootstrap, single-server changes (sections 4.1 and 4.2) and join requests.
//!
//! A change takes effect as soon as it is in the log. This is safe because the quorums before and after a single-server
//! change intersect, a second change does not start until the first is committed, and a leader first commits an entry
//! of its own term. A peer's new incarnation is a different member, added only after the old one is removed.

use rumormill_core::{Context, PeerId};

use super::leader_state::JoiningMember;
use super::message::{Body, Command, Entry, MEMBERS_MAX, Member, Payload, is_valid_configuration};
use super::persistent_state::Id;
use super::progress::Progress;
use super::request::{Change, Indication, Refusal};
use super::{InjectedBug, Raft, State};

/// How long the leader waits for a response from a joining or removed member, in election timeouts.
const CATCH_UP_TIMEOUTS: u32 = 10;

impl<C: Command> Raft<C> {
    pub(super) fn bootstrap(&mut self, cx: &mut Context<'_, Self>, initial_peers: Vec<PeerId>) {
        let mut members: Vec<Member> = initial_peers.into_iter().map(|peer| Member { peer, incarnation: 0 }).collect();
        members.sort_unstable();
        members.dedup();
        let is_initial_member = members.iter().any(|member| member.peer == cx.me);
        if self.log.last_index() > 0 || !is_initial_member || !is_valid_configuration(&members) {
            return cx.note("does not bootstrap: it already has a log, or is not an initial member");
        }
        self.id = Id { incarnation: 0, removed: false };
        self.id.save(cx);
        // Every initial member writes the same bootstrap entry, so it can be committed immediately.
        self.log.append(cx, Entry { term: 0, payload: Payload::Members(members) });
        self.commit_to(cx, 1);
        self.follow(cx, self.leader);
        self.reset_election_timeout(cx);
    }

    /// Starts a membership change, if this peer is the leader.
    pub(super) fn change_membership(&mut self, cx: &mut Context<'_, Self>, change: Change) {
        match self.begin_change(cx, change) {
            Ok(()) => self.continue_change(cx),
            Err(why) => cx.indicate(Indication::Unchanged { why, change }),
        }
    }

    fn begin_change(&mut self, cx: &mut Context<'_, Self>, change: Change) -> Result<(), Refusal> {
        let (last, members) = (self.log.last_index(), self.log.members());
        let (is_changing_members, is_member) = (self.is_changing(cx), members.contains(&change.member()));
        let State::Leader(lead) = &mut self.state else { return Err(Refusal::NotLeader) };
        if is_changing_members || lead.candidate.is_some() || self.commit < lead.first {
            return Err(Refusal::ChangeUnderWay);
        }
        match change {
            Change::Add(_) if is_member => return Err(Refusal::NothingToDo),
            Change::Remove(_) if !is_member => return Err(Refusal::NothingToDo),
            Change::Add(_) if members.len() == MEMBERS_MAX => return Err(Refusal::Members),
            Change::Remove(_) if members.len() == 1 => return Err(Refusal::Members),
            Change::Add(member) => {
                cx.note(format_args!("catches up {member} before adding it"));
                lead.candidate = Some(JoiningMember { member, since: cx.now });
                lead.followers.insert(member, Progress::new(last, cx.now));
                self.begin_round(cx);
            }
            Change::Remove(member) => {
                let rest = members.iter().copied().filter(|other| *other != member).collect();
                self.append_members(cx, rest);
            }
        }
        Ok(())
    }

    /// Advances a pending addition once the joiner has caught up: removes any old incarnation, then adds the new one.
    pub(super) fn continue_change(&mut self, cx: &mut Context<'_, Self>) {
        let is_changing = self.is_changing(cx);
        let State::Leader(lead) = &mut self.state else { return };
        let Some(JoiningMember { member, .. }) = lead.candidate else { return };
        let has_caught_up = lead.followers.get(&member).is_some_and(|follower| follower.matched >= self.commit);
        if !has_caught_up || is_changing {
            return;
        }
        let mut members = self.log.members().to_vec();
        if members.iter().any(|other| other.peer == member.peer) {
            members.retain(|other| other.peer != member.peer);
        } else {
            members.push(member);
            members.sort_unstable();
            lead.candidate = None;
        }
        self.append_members(cx, members);
    }

    /// Whether the last membership change is not yet committed.
    fn is_changing(&self, cx: &Context<'_, Self>) -> bool {
        self.log.last_change() > self.commit && !cx.config.has(InjectedBug::OverlapsChanges)
    }

    fn append_members(&mut self, cx: &mut Context<'_, Self>, members: Vec<Member>) {
        debug_assert!(!self.is_changing(cx), "at most one change is uncommitted");
        debug_assert!(
            matches!(&self.state, State::Leader(lead) if self.commit >= lead.first),
            "a leader commits an entry of its term before it changes the configuration"
        );
        cx.note(format_args!("changes the configuration to {members:?}"));
        self.append(cx, Payload::Members(members));
        self.track_members(cx);
        self.replicate_to_all(cx);
        self.advance(cx);
    }

    /// Starts replicating to every member. A removed member still receives the entry that removes it.
    pub(super) fn track_members(&mut self, cx: &mut Context<'_, Self>) {
        let (me, last) = (self.me(cx.me), self.log.last_index());
        let State::Leader(lead) = &mut self.state else { return };
        for member in self.log.members().iter().filter(|member| **member != me) {
            lead.followers.entry(*member).or_insert_with(|| Progress::new(last, cx.now));
        }
    }

    /// Announces a committed membership change to the followers, and continues any pending addition of a member.
    pub(super) fn finish_change(&mut self, cx: &mut Context<'_, Self>) {
        self.announce_commit(cx);
        self.continue_change(cx);
    }

    /// Stops replicating to removed members that know of their removal or do not respond.
    pub(super) fn untrack_removed(&mut self, cx: &mut Context<'_, Self>) {
        let (members, change) = (self.log.members(), self.log.last_change());
        let State::Leader(lead) = &mut self.state else { return };
        let candidate = lead.candidate.map(|candidate| candidate.member);
        lead.followers.retain(|member, follower| {
            let counts = members.contains(member) || candidate == Some(*member);
            let knows = follower.sent_commit >= change && follower.round > follower.sent_commit_round;
            counts || !knows && cx.now.since(follower.heard_at) < cx.config.timeout * CATCH_UP_TIMEOUTS
        });
    }

    /// Aborts the addition of a member that does not respond.
    pub(super) fn abort_stalled_change(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &mut self.state else { return };
        let Some(JoiningMember { member, since }) = lead.candidate else { return };
        let heard_at = lead.followers.get(&member).map_or(since, |follower| follower.heard_at.max(since));
        if cx.now.since(heard_at) > cx.config.timeout * CATCH_UP_TIMEOUTS {
            lead.candidate = None;
            lead.followers.remove(&member);
            cx.indicate(Indication::Unchanged { why: Refusal::NoAnswer, change: Change::Add(member) });
        }
    }

    /// Sends a join request to the leader, or to all neighbors if none is known. A removed peer sends none.
    pub(super) fn request_join(&mut self, cx: &mut Context<'_, Self>) {
        match self.leader {
            _ if self.id.removed => {}
            Some(leader) => self.send(cx, leader.peer, Body::JoinRequest),
            None => {
                for &peer in cx.neighbors {
                    self.send(cx, peer, Body::JoinRequest);
                }
            }
        }
        // Forget the leader, which may be deposed or down, so that the next request goes to all neighbors.
        self.follow(cx, None);
    }

    /// Sends a join request if the entry that added this member is not known to be committed. A later leader may lack
    /// that entry, and would never contact this peer.
    pub(super) fn repeat_join_request(&self, cx: &mut Context<'_, Self>) {
        let change = self.log.last_change();
        let before = || self.log.snapshot_metadata_at(change - 1).unwrap_or_default().members;
        if change > self.commit.max(1) && !before().contains(&self.me(cx.me)) {
            for &peer in cx.neighbors {
                self.send(cx, peer, Body::JoinRequest);
            }
        }
    }

    pub(super) fn on_join_request(&mut self, cx: &mut Context<'_, Self>, member: Member) {
        let State::Leader(lead) = &self.state else { return };
        let is_known = self.log.members().contains(&member) || lead.candidate.is_some_and(|it| it.member == member);
        if !is_known {
            cx.indicate(Indication::Knocks { member });
        }
    }
}
