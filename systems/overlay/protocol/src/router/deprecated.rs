//! Deprecated aliases that keep the former names of renamed items working.

/// Former name of [`LinkUtility`](crate::router::LinkUtility).
#[deprecated(note = "renamed to `LinkUtility`")]
pub type Worth = crate::router::LinkUtility;

/// Former name of [`WiringReport`](crate::router::WiringReport).
#[deprecated(note = "renamed to `WiringReport`")]
pub type Account = crate::router::WiringReport;
