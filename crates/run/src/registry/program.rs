//! Implements [`Runnable`] for an experiment's external program.

use std::path::Path;
use std::sync::Arc;

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::plan::{FileSystemModel, FinalReads, Plan};
use rumormill_core::property::{Property, Rule};
use rumormill_core::trace::{EventId, Sink};
use rumormill_core::{Instant, Launch, ParameterError, Parameters, Rng, Value, Wire};
use rumormill_experiment::{Program, ProgramKind};
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::lock_step::{ChildPool, Config, Message, Remote, TIMEOUT};
use rumormill_programs::{Invocation, SNAPSHOT_BYTES, python};
use rumormill_sim::search::Subject;
use rumormill_sim::{Checks, Retrace, Settings, SettingsError, Simulation, catch_panic};

use super::{BoxedSink, Checked, PropertyLine, Runnable, SimulateError, Simulated, checks};
use crate::rewind::{Rewind, Rewinder, rerunning};

/// The parameter that passes the program to a peer process. No experiment can declare it.
pub(crate) const PROGRAM_PARAMETER: &str = "the program";

/// The parameter that passes the Python interpreter to a peer process on another host.
pub(crate) const INTERPRETER_PARAMETER: &str = "the interpreter";

/// The approximate memory use of a small Python peer.
const STATE_BYTES: usize = 1_000;

struct External {
    program: Program,
    /// The lock-step host, or `None` for a program that manages its own sockets.
    host: Option<Arc<ChildPool>>,
}

/// Leaves most of the memory to the runs themselves.
fn default_snapshot_memory() -> u64 {
    (crate::available_memory_bytes().unwrap_or(u64::MAX) / 4).min(SNAPSHOT_BYTES as u64)
}

pub(super) fn load(
    program: Program,
    snapshot_memory: Option<u64>,
    note: Option<fn(&str)>,
) -> Result<Arc<dyn Runnable>, String> {
    let snapshot_memory = snapshot_memory.unwrap_or_else(default_snapshot_memory) as usize;
    let Program { command, folder, timeout, .. } = program.clone();
    if !folder.is_dir() {
        return Err(format!("the folder {} does not exist; it is relative to the experiment file", folder.display()));
    }
    let invocation = match program.kind {
        ProgramKind::Python => Some(python::invocation(&command.concat(), &folder)),
        ProgramKind::LockStep => Some(Invocation { command, folder, environment: Vec::new() }),
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        ProgramKind::Servers | ProgramKind::Maelstrom => {
            return super::supervised::load(program, snapshot_memory, note.unwrap_or(|_| {}));
        }
        ProgramKind::Reporter => None,
        _ => {
            return Err("programs in virtual time need Linux on x86-64. Test in real time instead, with `rumormill \
                        maelstrom test` or program(..) in an experiment"
                .into());
        }
    };
    Program::mask_inherited_secrets();
    let timeout = timeout.unwrap_or(TIMEOUT);
    let expects_hosts = program.arguments.contains_key(Program::ISOLATE);
    let host = invocation.map(|invocation| match program.kind {
        ProgramKind::Python => ChildPool::start_python(invocation, timeout, snapshot_memory, expects_hosts),
        _ => ChildPool::start(invocation, timeout),
    });
    let host = host.transpose()?;
    Ok(Arc::new(External { program, host }))
}

/// Reads the program from a peer process's assignment, and selects the assigned Python interpreter.
pub(super) fn of_assignment(assignment: &Assignment) -> Option<Program> {
    assignment.parameters.text(INTERPRETER_PARAMETER).into_iter().for_each(python::select);
    serde_json::from_str(assignment.parameters.text(PROGRAM_PARAMETER).ok()?).ok()
}

impl External {
    fn config(&self, parameters: &Parameters, may_batch: bool) -> Result<Config, ParameterError> {
        let unsupported = || ParameterError::Range { name: "as".into(), why: "it runs only as processes".into() };
        self.host.as_ref().ok_or_else(unsupported)?.config(parameters, may_batch)
    }

    fn all(&self) -> Vec<Property<Remote>> {
        let mut all = checks::all(self.host.iter().flat_map(ChildPool::properties).collect());
        // Programs with their own sockets do not report deliveries, so runtime properties cannot be checked.
        all.retain(|property| self.host.is_some() || !RUNTIME_PROPERTIES.contains(&property.name));
        all
    }

    /// For a Python protocol, replaces advice about Rust's `Launch` trait with its Python equivalent.
    fn with_python_advice(&self, mut error: SettingsError) -> SettingsError {
        if error.lacks_operations()
            && let SettingsError::Value { why, .. } = &mut error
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
        let copies = || {
            run.go_to(EventId::new(1, 1), Instant::MAX);
            run.state(1).is_some_and(|state| state.clone().tree() == state.tree())
        };
        Ok(catch_panic(copies).unwrap_or(false))
    }

