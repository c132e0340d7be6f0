//! The object-safe interface of the engine, and the one place where the engine is instantiated.
//!
//! By default a protocol runs as a [`Dynamic`], on an engine that [`unrecorded`] and [`recorded`] compile into this
//! crate. They must stay non-generic and out of line: otherwise every protocol's crate compiles the engine again.

use std::time::Duration;

use rumormill_core::dynamic::{self, Dynamic, Hosted};
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::trace::{Event as TraceEvent, EventId};
use rumormill_core::{Instant, Outcome, Protocol};

use crate::engine::Engine;
use crate::event::{Boxed, Inline, Layout, Shape, fits};
use crate::monitor::Checks;
use crate::recording::{Recording, Silent, Tracing};
use crate::search::Assessment;
use crate::simulation::save::{BodyOf, Head};
use crate::{Found, Inspection, Report, Settings, SettingsError, Simulate, Status};

/// A protocol that the engine can run: a [`Simulate`], or [`Dynamic`].
pub(crate) trait Simulable: Hosted<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static {}

impl<P: Hosted<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static> Simulable for P {}

/// The engine operations that are independent of the protocol's types.
pub(crate) trait Control: Send {
    /// Advances as far as possible without passing `until`. Returns the outcome if the run has ended.
    fn advance(&mut self, until: Instant, sink: &mut dyn FnMut(&TraceEvent)) -> Option<Outcome>;
    /// Switches the recorder to counting trace events without recording them.
    fn count_only(&mut self);
    /// Applies a fault now and returns its time.
    fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError>;
    /// A peer's runtime state, with at most `limit` items of each kind.
    fn inspect(&self, peerid: u32, limit: usize) -> Option<Inspection>;
    fn activations(&self, peerid: u32) -> u32;
    /// Returns a peer's trace event count. Peer 0 stands for run-wide events.
    fn recorded(&self, peerid: u32) -> u64;
    fn now(&self) -> Instant;
    /// The time at which a fault injected now would apply.
    fn next_fault_at(&self) -> Instant;
    /// Runs about `activations` more activations, but not beyond `until`.
    fn advance_activations(&mut self, until: Instant, activations: u64) -> Option<Outcome>;
    /// The number of activations so far.
    fn events(&self) -> u64;
    /// Advances to just after `event`, but not beyond `until`. Requires [`Control::count_only`].
    fn seek(&mut self, event: EventId, until: Instant) -> Option<Found>;
    fn is_up(&self, peerid: u32) -> bool;
    fn report(&self) -> Report;
    fn status(&self) -> Status;
    /// See [`Simulation::concrete_plan`](crate::Simulation::concrete_plan).
    fn concrete_plan(&self) -> Plan;
    /// See [`Simulation::assess`](crate::Simulation::assess).
    fn assess(&self) -> Assessment;
}

