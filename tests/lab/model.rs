//! A naive reference model of a run's state, for comparison with the state that a browser builds from lab messages.

use std::collections::BTreeMap;

use rumormill_core::trace::{Event, Kind};
use serde_json::{Value, json};

/// A peer's status, done flag and targets (name, value, goal).
pub type PeerNow = (u64, bool, Vec<(String, u64, u64)>);

/// A link's sender, receiver and message kind.
pub type Link = (u64, u64, String);

/// The state of a run at one point in time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Model {
    pub peers: BTreeMap<u64, PeerNow>,
    /// The number of messages sent, bytes sent and messages dropped on each link.
    pub links: BTreeMap<Link, [u64; 3]>,
    pub sent: u64,
    pub delivered: u64,
    pub dropped: u64,
    pub done: u64,
    pub clock: f64,
}

impl Model {
    /// Returns the state of a run with `peers` peers after these events.
    pub fn of(peers: u64, events: &[Event]) -> Self {
        let mut model = Self { peers: (1..=peers).map(|peer| (peer, PeerNow::default())).collect(), ..Self::default() };
        events.iter().for_each(|event| model.take(event));
        model.done = model.peers.values().filter(|peer| peer.1).count() as u64;
        model
    }

    fn take(&mut self, event: &Event) {
        self.clock = event.time.as_secs_f64();
        let peer = self.peers.entry(event.peer.0).or_default();
        match event.kind {
            Kind::Started | Kind::Restarted => (peer.0, peer.1) = (1, false),
            Kind::Crashed => (peer.0, peer.1) = (2, false),
            Kind::Done => peer.1 = true,
            Kind::Progress => {
                let now = (event.name.to_string(), event.value, event.goal);
                match peer.2.iter_mut().find(|known| known.0 == now.0) {
                    Some(known) => *known = now,
                    None => peer.2.push(now),
                }
            }
            Kind::Delivered => self.delivered += 1,
            Kind::Sent | Kind::Dropped => self.message(event),
            _ => {}
        }
        self.peers.remove(&0);
    }

    fn message(&mut self, event: &Event) {
        let (peer, other) = (event.peer.0, event.other.unwrap().0);
        let is_lost = event.kind == Kind::Dropped;
        let at_receiver = is_lost && event.cause.is_some_and(|cause| u64::from(cause.peerid()) != peer);
        let ends = if at_receiver { (other, peer) } else { (peer, other) };
        let link = self.links.entry((ends.0, ends.1, event.name.to_string())).or_default();
        if is_lost {
            self.dropped += 1;
            link[2] += 1;
        } else {
            self.sent += 1;
            link[0] += 1;
            link[1] += event.bytes;
        }
    }
}

/// The state that a browser tab would build from its WebSocket messages.
#[derive(Debug, Default)]
pub struct PageState {
    pub model: Model,
    pub cursor: Value,
    pub is_past: bool,
    pub hellos: usize,
    kinds: Vec<String>,
    targets: Vec<String>,
}

impl PageState {
    pub fn take(&mut self, message: &Value) {
        if message["type"] == "hello" {
            *self = Self { hellos: self.hellos + 1, is_past: message["past"] == true, ..Self::default() };
        }
        let names = if message["type"] == "hello" { message } else { &message["dict"] };
        let list = |name: &str| names[name].as_array().map(|names| names.iter().map(text).collect::<Vec<_>>());
        self.kinds = list("kinds").unwrap_or(std::mem::take(&mut self.kinds));
        self.targets = list("targets").unwrap_or(std::mem::take(&mut self.targets));
        for row in rows(message, "peers") {
            let targets = row[3].as_array().unwrap().iter();
            let targets = targets
                .map(|cell| (self.targets[number(&cell[0]) as usize].clone(), number(&cell[1]), number(&cell[2])));
            self.model.peers.insert(number(&row[0]), (number(&row[1]), row[2] == json!(1), targets.collect()));
        }
        for row in rows(message, "edges") {
            let kind = self.kinds[number(&row[2]) as usize].clone();
            let link = self.model.links.entry((number(&row[0]), number(&row[1]), kind)).or_default();
            link.iter_mut().zip(4..).for_each(|(sum, column)| *sum += number(&row[column]));
        }
        if let Some(run) = message.get("run").filter(|_| message["type"] == "frame") {
            let messages = |name: &str| number(&run["messages"][name]);
            (self.model.sent, self.model.delivered) = (messages("sent"), messages("delivered"));
            (self.model.dropped, self.model.done) = (messages("dropped"), number(&run["done"]));
            self.model.clock = message["t"].as_f64().unwrap();
        }
        if let Some(cursor) = message.get("cursor") {
            self.cursor = cursor.clone();
        }
    }
}

fn rows(message: &Value, name: &str) -> Vec<Value> {
    message[name].as_array().cloned().unwrap_or_default()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}
