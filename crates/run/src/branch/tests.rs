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

fn millis(millis: u64) -> At {
    At::Time(Instant::ZERO + Duration::from_millis(millis))
}

fn setting(name: &str, value: Json) -> Change {
    Change { values: [(name.to_string(), value)].into(), ..Change::default() }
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
        let Parent { run, at_s } = branch.parent.unwrap();
        assert_eq!((run, (at_s * 1e3).round()), (file.name.clone(), at as f64));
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
        setting("loss", json!(0.5)),
    ];
    for change in changes {
        let at = Duration::from_millis(2_000);
        let (branch, others) = run(&workbench, workbench.branch(&file, millis(2_000), &change).unwrap(), &folder);
        let before = events.iter().take_while(|event| event.time < Instant::ZERO + at).count();
        assert!(events[..before] == others[..before], "{change:?}");
        let first = &others[before];
        assert_eq!((first.kind, first.time), (rumormill_core::trace::Kind::Fault, Instant::ZERO + at), "{change:?}");
        assert_ne!(branch.digest, file.digest, "{change:?}");
        assert_eq!(branch.plan.faults[branch.plan.faults.len() - branch.by_hand as usize].at, at, "{change:?}");
    }
}

#[test]
fn a_parameter_of_a_branch_takes_effect_or_is_refused() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let values = [("peers".to_string(), json!(30)), ("messages".to_string(), json!("5"))].into();
    let resolved = workbench.resolve(RunRequest { values, ..RunRequest::new("flood") }).unwrap();
    let (file, _) = run(&workbench, resolved, &folder);
    let branch = |name, value| workbench.branch(&file, millis(30), &setting(name, value));

    let (lossy, _) = run(&workbench, branch("loss", json!(0.5)).unwrap(), &folder);
    assert!(file.messages.dropped == 0 && lossy.messages.dropped > lossy.messages.sent / 4, "{:?}", lossy.messages);
    let lossless = workbench.branch(&lossy, millis(31), &setting("loss", json!(0))).unwrap();
    assert!(run(&workbench, lossless, &folder).0.messages.dropped < lossy.messages.dropped / 4);
    let (narrow, _) = run(&workbench, branch("fanout", json!(2)).unwrap(), &folder);
    assert_ne!(narrow.messages.sent, file.messages.sent);

    let refusal = |name, value| branch(name, value).unwrap_err().to_string();
    assert!(refusal("degree", json!(2)).starts_with("degree: it shapes the network"));
    assert!(refusal("messages", json!("9")).starts_with("messages: each peer gets its value when it starts"));
    assert!(refusal("durable", json!("yes")).starts_with("durable: from the branch point on"));
    let offered: Vec<String> = changeable_parameters(&file).into_iter().map(|parameter| parameter.name).collect();
    let is_offered = ["loss", "fanout", "degree", "peers"].map(|name| offered.iter().any(|it| it == name));
    assert_eq!(is_offered, [true, true, false, false]);
}

#[test]
fn a_run_that_does_not_repeat_cannot_be_branched() {
    let (workbench, folder) = (workbench(), tempfile::tempdir().unwrap());
    let (file, _) = parent(&workbench, &folder);
    let other = RunFile { seed: file.seed + 1, ..file };
    let error = workbench.branch(&other, millis(500), &Change::default()).unwrap_err().to_string();
    assert!(error.contains("differs from its recording"), "{error}");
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
    let crash = Fault::Crash { peers: Peers::Numbers(vec![11]) };
    assert!(error_of(fault(crash)).starts_with("faults[1].peers: peer 11 does not exist"));
    let request = Fault::Request { peers: Peers::All, text: "sing".into() };
    assert!(error_of(fault(request)).starts_with("faults[1].text: \"sing\" is not a request"));
    assert!(error_of(setting("peers", json!(7))).starts_with("peers: "), "{}", error_of(setting("peers", json!(7))));
    assert!(error_of(setting("sync_every", json!("1s"))).starts_with("sync_every: the run has no such parameter"));
    assert!(error_of(setting("loss", json!("much"))).starts_with("loss: "));
    let late = workbench.branch(&file, millis(1_000_000), &Change::default());
    assert!(late.unwrap_err().to_string().starts_with("at: the run"));
    let real = RunFile { mode: rumormill_trace::Mode::Processes, ..file.clone() };
    assert!(
        workbench.branch(&real, millis(500), &Change::default()).unwrap_err().to_string().contains("only a simulation")
    );
}
