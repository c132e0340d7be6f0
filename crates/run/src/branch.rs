//! Branching: a new run that shares a prefix with a recorded one and applies a change at the branch point.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, Timed};
use rumormill_core::{Instant, Parameters, Value};
use rumormill_experiment::{Experiment, Kind, Parameter, Problem, Problems, Reach, Setup, Stop, Values};
use rumormill_sim::SettingsError;
use rumormill_trace::{Parent, RunFile};
use serde_json::Value as Json;

use super::run_request::parameter_problem;
use super::{Mode, Resolved, RunRequest, Speed, Workbench, limits};
use crate::Runnable;
use crate::replay::end_of;
use crate::rewind::At;
use crate::takeover::add_manual_fault;
use crate::trial::simulation;

const NEW_RUN: &str = "start a new run with this value";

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
    /// Returns a run that is identical to `parent` up to and including `after`, and then applies `change`. It runs at
    /// full speed until then. Only the parent's run file is needed, so its experiment may have been edited or deleted.
    /// An empty change reproduces the parent and its digest.
    ///
    /// # Errors
    /// When the parent is not a simulation that repeats, or the change is invalid or has no effect. Each problem names
    /// its field.
    pub fn branch(&self, parent: &RunFile, after: At, change: &Change) -> Result<Resolved, Problems> {
        let at = self.branch_time(parent, after)?;
        let protocol = self.protocol_of_run(parent)?;
        let experiment = experiment_of(parent);
        let current = parameters_at(parent, at);
        let changed = changed(&experiment, parent, &current, &change.values)?;
        let (conditions, of_protocol) = reach_of(&experiment, &current, &changed)?;

        let mut run = parent.clone();
        if !changed.0.is_empty() {
            add_manual_fault(&mut run, Timed { at, fault: Fault::Set { parameters: changed } });
        }
        for fault in conditions.map(Fault::Conditions).iter().chain(&change.faults) {
            add_manual_fault(&mut run, Timed { at, fault: fault.clone() });
        }
        let mut setup = setup_of(&run);
        if let Some(time_limit) = change.time_limit {
            setup.stop.time_limit = time_limit;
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
                by_hand: run.by_hand,
            }),
            ..RunRequest::new(parent.experiment.clone())
        };
        let resolved = Resolved { run_request, experiment, setup };
        limits::check(&resolved, protocol.state_bytes(), 1)?;
        protocol.check(&resolved.setup.parameters).map_err(|error| parameter_problem(&error))?;
        let first_requested = run.plan.faults.len() - change.faults.len();
        protocol.check_settings(&resolved.settings()).map_err(|error| fault_problem(&error, first_requested))?;
        for name in of_protocol {
            require_effect(&*protocol, &resolved, at, &name, &current)?;
        }
        Ok(resolved)
    }

    /// Returns the earliest fault time that is ordered after all events up to `after`: either its time or 1 ns later.
    fn branch_time(&self, parent: &RunFile, after: At) -> Result<Duration, Problem> {
        if parent.mode != rumormill_trace::Mode::Sim {
            let message = format!("{} ran as {}, and only a simulation can be branched", parent.name, parent.mode);
            return Err(Problem::new(message).next("run the experiment as sim"));
        }
        if let At::Time(time) = after
            && parent.outcome.is_some()
            && time > end_of(parent)
        {
            let message = format!("the run ended after {} s", parent.virtual_seconds);
            return Err(Problem::field("at", message).next("choose an earlier time"));
        }
        match self.rewind(parent)?.fault_time(after, Instant::MAX) {
            Ok(at) => Ok(at.since(Instant::ZERO)),
            Err(error) => Err(Problem::field("at", error.to_string())),
        }
    }
}

/// Returns the parameters that a branch of this run may change.
#[must_use]
pub fn changeable_parameters(run: &RunFile) -> Vec<Parameter> {
    let experiment = experiment_of(run);
    let mut parameters = experiment.parameters.clone();
    parameters.retain(|parameter| {
        !is_dealt_at_start(parameter) && experiment.reach_of(&run.parameters, parameter) != Reach::Scenario
    });
    parameters
}

/// Whether a parameter is the number of peers, or gives each its share of the work.
fn is_dealt_at_start(parameter: &Parameter) -> bool {
    parameter.name == "peers" || parameter.kind == Kind::Expression
}

