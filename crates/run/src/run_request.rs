//! A run request, and its validated form with all defaults filled in.

use std::path::PathBuf;
use std::time::Duration;

use crate::{PropertyLine, Runnable};
use rumormill_core::plan::{Fault, FaultKind, Plan};
use rumormill_core::property::Gap;
use rumormill_sim::StopRule;
use rumormill_trace::RunFile;

use super::branch::Branched;
use super::{Mode, limits};
use crate::Registry;
use crate::checks;
use rumormill_experiment::{Experiment, Gallery, Problem, Problems, ProgramKind, Setup, Values};

/// A run request: the experiment to run and the user's settings for it.
#[derive(Clone, Debug)]
pub struct RunRequest {
    /// Name of an experiment, or a path to a `.star` or `.py` file.
    pub experiment: String,
    /// Parameter values. Other parameters keep their defaults.
    pub values: Values,
    /// The execution mode.
    pub mode: Mode,
    /// The seed of all randomness.
    pub seed: u64,
    /// The number of simulation threads, which does not affect the result.
    pub threads: u32,
    /// The speed of a simulation.
    pub speed: Speed,
    /// The folder in which to record the run, or `None` for no recording.
    pub record: Option<PathBuf>,
    /// Overrides the experiment's list of properties to check. `*` selects all.
    pub check: Option<Vec<String>>,
    /// Overrides the experiment's time limit.
    pub time_limit: Option<Duration>,
    /// The number of real peers per process. If 0, each peer gets its own process in runs of up to 50 peers, and larger
    /// runs use at most 20 processes.
    pub peers_per_process: u32,
    /// The branch point, if this run branches from another.
    pub branch: Option<Branched>,
}

impl RunRequest {
    /// Returns a request to simulate this experiment with its defaults: seed 1, one thread, full speed, no recording.
    #[must_use]
    pub fn new(experiment: impl Into<String>) -> Self {
        Self {
            experiment: experiment.into(),
            values: Values::new(),
            mode: Mode::Sim,
            seed: 1,
            threads: 1,
            speed: Speed::Max,
            record: None,
            check: None,
            time_limit: None,
            peers_per_process: 0,
            branch: None,
        }
    }
}

/// The speed of a simulation.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Speed {
    /// As fast as possible.
    #[default]
    Max,
    /// Virtual seconds per wall-clock second; 1 is real time. A machine that cannot keep up runs at full speed.
    Times(f64),
}

/// Writes the form that `from_str` parses.
impl std::fmt::Display for Speed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Max => f.write_str("max"),
            Self::Times(times) => times.fmt(f),
        }
    }
}

impl std::str::FromStr for Speed {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        if text == "max" {
            return Ok(Self::Max);
        }
        if let Ok(times) = text.parse::<f64>()
            && (1e-6..=1e6).contains(&times)
        {
            return Ok(Self::Times(times));
        }
        let advice = "write max, 1 for real time, or a factor such as 0.1";
        Err(Problem::field("speed", format!("\"{text}\" is not a speed")).next(advice))
    }
}

/// A validated run request with all defaults filled in.
#[derive(Clone, Debug)]
pub struct Resolved {
    /// The request.
    pub run_request: RunRequest,
    /// The parsed experiment.
    pub experiment: Experiment,
    /// The experiment's resolved parameters, topology and plan.
    pub setup: Setup,
}

impl Resolved {
    /// Validates a run request and fills in its defaults.
    ///
    /// # Errors
    /// All problems with the request, each with its field.
    pub fn new(run_request: RunRequest, gallery: &Gallery, registry: &Registry) -> Result<Self, Problems> {
        let experiment = gallery.find(&run_request.experiment)?;
        let saved = gallery.saved(&run_request.experiment).map(|(_, setup)| setup);
        Self::validate(experiment, saved, run_request, registry)
    }

    /// Validates a request to run an experiment that is already loaded, and fills in its defaults.
    ///
    /// # Errors
    /// All problems with the request, each with its field.
    pub fn of(experiment: Experiment, run_request: RunRequest, registry: &Registry) -> Result<Self, Problems> {
        Self::validate(experiment, None, run_request, registry)
    }

    /// Validates a run request. If the experiment was generated from a counterexample, `saved` is that run's setup.
    fn validate(
        experiment: Experiment,
        saved: Option<&Setup>,
        run_request: RunRequest,
        registry: &Registry,
    ) -> Result<Self, Problems> {
        check_mode(&experiment, &run_request)?;
        let protocol = registry.protocol_of(&experiment)?;
        Self::with_protocol(experiment, saved, run_request, registry, &*protocol)
    }

