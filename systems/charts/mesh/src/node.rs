//! A networked statechart: it receives and publishes events, and reports its activity on the snoop networks.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use chrono::Local;
use rumormill_charts::{Chart, Event, Machine};
use rumormill_core::Instant;
use rumormill_core::chart::Chart as Drawing;
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::MissedTickBehavior;

use crate::causal_metadata::Clock;
use crate::dedup::Deduplicator;
use crate::printer::LiveCallback;
use crate::{
    Cause, ChartDescriptor, Colors, Keys, Listener, ListenerEvent, Message, Network, Publisher, Stamp, Transport,
    WAITING_MAX, descriptor, line, printer,
};

/// The network settings of a chart.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The chart's name on the snoop networks.
    pub name: String,
    /// The transport of the networks.
    pub transport: Transport,
    /// Default routing key, for events that the chart transmits without one.
    pub says: String,
    /// Subscription pattern: the routing keys that the chart receives.
    pub hears: String,
    /// The keys of the mesh.
    pub mesh: Keys,
    /// The keys of the trace network, if the chart publishes there.
    pub trace: Option<Keys>,
    /// The keys of the spy network, if the chart publishes there.
    pub spy: Option<Keys>,
    /// The snoop networks whose lines the chart prints, each with its color setting.
    pub prints: BTreeMap<Network, Colors>,
    /// The sender address in outgoing events. Defaults to the broker's, as Python nodes accept only known brokers.
    pub address: Option<IpAddr>,
    live: BTreeMap<Network, LiveCallback>,
}

impl Settings {
    /// Returns the settings for a chart that publishes and subscribes under this routing key, without snoop networks.
    #[must_use]
    pub fn new(name: impl Into<String>, carrier: impl Into<Transport>, key: impl Into<String>, mesh: Keys) -> Self {
        let (says, carrier) = (key.into(), carrier.into());
        Self {
            name: name.into(),
            transport: carrier,
            hears: says.clone(),
            says,
            mesh,
            trace: None,
            spy: None,
            prints: BTreeMap::new(),
            address: None,
            live: BTreeMap::new(),
        }
    }

    /// Publishes this chart's trace and prints the traces of all charts, with this chart's name in blue and others in
    /// purple. The trace keys default to the mesh keys. This and the following methods are named as in miros-rabbitmq.
    #[must_use]
    pub fn enable_snoop_trace(self) -> Self {
        self.enable(Network::Trace, Colors::On)
    }

    /// Like `enable_snoop_trace`, without colors.
    #[must_use]
    pub fn enable_snoop_trace_no_color(self) -> Self {
        self.enable(Network::Trace, Colors::Off)
    }

    /// Publishes this chart's handler calls on the spy network, and prints those of all charts.
    #[must_use]
    pub fn enable_snoop_spy(self) -> Self {
        self.enable(Network::Spy, Colors::On)
    }

    /// Like `enable_snoop_spy`, without colors.
    #[must_use]
    pub fn enable_snoop_spy_no_color(self) -> Self {
        self.enable(Network::Spy, Colors::Off)
    }

    /// Prints this chart's own trace immediately, whether or not a network is reachable.
    #[must_use]
    pub fn live_trace(self) -> Self {
        self.register_live_trace_callback(printer::print_live)
    }

    /// Prints this chart's own spy lines immediately, whether or not a network is reachable.
    #[must_use]
    pub fn live_spy(self) -> Self {
        self.register_live_spy_callback(printer::print_live)
    }

    /// Passes each line of the live trace to `callback` instead of printing it.
    #[must_use]
    pub fn register_live_trace_callback(mut self, callback: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.live.insert(Network::Trace, LiveCallback(Arc::new(callback)));
        self
    }

    /// Passes each line of the live spy to `callback` instead of printing it.
    #[must_use]
    pub fn register_live_spy_callback(mut self, callback: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.live.insert(Network::Spy, LiveCallback(Arc::new(callback)));
        self
    }

    fn enable(mut self, network: Network, colors: Colors) -> Self {
        let keys = if network == Network::Spy { &mut self.spy } else { &mut self.trace };
        keys.get_or_insert_with(|| self.mesh.clone());
        self.prints.insert(network, colors);
        self
    }
}

/// A command from the host program to a node.
enum Command {
    Post(Event<Value>),
    Scribble(String),
}

/// A networked statechart, which runs until it is dropped. It starts immediately, even without a connection.
pub struct NetworkedChart {
    commands: mpsc::Sender<Command>,
    state: watch::Receiver<&'static str>,
    task: JoinHandle<()>,
    _printing: JoinSet<()>,
}

