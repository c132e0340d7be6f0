//! Events: a signal name and a payload.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// An event: a signal and its payload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event<P = ()> {
    /// The signal's name.
    pub signal: Cow<'static, str>,
    /// The payload.
    pub payload: P,
}

impl<P> Event<P> {
    /// Creates an event.
    pub fn new(signal: impl Into<Cow<'static, str>>, payload: P) -> Self {
        Self { signal: signal.into(), payload }
    }
}

impl<P: Default> From<&'static str> for Event<P> {
    fn from(signal: &'static str) -> Self {
        Self::new(signal, P::default())
    }
}
