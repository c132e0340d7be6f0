//! The Redis-protocol load generator, which uses redis-benchmark.

use std::process::Command;

use super::load::{Figures, Load};

pub fn measure(port: u16, load: Load, calls: u64) -> Figures {
    let (clients, pipeline) = (load.clients.to_string(), load.pipeline.to_string());
    let (port, calls) = (port.to_string(), calls.to_string());
    let keys = super::keys().to_string();
    let output = Command::new("redis-benchmark")
        .args(["-p", &port, "-t", load.call, "-n", &calls, "-c", &clients, "-P", &pipeline, "-r", &keys, "--csv"])
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    parse(&text).unwrap_or_else(|| panic!("redis-benchmark of {}: {text}", load.name()))
}

/// Parses the single result row of redis-benchmark's CSV output.
fn parse(csv: &str) -> Option<Figures> {
    let mut lines = csv.lines().skip_while(|line| !line.starts_with("\"test\""));
    let (names, values) = (lines.next()?, lines.next()?);
    let get = |name: &str| {
        let place = names.split(',').position(|other| other.trim_matches('"') == name)?;
        values.split(',').nth(place)?.trim_matches('"').parse().ok()
    };
    Some(Figures { per_second: get("rps")?, p99: get("p99_latency_ms")?, cpu: None })
}
