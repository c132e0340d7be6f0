//! Tests of runs with real processes: they complete despite crashes and leave no orphans.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod completion;
mod manual_faults;
mod orphans;
mod reporter;
#[path = "../support/mod.rs"]
mod support;

use std::time::Duration;

use serde_json::json;
use support::processes::assert_all_exit;
use support::{eventually, processes};

/// Arguments for a run that sends its messages at intervals, and so lasts long enough for a test to intervene.
const LONG: [&str; 8] = ["run", "flood", "--as", "processes", "--peers", "10", "--messages", "100"];

/// The request that the web UI sends to start a run with real processes.
fn order() -> serde_json::Value {
    json!({
        "experiment": "flood", "values": {"peers": 10, "messages": "100"}, "as": "processes",
        "seed": 3, "speed": "1", "record": false,
    })
}

/// Waits until process `pid` has started `count` peer processes.
#[track_caller]
fn peers_of(pid: u32, count: usize) -> Vec<u32> {
    let peers = || processes::children(pid).into_iter().filter(|&pid| processes::is_peer(pid)).collect::<Vec<_>>();
    let found = eventually(Duration::from_secs(20), || Some(peers()).filter(|peers| peers.len() >= count));
    found.unwrap_or_else(|| panic!("{count} peer processes were expected; there are {:?}", peers()))
}
