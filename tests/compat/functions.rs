//! The built-in functions for experiment files keep their signatures and semantics.

use rumormill::core::plan::{Plan, Timed};
use rumormill::core::property::Gap;
use rumormill::core::{Duration, Parameters, Topology};
use rumormill_experiment::{Experiment, Values};

use crate::fixture;

#[test]
fn released_starlark_functions_produce_unchanged_plans() {
    let path = fixture::path("functions.star");
    let experiment = Experiment::read("functions", fixture::text("functions.star"), Some(path)).unwrap();
    assert_eq!((experiment.topic().as_str(), experiment.seed()), ("Tests", Some(7)));
    assert_eq!(experiment.variants(&Values::new()).len(), 2);
    // The fixture's JSON format is also used in run.json and in requests to the lab.
    let (parameters, cases): (Parameters, Vec<(Topology, bool, u64, Plan)>) =
        serde_json::from_str(&fixture::text("functions.json")).unwrap();
    assert_eq!(experiment.resolve(&Values::new()).unwrap().parameters, parameters);
    assert_eq!(cases.len(), 8);
    for (case, (topology, targets_met, seconds, plan)) in cases.into_iter().enumerate() {
        let setup = experiment.resolve(&Values::from_iter([("case".into(), case.into())])).unwrap();
        let found = (setup.topology, setup.stop.targets_met, setup.stop.time_limit);
        assert_eq!(found, (topology, targets_met, Duration::from_secs(seconds)), "case {case}");
        for (found, frozen) in setup.plan.faults.iter().zip(&plan.faults) {
            assert_eq!(found, frozen, "case {case}");
        }
        assert_eq!(setup.plan, plan, "case {case}");
    }
}

#[test]
fn sessions_fault_points_and_allowed_gaps_resolve_as_released() {
    let experiment = Experiment::read("functions", fixture::text("functions-2.star"), None).unwrap();
    assert_eq!(experiment.allowed_gaps(), [Gap::NoClients, Gap::NoSuccess, Gap::Idle, Gap::NoEvidence]);
    assert_faults_of_cases(&experiment, "functions-2.json");
}

/// Asserts that each of the three values of the parameter `case` gives the faults in the fixture `released`.
fn assert_faults_of_cases(experiment: &Experiment, released: &str) {
    let cases: Vec<Vec<Timed>> = serde_json::from_str(&fixture::text(released)).unwrap();
    assert_eq!(cases.len(), 3);
    for (case, faults) in cases.into_iter().enumerate() {
        let setup = experiment.resolve(&Values::from_iter([("case".into(), case.into())])).unwrap();
        assert_eq!(setup.plan.faults, faults, "case {case}");
    }
}

#[test]
fn strikes_commands_and_settings_of_hosts_resolve_as_released() {
    let path = fixture::path("functions-3.star");
    let experiment = Experiment::read("functions", fixture::text("functions-3.star"), Some(path)).unwrap();
    let gaps = [Gap::NoRecovery, Gap::Undecided, Gap::Storm, Gap::Sampled, Gap::HiddenState];
    assert_eq!(experiment.allowed_gaps(), gaps);
    assert_faults_of_cases(&experiment, "functions-3.json");
}
