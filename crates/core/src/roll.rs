//! The former name of [`membership`](crate::membership).

use crate::membership::{EventRecord, MembershipTable};
// A type alias would break `use Standing::Alive`.
#[doc(hidden)]
pub use crate::membership::MemberState as Standing;
pub use crate::membership::{Event, Gone, Member, Rules};

/// The former name of [`MembershipTable`].
#[deprecated(note = "renamed to `MembershipTable`")]
pub type Roll<N, T = ()> = MembershipTable<N, T>;

/// The former name of [`EventRecord`].
#[deprecated(note = "renamed to `EventRecord`")]
pub type Happened = EventRecord;
