//! The simulated network of a Maelstrom test: parses, delays, drops, counts and traces messages. It does no I/O.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::trace::{EventId, Kind};
use rumormill_core::{Duration, Instant, PeerId, Rng};
use rumormill_supervisor::texts::excerpt;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::{Distribution, services};
use crate::emitter::Emitter;

/// The maximum total size of messages in flight. Further messages are dropped, and the test fails.
const IN_FLIGHT_BYTES_MAX: usize = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Node(usize),
    Service(&'static str),
    /// The client of the worker with this index.
    Worker(usize),
    /// The client that sends the setup requests to the node with this index.
    Setup(usize),
}

struct Address {
    /// The name as a JSON string.
    quoted: String,
    owner: Owner,
    /// The address's peer number in the trace, assigned on first use.
    peer: Option<u32>,
}

/// What to do with a message when it arrives.
pub(super) enum Admission {
    Deliver,
    /// Hold the message until [`Network::release`].
    Hold,
    /// Drop the message, because its receiver is down.
    Drop,
}

/// A message in flight. `from` and `to` are indexes into the address table.
pub(super) struct Packet {
    id: u64,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) body: String,
    kind: String,
    sent: EventId,
}

/// Counts of messages.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Traffic {
    /// Messages sent to or from a client.
    pub clients: u64,
    /// Messages that involve no client: those among the nodes and the services.
    pub servers: u64,
    /// Delivered messages.
    pub delivered: u64,
    /// Dropped messages.
    pub dropped: u64,
    /// The total size of all sent message bodies, in bytes.
    pub bytes: u64,
}

pub(super) struct Network<'a> {
    pub(super) emitter: Emitter<'a>,
    pub(super) traffic: Traffic,
    /// The node pairs that a partition separates. Each pair is stored in both directions.
    pub(super) cut: BTreeSet<(usize, usize)>,
    /// The number of peers in the trace: the nodes, then services and clients in the order of their first use.
    pub(super) peers: u32,
    /// The address table, starting with the nodes.
    addresses: Vec<Address>,
    indexes: BTreeMap<String, usize>,
    clients: usize,
    in_flight: BTreeMap<(Instant, u64), Packet>,
    /// Messages held until their receiver is initialized. They still count as in flight.
    held: BTreeMap<(Instant, u64), Packet>,
    in_flight_bytes: usize,
    latency: (Duration, Distribution),
    rng: Rng,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    body: &'a RawValue,
    #[serde(default, rename = "id")]
    _id: serde::de::IgnoredAny,
}

#[derive(Deserialize)]
struct Typed<'a> {
    #[serde(borrow)]
    r#type: Cow<'a, str>,
}

/// Returns the `src`, the `dest` and the `body` of a node's line, or what is wrong with it.
pub(super) fn parse_line(line: &[u8]) -> Result<(Cow<'_, str>, Cow<'_, str>, &str), String> {
    let Envelope { src, dest, body, .. } = serde_json::from_slice(line).map_err(|error| match error.is_data() {
        true => format!("is not a message with src, dest and body ({error})"),
        false => "is not JSON; write logs to standard error".into(),
    })?;
    if body.get().starts_with('{') {
        Ok((src, dest, body.get()))
    } else {
        Err("has a body that is not an object".into())
    }
}

