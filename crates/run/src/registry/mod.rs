//! The registry, which maps names to type-erased protocols.

mod checks;
mod counterexample;
mod lookup;
pub(crate) mod own_projects;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod pack_listing;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) mod packed;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) mod packing;
mod program;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervised;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::property::Property;
use rumormill_core::secrets::Masks;
use rumormill_core::trace::Sink;
use rumormill_core::{Duration, Instant, Outcome, ParameterError, Parameters, Protocol, Wire};
use rumormill_experiment::Program;
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::inquiry::{Answer, Inquiry};
use rumormill_search::{Assessment, Subject};
use rumormill_sim::{Checks, Report, Settings, SettingsError, Simulate, Simulation, Status};
use serde::Serialize;

pub(crate) use lookup::MUTANT;

/// The argument in which a saved failure has the variables that its programs inherited.
pub(crate) const INHERITED: &str = "inherited";

use crate::rewind::{Rewind, Rewinder, rerunning};
pub use checks::{Checked, PropertyLine};
pub(crate) use program::{INTERPRETER_PARAMETER, PROGRAM_PARAMETER};

/// The available protocols, by name.
#[derive(Clone, Default)]
pub struct Registry {
    protocols: BTreeMap<&'static str, Arc<dyn Runnable>>,
    /// The external programs that this process has loaded from experiment files.
    programs: Arc<Mutex<BTreeMap<String, Program>>>,
    /// The callback for warnings from external programs.
    warn: Option<fn(&str)>,
    /// The warnings that each program had when it was last loaded.
    warnings: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    /// The callback for what a long search has to say before its end.
    pub(crate) note: Option<fn(&str)>,
    snapshot_memory: Option<u64>,
    /// The `fsync` or file lock that the kernel of every server ignores, in a mutation test.
    mutant: Option<String>,
    /// The values of the secrets that the command line or the job of a cluster has brought, by their references.
    pub(crate) given_secrets: BTreeMap<String, String>,
    /// The cluster on which real processes run, if not on this machine.
    pub(crate) cluster: Option<Arc<crate::cluster::Cluster>>,
}

impl Registry {
    /// Returns an empty registry.
    #[must_use]
    pub fn empty() -> Self {
        Self::default()
    }

    /// Registers a protocol under the name that experiments use for it, replacing any protocol of that name. The
    /// protocol uses the type-erased runtimes, which are compiled only once.
    #[must_use]
    pub fn protocol<P: Simulate + Clone + Serialize>(mut self, name: &'static str) -> Self {
        self.protocols.insert(name, Arc::new(Entry::<P>::transparent(name)));
        self
    }

    /// Like [`Registry::protocol`], for a peer state that is not `Clone` or not `Serialize`. It is shown through its
    /// [view](rumormill_core::Launch::debug_view). Rewinding and branching run the simulation again from its start.
    #[must_use]
    pub fn opaque_protocol<P: Simulate>(mut self, name: &'static str) -> Self {
        self.protocols.insert(name, Arc::new(Entry::<P>::opaque(name)));
        self
    }

    /// Like [`Registry::protocol`], but unchecked simulations use [`Simulation::monomorphized`]. Very large runs take
    /// less time and memory, at the cost of compile time.
    #[must_use]
    pub fn protocol_monomorphized<P: Simulate + Clone + Serialize>(mut self, name: &'static str) -> Self {
        let entry = Entry {
            unrecorded: Simulation::monomorphized,
            recorded: Simulation::monomorphized_recorded,
            state_bytes: size_of::<P>(),
            ..Entry::<P>::transparent(name)
        };
        self.protocols.insert(name, Arc::new(entry));
        self
    }

    /// Sets a callback for warnings from external programs, such as a misspelled handler. Each is reported once.
    #[must_use]
    pub fn on_warning(self, warn: fn(&str)) -> Self {
        Self { warn: Some(warn), ..self }
    }

    /// Sets a callback for what a long search has to say before its end, such as a failure that it has yet to shrink.
    #[must_use]
    pub fn on_note(self, note: fn(&str)) -> Self {
        Self { note: Some(note), ..self }
    }

    /// Sets the bytes of memory for the cached activations and the snapshots of whole programs. 0 turns both off.
    #[must_use]
    pub fn with_snapshot_memory(self, bytes: u64) -> Self {
        Self { snapshot_memory: Some(bytes), ..self }
    }

    pub(crate) fn with_mutant(self, name: &str) -> Self {
        Self { mutant: Some(name.into()), ..self }
    }

    pub(crate) fn silent(self) -> Self {
        Self { warn: None, note: None, ..self }
    }

