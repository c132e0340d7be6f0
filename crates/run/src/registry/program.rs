//! Implements [`Runnable`] for an experiment's external program.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::plan::{FileSystemModel, FinalReads, Plan};
use rumormill_core::property::{Property, Rule};
use rumormill_core::secrets::Masks;
use rumormill_core::trace::{EventId, Sink};
use rumormill_core::{Instant, Launch, ParameterError, Parameters, Rng, Value, Wire};
use rumormill_experiment::{Problem, Program, ProgramKind};
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::lock_step::{ChildPool, Config, Message, Remote, TIMEOUT};
use rumormill_programs::{Invocation, SNAPSHOT_BYTES, python};
use rumormill_search::Subject;
use rumormill_sim::{Checks, Retrace, Settings, SettingsError, Simulation, catch_panic};

use super::{BoxedSink, Checked, INHERITED, PropertyLine, Registry, Runnable, SimulateError, Simulated, checks};
use crate::rewind::{Rewind, Rewinder, rerunning};

/// The parameter that passes the program to a peer process. No experiment can declare it.
pub(crate) const PROGRAM_PARAMETER: &str = "the program";

/// The parameter that passes the Python interpreter to a peer process on another host.
pub(crate) const INTERPRETER_PARAMETER: &str = "the interpreter";

/// The approximate memory use of a small Python peer.
const STATE_BYTES: usize = 1_000;

/// Why an experiment's program cannot be loaded. A `String` is the message of the library that has failed.
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code))]
pub(super) enum LoadError {
    #[error("the folder {} does not exist; it is relative to the experiment file", .0.display())]
    NoFolder(PathBuf),
    #[error(
        "programs in virtual time need Linux on x86-64. Test in real time instead, with `rumormill maelstrom test` or \
         program(..) in an experiment"
    )]
    UnsupportedPlatform,
    /// The child process of a lock-step program does not start.
    #[error("{0}")]
    Start(String),
    /// The arguments of `servers(..)` or `maelstrom(..)` are invalid, or lack a secret.
    #[error("{0}")]
    Deployment(String),
    /// The trial run of a Compose file's services has failed.
    #[error("{0}")]
    Trial(String),
    /// The image of a pack cannot be opened.
    #[error("{0}")]
    Image(String),
    #[error("{INHERITED}: {0}")]
    InheritedVariables(serde_json::Error),
    #[error("{0} has changed since this failure was saved; search again, and pack that failure")]
    ImageChanged(String),
    #[error("{}: {error}", name.display())]
    CredentialFile { name: PathBuf, error: std::io::Error },
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    #[error(transparent)]
    Pack(#[from] super::packed::PackError),
}

impl From<LoadError> for Problem {
    fn from(error: LoadError) -> Self {
        Self::new(error.to_string())
    }
}

/// A protocol that a Python file or another program implements.
struct External {
    program: Program,
    /// The child processes that run the peers in lock step, or `None` for a program that manages its own sockets.
    pool: Option<Arc<ChildPool>>,
}

/// Returns the bytes that snapshots may take by default. Most of the memory is left to the runs themselves.
fn default_snapshot_memory() -> u64 {
    (crate::available_memory_bytes().unwrap_or(u64::MAX) / 4).min(SNAPSHOT_BYTES as u64)
}

/// Loads an experiment's program as a protocol, with the registry's settings.
pub(super) fn load(program: Program, registry: &Registry) -> Result<Arc<dyn Runnable>, LoadError> {
    let snapshot_memory = registry.snapshot_memory.unwrap_or_else(default_snapshot_memory) as usize;
    let Program { command, folder, timeout, .. } = program.clone();
    if !folder.is_dir() {
        return Err(LoadError::NoFolder(folder));
    }
    let invocation = match program.kind {
        ProgramKind::Python => Some(python::invocation(&command.concat(), &folder)),
        ProgramKind::LockStep => Some(Invocation { command, folder, environment: Vec::new() }),
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        ProgramKind::Servers | ProgramKind::Maelstrom => {
            return super::supervised::load(
                program,
                &registry.given_secrets,
                snapshot_memory,
                registry.note.unwrap_or(|_| {}),
            );
        }
        ProgramKind::Reporter => None,
        _ => return Err(LoadError::UnsupportedPlatform),
    };
    let Some(invocation) = invocation else {
        return Ok(Arc::new(External { program, pool: None }));
    };
    let timeout = timeout.unwrap_or(TIMEOUT);
    let masks = Program::inherited_masks();
    let started = if program.kind == ProgramKind::Python {
        let expects_hosts = program.arguments.contains_key(Program::ISOLATE);
        ChildPool::start_python(invocation, masks, timeout, snapshot_memory, expects_hosts)
    } else {
        ChildPool::start(invocation, masks, timeout)
    };
    let pool = started.map_err(LoadError::Start)?;
    Ok(Arc::new(External { program, pool: Some(pool) }))
}

