//! Branching: a new run that shares a prefix with a recorded one and applies a change at the branch point.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::rewind::At;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::{Instant, Parameters, Value};
use rumormill_sim::SettingsError;
use rumormill_trace::{Parent, RunFile};
use serde_json::Value as Json;

use super::run_request::parameter_problem;
use super::{Mode, Resolved, RunRequest, Speed, Workbench, limits};
use rumormill_experiment::{Experiment, Kind, Parameter, Problem, Problems, Setup, Stop, Values};

/// The point at which a run branches from its parent.
#[derive(Clone, Debug, PartialEq)]
pub struct Branched {
    /// The parent, as recorded in the new run's file.
    pub parent: Parent,
    /// The time of the branch point. The new run executes at full speed until then.
    pub at: Duration,
    /// The number of manually injected faults in the new run's plan.
    pub by_hand: u32,
}

/// The changes to apply at the branch point.
#[derive(Clone, Debug, Default)]
pub struct Change {
    /// Faults to inject, in this order.
    pub faults: Vec<Fault>,
    /// New parameter values.
    pub values: Values,
    /// Overrides the parent's time limit.
    pub time_limit: Option<Duration>,
}

impl Workbench {
    /// Returns a run that is identical to `parent` until `at`, and then applies `change`. It runs at full speed until
    /// `at`. Only the parent's run file is needed, so its experiment may have been edited or deleted. An empty change
    /// reproduces the parent and its digest.
    ///
    /// # Errors
    /// When the parent is not a simulation, or the change is invalid. Each problem names its field.
    pub fn branch(&self, parent: &RunFile, at: Duration, change: &Change) -> Result<Resolved, Problems> {
        if parent.mode != rumormill_trace::Mode::Sim {
            let message = format!("{} ran as {}, and only a simulation can be branched", parent.name, parent.mode);
            return Err(Problem::new(message).next("run the experiment as sim").into());
        }
        let protocol = self.protocol_of_run(parent)?;
        let experiment = experiment_of(parent);
        let mut setup = setup_of(parent);
        if let Some(time_limit) = change.time_limit {
            setup.stop.time_limit = time_limit;
        }
        let planned = setup.plan.faults.len();
        let parameters = changed(&experiment, parent, &change.values)?;
        if !parameters.0.is_empty() {
            setup.plan.faults.push(Timed { at, fault: Fault::Set { parameters } });
        }
        for fault in &change.faults {
            setup.plan.faults.push(Timed { at, fault: fault.clone() });
        }
        let run_request = RunRequest {
            values: values_of(parent),
            mode: Mode::Sim,
            seed: parent.seed,
            threads: parent.threads.max(1),
            speed: Speed::Max,
            check: Some(parent.checks.clone()),
            branch: Some(Branched {
                parent: Parent { run: parent.name.clone(), at_s: at.as_secs_f64() },
                at,
                by_hand: parent.by_hand + (setup.plan.faults.len() - planned) as u32,
            }),
            ..RunRequest::new(parent.experiment.clone())
        };
        let resolved = Resolved { run_request, experiment, setup };
        limits::check(&resolved, protocol.state_bytes(), 1)?;
        protocol.check(&resolved.setup.parameters).map_err(|error| parameter_problem(&error))?;
        protocol.check_settings(&resolved.settings()).map_err(|error| fault_problem(&error, planned))?;
        Ok(resolved)
    }

    /// Returns the earliest fault time that is ordered after all events up to `after`: either `after` or 1 ns later.
    ///
    /// # Errors
    /// When the run is not a simulation, or ended before `after`.
    pub fn branch_time(&self, parent: &RunFile, after: Duration) -> Result<Duration, Problem> {
        let (Ok(protocol), rumormill_trace::Mode::Sim) = (self.protocol_of_run(parent), parent.mode) else {
            let problem = Problem::new(format!("{} cannot be re-executed by this program", parent.name));
            return Err(problem.next("only a simulation can be branched"));
        };
        let ended = parent.outcome.is_some() && after.as_secs_f64() > parent.virtual_seconds;
        if ended {
            let message = format!("the run ended after {} s", parent.virtual_seconds);
            return Err(Problem::field("at", message).next("choose an earlier time"));
        }
        let simulation = protocol.rewind(&parent.parameters, super::settings_of(parent, 1));
        let mut simulation =
            simulation.map_err(|error| Problem::new(format!("{} cannot run: {error}", parent.name)))?;
        let at = simulation.fault_time(At::Time(Instant::ZERO + after), Instant::MAX);
        at.map(|at| at.since(Instant::ZERO)).map_err(|error| Problem::field("at", error.to_string()))
    }
}

