//! Expiry options and conditions for `SET` and `EXPIRE`.

use serde::{Deserialize, Serialize};

use crate::apps::Bytes;

/// When a key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deadline {
    /// This many milliseconds after the update's timestamp.
    After(i64),
    /// At this Unix time in milliseconds.
    At(i64),
}

impl Deadline {
    /// Converts the deadline to a Unix time in milliseconds. `now` is the update's time in nanoseconds.
    pub(super) fn resolve(self, now: u64) -> u64 {
        match self {
            Self::After(span) => (now / super::expiry::MILLISECOND).saturating_add_signed(span),
            Self::At(time) => time.try_into().unwrap_or(0),
        }
    }
}

/// `SET` with options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Put {
    /// The key.
    pub key: Bytes,
    /// The string.
    pub value: Bytes,
    /// When the key expires (EX, PX, EXAT, PXAT).
    pub deadline: Option<Deadline>,
    /// Keep the key's deadline, unless a new one is given (KEEPTTL).
    pub keep_deadline: bool,
    /// Write only if the key exists (XX), or only if it does not (NX).
    pub if_exists: Option<bool>,
    /// Return the previous string, and fail if the key holds another type (GET).
    pub get: bool,
}

impl Put {
    /// Creates a `SET` without options.
    #[must_use]
    pub fn new(key: Bytes, value: Bytes) -> Self {
        Self { key, value, deadline: None, keep_deadline: false, if_exists: None, get: false }
    }

    /// Returns whether the write's effect depends on the key's previous state.
    #[must_use]
    pub fn is_conditional(&self) -> bool {
        self.keep_deadline || self.if_exists.is_some() || self.get
    }
}

/// The conditions of `EXPIRE`. By default, it is unconditional.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpireIf {
    /// Only if the key has a deadline (XX), or only if it has none (NX).
    pub has_deadline: Option<bool>,
    /// Only if the new deadline is later (GT) or earlier (LT) than the current one. A missing one counts as infinite.
    pub is_later: Option<bool>,
}

impl ExpireIf {
    pub(super) fn holds(self, old: Option<u64>, new: u64) -> bool {
        let old_or_never = old.unwrap_or(u64::MAX);
        self.has_deadline.is_none_or(|wanted| wanted == old.is_some())
            && self.is_later.is_none_or(|later| if later { new > old_or_never } else { new < old_or_never })
    }
}