    /// Validates a run request whose protocol is already loaded. Loading a program takes long, so the variants of a
    /// search share one protocol.
    pub(super) fn with_protocol(
        experiment: Experiment,
        saved: Option<&Setup>,
        mut run_request: RunRequest,
        registry: &Registry,
        protocol: &dyn Runnable,
    ) -> Result<Self, Problems> {
        let mut setup = resolve_values(&experiment, &mut run_request, protocol)?;
        if let Some(saved) = saved {
            adopt_saved_run(&mut setup, saved, &run_request.values);
        }
        if let Some(time_limit) = run_request.time_limit {
            if time_limit.is_zero() {
                return Err(Problem::field("time-limit", "must be longer than 0").into());
            }
            setup.stop.time_limit = time_limit;
        }
        complete_plan(&mut setup.plan, &experiment, protocol);
        if let Some(check) = &mut run_request.check
            && is_exception(check)
        {
            check.splice(..0, experiment.check.clone());
        }
        if excludes_recovery(run_request.check.as_ref().unwrap_or(&experiment.check)) {
            setup.plan.allow(&[Gap::NoRecovery]);
        }
        check_plan(&setup.plan, protocol)?;

        let resolved = Self { run_request, experiment, setup };
        resolved.check_runnable(registry, protocol)?;
        Ok(resolved)
    }

    /// Checks that the machine can hold this run, and that the protocol accepts its parameters, checks and settings.
    fn check_runnable(&self, registry: &Registry, protocol: &dyn Runnable) -> Result<(), Problems> {
        if protocol.program().is_some_and(|program| program.kind == ProgramKind::Reporter) {
            crate::launched_programs::check(self, registry.cluster.is_some())?;
        }
        let host_count = registry.cluster.as_ref().map_or(1, |cluster| cluster.host_count());
        limits::check(self, protocol.state_bytes(), host_count)?;
        protocol.check(&self.setup.parameters).map_err(|error| parameter_problem(&error))?;
        match self.checks(&protocol.properties()) {
            Ok(_) => {}
            Err(problem) if self.run_request.check.is_some() => return Err(problem.into()),
            Err(problem) => return Err(problem.in_file(self.experiment.file()).into()),
        }
        if let Err(error) = protocol.check_settings(&self.settings()) {
            return Err(Problem::field(settings_field(&error.field()), error.why()).into());
        }
        Ok(())
    }

    /// Returns the simulator settings for this run.
    #[must_use]
    pub fn settings(&self) -> rumormill_sim::Settings {
        let Self { run_request, setup, .. } = self;
        let mut settings = rumormill_sim::Settings::new(run_request.seed, setup.peers);
        settings.topology = setup.topology;
        settings.plan = setup.plan.clone();
        settings.parameters = setup.parameters.clone();
        settings.threads = run_request.threads;
        settings.time_limit = setup.stop.time_limit;
        settings.stop = if setup.stop.targets_met { StopRule::TargetsMet } else { StopRule::TimeLimit };
        settings
    }

    /// Returns the names of the properties that this run checks. Fails if a requested property is not in `known`.
    pub(super) fn checks(&self, known: &[PropertyLine]) -> Result<Vec<String>, Problem> {
        checks::resolve(self.run_request.check.as_ref().unwrap_or(&self.experiment.check), known)
    }

    /// Returns the initial contents of the run file.
    #[must_use]
    pub fn run_file(&self) -> RunFile {
        let Self { run_request, experiment, setup } = self;
        RunFile {
            experiment: experiment.name.clone(),
            title: experiment.title.clone(),
            protocol: experiment.protocol.clone(),
            community: experiment.protocol.clone(),
            values: run_request.values.iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            parameters: setup.parameters.clone(),
            seed: run_request.seed,
            mode: run_request.mode.into(),
            threads: run_request.threads,
            peers: setup.peers,
            topology: setup.topology,
            plan: setup.plan.clone(),
            time_limit_s: Some(setup.stop.time_limit.as_secs_f64()),
            stop: if setup.stop.targets_met { "targets-met" } else { "time-limit" }.into(),
            source: experiment.source_without_secrets(),
            parent: run_request.branch.as_ref().map(|branch| branch.parent.clone()),
            by_hand: run_request.branch.as_ref().map_or(0, |branch| branch.by_hand),
            ..RunFile::default()
        }
    }
}

/// Completes the request's values with the defaults that depend on the seed or on the protocol, and resolves the
/// experiment with them.
fn resolve_values(
    experiment: &Experiment,
    run_request: &mut RunRequest,
    protocol: &dyn Runnable,
) -> Result<Setup, Problems> {
    let typed = std::mem::take(&mut run_request.values);
    run_request.values = experiment.with_seeded_draws(&typed, run_request.seed);
    let mut setup = match experiment.resolve(&run_request.values) {
        Ok(setup) => setup,
        Err(problems) if run_request.values == typed => return Err(problems),
        // An error's column should refer to the text as it was typed.
        Err(problems) => return Err(experiment.resolve(&typed).err().unwrap_or(problems)),
    };
    if experiment.is_python_default() && protocol.lacks_workload(&setup.parameters) {
        run_request.values.entry("clients".into()).or_insert(0.into());
        setup = experiment.resolve(&run_request.values)?;
    }
    if let Some(stop) = experiment.stop_if_endless()
        && !protocol.finishes()
    {
        setup.stop = stop;
    }
    if experiment.is_compose_file() {
        setup.stop.time_limit += protocol.services(&setup.parameters).start_allowance;
    }
    Ok(setup)
}

