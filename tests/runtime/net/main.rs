//! Tests with real processes and sockets. The peer processes run this test binary's [`peer_process`].
#![allow(clippy::unwrap_used)]

mod faults;
mod harness;
mod lifecycle;
mod loopback;
mod nodes;
mod ping;
mod probe;
mod system;
mod usage;

use std::time::Duration;

use rumormill_core::Launch;
use rumormill_flood_protocol::Flood;
use rumormill_net::{Assignment, Supervisor, peer_main};

use harness::{flood, peer_args};
use probe::Probe;

/// The main function of a peer process. Without an assignment on standard input, it does nothing.
#[test]
#[ignore = "the other tests start this as their peer processes"]
fn peer_process() {
    let Ok(assignment) = Assignment::read(std::io::stdin().lock()) else { return };
    let ended = match assignment.protocol.as_str() {
        "probe" => peer_main::<Probe>(assignment, Probe::config),
        _ => peer_main::<Flood>(assignment, Flood::config),
    };
    if let Err(error) = ended {
        eprintln!("{error}");
        std::process::exit(1);
    }
    std::process::exit(0);
}

/// A supervisor process for a test to kill. It prints its peers' process ids and runs for a minute.
#[test]
#[ignore = "another test starts this, and kills it"]
fn supervisor_process() {
    if std::env::var_os("RUMORMILL_TEST_SUPERVISOR").is_none() {
        return;
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let mut launch = flood(4, 0, |_| {});
        launch.args = peer_args();
        launch.until_time_limit = true;
        let supervisor = Supervisor::start(launch, Vec::new()).await.unwrap();
        let pids: Vec<String> = supervisor.pids().iter().map(u32::to_string).collect();
        println!("pids {}", pids.join(" "));
        tokio::time::sleep(Duration::from_secs(60)).await;
    });
}
