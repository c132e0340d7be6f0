//! Events per second and memory per peer of our simulator, compared with turmoil and madsim on the same workloads.
//!
//! `cargo xtask bench simulators` prints the table; `ping` selects the rows whose name
//! contains "ping". Each case runs in its own process, to isolate its peak memory. Small runs are repeated with further
//! seeds for at least a second. Peer setup is not timed.
//!
//! In *flood*, one rumor spreads over a random graph of degree 8, relayed on first receipt, until every peer has it. In
//! *ping*, every peer pings a random peer each second, with a 200 ms timeout for the reply, under 1 % loss, for five
//! seconds. Latency is uniform between 5 and 50 ms. An event is a message or timer that a peer handled.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod other_madsim;
mod other_turmoil;
mod ours;
mod ping;

use std::process::Command;
use std::time::{Duration, Instant};

struct Figures {
    events: u64,
    seconds: f64,
    bytes_per_peer: f64,
}

impl Figures {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.strip_prefix("figures ")?.split(' ');
        let mut next = || words.next()?.parse::<f64>().ok();
        Some(Self { events: next()? as u64, seconds: next()?, bytes_per_peer: next()? })
    }

    fn print(&self) {
        println!("figures {} {} {}", self.events, self.seconds, self.bytes_per_peer);
    }
}

/// A row of the table: simulator, workload, peers and threads.
type Case = (&'static str, &'static str, u32, u32);

const CASES: [Case; 19] = [
    ("rumormill", "flood", 100, 1),
    ("turmoil", "flood", 100, 1),
    ("madsim", "flood", 100, 1),
    ("rumormill", "flood", 1_000, 1),
    ("madsim", "flood", 1_000, 1),
    ("rumormill", "flood", 10_000, 1),
    ("rumormill", "flood", 100_000, 1),
    ("rumormill", "flood", 1_000_000, 1),
    ("rumormill", "flood", 1_000_000, 2),
    ("rumormill", "ping", 100, 1),
    ("turmoil", "ping", 100, 1),
    ("madsim", "ping", 100, 1),
    ("rumormill", "ping", 1_000, 1),
    ("madsim", "ping", 1_000, 1),
    ("rumormill", "ping", 10_000, 1),
    ("madsim", "ping", 10_000, 1),
    ("rumormill", "ping", 100_000, 1),
    ("rumormill", "ping", 1_000_000, 1),
    ("rumormill", "ping", 1_000_000, 2),
];

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    if let [flag, simulator, load, peers, threads] = arguments.as_slice()
        && flag == "--case"
    {
        return measure(simulator, load, peers.parse().unwrap(), threads.parse().unwrap()).print();
    }
    println!(
        "{:<10} {:<6} {:>9} {:>7} {:>12} {:>14} {:>12}",
        "simulator", "load", "peers", "threads", "events", "events/s", "bytes/peer"
    );
    let mut ours = None;
    let mut has_match = false;
    for case in CASES {
        let (simulator, load, peers, threads) = case;
        let name = format!("{simulator} {load} {peers}");
        if !arguments.iter().all(|filter| name.contains(filter.as_str())) {
            continue;
        }
        has_match = true;
        let Some(figures) = in_own_process(case) else {
            assert_ne!(simulator, "rumormill", "{name} has failed");
            println!("skipped: {name} could not be measured");
            continue;
        };
        let speed = figures.events as f64 / figures.seconds;
        let ratio = match ours {
            Some((same_load, same_peers, our_speed))
                if simulator != "rumormill" && (same_load, same_peers) == (load, peers) =>
            {
                format!("   rumormill is {:.0} times as fast", our_speed / speed)
            }
            _ => String::new(),
        };
        if simulator == "rumormill" {
            ours = Some((load, peers, speed));
        }
        let Figures { events, bytes_per_peer, .. } = figures;
        println!(
            "{simulator:<10} {load:<6} {peers:>9} {threads:>7} {events:>12} {speed:>14.0} {bytes_per_peer:>12.0}{ratio}"
        );
    }
    assert!(has_match, "no row matches {arguments:?}; name a simulator, `flood`, `ping` or a number of peers");
}

fn in_own_process((simulator, load, peers, threads): Case) -> Option<Figures> {
    let output = if simulator == "madsim" {
        other_madsim::run(load, peers)
    } else {
        let numbers = [peers.to_string(), threads.to_string()];
        Command::new(std::env::current_exe().unwrap()).args(["--case", simulator, load]).args(numbers).output()
    };
    let output = output.unwrap();
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).lines().find_map(Figures::parse)
}

fn measure(simulator: &str, load: &str, peers: u32, threads: u32) -> Figures {
    match (simulator, load) {
        ("rumormill", "flood") => repeat(peers, |seed| ours::flood(seed, peers, threads)),
        ("rumormill", "ping") => repeat(peers, |seed| ours::ping(seed, peers, threads)),
        ("turmoil", "flood") => repeat(peers, |seed| other_turmoil::flood(seed, peers)),
        ("turmoil", "ping") => repeat(peers, |seed| other_turmoil::ping(seed, peers)),
        _ => panic!("no case {simulator} {load}"),
    }
}

/// Runs seeds 1, 2, … for at least a second. `run` returns its event count and duration. Memory is measured after the
/// first run, so that leaks between runs are not attributed to peers.
fn repeat(peers: u32, mut run: impl FnMut(u64) -> (u64, Duration)) -> Figures {
    let base = peak_memory_bytes();
    let (mut events, mut busy, begun, mut peak) = (0, Duration::ZERO, Instant::now(), 0);
    for seed in 1.. {
        let (more, time) = run(seed);
        events += more;
        busy += time;
        if seed == 1 {
            peak = peak_memory_bytes();
        }
        if begun.elapsed() > Duration::from_secs(1) {
            break;
        }
    }
    let bytes_per_peer = (peak - base) as f64 / f64::from(peers);
    Figures { events, seconds: busy.as_secs_f64(), bytes_per_peer }
}

/// The peak resident memory of this process on Linux, and 0 elsewhere.
fn peak_memory_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok()).unwrap_or(0) * 1024
}
