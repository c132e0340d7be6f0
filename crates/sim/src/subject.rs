//! The type-erased protocol under test, and helpers for running it once.

mod advancing;
pub mod code;
mod events;
mod hosts;
pub mod liveness;
pub mod variation;

use std::any::Any;
use std::sync::Arc;

use rumormill_check::workload::RECOVERS;
use rumormill_check::{RUNTIME_PROPERTIES, general};
use rumormill_core::coverage::{CODE, Coverage, Probe};
use rumormill_core::dynamic::{self, Config, Dynamic, Timer};
use rumormill_core::explanation::Names;
use rumormill_core::facts::Complaint;
use rumormill_core::key::Key;
use rumormill_core::plan::{Judgement, SERIALIZABLE};
use rumormill_core::property::{Property, Rule, select};
use rumormill_core::{Outcome, ParameterError, Parameters, Value};

pub use self::advancing::{advance, advance_within, with_grace, with_grace_to_repeat};
use self::code::CodeGuidance;
use self::hosts::Interleaving;
pub use self::hosts::{HostTraits, Passage};
use crate::engine::{CheckedEngine, Control};
use crate::panics::catch;
use crate::shard::activity::names_of;
use crate::shard::coverage::CoverageRecorder;
use crate::shard::coverage::fields::{self, ReadFields};
use crate::tree::{Tree, tree};
use crate::{Checks, Report, Settings, SettingsError, Simulate, assembly, determinism};

/// A protocol and the properties to check.
pub struct Subject {
    /// The name of the protocol's Rust type.
    pub type_name: &'static str,
    /// Builds the protocol's configuration from parameters.
    pub configure: Arc<Configure>,
    /// Configures a run that reuses nothing of earlier ones, if those of `configure` do.
    configure_cold: Option<Arc<Configure>>,
    /// Copies a peer's state, if a search can branch from snapshots.
    pub clone: Option<fn(&Dynamic) -> Dynamic>,
    /// Like `clone`, for states in another process, which only an exhaustive check copies.
    pub copy: Option<fn(&Dynamic) -> Dynamic>,
    /// Identifies a peer's state, if an exhaustive check can compare states.
    pub identify: Option<Identify>,
    checks: Checks<Dynamic>,
    /// All checks, including the sampled properties that a normal search run skips.
    pub audit: Checks<Dynamic>,
    /// The protocol's properties that are not checked.
    pub unchecked: Vec<&'static str>,
    /// The protocol's properties that are checked, without the built-in ones.
    pub own: Vec<&'static str>,
    /// The coverage items that guide a search.
    pub coverage: Arc<[Coverage<Dynamic>]>,
    /// Converts a peer's state for display.
    pub view: StateView,
    /// Derives coverage from a state, for a protocol that declares no abstract states.
    read_fields: Option<ReadFields<Dynamic>>,
    /// The limit on the total `cost` of shrinking. Explaining may use another half of it.
    pub shrink_budget: u64,
    /// Estimates a run's CPU cost deterministically, in units of events.
    pub cost: fn(&Report) -> u64,
    /// Opens a channel to a child process that can run the whole search itself.
    pub search_channel: Option<Box<SearchChannel>>,
    /// Keeps several jobs in progress at once on the calling thread, if the subject's runs allow that.
    pub interleave: Option<Box<Interleave>>,
    /// Whether an earlier release would have run these hosts in one process.
    pub was_shared: bool,
    /// Whether explanations omit the timers and TCP control segments that have no visible effect.
    pub hides_idle_steps: bool,
    /// Whether the peers' tasks can race, so that a run can fail without faults.
    pub has_races: bool,
    /// Says where the threads of a host wait.
    pub waits: fn(&dyn Any) -> Option<String>,
    /// Shows requests side by side whose work at a service has interleaved, if the peers' messages can tell that.
    pub interleaving: Option<Arc<Interleaving>>,
    /// Says what the scenario that a host has played shows.
    pub judgement: fn(&dyn Any) -> Option<Judgement>,
    /// Completes a run's configuration with what depends on more than its parameters.
    prepare: Option<Arc<Prepare>>,
    /// Describes the host with a number.
    pub traits_of: Arc<dyn Fn(u32) -> HostTraits + Send + Sync>,
    gauge: Option<fn(&Dynamic) -> u64>,
    /// The source of code coverage, if a search records the code that the peers reach.
    pub code_guidance: Option<Arc<dyn CodeGuidance>>,
    is_coverage_derived: bool,
    /// False for peers in other processes, whose messages are already bytes.
    has_own_codec: bool,
    home: Option<Arc<Home>>,
}

