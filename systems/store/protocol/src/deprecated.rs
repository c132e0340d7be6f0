//! Former names of public items, kept for compatibility.

use std::time::Duration;

use crate::{
    Application, BarrierId, BarrierResult, ClientCall, ClientMigration, Entry, ExecutionHistory, FrontEnd,
    HlcTimestamp, RetiredIncarnation, Slot, SnapshotChunk, SnapshotMetadata, consensus_config,
};

#[doc(hidden)]
pub use crate::Workload as Exercise;

/// Former name of [`ClientCall`].
#[deprecated(note = "renamed to `ClientCall`")]
pub type Ask<A> = ClientCall<A>;

/// Former name of [`crate::LogCommand`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::LogCommand as Decree;

/// Former name of [`RetiredIncarnation`].
#[deprecated(note = "renamed to `RetiredIncarnation`")]
pub type Ended = RetiredIncarnation;

/// Former name of [`crate::AdminCommand`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::AdminCommand as Errand;

/// Former name of [`crate::InjectedBug`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::InjectedBug as Flaw;

/// Former name of [`BarrierResult`].
#[deprecated(note = "renamed to `BarrierResult`")]
pub type Minutes<A> = BarrierResult<A>;

/// Former name of [`SnapshotChunk`].
#[deprecated(note = "renamed to `SnapshotChunk`")]
pub type Piece<A> = SnapshotChunk<A>;

/// Former name of [`ClientMigration`].
#[deprecated(note = "renamed to `ClientMigration`")]
pub type Roam = ClientMigration;

/// Former name of [`BarrierId`].
#[deprecated(note = "renamed to `BarrierId`")]
pub type Round = BarrierId;

/// Former name of [`SnapshotMetadata`].
#[deprecated(note = "renamed to `SnapshotMetadata`")]
pub type Seal = SnapshotMetadata;

/// Former name of [`HlcTimestamp`].
#[deprecated(note = "renamed to `HlcTimestamp`")]
pub type Stamp = HlcTimestamp;

/// Former name of [`ExecutionHistory`].
#[deprecated(note = "renamed to `ExecutionHistory`")]
pub type Trail = ExecutionHistory;

/// Former name of [`consensus_config`].
#[deprecated(note = "renamed to `consensus_config`")]
#[must_use]
pub fn council(timeout: Duration) -> rumormill_raft_protocol::Config {
    consensus_config(timeout)
}

impl Slot {
    /// Former name of [`Slot::RETIRED`].
    #[deprecated(note = "renamed to `RETIRED`")]
    pub const ENDED: Self = Self::RETIRED;
}

impl<A: Application> FrontEnd<A> {
    /// Former name of [`FrontEnd::history`].
    #[deprecated(note = "renamed to `history`")]
    #[must_use]
    pub fn journal(&self) -> &[Entry<A>] {
        self.history()
    }
}
