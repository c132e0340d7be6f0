//! Coverage for a guided search of Raft: state abstractions, and conditions that some run should reach.

use std::hash::Hash;

use rumormill_core::coverage::Coverage;

use super::{ClientEntry, ReplicatedLog};
use crate::{Raft, Role, State};

type Member = Raft<ClientEntry>;

pub(super) fn coverage() -> Vec<Coverage<ReplicatedLog>> {
    vec![
        Coverage::<ReplicatedLog>::pairs("elections", |me, other| elections(&me.raft, &other.raft)).after_changes(),
        Coverage::<ReplicatedLog>::pairs("logs", |me, other| logs(&me.raft, &other.raft)),
        Coverage::<ReplicatedLog>::pairs("members", |me, other| members(&me.raft, &other.raft)).after_changes(),
        any("a membership change is uncommitted", |raft| raft.log.last_change() > raft.commit.max(1)),
        any("a log is compacted", |raft| raft.compacted().index > 0),
    ]
}

/// Returns a coverage condition that is met once any member satisfies `holds`.
fn any(name: &'static str, holds: fn(&Member) -> bool) -> Coverage<ReplicatedLog> {
    Coverage::<ReplicatedLog>::sometimes(name, move |world| world.peers().any(|peer| holds(&peer.state.raft)))
        .after_changes()
}

/// Returns whether the member is the leader, and whether a leadership transfer started its election. The latter is
/// `None` unless the member is a candidate that has passed PreVote.
fn role(raft: &Member) -> (bool, Option<bool>) {
    let election = match &raft.state {
        State::Candidate(ballot) if !ballot.is_pre_vote => Some(ballot.is_transfer),
        _ => None,
    };
    (raft.role() == Role::Leader, election)
}

/// Abstracts two members' election state for coverage: roles, whose term is higher, and votes if the terms are equal.
fn elections(me: &Member, other: &Member) -> impl Hash + use<> {
    let votes = me.voted_for().map(|mine| other.voted_for().map(|theirs| mine == theirs));
    let order = other.term().cmp(&me.term());
    (role(me), role(other), order, order.is_eq().then_some((votes, me.leader.is_some())))
}

/// Summarizes two members' logs for coverage: how they differ, and whether `me` has committed a conflicting entry.
fn logs(me: &Member, other: &Member) -> impl Hash + use<> {
    let order_at = |index| me.term_at(index).zip(other.term_at(index)).map(|(mine, theirs)| mine.cmp(&theirs));
    let conflicts = |index: &u64| order_at(*index).is_some_and(std::cmp::Ordering::is_ne);
    let conflict = (1..=me.last_index().min(other.last_index())).rev().take_while(conflicts).last();
    let conflict =
        conflict.map(|index| (order_at(index), (index <= me.commit).then(|| me.term_at(me.commit) == Some(me.term()))));
    let ends = (me.log.last_term().cmp(&other.log.last_term()), me.last_index().cmp(&other.last_index()));
    (role(me).0, role(other).0, conflict, ends, me.log.last_term() == me.term())
}

/// Summarizes two members' configurations for coverage: how they differ, and whether each is committed.
fn members(me: &Member, other: &Member) -> impl Hash + use<> {
    let lacks =
        |one: &Member, other: &Member| other.members().iter().filter(|it| !one.members().contains(it)).count().min(2);
    let is_changing = |raft: &Member| raft.log.last_change() > raft.commit;
    let is_relevant = me.members() != other.members() && !me.members().is_empty() && !other.members().is_empty();
    is_relevant
        .then(|| (role(me).0, role(other).0, lacks(me, other), lacks(other, me), is_changing(me), is_changing(other)))
}
