//! Our DHT compared with others on the same machine and in the same run:
//! `cargo xtask bench rings`.
//!
//! Each DHT has 24 nodes on loopback. One more node, in the measuring process, writes 100-byte values and reads them
//! back sequentially in a different order. Our nodes and OpenDHT's are processes; those of `mainline`, the BitTorrent
//! DHT, are threads. A hit is a read that returns the correct bytes.
//!
//! `RUMORMILL_BENCH_SCALE=10` makes ten times as many calls. A system that is not installed is reported as skipped.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod mainline;
mod opendht;
mod ours;
#[path = "../processes.rs"]
mod processes;

use std::process::Child;
use std::time::{Duration, Instant};

const NODES: usize = 24;

/// Node processes, killed on drop.
struct Nodes(Vec<Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = child.kill());
        self.0.iter_mut().for_each(|child| _ = child.wait());
    }
}

/// The time limit of the write phase.
const WRITE_FOR: Duration = Duration::from_secs(10);

/// The measurements of one DHT.
struct Figures {
    name: &'static str,
    guarantee: &'static str,
    put: Vec<Duration>,
    get: Vec<Duration>,
    hits: usize,
    /// The nodes' CPU time per call, if known.
    cpu: Option<Duration>,
}

/// Writes these values to a DHT and reads them back. Returns `None` if the DHT is not installed.
type Measure = fn(&[Vec<u8>]) -> Option<Figures>;

fn main() {
    let scale: usize = std::env::var("RUMORMILL_BENCH_SCALE").map_or(1, |text| text.parse().expect("a whole number"));
    let values: Vec<Vec<u8>> = (0..300 * scale).map(value).collect();
    let rings: [(&str, Measure); 3] =
        [("rumormill", ours::measure), ("OpenDHT", opendht::measure), ("mainline", mainline::measure)];
    let measure = |(name, measure): (&str, Measure)| {
        eprintln!("{name}");
        measure(&values)
    };
    let all: Vec<Figures> = rings.into_iter().filter_map(measure).collect();
    let ours = all.first().map(|ours| (percentile(&ours.get, 0.5), percentile(&ours.put, 0.5)));
    println!(
        "{:<10} {:>6} {:>5} {:>12} {:>12} {:>12} {:>12} {:>9} {:>16} {:>16}  a write is answered when it is",
        "ring",
        "values",
        "hits",
        "get p50 (ms)",
        "get p99 (ms)",
        "put p50 (ms)",
        "put p99 (ms)",
        "CPU (µs)",
        "get: its / ours",
        "put: its / ours"
    );
    for figures in &all {
        let [get, slow_get] = [0.5, 0.99].map(|part| percentile(&figures.get, part));
        let [put, slow_put] = [0.5, 0.99].map(|part| percentile(&figures.put, part));
        let cpu = figures.cpu.map_or(f64::NAN, |cpu| cpu.as_secs_f64() * 1e6);
        let (get_ratio, put_ratio) =
            ours.map_or((f64::NAN, f64::NAN), |(our_get, our_put)| (get / our_get, put / our_put));
        println!(
            "{:<10} {:>6} {:>4.0}% {get:>12.3} {slow_get:>12.3} {put:>12.3} {slow_put:>12.3} {cpu:>9.0} {get_ratio:>16.1} {put_ratio:>16.1}  {}",
            figures.name,
            figures.put.len(),
            figures.hits as f64 / figures.get.len() as f64 * 100.0,
            figures.guarantee,
        );
    }
}

/// Returns a unique 100-byte value.
fn value(number: usize) -> Vec<u8> {
    format!("{number:0100}").into_bytes()
}

/// Writes values until [`WRITE_FOR`] has elapsed or none are left, and reads them back in a different order.
fn measure<K>(
    values: &[Vec<u8>],
    mut put: impl FnMut(&[u8]) -> K,
    mut get: impl FnMut(&K) -> Option<Vec<u8>>,
) -> (Vec<Duration>, Vec<Duration>, usize) {
    let (mut puts, mut gets, mut hits) = (Vec::new(), Vec::new(), 0);
    let start = Instant::now();
    let in_time = values.iter().take_while(|_| start.elapsed() < WRITE_FOR);
    let keys: Vec<K> = in_time.map(|value| timed(&mut puts, || put(value))).collect();
    for place in (0..keys.len()).step_by(2).chain((1..keys.len()).step_by(2)) {
        hits += usize::from(timed(&mut gets, || get(&keys[place])).as_ref() == Some(&values[place]));
    }
    (puts, gets, hits)
}

fn timed<T>(times: &mut Vec<Duration>, call: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = call();
    times.push(start.elapsed());
    result
}

/// Returns a percentile in milliseconds.
fn percentile(times: &[Duration], part: f64) -> f64 {
    let mut times = times.to_vec();
    times.sort_unstable();
    times[((times.len() - 1) as f64 * part) as usize].as_secs_f64() * 1e3
}
