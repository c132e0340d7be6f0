//! The store compared with Redis and etcd on the same machine and in the same run:
//! `cargo xtask bench store`.
//!
//! Each row is one operation at one concurrency: one client, 50 clients, or 50 clients that pipeline 16 commands.
//! redis-benchmark drives both the store and Redis. etcd receives JSON over HTTP, one put or range per request. The
//! servers are measured in turn, several times, and the medians are shown; each runs only while it is measured.
//! `get "set 50 1"` selects workloads by a prefix of their command, clients and pipeline depth.
//!
//! Rows are comparable only if their guarantees match, so each row states its guarantee:
//! - *rumormill fsync*: three replicas; an update is on one replica's disk when it is acknowledged, and sessions are
//!   causally consistent. *rumormill fsync 2* has two replicas, the same replication factor as Redis.
//! - *redis always*: a primary with one replica; an acknowledged update is on the primary's disk.
//! - *rumormill memory*, *rumormill memory 2*, *redis everysec*: the same, but an update reaches disk within a second.
//! - *etcd*: one member; an acknowledged update is on its disk, and reads are linearizable.
//!
//! `RUMORMILL_BENCH_SCALE=10` makes ten times as many calls. `RUMORMILL_BENCH_REPEATS` sets the number of repetitions
//! (default 3). `RUMORMILL_BENCH_PROGRAM` names a binary to use instead of the one built next to the benchmark.
//! `RUMORMILL_BENCH_KEYS=1` sends all calls to one key, as redis-benchmark does without `-r` (default 100,000). A
//! server that is not installed is reported as skipped.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod etcd;
mod load;
#[path = "../processes.rs"]
mod processes;
mod redis;
mod servers;

use std::collections::BTreeMap;

use load::{Figures, Load};
use servers::{Kind, Server};

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let (scale, repeats) = (number("RUMORMILL_BENCH_SCALE", 1), number("RUMORMILL_BENCH_REPEATS", 3));
    let is_selected = |load: &Load| arguments.is_empty() || arguments.iter().any(|filter| load.is_named(filter));
    let loads: Vec<Load> = Load::all().filter(is_selected).collect();
    assert!(!loads.is_empty(), "unknown workload; choose from {:?}", Load::all().map(Load::name).collect::<Vec<_>>());
    let kinds: Vec<Kind> = Kind::ALL.into_iter().filter(|kind| is_installed(*kind)).collect();
    let mut figures: BTreeMap<(Load, Kind), Vec<Figures>> = BTreeMap::new();
    for repeat in 1..=repeats {
        for &kind in &kinds {
            eprintln!("{repeat} of {repeats}: {kind}");
            let server = Server::start(kind);
            for &load in &loads {
                if let Some(measured) = server.measure(load, scale) {
                    figures.entry((load, kind)).or_default().push(measured);
                }
            }
        }
    }
    print(&figures, &kinds);
}

/// The size of the key space.
fn keys() -> u64 {
    number("RUMORMILL_BENCH_KEYS", 100_000).max(1)
}

fn number(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().map_or(default, |text| text.parse().expect("a whole number"))
}

/// Whether the programs that this server needs are installed. Prints a note if not.
fn is_installed(kind: Kind) -> bool {
    let missing: Vec<&str> = kind.programs().into_iter().filter(|program| !load::can_run(program)).collect();
    if !missing.is_empty() {
        println!("skipped: {kind}, because {} cannot be started", missing.join(" and "));
    }
    missing.is_empty()
}

/// Prints a row for each workload and server, and compares each server with the closest configuration of our store.
fn print(figures: &BTreeMap<(Load, Kind), Vec<Figures>>, kinds: &[Kind]) {
    println!(
        "{:<5} {:>7} {:>8} {:<18} {:>9} {:>9} {:>8} {:>19}  guarantee",
        "call", "clients", "pipeline", "server", "calls/s", "p99 (ms)", "CPU (µs)", "ours / it"
    );
    for load in Load::all() {
        for &kind in kinds {
            let Some(measured) = figures.get(&(load, kind)) else { continue };
            let per_second = median(measured.iter().map(|figures| figures.per_second));
            let p99 = median(measured.iter().map(|figures| figures.p99));
            let cpu = measured.iter().all(|figures| figures.cpu.is_some());
            let cpu = if cpu { median(measured.iter().filter_map(|figures| figures.cpu)) } else { f64::NAN };
            let ours = kind.ours().and_then(|ours| figures.get(&(load, ours)));
            let ratio = ours.map_or_else(String::new, |ours| ratio(ours, measured));
            let (call, clients, pipeline) = (load.call, load.clients, load.pipeline);
            println!(
                "{call:<5} {clients:>7} {pipeline:>8} {:<18} {per_second:>9.0} {p99:>9.2} {cpu:>8.1} {ratio:>19}  {}",
                kind.to_string(),
                kind.guarantee()
            );
        }
    }
}

/// Formats the median and range of `ours / theirs` throughput. Ratios are per repetition, to cancel out machine drift.
fn ratio(ours: &[Figures], theirs: &[Figures]) -> String {
    let pairs = || ours.iter().zip(theirs).map(|(ours, theirs)| ours.per_second / theirs.per_second);
    let (least, most) = (pairs().fold(f64::MAX, f64::min), pairs().fold(0.0, f64::max));
    format!("{:.2} ({least:.2} to {most:.2})", median(pairs()))
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
