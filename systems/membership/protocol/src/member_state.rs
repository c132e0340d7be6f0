//! A member's state (status and incarnation number), and the precedence between conflicting states.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A member's status in one incarnation. Within an incarnation, later variants override earlier ones (SWIM, section
/// 4.2), so only the member itself can refute a suspicion, by raising its incarnation number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Status {
    /// The member responds.
    Alive,
    /// The member did not respond to a probe, but can still refute the suspicion.
    Suspect,
    /// The member did not refute a suspicion in time.
    Failed,
    /// The member announced that it left.
    Left,
}

impl Status {
    /// Returns whether the member is alive or suspect, and so is still probed and sent updates.
    #[must_use]
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Alive | Self::Suspect)
    }

    /// Returns the status in lowercase.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Failed => "failed",
            Self::Left => "left",
        }
    }
}

/// A member's status and the incarnation number that it applies to.
///
/// States are ordered by incarnation, then by status, and the greater one wins. Members that received the same updates
/// therefore agree, regardless of order and duplicates.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberState {
    /// The incarnation number, which a member raises at each start and to refute a suspicion.
    pub incarnation: u32,
    /// The status in that incarnation.
    pub status: Status,
}

impl MemberState {
    /// Returns the state of a member that is alive in this incarnation.
    #[must_use]
    pub const fn alive(incarnation: u32) -> Self {
        Self { incarnation, status: Status::Alive }
    }

    /// Returns the state that takes precedence. This is a lattice join.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        self.max(other)
    }
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.status.name(), self.incarnation)
    }
}

impl fmt::Debug for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_state() -> impl Strategy<Value = MemberState> {
        let status = prop_oneof![Just(Status::Alive), Just(Status::Suspect), Just(Status::Failed), Just(Status::Left)];
        (0_u32..4, status).prop_map(|(incarnation, status)| MemberState { incarnation, status })
    }

    proptest! {
        #[test]
        fn merging_is_a_lattice_join(one in any_state(), two in any_state(), three in any_state()) {
            prop_assert_eq!(one.merge(one), one);
            prop_assert_eq!(one.merge(two), two.merge(one));
            prop_assert_eq!(one.merge(two).merge(three), one.merge(two.merge(three)));
            prop_assert!(one.merge(two) >= one);
        }
    }

    /// Checks the override rules of SWIM (section 4.2). Unlike in the paper, a failure applies to only one incarnation,
    /// so that the member can rejoin.
    #[test]
    fn member_states_follow_swim_precedence() {
        let of = |incarnation, status| MemberState { incarnation, status };
        let beats = |winner: MemberState, loser: MemberState| winner != loser && winner.merge(loser) == winner;
        for incarnation in 1..4 {
            assert!(beats(of(incarnation, Status::Alive), of(incarnation - 1, Status::Suspect)));
            assert!(beats(of(incarnation, Status::Alive), of(incarnation - 1, Status::Alive)));
            assert!(beats(of(incarnation, Status::Suspect), of(incarnation, Status::Alive)));
            assert!(beats(of(incarnation, Status::Suspect), of(incarnation - 1, Status::Suspect)));
            assert!(beats(of(incarnation, Status::Failed), of(incarnation, Status::Suspect)));
            assert!(beats(of(incarnation, Status::Failed), of(incarnation, Status::Alive)));
            assert!(beats(of(incarnation, Status::Left), of(incarnation, Status::Failed)));
            assert!(beats(of(incarnation, Status::Alive), of(incarnation - 1, Status::Left)));
        }
    }
}
