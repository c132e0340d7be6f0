//! End-to-end tests of runs: simulation, recording, replay and exploration.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_core::trace::Event;
use rumormill_core::{Instant, Outcome};
use rumormill_trace::{Run, RunFile};
use serde_json::json;

use super::{Mode, Observer, PeerCommand, Progress, RunRequest, SearchRequest, Speed, Workbench};
use crate::Registry;
use rumormill_experiment::Gallery;

/// Returns a workbench with the flood and its experiments.
pub(crate) fn workbench() -> Workbench {
    // This crate has no peer binary, so tests that start peer processes live elsewhere.
    let peer = PeerCommand { binary: "/nonexistent/rumormill".into(), args: vec!["peer".into()] };
    let gallery = Gallery::empty().with_embedded(rumormill_test_kit::FLOOD_EXPERIMENTS);
    let registry = Registry::empty().protocol::<rumormill_flood_protocol::Flood>("flood");
    Workbench { gallery, registry, peer }
}

fn run_request(values: &[(&str, serde_json::Value)]) -> RunRequest {
    let values = values.iter().map(|(name, value)| ((*name).to_string(), value.clone())).collect();
    RunRequest { values, ..RunRequest::new("flood") }
}

fn run(run_request: RunRequest) -> RunFile {
    let workbench = workbench();
    workbench.start(workbench.resolve(run_request).unwrap(), Box::new(())).unwrap().wait()
}

fn digest(run_request: RunRequest) -> String {
    run(run_request).digest.unwrap()
}

fn error_of(run_request: RunRequest) -> String {
    workbench().resolve(run_request).unwrap_err().to_string()
}

/// An observer that counts the calls of its methods.
#[derive(Clone, Default)]
struct Counter(Arc<Mutex<Calls>>);

#[derive(Debug, Default)]
struct Calls {
    event: u64,
    clock: u64,
    ended: u64,
}

impl Observer for Counter {
    fn wants_events(&self) -> bool {
        true
    }

    fn event(&mut self, _: &Event) {
        self.0.lock().unwrap().event += 1;
    }

    fn clock(&mut self, _: Instant, _: &Progress) {
        self.0.lock().unwrap().clock += 1;
    }

    fn ended(&mut self, _: &RunFile) {
        self.0.lock().unwrap().ended += 1;
    }
}

#[test]
fn completion_is_recorded_in_the_run_file_and_reported_to_the_observer() {
    let workbench = workbench();
    let counter = Counter::default();
    let messages = json!("100 if peerid == 1 else 0");
    let handle = workbench
        .start(workbench.resolve(run_request(&[("messages", messages)])).unwrap(), Box::new(counter.clone()))
        .unwrap();
    let file = handle.wait();
    assert_eq!((file.outcome, &file.error), (Some(Outcome::Completed), &None));
    assert_eq!((file.targets["messages"].met, file.targets["messages"].peers), (10, 10));
    let calls = counter.0.lock().unwrap();
    assert!(calls.event > 1_000 && calls.clock > 0 && calls.ended == 1, "{calls:?}");
}

#[test]
fn digest_is_independent_of_threads_and_recording() {
    let first = digest(run_request(&[]));
    assert_eq!(first, digest(RunRequest { threads: 2, ..run_request(&[]) }));
    assert_ne!(first, digest(RunRequest { seed: 2, ..run_request(&[]) }));
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(first, digest(RunRequest { record: Some(folder.path().into()), ..run_request(&[]) }));
}

#[test]
fn replay_reproduces_recorded_digest() {
    let folder = tempfile::tempdir().unwrap();
    let run_request = RunRequest { record: Some(folder.path().into()), ..RunRequest::new("flood-faults") };
    let file = run(RunRequest { seed: 3, ..run_request });
    let recorded = Run::open(&file.name, folder.path()).unwrap();
    assert_eq!(recorded.file(), &file);
    assert!(recorded.events().count() > 100);
    let replayed = workbench().replay(recorded.file(), 2, &mut |_| {}, &AtomicBool::new(false)).unwrap().unwrap();
    assert!(replayed.same, "{replayed:?}");
    let other = RunFile { seed: 4, ..file };
    assert!(!workbench().replay(&other, 1, &mut |_| {}, &AtomicBool::new(false)).unwrap().unwrap().same);
}