impl NetworkedChart {
    /// Starts the chart. Events [transmitted](rumormill_charts::Cx::transmit) with an empty key use `settings.says`.
    #[must_use]
    pub fn start<D: Send + 'static>(chart: &Chart<D, Value>, data: D, settings: Settings) -> Self {
        let (commands, next) = mpsc::channel(WAITING_MAX);
        let mut machine = Machine::named(chart, settings.name.clone(), data);
        machine.instrument(settings.trace.is_some() || settings.spy.is_some() || !settings.live.is_empty());
        let (state_sender, state) = watch::channel(machine.state());
        let printing = printer::print(&settings);
        let task = tokio::spawn(Running::new(machine, settings, chart.drawing()).run(next, state_sender));
        Self { commands, state, task, _printing: printing }
    }

    /// Posts an event to this chart.
    pub async fn post(&self, signal: impl Into<String>, payload: Value) {
        let _ = self.commands.send(Command::Post(Event::new(signal.into(), payload))).await;
    }

    /// Writes a line to the first enabled output, trying the trace network, the spy network and the live spy in order.
    pub async fn snoop_scribble(&self, line: impl Into<String>) {
        let _ = self.commands.send(Command::Scribble(line.into())).await;
    }

    /// Returns a watch channel with the chart's current state.
    #[must_use]
    pub fn state(&self) -> watch::Receiver<&'static str> {
        self.state.clone()
    }
}

impl Drop for NetworkedChart {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// A running state machine, with its publishers for the mesh, trace and spy networks.
struct Running<D> {
    machine: Machine<D, Value>,
    settings: Settings,
    drawing: Drawing,
    started: tokio::time::Instant,
    clock: Clock,
    known: Deduplicator,
    mesh: Publisher,
    trace: Option<Publisher>,
    spy: Option<Publisher>,
}

/// An event for the state machine, with the metadata of the message that carried it, if any.
type CausedEvent = (Event<Value>, Option<Cause>);

impl<D: Send + 'static> Running<D> {
    fn new(machine: Machine<D, Value>, settings: Settings, drawing: Drawing) -> Self {
        let start_publisher =
            |network, keys: &Keys| Publisher::start(settings.transport.clone(), network, keys.clone());
        Self {
            machine,
            drawing,
            started: tokio::time::Instant::now(),
            clock: Clock::default(),
            known: Deduplicator::default(),
            mesh: start_publisher(Network::Mesh, &settings.mesh),
            trace: settings.trace.as_ref().map(|keys| start_publisher(Network::Trace, keys)),
            spy: settings.spy.as_ref().map(|keys| start_publisher(Network::Spy, keys)),
            settings,
        }
    }

