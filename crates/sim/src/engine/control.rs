//! The object-safe interface of the engine.

use std::time::Duration;

use rumormill_core::dynamic::{self, Dynamic};
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::trace::{Event as TraceEvent, EventId};
use rumormill_core::{Instant, Outcome, Protocol};

use super::Engine;
use super::save::{BodyOf, Head};
use crate::event::{Inline, Shape, fits};
use crate::evidence::Assessment;
use crate::recording::Tracing;
use crate::{Found, Inspection, Report, SettingsError, Status};

/// The engine operations that are independent of the protocol's types.
pub trait Control: Send {
    /// Advances as far as possible without passing `until`. Returns the outcome if the run has ended.
    fn advance(&mut self, until: Instant, sink: &mut dyn FnMut(&TraceEvent)) -> Option<Outcome>;
    /// Switches the recorder to counting trace events without recording them.
    fn count_only(&mut self);
    /// Applies a fault now and returns its time.
    fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError>;
    /// A peer's runtime state, with at most `limit` items of each kind.
    fn inspect(&self, peerid: u32, limit: usize) -> Option<Inspection>;
    /// Returns a peer's number of activations over all incarnations, or 0 if there is no such peer.
    fn activations(&self, peerid: u32) -> u32;
    /// Returns a peer's trace event count. Peer 0 stands for run-wide events.
    fn recorded(&self, peerid: u32) -> u64;
    /// Returns the current virtual time. All events up to that time have occurred.
    fn now(&self) -> Instant;
    /// The time at which a fault injected now would apply.
    fn next_fault_at(&self) -> Instant;
    /// Runs about `activations` more activations, but not beyond `until`.
    fn advance_activations(&mut self, until: Instant, activations: u64) -> Option<Outcome>;
    /// The number of activations so far.
    fn events(&self) -> u64;
    /// Advances to just after `event`, but not beyond `until`. Requires [`Control::count_only`].
    fn seek(&mut self, event: EventId, until: Instant) -> Option<Found>;
    /// Returns whether a peer exists and is up.
    fn is_up(&self, peerid: u32) -> bool;
    /// Returns the report, whose outcome is [`Outcome::Stopped`] if the run has not ended.
    fn report(&self) -> Report;
    /// Returns the progress of the run.
    fn status(&self) -> Status;
    /// See [`Simulation::concrete_plan`](crate::Simulation::concrete_plan).
    fn concrete_plan(&self) -> Plan;
    /// See [`Simulation::assess`](crate::Simulation::assess).
    fn assess(&self) -> Assessment;
}

/// An engine for `P`, whatever its event layout and recorder.
pub trait TypedControl<P: Protocol>: Control {
    /// Submits a request to a peer now. Does nothing if the peer is not up or the run has ended.
    fn request(&mut self, peerid: u32, request: P::Request);
    /// Returns a peer's state, even if the peer is down, or `None` if there is no such peer.
    fn state(&self, peerid: u32) -> Option<&P>;
    /// Starts saving a copy of this peer's state before each activation.
    fn watch(&mut self, peerid: u32, clone: fn(&P) -> P);
    /// The watched peer's state before its last activation.
    fn before(&self, peerid: u32) -> Option<&P>;
    /// The watched peer's state right after the event that `seek` stopped at. `None` unless the peer has been activated
    /// again since that event.
    fn state_after_event(&self, peerid: u32) -> Option<&P>;
    /// Copies the run, using `clone` for the peers' states.
    fn duplicate(&self, clone: fn(&P) -> P) -> Box<dyn TypedControl<P>>;
    /// Returns the protocol-independent and protocol-specific parts of a snapshot, or `None` if the run has state
    /// that the format lacks.
    fn save(&self) -> Option<(Head, BodyOf<'_, P>)>;
}

/// The event layout of the type-erased engine. Its messages and timers are already boxed, so they are stored inline.
pub type ErasedLayout<R> = Shape<Inline<dynamic::Message>, Inline<dynamic::Timer>, R>;

const _: () = assert!(fits::<Inline<dynamic::Message>, Inline<dynamic::Timer>>());

/// The type-erased engine that can record a trace and check properties.
pub type CheckedEngine = Engine<Dynamic, ErasedLayout<Tracing>>;