#[test]
fn a_speed_limited_run_can_be_stopped() {
    let workbench = workbench();
    let run_request = RunRequest { speed: Speed::Times(0.01), ..run_request(&[]) };
    let handle = workbench.start(workbench.resolve(run_request).unwrap(), Box::new(())).unwrap();
    std::thread::sleep(Duration::from_millis(60));
    assert!(!handle.is_ended());
    handle.stop();
    let file = handle.wait();
    assert_eq!(file.outcome, Some(Outcome::Stopped));
    assert!(file.virtual_seconds < 0.1, "{}", file.virtual_seconds);
}

#[test]
fn invalid_requests_are_rejected_before_the_run() {
    assert!(error_of(run_request(&[("peers", json!(0))])).starts_with("peers: 0 is not between 1 and 16777215"));
    assert!(error_of(run_request(&[("peers", json!(1_000_000_000))])).starts_with("peers: "));
    let too_many_peers = RunRequest { mode: Mode::Processes, ..run_request(&[("peers", json!(5_000))]) };
    assert_eq!(
        error_of(too_many_peers),
        "peers: 5000 real peers exceed the limit of 1000 (run it as sim, or use fewer peers)"
    );
    let too_many_processes =
        RunRequest { mode: Mode::Processes, peers_per_process: 1, ..run_request(&[("peers", json!(500))]) };
    assert!(error_of(too_many_processes).starts_with("peers-per-process: 500 processes"));
    assert!(error_of(RunRequest { threads: 0, ..run_request(&[]) }).starts_with("threads: "));
    assert!(error_of(RunRequest { time_limit: Some(Duration::ZERO), ..run_request(&[]) }).starts_with("time-limit: "));
    assert!(error_of(RunRequest::new("flod")).contains("did you mean flood?"));
    let mut empty = workbench();
    empty.registry = Registry::empty().protocol::<rumormill_flood_protocol::Flood>("floods");
    assert!(empty.resolve(run_request(&[])).unwrap_err().to_string().contains("did you mean floods?"));
}

#[test]
fn a_missing_peer_binary_fails_the_run() {
    let file = run(RunRequest { mode: Mode::Processes, ..run_request(&[]) });
    assert_eq!(file.outcome, Some(Outcome::Failed));
    assert!(file.error.unwrap().contains("/nonexistent/rumormill"));
}

#[test]
fn an_unwritable_folder_is_reported_before_the_run() {
    let folder = tempfile::NamedTempFile::new().unwrap();
    let workbench = workbench();
    let run_request = RunRequest { record: Some(folder.path().join("runs")), ..run_request(&[]) };
    let error = workbench.start(workbench.resolve(run_request).unwrap(), Box::new(())).unwrap_err().to_string();
    assert!(error.contains("runs"), "{error}");
}

#[test]
fn an_injected_bug_is_found_shrunk_and_saved() {
    let folder = tempfile::tempdir().unwrap();
    let tried = AtomicU64::new(0);
    let values = [("anti_entropy".to_string(), json!(false))].into();
    let run_request = RunRequest { values, ..RunRequest::new("flood-faults") };
    let request =
        SearchRequest { threads: 2, failures: folder.path().into(), ..SearchRequest::new(run_request, 1..=20) };
    let found =
        workbench().search(&request, |_| _ = tried.fetch_add(1, Ordering::Relaxed), &AtomicBool::new(false)).unwrap();
    assert_eq!(found.unsaved, None);
    let failure = found.failure.unwrap();
    assert_eq!((failure.outcome, failure.minimal), (Outcome::Violated, true), "{failure:?}");
    assert_eq!(failure.violation.as_ref().unwrap().property, "eventual_delivery", "{failure:?}");
    assert!(failure.peers == 2 && failure.faults <= 2, "at most a fault and its recovery: {failure:?}");
    assert!(tried.into_inner() > 2 && failure.tries > 2);
    let again = run(RunRequest { seed: failure.seed, ..RunRequest::new(failure.file.display().to_string()) });
    assert_eq!((again.outcome, again.violations.first()), (Some(Outcome::Violated), failure.violation.as_ref()));
}

#[test]
fn flood_protocol_passes_under_faults_for_every_seed() {
    let folder = tempfile::tempdir().unwrap();
    let run_request = RunRequest::new("flood-faults");
    let seeds = rumormill_test_kit::scaled(8, 30);
    let request =
        SearchRequest { threads: 2, failures: folder.path().into(), ..SearchRequest::new(run_request, 1..=seeds) };
    let found = workbench().search(&request, |_| {}, &AtomicBool::new(false)).unwrap();
    assert_eq!((found.held, found.failure), (seeds, None));
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}
