//! Former names of public items, kept for compatibility.

use crate::{Command, READ_INDEX_MAX, Raft, ReplicatedLog, SnapshotMetadata, replicated_log};

/// Former name of [`READ_INDEX_MAX`].
#[deprecated(note = "renamed to `READ_INDEX_MAX`")]
pub const CONFIRMS_MAX: usize = READ_INDEX_MAX;

/// Former name of [`crate::InjectedBug`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::InjectedBug as Flaw;

/// Former name of [`ReplicatedLog`].
#[deprecated(note = "renamed to `ReplicatedLog`")]
pub type Journal = ReplicatedLog;

/// Former name of [`SnapshotMetadata`].
#[deprecated(note = "renamed to `SnapshotMetadata`")]
pub type Mark = SnapshotMetadata;

/// Former name of [`replicated_log`].
#[deprecated(note = "renamed to `replicated_log`")]
pub mod journal {
    pub use crate::replicated_log::*;

    /// Former name of [`ReplicatedLog`].
    #[deprecated(note = "renamed to `ReplicatedLog`")]
    pub type Journal = ReplicatedLog;

    /// Former name of [`StateMachine`].
    #[deprecated(note = "renamed to `StateMachine`")]
    pub type Kept = StateMachine;

    /// Former name of [`ClientEntry`].
    #[deprecated(note = "renamed to `ClientEntry`")]
    pub type Line = ClientEntry;

    /// Former name of [`AppliedEntries`].
    #[deprecated(note = "renamed to `AppliedEntries`")]
    pub type Written = AppliedEntries;
}

impl<C: Command> Raft<C> {
    /// Former name of [`Raft::snapshot_metadata_at`].
    #[deprecated(note = "renamed to `snapshot_metadata_at`")]
    #[must_use]
    pub fn mark_at(&self, index: u64) -> Option<SnapshotMetadata> {
        self.snapshot_metadata_at(index)
    }
}

impl ReplicatedLog {
    /// Former name of [`ReplicatedLog::state_machine`].
    #[deprecated(note = "renamed to `state_machine`")]
    #[must_use]
    pub fn kept(&self) -> &replicated_log::StateMachine {
        self.state_machine()
    }
}