    /// Returns the names of all protocols.
    pub fn names(&self) -> impl Iterator<Item = &'static str> + Clone {
        self.protocols.keys().copied()
    }

    /// Runs as a peer process: reads an assignment from standard input and runs its peers until they stop.
    ///
    /// # Errors
    /// When the assignment is invalid, or the peers cannot run.
    pub fn peer(&self) -> Result<(), PeerProcessError> {
        let assignment = Assignment::read(std::io::stdin().lock())?;
        if let Some(program) = program::of_assignment(&assignment) {
            let protocol =
                program::load(program, self).map_err(|error| PeerProcessError::Program(error.to_string()))?;
            return Ok(protocol.peer(assignment)?);
        }
        let Some(protocol) = self.get(&assignment.protocol) else {
            return Err(PeerProcessError::Protocol { name: assignment.protocol });
        };
        Ok(protocol.peer(assignment)?)
    }

    /// Returns the properties of the named protocol, or none if it is unknown.
    #[must_use]
    pub fn properties(&self, name: &str) -> Vec<PropertyLine> {
        self.get(name).map(|protocol| protocol.properties()).unwrap_or_default()
    }

    /// Returns the named protocol.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Arc<dyn Runnable>> {
        self.protocols.get(name)
    }
}

/// A type-erased protocol.
pub trait Runnable: Send + Sync {
    /// Validates the parameters by building a configuration from them.
    ///
    /// # Errors
    /// When the parameters are invalid.
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError>;

    /// Returns the warnings that an external program reported about its source code.
    fn warnings(&self) -> &[String] {
        &[]
    }

    /// Says which hosts could not be snapshotted so far, and why.
    fn snapshot_obstacles(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the code that its programs have reached in the searches so far.
    #[doc(hidden)]
    fn code_reached(&self) -> rumormill_sim::subject::code::CodeReached {
        Default::default()
    }

    /// Names the syncs and locks of its servers that have mattered in the runs so far.
    fn mutants(&self) -> Vec<String> {
        Vec::new()
    }

    /// Names the sync or lock that its servers lack, if they are a mutant.
    fn mutant(&self) -> Option<String> {
        None
    }

    /// Returns what the search of a Compose file needs to know of its services.
    #[doc(hidden)]
    fn services(&self, parameters: &Parameters) -> crate::Services {
        let _ = parameters;
        crate::Services::default()
    }

    /// Runs the tests of a Compose file with the settings of a [scenario](rumormill_core::plan::is_scenario), and returns
    /// all scenarios of their requests.
    #[doc(hidden)]
    fn scenarios(&self, settings: &Settings) -> Result<Vec<rumormill_core::plan::TableFault>, String> {
        let _ = settings;
        Ok(Vec::new())
    }

    /// Whether this is an external program that cannot generate client operations.
    fn lacks_workload(&self, parameters: &Parameters) -> bool {
        let _ = parameters;
        false
    }

    /// Whether this is an external program whose peers are known to be meant to finish.
    fn finishes(&self) -> bool {
        false
    }

    /// Aims a plan's faults and calls that are for all peers at those that take them, such as servers and clients.
    fn aim(&self, plan: &mut Plan) {
        let _ = plan;
    }

    /// Whether its workload allows stale reads until the final ones.
    fn is_eventual(&self) -> bool {
        false
    }

    /// Adds the entries that a plan has by default, such as final reads. The plan of a saved run gets none.
    fn add_defaults(&self, plan: &mut Plan) {
        let _ = plan;
    }

    /// Answers a question about a host of the run with these settings, which `checks` these properties.
    ///
    /// # Errors
    /// When the peers are not whole programs, or the question has no answer.
    fn inquire(&self, settings: Settings, checks: &[String], inquiry: Inquiry) -> Result<Answer, String> {
        let _ = (settings, checks, inquiry);
        Err("only servers(..) and Maelstrom nodes can be debugged like this; open other runs in the lab".into())
    }

    /// Whether the peers may be simulated machines, which have file systems.
    fn may_have_machines(&self) -> bool {
        false
    }

    /// Whether its programs cannot see the breakpoint that a fault at a function needs.
    fn hides_breakpoints(&self) -> bool {
        true
    }

    /// Describes how the program's executables and environment differ from those that its experiment was saved with.
    fn changes_since_saved(&self) -> &[String] {
        &[]
    }

    /// The statechart that the protocol publishes.
    fn chart(&self) -> Option<Chart>;

    /// The size of one peer's state in an unrecorded simulation, excluding the state's own allocations.
    fn state_bytes(&self) -> usize;

    /// Validates the protocol-specific settings: requests and parameter changes.
    ///
    /// # Errors
    /// The first invalid setting.
    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError>;

    /// Creates a simulation that can be rewound.
    ///
    /// # Errors
    /// When the parameters or settings are invalid.
    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError>;

    /// Returns the masks for the secrets that its programs get.
    fn masks(&self) -> Masks;

    /// Decodes a message and formats it for display.
    fn decode(&self, bytes: &[u8]) -> Option<String>;

    /// Creates a simulation, which sends its events to `sink` if there is one.
    ///
    /// # Errors
    /// When the parameters or settings are invalid.
    fn simulate(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
    ) -> Result<Box<dyn Simulated>, SimulateError>;

    /// Like `simulate`, but also checks the given properties.
    ///
    /// # Errors
    /// When the parameters or settings are invalid.
    fn simulate_checked(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
        checked: Checked<'_>,
    ) -> Result<Box<dyn Simulated>, SimulateError>;

    /// Returns the properties that can be checked.
    fn properties(&self) -> Vec<PropertyLine>;

    /// Returns a [`Subject`] with which to search for violations of the named properties.
    fn subject(&self, names: &[String]) -> Option<Subject> {
        let _ = names;
        None
    }

    /// Returns the external program that implements the protocol, or `None` for a linked-in protocol.
    fn program(&self) -> Option<&Program> {
        None
    }

    /// Returns a line of code that replays a saved counterexample as a test, or `None` to use the default of the
    /// protocol's [`Subject`]. `file` has no extension.
    fn test_line(&self, file: &std::path::Path) -> Option<String> {
        let _ = file;
        None
    }

    /// Creates a checker for the trace properties among `names`.
    fn trace_checker(&self, names: &[String]) -> TraceChecker;

    /// Runs the assigned peers in this process until they stop.
    ///
    /// # Errors
    /// When the peers cannot run.
    fn peer(&self, assignment: Assignment) -> Result<(), PeerError>;
}

/// A simulation of a type-erased protocol.
pub trait Simulated {
    /// Advances to `until`. Returns the outcome if the run has ended.
    fn run_until(&mut self, until: Instant) -> Option<Outcome>;

