//! A randomized test case: a flood on a random network, with faults injected by a nemesis.

use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::{Conditions, Fault, Latency, Nemesis, Peers, Plan};

use crate::case::Case;

pub const PEERS: u32 = 10;

/// The number of messages that each peer creates.
pub const MESSAGES: u32 = 3;

/// The time at which all faults end, except for a residual message loss of 10 %.
const FAULTS_END: Duration = Duration::from_secs(8);

/// Returns the highest-numbered peer that may crash. Durable data survives these crashes.
pub fn last_victim(seed: u64) -> u32 {
    1 + (seed % 5) as u32
}

/// Generates a random network, disk and nemesis. The nemesis cannot slow peers down, so the plan slows two itself.
pub fn case(seed: u64) -> Case {
    let mut rng = Rng::new(seed);
    let victims = Peers::Numbers((1..=last_victim(seed)).collect());
    let slow = |by| Fault::Slow { peers: Peers::Random { count: 2, draw: 0 }, by };
    let mut plan = Plan::default()
        .with_nemesis(Nemesis { settle: Duration::ZERO, peers: victims, ..Nemesis::new(FAULTS_END) })
        .with_fault(Duration::from_millis(1), slow(Duration::from_millis(rng.below(20))))
        .with_fault(FAULTS_END, slow(Duration::ZERO))
        .with_fault(FAULTS_END, Fault::Conditions(Conditions { loss: 0.1, ..Conditions::default() }));
    plan.network.latency = latency(&mut rng);
    plan.network.conditions = conditions(&mut rng);
    plan.disk.latency = Duration::from_micros(rng.below(20_000));
    plan.disk.keeps_unsynced = rng.unit();
    Case { plan, ..Case::new(seed, PEERS, MESSAGES.into()) }
}

fn latency(rng: &mut Rng) -> Latency {
    let millis = |rng: &mut Rng, below| Duration::from_millis(1 + rng.below(below));
    match rng.below(3) {
        0 => Latency::Constant(millis(rng, 100)),
        1 => {
            let min = millis(rng, 20);
            Latency::Uniform { min, max: min + millis(rng, 200) }
        }
        _ => Latency::LogNormal { min: millis(rng, 5), median: millis(rng, 50), sigma: rng.unit() },
    }
}

fn conditions(rng: &mut Rng) -> Conditions {
    Conditions {
        loss: rng.unit() * 0.5,
        duplication: rng.unit() * 0.2,
        reordering: rng.unit() * 0.3,
        reordering_by: Duration::from_millis(rng.below(300)),
        delay: Duration::from_millis(rng.below(50)),
        bandwidth: rng.chance(0.3).then_some(10_000_000),
        upload: None,
    }
}
