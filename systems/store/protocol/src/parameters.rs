//! Builds a store's configuration from an experiment's parameters.

use std::time::Duration;

use rumormill_core::parameters::declared_name;
use rumormill_core::{Instant, ParameterError, Parameters};

use super::{Ack, Change, Config, InjectedBug, Load};
use rumormill_raft_protocol as raft;

/// Maximum number of replicas, and separately of spares. Each uses one vector-clock entry, plus one per restart.
const MAX_REPLICAS: u64 = 64;

/// The default election timeout of the consensus group.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

/// Bytes of updates between checkpoints. It is small so that crashes in experiments often interrupt a checkpoint.
const CHECKPOINT_AFTER: u64 = 4 << 10;

/// Maximum total number of calls of all clients, because front ends record them for the checkers.
const MAX_CALLS: u64 = 1 << 20;

impl Config {
    /// Builds the configuration from `peers`, `replicas` and the other declared parameters. Peers that are neither
    /// replicas nor spares are front ends.
    ///
    /// # Errors
    /// If a parameter has the wrong type or is out of range.
    pub fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let read = Reader(parameters);
        let peers = u64::from(parameters.peers()?);
        let replicas = read.count("replicas", 3.min(peers), 1..=MAX_REPLICAS)?;
        let spares = read.count("spares", 0, 0..=MAX_REPLICAS)?;
        let Some(front_ends) = peers.checked_sub(replicas + spares) else {
            let why = format!("{replicas} replicas and {spares} spares exceed the {peers} peers");
            return Err(ParameterError::Range { name: "peers".into(), why });
        };
        let delta = read.span("delta", Duration::from_secs(10), Duration::from_millis(1))?;
        let lease = read.span("lease", Duration::ZERO, Duration::ZERO)?;
        Ok(Self {
            replicas: replicas as u32,
            front_ends: front_ends as u32,
            spares: spares as u32,
            bootstrap_until: Instant::ZERO
                + read.span("bootstrap_window", Duration::from_millis(500), Duration::ZERO)?,
            gossip_every: read.span("gossip_every", Duration::from_millis(500), Duration::from_millis(1))?,
            gossip_after: read.count("gossip_after", 1_000, 1..=u64::MAX)? as usize,
            checkpoint_after: read.count("checkpoint_after", CHECKPOINT_AFTER, 1..=u64::MAX)?,
            delta,
            ack: read.ack(replicas)?,
            consensus: consensus_config(read.span("election_timeout", ELECTION_TIMEOUT, Duration::from_millis(10))?),
            lease: (!lease.is_zero()).then_some(lease),
            retry_after: read.span("retry_after", Duration::from_millis(250), Duration::from_millis(1))?,
            overload: read.share("overload", 0.0)?,
            load: Some(read.load(front_ends)?),
            flaw: read.injected_bug()?,
        })
    }
}

/// Returns the Raft configuration for this minimum election timeout.
#[must_use]
pub fn consensus_config(timeout: Duration) -> raft::Config {
    // `batch_bytes` is large because a single Raft entry may hold all updates of a barrier.
    raft::Config { batch_bytes: 3 << 19, ..raft::Config::new(timeout) }
}

/// Reads parameters, with defaults for those that an experiment does not declare.
struct Reader<'a>(&'a Parameters);