    /// Returns the current progress.
    fn status(&self) -> Status;

    /// Returns the report of the run up to now.
    fn report(&self) -> Report;

    /// Injects a fault and returns the time at which it applies.
    ///
    /// # Errors
    /// When the fault is invalid, or the run has ended.
    fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError>;

    /// See [`Simulation::concrete_plan`].
    fn concrete_plan(&self) -> Option<Plan> {
        None
    }

    /// See [`Simulation::assess`].
    fn assess(&self) -> Option<Assessment> {
        None
    }
}

/// Why a simulation cannot be created.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SimulateError {
    /// The protocol rejects the parameters.
    #[error(transparent)]
    Parameters(#[from] ParameterError),
    /// The simulator rejects the settings.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The protocol is a custom [`Runnable`] that does not support rewinding.
    #[error("this protocol cannot be rewound")]
    Opaque,
}

type NewRewinder = fn(Settings) -> Result<Box<dyn Rewind>, SimulateError>;

/// A protocol that is a linked-in Rust type.
struct Entry<P: Simulate> {
    name: &'static str,
    /// Creates an unrecorded, unchecked simulation on either the type-erased or the monomorphized engine.
    unrecorded: Constructor<P>,
    /// Like `unrecorded`, for a recorded simulation.
    recorded: RecordedConstructor<P>,
    state_bytes: usize,
    rewinder: NewRewinder,
    with_snapshots: fn(Subject) -> Subject,
}

impl<P: Simulate> Entry<P> {
    fn opaque(name: &'static str) -> Self {
        Self {
            name,
            unrecorded: Simulation::new,
            recorded: Simulation::recorded,
            state_bytes: boxed_bytes(size_of::<P>()),
            rewinder: |settings| rerunning::<P>(P::config, settings, Masks::NONE),
            with_snapshots: |subject| subject,
        }
    }

