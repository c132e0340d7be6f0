//! The time to distribute a file from one seeder to all peers, compared with the minimum that the bandwidth allows:
//! Cohen, "Incentives Build Robustness in BitTorrent", 2003. The bound is from Kumar and Ross, "Peer-Assisted File
//! Distribution: The Minimum Distribution Time", HotWeb 2006.

mod setting;
mod tally;

use anyhow::anyhow;
use rumormill_experiment::Experiment;

use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Cell, Findings, Table, Unit};
use rumormill_cli::reproduce::{Halt, Session};
use setting::Setting;
use tally::Tally;

pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "swarm",
    title: "File distribution time in a swarm",
    source: "Cohen: Incentives Build Robustness in BitTorrent, 2003; Kumar, Ross: HotWeb 2006",
    about: "time until the last peer has a file, against the lower bound from upload bandwidth",
    seconds: 40,
    parts: &[],
    run,
};

const EXPERIMENT: &str = include_str!("../../../swarm.star");

/// The tolerated ratio of the distribution time to its lower bound.
const TOLERANCE: f64 = 1.3;

const NOTES: [&str; 3] = [
    "The bound is max(F/u_s, N·F/(u_s + Σu)): the source, with upload rate u_s, sends each of the F bytes at least \
     once, and the source and the peers together send one copy to each of the N downloaders. Download bandwidth is \
     unlimited.",
    "The time is measured until the last peer has read the whole file back from its disk. It includes peer \
     discovery, fetching the block list, and all control messages. Latency is 10 to 30 ms, and no message is lost.",
    "\"Sent\" is the total traffic of all peers, relative to N times the file's size.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let experiment = Experiment::read("swarm", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let settings = setting::all(session.quick);
    let tallies = session.measure(&experiment, settings.iter().map(Setting::order_and_tally).collect())?;
    let tables = vec![table(&settings, &tallies)];
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

fn table(settings: &[Setting], tallies: &[Tally]) -> Table {
    let mut table = Table::new(
        "Time until every peer has the file",
        &[
            ("downloaders", Unit::Plain),
            ("MiB", Unit::Plain),
            ("source Mbit/s", Unit::Plain),
            ("others Mbit/s", Unit::Plain),
            ("ours", Unit::Seconds),
            ("bound", Unit::Seconds),
            ("ours/bound", Unit::Number),
            ("first", Unit::Seconds),
            ("sent", Unit::Number),
        ],
    );
    let mut worst: f64 = 0.0;
    for (setting, tally) in settings.iter().zip(tallies) {
        let (last, bound) = (tally.last(), setting.bound());
        worst = worst.max(last / bound);
        table.row([
            Cell::from(u64::from(setting.downloaders)),
            setting.mib.into(),
            setting.source.into(),
            setting.upload.into(),
            last.into(),
            bound.into(),
            (last / bound).into(),
            tally.first().into(),
            (tally.bytes as f64 / setting.wanted_bytes()).into(),
        ]);
    }
    table.claim(&format!("at most {TOLERANCE} times the bound"), worst > 0.0 && worst <= TOLERANCE);
    table
}
