//! Configuration shared by all nodes of an overlay.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{ParameterError, Parameters, Seat};

use rumormill_core::parameters::{count, span};

use super::wiring::{
    BestResponse, Closest, Coverage, FullMesh, Metric, Objective, Policy, Random, Regular, Sample, VariableDegree,
};

/// The configuration that all nodes of an overlay share. The defaults are those of EGOIST, section 3.
#[derive(Clone, Debug)]
pub struct Config {
    /// The neighbor selection policy.
    pub policy: Arc<dyn Policy>,
    /// The policy used in a node's first epochs, during which any improvement triggers rewiring.
    pub first_policy: Arc<dyn Policy>,
    /// Maximum number of links per node.
    pub degree: usize,
    /// The link cost metric: delay, node load or bandwidth.
    pub metric: Metric,
    /// Each node's load in hundredths (100 means 1.0), starting with peer 1. Used by the load metric.
    pub loads: Arc<[u64]>,
    /// Interval between rewirings.
    pub epoch: Duration,
    /// Heartbeat interval: how often a node pings its neighbors.
    pub heartbeat_every: Duration,
    /// How long a node waits for the response to a ping before it counts the ping as missed.
    pub response_timeout: Duration,
    /// Whether a link to a failed node is replaced immediately instead of in the next epoch.
    pub repairs_at_once: bool,
    /// Whether delays are estimated from Vivaldi coordinates instead of a ping to each node.
    pub coordinates: bool,
    /// Number of nodes pinged per epoch, or `None` for all.
    pub probes: Option<usize>,
    /// Open membership: whether nodes discovered through peers can be neighbors too. One contact then suffices to join.
    pub open: bool,
    /// Number of cheaters: the highest-numbered nodes, which multiply their announced link costs by `exaggeration`.
    pub cheaters: u32,
    /// The factor by which cheaters inflate their link costs.
    pub exaggeration: f64,
    /// Number of consecutive epochs without rewiring that a node needs before it reports that it is done.
    pub steady: u64,
    /// The number of packets that each node sends to random destinations as synthetic load.
    pub packets: u64,
    /// Think time: the mean interval between two packets of the synthetic load.
    pub think: Duration,
    /// Multipath redundancy: each packet is sent over this many node-disjoint paths at once, 1 to 16, and the first
    /// copy to arrive counts. For latency-sensitive traffic.
    pub disjoint_paths: usize,
}

impl Config {
    /// Reads `peers` and the optional parameters of `experiments/overlay.star`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let peers = parameters.peers()?;
        let has = |name: &str| parameters.0.contains_key(name);
        let flag = |name: &str, default: bool| if has(name) { parameters.flag(name) } else { Ok(default) };
        let number = |name: &str, default: f64| if has(name) { parameters.number(name) } else { Ok(default) };
        let text = |name: &str, default: &'static str| if has(name) { parameters.text(name) } else { Ok(default) };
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
        // With sampling, a node pings only as many nodes as its candidate sample contains.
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
            heartbeat_every: span(parameters, "heartbeat_every", Duration::from_millis(20_000))?,
            response_timeout: span(parameters, "response_timeout", Duration::from_millis(3_000))?,
            repairs_at_once: flag("repairs_at_once", false)? || donated > 0,
            coordinates,
            probes,
            open: flag("open", false)?,
            cheaters: count(parameters, "cheaters", 0, 0..=peers.into())? as u32,
            exaggeration: number("exaggeration", 2.0)?,
            steady: count(parameters, "steady", 3, 0..=1_000_000)?,
            packets: count(parameters, "packets", 0, 0..=1_000_000)?,
            think: span(parameters, "think", Duration::from_millis(1_000))?,
            disjoint_paths: count(parameters, "disjoint_paths", 1, 1..=16)? as usize,
        })
    }

    /// Returns the factor by which a node inflates its announced link costs, which is 1 unless it is a cheater.
    pub(super) fn exaggeration(&self, seat: Seat) -> f64 {
        if seat.peerid > seat.peers.saturating_sub(self.cheaters) { self.exaggeration } else { 1.0 }
    }

    /// Returns the given node's load.
    pub(super) fn load(&self, seat: Seat) -> f64 {
        let index = seat.peerid.saturating_sub(1) as usize;
        self.loads.get(index).map_or(1.0, |hundredths| *hundredths as f64 / 100.0)
    }
}

/// Returns the policy with this name. `best` holds the best-response settings.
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
