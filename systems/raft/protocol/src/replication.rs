//! Log replication, leader side (section 3.5): sends AppendEntries and commits entries that a quorum has stored.

use rumormill_core::Context;

use super::leader_state::{LeaderState, majority};
use super::message::{Body, Command, Entry, Member, Payload};
use super::progress::Progress;
use super::request::{Indication, Refusal};
use super::{InjectedBug, Raft, State, Timer, persistent_state};

/// How often to repeat the indication that a follower needs a snapshot, in election timeouts.
const SNAPSHOT_RETRY_TIMEOUTS: u32 = 4;

impl<C: Command> Raft<C> {
    /// Appends and replicates a command, if this peer is the leader.
    pub(super) fn propose(&mut self, cx: &mut Context<'_, Self>, command: C) {
        if !matches!(self.state, State::Leader(_)) {
            let leader = self.leader.map(|leader| leader.peer);
            return cx.indicate(Indication::NotLeader { leader, command });
        }
        if self.log.last_index() - self.commit >= cx.config.uncommitted_max {
            return cx.indicate(Indication::Refused { why: Refusal::Busy, command });
        }
        if persistent_state::encode(&command).len() > cx.config.batch_bytes {
            return cx.indicate(Indication::Refused { why: Refusal::TooLong, command });
        }
        self.append(cx, Payload::Command(command));
        self.replicate_to_all(cx);
        self.advance(cx);
    }

    pub(super) fn append(&mut self, cx: &mut Context<'_, Self>, payload: Payload<C>) {
        debug_assert!(matches!(self.state, State::Leader(_)), "only the leader creates entries");
        self.log.append(cx, Entry { term: self.vote.term, payload });
    }

    /// Sends heartbeats, and checks that a quorum still responds.
    pub(super) fn heartbeat(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &mut self.state else { return };
        let heard_at = lead.heard_at.map_or(lead.since, |at| at.max(lead.since));
        let is_alone = self.log.members().len() < 2;
        if !is_alone && cx.now.since(heard_at) > cx.config.timeout * 2 {
            return self.step_down(cx, "it lost contact with a quorum");
        }
        self.abort_stalled_change(cx);
        self.untrack_removed(cx);
        self.begin_round(cx);
        let beat_every = cx.rng.between(cx.config.heartbeat_interval * 3 / 4, cx.config.heartbeat_interval);
        cx.set_timer(beat_every, Timer::HeartbeatTimeout(self.vote.term));
        self.advance(cx);
    }

    /// Starts a heartbeat round: sends every follower an AppendEntries immediately, with or without entries.
    pub(super) fn begin_round(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &mut self.state else { return };
        lead.begin_round(cx.now);
        for member in self.followers() {
            if !self.replicate_to(cx, member) {
                self.send_entries(cx, member, false);
            }
        }
    }

    pub(super) fn replicate_to_all(&mut self, cx: &mut Context<'_, Self>) {
        for member in self.followers() {
            self.replicate_to(cx, member);
        }
    }

    fn followers(&self) -> Vec<Member> {
        match &self.state {
            State::Leader(lead) => lead.followers.keys().copied().collect(),
            _ => Vec::new(),
        }
    }

    /// Sends a follower the entries that it lacks, up to the in-flight window. Returns whether a message was sent.
    fn replicate_to(&mut self, cx: &mut Context<'_, Self>, member: Member) -> bool {
        let mut has_sent = false;
        while let State::Leader(lead) = &mut self.state
            && let Some(follower) = lead.followers.get_mut(&member)
            && follower.next <= self.log.last_index()
        {
            if follower.next <= self.log.snapshot_metadata().index {
                if follower.needs_snapshot(cx.now, cx.config.timeout * SNAPSHOT_RETRY_TIMEOUTS) {
                    cx.note(format_args!("{member} needs a snapshot: it lacks {}", follower.next));
                    cx.indicate(Indication::NeedsSnapshot { member });
                }
                break;
            }
            if !follower.can_send(cx.config.window) {
                break;
            }
            self.send_entries(cx, member, true);
            has_sent = true;
        }
        has_sent
    }

