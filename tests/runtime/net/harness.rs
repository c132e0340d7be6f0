//! Starts runs and collects their reports and traces.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{Conditions, Latency, Network};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Outcome, Parameters, Value};
use rumormill_net::{LaunchConfig, NetReport, Supervisor};

/// The arguments that make this test binary a peer process.
pub fn peer_args() -> Vec<String> {
    ["peer_process", "--exact", "--ignored", "--nocapture"].map(String::from).to_vec()
}

/// A launch config for this test binary, on a network without latency.
pub fn launch(protocol: &str, parameters: Parameters, peers: u32) -> LaunchConfig {
    let mut launch = LaunchConfig::new(std::env::current_exe().unwrap(), protocol, parameters, peers);
    launch.args = peer_args();
    launch.seed = 7;
    launch.plan.network = Network { latency: Latency::Constant(Duration::ZERO), conditions: Conditions::default() };
    launch
}

/// Configures a run of the flood protocol in which peer 1 originates all `messages`.
pub fn flood(peers: u32, messages: u64, adjust: impl FnOnce(&mut LaunchConfig)) -> LaunchConfig {
    let shares: Arc<[u64]> = (1..=peers).map(|peer| if peer == 1 { messages } else { 0 }).collect();
    let parameters =
        [("peers", Value::Count(peers.into())), ("messages", Value::PerPeer(shares)), ("durable", Value::Flag(true))];
    let mut launch = launch("flood", Parameters(parameters.map(|(name, value)| (name.into(), value)).into()), peers);
    adjust(&mut launch);
    launch
}

/// Runs to the end, and returns the report and the whole trace.
pub async fn run(launch: LaunchConfig) -> (NetReport, Vec<Event>) {
    finish(Supervisor::start(launch, Vec::new()).await.unwrap()).await
}

/// Reads events until every condition has matched at least once, and returns the events read.
pub async fn until(supervisor: &mut Supervisor, conditions: &[&dyn Fn(&Event) -> bool]) -> Vec<Event> {
    let mut trace = Vec::new();
    while !conditions.iter().all(|holds| trace.iter().any(holds)) {
        trace.extend(supervisor.next_events().await.expect("the run ended before the conditions were met"));
    }
    trace
}

/// Waits for the run to end, and returns its report and trace.
pub async fn finish(supervisor: Supervisor) -> (NetReport, Vec<Event>) {
    finish_after(Vec::new(), supervisor).await
}

/// Like `finish`, but appends to the events already read in `trace`.
pub async fn finish_after(mut trace: Vec<Event>, mut supervisor: Supervisor) -> (NetReport, Vec<Event>) {
    while let Some(events) = supervisor.next_events().await {
        trace.extend(events);
    }
    let report = supervisor.wait().await;
    for &pid in &report.pids {
        assert!(!alive(pid), "process {pid} is left after the run");
    }
    (report, trace)
}

pub fn assert_completed(report: &NetReport) {
    assert_eq!(report.outcome, Some(Outcome::Completed), "{report:#?}");
}

/// Whether a process exists and is not a zombie.
pub fn alive(pid: u32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat"))
        .is_ok_and(|stat| !stat.rsplit(')').next().unwrap_or("").trim_start().starts_with('Z'))
}

pub fn of(trace: &[Event], kind: Kind) -> Vec<&Event> {
    trace.iter().filter(|event| event.kind == kind).collect()
}