    /// Forces one thread: all peers are in one child process, so more threads would only wait for each other.
    fn settings(&self, parameters: &Parameters, settings: Settings) -> Settings {
        let community = rumormill_programs::lock_step::intern(&self.program.name).unwrap_or("program");
        Settings { community, parameters: parameters.clone(), threads: 1, ..settings }
    }
}

impl Runnable for External {
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError> {
        match (&self.host, parameters.0.get("messages")) {
            (Some(host), _) => host.config(parameters, false).map(drop),
            (None, None | Some(Value::Count(_) | Value::PerPeer(_))) => Ok(()),
            (None, Some(_)) => {
                Err(ParameterError::Type { name: "messages".into(), expected: "a count or an expression" })
            }
        }
    }

    fn lacks_workload(&self, parameters: &Parameters) -> bool {
        // A host's `call` exists only for clients, so a run without them would pass with it untested.
        if self.host.as_ref().is_some_and(|host| host.has_machines() && host.accepts_calls()) {
            return false;
        }
        let draw = |config| catch_panic(|| Remote::operation(&config, &mut Rng::new(1), 1));
        self.config(parameters, false).map(draw) == Ok(Ok(None))
    }

    fn is_eventual(&self) -> bool {
        self.host.as_ref().is_some_and(|host| host.is_eventual())
    }

    fn add_defaults(&self, plan: &mut Plan) {
        if self.host.as_ref().is_some_and(|host| host.has_machines()) {
            plan.add_machine_defaults(FileSystemModel::Default, Some(FinalReads::WITHIN));
        }
    }

    fn may_have_machines(&self) -> bool {
        // A tokio test does not say so when it serves its hosts.
        self.program.kind == ProgramKind::LockStep || self.host.as_ref().is_some_and(|host| host.has_machines())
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
        match self.host.clone() {
            Some(host) if !self.copies_states(&settings)? => {
                rerunning::<Remote>(move |parameters| host.config(parameters, false).map(Config::reusing), settings)
            }
            _ => Ok(Box::new(Rewinder::<Remote>::new(self.config(parameters, false)?, settings)?)),
        }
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
        let (config, settings) = (self.config(parameters, true)?.interactive(), self.settings(parameters, settings));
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
        let checks =
            Checks { exactly_from: checked.exactly_from, ..Checks::new(checks::chosen(self.all(), checked.names)) };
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
        checks::lines(self.all())
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        let (host, chosen) = (self.host.clone()?, checks::chosen(self.all(), names));
        let (own, coverage) = (host.properties(), host.coverage());
        // Coverage items, like global invariants, inspect all peers during the run.
        let may_batch = allow_batches(&chosen) && coverage.is_empty();
        let (has_machines, has_keys) = (host.has_machines(), host.has_keys());
        let [searcher, interleaver] = [Arc::clone(&host), Arc::clone(&host)];
        let cold = has_machines.then(|| Arc::clone(&host));
        let configure = move |parameters: &Parameters| host.config(parameters, may_batch).map(Config::reusing);
        let subject = Subject::new(chosen).configured_by(configure, &own).sampling(&RUNTIME_PROPERTIES);
        let subject = subject.searched_through(move || searcher.search_channel());
        let subject = subject.interleaved_by(move |width, job| interleaver.interleave(width, job));
        let subject = if has_machines { subject.hiding_idle_steps() } else { subject };
        let was_shared = has_machines && !self.program.arguments.contains_key(Program::ISOLATE);
        let subject = if was_shared { subject.formerly_shared() } else { subject };
        let subject = if has_keys { subject.identified_by::<Remote>(Remote::identify) } else { subject };
        let subject = subject.with_coverage(coverage).in_child_process(|state| state.downcast_ref().map(Remote::tree));
        Some(match cold {
            Some(host) => subject.audited_by::<Remote>(move |it| host.config(it, false)).with_cost_of_processes(),
            None => subject,
        })
    }

    fn snapshot_obstacles(&self) -> Vec<String> {
        self.host.iter().flat_map(|host| host.snapshot_obstacles()).collect()
    }

    fn program(&self) -> Option<&Program> {
        Some(&self.program)
    }

    fn warnings(&self) -> &[String] {
        self.host.as_ref().map_or(&[], |host| host.warnings())
    }

    fn test_line(&self, file: &Path) -> Option<String> {
        Some(self.host.as_ref()?.test_line(&file.to_string_lossy()))
    }

    fn trace_checker(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&checks::chosen(self.all(), names))
    }

    fn peer(&self, mut assignment: Assignment) -> Result<(), PeerError> {
        assignment.parameters.0.remove(PROGRAM_PARAMETER);
        assignment.parameters.0.remove(INTERPRETER_PARAMETER);
        rumormill_net::peer_main_with::<Remote>(assignment, |parameters| self.config(parameters, false))
    }
}

/// Whether activations may be batched, which requires that no property inspects all peers during the run.
fn allow_batches(properties: &[Property<Remote>]) -> bool {
    !properties.iter().any(|property| matches!(property.rule, Rule::Always(_) | Rule::Incremental(_)))
}
