//! Leader election: RequestVote (section 3.4) and PreVote (section 9.6). PreVote keeps a partitioned member from
//! deposing the leader when it rejoins.

use std::collections::BTreeSet;

use rumormill_core::Context;

use super::leader_state::LeaderState;
use super::message::{Body, Command, Member, Payload};
use super::persistent_state::Vote;
use super::{Ballot, InjectedBug, Raft, Role, State};

impl<C: Command> Raft<C> {
    /// Whether this is a RequestVote that would disrupt a live leader. It is rejected without adopting its term.
    pub(super) fn is_disruptive(&self, cx: &Context<'_, Self>, body: &Body<C>) -> bool {
        let Body::RequestVote { is_transfer: false, .. } = body else { return false };
        self.role() == Role::Leader || cx.now.since(self.heard_at) < cx.config.timeout
    }

    pub(super) fn on_election_timeout(&mut self, cx: &mut Context<'_, Self>) {
        match self.role() {
            Role::Leader => self.reset_election_timeout(cx),
            Role::Learner => {
                self.reset_election_timeout(cx);
                self.request_join(cx);
            }
            Role::Follower | Role::Candidate => {
                self.repeat_join_request(cx);
                self.campaign(cx);
            }
        }
    }

    /// Starts a PreVote, if this peer is a member and not the leader.
    pub(super) fn campaign(&mut self, cx: &mut Context<'_, Self>) {
        if matches!(self.role(), Role::Follower | Role::Candidate) && self.is_member(cx.me) {
            self.request_votes(cx, true, false);
        }
    }

    /// Increments the term and sends RequestVote, or sends PreVote for `term + 1` without incrementing it.
    pub(super) fn request_votes(&mut self, cx: &mut Context<'_, Self>, is_pre_vote: bool, is_transfer: bool) {
        if !self.may_elect((self.log.last_term(), self.log.last_index())) {
            return self.reset_election_timeout(cx);
        }
        let me = self.me(cx.me);
        if !is_pre_vote {
            let Some(term) = self.vote.term.checked_add(1) else { return };
            self.begin_term(cx, term, Some(me));
        }
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let doing = if is_pre_vote { "sends PreVote for the term after" } else { "sends RequestVote in" };
        cx.note(format_args!(
            "{doing} term {}; its last log index is {last_index}, of term {last_term}",
            self.vote.term
        ));
        self.set_state(cx, State::Candidate(Ballot { is_pre_vote, is_transfer, votes: BTreeSet::from([me]) }));
        self.set_leader(cx, None);
        self.reset_election_timeout(cx);
        for member in self.log.members().iter().filter(|member| **member != me) {
            self.send(cx, member.peer, Body::RequestVote { is_pre_vote, is_transfer, last_index, last_term });
        }
        self.advance_on_quorum(cx);
    }

    /// Votes for the term's first candidate with an up-to-date log. A PreVote is answered without recording a vote.
    /// `last_entry` is the (term, index) of the candidate's last log entry.
    pub(super) fn on_request_vote(
        &mut self,
        cx: &mut Context<'_, Self>,
        candidate: Member,
        term: u64,
        is_pre_vote: bool,
        last_entry: (u64, u64),
    ) {
        let last_term =
            if cx.config.has(InjectedBug::ComparesLogLengths) { last_entry.0 } else { self.log.last_term() };
        // The election restriction (section 3.6.1): a leader must have every committed entry.
        let is_behind = last_entry < (last_term, self.log.last_index()) || !self.may_elect(last_entry);
        let is_free = is_pre_vote || self.vote.candidate.is_none_or(|chosen| chosen == candidate);
        let granted = term == self.vote.term && !is_behind && is_free && self.role() != Role::Leader;
        if granted && !is_pre_vote {
            self.begin_term(cx, term, Some(candidate));
            self.reset_election_timeout(cx);
        }
        self.send(cx, candidate.peer, Body::RequestVoteResponse { is_pre_vote, granted });
    }

    /// Records a vote. Only votes of members count towards the quorum.
    pub(super) fn count_vote(
        &mut self,
        cx: &mut Context<'_, Self>,
        voter: Member,
        term: u64,
        is_pre_vote: bool,
        granted: bool,
    ) {
        let State::Candidate(ballot) = &mut self.state else { return };
        let is_current = term == self.vote.term || cx.config.has(InjectedBug::CountsStaleVotes);
        if granted && is_current && is_pre_vote == ballot.is_pre_vote {
            ballot.votes.insert(voter);
            self.advance_on_quorum(cx);
        }
    }

    /// Starts the election on a quorum of pre-votes, or becomes leader on a quorum of votes.
    fn advance_on_quorum(&mut self, cx: &mut Context<'_, Self>) {
        let State::Candidate(ballot) = &self.state else { return };
        let members = self.log.members();
        let votes = members.iter().filter(|member| ballot.votes.contains(member)).count();
        if votes <= members.len() / 2 {
            return;
        }
        if ballot.is_pre_vote {
            self.request_votes(cx, false, false);
        } else {
            cx.note(format_args!("is elected in term {} with {votes} of {} votes", self.vote.term, members.len()));
            self.become_leader(cx);
        }
    }

    /// Becomes the leader of the current term and appends a no-op entry.
    fn become_leader(&mut self, cx: &mut Context<'_, Self>) {
        debug_assert_eq!(self.vote.candidate, Some(self.me(cx.me)), "a leader has voted for itself in its term");
        let lead = LeaderState::new(self.log.last_index() + 1, cx.now);
        self.set_state(cx, State::Leader(Box::new(lead)));
        self.set_leader(cx, Some(self.me(cx.me)));
        self.track_members(cx);
        // Committing this entry also commits the entries of earlier terms.
        self.append(cx, Payload::Nothing);
        self.heartbeat(cx);
    }

    pub(super) fn step_down(&mut self, cx: &mut Context<'_, Self>, why: &str) {
        cx.note(format_args!("steps down in term {}: {why}", self.vote.term));
        self.follow(cx, None);
    }

    /// Sets the term and the vote. They are persisted before any message reveals them.
    pub(super) fn begin_term(&mut self, cx: &mut Context<'_, Self>, term: u64, candidate: Option<Member>) {
        let vote = Vote { term, candidate };
        if self.vote == vote {
            return;
        }
        debug_assert!(term >= self.vote.term, "the term never decreases");
        debug_assert!(term > self.vote.term || self.vote.candidate.is_none(), "a member votes once in a term");
        self.vote = vote;
        match cx.config.flaw {
            Some(InjectedBug::ForgetsVotes) => Vote { candidate: None, ..vote }.save(cx),
            _ => vote.save(cx),
        }
    }
}