pub(super) fn kind_of(body: &str) -> String {
    serde_json::from_str(body).map_or_else(|_| "message".into(), |Typed { r#type }| excerpt(&r#type))
}

impl<'a> Network<'a> {
    pub(super) fn new(emitter: Emitter<'a>, nodes: &[String], latency: (Duration, Distribution), seed: u64) -> Self {
        let mut network = Self {
            emitter,
            traffic: Traffic::default(),
            cut: BTreeSet::new(),
            peers: 0,
            addresses: Vec::new(),
            indexes: BTreeMap::new(),
            clients: 0,
            in_flight: BTreeMap::new(),
            held: BTreeMap::new(),
            in_flight_bytes: 0,
            latency,
            rng: Rng::new(seed),
        };
        for (index, name) in nodes.iter().enumerate() {
            network.add(name, Owner::Node(index));
            network.peer(index);
        }
        services::NAMES.into_iter().for_each(|name| _ = network.add(name, Owner::Service(name)));
        network
    }

    fn add(&mut self, name: &str, owner: Owner) -> usize {
        self.indexes.insert(name.into(), self.addresses.len());
        self.addresses.push(Address { quoted: serde_json::json!(name).to_string(), owner, peer: None });
        self.addresses.len() - 1
    }

    /// Returns a new client's address.
    pub(super) fn add_client(&mut self, owner: Owner) -> usize {
        self.clients += 1;
        self.add(&format!("c{}", self.clients - 1), owner)
    }

    pub(super) fn owner(&self, address: usize) -> Owner {
        self.addresses[address].owner
    }

    pub(super) fn name(&self, address: usize) -> &str {
        self.addresses[address].quoted.trim_matches('"')
    }

    /// Returns an address's peer number in the trace. A worker's clients share one number, as do all setup clients.
    pub(super) fn peer(&mut self, address: usize) -> u32 {
        let Address { owner, peer, .. } = self.addresses[address];
        let is_alike = |other: &&Address| {
            other.owner == owner || matches!((other.owner, owner), (Owner::Setup(_), Owner::Setup(_)))
        };
        let known = peer.or_else(|| self.addresses.iter().filter(is_alike).find_map(|other| other.peer));
        let peer = known.unwrap_or_else(|| {
            self.peers += 1;
            let label = if let Owner::Setup(_) = owner { "init".into() } else { self.name(address).to_string() };
            self.emitter.label(self.peers, label);
            self.emitter.note(self.peers, Kind::Started, "");
            self.emitter.note(self.peers, Kind::Joined, "");
            self.peers
        });
        *self.addresses[address].peer.insert(peer)
    }

    /// Returns the display name of a trace peer: the name of the first address with that peer number.
    pub(super) fn peer_name(&self, peer: u32) -> &str {
        self.addresses.iter().position(|address| address.peer == Some(peer)).map_or("", |address| self.name(address))
    }

    /// Sends the message in a node's output line. Returns an error if it is invalid.
    pub(super) fn send_line(&mut self, line: &[u8]) -> Result<(), String> {
        let (src, dest, body) = parse_line(line)?;
        let index = |name: &str, field| self.indexes.get(name).copied().ok_or(format!("has an unknown {field}"));
        self.send(None, index(&src, "src")?, index(&dest, "dest")?, body.into())
    }

    /// Sends a message. `cause` is the trace event that has caused it.
    pub(super) fn send(&mut self, cause: Option<EventId>, from: usize, to: usize, body: String) -> Result<(), String> {
        if self.in_flight_bytes + body.len() > IN_FLIGHT_BYTES_MAX {
            return Err(format!("was dropped, because {} MiB of messages are in flight", IN_FLIGHT_BYTES_MAX >> 20));
        }
        let is_client = |address| matches!(self.owner(address), Owner::Worker(_) | Owner::Setup(_));
        let id = self.traffic.clients + self.traffic.servers;
        let is_of_client = is_client(from) || is_client(to);
        let factor = match self.latency.1 {
            _ if is_of_client => 0.0,
            Distribution::Constant => 1.0,
            Distribution::Uniform => 2.0 * self.rng.unit(),
            Distribution::Exponential => -(1.0 - self.rng.unit()).ln(),
        };
        *if is_of_client { &mut self.traffic.clients } else { &mut self.traffic.servers } += 1;
        self.traffic.bytes += body.len() as u64;
        let kind = kind_of(&body);
        let sender = self.peer(from);
        let receiver = self.peer(to);
        let sent = self.emitter.emit(sender, Kind::Sent, |event| {
            event.other = Some(PeerId(receiver.into()));
            event.name = kind.clone().into();
            event.bytes = body.len() as u64;
            event.text = excerpt(&body);
            event.cause = cause;
        });
        self.in_flight_bytes += body.len() + size_of::<Packet>();
        let arrival = self.emitter.now + self.latency.0.mul_f64(factor.abs());
        self.in_flight.insert((arrival, id), Packet { id, from, to, body, kind, sent });
        Ok(())
    }

    pub(super) fn next_arrival(&self) -> Option<Instant> {
        self.in_flight.first_key_value().map(|((arrival, _), _)| *arrival)
    }

    /// Requeues the held messages for delivery, in their original order.
    pub(super) fn release(&mut self) {
        self.in_flight.append(&mut self.held);
    }

    pub(super) fn holds_from(&self, address: usize) -> bool {
        self.held.values().any(|packet| packet.from == address)
    }

    /// Returns the next deliverable message, holding or dropping earlier ones as `admit(sender, receiver)` decides.
    pub(super) fn deliver(&mut self, admit: impl Fn(Owner, Owner) -> Admission) -> Option<Packet> {
        loop {
            let first = self.in_flight.first_entry().filter(|first| first.key().0 <= self.emitter.now)?;
            let (key, packet) = first.remove_entry();
            let reason = match admit(self.owner(packet.from), self.owner(packet.to)) {
                Admission::Hold => {
                    self.held.insert(key, packet);
                    continue;
                }
                Admission::Drop => "its receiver is down",
                _ if self.cut.contains(&(packet.from, packet.to)) => "a partition separates the nodes",
                Admission::Deliver => "",
            };
            self.in_flight_bytes -= packet.body.len() + size_of::<Packet>();
            let sender = self.peer(packet.from);
            let receiver = self.peer(packet.to);
            let (kind, count) = match reason {
                "" => (Kind::Delivered, &mut self.traffic.delivered),
                _ => (Kind::Dropped, &mut self.traffic.dropped),
            };
            *count += 1;
            self.emitter.emit(receiver, kind, |event| {
                event.other = Some(PeerId(sender.into()));
                event.cause = Some(packet.sent);
                event.name = packet.kind.clone().into();
                event.bytes = packet.body.len() as u64;
                event.text = reason.into();
            });
            if kind == Kind::Delivered {
                return Some(packet);
            }
        }
    }

    /// Formats a message as the JSON line that is written to the receiver, without the trailing newline.
    pub(super) fn line(&self, packet: &Packet) -> impl std::fmt::Display {
        let [src, dest] = [packet.from, packet.to].map(|address| &self.addresses[address].quoted);
        std::fmt::from_fn(move |f| {
            write!(f, r#"{{"id":{},"src":{src},"dest":{dest},"body":{}}}"#, packet.id, packet.body)
        })
    }
}

/// Fuzz target: treats arbitrary bytes as a node's output, and routes it to the services and every workload's clients.
pub fn fuzz(bytes: &[u8]) {
    let mut events = Vec::new();
    let latency = (Duration::ZERO, Distribution::Constant);
    let mut network = Network::new(Emitter::new(&mut events, "".into()), &["n0".into(), "n1".into()], latency, 1);
    network.add_client(Owner::Worker(0));
    let mut services = services::Services::default();
    for line in bytes.split(|&byte| byte == b'\n') {
        _ = network.send_line(line);
        while let Some(packet) = network.deliver(|_, _| Admission::Deliver) {
            assert!(serde_json::from_str::<Envelope<'_>>(&network.line(&packet).to_string()).is_ok());
            let Ok(body) = serde_json::from_str(&packet.body) else { continue };
            services.handle(network.name(packet.to), 1, &body, &mut Rng::new(packet.id));
            for (_, workload) in super::Workload::ALL {
                for f in ["echo", "generate", "read", "txn", "send", "poll"] {
                    _ = super::workloads::result(*workload, f, body.get("argument").unwrap_or(&body), &body);
                }
            }
        }
    }
}
