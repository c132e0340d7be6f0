//! Configuration shared by all nodes of a hash table.

use std::time::Duration;

use rumormill_core::parameters::declared_name;
use rumormill_core::{Launch, ParameterError, Parameters};

use super::attack::Attack;
use super::load;
use crate::ring::{self, Ring};

/// The maximum number of replicas per key.
pub const REPLICATION_FACTOR_MAX: usize = 16;

/// Configuration shared by all nodes of a hash table.
#[derive(Clone, Debug)]
pub struct Config {
    /// The configuration of the underlying ring.
    pub ring: ring::Config,
    /// Replication factor N: replicas per key, 1 to [`REPLICATION_FACTOR_MAX`], if the ring has that many peers.
    pub replication_factor: usize,
    /// Read quorum R: the replicas that must answer a read. If R + W > N, a read sees the preceding write.
    pub read_quorum: usize,
    /// Write quorum W: the replicas that must acknowledge a write.
    pub write_quorum: usize,
    /// Replica timeout: how long the coordinator waits for a replica before skipping it.
    pub replica_timeout: Duration,
    /// The timeout for an entire operation, including retries.
    pub request_timeout: Duration,
    /// Anti-entropy interval: about how often an owner reconciles its range with its replicas.
    #[doc(alias = "anti_entropy")]
    pub sync_every: Duration,
    /// Tombstone retention: the minimum time that deleted keys are remembered, by default for ever. With a limit, a
    /// node that returns with an older disk resurrects deleted values.
    pub tombstone_ttl: Duration,
    /// Maximum time that a leaving node spends handing off its keys.
    pub leave_within: Duration,
    /// The synthetic load that each node generates.
    pub load: load::Config,
    /// Rate limit: the bytes per second that one peer may store on this node, with a burst of ten seconds' worth.
    /// `None` is unlimited.
    pub rate_limit: Option<u64>,
    /// The size of the record cache in bytes; other records are read from disk. `None` keeps all records in memory, as
    /// the property checks require.
    pub cache_bytes: Option<usize>,
    /// Storage quota: the total size of values, in bytes, above which a node refuses writes. It still accepts repairs
    /// and handoffs, which protect acknowledged data.
    pub quota: Option<u64>,
    /// The attack that the attackers perform, if any.
    pub attack: Option<Attack>,
    /// Peers with this number or higher are attackers.
    pub(super) attackers: u32,
    /// A bug to inject, to verify that the property checks detect it.
    #[doc(hidden)]
    pub flaw: Option<InjectedBug>,
}

/// A known hash table bug, injected to verify that the property checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InjectedBug {
    /// A write is acknowledged once a single replica has it. The others receive it only through anti-entropy, so it is
    /// lost if that replica loses its disk first.
    AnswersAlone,
    /// A leaving node keeps accepting keys from others. Nodes that leave together therefore hand their keys off to each
    /// other, and then all delete them.
    LeavingNodesStore,
    /// A node reports a key as missing even when all of the key's replicas are down.
    NoCoverage,
    /// A former replica gets no further writes, although it still covers their keys.
    NoForwarding,
    /// Tombstones expire after 100 ms, before every replica has them, so deleted values come back.
    ForgetsTombstones,
}

