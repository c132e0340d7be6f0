//! The public interface of a simulation.

use std::time::Duration;

use rumormill_core::dynamic::Config;
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::trace::{Event as TraceEvent, Sink};
use rumormill_core::{Instant, Outcome, Protocol};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::assembly::{self, Backend};
use crate::engine::save::{LoadError, SaveError};
use crate::event::Simulate;
use crate::recording::{Silent, Tracing};
use crate::{Report, Settings, SettingsError, Status};

mod checked;
mod load;

/// One run in virtual time. It advances only when a `run` method is called, and dropping it ends it.
///
/// ```no_run
/// # use rumormill_sim::{Settings, Simulate, Simulation, SettingsError};
/// # fn example<P: Simulate>(config: P::Config) -> Result<(), SettingsError> {
/// let mut simulation = Simulation::<P>::new(config, Settings::new(7, 10_000))?;
/// let report = simulation.run();
/// println!("{} after {:?}, digest {}", report.outcome, report.virtual_time, report.digest);
/// # Ok(())
/// # }
/// ```
///
/// A recorded run passes every trace event to a sink in (time, event id) order. Recording does not change the run or
/// its digest, and an unrecorded run executes no recording code.
pub struct Simulation<P: Simulate, S = Unrecorded> {
    backend: Backend<P>,
    sink: S,
}

/// The sink of an unrecorded run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unrecorded;

impl Sink for Unrecorded {
    fn event(&mut self, _: &TraceEvent) {}
}

impl<P: Simulate> Simulation<P> {
    /// Creates an unrecorded run.
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn new(config: P::Config, settings: Settings) -> Result<Self, SettingsError> {
        settings.validate_against::<P>(&config)?;
        Ok(Self {
            backend: Backend::Erased(assembly::unrecorded(Config::new::<P>(config), settings)),
            sink: Unrecorded,
        })
    }

    /// Like [`Simulation::new`], but specializes the engine for `P`. Intended for runs with up to millions of peers.
    ///
    /// The run and its digest are the same. States and small messages are stored inline and calls are static, which
    /// saves time and memory, but the calling crate compiles its own copy of the engine.
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn monomorphized(config: P::Config, settings: Settings) -> Result<Self, SettingsError> {
        if settings.plan.needs_director() {
            return Self::new(config, settings);
        }
        settings.validate_against::<P>(&config)?;
        let machine = assembly::monomorphized::<P, Silent>(config, settings);
        Ok(Self { backend: Backend::Monomorphized(machine), sink: Unrecorded })
    }

    /// Loads a run that [`Simulation::save`] stored. It continues exactly as the original would have. The configuration
    /// must be the same; the number of threads may differ.
    ///
    /// # Errors
    /// When the bytes are not a saved run, or are from another format version or another protocol.
    pub fn load(config: P::Config, bytes: &[u8], threads: u32) -> Result<Self, LoadError>
    where
        P: DeserializeOwned,
        P::Timer: DeserializeOwned,
    {
        Ok(Self { backend: Backend::Erased(load::load::<P>(config, bytes, threads)?), sink: Unrecorded })
    }
}

impl<P: Simulate, S: Sink> Simulation<P, S> {
    /// Creates a run that passes every trace event to `sink`.
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn recorded(config: P::Config, settings: Settings, sink: S) -> Result<Self, SettingsError> {
        settings.validate_against::<P>(&config)?;
        Ok(Self { backend: Backend::Erased(assembly::recorded(Config::new::<P>(config), settings)), sink })
    }

    /// Like [`Simulation::recorded`], with the same trace, but on the engine of [`Simulation::monomorphized`].
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn monomorphized_recorded(config: P::Config, settings: Settings, sink: S) -> Result<Self, SettingsError> {
        if settings.plan.needs_director() {
            return Self::recorded(config, settings, sink);
        }
        settings.validate_against::<P>(&config)?;
        Ok(Self { backend: Backend::Monomorphized(assembly::monomorphized::<P, Tracing>(config, settings)), sink })
    }

    /// Runs to the end.
    pub fn run(&mut self) -> Report {
        while self.run_until(Instant::MAX).is_none() {}
        self.report()
    }

