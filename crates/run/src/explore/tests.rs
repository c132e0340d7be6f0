//! Tests that a search reports each kind of protocol bug with its seed.

use std::collections::HashSet;
use std::path::Path;
use std::time::Duration;

use rumormill_core::property::{Peer, Property};
use rumormill_core::{Context, Launch, Never, Outcome, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_experiment::Gallery;
use rumormill_search::Finding;
use serde::{Deserialize, Serialize};

use super::*;
use crate::{PeerCommand, Registry, Sweep};

/// A test protocol in which every peer greets all others. The configuration selects the bug to inject.
struct Greeter(u32);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Greeting {
    Plain(u32),
    Tagged(Tagged),
}

/// An internally tagged enum, which the wire format cannot decode because it is not self-describing.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Hello,
}

impl Wire for Greeting {}

impl Protocol for Greeter {
    type Config = String;
    type Message = Greeting;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        match cx.config.as_str() {
            "codec" => cx.send_all(cx.neighbors.iter().copied(), &Greeting::Tagged(Tagged::Hello)),
            "hash" => {
                for number in (0..20).collect::<HashSet<_>>() {
                    cx.send(cx.me, Greeting::Plain(number));
                }
            }
            _ => cx.send_all(cx.neighbors.iter().copied(), &Greeting::Plain(0)),
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, _: Greeting) {
        self.0 += 1;
        if cx.me == PeerId(2) {
            assert!(cx.config != "panic", "no greetings");
            self.on_timer(cx, ());
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        if cx.config == "loop" {
            cx.set_timer(Duration::ZERO, ());
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, request: Never) {
        match request {}
    }
}

impl Launch for Greeter {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.text("bug").map(String::from)
    }

    fn peer(bug: &String, _: Seat) -> Self {
        assert!(bug != "constructor", "no peers");
        Self(0)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::always_each("calm", "no peer is greeted", |peer: &Peer<'_, Self>| {
            assert!(peer.config != "property", "cannot tell");
            peer.config != "violation" || peer.state.0 == 0
        })]
    }
}

const STOP: &str = r#"stop = time_limit("1s"),"#;

/// Writes an experiment with this bug and these further arguments, and returns a request for its seeds 5 to 7.
fn greeter(folder: &Path, bug: &str, arguments: &str) -> (Workbench, SearchRequest) {
    let file = folder.join("greeter.star");
    let source = format!(
        r#"experiment(title = "Greeter", about = "", protocol = "greeter", topology = full(), {arguments}
            parameters = [count("peers", 3, min = 1, help = ""), choice("bug", "{bug}", choices = ["{bug}"], help = "")],
            faults = [at("500ms", heal()), at("2s", heal())])"#
    );
    std::fs::write(&file, source).unwrap();
    let peer = PeerCommand { binary: "/nonexistent".into(), args: Vec::new() };
    let registry = Registry::empty().opaque_protocol::<Greeter>("greeter");
    let workbench = Workbench { gallery: Gallery::empty(), registry, peer };
    let run_request = RunRequest::new(file.to_str().unwrap());
    (workbench, SearchRequest { threads: 2, failures: folder.into(), ..SearchRequest::new(run_request, 5..=7) })
}

/// Explores seeds 5 to 7, and checks that the saved counterexample reproduces the failure.
fn explore(bug: &str, check: &str) -> Found {
    let folder = tempfile::tempdir().unwrap();
    let (workbench, request) = greeter(folder.path(), bug, &format!("{STOP} {check}"));
    let cancel = AtomicBool::new(false);
    let found = workbench.search(&request, |_| {}, &cancel).unwrap();
    assert_eq!(found.unsaved, None);
    if let Some(failure) = &found.failure {
        let run_request = RunRequest { seed: failure.seed, ..RunRequest::new(failure.file.to_str().unwrap()) };
        let again = workbench.wait_for(workbench.resolve(run_request).unwrap(), &cancel).unwrap();
        assert_eq!((again.outcome, again.violations.first()), (Some(failure.outcome), failure.violation.as_ref()));
    }
    found
}