/// Performs a job on the thread where the subject's runs are fastest.
type Home = dyn Fn(&mut (dyn FnMut() + Send)) + Send + Sync;

type SearchChannel = dyn Fn() -> Option<Exchange<'static>> + Send + Sync;

/// Calls a job until it returns false, with at most this many calls in progress at once on the calling thread.
type Interleave = dyn Fn(usize, &(dyn Fn() -> bool + Sync)) + Send + Sync;

/// Converts a peer's state for display.
pub type StateView = fn(&dyn Any) -> Option<Tree>;

const SHRINK_BUDGET: u64 = 4_000_000;

fn view_of<P: Simulate>(state: &dyn Any) -> Option<Tree> {
    state.downcast_ref().and_then(P::debug_view).as_deref().map(Tree::from_debug)
}

type Prepare = dyn Fn(&Config, &Settings) + Send + Sync;

type Configure = dyn Fn(&Parameters) -> Result<Config, ParameterError> + Send + Sync;

/// Why a run has no verdict. A failure of the protocol is no such error, but part of the run's [`Report`].
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum RunError {
    /// The protocol rejects the parameters.
    #[error("invalid Settings::parameters: {0}")]
    Parameters(#[from] ParameterError),
    /// The simulator rejects the settings.
    #[error("invalid settings: {0}")]
    Settings(#[from] SettingsError),
    /// The program or its test cannot be simulated, for this reason.
    #[error("{0}")]
    Refused(String),
    /// Code outside of the handlers and properties has panicked, such as a codec.
    #[error("the run {0}")]
    Panic(Complaint),
}

impl Report {
    /// Returns the text of the run's violation, if that is a failed [scenario](rumormill_core::plan::is_scenario).
    #[doc(hidden)]
    #[must_use]
    pub fn unserializable(&self) -> Option<&str> {
        let violation = self.violations.first().filter(|violation| violation.property == SERIALIZABLE)?;
        Some(&violation.text)
    }

    /// Checks that the run was not [refused](Report::refusal).
    ///
    /// # Errors
    /// When it was.
    pub fn check_accepted(&self) -> Result<(), RunError> {
        match self.refusal() {
            Some(why) => Err(RunError::Refused(why.into())),
            None => Ok(()),
        }
    }
}

/// The purpose of a run, which determines what the run checks and records.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A search run, which records coverage.
    Search,
    /// A run that only checks properties.
    Check,
    /// Like `Check`, but also checks the sampled properties.
    Audit,
    /// Like `Audit`, but also records the full trace.
    Record,
}

impl Subject {
    /// Creates a subject that checks these properties of `P`. By default, each branch replays its run from the start.
    #[must_use]
    pub fn new<P: Simulate>(properties: Vec<Property<P>>) -> Self {
        let checks = Checks::new(properties).erase();
        let is_checked = |name: &&str| checks.properties.iter().any(|property| property.name == *name);
        let (own, unchecked) = P::properties().iter().map(|property| property.name).partition(is_checked);
        Self {
            type_name: std::any::type_name::<P>(),
            configure: Arc::new(|parameters| P::config(parameters).map(Config::new::<P>)),
            configure_cold: None,
            clone: None,
            copy: None,
            identify: None,
            view: view_of::<P>,
            read_fields: None,
            shrink_budget: SHRINK_BUDGET,
            cost,
            search_channel: None,
            interleave: None,
            was_shared: false,
            hides_idle_steps: false,
            has_races: false,
            waits: |_| None,
            interleaving: None,
            judgement: |_| None,
            prepare: None,
            traits_of: Arc::new(|_| HostTraits::default()),
            gauge: None,
            code_guidance: None,
            is_coverage_derived: false,
            has_own_codec: true,
            home: None,
            unchecked,
            own,
            audit: Checks::new(checks.properties.clone()),
            checks,
            coverage: P::coverage().into_iter().map(dynamic::coverage).collect(),
        }
    }

    /// Overrides `Launch::config` and the protocol's property list. `P` must be the subject's protocol.
    #[must_use]
    pub fn configured_by<P: Simulate>(
        self,
        configure: impl Fn(&Parameters) -> Result<P::Config, ParameterError> + Send + Sync + 'static,
        properties: &[Property<P>],
    ) -> Self {
        let checked = self.names();
        let (own, unchecked) = properties.iter().map(|property| property.name).partition(|name| checked.contains(name));
        Self {
            configure: Arc::new(move |parameters| configure(parameters).map(Config::new::<P>)),
            unchecked,
            own,
            ..self
        }
    }

    /// Declares that runs reuse the work of earlier ones, which would hide nondeterminism. Audits and confirmations get
    /// this configuration instead.
    #[must_use]
    pub fn audited_by<P: Simulate>(
        self,
        configure: impl Fn(&Parameters) -> Result<P::Config, ParameterError> + Send + Sync + 'static,
    ) -> Self {
        Self { configure_cold: Some(Arc::new(move |parameters| configure(parameters).map(Config::new::<P>))), ..self }
    }

    /// Lets `home` perform each job of a search, which it must do once, on a thread of its choice.
    #[must_use]
    pub fn with_home(self, home: impl Fn(&mut (dyn FnMut() + Send)) + Send + Sync + 'static) -> Self {
        Self { home: Some(Arc::new(home)), ..self }
    }

    /// Performs a job whose runs all end within it.
    pub fn at_home<T: Send>(&self, job: impl FnOnce() -> T + Send) -> T {
        let Some(home) = &self.home else { return job() };
        let (mut job, mut result) = (Some(job), None);
        home(&mut || result = job.take().map(|job| job()));
        result.expect("a home performs its job")
    }

    /// Returns whether a run reuses work of earlier runs.
    pub fn reuses_work(&self) -> bool {
        self.configure_cold.is_some()
    }

    /// Whether the branches from one moment can share the work up to it.
    pub fn has_snapshots(&self) -> bool {
        self.clone.is_some() || self.reuses_work()
    }

    /// Lets a search branch from snapshots. `P` must be the subject's protocol.
    #[must_use]
    pub fn with_snapshots<P: Simulate + Clone>(self) -> Self {
        Self { clone: Some(Dynamic::clone_as::<P>), ..self }
    }

    /// Displays states that have no [view](rumormill_core::Launch::debug_view) by serializing them, and guides a search
    /// by the changes of their fields unless the protocol declares abstract states. `P` must be the subject's protocol.
    #[must_use]
    pub fn with_serialized_states<P: Simulate + serde::Serialize>(self) -> Self {
        Self {
            view: |state| view_of::<P>(state).or_else(|| state.downcast_ref::<P>().map(tree)),
            read_fields: Some(|state, fields| fields::read(state.downcast_ref::<P>(), fields)),
            identify: Some(|state| match Key::of(state.downcast_ref::<P>()) {
                Ok(Key { bytes, incomplete, .. }) => Ok(Identity { key: bytes, incomplete, ..Identity::default() }),
                Err(error) => Err(format!("a state cannot be serialized: {error}")),
            }),
            ..self
        }
    }

    /// Declares that the peers are in another process, from which `view` fetches their states. Shrinking then tries fewer
    /// runs, because each activation is a round trip.
    #[must_use]
    pub fn in_child_process(self, view: fn(&dyn Any) -> Option<Tree>) -> Self {
        Self { view, shrink_budget: SHRINK_BUDGET / 10, has_own_codec: false, ..self }
    }

    /// Lets an exhaustive check copy and compare states that are in another process.
    #[must_use]
    pub fn identified_by<P: Simulate + Clone>(self, identify: Identify) -> Self {
        Self { copy: Some(Dynamic::clone_as::<P>), identify: Some(identify), ..self }
    }

    /// Like [`Subject::in_child_process`], for peers that are whole programs. Starting them costs as much as many events,
    /// and the bytes of their messages little in comparison.
    #[must_use]
    pub fn in_own_processes(self, view: fn(&dyn Any) -> Option<Tree>) -> Self {
        Self { view, ..self.with_cost_of_processes() }
    }

    /// Like [`Subject::in_own_processes`], for peers that keep their view.
    #[must_use]
    pub fn with_cost_of_processes(self) -> Self {
        let cost = |report: &Report| 1_000 + report.events + report.messages.bytes / 1_000;
        Self { shrink_budget: SHRINK_BUDGET / 8, cost, has_own_codec: false, ..self }
    }

    /// Declares that the peers' tasks can race. Shrinking then always looks for a failure among short runs without faults.
    #[must_use]
    pub fn with_races(self) -> Self {
        Self { has_races: true, ..self }
    }

    /// Lets a search with a period run in a child process, if `open` returns a channel.
    #[must_use]
    pub fn searched_through(self, open: impl Fn() -> Option<Exchange<'static>> + Send + Sync + 'static) -> Self {
        Self { search_channel: Some(Box::new(open)), ..self }
    }

    /// Lets each thread of a search interleave several runs. A run that fails is repeated alone.
    #[must_use]
    pub fn interleaved_by(self, run: impl Fn(usize, &(dyn Fn() -> bool + Sync)) + Send + Sync + 'static) -> Self {
        Self { interleave: Some(Box::new(run)), ..self }
    }

    /// Declares that an earlier release would have run these hosts in one process, so its failures may need that.
    #[must_use]
    pub fn formerly_shared(self) -> Self {
        Self { was_shared: true, ..self }
    }

    /// Declares that the peers are simulated machines, whose kernels take steps that an explanation should omit.
    #[must_use]
    pub fn hiding_idle_steps(self) -> Self {
        Self { hides_idle_steps: true, ..self }
    }

    /// Lets the explanation of a hang say where the threads of a host wait.
    #[must_use]
    pub fn with_waits(self, waits: fn(&dyn Any) -> Option<String>) -> Self {
        Self { waits, ..self }
    }

    /// Lets runs play [scenarios](rumormill_core::plan::is_scenario). `P` must be the subject's protocol.
    #[must_use]
    pub fn with_scenarios<P: Simulate>(
        self,
        attach: impl Fn(&P::Config, &Settings) + Send + Sync + 'static,
        judgement: fn(&dyn Any) -> Option<Judgement>,
    ) -> Self {
        let prepare = move |config: &Config, settings: &Settings| attach(config.downcast_ref::<P>(), settings);
        Self { prepare: Some(Arc::new(prepare)), judgement, ..self }
    }

    /// Sets [`Subject::traits_of`].
    #[must_use]
    pub fn with_host_traits(self, traits_of: impl Fn(u32) -> HostTraits + Send + Sync + 'static) -> Self {
        Self { traits_of: Arc::new(traits_of), ..self }
    }

    /// Lets a search count the work of a peer since its start, such as its system calls, besides its activations.
    #[must_use]
    pub fn with_gauge(self, gauge: fn(&Dynamic) -> u64) -> Self {
        Self { gauge: Some(gauge), ..self }
    }

    /// Lets a search record the code that its peers reach. They must have the coverage item [`CODE`].
    #[must_use]
    pub fn with_code_guidance(self, guidance: Arc<dyn CodeGuidance>) -> Self {
        Self { code_guidance: Some(guidance), ..self }
    }

    /// Returns the [number](crate::shard::coverage::Hit::item) of that item.
    pub fn code_item(&self) -> Option<usize> {
        self.code_guidance.as_ref()?;
        Some(1 + self.coverage.iter().position(|item| item.name == CODE)?)
    }

    /// Returns a copy that checks the named properties, which are its own or those that apply to every protocol.
    pub fn checking(&self, names: &[String]) -> Self {
        let mut properties = self.audit.properties.clone();
        let known = self.names();
        properties.extend(general().into_iter().filter(|property| !known.contains(&property.name)));
        properties.retain(|property| names.iter().any(|name| name == property.name));
        let (own, unchecked) =
            self.own.iter().chain(&self.unchecked).partition(|own| names.iter().any(|name| name == **own));
        let subject = Self {
            configure: Arc::clone(&self.configure),
            configure_cold: self.configure_cold.clone(),
            audit: Checks::new(properties.clone()),
            checks: Checks::new(properties),
            own,
            unchecked,
            coverage: Arc::clone(&self.coverage),
            search_channel: None,
            interleave: None,
            code_guidance: self.code_guidance.clone(),
            interleaving: self.interleaving.clone(),
            home: self.home.clone(),
            prepare: self.prepare.clone(),
            traits_of: Arc::clone(&self.traits_of),
            ..*self
        };
        subject.sampling(&RUNTIME_PROPERTIES)
    }

    /// Like [`Subject::with_coverage`], for states that nobody has designed. They guide as the changes of fields do.
    #[must_use]
    pub fn with_derived_coverage<P: Simulate>(self, coverage: Vec<Coverage<P>>) -> Self {
        Self { is_coverage_derived: true, ..self.with_coverage(coverage) }
    }

    /// Overrides `Launch::coverage`. `P` must be the subject's protocol.
    #[must_use]
    pub fn with_coverage<P: Simulate>(self, coverage: Vec<Coverage<P>>) -> Self {
        Self { coverage: coverage.into_iter().map(dynamic::coverage).collect(), ..self }
    }

    /// Marks the named properties as sampled: they are checked only in the reruns that detect nondeterminism.
    #[must_use]
    pub fn sampling(mut self, names: &[&str]) -> Self {
        let known = self.names();
        self.checks.properties.retain(|property| !names.iter().any(|name| select(name, &known) == Some(property.name)));
        self
    }

    /// Returns whether the named property is checked and reads the trace.
    pub fn reads_trace(&self, name: &str) -> bool {
        self.audit.properties.iter().any(|property| property.name == name && matches!(property.rule, Rule::Trace(_)))
    }

    pub(crate) fn declares_liveness(&self, name: &str) -> bool {
        let mut named = self.audit.properties.iter().filter(|property| property.name == name);
        name == RECOVERS
            || named.any(|property| matches!(&property.rule, Rule::Trace(new_monitor) if new_monitor().is_liveness()))
    }

    /// Whether a history's check demands that updates have spread by the final reads.
    pub fn is_eventually_consistent(&self) -> bool {
        self.audit.properties.iter().any(|property| property.name != RECOVERS && self.declares_liveness(property.name))
    }

    pub(crate) fn has_abstract_states(&self) -> bool {
        !self.is_coverage_derived && self.coverage.iter().any(|item| matches!(item.probe, Probe::States(_)))
    }

    /// Returns the names of all checked properties, including the sampled ones.
    pub fn names(&self) -> Vec<&'static str> {
        self.audit.properties.iter().map(|property| property.name).collect()
    }

    /// Returns whether a run reached its time limit or violated a property that is known to be about liveness.
    pub fn lacks_liveness(&self, report: &Report) -> bool {
        let mut eventual = self.audit.properties.iter().filter(|property| matches!(property.rule, Rule::Eventually(_)));
        report.outcome == Outcome::TimeLimit
            || report.violations.iter().any(|violation| self.declares_liveness(&violation.property))
            || eventual.any(|property| report.violations.iter().any(|violation| violation.property == property.name))
    }

    /// Completes and validates the settings of a run, and builds its configuration.
    pub fn configured(&self, settings: &Settings) -> Result<(Settings, Config), RunError> {
        self.configured_with(&*self.configure, settings)
    }

    fn configured_with(&self, configure: &Configure, settings: &Settings) -> Result<(Settings, Config), RunError> {
        let check_codec = self.has_own_codec && !self.audit.properties.is_empty();
        let mut settings = Settings { threads: 1, check_codec, ..settings.clone() };
        settings.parameters.0.entry("peers".into()).or_insert(Value::Count(settings.peers.into()));
        let config = configure(&settings.parameters)?;
        settings.validate_against::<Dynamic>(&config)?;
        if let Some(prepare) = &self.prepare {
            prepare(&config, &settings);
        }
        Ok((settings, config))
    }

    /// Creates a run. Returns an error if the settings are invalid.
    pub fn start(&self, settings: &Settings, purpose: Purpose) -> Result<Box<CheckedEngine>, RunError> {
        self.start_with(&*self.configure, settings, purpose)
    }

    /// Creates a run that reuses nothing of earlier ones.
    pub fn start_cold(&self, settings: &Settings, purpose: Purpose) -> Result<Box<CheckedEngine>, RunError> {
        self.start_with(self.configure_cold.as_deref().unwrap_or(&*self.configure), settings, purpose)
    }

    fn start_with(
        &self,
        configure: &Configure,
        settings: &Settings,
        purpose: Purpose,
    ) -> Result<Box<CheckedEngine>, RunError> {
        let (settings, config) = self.configured_with(configure, settings)?;
        let checks = if matches!(purpose, Purpose::Audit | Purpose::Record) { &self.audit } else { &self.checks };
        let mut engine = assembly::checked(config, settings, checks, purpose == Purpose::Record);
        let shard = &mut engine.shards[0];
        if purpose == Purpose::Search {
            let read_fields = self.read_fields.filter(|_| !self.has_abstract_states());
            let mut recorder = CoverageRecorder::new(Arc::clone(&self.coverage), read_fields, shard.shared.peers);
            recorder.gauge = self.gauge;
            shard.coverage = Some(recorder.into());
        }
        // Without a monitor, a panic or a timer loop is reported as a failed run rather than a violation.
        shard.monitor.take_if(|_| self.audit.properties.is_empty());
        Ok(engine)
    }

    /// Makes a new run check only one property. Unless `record` is set, only the events that it reads are built.
    pub fn check_only(&self, run: &mut CheckedEngine, name: &str, record: bool) {
        let mut checks = self.audit.with_recovery_of(&run.settings.plan);
        checks.properties.retain(|property| property.name == name);
        run.install_monitors(&checks);
        if !record {
            run.build_checked_events_only();
        }
    }

    /// Reruns these settings and describes where the runs diverge.
    pub fn describe_nondeterminism(&self, settings: &Settings) -> String {
        let describe =
            if settings.plan.file_system().is_some() { determinism::describe_hosts } else { determinism::describe };
        describe(&|| {
            let mut run = self.start_cold(settings, Purpose::Record).ok()?;
            Some(Box::new(move |until, events| run.advance(until, &mut |event| events.push(event.clone())).is_some()))
        })
    }
}