    /// Sends a follower its next batch of entries, or a heartbeat.
    fn send_entries(&mut self, cx: &mut Context<'_, Self>, member: Member, with_entries: bool) {
        let State::Leader(lead) = &mut self.state else { return };
        let round = lead.round();
        let Some(follower) = lead.followers.get_mut(&member) else { return };
        debug_assert!(follower.matched < follower.next, "the next index is beyond the match index");
        debug_assert!(follower.next - 1 <= self.log.last_index(), "a leader never truncates its log");
        let prev_index = (follower.next - 1).max(self.log.snapshot_metadata().index);
        let entries = if with_entries { self.log.batch(prev_index + 1, cx.config.batch_bytes) } else { Vec::new() };
        if !entries.is_empty() {
            follower.sent(prev_index + entries.len() as u64);
        }
        if follower.sent_commit < self.commit {
            (follower.sent_commit, follower.sent_commit_round) = (self.commit, round);
        }
        let prev_term = self.log.term_at(prev_index).unwrap_or(0);
        self.send(cx, member.peer, Body::AppendEntries { round, prev_index, prev_term, commit: self.commit, entries });
    }

    /// Handles a successful AppendEntries response: the follower's log matches up to `index`.
    pub(super) fn on_append_accepted(
        &mut self,
        cx: &mut Context<'_, Self>,
        member: Member,
        term: u64,
        round: u64,
        index: u64,
    ) {
        let last = self.log.last_index();
        let current_round = if let State::Leader(lead) = &self.state { lead.round() } else { 0 };
        let Some(follower) = self.record_ack(cx, member, term, round) else { return self.readmit(cx, member) };
        if index > last {
            let why = "it acknowledges entries that the leader does not have";
            return cx.indicate(Indication::Misbehaved { peer: member.peer, why });
        }
        follower.record_match(index, current_round);
        self.advance(cx);
        self.replicate_to(cx, member);
        // This follower may have just become idle without knowing the latest commit index.
        self.announce_commit(cx);
        self.continue_change(cx);
        self.transfer_when_caught_up(cx);
    }

    /// Handles an AppendEntries rejected at `prev_index`. `hint` is the (index, term) at which the logs may match.
    pub(super) fn on_append_rejected(
        &mut self,
        cx: &mut Context<'_, Self>,
        member: Member,
        term: u64,
        round: u64,
        prev_index: u64,
        hint: (u64, u64),
    ) {
        let common = self.log.last_up_to(hint.0, hint.1);
        let Some(follower) = self.record_ack(cx, member, term, round) else { return self.readmit(cx, member) };
        follower.check_rollback(round, prev_index);
        if follower.record_rejection(prev_index, common) {
            self.replicate_to(cx, member);
        }
        self.advance(cx);
    }

    /// Records a response and returns the follower's progress, or `None` if the term, round or sender does not match.
    fn record_ack(&mut self, cx: &Context<'_, Self>, member: Member, term: u64, round: u64) -> Option<&mut Progress> {
        let State::Leader(lead) = &mut self.state else { return None };
        let is_ours = term == self.vote.term && round <= lead.round();
        let follower = lead.followers.get_mut(&member).filter(|_| is_ours)?;
        follower.record_response(round, cx.now);
        Some(follower)
    }

    /// Advances the lease and the commit index, and completes pending reads, according to the quorum's acknowledgments.
    pub(super) fn advance(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &mut self.state else { return };
        let me = Member { peer: cx.me, incarnation: self.id.incarnation };
        let members = self.log.members();
        let round = lead.majority_round(me, members);
        lead.record_ack(round);
        let last = self.log.last_index();
        let matched = members.iter().map(|member| match lead.followers.get(member) {
            _ if *member == me => last,
            Some(follower) => follower.matched,
            None => 0,
        });
        let quorum_index = majority(matched.collect());
        debug_assert!(quorum_index <= last, "no match index is beyond the leader's log");
        // An entry of an earlier term can be overwritten even if a quorum has stored it (dissertation, figure 3.7).
        let is_own = self.log.term_at(quorum_index) == Some(self.vote.term);
        if quorum_index > self.commit && (is_own || cx.config.flaw == Some(InjectedBug::CountsOldTerms)) {
            self.commit_to(cx, quorum_index);
            self.announce_commit(cx);
        }
        self.complete_reads(cx, round);
    }

    /// Sends the commit index to idle followers. The others receive it with their next AppendEntries.
    pub(super) fn announce_commit(&mut self, cx: &mut Context<'_, Self>) {
        let State::Leader(lead) = &self.state else { return };
        let last = self.log.last_index();
        let is_waiting =
            |follower: &Progress| follower.is_idle() && follower.next > last && follower.sent_commit < self.commit;
        let waiting = |lead: &LeaderState| {
            let waiting = lead.followers.iter().filter(|(_, follower)| is_waiting(follower));
            waiting.map(|(member, _)| *member).collect::<Vec<_>>()
        };
        for member in waiting(lead) {
            self.send_entries(cx, member, false);
        }
    }
}
