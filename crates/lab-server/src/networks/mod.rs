//! External networks. Each network that the user joins becomes a live run.
//!
//! The lab has no built-in network types. Its caller supplies a [`Networks`] implementation, which turns an address and
//! a key into a network to listen to.

mod live_run;

use std::fmt;
use std::future::Future;
use std::pin::Pin;

use serde::{Deserialize, Deserializer};

use rumormill_experiment::Problems;

pub(crate) use live_run::join;
pub use live_run::{JoinError, NetworkSink};

/// Resolves a user's join request to an external network.
pub trait Networks: Send + Sync {
    /// Parses a network's address and key. Nothing connects until the lab [listens](Network::listen).
    ///
    /// # Errors
    /// Returns all validation errors, each with the name of the offending field.
    fn find(&self, request: &JoinRequest) -> Result<Box<dyn Network>, Problems>;
}

/// An external network that the lab can listen to.
pub trait Network: Send {
    /// Describes the network. The description is also stored in the recording, so it must not contain keys.
    fn about(&self) -> NetworkInfo;

    /// Listens to the network and sends its events to `sink`, until the future is dropped.
    fn listen(self: Box<Self>, sink: NetworkSink) -> ListenFuture;
}

/// The default size limit of a network's recording, in bytes.
pub const RECORDED_MAX: u64 = 1_000_000_000;

/// The user-visible description of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkInfo {
    /// The name that identifies this kind of network in URLs.
    pub name: &'static str,
    /// The display name of this kind of network.
    pub title: &'static str,
    /// Named details, such as the network's address.
    pub facts: Vec<(&'static str, String)>,
    /// The recording's size limit in bytes. A network may be watched indefinitely, so the oldest events are evicted.
    pub recorded_max: u64,
}

/// The task that listens to a network, on its own thread. It returns an error if listening fails, and `Ok` when the
/// network has no more events.
pub type ListenFuture = Pin<Box<dyn Future<Output = Result<(), String>>>>;

/// A user's request to join a network.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The network's address: a broker URL, which may contain a password, or the contact string that a running program
    /// prints.
    #[doc(alias = "address")]
    pub place: Secret,
    /// The snoop mode, which selects the debug event streams to listen to.
    #[serde(default)]
    #[doc(alias = "mode")]
    pub hears: SnoopMode,
    /// The network's key.
    pub key: Secret,
}

/// Which of the statecharts' debug event streams (snoop networks) to listen to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SnoopMode {
    /// The trace network: each transition, with its event, source state and target state.
    Trace,
    /// The spy network: every call of a state handler.
    Spy,
    /// Both networks, interleaved.
    #[default]
    Both,
}

/// A string that is redacted in debug output and error messages.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a string.
    #[must_use]
    pub const fn new(text: String) -> Self {
        Self(text)
    }

    /// Returns the secret string.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a secret")
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Discard serde's type error, which would leak the secret by quoting it.
        let text = Option::<String>::deserialize(deserializer).ok().flatten();
        text.map(Self).ok_or_else(|| serde::de::Error::custom("expected a string"))
    }
}
