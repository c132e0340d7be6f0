//! Replays a run in order to inspect it.

use std::any::Any;
use std::marker::PhantomData;

use rumormill_core::dynamic::{Config, Dynamic};
use rumormill_core::trace::{Event, EventId};
use rumormill_core::{Instant, Outcome};

use crate::engine::TypedControl;
use crate::inspection::{Found, Inspection};
use crate::{Report, Settings, SettingsError, Simulate, Status, assembly};

/// A replay that assigns the same event ids as a recording and can stop after any event. It only moves forward, so
/// clone it to keep a checkpoint.
///
/// ```no_run
/// # use rumormill_core::{Instant, trace::EventId};
/// # use rumormill_sim::{Retrace, Settings, SettingsError, Simulate};
/// # fn example<P: Simulate + Clone + std::fmt::Debug>(config: P::Config) -> Result<(), SettingsError> {
/// let mut retrace = Retrace::<P>::new(config, Settings::new(7, 100))?;
/// retrace.watch(3);
/// if retrace.go_to(EventId::new(3, 12), Instant::MAX).is_some() {
///     println!("{:?} became {:?}", retrace.before(), retrace.state(3));
/// }
/// # Ok(())
/// # }
/// ```
pub struct Retrace<P: ?Sized> {
    machine: Box<dyn TypedControl<Dynamic>>,
    watched: u32,
    clone: fn(&Dynamic) -> Dynamic,
    protocol: PhantomData<fn(&P)>,
}

impl<P: Simulate + Clone> Retrace<P> {
    /// Creates a replay at the start of the run.
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn new(config: P::Config, settings: Settings) -> Result<Self, SettingsError> {
        Self::copying_with::<P>(config, settings, Dynamic::clone_as::<P>)
    }

    /// The watched peer's state before its last activation, or `None` if it has not been activated while watched.
    #[must_use]
    pub fn before(&self) -> Option<&P> {
        self.erased_before()?.downcast_ref()
    }

    /// A peer's state, even if it is down, or `None` if there is no such peer.
    #[must_use]
    pub fn state(&self, peerid: u32) -> Option<&P> {
        self.erased_state(peerid)?.downcast_ref()
    }

    /// Erases the protocol's type, so that callers need not be generic.
    #[must_use]
    pub fn erase(self) -> Retrace<dyn Any> {
        Retrace { machine: self.machine, watched: self.watched, clone: self.clone, protocol: PhantomData }
    }
}

impl<P: ?Sized> Retrace<P> {
    /// Creates a replay of `Q` that copies states with `clone`. If the replay itself is never cloned, `clone` may
    /// return a placeholder of another type.
    pub fn copying_with<Q: Simulate>(
        config: Q::Config,
        settings: Settings,
        clone: fn(&Dynamic) -> Dynamic,
    ) -> Result<Self, SettingsError> {
        settings.validate_against::<Q>(&config)?;
        let machine = assembly::recorded(Config::new::<Q>(config), settings);
        let mut retrace = Self { machine, watched: 0, clone, protocol: PhantomData };
        retrace.machine.count_only();
        retrace.watch(0);
        Ok(retrace)
    }

    /// Runs `Q` from its start up to `until`, and passes its events to `sink`. The `body` of an event that sends a
    /// message is the whole encoded message.
    pub fn capture<Q: Simulate>(
        config: Q::Config,
        settings: Settings,
        until: Instant,
        sink: &mut dyn FnMut(&Event),
    ) -> Result<(), SettingsError> {
        settings.validate_against::<Q>(&config)?;
        let mut machine = assembly::recorded(Config::new::<Q>(config), settings);
        // Watching installs the probe that sees the messages.
        machine.watch(0, |_| unreachable!("there is no peer 0 to copy"));
        machine.advance(until, sink);
        Ok(())
    }

    /// Advances to exactly this time: see [`Simulation::run_until`](crate::Simulation::run_until).
    pub fn run_until(&mut self, until: Instant) -> Option<Outcome> {
        self.machine.advance(until, &mut |_| {})
    }

    /// Advances by about `activations` activations, stopping at the end of a simulation time window or at `until`.
    pub fn run_some(&mut self, until: Instant, activations: u64) -> Option<Outcome> {
        self.machine.advance_activations(until, activations)
    }

    /// Returns the number of activations so far.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.machine.events()
    }

    /// Advances to just after this event, but not beyond `until`. Returns `None` if the event does not occur by then or
    /// has already occurred.
    pub fn go_to(&mut self, event: EventId, until: Instant) -> Option<Found> {
        self.machine.seek(event, until)
    }

    /// Starts saving a copy of this peer's state before each activation. Only one peer is watched at a time.
    pub fn watch(&mut self, peerid: u32) {
        self.watched = peerid;
        self.machine.watch(peerid, self.clone);
    }

    /// Like [`Retrace::before`], but type-erased.
    #[must_use]
    pub fn erased_before(&self) -> Option<&dyn Any> {
        self.machine.before(self.watched).map(Dynamic::as_any)
    }

    /// Like [`Retrace::state`], but type-erased.
    #[must_use]
    pub fn erased_state(&self, peerid: u32) -> Option<&dyn Any> {
        let state_after_event = self.machine.state_after_event(peerid).filter(|_| peerid == self.watched);
        state_after_event.or_else(|| self.machine.state(peerid)).map(Dynamic::as_any)
    }

    /// Returns a peer's runtime state, with at most `limit` items of each kind.
    #[must_use]
    pub fn inspect(&self, peerid: u32, limit: usize) -> Option<Inspection> {
        self.machine.inspect(peerid, limit)
    }

    /// Returns the number of activations of a peer.
    #[must_use]
    pub fn activations(&self, peerid: u32) -> u32 {
        self.machine.activations(peerid)
    }

    /// Returns a peer's trace event count. Peer 0 stands for run-wide events.
    #[must_use]
    pub fn recorded(&self, peerid: u32) -> u64 {
        self.machine.recorded(peerid)
    }

    /// Returns the current virtual time. All events up to it have occurred.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.machine.now()
    }

    /// Returns the earliest time at which a fault injected now can apply: see
    /// [`Simulation::inject`](crate::Simulation::inject).
    #[must_use]
    pub fn next_fault_at(&self) -> Instant {
        self.machine.next_fault_at()
    }

    /// Returns the progress of the run.
    #[must_use]
    pub fn status(&self) -> Status {
        self.machine.status()
    }

    /// Returns the report: see [`Simulation::report`](crate::Simulation::report).
    #[must_use]
    pub fn report(&self) -> Report {
        self.machine.report()
    }
}

impl<P: ?Sized> Clone for Retrace<P> {
    /// Copies the replay at its current time. The watched peer is not carried over to the copy.
    fn clone(&self) -> Self {
        let mut clone = Self { machine: self.machine.duplicate(self.clone), watched: 0, ..*self };
        clone.watch(0);
        clone
    }
}
