//! Runs a statechart as a publish/subscribe peer, in the simulator or as a real process.

use std::fmt::Debug;

use rumormill_core::property::Property;
use rumormill_core::{Context, Instant, Launch, ParameterError, Parameters, PeerId, Protocol, Seat, Wire, chart};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Chart, ChartError, Event, Machine, topic_matches};

/// The data of a peer whose behavior is a statechart.
pub trait Actor: Clone + Debug + Serialize + Send + Sync + Sized + 'static {
    /// The payload of events, including those from other peers.
    type Payload: Clone + Debug + Default + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Returns the chart that all peers run.
    ///
    /// # Errors
    /// If the chart is invalid.
    fn chart() -> Result<Chart<Self, Self::Payload>, ChartError>;

    /// Returns a peer's initial data.
    fn new(seat: Seat) -> Self;

    /// Returns the pattern of routing keys that this peer subscribes to: see [`topic_matches`].
    fn topic(&self) -> &str {
        "#"
    }

    /// Returns the properties that must hold in every run.
    #[must_use]
    fn properties() -> Vec<Property<Peer<Self>>> {
        Vec::new()
    }
}

/// A protocol that runs a chart.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub struct Peer<A: Actor> {
    seat: Seat,
    machine: Option<Machine<A, A::Payload>>,
    /// The deadline of the timer that is currently set in the runtime, if any.
    awaited: Option<Instant>,
}

/// An event published to other peers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message<P> {
    /// The routing key: words separated by dots.
    pub key: String,
    /// The signal.
    pub signal: String,
    /// The payload.
    pub payload: P,
}

impl<P: Clone + Debug + Serialize + DeserializeOwned> Wire for Message<P> {
    fn kind(&self) -> &'static str {
        "event"
    }
}

impl<A: Actor> Peer<A> {
    /// Returns the peer's machine, or `None` before the peer has started.
    #[must_use]
    pub const fn machine(&self) -> Option<&Machine<A, A::Payload>> {
        self.machine.as_ref()
    }

    /// Runs the machine, then sends its outgoing events and records its state changes in the trace.
    fn drive(&mut self, cx: &mut Context<'_, Self>, act: impl FnOnce(&mut Machine<A, A::Payload>)) {
        let Some(machine) = &mut self.machine else { return };
        machine.advance(cx.now);
        act(machine);
        machine.run();
        for (entered, state) in machine.take_moves() {
            if entered { cx.enter(state) } else { cx.exit(state) }
        }
        for (key, event) in machine.take_sent() {
            let message = Message { key, signal: event.signal.into_owned(), payload: event.payload };
            cx.send_all(cx.neighbors.to_vec(), &message);
        }
        if let Some(due) = machine.due().filter(|due| self.awaited.is_none_or(|awaited| *due < awaited)) {
            self.awaited = Some(due);
            cx.set_timer(due.since(cx.now), due);
        }
    }
}

impl<A: Actor> Launch for Peer<A> {
    fn config(_: &Parameters) -> Result<Self::Config, ParameterError> {
        A::chart().map_err(|error| ParameterError::Range { name: "chart".into(), why: error.to_string() })
    }

    fn peer(_: &Self::Config, seat: Seat) -> Self {
        Self { seat, machine: None, awaited: None }
    }

    fn chart() -> Option<chart::Chart> {
        A::chart().ok().map(|chart| chart.drawing())
    }

    fn properties() -> Vec<Property<Self>> {
        A::properties()
    }
}

impl<A: Actor> Protocol for Peer<A> {
    type Config = Chart<A, A::Payload>;
    type Message = Message<A::Payload>;
    /// The time at which the timer is due.
    type Timer = Instant;
    type Request = Event<A::Payload>;
    type Indication = rumormill_core::Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.awaited = None;
        self.machine = Some(Machine::named_at(cx.config, format!("{}", self.seat.peerid), A::new(self.seat), cx.now));
        self.drive(cx, |_| ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, message: Self::Message) {
        let is_heard = |machine: &Machine<A, A::Payload>| topic_matches(machine.data().topic(), &message.key);
        if self.machine.as_ref().is_some_and(is_heard) {
            // A machine with a full queue drops the event, which is equivalent to message loss.
            self.drive(cx, |machine| _ = machine.post(Event::new(message.signal, message.payload)));
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, due: Instant) {
        if self.awaited == Some(due) {
            self.awaited = None;
        }
        self.drive(cx, |_| ());
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, event: Self::Request) {
        self.drive(cx, |machine| _ = machine.post(event));
    }
}
