//! Names the strikes and signals of a search of servers, so that each can be measured against a search without it.

use std::str::FromStr;

use serde::de::IntoDeserializer;
use serde::de::value::Error;
use serde::{Deserialize, Serialize};

/// A kind of strike, or a signal that guides a search. docs/reference/sites.md describes them.
///
/// Some name what a search now composes of other faults. They are accepted, but leaving them out changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tactic {
    /// A host goes down, or is cut off, at a site.
    Crash,
    /// A host freezes at a site.
    Pause,
    /// One sync takes long.
    StalledSync,
    /// A thread stalls after a system call.
    StallAtCall,
    /// A thread stalls before a function.
    StallAtFunction,
    /// A thread is late after each call.
    SlowThread,
    /// One sync fails.
    FailedSync,
    /// A disk is full.
    FullDisk,
    /// A file is damaged.
    Damage,
    /// Has no effect.
    HungSync,
    /// Has no effect.
    Outage,
    /// Branches strike at the sites that runs have passed.
    CrashPoints,
    /// Branches begin at rare lines of output.
    LogTemplates,
    /// Has no effect.
    LatePoints,
    /// Has no effect.
    LonePause,
    /// Has no effect.
    LoneOutage,
    /// Has no effect.
    LoneDamage,
    /// Has no effect.
    LoneBridge,
    /// Has no effect.
    HastySend,
}

/// A set of tactics. Its text is their names, with commas between them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tactics(u32);

impl Tactics {
    /// Adds one.
    pub const fn insert(&mut self, tactic: Tactic) {
        self.0 |= 1 << tactic as u32;
    }

    /// Whether it has none.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether it has this one.
    #[must_use]
    pub const fn contains(self, tactic: Tactic) -> bool {
        self.0 & 1 << tactic as u32 != 0
    }
}

impl FromStr for Tactics {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let mut names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
        names.try_fold(Self::default(), |set, name| {
            Tactic::deserialize(name.into_deserializer()).map(|tactic| Self(set.0 | 1 << tactic as u32))
        })
    }
}