/// Returns `((property, violating peer, peer count), message)` for the violation in the shrunk run.
fn violation(bug: &str) -> ((String, u32, u32), String) {
    let failure = explore(bug, "").failure.unwrap();
    let violation = failure.violation.unwrap();
    assert!(failure.seed == 5 && violation.event.is_some(), "{violation:?}");
    ((violation.property, violation.peer, failure.peers), violation.text)
}

#[test]
fn properties_are_checked_unless_the_experiment_opts_out() {
    assert_eq!(violation("violation").0.0, "calm");
    let unchecked = explore("violation", "check = [],");
    assert_eq!((unchecked.held, unchecked.failure, unchecked.checked.len()), (3, None, 0));
    let found = explore("none", "");
    assert_eq!((found.held, found.checked[0].as_str(), found.faults_applied, found.faults_planned), (3, "calm", 3, 6));
}

#[test]
fn panic_report_includes_peer_and_source_location() {
    let (what, text) = violation("panic");
    assert_eq!(what, ("no_panic".into(), 2, 2));
    assert!(text.starts_with(concat!("panicked at ", file!())) && text.ends_with("no greetings"), "{text}");
    let (what, text) = violation("property");
    assert!(what.0 == "calm" && text.starts_with("the property panicked") && text.ends_with("cannot tell"), "{text}");
    let unchecked = explore("panic", "check = [],").failure.unwrap();
    assert!(unchecked.seed == 5 && unchecked.error.unwrap().ends_with("no greetings"));
}

#[test]
fn an_endless_timer_loop_is_detected_even_without_property_checks() {
    let failure = explore("loop", "check = [],").failure.unwrap();
    assert!(failure.error.unwrap().starts_with("peer 2: it set more than 131072 timers"));
}

#[test]
fn undecodable_message_fails_the_simulation() {
    assert!(
        explore("codec", "").failure.unwrap().error.unwrap().starts_with("Tagged(Hello) does not survive its codec")
    );
}

#[test]
fn nondeterminism_report_shows_first_divergent_event() {
    let Found { failure, nondeterminism, .. } = explore("hash", "");
    let Nondeterminism { seed, text } = nondeterminism.unwrap();
    assert_eq!((failure, seed, text.matches("at 0ns on peer 1: Sent Plain(").count()), (None, 5, 2), "{text}");
}

#[test]
fn a_search_that_is_over_examines_its_first_failure_for_a_mistake() {
    let folder = tempfile::tempdir().unwrap();
    // The mistake is the missing stop rule: no peer is ever done.
    let (workbench, request) = greeter(folder.path(), "none", "");
    let prepared = workbench.prepare_search(&request).unwrap();
    let Some(Finding::Counterexample(mut other)) = prepared.search().unwrap().run().finding else {
        panic!("a run without an end is a failure");
    };
    other.report.outcome = Outcome::Failed;
    let mut findings = prepared.search().unwrap().run();
    findings.further.push(*other);
    findings.is_cancelled = true;
    let error = prepared.conclude(findings).unwrap_err().to_string();
    assert!(error.contains("it has no stop rule"), "{error}");
}

#[test]
fn a_sweep_keeps_the_message_of_a_panic() {
    let cases =
        [("panic", "", "no greetings"), ("panic", "check = [],", "no greetings"), ("constructor", "", "no peers")];
    for (bug, check, message) in cases {
        let folder = tempfile::tempdir().unwrap();
        let (workbench, SearchRequest { run_request, seeds, .. }) =
            greeter(folder.path(), bug, &format!("{STOP} {check}"));
        let sweep = Sweep { run_request, parameter: "peers".into(), points: vec![3.into()], seeds };
        let runs = workbench.sweep(&sweep, 1, |_| {}, &AtomicBool::new(false)).unwrap();
        let error = sweep.summary(&runs, false).points.remove(0).error.unwrap();
        assert!(error.seed == 5 && error.text.contains(message), "{error:?}");
    }
}