    /// Advances to exactly this time: every event up to it has occurred, and no later one. Returns the outcome if the
    /// run has ended. Where and how often a run is paused does not affect it.
    pub fn run_until(&mut self, until: Instant) -> Option<Outcome> {
        self.backend.control_mut().advance(until, &mut |event| self.sink.event(event))
    }

    /// Advances by this duration from [`Simulation::now`]: see [`Simulation::run_until`].
    pub fn run_for(&mut self, span: Duration) -> Option<Outcome> {
        let until = self.now() + span;
        self.run_until(until)
    }

    /// Returns the current virtual time. All events up to it have occurred.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.backend.control().status().now
    }

    /// Applies a fault and returns its time: [`Simulation::now`], or 1 ns later if a peer had an event at exactly that
    /// time. Appending the fault to the plan with that time reproduces the run.
    ///
    /// # Errors
    /// When the fault is invalid (the error names the field), or the run has ended.
    pub fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError> {
        self.backend.control_mut().inject(fault)
    }

    /// Returns the plan, including injected faults, with [adaptive](Fault::is_adaptive) faults replaced by the concrete
    /// ones generated so far. It reproduces the run up to now; its later entries only undo the faults still active.
    #[must_use]
    pub fn concrete_plan(&self) -> Plan {
        self.backend.control().concrete_plan()
    }

    /// Judges the run's evidence as a search would. Only a [checked](Simulation::checked) run counts its activity.
    #[must_use]
    pub fn assess(&self) -> crate::evidence::Assessment {
        self.backend.control().assess()
    }

    /// Submits a request to a peer now. Does nothing if the peer is down or does not exist.
    pub fn request(&mut self, peerid: u32, request: P::Request) {
        self.backend.request(peerid, request);
    }

    /// Returns the state of peer `peerid` (1 to N), even if it is down, or `None` if there is no such peer.
    #[must_use]
    pub fn state(&self, peerid: u32) -> Option<&P> {
        self.backend.state(peerid)
    }

    /// Returns whether peer `peerid` is up.
    #[must_use]
    pub fn is_up(&self, peerid: u32) -> bool {
        self.backend.control().is_up(peerid)
    }

    /// Returns the report. Its outcome is [`Outcome::Stopped`] if the run has not ended.
    #[must_use]
    pub fn report(&self) -> Report {
        self.backend.control().report()
    }

    /// Returns the progress of the run, for example for a progress bar.
    #[must_use]
    pub fn status(&self) -> Status {
        self.backend.control().status()
    }

    /// Takes a snapshot, from which the run can be continued any number of times.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot<P>
    where
        P: Clone,
    {
        Snapshot { backend: self.backend.duplicate() }
    }

    /// Restores an earlier or later snapshot. Event ids continue from the snapshot, so the sink may see duplicate ids.
    pub fn restore(&mut self, snapshot: &Snapshot<P>)
    where
        P: Clone,
    {
        self.backend = snapshot.backend.duplicate();
    }

    /// Serializes the run, without its trace.
    ///
    /// # Errors
    /// When the protocol's state cannot be encoded, or the plan is adaptive or has sessions.
    pub fn save(&self) -> Result<Vec<u8>, SaveError>
    where
        P: Serialize,
        P::Timer: Serialize,
    {
        let (head, body) = self.backend.save().ok_or_else(SaveError::unsupported_plan)?;
        Ok(postcard::serialize_with_flavor(&(body, &head.disk_faults, &head.pending), head.encode()?)?)
    }

    /// Returns the sink.
    pub fn sink(&mut self) -> &mut S {
        &mut self.sink
    }

    /// Ends the run at its current time and returns the sink.
    #[must_use]
    pub fn into_sink(self) -> S {
        self.sink
    }
}

/// The state of a run at one time. It can be branched any number of times, with different faults or requests.
pub struct Snapshot<P: Protocol> {
    backend: Backend<P>,
}

impl<P: Simulate + Clone> Snapshot<P> {
    /// Creates a run that continues from this snapshot.
    #[must_use]
    pub fn branch(&self) -> Simulation<P> {
        Simulation { backend: self.backend.duplicate(), sink: Unrecorded }
    }
}