impl Config {
    /// Builds the configuration from the parameters of the ring and of the load, and these optional ones:
    /// `replication_factor`, `read_quorum`, `write_quorum`, `response_timeout`, `request_timeout`, `sync_every`,
    /// `tombstone_ttl`, `leave_within`, `rate_limit` (0: no limit), `attack`, `attackers` (a fraction) and `bug`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let copies = count(parameters, "replication_factor", 3, 1, REPLICATION_FACTOR_MAX)?;
        let mut ring = Ring::config(parameters)?;
        ring.reforms = true;
        if ring.overlay != ring::Overlay::Chord {
            let why = "the hash table needs \"chord\", because it places replicas on successors".to_string();
            return Err(ParameterError::Range { name: "overlay".into(), why });
        }
        Ok(Self {
            ring,
            replication_factor: copies,
            // The quorums are capped at the replication factor.
            read_quorum: count(parameters, "read_quorum", copies / 2 + 1, 1, REPLICATION_FACTOR_MAX)?.min(copies),
            write_quorum: count(parameters, "write_quorum", copies / 2 + 1, 1, REPLICATION_FACTOR_MAX)?.min(copies),
            replica_timeout: span(parameters, "response_timeout", Duration::from_millis(300))?,
            request_timeout: span(parameters, "request_timeout", Duration::from_secs(10))?,
            sync_every: span(parameters, "sync_every", Duration::from_secs(2))?,
            tombstone_ttl: match injected_bug(parameters)? {
                Some(InjectedBug::ForgetsTombstones) => Duration::from_millis(100),
                _ => span(parameters, "tombstone_ttl", Duration::MAX)?,
            },
            leave_within: span(parameters, "leave_within", Duration::from_secs(30))?,
            load: load::Config::from_parameters(parameters)?,
            rate_limit: Some(count(parameters, "rate_limit", 0, 0, usize::MAX)? as u64).filter(|bytes| *bytes > 0),
            cache_bytes: None,
            quota: None,
            attack: attack(parameters)?,
            attackers: ring::share_from(parameters, "attackers")?,
            flaw: injected_bug(parameters)?,
        })
    }
}

fn injected_bug(parameters: &Parameters) -> Result<Option<InjectedBug>, ParameterError> {
    let bugs = [
        ("answers-alone", InjectedBug::AnswersAlone),
        ("leaving-nodes-store", InjectedBug::LeavingNodesStore),
        ("no-coverage", InjectedBug::NoCoverage),
        ("no-forwarding", InjectedBug::NoForwarding),
        ("forgets-tombstones", InjectedBug::ForgetsTombstones),
    ];
    one_of(parameters, "bug", &bugs)
}

fn attack(parameters: &Parameters) -> Result<Option<Attack>, ParameterError> {
    one_of(parameters, "attack", &[("drop", Attack::Drop), ("forge", Attack::Forge), ("flood", Attack::Flood)])
}

/// Parses a parameter that names one of `known`. Returns `None` if it is absent or `none`.
fn one_of<T: Copy>(parameters: &Parameters, name: &str, known: &[(&str, T)]) -> Result<Option<T>, ParameterError> {
    let name = declared_name(parameters, name);
    let word = if parameters.0.contains_key(name) { parameters.text(name)? } else { "none" };
    match known.iter().find(|(known, _)| *known == word) {
        Some((_, meant)) => Ok(Some(*meant)),
        None if word == "none" => Ok(None),
        None => {
            let known: Vec<&str> = known.iter().map(|(known, _)| *known).collect();
            let why = format!("\"{word}\" is not one of: none, {}", known.join(", "));
            Err(ParameterError::Range { name: name.into(), why })
        }
    }
}

/// Parses an optional count, which must lie in `least..=most`.
pub(super) fn count(
    parameters: &Parameters,
    name: &str,
    default: usize,
    least: usize,
    most: usize,
) -> Result<usize, ParameterError> {
    let name = declared_name(parameters, name);
    let count = if parameters.0.contains_key(name) { parameters.count(name)? } else { default as u64 };
    match usize::try_from(count) {
        Ok(count) if (least..=most).contains(&count) => Ok(count),
        _ => {
            let why = format!("{count} is not between {least} and {most}");
            Err(ParameterError::Range { name: name.into(), why })
        }
    }
}

/// Parses an optional duration of at least 1 ms.
pub(super) fn span(parameters: &Parameters, name: &str, default: Duration) -> Result<Duration, ParameterError> {
    let name = declared_name(parameters, name);
    let span = if parameters.0.contains_key(name) { parameters.span(name)? } else { default };
    if span >= Duration::from_millis(1) {
        return Ok(span);
    }
    Err(ParameterError::Range { name: name.into(), why: "must be at least 1ms".into() })
}
