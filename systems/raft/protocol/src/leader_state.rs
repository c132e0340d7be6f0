//! The leader's volatile state: follower progress, heartbeat rounds and pending requests.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::Instant;
use serde::Serialize;

use super::message::Member;
use super::progress::Progress;

/// Maximum number of heartbeat rounds whose start time is kept. Older ones are dropped.
const ROUNDS_MAX: usize = 256;

#[derive(Clone, Debug, Serialize)]
pub(super) struct LeaderState {
    /// When this leader was elected.
    pub since: Instant,
    /// The start time of the last heartbeat round that a quorum has acknowledged.
    pub heard_at: Option<Instant>,
    /// The index of this leader's no-op entry. Committing it commits all entries of earlier terms.
    pub first: u64,
    /// The replication targets: the other members, members being removed, and the joining member.
    pub followers: BTreeMap<Member, Progress>,
    /// The peer that is catching up before it is added.
    pub candidate: Option<JoiningMember>,
    /// Whether this leader has sent TimeoutNow. The target may then be elected at any time, which voids the lease.
    pub handed_over: bool,
    /// The target of a pending leadership transfer, until the target has caught up.
    #[serde(rename = "hand_to")]
    pub transfer_target: Option<Member>,
    /// Pending ReadIndex requests, as (request ID, round that a quorum must acknowledge).
    #[serde(rename = "confirms")]
    pub pending_reads: VecDeque<(u64, u64)>,
    round: u64,
    /// The start times of heartbeat rounds, as (round, time), from the last quorum-acknowledged round onwards.
    rounds: VecDeque<(u64, Instant)>,
}

/// A peer that is catching up in order to become a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct JoiningMember {
    pub member: Member,
    /// When the addition was requested.
    pub since: Instant,
}

impl LeaderState {
    pub fn new(first: u64, now: Instant) -> Self {
        Self {
            since: now,
            heard_at: None,
            first,
            followers: BTreeMap::new(),
            candidate: None,
            handed_over: false,
            transfer_target: None,
            pending_reads: VecDeque::new(),
            round: 0,
            rounds: VecDeque::new(),
        }
    }

    pub fn round(&self) -> u64 {
        self.round
    }

    /// Starts a heartbeat round. All later messages carry its number.
    pub fn begin_round(&mut self, now: Instant) {
        self.round += 1;
        if self.rounds.len() == ROUNDS_MAX {
            self.rounds.pop_front();
        }
        self.rounds.push_back((self.round, now));
    }

    /// Returns the last heartbeat round acknowledged by a quorum of `members`. The leader, `me`, always counts.
    pub fn majority_round(&self, me: Member, members: &[Member]) -> u64 {
        let record_ack = members.iter().map(|member| match self.followers.get(member) {
            _ if *member == me => self.round,
            Some(follower) => follower.round,
            None => 0,
        });
        majority(record_ack.collect())
    }

    /// Records that a quorum has acknowledged this round, and drops earlier rounds.
    pub fn record_ack(&mut self, round: u64) {
        debug_assert!(round <= self.round, "only a round that has begun extends the lease");
        while self.rounds.get(1).is_some_and(|&(next, _)| next <= round) {
            self.rounds.pop_front();
        }
        if let Some(at) = self.rounds.front().filter(|(first, _)| *first <= round).map(|(_, at)| *at) {
            self.heard_at = Some(at);
        }
    }
}

/// Returns the highest `n` such that a majority of `numbers` is at least `n`, or 0 if `numbers` is empty.
pub(super) fn majority(mut numbers: Vec<u64>) -> u64 {
    numbers.sort_unstable_by(|left, right| right.cmp(left));
    numbers.get(numbers.len() / 2).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    #[test]
    fn majority_returns_the_lower_median() {
        assert_eq!([majority(vec![]), majority(vec![7]), majority(vec![7, 3])], [0, 7, 3]);
        assert_eq!([majority(vec![1, 9, 5]), majority(vec![9, 9, 1, 1]), majority(vec![9, 1, 9, 1, 9])], [5, 1, 9]);
    }

    #[test]
    fn lease_starts_at_the_latest_quorum_acknowledged_round() {
        let member = |peer| Member { peer: PeerId(peer), incarnation: 0 };
        let at = |millis: u64| Instant::from_nanos(millis * 1_000_000);
        let members = [1, 2, 3].map(member);
        let mut lead = LeaderState::new(1, at(0));
        for peer in [2, 3] {
            lead.followers.insert(member(peer), Progress::new(0, at(0)));
        }
        let record_response = |lead: &mut LeaderState, peer, answers| {
            lead.followers.get_mut(&member(peer)).unwrap().record_response(answers, at(0));
            let round = lead.majority_round(member(1), &members);
            lead.record_ack(round);
            (round, lead.heard_at)
        };
        assert_eq!(record_response(&mut lead, 3, 0), (0, None));
        (1..=3).for_each(|round| lead.begin_round(at(round * 10)));
        assert_eq!(record_response(&mut lead, 3, 2), (2, Some(at(20))));
        assert_eq!(record_response(&mut lead, 3, 1), (2, Some(at(20))), "a late response does not move the round back");
        assert_eq!(
            lead.majority_round(member(9), &members),
            0,
            "a leader outside the configuration does not count itself"
        );
        (4..2_000).for_each(|round| lead.begin_round(at(round * 10)));
        assert!(lead.rounds.len() <= ROUNDS_MAX);
        assert_eq!(record_response(&mut lead, 2, 1_998), (1_998, Some(at(19_980))));
    }
}
