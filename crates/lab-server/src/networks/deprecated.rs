//! Former names of public items, kept as deprecated aliases.

use super::{JoinRequest, ListenFuture, NetworkInfo, NetworkSink};

/// The former name of [`NetworkInfo`].
#[deprecated(note = "renamed to `NetworkInfo`")]
pub type About = NetworkInfo;

/// The former name of [`NetworkSink`].
#[deprecated(note = "renamed to `NetworkSink`")]
pub type Ear = NetworkSink;

/// The former name of [`ListenFuture`].
#[deprecated(note = "renamed to `ListenFuture`")]
pub type Hearing = ListenFuture;

/// The former name of [`super::SnoopMode`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use super::SnoopMode as Hears;

/// The former name of [`JoinRequest`].
#[deprecated(note = "renamed to `JoinRequest`")]
pub type Wanted = JoinRequest;
