//! Configuration shared by all nodes of an overlay.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{ParameterError, Parameters, Seat};

use rumormill_core::parameters::{count, span};

use super::wiring::{
    BestResponse, Closest, Coverage, FullMesh, Metric, Objective, Policy, Random, Regular, Sample, VariableDegree,
};

/// What all nodes of an overlay share. The defaults are those of EGOIST, section 3.
#[derive(Clone, Debug)]
pub struct Config {
    /// How nodes choose their links.
    pub policy: Arc<dyn Policy>,
    /// The same while they are young: then any gain is worth a change.
    pub first_policy: Arc<dyn Policy>,
    /// How many links a node may have.
    pub degree: usize,
    /// What links cost: a delay, the load of whose link it is, or how little it carries.
    pub metric: Metric,
    /// How busy each node is, in hundredths, peer 1 first; for the metric load.
    pub loads: Arc<[u64]>,
    /// How often a node chooses anew.
    pub epoch: Duration,
    /// Heartbeat interval: how often a node pings its neighbors.
    #[doc(alias = "heartbeat")]
    pub beat: Duration,
    /// Timeout after which a node counts as unresponsive.
    #[doc(alias = "timeout")]
    pub answer_within: Duration,
    /// Is a link that is lost replaced at once, and not only in the next epoch?
    pub repairs_at_once: bool,
    /// Do delays follow from coordinates, and not from a ping to each?
    pub coordinates: bool,
    /// So many others are pinged in an epoch; all without.
    pub probes: Option<usize>,
    /// Does a node also want links to those of whom it only hears from others? Then one known node is enough to join.
    pub open: bool,
    /// The last so many nodes say that their links cost `exaggeration` times what they do.
    pub cheaters: u32,
    /// How many times.
    pub exaggeration: f64,
    /// After so many epochs in which it changed nothing, a node is done.
    pub steady: u64,
    /// Packets that each node sends to random nodes, as synthetic load.
    #[doc(alias = "packets")]
    pub parcels: u64,
    /// The pause between two of them.
    pub think: Duration,
    /// Multipath redundancy: each packet is sent over this many node-disjoint paths at once, 1 to 16, and the first
    /// copy to arrive counts. For latency-sensitive traffic.
    #[doc(alias = "multipath")]
    pub copies: usize,
}

impl Config {
    /// The configuration from `peers`, and where declared from the parameters of `experiments/overlay.star`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let peers = parameters.peers()?;
        let has = |name: &str| parameters.0.contains_key(name);
        let flag = |name: &str, usual: bool| if has(name) { parameters.flag(name) } else { Ok(usual) };
        let number = |name: &str, usual: f64| if has(name) { parameters.number(name) } else { Ok(usual) };
        let text = |name: &str, usual: &'static str| if has(name) { parameters.text(name) } else { Ok(usual) };
        let donated = count(parameters, "donated", 0, 0..=64)? as usize;
        let metric = match text("metric", "delay")? {
            "delay" => Metric::Delay,
            "load" => Metric::Load,
            "bandwidth" => Metric::Bandwidth,
            other => return Err(unknown("metric", other, "delay, load, bandwidth")),
        };
        let coordinates = match text("measure", "pings")? {
            "pings" => false,
            "coordinates" => true,
            other => return Err(unknown("measure", other, "pings, coordinates")),
        };
        // Who looks only at some measures only some.
        let (sample, probes) = match count(parameters, "sample", 0, 0..=10_000)? as usize {
            0 if coordinates => (Sample::All, Some(count(parameters, "probes", 8, 1..=10_000)? as usize)),
            0 => (Sample::All, None),
            drawn => (Sample::Random(drawn), Some(drawn)),
        };
        let best = BestResponse { donated, sample, ..BestResponse::default() };
        let name = text("policy", "best-response")?;
        let policy = |epsilon| policy_of(parameters, name, BestResponse { epsilon, ..best.clone() });
        Ok(Self {
            policy: policy(number("epsilon", 0.1)?)?,
            first_policy: policy(0.0)?,
            degree: count(parameters, "degree", 3, 1..=1_000)? as usize,
            metric,
            loads: if has("load") { parameters.per_peer("load")? } else { Arc::default() },
            epoch: span(parameters, "epoch", Duration::from_millis(60_000))?,
            beat: span(parameters, "heartbeat_every", Duration::from_millis(20_000))?,
            answer_within: span(parameters, "response_timeout", Duration::from_millis(3_000))?,
            repairs_at_once: flag("repairs_at_once", false)? || donated > 0,
            coordinates,
            probes,
            open: flag("open", false)?,
            cheaters: count(parameters, "cheaters", 0, 0..=peers.into())? as u32,
            exaggeration: number("exaggeration", 2.0)?,
            steady: count(parameters, "steady", 3, 0..=1_000_000)?,
            parcels: count(parameters, "packets", 0, 0..=1_000_000)?,
            think: span(parameters, "think", Duration::from_millis(1_000))?,
            copies: count(parameters, "disjoint_paths", 1, 1..=16)? as usize,
        })
    }

    /// How many times more than they do the node with this seat says that its links cost.
    pub(super) fn exaggeration(&self, seat: Seat) -> f64 {
        if seat.peerid > seat.peers.saturating_sub(self.cheaters) { self.exaggeration } else { 1.0 }
    }

    /// How busy the node with this seat is.
    pub(super) fn load(&self, seat: Seat) -> f64 {
        let place = seat.peerid.saturating_sub(1) as usize;
        self.loads.get(place).map_or(1.0, |hundredths| *hundredths as f64 / 100.0)
    }
}

/// The policy of this name; `best` is how best responses are found.
fn policy_of(parameters: &Parameters, name: &str, best: BestResponse) -> Result<Arc<dyn Policy>, ParameterError> {
    Ok(match name {
        "best-response" => Arc::new(best),
        "min-max" => Arc::new(BestResponse { objective: Objective::Worst, ..best }),
        "variable" => Arc::new(VariableDegree {
            target: span(parameters, "target", Duration::from_millis(150))?.as_secs_f64() * 1_000.0,
        }),
        "random" => Arc::new(Random),
        "regular" => Arc::new(Regular),
        "closest" => Arc::new(Closest),
        "mesh" => Arc::new(FullMesh),
        "coverage" => {
            Arc::new(Coverage { hops: count(parameters, "hops", 2, 1..=64)? as usize, epsilon: best.epsilon })
        }
        other => {
            let known = "best-response, min-max, variable, random, regular, closest, mesh, coverage";
            return Err(unknown("policy", other, known));
        }
    })
}

fn unknown(name: &str, value: &str, known: &str) -> ParameterError {
    ParameterError::Range { name: name.into(), why: format!("\"{value}\" is not one of {known}") }
}
