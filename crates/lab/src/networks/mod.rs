//! External networks of programs: each network that the user joins becomes a live run.
//!
//! The lab knows no particular network. Its caller supplies a [`Networks`] implementation, which interprets an address
//! and a key and listens to that network.

mod deprecated;
mod follow;

use std::fmt;
use std::future::Future;
use std::pin::Pin;

use serde::{Deserialize, Deserializer};

use rumormill_experiment::Problems;

pub use deprecated::*;
pub(crate) use follow::join;
pub use follow::{JoinError, NetworkSink};

/// Resolves a user's join request to an external network.
pub trait Networks: Send + Sync {
    /// Reads where a network is, and with which key. Nothing begins before it is [heard](Network::hear).
    ///
    /// # Errors
    /// All that is wrong with it, each with its field.
    fn find(&self, wanted: &JoinRequest) -> Result<Box<dyn Network>, Problems>;
}

/// An external network that the lab can listen to.
pub trait Network: Send {
    /// Describes the network. The description is also stored in the recording, so it must not contain keys.
    fn about(&self) -> NetworkInfo;

    /// Listens to the network and sends its events to `sink`, until the future is dropped.
    #[doc(alias = "listen")]
    fn hear(self: Box<Self>, sink: NetworkSink) -> ListenFuture;
}

/// How large the recording of a network gets, in bytes, unless somebody wants it otherwise.
pub const RECORDED_MAX: u64 = 1_000_000_000;

/// The user-visible description of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkInfo {
    /// What such runs are called in addresses.
    pub name: &'static str,
    /// What they are called for a person.
    pub title: &'static str,
    /// Where it is and so on, name by name.
    pub facts: Vec<(&'static str, String)>,
    /// Bytes of the recording, at most: nobody knows how long a network will be looked at, and then the oldest part goes.
    pub recorded_max: u64,
}

/// The task that listens to a network, on its own thread. It returns an error if listening fails, and `Ok` when the
/// network has no more events.
pub type ListenFuture = Pin<Box<dyn Future<Output = Result<(), String>>>>;

/// A user's request to join a network.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The network's address: a broker URL, which may contain a password, or the contact that a program prints for
    /// others to join.
    #[doc(alias = "address")]
    pub place: Secret,
    /// The snoop mode: which networks to listen to.
    #[doc(alias = "mode")]
    #[serde(default)]
    pub hears: SnoopMode,
    /// Its key.
    pub key: Secret,
}

/// Which snoop networks of statecharts to listen to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SnoopMode {
    /// Which event led from which state to which.
    Trace,
    /// Everything that a state was asked.
    Spy,
    /// Both, mixed.
    #[default]
    Both,
}

/// What nobody is shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Keeps a text secret.
    #[must_use]
    pub const fn new(text: String) -> Self {
        Self(text)
    }

    /// The text, for whoever needs it.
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
        // What is no text is not shown in the error either.
        let text = Option::<String>::deserialize(deserializer).ok().flatten();
        text.map(Self).ok_or_else(|| serde::de::Error::custom("expected a string"))
    }
}
