//! Configuration shared by all peers of a `swim` experiment.

use std::time::Duration;

use rumormill_core::{ParameterError, Parameters};

use crate::{Config, Detector, Lifeguard, PhiConfig};

/// The configuration that all peers of an experiment share.
#[derive(Clone, Debug)]
pub struct SwimConfig {
    /// The configuration of the membership layer.
    pub membership: Config,
    /// Number of neighbors that a peer uses as contacts, taken from the start of its list.
    pub contacts: usize,
    /// The expected number of members at the end of the run.
    pub remaining: u64,
    /// How long a peer must know exactly `remaining` members before it reports that it is done.
    pub settle: Duration,
}

impl SwimConfig {
    /// Reads `peers` and the optional parameters of `experiments/swim.star`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let has = |name: &str| parameters.0.contains_key(name);
        let span = |name: &str, default: Duration| if has(name) { parameters.span(name) } else { Ok(default) };
        let flag = |name: &str, default: bool| if has(name) { parameters.flag(name) } else { Ok(default) };
        let number = |name: &str, default: f64| if has(name) { parameters.number(name) } else { Ok(default) };
        let count = |name: &str, default: u64| if has(name) { parameters.count(name) } else { Ok(default) };
        let size = |name: &str, default: usize| {
            let count = count(name, default as u64)?;
            Ok(usize::try_from(count).unwrap_or(usize::MAX))
        };
        let small = |name: &str, default: u32| {
            let count = count(name, default.into())?;
            Ok(u32::try_from(count).unwrap_or(u32::MAX))
        };
        let mut config = Config::new(span("period", Duration::from_secs(1))?);
        config.ping_timeout = span("ping_timeout", config.ping_timeout)?;
        config.indirect = size("indirect", config.indirect)?;
        config.suspicion = flag("suspicion", config.suspicion)?;
        config.suspicion_factor = small("suspicion_factor", config.suspicion_factor)?;
        config.retransmit_multiplier = small("spread", config.retransmit_multiplier)?;
        config.piggyback = size("piggyback", config.piggyback)?;
        config.sync_every = span("sync_every", config.sync_every)?;
        config.reconnect_every = span("reconnect_every", config.reconnect_every)?;
        config.remember = span("remember", config.remember)?;
        let (all, none) = (Lifeguard::ALL, Lifeguard::NONE);
        config.lifeguard = Lifeguard {
            health_max: if flag("lha_probe", true)? { all.health_max } else { none.health_max },
            suspicion_max: if flag("lha_suspicion", true)? { all.suspicion_max } else { none.suspicion_max },
            confirmations: all.confirmations,
            buddy: flag("buddy", true)?,
        };
        let detector = if has("detector") { parameters.text("detector")? } else { "probes" };
        config.detector = match detector {
            "probes" => Detector::Probes,
            "heartbeats" => {
                let default = PhiConfig { deviation_min: config.period / 10, ..PhiConfig::default() };
                let phi = PhiConfig { threshold: number("threshold", default.threshold)?, ..default };
                Detector::Heartbeats { watchers: size("watchers", 4)?, phi }
            }
            _ => return Err(range("detector", "must be probes or heartbeats")),
        };
        config.check().map_err(|error| range(error.field, error.why))?;
        let peers = u64::from(parameters.peers()?);
        let gone = count("gone", 0)?;
        let remaining = peers.checked_sub(gone).filter(|&remaining| remaining > 0);
        Ok(Self {
            membership: config,
            contacts: size("contacts", 3)?,
            remaining: remaining.ok_or_else(|| range("gone", "must be less than peers"))?,
            settle: span("settle", Duration::from_secs(5))?,
        })
    }
}

fn range(name: &str, why: &str) -> ParameterError {
    ParameterError::Range { name: name.into(), why: why.into() }
}