impl Reader<'_> {
    fn has(&self, name: &str) -> bool {
        self.0.0.contains_key(name)
    }

    fn count(&self, name: &str, default: u64, range: std::ops::RangeInclusive<u64>) -> Result<u64, ParameterError> {
        let name = declared_name(self.0, name);
        let count = if self.has(name) { self.0.count(name)? } else { default };
        if range.contains(&count) {
            return Ok(count);
        }
        let why = match *range.end() {
            u64::MAX => format!("must be at least {}", range.start()),
            most => format!("{count} is not between {} and {most}", range.start()),
        };
        Err(ParameterError::Range { name: name.into(), why })
    }

    fn share(&self, name: &str, default: f64) -> Result<f64, ParameterError> {
        let share = if self.has(name) { self.0.number(name)? } else { default };
        if (0.0..=1.0).contains(&share) {
            return Ok(share);
        }
        Err(ParameterError::Range { name: name.into(), why: format!("{share} is not between 0 and 1") })
    }

    fn span(&self, name: &str, default: Duration, least: Duration) -> Result<Duration, ParameterError> {
        let name = declared_name(self.0, name);
        let span = if self.has(name) { self.0.span(name)? } else { default };
        if span >= least {
            return Ok(span);
        }
        Err(ParameterError::Range { name: name.into(), why: format!("must be at least {least:?}") })
    }

    fn text(&self, name: &str, default: &'static str) -> Result<&str, ParameterError> {
        if self.has(name) { self.0.text(name) } else { Ok(default) }
    }

    /// Reads the acknowledgement level `ack`. With `f+1`, `f` is the number of replicas that may be lost.
    fn ack(&self, replicas: u64) -> Result<Ack, ParameterError> {
        match self.text("ack", "fsync")? {
            "memory" => Ok(Ack::Memory),
            "fsync" => Ok(Ack::Fsync),
            "f+1" => Ok(Ack::Replicas(self.count("f", 1, 1..=replicas.saturating_sub(1).max(1))? as u32)),
            other => {
                let why = format!("\"{other}\" is not memory, fsync or f+1");
                Err(ParameterError::Range { name: "ack".into(), why })
            }
        }
    }

    fn load(&self, front_ends: u64) -> Result<Load, ParameterError> {
        let clients = self.count("clients", 2, 0..=u64::from(u16::MAX))?;
        let calls = self.count("calls", 50, 0..=MAX_CALLS)?;
        if clients.saturating_mul(calls).saturating_mul(front_ends) > MAX_CALLS {
            let why = format!("{clients} clients at {front_ends} front ends make more than {MAX_CALLS} calls in total");
            return Err(ParameterError::Range { name: "calls".into(), why });
        }
        Ok(Load {
            clients: clients as u32,
            calls: calls as u32,
            updates: self.share("updates", 0.5)?,
            forced: self.share("forced", 0.0)?,
            immediate: self.share("immediate", 0.0)?,
            keys: self.count("keys", 10, 1..=1 << 20)? as u32,
            think: self.span("think", Duration::from_millis(100), Duration::ZERO)?,
            changes: self.changes()?,
            roam_after: self.count("migrate_after", 0, 0..=MAX_CALLS)? as u32,
        })
    }

    /// Reads `changes`, the schedule of membership changes.
    fn changes(&self) -> Result<Vec<Change>, ParameterError> {
        let text = self.text("changes", "")?;
        Change::parse(text).ok_or_else(|| {
            let why = format!("\"{text}\" is not a list such as: add 6 at 2s, remove 2 at 4500ms, evict 1 at 7s");
            ParameterError::Range { name: "changes".into(), why }
        })
    }

    /// Reads `bug`: the name of an injected bug, or `none`.
    fn injected_bug(&self) -> Result<Option<InjectedBug>, ParameterError> {
        let parameter = declared_name(self.0, "bug");
        let name = self.text(parameter, "none")?;
        if name == "none" {
            return Ok(None);
        }
        let found = InjectedBug::ALL.into_iter().find(|(_, known)| *known == name);
        found.map(|(bug, _)| Some(bug)).ok_or_else(|| {
            let names = InjectedBug::ALL.map(|(_, name)| name).join(", ");
            ParameterError::Range { name: parameter.into(), why: format!("\"{name}\" is not one of: none, {names}") }
        })
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Value;

    use super::*;

    fn config(values: &[(&str, Value)]) -> Result<Config, ParameterError> {
        Config::from_parameters(&Parameters(
            values.iter().map(|(name, value)| ((*name).into(), value.clone())).collect(),
        ))
    }

    #[test]
    fn undeclared_parameters_get_their_defaults() {
        let config = config(&[("peers", Value::Count(5))]).unwrap();
        assert_eq!((config.replicas, config.front_ends, config.spares), (3, 2, 0));
        assert_eq!((config.ack, config.lease, config.flaw), (Ack::Fsync, None, None));
        assert_eq!(config.load.unwrap().calls, 50);
    }

    #[test]
    fn declared_parameters_are_parsed() {
        let text = |text: &str| Value::Text(text.into());
        let peers = ("peers", Value::Count(9));
        let config = config(&[
            peers,
            ("replicas", Value::Count(5)),
            ("spares", Value::Count(1)),
            ("ack", text("f+1")),
            ("f", Value::Count(2)),
            ("lease", Value::Span(Duration::from_secs(3))),
            ("flaw", text("no-prev")),
        ]);
        let config = config.unwrap();
        assert_eq!((config.replicas, config.front_ends, config.spares), (5, 3, 1));
        assert_eq!((config.ack, config.lease), (Ack::Replicas(2), Some(Duration::from_secs(3))));
        assert_eq!(config.flaw, Some(InjectedBug::NoPrev));
    }

    #[test]
    fn validation_errors_name_the_invalid_parameter() {
        let text = |text: &str| Value::Text(text.into());
        let wrong: [(&str, Value, &str); 8] = [
            ("replicas", Value::Count(0), "replicas: 0 is not between 1 and 64"),
            ("replicas", Value::Count(6), "peers: 6 replicas and 0 spares exceed the 5 peers"),
            ("delta", Value::Span(Duration::ZERO), "delta: must be at least 1ms"),
            ("overload", Value::Number(1.5), "overload: 1.5 is not between 0 and 1"),
            ("ack", text("never"), "ack: \"never\" is not memory, fsync or f+1"),
            ("calls", Value::Count(1 << 19), "calls: 2 clients at 2 front ends make more than 1048576 calls in total"),
            ("gossip_after", Value::Count(0), "gossip_after: must be at least 1"),
            ("clients", text("many"), "clients: expected a count"),
        ];
        for (name, value, why) in wrong {
            let error = config(&[("peers", Value::Count(5)), (name, value)]).unwrap_err();
            assert_eq!(error.to_string(), why);
        }
        let error = config(&[("peers", Value::Count(5)), ("flaw", text("x"))]).unwrap_err();
        assert!(error.to_string().starts_with("flaw: \"x\" is not one of: none, no-prev, "), "{error}");
    }
}
