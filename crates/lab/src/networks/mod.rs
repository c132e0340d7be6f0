//! Networks of programs elsewhere that somebody wants to look at: each that is joined becomes a live run.
//!
//! The lab itself knows of no such network. Whoever starts it hands over a [`Networks`], which understands where one is and with
//! which key, and hears it.

mod follow;

use std::fmt;
use std::future::Future;
use std::pin::Pin;

use serde::{Deserialize, Deserializer};

use rumormill_experiment::Problems;

pub(crate) use follow::join;
pub use follow::{Ear, JoinError};

/// Finds networks by what a person says of them.
pub trait Networks: Send + Sync {
    /// Reads where a network is, and with which key. Nothing begins before it is [heard](Network::hear).
    ///
    /// # Errors
    /// All that is wrong with it, each with its field.
    fn find(&self, wanted: &Wanted) -> Result<Box<dyn Network>, Problems>;
}

/// A network that can be heard.
pub trait Network: Send {
    /// What a person sees of it, also who has only the recording. No key is in it.
    fn about(&self) -> About;

    /// Tells all that it hears, until it is dropped.
    fn hear(self: Box<Self>, ear: Ear) -> Hearing;
}

/// How large the recording of a network gets, in bytes, unless somebody wants it otherwise.
pub const RECORDED_MAX: u64 = 1_000_000_000;

/// What a person sees of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct About {
    /// What such runs are called in addresses.
    pub name: &'static str,
    /// What they are called for a person.
    pub title: &'static str,
    /// Where it is and so on, name by name.
    pub facts: Vec<(&'static str, String)>,
    /// Bytes of the recording, at most: nobody knows how long a network will be looked at, and then the oldest part goes.
    pub recorded_max: u64,
}

/// What hears a network, on a thread of its own. It ends when the network cannot be heard, which it says, or when there is no more.
pub type Hearing = Pin<Box<dyn Future<Output = Result<(), String>>>>;

/// A network that a person wants to look at.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wanted {
    /// Where it is: a broker's address, which may have a password in it, or what a program says for others to join by.
    pub place: Secret,
    /// What to hear there.
    #[serde(default)]
    pub hears: Hears,
    /// Its key.
    pub key: Secret,
}

/// What to hear of statecharts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Hears {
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
        text.map(Self).ok_or_else(|| serde::de::Error::custom("expected a text"))
    }
}
