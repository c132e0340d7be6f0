//! Former names of public items, kept as deprecated aliases.

use crate::{EventPosition, LinkLatency};

/// The former name of [`EventPosition`].
#[deprecated(note = "renamed to `EventPosition`")]
pub type Place = EventPosition;

/// The former name of [`LinkLatency`].
#[deprecated(note = "renamed to `LinkLatency`")]
pub type Took = LinkLatency;
