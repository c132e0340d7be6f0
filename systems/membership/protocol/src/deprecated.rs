//! Deprecated aliases that keep the former names of renamed items working.

use rumormill_core::PeerId;

use crate::{MemberState, Membership};

/// Former name of [`MemberState`].
#[deprecated(note = "renamed to `MemberState`")]
pub type Standing = crate::MemberState;

/// Former name of [`MembershipUpdate`](crate::MembershipUpdate).
#[deprecated(note = "renamed to `MembershipUpdate`")]
pub type Rumor = crate::MembershipUpdate;

impl Membership {
    /// Former name of [`member_state`](Self::member_state).
    #[deprecated(note = "renamed to `member_state`")]
    #[must_use]
    pub fn standing(&self, peer: PeerId) -> Option<MemberState> {
        self.member_state(peer)
    }
}
