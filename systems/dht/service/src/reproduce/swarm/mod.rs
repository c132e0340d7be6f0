//! The time to distribute a file from one seed to all peers, compared with the minimum that the bandwidth allows:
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

/// The reproduction.
pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "swarm",
    title: "How soon everybody has the file",
    source: "Cohen: Incentives Build Robustness in BitTorrent, 2003; Kumar, Ross: HotWeb 2006",
    about: "the time until the last peer has a file, against the least that the lines allow",
    seconds: 40,
    parts: &[],
    run,
};

/// The experiment that is run with many values.
const EXPERIMENT: &str = include_str!("../../../experiments/swarm.star");

/// So many times the bound is allowed.
const NEAR: f64 = 1.3;

const NOTES: [&str; 3] = [
    "The bound is max(F/u_s, N·F/(u_s + Σu)): the source, which uploads u_s, sends each of the F bytes at least once, and \
     source and peers together send the file to each of the N who want it. Lines have no limit for what comes in.",
    "The time is that until the last peer has read the whole file back from its disk. It includes finding each other, \
     reading which blocks there are, and all that peers say to each other. Messages take 10 to 30 ms, and nothing is lost.",
    "Sent is what all peers sent, of any kind, against N times the file.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let experiment = Experiment::read("swarm", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let settings = setting::all(session.quick);
    let tallies = session.measure(&experiment, settings.iter().map(Setting::ordered).collect())?;
    let tables = vec![table(&settings, &tallies)];
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

fn table(settings: &[Setting], tallies: &[Tally]) -> Table {
    let mut table = Table::new(
        "Until everybody has the file",
        &[
            ("who want it", Unit::Plain),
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
            Cell::from(u64::from(setting.wanting)),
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
    table.claim(&format!("at most {NEAR} times the bound"), worst > 0.0 && worst <= NEAR);
    table
}