/// An engine for `P`, whatever its event layout and recorder.
pub(crate) trait Machine<P: Protocol>: Control {
    fn request(&mut self, peerid: u32, request: P::Request);
    fn state(&self, peerid: u32) -> Option<&P>;
    /// Starts saving a copy of this peer's state before each activation.
    fn watch(&mut self, peerid: u32, clone: fn(&P) -> P);
    /// The watched peer's state before its last activation.
    fn before(&self, peerid: u32) -> Option<&P>;
    /// The watched peer's state right after the event that `seek` stopped at. `None` unless the peer has been activated
    /// again since that event.
    fn state_after_event(&self, peerid: u32) -> Option<&P>;
    fn duplicate(&self, clone: fn(&P) -> P) -> Box<dyn Machine<P>>;
    /// Returns the protocol-independent and protocol-specific parts of a snapshot, or `None` if the run has state
    /// that the format lacks.
    fn save(&self) -> Option<(Head, BodyOf<'_, P>)>;
}

/// The event layout of the type-erased engine. Its messages and timers are already boxed, so they are stored inline.
pub(crate) type ErasedLayout<R> = Shape<Inline<dynamic::Message>, Inline<dynamic::Timer>, R>;

const _: () = assert!(fits::<Inline<dynamic::Message>, Inline<dynamic::Timer>>());

/// Creates a type-erased engine that records no trace. The settings must be valid.
#[inline(never)]
pub(crate) fn unrecorded(config: dynamic::Config, settings: Settings) -> Box<dyn Machine<Dynamic>> {
    if !settings.plan.needs_director() {
        return Box::new(Engine::<Dynamic, ErasedLayout<Silent>>::new(config, settings));
    }
    // An adaptive plan needs the protocol's observations, which only a recording engine collects.
    let mut engine = CheckedEngine::new(config, settings);
    engine.build_checked_events_only();
    Box::new(engine)
}

/// Creates a type-erased engine that records a trace. The settings must be valid.
#[inline(never)]
pub(crate) fn recorded(config: dynamic::Config, settings: Settings) -> Box<dyn Machine<Dynamic>> {
    Box::new(Engine::<Dynamic, ErasedLayout<Tracing>>::new(config, settings))
}

/// The type-erased engine that can record a trace and check properties.
pub(crate) type CheckedEngine = Engine<Dynamic, ErasedLayout<Tracing>>;

/// Creates an erased engine that checks properties. Unless `record` is set, it builds only the trace events that the
/// properties read. The settings must be valid.
#[inline(never)]
pub(crate) fn checked(
    config: dynamic::Config,
    settings: Settings,
    checks: &Checks<Dynamic>,
    record: bool,
) -> Box<CheckedEngine> {
    let threads = if checks.need_one_thread() { 1 } else { settings.threads };
    let mut engine = Box::new(CheckedEngine::new(config, Settings { threads, ..settings }));
    engine.install_monitors(&checks.with_recovery_of(&engine.settings.plan));
    if !record {
        engine.build_checked_events_only();
    }
    engine
}

/// Like [`checked`]. Not generic, so that the engine's methods are compiled only in this crate.
#[inline(never)]
pub(crate) fn checked_machine(
    config: dynamic::Config,
    settings: Settings,
    checks: &Checks<Dynamic>,
    record: bool,
) -> Box<dyn Machine<Dynamic>> {
    let mut engine = checked(config, settings, checks, record);
    engine.shards.iter_mut().for_each(|shard| shard.activity = Some(Box::default()));
    engine
}

/// Creates an engine specialized for `P`, with messages and timers inline where they fit. The settings must be valid.
pub(crate) fn monomorphized<P: Simulate, R: Recording>(config: P::Config, settings: Settings) -> Box<dyn Machine<P>> {
    fn build<P: Simulate, F: Layout<P>>(config: P::Config, settings: Settings) -> Box<dyn Machine<P>> {
        Box::new(Engine::<P, F>::new(config, settings))
    }
    // Only one of these arms is compiled for each protocol.
    if const { fits::<Inline<P::Message>, Inline<P::Timer>>() } {
        build::<P, Shape<Inline<P::Message>, Inline<P::Timer>, R>>(config, settings)
    } else if const { fits::<Inline<P::Message>, Boxed<P::Timer>>() } {
        build::<P, Shape<Inline<P::Message>, Boxed<P::Timer>, R>>(config, settings)
    } else if const { fits::<Boxed<P::Message>, Inline<P::Timer>>() } {
        build::<P, Shape<Boxed<P::Message>, Inline<P::Timer>, R>>(config, settings)
    } else {
        build::<P, Shape<Boxed<P::Message>, Boxed<P::Timer>, R>>(config, settings)
    }
}

/// The engine of a run of `P`.
pub(crate) enum Backend<P: Protocol> {
    Erased(Box<dyn Machine<Dynamic>>),
    Monomorphized(Box<dyn Machine<P>>),
}

impl<P: Simulate> Backend<P> {
    pub(crate) fn control(&self) -> &dyn Control {
        match self {
            Self::Erased(machine) => &**machine,
            Self::Monomorphized(machine) => &**machine,
        }
    }

    pub(crate) fn control_mut(&mut self) -> &mut dyn Control {
        match self {
            Self::Erased(machine) => &mut **machine,
            Self::Monomorphized(machine) => &mut **machine,
        }
    }

    pub(crate) fn request(&mut self, peerid: u32, request: P::Request) {
        match self {
            Self::Erased(machine) => machine.request(peerid, dynamic::Request::new(request)),
            Self::Monomorphized(machine) => machine.request(peerid, request),
        }
    }

    pub(crate) fn state(&self, peerid: u32) -> Option<&P> {
        match self {
            Self::Erased(machine) => machine.state(peerid).map(Dynamic::downcast_ref),
            Self::Monomorphized(machine) => machine.state(peerid),
        }
    }

    pub(crate) fn duplicate(&self) -> Self
    where
        P: Clone,
    {
        match self {
            Self::Erased(machine) => Self::Erased(machine.duplicate(Dynamic::clone_as::<P>)),
            Self::Monomorphized(machine) => Self::Monomorphized(machine.duplicate(P::clone)),
        }
    }

    pub(crate) fn save(&self) -> Option<(Head, BodyOf<'_, P>)> {
        match self {
            Self::Erased(machine) => {
                let (head, body) = machine.save()?;
                let (message, timer) = (dynamic::Message::downcast_ref::<P>, dynamic::Timer::downcast_ref::<P>);
                Some((head, body.map(Dynamic::downcast_ref, message, timer)))
            }
            Self::Monomorphized(machine) => machine.save(),
        }
    }
}
