//! A run request, and its validated form with all defaults filled in.

use std::path::PathBuf;
use std::time::Duration;

use crate::{PropertyLine, Runnable};
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::property::Gap;
use rumormill_sim::StopRule;
use rumormill_trace::RunFile;

use super::branch::Branched;
use super::{Mode, limits};
use crate::Registry;
use crate::checks;
use rumormill_experiment::{Experiment, Gallery, Problem, Problems, Program, ProgramKind, Setup, Values};

/// A run request: the experiment to run and the user's settings for it.
#[doc(alias = "RunRequest")]
#[derive(Clone, Debug)]
pub struct Order {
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

impl Order {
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
        let times = text.parse::<f64>().ok().filter(|times| (1e-6..=1e6).contains(times));
        let next = "write max, 1 for real time, or a factor such as 0.1";
        times.map(Self::Times).ok_or_else(|| Problem::field("speed", format!("\"{text}\" is not a speed")).next(next))
    }
}

/// A validated run request with all defaults filled in.
#[derive(Clone, Debug)]
pub struct Resolved {
    /// The request.
    pub order: Order,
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
    pub fn new(order: Order, gallery: &Gallery, registry: &Registry) -> Result<Self, Problems> {
        let experiment = gallery.find(&order.experiment)?;
        let saved = gallery.saved(&order.experiment).map(|(_, setup)| setup);
        Self::validate(experiment, saved, order, registry)
    }

    /// Like `new`, for an experiment that is already loaded.
    ///
    /// # Errors
    /// All problems with the request, each with its field.
    pub fn of(experiment: Experiment, order: Order, registry: &Registry) -> Result<Self, Problems> {
        Self::validate(experiment, None, order, registry)
    }

    /// Validates a run request. If the experiment was generated from a counterexample, `saved` is that run's setup.
    fn validate(
        experiment: Experiment,
        saved: Option<&Setup>,
        order: Order,
        registry: &Registry,
    ) -> Result<Self, Problems> {
        check_mode(&experiment, &order)?;
        let protocol = registry.protocol_of(&experiment)?;
        Self::with_protocol(experiment, saved, order, registry, &*protocol)
    }

    /// The rest of `validate`. Loading a program takes long, so the variants of a search share that.
    pub(super) fn with_protocol(
        experiment: Experiment,
        saved: Option<&Setup>,
        mut order: Order,
        registry: &Registry,
        protocol: &dyn Runnable,
    ) -> Result<Self, Problems> {
        let typed = experiment.with_current_names(&order.values);
        order.values = experiment.with_seeded_draws(&typed, order.seed);
        let mut setup = match experiment.resolve(&order.values) {
            // An error's column should refer to the text as it was typed.
            Err(problems) if order.values != typed => return Err(experiment.resolve(&typed).err().unwrap_or(problems)),
            resolved => resolved?,
        };
        if experiment.is_python_default() && protocol.lacks_workload(&setup.parameters) {
            order.values.entry("clients".into()).or_insert(0.into());
            setup = experiment.resolve(&order.values)?;
        }
        if experiment.is_compose_file() {
            let services = protocol.services(&setup.parameters);
            if services.is_spared_crashes {
                order.values.entry("crashes".into()).or_insert(false.into());
                setup = experiment.resolve(&order.values)?;
            }
            setup.stop.time_limit += services.start_allowance;
        }
        if let Some(saved) = saved {
            let unchanged = saved.parameters.0.clone().into_iter().filter(|(name, _)| !order.values.contains_key(name));
            setup.parameters.0.extend(unchanged);
            (setup.plan, setup.topology) = (saved.plan.clone(), saved.topology);
        }
        if let Some(time_limit) = order.time_limit {
            if time_limit.is_zero() {
                return Err(Problem::field("time-limit", "must be longer than 0").into());
            }
            setup.stop.time_limit = time_limit;
        }
        complete_plan(&mut setup.plan, &experiment, protocol);
        // With only exceptions, the rest is as in the experiment.
        if let Some(check) =
            order.check.as_mut().filter(|it| it.first().is_some_and(|it| it.starts_with(checks::EXCEPT)))
        {
            check.splice(..0, experiment.check.clone());
        }
        let check = order.check.as_ref().unwrap_or(&experiment.check);
        if check.is_empty() || check.iter().any(|name| name.strip_prefix(checks::EXCEPT) == Some(checks::RECOVERS)) {
            setup.plan.allow(&[Gap::NoRecovery]);
        }
        if setup.plan.file_system().is_some() && !protocol.may_have_machines() {
            let message = "file_system() is for servers, Maelstrom nodes, and tokio and asyncio hosts";
            return Err(Problem::field("experiment", message).next("a protocol's disk is set with disk(..)").into());
        }
        let is_for_servers = |fault: &Fault| matches!(fault, Fault::SetCommand { .. } | Fault::AwaitReady { .. });
        let is_whole = |it: &Program| matches!(it.kind, ProgramKind::Servers | ProgramKind::Maelstrom);
        if setup.plan.faults.iter().any(|it| is_for_servers(&it.fault)) && !protocol.program().is_some_and(is_whole) {
            let message = "only the hosts of servers(..) have a command line, or get ready";
            return Err(Problem::field("experiment", message).next("remove `command` and await_ready()").into());
        }
        let are_servers = protocol.program().is_some_and(|it| it.kind == ProgramKind::Servers);
        if setup.plan.faults.iter().any(|it| matches!(it.fault, Fault::Strike { .. })) && !are_servers {
            let message = "only the hosts of servers(..) have sites";
            return Err(Problem::field("experiment", message).next("replace strike() by when(..)").into());
        }
        let resolved = Self { order, experiment, setup };
        if protocol.program().is_some_and(|program| program.kind == ProgramKind::Reporter) {
            crate::launched_programs::check(&resolved, registry.cluster.is_some())?;
        }
        limits::check(&resolved, protocol.state_bytes(), registry.cluster.as_ref().map_or(1, |it| it.host_count()))?;
        protocol.check(&resolved.setup.parameters).map_err(|error| parameter_problem(&error))?;
        resolved.checks(&protocol.properties()).map_err(|problem| match resolved.order.check {
            Some(_) => problem,
            None => problem.in_file(resolved.experiment.file()),
        })?;
        let settings = resolved.settings();
        protocol
            .check_settings(&settings)
            .map_err(|error| Problem::field(settings_field(error.field()), error.why()))?;
        Ok(resolved)
    }

