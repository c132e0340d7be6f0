//! Protection against a disk that was rolled back, for example restored from a copy.
//!
//! A rolled-back member may have forgotten a vote or acknowledged entries, and cannot detect this locally. After
//! [`Raft::guard_against_rollback`] it first asks all other members for their term and last entry, as in the recovery
//! protocol of Viewstamped Replication (Liskov and Cowling 2012, section 4.3). It then votes only in later terms, and
//! only for a log at least as up to date as all of theirs. This works even if every member was rolled back.
//!
//! An unresponsive member forces a choice between safety and availability. The guard waits [`WAIT_TIMEOUTS`] election
//! timeouts, long enough for a deposed leader to step down, and then trusts the disk unless a rollback was reported.
//! After a reported rollback, the member resumes storing entries but does not vote until all members have responded.

use std::collections::BTreeSet;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::message::{Body, Command, Member};
use super::{Indication, Raft, State};

/// How long a restarted member waits for responses from all other members, in election timeouts.
const WAIT_TIMEOUTS: u32 = 3;

/// The disk key of a marker that is written when a rollback is reported, and deleted once the log has caught up.
const ROLLED_BACK: &[u8] = b"rolled back";

/// The state of the rollback recovery protocol, which runs after each start.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Guard {
    /// The deadline for responses to the probes.
    until: Instant,
    is_rolled_back: bool,
    /// The peers that have responded to a probe, or `None` once probing has ended.
    answered: Option<BTreeSet<PeerId>>,
    /// The highest term in any response.
    term: u64,
    /// The most up-to-date last entry in any response, as (term, index).
    last: (u64, u64),
}

impl<C: Command> Raft<C> {
    /// Protects this member against a rollback of its disk. Every member must call this right after every start. A
    /// restart while another member is down then delays this member by about three election timeouts. If the runtime
    /// [reports a rollback](Context::is_rolled_back), this member does not vote until every other one has answered.
    pub fn guard_against_rollback(&mut self, cx: &mut Context<'_, Self>) {
        self.readmits = true;
        // A new incarnation has no votes or acknowledgments that it could have forgotten.
        if self.log.last_index() == 0 {
            return;
        }
        let is_rolled_back = cx.is_rolled_back() || cx.stored(ROLLED_BACK).is_some();
        if is_rolled_back {
            cx.persist(ROLLED_BACK, &[]);
        }
        let until = cx.now + cx.config.timeout * WAIT_TIMEOUTS;
        self.guard = Some(Guard { until, is_rolled_back, answered: Some(BTreeSet::new()), term: 0, last: (0, 0) });
        self.advance_guard(cx);
        self.probe(cx);
    }

    /// Probes the members that have not responded. A probe is a PreVote with the leadership transfer flag, a
    /// combination that no candidate sends.
    pub(super) fn probe(&self, cx: &mut Context<'_, Self>) {
        for peer in self.unanswered(cx.me) {
            self.report_log(cx, peer, true);
        }
    }

    fn report_log(&self, cx: &mut Context<'_, Self>, to: PeerId, is_probe: bool) {
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        self.send(cx, to, Body::RequestVote { is_pre_vote: true, is_transfer: is_probe, last_index, last_term });
    }

    fn unanswered(&self, me: PeerId) -> Vec<PeerId> {
        let Some(answered) = self.guard.as_ref().and_then(|guard| guard.answered.as_ref()) else { return Vec::new() };
        let peers = self.log.members().iter().map(|member| member.peer);
        peers.filter(|peer| *peer != me && !answered.contains(peer)).collect()
    }

    /// Passes a message through the rollback guard. Returns whether its regular handler should run.
    pub(super) fn passes_guard(&mut self, cx: &mut Context<'_, Self>, from: PeerId, term: u64, body: &Body<C>) -> bool {
        if let &Body::RequestVote { is_pre_vote, is_transfer, last_index, last_term } = body {
            if let Some(guard) = &mut self.guard
                && let Some(answered) = &mut guard.answered
                && self.log.members().iter().any(|member| member.peer == from)
            {
                answered.insert(from);
                (guard.term, guard.last) = (guard.term.max(term), guard.last.max((last_term, last_index)));
            }
            if is_pre_vote && is_transfer {
                self.report_log(cx, from, false);
                self.advance_guard(cx);
                return false;
            }
        }
        self.advance_guard(cx);
        self.guard.as_ref().is_none_or(|guard| guard.answered.is_none() || cx.now >= guard.until)
    }

    /// Whether the rollback guard allows voting for a candidate whose last log entry is `last`, as (term, index).
    pub(super) fn may_elect(&self, last: (u64, u64)) -> bool {
        self.guard.as_ref().is_none_or(|guard| guard.answered.is_none() && last >= guard.last)
    }

    /// Ends probing once all members respond or the wait times out, and removes the guard once the log has caught up.
    pub(super) fn advance_guard(&mut self, cx: &mut Context<'_, Self>) {
        if self.guard.is_none() {
            return;
        }
        let silent = self.unanswered(cx.me);
        let Some(guard) = &mut self.guard else { return };
        let gives_up = cx.now >= guard.until && !guard.is_rolled_back;
        if guard.answered.is_some() && (silent.is_empty() || gives_up) {
            guard.answered = None;
            let mut term = guard.term.max(self.vote.term);
            if !silent.is_empty() {
                // An unresponsive member may have seen later terms. Skip far ahead, to avoid two leaders in one term.
                term = term.saturating_add(1_000 + cx.rng.below(1_000));
                guard.until = cx.now + cx.config.timeout * WAIT_TIMEOUTS;
            }
            // This member may already have voted in `term`, so record a vote for itself to rule out a second one.
            if term > self.vote.term || self.vote.candidate.is_none() {
                let is_new = term > self.vote.term;
                self.begin_term(cx, term, Some(self.me(cx.me)));
                if is_new {
                    self.follow(cx, None);
                }
            }
            return self.advance_guard(cx);
        }
        let has_caught_up = (self.log.last_term(), self.log.last_index()) >= guard.last;
        if guard.answered.is_none() && (has_caught_up || gives_up) {
            if guard.is_rolled_back {
                cx.forget(ROLLED_BACK);
            }
            self.guard = None;
        }
    }

    /// Repeats the probes at each election timeout, and warns if a rolled-back member is still waiting for responses.
    pub(super) fn guard_tick(&mut self, cx: &mut Context<'_, Self>) {
        self.advance_guard(cx);
        self.probe(cx);
        let silent = self.unanswered(cx.me);
        let is_overdue = |guard: &Guard| cx.now >= guard.until && cx.now.since(guard.until) < cx.config.timeout * 2;
        if !silent.is_empty() && self.guard.as_ref().is_some_and(is_overdue) {
            cx.warn(format_args!("this member's disk was rolled back, so it does not vote until {silent:?} respond"));
        }
    }

    /// At the leader, treats a message from a replaced incarnation as a join request. A disk rollback can revive such
    /// an incarnation, which still considers itself a member and so never asks to join.
    pub(super) fn readmit(&self, cx: &mut Context<'_, Self>, sender: Member) {
        let State::Leader(lead) = &self.state else { return };
        let is_replaced = self.log.members().iter().any(|member| member.peer == sender.peer && *member != sender);
        if self.readmits && is_replaced && lead.candidate.is_none() {
            cx.indicate(Indication::Knocks { member: sender });
        }
    }
}