/// Rebuilds the experiment from the parent's run file, because the experiment file may have changed.
fn experiment_of(parent: &RunFile) -> Experiment {
    // The experiment's data files are not recorded. They are not needed, because the recorded plan was built from them.
    let read = Experiment::read(&parent.experiment, parent.source.as_str(), None).ok();
    let experiment = read.filter(|read| read.protocol == parent.protocol);
    experiment.unwrap_or_else(|| Experiment {
        name: parent.experiment.clone(),
        title: parent.title.clone(),
        about: String::new(),
        protocol: parent.protocol.clone(),
        modes: Mode::ALL.to_vec(),
        parameters: Vec::new(),
        check: parent.checks.clone(),
        network: String::new(),
        faults: Vec::new(),
        stop: String::new(),
        source: parent.source.as_str().into(),
        path: None,
        variables: Default::default(),
    })
}

fn setup_of(parent: &RunFile) -> Setup {
    let mut totals = BTreeMap::new();
    for (name, value) in &parent.parameters.0 {
        if let Value::PerPeer(values) = value {
            totals.insert(name.clone(), values.iter().sum());
        }
    }
    let settings = super::settings_of(parent, 1);
    Setup {
        totals,
        parameters: parent.parameters.clone(),
        peers: parent.peers,
        topology: parent.topology,
        plan: parent.plan.clone(),
        stop: Stop {
            targets_met: settings.stop == rumormill_sim::StopRule::TargetsMet,
            time_limit: settings.time_limit,
        },
    }
}

fn values_of(parent: &RunFile) -> Values {
    let values = parent.values.as_object().into_iter().flatten();
    values.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the parameters whose values differ from the parent's.
fn changed(experiment: &Experiment, parent: &RunFile, values: &Values) -> Result<Parameters, Problems> {
    let (mut changes, mut problems) = (BTreeMap::new(), Vec::new());
    for (name, value) in values {
        match read(experiment, parent, name, value) {
            Ok(value) if parent.parameters.0.get(name) == Some(&value) => {}
            Ok(value) => _ = changes.insert(name.clone(), value),
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok(Parameters(changes)) } else { Err(Problems(problems)) }
}

/// Parses a user's value as the parameter's type.
fn read(experiment: &Experiment, parent: &RunFile, name: &str, value: &Json) -> Result<Value, Problem> {
    let Some(known) = parent.parameters.0.get(name) else {
        let known: Vec<&str> = parent.parameters.0.keys().map(String::as_str).collect();
        let problem = Problem::field(name, "the run has no such parameter");
        return Err(problem.next(format!("available: {}", known.join(", "))));
    };
    let parameter = experiment.parameter(name).cloned().unwrap_or_else(|| of_type(name, known));
    match parameter.read(value)? {
        Value::Text(_) if parameter.kind == Kind::Expression => {
            Ok(Value::PerPeer(parameter.evaluate(value, parent.peers, &parent.parameters.0)?))
        }
        value => Ok(value),
    }
}

/// Infers a parameter's declaration from its value.
fn of_type(name: &str, value: &Value) -> Parameter {
    let kind = match value {
        Value::Count(_) => Kind::Count,
        Value::Number(_) => Kind::Number,
        Value::Flag(_) => Kind::Flag,
        Value::Span(_) => Kind::Span,
        Value::PerPeer(_) => Kind::Expression,
        _ => Kind::Text,
    };
    Parameter {
        name: name.into(),
        kind,
        default: Json::Null,
        help: String::new(),
        min: None,
        max: None,
        choices: Vec::new(),
        variables: vec!["peerid".into()],
    }
}

/// Converts a validation error to a problem that names the offending request field. The request's faults follow the
/// `planned` ones.
fn fault_problem(error: &SettingsError, planned: usize) -> Problem {
    match error {
        SettingsError::Fault { index, error } if *index >= planned => match &**error {
            SettingsError::Unchangeable { parameter, why, .. } => Problem::field(parameter, why),
            SettingsError::Parameter { error, .. } => parameter_problem(error),
            _ => Problem::field(format!("faults[{}]{}", index - planned, error.field()), error.why()),
        },
        _ => Problem::field(error.field(), error.why()),
    }
}

#[cfg(test)]
mod tests;