    /// Returns the simulator settings for this run.
    #[must_use]
    pub fn settings(&self) -> rumormill_sim::Settings {
        let Self { order, setup, .. } = self;
        let mut settings = rumormill_sim::Settings::new(order.seed, setup.peers);
        settings.topology = setup.topology;
        settings.plan = setup.plan.clone();
        settings.parameters = setup.parameters.clone();
        settings.threads = order.threads;
        settings.time_limit = setup.stop.time_limit;
        settings.stop = if setup.stop.targets_met { StopRule::TargetsMet } else { StopRule::TimeLimit };
        settings
    }

    /// Returns the names of the properties that this run checks. Fails if a requested property is not in `known`.
    pub(super) fn checks(&self, known: &[PropertyLine]) -> Result<Vec<String>, Problem> {
        checks::resolve(self.order.check.as_ref().unwrap_or(&self.experiment.check), known)
    }

    /// Returns the initial contents of the run file.
    #[must_use]
    pub fn run_file(&self) -> RunFile {
        let Self { order, experiment, setup } = self;
        RunFile {
            experiment: experiment.name.clone(),
            title: experiment.title.clone(),
            protocol: experiment.protocol.clone(),
            community: experiment.protocol.clone(),
            values: order.values.iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            parameters: setup.parameters.clone(),
            seed: order.seed,
            mode: order.mode.into(),
            threads: order.threads,
            peers: setup.peers,
            topology: setup.topology,
            plan: setup.plan.clone(),
            time_limit_s: Some(setup.stop.time_limit.as_secs_f64()),
            stop: if setup.stop.targets_met { "targets-met" } else { "time-limit" }.into(),
            source: experiment.source_without_secrets(),
            parent: order.branch.as_ref().map(|branch| branch.parent.clone()),
            by_hand: order.branch.as_ref().map_or(0, |branch| branch.by_hand),
            ..RunFile::default()
        }
    }
}

pub(super) fn check_mode(experiment: &Experiment, order: &Order) -> Result<(), Problems> {
    if !experiment.modes.contains(&order.mode) {
        let modes: Vec<_> = experiment.modes.iter().map(|mode| mode.name()).collect();
        let message = format!("{} does not run as {}", experiment.name, order.mode);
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

pub(super) fn parameter_problem(error: &rumormill_core::ParameterError) -> Problem {
    use rumormill_core::ParameterError::{Missing, Range, Type};
    match error {
        Missing { name } | Type { name, .. } | Range { name, .. } => {
            Problem::field(name, without_field(&error.to_string()))
        }
        other => Problem::new(other.to_string()),
    }
}

/// Returns the request field to blame for an invalid setting. Plan errors go to `experiment`, which defines the plan.
fn settings_field(path: &str) -> &str {
    if path.starts_with("plan") { "experiment" } else { path }
}

/// Strips the `field: ` prefix from a message.
fn without_field(sentence: &str) -> String {
    sentence.split_once(": ").map_or(sentence, |(_, rest)| rest).into()
}
