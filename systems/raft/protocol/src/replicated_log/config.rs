//! The configuration that all peers of the replicated log share.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::parameters::declared_name;
use rumormill_core::{ParameterError, Parameters};

use crate::{self as raft, InjectedBug, MEMBERS_MAX};

/// The lower limit of `batch_bytes` fits one entry. The upper limit leaves room for the rest of the message.
const BATCH_MIN: usize = 6;
const BATCH_MAX: usize = 60_000;

/// The configuration that all peers of the replicated log share.
#[derive(Clone, Debug)]
pub struct Config {
    /// Raft's configuration.
    pub raft: raft::Config,
    /// Number of initial members, which are the lowest-numbered peers. The others join later.
    pub founders: u32,
    /// Number of entries that each peer creates. Index 0 is peer 1.
    pub shares: Arc<[u64]>,
    /// Total number of entries.
    pub total: u64,
    /// Interval at which each peer creates entries.
    pub create_every: Duration,
    /// Number of entries between compactions. Each compaction also retains this many entries for lagging followers.
    pub compact_every: u64,
}

impl Config {
    /// Reads `peers`, `entries` and the optional parameters `bootstrap_peers` (0 for all), `timeout`, `create_every`,
    /// `compact_every`, `batch_bytes` and `bug`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let range = |name: &str, why: String| ParameterError::Range { name: name.into(), why };
        let peers = parameters.peers()?;
        let entries = declared_name(parameters, "entries");
        let shares = parameters.per_peer(entries)?;
        if shares.len() != peers as usize {
            return Err(range(entries, format!("{} values for {peers} peers", shares.len())));
        }
        if let Some(many) = shares.iter().find(|&&share| share > u64::from(u32::MAX)) {
            return Err(range(entries, format!("{many} entries for one peer; the limit is {}", u32::MAX)));
        }
        let bootstrap_peers = declared_name(parameters, "bootstrap_peers");
        let founders = match optional(parameters, bootstrap_peers, Parameters::count)?.unwrap_or(0) {
            0 => u64::from(peers),
            founders => founders,
        };
        if founders > u64::from(peers) || peers as usize > MEMBERS_MAX {
            return Err(range(
                bootstrap_peers,
                format!("{founders} of {peers} peers; at most {MEMBERS_MAX} can be members"),
            ));
        }
        let batch_bytes = optional(parameters, "batch_bytes", Parameters::count)?;
        let batch_bytes = match batch_bytes.map(usize::try_from) {
            None => raft::Config::default().batch_bytes,
            Some(Ok(bytes)) if (BATCH_MIN..=BATCH_MAX).contains(&bytes) => bytes,
            Some(_) => return Err(range("batch_bytes", format!("must be between {BATCH_MIN} and {BATCH_MAX}"))),
        };
        let timeout = optional(parameters, "timeout", Parameters::span)?.unwrap_or(Duration::from_millis(300));
        if timeout < Duration::from_millis(1) {
            return Err(range("timeout", "must be at least 1ms".into()));
        }
        Ok(Self {
            raft: raft::Config { batch_bytes, flaw: injected_bug(parameters)?, ..raft::Config::new(timeout) },
            founders: founders as u32,
            total: shares.iter().sum(),
            shares,
            create_every: optional(parameters, "create_every", Parameters::span)?.unwrap_or(Duration::from_millis(50)),
            compact_every: optional(parameters, "compact_every", Parameters::count)?.unwrap_or(50).max(1),
        })
    }

    /// Returns the number of entries that peer `peerid` creates.
    pub(super) fn share(&self, peerid: u32) -> u32 {
        let share = (peerid as usize).checked_sub(1).and_then(|position| self.shares.get(position));
        share.map_or(0, |&share| u32::try_from(share).unwrap_or(u32::MAX))
    }
}

fn injected_bug(parameters: &Parameters) -> Result<Option<InjectedBug>, ParameterError> {
    let parameter = declared_name(parameters, "bug");
    let name = optional(parameters, parameter, |parameters, name| parameters.text(name).map(str::to_owned))?;
    let Some(name) = name.filter(|name| name != "none") else { return Ok(None) };
    InjectedBug::ALL.into_iter().find(|(_, known)| *known == name).map(|(bug, _)| Some(bug)).ok_or_else(|| {
        let why = format!("\"{name}\" is not one of: none, {}", InjectedBug::ALL.map(|(_, name)| name).join(", "));
        ParameterError::Range { name: parameter.into(), why }
    })
}

fn optional<T>(
    parameters: &Parameters,
    name: &str,
    read: impl Fn(&Parameters, &str) -> Result<T, ParameterError>,
) -> Result<Option<T>, ParameterError> {
    if parameters.0.contains_key(name) { read(parameters, name).map(Some) } else { Ok(None) }
}
