//! Tests that a branch equals its parent up to the branch point, and applies the requested change from there.

use rumormill_core::plan::Peers;
use rumormill_core::trace::Event;
use rumormill_trace::Run;
use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::tests::workbench;

fn run(workbench: &Workbench, resolved: Resolved, folder: &TempDir) -> (RunFile, Vec<Event>) {
    let run_request = RunRequest { record: Some(folder.path().into()), ..resolved.run_request };
    let file = workbench.start(Resolved { run_request, ..resolved }, Box::new(())).unwrap().wait();
    let events = Run::open(&file.name, folder.path()).unwrap().events().collect::<Result<_, _>>().unwrap();
    (file, events)
}

fn parent(workbench: &Workbench, folder: &TempDir) -> (RunFile, Vec<Event>) {
    let values = [("peers".to_string(), json!(10)), ("messages".to_string(), json!("2"))].into();
    let run_request = RunRequest { values, seed: 3, ..RunRequest::new("flood-faults") };
    run(workbench, workbench.resolve(run_request).unwrap(), folder)
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn unchanged_branch_reproduces_parent_run() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let (file, events) = parent(&workbench, &folder);
    for (at, threads) in [(0, 1), (1_000, 1), (1_500, 2), (5_999, 1), (6_100, 2)] {
        let mut resolved = workbench.branch(&file, millis(at), &Change::default()).unwrap();
        resolved.run_request.threads = threads;
        let (branch, again) = run(&workbench, resolved, &folder);
        assert_eq!((&branch.digest, branch.outcome), (&file.digest, file.outcome), "{at} ms");
        assert_eq!(branch.parent, Some(Parent { run: file.name.clone(), at_s: at as f64 / 1e3 }));
        assert!(again == events, "{at} ms");
    }
}

#[test]
fn a_branch_diverges_at_the_requested_time() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let (file, events) = parent(&workbench, &folder);
    let two = || Peers::Numbers(vec![1, 2]);
    let changes = [
        Change { faults: vec![Fault::Crash { peers: two() }], ..Change::default() },
        Change { faults: vec![Fault::Request { peers: two(), text: "sync".into() }], ..Change::default() },
        Change { values: [("loss".to_string(), json!(0.0))].into(), ..Change::default() },
        Change { values: [("messages".to_string(), json!("3"))].into(), ..Change::default() },
    ];
    for change in changes {
        let at = workbench.branch_time(&file, millis(2_000)).unwrap();
        assert_eq!(at, millis(2_000));
        let (branch, others) = run(&workbench, workbench.branch(&file, at, &change).unwrap(), &folder);
        let before = events.iter().take_while(|event| event.time < Instant::ZERO + at).count();
        assert!(events[..before] == others[..before], "{change:?}");
        let first = &others[before];
        assert_eq!((first.kind, first.time), (rumormill_core::trace::Kind::Fault, Instant::ZERO + at), "{change:?}");
        assert_ne!(branch.digest, file.digest, "{change:?}");
        assert_eq!((branch.by_hand, branch.plan.faults.len()), (1, file.plan.faults.len() + 1));
    }
}

#[test]
fn branching_does_not_need_the_experiment_file() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let (file, _) = parent(&workbench, &folder);
    let file = RunFile { source: "nothing".into(), experiment: "gone".into(), ..file };
    let change = Change { values: [("anti_entropy".to_string(), json!("no"))].into(), ..Change::default() };
    let resolved = workbench.branch(&file, millis(500), &change).unwrap();
    assert_eq!((resolved.experiment.name.as_str(), resolved.setup.peers), ("gone", 10));
    let same = workbench.branch(&file, millis(500), &Change::default()).unwrap();
    assert_eq!(run(&workbench, same, &folder).0.digest, file.digest);
}

#[test]
fn an_invalid_branch_request_is_rejected_with_the_field_name() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let (file, _) = parent(&workbench, &folder);
    let error_of = |change: Change| workbench.branch(&file, millis(500), &change).unwrap_err().to_string();
    let fault = |fault| Change { faults: vec![Fault::Heal, fault], ..Change::default() };
    let value = |name: &str, value| Change { values: [(name.to_string(), value)].into(), ..Change::default() };
    let crash = Fault::Crash { peers: Peers::Numbers(vec![11]) };
    assert!(error_of(fault(crash)).starts_with("faults[1].peers: peer 11 does not exist"));
    let request = Fault::Request { peers: Peers::All, text: "sing".into() };
    assert!(error_of(fault(request)).starts_with("faults[1].text: \"sing\" is not a request"));
    assert!(error_of(value("peers", json!(7))).starts_with("peers: "), "{}", error_of(value("peers", json!(7))));
    assert!(error_of(value("sync_every", json!("1s"))).starts_with("sync_every: the run has no such parameter"));
    assert!(error_of(value("loss", json!("much"))).starts_with("loss: "));
    assert!(
        workbench.branch_time(&file, Duration::from_secs(1_000)).unwrap_err().to_string().starts_with("at: the run")
    );
    let real = RunFile { mode: rumormill_trace::Mode::Processes, ..file.clone() };
    assert!(
        workbench.branch(&real, millis(500), &Change::default()).unwrap_err().to_string().contains("only a simulation")
    );
}
