//! Configuration shared by all peers of the flooding protocol.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{ParameterError, Parameters, Value};

/// The largest group size for which messages are signed and stored on disk by default.
const SMALL: u32 = 1_000;

/// Configuration shared by all members.
#[derive(Clone, Debug)]
pub struct Config {
    /// The number of messages that each peer creates. Index 0 is peer 1.
    pub shares: Arc<[u64]>,
    /// The total number of messages.
    pub total: u64,
    /// The maximum number of messages that any one peer creates.
    pub share_max: u32,
    /// Maximum number of neighbors to which a message is pushed on first receipt.
    pub fanout: usize,
    /// Whether authors sign their messages. Unsigned messages carry only an id, so that a million peers fit in memory.
    pub signed: bool,
    /// Whether messages are stored on disk.
    pub durable: bool,
    /// Whether each peer periodically runs anti-entropy with a random neighbor.
    pub anti_entropy: bool,
    /// The mean anti-entropy interval.
    pub sync_every: Duration,
    /// The interval at which a peer creates messages.
    pub create_every: Duration,
}

impl Config {
    /// Builds the configuration from `peers`, `messages` and these optional parameters: `fanout`, `signed`, `durable`
    /// (yes, no or auto), `anti_entropy`, `sync_every` and `create_every`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let peers = parameters.peers()?;
        let shares = parameters.per_peer("messages")?;
        if shares.len() != peers as usize {
            let why = format!("{} values for {peers} peers", shares.len());
            return Err(ParameterError::Range { name: "messages".into(), why });
        }
        let largest = shares.iter().copied().max().unwrap_or(0);
        let share_max = u32::try_from(largest).map_err(|_| ParameterError::Range {
            name: "messages".into(),
            why: format!("{largest} messages for one peer; the limit is {}", u32::MAX),
        })?;
        let sync_every = optional(parameters, "sync_every", Parameters::span)?.unwrap_or(Duration::from_secs(1));
        if sync_every.is_zero() {
            let why = "must be longer than 0".to_string();
            return Err(ParameterError::Range { name: "sync_every".into(), why });
        }
        Ok(Self {
            total: shares.iter().sum(),
            share_max,
            shares,
            fanout: optional(parameters, "fanout", Parameters::count)?.unwrap_or(10).max(1) as usize,
            signed: switch(parameters, "signed", peers <= SMALL)?,
            durable: switch(parameters, "durable", peers <= SMALL)?,
            anti_entropy: optional(parameters, "anti_entropy", Parameters::flag)?.unwrap_or(true),
            sync_every,
            create_every: optional(parameters, "create_every", Parameters::span)?.unwrap_or(Duration::from_millis(20)),
        })
    }

    /// Returns the number of messages that peer `peerid` creates.
    pub(super) fn share(&self, peerid: u32) -> u32 {
        let share = (peerid as usize).checked_sub(1).and_then(|index| self.shares.get(index));
        share.map_or(0, |&share| u32::try_from(share).unwrap_or(u32::MAX))
    }
}

fn optional<T>(
    parameters: &Parameters,
    name: &str,
    read: impl Fn(&Parameters, &str) -> Result<T, ParameterError>,
) -> Result<Option<T>, ParameterError> {
    if parameters.0.contains_key(name) { read(parameters, name).map(Some) } else { Ok(None) }
}

/// Parses `yes`, `no` or `auto`. Returns `otherwise` for `auto` or a missing parameter.
fn switch(parameters: &Parameters, name: &str, otherwise: bool) -> Result<bool, ParameterError> {
    match parameters.0.get(name) {
        None => Ok(otherwise),
        Some(Value::Flag(flag)) => Ok(*flag),
        Some(_) => match parameters.text(name)? {
            "auto" => Ok(otherwise),
            "yes" => Ok(true),
            "no" => Ok(false),
            other => {
                let why = format!("\"{other}\" is not auto, yes or no");
                Err(ParameterError::Range { name: name.into(), why })
            }
        },
    }
}