    fn transparent(name: &'static str) -> Self
    where
        P: Clone + Serialize,
    {
        Self {
            rewinder: |settings| Ok(Box::new(Rewinder::<P>::new(P::config(&settings.parameters)?, settings)?)),
            with_snapshots: |subject| subject.with_snapshots::<P>().with_serialized_states::<P>(),
            ..Self::opaque(name)
        }
    }
}

type Constructor<P> = fn(<P as Protocol>::Config, Settings) -> Result<Simulation<P>, SettingsError>;
type RecordedConstructor<P> =
    fn(<P as Protocol>::Config, Settings, BoxedSink) -> Result<Simulation<P, BoxedSink>, SettingsError>;

/// The size of a peer state in the type-erased engine: a fat pointer plus a heap block padded to a multiple of 16.
pub(crate) const fn boxed_bytes(bytes: usize) -> usize {
    size_of::<Dynamic>() + bytes.next_multiple_of(16)
}

/// Why a peer process failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PeerProcessError {
    /// The assignment cannot be read.
    #[error(transparent)]
    Assignment(#[from] rumormill_net::AssignmentError),
    /// The assignment names an unknown protocol.
    #[error("this program has no protocol \"{name}\"")]
    Protocol {
        /// The protocol's name.
        name: String,
    },
    /// The experiment's program did not start.
    #[error("{0}")]
    Program(String),
    /// The peer runtime failed.
    #[error(transparent)]
    Peer(#[from] PeerError),
}

fn chosen<P: Simulate>(names: &[String]) -> Vec<Property<P>> {
    checks::chosen(checks::all(P::properties()), names)
}

impl<P: Simulate> Runnable for Entry<P> {
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError> {
        P::config(parameters).map(drop)
    }

    fn chart(&self) -> Option<Chart> {
        P::chart()
    }

    fn state_bytes(&self) -> usize {
        self.state_bytes
    }

    fn simulate(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        let config = P::config(parameters)?;
        let settings = Settings { community: self.name, parameters: parameters.clone(), ..settings };
        Ok(match sink {
            None => Box::new((self.unrecorded)(config, settings)?),
            Some(sink) => Box::new((self.recorded)(config, settings, BoxedSink(sink))?),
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
        let config = P::config(parameters)?;
        let settings = Settings { community: self.name, parameters: parameters.clone(), check_codec: true, ..settings };
        let checks = Checks { exactly_from: checked.exactly_from, ..Checks::new(chosen(checked.names)) };
        Ok(match sink {
            None => Box::new(Simulation::<P>::checked_only(config, settings, &checks)?),
            Some(sink) => Box::new(Simulation::<P, _>::checked(config, settings, &checks, BoxedSink(sink))?),
        })
    }

    fn properties(&self) -> Vec<PropertyLine> {
        checks::lines(checks::all(P::properties()))
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        Some((self.with_snapshots)(Subject::new::<P>(chosen(names))).sampling(&RUNTIME_PROPERTIES))
    }

    fn trace_checker(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&chosen::<P>(names))
    }

    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError> {
        settings.validate_for::<P>()
    }

    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
        (self.rewinder)(Settings { community: self.name, parameters: parameters.clone(), ..settings })
    }

    fn masks(&self) -> Masks {
        Masks::NONE
    }

    fn decode(&self, bytes: &[u8]) -> Option<String> {
        P::Message::decode(bytes).ok().map(|message| format!("{message:#?}"))
    }

    fn peer(&self, assignment: Assignment) -> Result<(), PeerError> {
        rumormill_net::peer_main::<P>(assignment, P::config)
    }
}

struct BoxedSink(Box<dyn Sink + Send>);

impl Sink for BoxedSink {
    fn event(&mut self, event: &rumormill_core::trace::Event) {
        self.0.event(event);
    }
}

impl<P: Simulate, S: Sink> Simulated for Simulation<P, S> {
    fn run_until(&mut self, until: Instant) -> Option<Outcome> {
        self.run_until(until)
    }

    fn status(&self) -> Status {
        self.status()
    }

    fn report(&self) -> Report {
        self.report()
    }

    fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError> {
        self.inject(fault)
    }

    fn concrete_plan(&self) -> Option<Plan> {
        Some(self.concrete_plan())
    }

    fn assess(&self) -> Option<Assessment> {
        Some(self.assess())
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Value;
    use rumormill_flood_protocol::Flood;

    use super::*;

    #[test]
    fn erased_and_monomorphized_runs_differ_only_in_state_size() {
        let registry = Registry::empty().protocol::<Flood>("erased").protocol_monomorphized::<Flood>("inline");
        let values = [
            ("peers", Value::Count(30)),
            ("messages", Value::PerPeer([2; 30].into())),
            ("signed", Value::Text("no".into())),
            ("anti_entropy", Value::Flag(true)),
        ];
        let parameters = Parameters(values.into_iter().map(|(name, value)| (name.into(), value)).collect());
        let [erased, inline] = ["erased", "inline"].map(|name| {
            let protocol = registry.get(name).unwrap();
            let mut simulation = protocol.simulate(&parameters, Settings::new(3, 30), None).unwrap();
            assert_eq!(simulation.run_until(Instant::MAX), Some(Outcome::Completed));
            (simulation.report(), protocol.state_bytes())
        });
        assert_eq!(erased.0, inline.0);
        assert_eq!(inline.1, size_of::<Flood>());
        assert!(erased.1 >= inline.1 + size_of::<Dynamic>());
    }
}