/// Reads the program from a peer process's assignment, and selects the assigned Python interpreter.
pub(super) fn of_assignment(assignment: &Assignment) -> Option<Program> {
    if let Ok(interpreter) = assignment.parameters.text(INTERPRETER_PARAMETER) {
        python::select(interpreter);
    }
    let json = assignment.parameters.text(PROGRAM_PARAMETER).ok()?;
    serde_json::from_str(json).ok()
}

impl External {
    fn config(&self, parameters: &Parameters, may_batch: bool) -> Result<Config, ParameterError> {
        match &self.pool {
            Some(pool) => pool.config(parameters, may_batch),
            None => Err(ParameterError::Range { name: "as".into(), why: "it runs only as processes".into() }),
        }
    }

    /// Returns the program's own properties, and the built-in ones that can be checked for it.
    fn all_properties(&self) -> Vec<Property<Remote>> {
        if let Some(pool) = &self.pool {
            return checks::all(pool.properties());
        }
        // Programs with their own sockets do not report deliveries, so runtime properties cannot be checked.
        let mut properties = checks::all(Vec::new());
        properties.retain(|property| !RUNTIME_PROPERTIES.contains(&property.name));
        properties
    }

    /// Whether the program says that its peers are simulated machines.
    fn has_machines(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.has_machines())
    }

    /// For a Python protocol, replaces advice about Rust's `Launch` trait with its Python equivalent.
    fn with_python_advice(&self, mut error: SettingsError) -> SettingsError {
        if let SettingsError::Fault { error: cause, .. } = &mut error
            && let SettingsError::NoOperations { why, .. } = &mut **cause
            && self.program.kind == ProgramKind::Python
        {
            let handler = if self.may_have_machines() {
                "a Host with the method call(self, f, value)"
            } else {
                "a protocol with the handler on_request(self, cx, call)"
            };
            *why = format!(
                "clients need {handler}, and with a workload such as \"register\" or a static method \
                 operation(random, unique)"
            );
        }
        error
    }

    /// Whether the child process can clone the state of a running peer.
    fn copies_states(&self, settings: &Settings) -> Result<bool, SimulateError> {
        let mut run = Retrace::<Remote>::new(self.config(&settings.parameters, false)?, settings.clone())?;
        let is_copy_equal = catch_panic(|| {
            run.go_to(EventId::new(1, 1), Instant::MAX);
            run.state(1).is_some_and(|state| state.clone().tree() == state.tree())
        });
        Ok(is_copy_equal.unwrap_or(false))
    }

    /// Forces one thread: all peers are in one child process, so more threads would only wait for each other.
    fn settings(&self, parameters: &Parameters, settings: Settings) -> Settings {
        let community = rumormill_programs::lock_step::intern(&self.program.name).unwrap_or("program");
        Settings { community, parameters: parameters.clone(), threads: 1, ..settings }
    }
}

impl Runnable for External {
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError> {
        if let Some(pool) = &self.pool {
            return pool.config(parameters, false).map(drop);
        }
        match parameters.0.get("messages") {
            None | Some(Value::Count(_) | Value::PerPeer(_)) => Ok(()),
            Some(_) => Err(ParameterError::Type { name: "messages".into(), expected: "a count or an expression" }),
        }
    }

    fn lacks_workload(&self, parameters: &Parameters) -> bool {
        // A host's `call` exists only for clients, so a run without them would pass with it untested.
        if self.pool.as_ref().is_some_and(|pool| pool.has_machines() && pool.accepts_calls()) {
            return false;
        }
        let Ok(config) = self.config(parameters, false) else { return false };
        let operation = catch_panic(|| Remote::operation(&config, &mut Rng::new(1), 1));
        matches!(operation, Ok(None))
    }

