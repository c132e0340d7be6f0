//! Measures how many peers behind NATs become connectable, with and without NAT puncturing (hole punching).

use std::time::Duration;

use rumormill_cli::reproduce::{Cell, Findings, Halt, Reproduction, Session, Table, Unit};
use rumormill_core::plan::{Fault, NatKind, Peers, Plan};
use rumormill_sim::{Settings, Simulation, StopRule};

use rumormill_community_protocol::walker::Reachability;
use rumormill_community_protocol::{Application, CommunityPeer, Config, Master, MessageType};

pub(crate) const REPRODUCTION: Reproduction = Reproduction {
    name: "nat",
    title: "Connectable peers behind NATs",
    source: "Dispersy and IPv8: NAT puncturing by introduction",
    about: "the share of peers that become connectable for each mix of NAT types, with and without puncturing",
    seconds: 2,
    parts: &[],
    run,
};

/// NAT mixes: a name and the percentage of peers of each kind, in [`NatKind::ALL`] order.
const MIXES: [(&str, [u8; 5]); 8] = [
    ("all public", [100, 0, 0, 0, 0]),
    ("all full cone", [0, 100, 0, 0, 0]),
    ("all restricted", [0, 0, 100, 0, 0]),
    ("all port-restricted", [0, 0, 0, 100, 0]),
    ("all symmetric", [0, 0, 0, 0, 100]),
    ("half port-restricted, half symmetric", [0, 0, 0, 50, 50]),
    ("a fifth of each", [20; 5]),
    ("20 % public, 70 % port-restricted, 10 % symmetric", [20, 0, 0, 70, 10]),
];

const NOTES: [&str; 3] = [
    "A peer is connectable once an introduction request has reached it from a peer with which it had no contact. \
     \"Answered\" is the share of first requests to introduced peers that got a response.",
    "The peers walk for five minutes with Dispersy's step of 5 s, and mappings last 30 s. One more peer is public and is the \
     bootstrap peer; it is not counted.",
    "The mixes are illustrative, not measured. Simulated peers cannot detect a symmetric NAT, so two such \
     peers are introduced to each other too.",
];

#[derive(Default)]
struct Idle;

impl Application for Idle {
    const TYPES: &'static [MessageType] = &[];
}

/// Returns the percentage of peers that are connectable, and the percentage of introduced peers that responded to the
/// first request sent to them.
fn measure(seed: u64, peers: u32, mix: [u8; 5], has_puncturing: bool) -> anyhow::Result<[f64; 2]> {
    let mut config = Config::new(Idle::TYPES, Master::Peer(1))?;
    (config.step, config.has_puncturing) = (Duration::from_secs(5), has_puncturing);
    let (mut plan, mut numbers) = (Plan::default(), 2..);
    for (kind, percent) in NatKind::ALL.into_iter().zip(mix).filter(|(_, percent)| *percent > 0) {
        let peers = Peers::Numbers(numbers.by_ref().take((peers * u32::from(percent) / 100) as usize).collect());
        plan = plan.with_fault(Duration::ZERO, Fault::Nat { peers, kind, timeout: Duration::from_secs(30) });
    }
    let time_limit = Duration::from_secs(300);
    let settings = Settings { plan, time_limit, stop: StopRule::TimeLimit, ..Settings::new(seed, peers + 1) };
    let mut simulation: Simulation<CommunityPeer<Idle>> = Simulation::new(config, settings)?;
    simulation.run();
    let all =
        (2..=peers + 1).filter_map(|peer| simulation.state(peer)).map(|peer| peer.community.walker().reachability);
    let sum = |of: fn(Reachability) -> u64| all.clone().map(of).sum::<u64>() as f64;
    let answered = sum(|it| it.first_responses) / sum(|it| it.first_requests).max(1.0);
    Ok([100.0 * sum(|it| it.is_connectable.into()) / f64::from(peers), 100.0 * answered])
}

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let (seed, peers) = (session.seed, if session.quick { 100 } else { 500 });
    let both = |(_, mix)| Ok([measure(seed, peers, mix, false)?, measure(seed, peers, mix, true)?]);
    let rows = session.each(MIXES.into(), "row", both)?;
    let rows: Vec<_> = rows.into_iter().collect::<anyhow::Result<_>>().map_err(Halt::Broken)?;
    let columns = ["connectable %", "connectable % punctured", "answered %", "answered % punctured"]
        .map(|name| (name, Unit::Number));
    let title = format!("Connectable peers among {peers}");
    let mut table = Table::new(&title, &[&[("NAT types", Unit::Plain)][..], &columns].concat());
    for ((name, _), [without, with]) in MIXES.into_iter().zip(&rows) {
        table.row([name.into()].into_iter().chain([without[0], with[0], without[1], with[1]].map(Cell::from)));
    }
    let connectable = |row: usize, puncturing: usize| rows[row][puncturing][0];
    table.claim("full-cone NATs need no puncturing", connectable(1, 0) > 90.0);
    let is_decisive = |row| connectable(row, 0) < 10.0 && connectable(row, 1) > 90.0;
    table.claim(
        "puncturing makes peers behind restricted and port-restricted NATs connectable",
        is_decisive(2) && is_decisive(3),
    );
    table.claim("it does not connect two symmetric NATs", rows[4][1][1] == 0.0);
    Ok(Findings { tables: vec![table], notes: NOTES.map(String::from).into() })
}
