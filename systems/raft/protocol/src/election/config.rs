//! The configuration that all voters share.

use std::time::Duration;

use rumormill_core::{ParameterError, Parameters};

/// Number of heartbeats per minimum election timeout, chosen so that losing one or two does not trigger an election.
const HEARTBEATS_PER_TIMEOUT: u32 = 4;

/// The configuration that all voters share.
#[derive(Clone, Debug)]
pub struct Config {
    /// Number of voters. A leader needs the votes of more than half of them.
    pub peers: u32,
    /// Minimum election timeout; each timeout is random, between this value and twice this value.
    pub timeout: Duration,
    /// Heartbeat interval.
    pub heartbeat_interval: Duration,
    /// How long a peer must follow the same leader before it reports that it is done.
    pub settle: Duration,
}

impl Config {
    /// Reads `peers` and the optional parameters `timeout` and `settle`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let span = |name: &str, default: Duration| match parameters.0.contains_key(name) {
            true => parameters.span(name),
            false => Ok(default),
        };
        let timeout = span("timeout", Duration::from_millis(300))?;
        if timeout < Duration::from_millis(1) {
            return Err(ParameterError::Range { name: "timeout".into(), why: "must be at least 1ms".into() });
        }
        Ok(Self {
            peers: parameters.peers()?,
            timeout,
            heartbeat_interval: timeout / HEARTBEATS_PER_TIMEOUT,
            settle: span("settle", Duration::from_secs(3))?,
        })
    }
}
