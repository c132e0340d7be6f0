//! The former names of renamed items.

/// The former name of [`Supervisor`](crate::Supervisor).
#[deprecated(note = "renamed to `Supervisor`")]
pub type Keeper = crate::Supervisor;

/// The former name of [`SupervisorError`](crate::SupervisorError).
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::SupervisorError as KeepError;

/// The former name of [`LaunchSpec`](crate::LaunchSpec).
#[deprecated(note = "renamed to `LaunchSpec`")]
pub type Recipe = crate::LaunchSpec;

/// The former name of [`LogCallback`](crate::LogCallback).
#[deprecated(note = "renamed to `LogCallback`")]
pub type Tell = crate::LogCallback;