    async fn run(mut self, mut commands: mpsc::Receiver<Command>, state: watch::Sender<&'static str>) {
        let Settings { transport: carrier, hears, mesh, address, .. } = self.settings.clone();
        let mut listener = Listener::start(carrier.clone(), Network::Mesh, hears, mesh);
        self.settings.address = Some(match address {
            Some(address) => address,
            None => carrier.address().await,
        });
        self.publish_output(None).await;
        // Delay the first descriptor so that the chart's initial trace and spy lines are published before it.
        let mut show = tokio::time::interval_at(tokio::time::Instant::now() + descriptor::FIRST, descriptor::EVERY);
        show.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            state.send_if_modified(|current| std::mem::replace(current, self.machine.state()) != self.machine.state());
            let due = self.machine.due().unwrap_or(Instant::MAX).since(self.now());
            let received = tokio::select! {
                // The sleep is capped at about a year. Waking early is harmless.
                () = tokio::time::sleep(due.min(Duration::from_secs(1 << 25))) => None,
                command = commands.recv() => match command {
                    Some(Command::Post(event)) => Some((event, None)),
                    Some(Command::Scribble(line)) => {
                        self.scribble(&line);
                        None
                    }
                    None => return,
                },
                incoming = listener.next() => match incoming {
                    Some(incoming) => self.on_listener_event(incoming, listener.refused_key()),
                    None => return,
                },
                _ = show.tick() => {
                    self.publish_descriptor();
                    None
                }
            };
            // Fire expired timers first, so that their effects are not attributed to this event.
            let now = self.now();
            self.machine.advance(now);
            self.publish_output(None).await;
            if let Some((event, cause)) = received {
                // The machine has run to completion, so its queue has room.
                let _ = self.machine.post(event);
                self.machine.run();
                self.publish_output(cause.as_ref()).await;
            }
        }
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.started.elapsed()
    }

    /// Converts a listener event to a statechart event, if it carries one.
    fn on_listener_event(&mut self, incoming: ListenerEvent, routing_key: &str) -> Option<CausedEvent> {
        if let ListenerEvent::Message(_, Some(stamp)) = &incoming
            && !self.is_new(stamp)
        {
            return None;
        }
        let name = &self.settings.name;
        match incoming {
            // By miros-rabbitmq's convention, a node ignores an event whose payload is its own name.
            ListenerEvent::Message(Message::Event { payload, .. }, _) if payload == name.as_str() => None,
            ListenerEvent::Message(Message::Event { from, signal, payload }, stamp) => {
                let now = SystemTime::now();
                if let Some(stamp) = &stamp {
                    self.clock.observe(stamp.time, now);
                }
                let (by, time) = stamp.map_or_else(|| (from, self.clock.next(now)), |stamp| (stamp.by, stamp.time));
                let cause = Cause { by, time, signal: signal.clone() };
                Some((Event::new(signal, payload), Some(cause)))
            }
            ListenerEvent::Refused(why) => {
                tracing::warn!(name, why, network = ?Network::Mesh, routing_key, "refused a message");
                None
            }
            ListenerEvent::Disconnected(error) => {
                tracing::warn!(name, %error, "disconnected from the mesh");
                None
            }
            // Text on the mesh is a Python node's probe for a broker.
            ListenerEvent::Message(Message::Text(_), _) | ListenerEvent::Connected => None,
        }
    }

    /// Returns `false` for a duplicate message. The check is skipped on direct links, which never deliver duplicates.
    fn is_new(&mut self, stamp: &Stamp) -> bool {
        matches!(self.settings.transport, Transport::Links(_)) || self.known.is_new(stamp)
    }

    fn stamp(&mut self, cause: Option<&Cause>) -> Stamp {
        let time = self.clock.next(SystemTime::now());
        let chart = Some(self.drawing.name.to_string());
        Stamp { by: self.settings.name.clone(), time, cause: cause.cloned(), chart }
    }

    /// Publishes the chart's descriptor on each snoop network, unless trace or spy lines are still queued for it.
    fn publish_descriptor(&mut self) {
        if self.trace.is_none() && self.spy.is_none() {
            return;
        }
        let (stamp, state) = (self.stamp(None), self.machine.state().into());
        let Some(descriptor) = (ChartDescriptor { chart: self.drawing.clone(), state }).write() else { return };
        let message = Message::Text(descriptor);
        for publisher in [&self.trace, &self.spy].into_iter().flatten().filter(|publisher| publisher.is_idle()) {
            publisher.try_publish(descriptor::KEY, &message, &stamp);
        }
    }

    /// Publishes the machine's outgoing events and its trace and spy lines. Lines that do not fit in the queue, as
    /// during a long broker outage, are dropped so that observers never block the chart.
    async fn publish_output(&mut self, cause: Option<&Cause>) {
        for (key, Event { signal, payload }) in self.machine.take_sent() {
            let from = self.settings.address.map(|address| address.to_string()).unwrap_or_default();
            let key = if key.is_empty() { self.settings.says.clone() } else { key };
            let (message, stamp) = (Message::Event { from, signal: signal.into_owned(), payload }, self.stamp(cause));
            self.mesh.publish_stamped(key, &message, Some(&stamp)).await;
        }
        let (name, machine, now) = (&self.settings.name, &mut self.machine, Local::now());
        let steps: Vec<String> = machine.trace().into_iter().map(|step| line::trace(step, now)).collect();
        let asked: Vec<String> = machine.spy().map(|line| format!("{name} {line}")).collect();
        if let Some(LiveCallback(callback)) = self.settings.live.get(&Network::Trace) {
            steps.iter().for_each(|line| callback(line.trim()));
        }
        if let Some(LiveCallback(callback)) = self.settings.live.get(&Network::Spy) {
            asked.iter().for_each(|line| callback(&line[name.len() + 1..]));
        }
        machine.clear();
        if steps.is_empty() && asked.is_empty() {
            return;
        }
        let stamp = self.stamp(cause);
        for (network, publisher, lines) in [(Network::Trace, &self.trace, steps), (Network::Spy, &self.spy, asked)] {
            let Some(publisher) = publisher else { continue };
            let is_published =
                |line: &String| publisher.try_publish(network.key(), &Message::Text(line.clone()), &stamp);
            let dropped = lines.iter().filter(|line| !is_published(line)).count();
            if dropped > 0 {
                tracing::debug!(name = stamp.by, untold = dropped, ?network, "cannot publish lines");
            }
        }
    }

    fn scribble(&mut self, line: &str) {
        let (name, stamp) = (self.settings.name.clone(), self.stamp(None));
        let line = format!("[{}] [{name}] # {line}", Local::now().format("%Y-%m-%d %H:%M:%S%.6f"));
        let (publisher, key, line) = match (&self.trace, &self.spy) {
            (Some(trace), _) => (trace, Network::Trace.key(), line),
            (None, Some(spy)) => (spy, Network::Spy.key(), format!("{name} {line}")),
            (None, None) => return self.settings.live.get(&Network::Spy).into_iter().for_each(|live| live.0(&line)),
        };
        if !publisher.try_publish(key, &Message::Text(line), &stamp) {
            tracing::debug!(name = stamp.by, "cannot publish a trace line");
        }
    }
}