/// Returns a run's parameters at a time, after the changes that its plan has made.
fn parameters_at(run: &RunFile, at: Duration) -> Parameters {
    let mut parameters = run.parameters.clone();
    for timed in run.plan.schedule() {
        if let Fault::Set { parameters: changes } = &timed.fault
            && timed.at <= at
        {
            parameters.0.extend(changes.0.clone());
        }
    }
    parameters
}

/// Returns the links' new conditions, if the `changed` parameters give them any, and the names of those that reach only
/// the protocol.
fn reach_of(
    experiment: &Experiment,
    current: &Parameters,
    changed: &Parameters,
) -> Result<(Option<Conditions>, Vec<String>), Problem> {
    let mut parameters = current.clone();
    let mut conditions = None;
    let mut of_protocol = Vec::new();
    for (name, value) in &changed.0 {
        if experiment.parameters.iter().any(|parameter| parameter.name == *name && is_dealt_at_start(parameter)) {
            let message = "each peer gets its value when it starts, so a branch cannot change it";
            return Err(Problem::field(name, message).next(NEW_RUN));
        }
        match experiment.reach_of_change(&parameters, name, value) {
            Reach::Protocol => of_protocol.push(name.clone()),
            Reach::Conditions(new) => conditions = Some(new),
            Reach::Scenario => {
                let message = "it shapes the network or the faults from the start, so a branch cannot change it";
                return Err(Problem::field(name, message).next(NEW_RUN));
            }
        }
        parameters.0.insert(name.clone(), value.clone());
    }
    Ok((conditions, of_protocol))
}

/// Fails unless the branch differs from a control run, in which the parameter `name` keeps its `current` value. A
/// protocol may read a parameter only at its start.
///
/// A digest is a sum over events. So the two digests keep the distance that they have at the branch point for as long as
/// the runs are alike.
fn require_effect(
    protocol: &dyn Runnable,
    branch: &Resolved,
    at: Duration,
    name: &str,
    current: &Parameters,
) -> Result<(), Problem> {
    let mut control = branch.clone();
    for timed in control.setup.plan.faults.iter_mut().rev() {
        if let Fault::Set { parameters } = &mut timed.fault {
            parameters.0.insert(name.into(), current.0[name].clone());
            break;
        }
    }
    // The control's mixture of old and new values may be invalid.
    let (Some(mut one), Some(mut other)) = (simulation(protocol, branch, None), simulation(protocol, &control, None))
    else {
        return Ok(());
    };
    let mut until = Instant::ZERO + at;
    let mut step = Duration::from_millis(10);
    let mut first_distance = None;
    loop {
        let outcomes = [one.run_until(until), other.run_until(until)];
        let distance = one.report().digest.0[0].wrapping_sub(other.report().digest.0[0]);
        if outcomes[0] != outcomes[1] || *first_distance.get_or_insert(distance) != distance {
            return Ok(());
        }
        if outcomes[0].is_some() {
            let message = "from the branch point on, this value changes no message, timer or write";
            return Err(Problem::field(name, message).next(format!("branch earlier, or {NEW_RUN}")));
        }
        until = until + step;
        step *= 2;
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

/// Returns the setup that a run had, with its manual faults.
#[must_use]
pub fn setup_of(parent: &RunFile) -> Setup {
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

/// Returns the parameters whose values differ from the `current` ones.
fn changed(
    experiment: &Experiment,
    parent: &RunFile,
    current: &Parameters,
    values: &Values,
) -> Result<Parameters, Problems> {
    let (mut changes, mut problems) = (BTreeMap::new(), Vec::new());
    for (name, value) in values {
        match read(experiment, parent, name, value) {
            Ok(value) if current.0.get(name) == Some(&value) => {}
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
        is_fixed: false,
    }
}

/// Converts a validation error to a problem that names the offending request field. The request's faults are the plan's
/// entries from `first_requested` on.
fn fault_problem(error: &SettingsError, first_requested: usize) -> Problem {
    let SettingsError::Fault { index, error: cause } = error else { return Problem::field(error.field(), error.why()) };
    match (&**cause, index.checked_sub(first_requested)) {
        (SettingsError::Unchangeable { parameter, why, .. }, _) => Problem::field(parameter, why),
        (SettingsError::Parameter { error, .. }, _) => parameter_problem(error),
        (_, Some(index)) => Problem::field(format!("faults[{index}]{}", cause.field()), cause.why()),
        (_, None) => Problem::field(error.field(), error.why()),
    }
}

#[cfg(test)]
mod tests;