    fn finishes(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.finishes())
    }

    fn is_eventual(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.is_eventual())
    }

    fn add_defaults(&self, plan: &mut Plan) {
        if self.has_machines() {
            plan.add_machine_defaults(FileSystemModel::Default, Some(FinalReads::WITHIN));
        }
    }

    fn may_have_machines(&self) -> bool {
        // A tokio test that serves its hosts does not say that they are machines.
        self.program.kind == ProgramKind::LockStep || self.has_machines()
    }

    fn chart(&self) -> Option<Chart> {
        None
    }

    fn state_bytes(&self) -> usize {
        STATE_BYTES
    }

    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError> {
        match self.config(&settings.parameters, false) {
            Ok(config) => settings.validate_against::<Remote>(&config).map_err(|error| self.with_python_advice(error)),
            Err(_) => settings.validate(),
        }
    }

    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
        let settings = self.settings(parameters, settings);
        if let Some(pool) = self.pool.clone()
            && !self.copies_states(&settings)?
        {
            return rerunning::<Remote>(
                move |parameters| pool.config(parameters, false).map(Config::reusing),
                settings,
                self.masks(),
            );
        }
        Ok(Box::new(Rewinder::<Remote>::new(self.config(parameters, false)?, settings)?))
    }

    fn masks(&self) -> Masks {
        self.pool.as_ref().map_or(Masks::NONE, |pool| pool.masks().clone())
    }

    fn decode(&self, bytes: &[u8]) -> Option<String> {
        Message::decode(bytes).ok().map(|message| format!("{message:?}"))
    }

    fn simulate(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        let config = self.config(parameters, true)?.interactive();
        let settings = self.settings(parameters, settings);
        Ok(match sink {
            None => Box::new(Simulation::<Remote>::new(config, settings)?),
            Some(sink) => Box::new(Simulation::<Remote, _>::recorded(config, settings, BoxedSink(sink))?),
        })
    }

    fn simulate_checked(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
        checked: Checked<'_>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        if checked.names.is_empty() {
            return self.simulate(parameters, settings, sink);
        }
        let properties = checks::chosen(self.all_properties(), checked.names);
        let checks = Checks { exactly_from: checked.exactly_from, ..Checks::new(properties) };
        let config = self.config(parameters, allow_batches(&checks.properties))?;
        // Skip breakpoints if `exactly_from` is set: this is then a rerun, and the user has already seen them.
        let config = if checked.exactly_from.is_none() { config.interactive() } else { config };
        let settings = self.settings(parameters, settings);
        Ok(match sink {
            None => Box::new(Simulation::<Remote>::checked_only(config, settings, &checks)?),
            Some(sink) => Box::new(Simulation::<Remote, _>::checked(config, settings, &checks, BoxedSink(sink))?),
        })
    }

    fn properties(&self) -> Vec<PropertyLine> {
        checks::lines(self.all_properties())
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        let pool = self.pool.as_ref()?;
        let chosen = checks::chosen(self.all_properties(), names);
        let own_properties = pool.properties();
        let coverage = pool.coverage();
        // Coverage items, like global invariants, inspect all peers during the run.
        let may_batch = allow_batches(&chosen) && coverage.is_empty();

        let [for_config, for_channel, for_interleaving] = [pool; 3].map(Arc::clone);
        let mut subject = Subject::new(chosen)
            .configured_by(
                move |parameters: &Parameters| for_config.config(parameters, may_batch).map(Config::reusing),
                &own_properties,
            )
            .sampling(&RUNTIME_PROPERTIES)
            .searched_through(move || for_channel.search_channel())
            .interleaved_by(move |width, job| for_interleaving.interleave(width, job));
        if pool.has_machines() {
            subject = subject.hiding_idle_steps();
            if !self.program.arguments.contains_key(Program::ISOLATE) {
                subject = subject.formerly_shared();
            }
        }
        if pool.has_keys() {
            subject = subject.identified_by::<Remote>(Remote::identify);
        }
        subject = subject.with_coverage(coverage).in_child_process(|state| state.downcast_ref().map(Remote::tree));
        if pool.has_machines() {
            let for_audit = Arc::clone(pool);
            subject = subject
                .audited_by::<Remote>(move |parameters| for_audit.config(parameters, false))
                .with_cost_of_processes();
        }
        Some(subject)
    }

    fn snapshot_obstacles(&self) -> Vec<String> {
        self.pool.iter().flat_map(|pool| pool.snapshot_obstacles()).collect()
    }

    fn program(&self) -> Option<&Program> {
        Some(&self.program)
    }

    fn warnings(&self) -> &[String] {
        self.pool.as_ref().map_or(&[], |pool| pool.warnings())
    }

    fn test_line(&self, file: &Path) -> Option<String> {
        Some(self.pool.as_ref()?.test_line(&file.to_string_lossy()))
    }

    fn trace_checker(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&checks::chosen(self.all_properties(), names))
    }

    fn peer(&self, mut assignment: Assignment) -> Result<(), PeerError> {
        assignment.parameters.0.remove(PROGRAM_PARAMETER);
        assignment.parameters.0.remove(INTERPRETER_PARAMETER);
        rumormill_net::peer_main::<Remote>(assignment, |parameters| self.config(parameters, false))
    }
}

/// Whether activations may be batched, which requires that no property inspects all peers during the run.
fn allow_batches(properties: &[Property<Remote>]) -> bool {
    !properties.iter().any(|property| matches!(property.rule, Rule::Always(_) | Rule::Incremental(_)))
}
