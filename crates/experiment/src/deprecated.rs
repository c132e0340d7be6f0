//! Former names of public items, kept as deprecated aliases.

use crate::FaultDescription;

/// The former name of [`FaultDescription`].
#[deprecated(note = "renamed to `FaultDescription`")]
pub type FaultInWords = FaultDescription;
