//! The former name of [`capability`](crate::capability).

// A re-export, because a type alias would break `use PassError::Malformed`.
#[doc(hidden)]
pub use crate::capability::CapabilityError as PassError;
use crate::capability::{CapabilityChain, MAX_CHAIN_BYTES};
pub use crate::capability::{Granted, Invitation, MAX_GRANTS, Right};

/// The former name of [`CapabilityChain`].
#[deprecated(note = "renamed to `CapabilityChain`")]
pub type Pass = CapabilityChain;

/// The former name of [`MAX_CHAIN_BYTES`].
#[deprecated(note = "renamed to `MAX_CHAIN_BYTES`")]
pub const MAX_PASS_BYTES: usize = MAX_CHAIN_BYTES;
