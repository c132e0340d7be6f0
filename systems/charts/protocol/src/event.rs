//! Events: a signal name and a payload.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// Something that happened: a signal's name, and what comes with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event<P = ()> {
    /// The signal.
    pub signal: Cow<'static, str>,
    /// What comes with it.
    pub payload: P,
}

impl<P> Event<P> {
    /// A signal with something that comes with it.
    pub fn new(signal: impl Into<Cow<'static, str>>, payload: P) -> Self {
        Self { signal: signal.into(), payload }
    }
}

impl<P: Default> From<&'static str> for Event<P> {
    fn from(signal: &'static str) -> Self {
        Self::new(signal, P::default())
    }
}
