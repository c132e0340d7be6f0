//! Writes values to a DHT of 24 nodes on loopback, and reads them back in another order: `rings DHT VALUES`. Prints the
//! median seconds of a write and of a read.
//!
//! The nodes are processes, and one more makes the calls. Our writes are on the disks of three nodes, and OpenDHT's in memory.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod opendht;
mod ours;

use std::process::Child;
use std::time::Instant;

const NODES: usize = 24;

/// Node processes, killed on drop.
struct Nodes(Vec<Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = child.kill());
        self.0.iter_mut().for_each(|child| _ = child.wait());
    }
}

/// The seconds of each call.
#[derive(Default, serde::Deserialize)]
struct Figures {
    put: Vec<f64>,
    get: Vec<f64>,
    /// The number of reads that have returned the right bytes.
    hits: usize,
}

fn main() {
    let [_, ring, count] = &Vec::from_iter(std::env::args())[..] else { panic!("usage: (rumormill | opendht) VALUES") };
    let count = count.parse().unwrap();
    let figures = if ring == "opendht" { opendht::measure(count) } else { ours::measure(count) };
    assert!(figures.hits * 10 >= count * 9, "only {} of {count} values were found", figures.hits);
    println!("{} {}", median(figures.put), median(figures.get));
}

fn measure<K>(count: usize, mut put: impl FnMut(&[u8]) -> K, mut get: impl FnMut(&K) -> Option<Vec<u8>>) -> Figures {
    let values = Vec::from_iter((0..count).map(|number| format!("{number:0100}").into_bytes()));
    let mut figures = Figures::default();
    let keys = Vec::from_iter(values.iter().map(|value| timed(&mut figures.put, || put(value))));
    for place in (0..count).step_by(2).chain((1..count).step_by(2)) {
        figures.hits += usize::from(timed(&mut figures.get, || get(&keys[place])).as_ref() == Some(&values[place]));
    }
    figures
}

fn timed<T>(times: &mut Vec<f64>, call: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = call();
    times.push(start.elapsed().as_secs_f64());
    result
}

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}
