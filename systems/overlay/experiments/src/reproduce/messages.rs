//! Runs the overlay protocol, compares its final path costs with the wiring game's, and measures its message load.

use std::collections::BTreeMap;

use anyhow::anyhow;
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, PeerId};
use rumormill_experiment::Experiment;
use rumormill_overlay_protocol::overlay::wiring::Metric;
use rumormill_run::RunRequest;

use super::policies::{BASELINES, PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, networks, row};

const EXPERIMENT: &str = include_str!("../../overlay.star");

/// The length of a run in seconds. Messages are counted from `BEGIN` on, by which time the wiring has converged.
const SECONDS: u64 = 1_800;
const BEGIN: u64 = 600;

/// Bits per second sent by each node, by overlay size, as read from the paper's Figure 3.
const PAPER: [(u32, f64); 3] = [(20, 250.0), (40, 550.0), (50, 690.0)];

/// The final path costs and the traffic volume of a simulation run.
#[derive(Clone, Debug, Default)]
struct Tally {
    /// Each node's last reported mean path cost, in microseconds.
    costs: BTreeMap<PeerId, u64>,
    bytes: u64,
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        match event.kind {
            Kind::Measured if event.name == "cost_us" => _ = self.costs.insert(event.peer, event.value),
            Kind::Sent if event.time >= Instant::from_nanos(BEGIN * 1_000_000_000) => self.bytes += event.bytes,
            _ => {}
        }
    }
}

impl Tally {
    /// Returns the mean send rate per node, in bits per second.
    fn rate(&self, peers: u32) -> f64 {
        self.bytes as f64 * 8.0 / f64::from(peers) / (SECONDS - BEGIN) as f64
    }
}

fn run_request(peers: u32, policy: &str) -> (RunRequest, Tally) {
    let mut run_request = RunRequest::new("overlay");
    let mut set = |name: &str, value: serde_json::Value| _ = run_request.values.insert(name.into(), value);
    set("peers", peers.into());
    set("policy", policy.into());
    set("epsilon", 0.into());
    set("seconds", SECONDS.into());
    set("crashes", 0.into());
    // Use the same intervals as the EGOIST papers.
    set("epoch", "60s".into());
    set("heartbeat_every", "20s".into());
    set("response_timeout", "3s".into());
    (run_request, Tally::default())
}

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let experiment = Experiment::read("overlay", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let policies = [PolicyKind::Best, BASELINES[0], BASELINES[1], BASELINES[2]];
    let names = ["best-response", "random", "regular", "closest"];
    let sizes = PAPER.map(|(peers, _)| run_request(peers, "best-response"));
    let orders = names.into_iter().map(|name| run_request(50, name)).chain(sizes).collect();
    let tallies = session.measure(&experiment, orders)?;

    let mut cost = compared("The protocol: mean path delay in ms, compared with the game without messages", "links");
    let (truth, mut near) = (networks::planetlab(), true);
    for (kind, tally) in policies.into_iter().zip(&tallies) {
        let ours = mean(tally.costs.values().map(|&us| us as f64 / 1_000.0));
        let game = mean(settled(Metric::Delay, &truth, kind, 3, session.seed).costs()) / (truth.len() - 1) as f64;
        row(&mut cost, 3, kind.name(), ours, Some(game));
        // Exempt the random policy, for which the protocol and the wiring game choose different random links.
        near &= kind == PolicyKind::Random || (ours / game - 1.0).abs() < 0.1;
    }
    cost.columns[3].name = "game".into();
    cost.claim("the protocol's overlays are within 10 % of the game's", near);

    let mut traffic = compared("Bits sent per node and second: pings, responses and link-state announcements", "nodes");
    for ((peers, paper), tally) in PAPER.iter().zip(&tallies[policies.len()..]) {
        row(&mut traffic, u64::from(*peers), PolicyKind::Best.name(), tally.rate(*peers), Some(*paper));
    }
    let little = PAPER.iter().zip(&tallies[policies.len()..]).all(|((peers, _), tally)| tally.rate(*peers) < 1_000.0);
    traffic.claim("less than 1 kbit/s", little);
    Ok(vec![cost, traffic])
}
