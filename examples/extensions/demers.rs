//! `rumormill reproduce demers`: compares the residue and traffic of rumor mongering on 1,000 sites with the tables of
//! Demers et al. (PODC 1987).

use rumormill::cli::reproduce::{Cell, Findings, Halt, Reproduction, Session, Table, Unit};
use rumormill::sim::{Settings, Simulation, StopRule};

use super::rumor::{CYCLE, Config, Rumor, Strategy};

pub const REPRODUCTION: Reproduction = Reproduction {
    name: "demers",
    title: "Rumor mongering",
    source: "Demers et al.: Epidemic Algorithms for Replicated Database Maintenance, PODC 1987",
    about: "the residue, traffic and delay of three kinds of rumor mongering on 1,000 sites",
    seconds: 10,
    parts: &["push", "blind", "pull"],
    run,
};

const SITES: u32 = 1000;

/// One of the paper's tables, with its values for k = 1, 2, ...
struct Published {
    part: &'static str,
    title: &'static str,
    strategy: Strategy,
    cycles: u32,
    residues: &'static [f64],
    traffic: &'static [f64],
}

const TABLES: [Published; 3] = [
    Published {
        part: "push",
        title: "Push with feedback and counters",
        strategy: Strategy::PushCounter,
        cycles: 100,
        residues: &[0.18, 0.037, 0.011, 0.0036, 0.0012],
        traffic: &[1.7, 3.3, 4.5, 5.6, 6.7],
    },
    Published {
        part: "blind",
        title: "Blind push with a coin",
        strategy: Strategy::BlindCoin,
        cycles: 200,
        residues: &[0.96, 0.20, 0.060, 0.021, 0.008],
        traffic: &[],
    },
    Published {
        part: "pull",
        title: "Pull with feedback and counters",
        strategy: Strategy::PullCounter,
        cycles: 40,
        residues: &[3.1e-2, 5.8e-4, 4e-6],
        traffic: &[],
    },
];

/// Returns the residue (fraction of uninformed sites), the updates sent per site, and the cycle of the last arrival.
fn measure(table: &Published, k: u64, seed: u64) -> Result<[f64; 3], Halt> {
    let config = Config { peers: SITES, strategy: table.strategy, k, reinfects: false };
    let mut settings =
        Settings { time_limit: CYCLE * table.cycles, stop: StopRule::TimeLimit, ..Settings::new(seed, SITES) };
    settings.plan.network.latency = rumormill::core::plan::Latency::Constant(CYCLE / 10);
    let mut simulation = Simulation::<Rumor>::new(config, settings).map_err(|error| Halt::Broken(error.into()))?;
    simulation.run();
    let sites = (1..=SITES).filter_map(|site| simulation.state(site));
    let uninformed = sites.clone().filter(|site| site.informed_in.is_none()).count();
    let updates: u64 = sites.clone().map(|site| site.updates_sent).sum();
    let last = sites.filter_map(|site| site.informed_in).max().unwrap_or(0);
    Ok([uninformed as f64 / f64::from(SITES), updates as f64 / f64::from(SITES), last as f64])
}

fn compare(session: &Session<'_>, published: &Published) -> Result<Table, Halt> {
    let runs: u64 = if session.quick { 5 } else { 200 };
    let columns = ["residue ‰", "± error", "paper's residue ‰", "traffic", "paper's traffic", "last arrival"];
    let columns = [&[("k", Unit::Plain)][..], &columns.map(|name| (name, Unit::Number))].concat();
    let mut table = Table::new(published.title, &columns);
    let (mut is_residue_close, mut is_traffic_close) = (true, true);
    for (k, &paper) in (1..).zip(published.residues) {
        let seeds = (0..runs).map(|run| session.seed.wrapping_mul(1000).wrapping_add(run)).collect();
        let results = session.each(seeds, "run", |seed| measure(published, k, seed))?;
        let results = results.into_iter().collect::<Result<Vec<_>, _>>()?;
        let mean = |of: &dyn Fn(&[f64; 3]) -> f64| results.iter().map(of).sum::<f64>() / runs as f64;
        let [residue, traffic, last] = [0, 1, 2].map(|column| mean(&|result| result[column]));
        // Use the Poisson variance as a lower bound, since these runs may be too few to observe a tiny residue.
        let variance = mean(&|result| (result[0] - residue) * (result[0] - residue)).max(paper / f64::from(SITES));
        let error = (variance / (runs - 1) as f64).sqrt();
        let paper_traffic = published.traffic.get(k as usize - 1).copied();
        is_residue_close &= (residue - paper).abs() <= 0.1 * paper + 3.0 * error;
        is_traffic_close &= paper_traffic.is_none_or(|paper| (traffic - paper).abs() <= 0.05 * paper);
        let cells = [1000.0 * residue, 1000.0 * error, 1000.0 * paper, traffic].map(Cell::from);
        table.row(
            [k.into()].into_iter().chain(cells).chain([paper_traffic.map_or(Cell::Nothing, Cell::from), last.into()]),
        );
    }
    table.claim("each residue is within 10 % and 3 standard errors of the paper's", is_residue_close);
    if !published.traffic.is_empty() {
        table.claim("the traffic is within 5 % of the paper's", is_traffic_close);
    }
    Ok(table)
}

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let tables = TABLES.iter().filter(|table| session.wants(table.part)).map(|table| compare(session, table));
    let note = "The residue is the share of sites that never get the update, the traffic the updates sent per site, and the last \
        arrival is in cycles. All contacts of a cycle see the state at its start, and a needed contact resets a counter.";
    Ok(Findings { tables: tables.collect::<Result<_, _>>()?, notes: vec![note.into()] })
}