/// Estimates a run's CPU cost deterministically, in units of events. It includes sends, because a message storm sends
/// far more than it delivers, and bytes, because large messages take longer to handle.
pub(crate) fn cost(report: &Report) -> u64 {
    report.events.max(report.messages.sent) + report.faults + report.messages.bytes / 16 + 20
}

/// Turns a panic outside of the handlers and properties, such as in a codec, into an error.
pub fn guarded<T>(run: impl FnOnce() -> Result<T, RunError>) -> Result<T, RunError> {
    catch(run).map_err(|complaint| match complaint {
        Complaint::Refused(refusal) => RunError::Refused(refusal.why().into()),
        failure => RunError::Panic(failure),
    })?
}

/// Describes each violation of a run.
pub fn violations(report: &Report, names: &Names) -> String {
    let lines = report.violations.iter().map(|violation| {
        let peer = if violation.peer == 0 { String::new() } else { format!(" on {}", names.of(violation.peer)) };
        let property = &violation.property;
        let text = names.in_violation(&violation.text);
        format!("property {property} was violated at {:?}{peer}: {text}", report.virtual_time)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Explains why a run did not complete.
pub fn reason(run: &CheckedEngine) -> String {
    let report = run.report();
    let time = report.virtual_time;
    match report.outcome {
        Outcome::Violated => violations(&report, &names_of(&run.shards)),
        Outcome::TimeLimit => names_of(&run.shards).in_violation(&format!(
            "the time limit of {time:?} was reached with {} of {} peers done: {}",
            report.done,
            run.status().expected,
            report.failure.as_deref().unwrap_or("the others are down or do not meet their targets")
        )),
        outcome => format!("{outcome} at {time:?}: {}", report.failure.as_deref().unwrap_or("no reason was given")),
    }
}

/// What an exhaustive check knows of a peer's state.
#[derive(Default)]
pub struct Identity {
    /// Bytes that are equal only for equal states.
    pub key: Vec<u8>,
    /// See [`Key::incomplete`](rumormill_core::key::Key::incomplete).
    pub incomplete: Option<&'static str>,
    /// For a state in another process, whether its last handler drew random numbers, and whether it read the clock.
    pub inputs: Option<(bool, bool)>,
    /// The random choices of that handler, if they are known: the number of alternatives, and the chosen one.
    pub draws: Option<Vec<(u64, u64)>>,
    /// Tells whether a timer is still pending, if the protocol can cancel timers.
    pub is_pending: Option<Box<TimerFilter>>,
}

/// Returns the [`Identity`] of a peer's state, or the reason why the state has none.
pub type Identify = fn(&Dynamic) -> Result<Identity, String>;

/// Sends a line to the other process and returns the next line from it, or `None` if there is none.
pub type Exchange<'a> = Box<dyn FnMut(String) -> Option<String> + Send + 'a>;

type TimerFilter = dyn Fn(&Timer) -> bool;