/// Gives a setup the plan and the topology of a saved run, and those of its parameters that the user has not `chosen`.
fn adopt_saved_run(setup: &mut Setup, saved: &Setup, chosen: &Values) {
    for (name, value) in &saved.parameters.0 {
        if !chosen.contains_key(name) {
            setup.parameters.0.insert(name.clone(), value.clone());
        }
    }
    setup.plan = saved.plan.clone();
    setup.topology = saved.topology;
}

/// Whether a list of checks is empty, or names recovery as an exception.
fn excludes_recovery(check: &[String]) -> bool {
    check.is_empty() || check.iter().any(|name| name.strip_prefix(checks::EXCEPT) == Some(checks::RECOVERS))
}

/// Refuses a plan with entries that this kind of protocol cannot have.
fn check_plan(plan: &Plan, protocol: &dyn Runnable) -> Result<(), Problem> {
    if plan.file_system().is_some() && !protocol.may_have_machines() {
        let message = "file_system() is for servers, Maelstrom nodes, and tokio and asyncio hosts";
        return Err(Problem::field("experiment", message).next("a protocol's disk is set with disk(..)"));
    }
    let kind = protocol.program().map(|program| program.kind);
    let needs_whole_programs =
        plan.faults.iter().any(|timed| matches!(timed.fault, Fault::SetCommand { .. } | Fault::AwaitReady { .. }));
    if needs_whole_programs && !matches!(kind, Some(ProgramKind::Servers | ProgramKind::Maelstrom)) {
        let message = "only the hosts of servers(..) have a command line, or get ready";
        return Err(Problem::field("experiment", message).next("remove `command` and await_ready()"));
    }
    if plan.faults.iter().any(|timed| needs_servers(&timed.fault)) && kind != Some(ProgramKind::Servers) {
        let message = "only the hosts of servers(..) have connections to reset or forget, and can be recreated";
        return Err(Problem::field("experiment", message).next("use partition(..), or shutdown(..) and restart(..)"));
    }
    let needs_sites = plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Strike { .. }));
    if needs_sites && kind != Some(ProgramKind::Servers) {
        let message = "only the hosts of servers(..) have sites";
        return Err(Problem::field("experiment", message).next("replace strike() by when(..)"));
    }
    Ok(())
}

/// Whether an entry is or can cause a fault that [needs servers](Fault::needs_servers).
fn needs_servers(fault: &Fault) -> bool {
    match fault {
        Fault::Nemesis(nemesis) => nemesis.kinds.iter().any(|kind| FaultKind::OF_SERVERS.contains(kind)),
        Fault::When { faults, .. } => faults.iter().any(|timed| needs_servers(&timed.fault)),
        _ => fault.needs_servers(),
    }
}

/// Whether a list of checks only names exceptions, which are taken away from the experiment's own list.
pub(crate) fn is_exception(check: &[String]) -> bool {
    check.first().is_some_and(|name| name.starts_with(checks::EXCEPT))
}

/// Refuses a mode in which the experiment cannot run.
pub(super) fn check_mode(experiment: &Experiment, run_request: &RunRequest) -> Result<(), Problems> {
    if !experiment.modes.contains(&run_request.mode) {
        let modes: Vec<_> = experiment.modes.iter().map(|mode| mode.name()).collect();
        let message = format!("{} does not run as {}", experiment.name, run_request.mode);
        return Err(Problem::field("as", message).next(format!("choose: {}", modes.join(", "))).into());
    }
    Ok(())
}

/// Aims an experiment's plan at the protocol's peers, and adds its defaults.
pub(super) fn complete_plan(plan: &mut Plan, experiment: &Experiment, protocol: &dyn Runnable) {
    protocol.aim(plan);
    if protocol.may_have_machines() && !experiment.is_saved_run() {
        protocol.add_defaults(plan);
    }
    if plan.final_reads().is_some() {
        plan.allow(&experiment.allowed_gaps());
    }
    if protocol.is_eventual() && !experiment.is_saved_run() {
        let time = plan.default_convergence();
        *plan = std::mem::take(plan).with_convergence(time);
    }
}

/// Converts a protocol's error into a problem with the field of the parameter.
pub(super) fn parameter_problem(error: &rumormill_core::ParameterError) -> Problem {
    Problem::field(error.name(), error.why())
}

/// Returns the request field to blame for an invalid setting. Plan errors go to `experiment`, which defines the plan.
fn settings_field(path: &str) -> &str {
    if path.starts_with("plan") { "experiment" } else { path }
}
