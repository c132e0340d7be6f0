//! Publish and subscribe through gateways (super-peers: Yang, Garcia-Molina, ICDE 2003).
//!
//! The first peers are gateways, which store every publication and replicate it to each other. The others are thin
//! clients, each attached to one gateway. A client numbers its publications, and keeps a cursor for each publisher.
//! Both survive a failover, so the loss of a gateway neither drops nor repeats a delivery.

use std::collections::BTreeMap;

use rumormill::core::property::Peer;
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(100);
/// After this many ticks of silence, a client fails over and a gateway drops the subscription.
const TIMEOUT_TICKS: u32 = 4;

pub struct Config {
    peers: u32,
    gateways: u32,
    topics: u32,
    publications: usize,
    /// Injected bug: a client resets its cursors on failover.
    resets_cursors: bool,
}

impl Config {
    /// Returns the topic on which a client publishes. A client subscribes to the next topic number.
    fn topic_of(&self, client: u32) -> u32 {
        client % self.topics
    }

    fn subscription_of(&self, client: u32) -> u32 {
        (client + 1) % self.topics
    }
}

/// The number of publications received from each publisher.
type Cursors = BTreeMap<u32, usize>;

/// A publisher's consecutive publications, starting at sequence number `first`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch {
    publisher: u32,
    first: usize,
    values: Vec<u32>,
}

impl Batch {
    /// Returns `stream[first..]` as a batch, or `None` if that range is empty.
    fn of(publisher: u32, stream: &[u32], first: usize) -> Option<Self> {
        let values = stream.get(first..).filter(|values| !values.is_empty())?.to_vec();
        Some(Self { publisher, first, values })
    }

    /// Returns the values from sequence number `count` onward, or none if there is a gap between `count` and the batch.
    fn after(&self, count: usize) -> &[u32] {
        count.checked_sub(self.first).and_then(|known| self.values.get(known..)).unwrap_or_default()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// A client's subscription, which is also its heartbeat: the topic and the client's cursors.
    Subscribe(u32, Cursors),
    /// The reply to `Subscribe`: how many of the client's own publications the gateway has stored.
    Ack(usize),
    Publish(Batch),
    Deliver(Batch),
    /// A gateway's cursors, sent to another gateway for anti-entropy.
    Digest(Cursors),
    Replicate(Batch),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Gateway {
    streams: BTreeMap<u32, Vec<u32>>,
    /// For each attached client: its topic, and the ticks since its last heartbeat.
    subscribers: BTreeMap<u32, (u32, u32)>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Client {
    gateway: u32,
    silent_ticks: u32,
    /// The client's own publications, kept because a gateway may fail before replicating them.
    published: Vec<u32>,
    cursors: Cursors,
    /// The publications delivered to the application, as publisher and sequence number.
    delivered: Vec<(u32, usize)>,
}

#[derive(Clone, Serialize)]
pub enum SuperPeers {
    Gateway(u32, Gateway),
    Client(u32, Client),
}

type Cx<'a> = Context<'a, SuperPeers>;

impl Protocol for SuperPeers {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Cx<'_>) {
        let (peers, gateways) = (cx.config.peers, cx.config.gateways);
        match self {
            Self::Gateway(me, gateway) => {
                let load = |client: u32| Some((client, cx.load(&client.to_be_bytes())?));
                gateway.streams = (gateways + 1..=peers).filter_map(load).collect();
                cx.place(f64::from(*me) / f64::from(gateways + 1), 0.25);
                cx.relate("replica", cx.peer_ids((1..=gateways).filter(|other| other != me)));
                cx.show_role("gateway", "");
                cx.done();
            }
            Self::Client(me, client) => {
                let gateway = 1 + (*me - gateways - 1) * gateways / (peers - gateways);
                *client = cx.load(b"client").unwrap_or(Client { gateway, ..Client::default() });
                cx.place(f64::from(*me - gateways) / f64::from(peers - gateways + 1), 0.75);
                cx.relate("gateway", cx.peer_id(client.gateway));
                client.report(cx, *me);
            }
        }
        cx.set_timer(TICK, ());
    }

    fn on_timer(&mut self, cx: &mut Cx<'_>, (): ()) {
        match self {
            Self::Gateway(me, gateway) => gateway.tick(cx, *me),
            Self::Client(me, client) => client.tick(cx, *me),
        }
        cx.set_timer(TICK, ());
    }

    fn on_message(&mut self, cx: &mut Cx<'_>, from: PeerId, message: Message) {
        let Some(from) = cx.peer_number(from) else { return };
        match self {
            Self::Gateway(me, gateway) => gateway.receive(cx, *me, from, message),
            Self::Client(me, client) => client.receive(cx, *me, from, message),
        }
    }
}

impl Gateway {
    fn tick(&mut self, cx: &mut Cx<'_>, me: u32) {
        self.subscribers.values_mut().for_each(|(_, silent_ticks)| *silent_ticks += 1);
        self.subscribers.retain(|_, (_, silent_ticks)| *silent_ticks <= TIMEOUT_TICKS);
        cx.measure("clients", self.subscribers.len() as u64);
        let digest = self.streams.iter().map(|(publisher, stream)| (*publisher, stream.len())).collect();
        cx.send_all(cx.peer_ids((1..=cx.config.gateways).filter(|other| *other != me)), &Message::Digest(digest));
    }

    fn receive(&mut self, cx: &mut Cx<'_>, me: u32, from: u32, message: Message) {
        let config = cx.config;
        match message {
            Message::Subscribe(topic, cursors) => {
                self.subscribers.insert(from, (topic, 0));
                cx.send_to(from, Message::Ack(self.streams.get(&from).map_or(0, Vec::len)));
                let missing = self.missing(&cursors).filter(|batch| config.topic_of(batch.publisher) == topic);
                missing.for_each(|batch| cx.send_to(from, Message::Deliver(batch)));
            }
            Message::Digest(cursors) => self.missing(&cursors).for_each(|it| cx.send_to(from, Message::Replicate(it))),
            Message::Publish(batch) => {
                if self.store(cx, &batch) {
                    cx.send_all(
                        cx.peer_ids((1..=config.gateways).filter(|other| *other != me)),
                        &Message::Replicate(batch),
                    );
                }
            }
            Message::Replicate(batch) => _ = self.store(cx, &batch),
            Message::Ack(_) | Message::Deliver(_) => {}
        }
    }

    /// Returns the publications that a peer with these cursors is missing.
    fn missing(&self, cursors: &Cursors) -> impl Iterator<Item = Batch> {
        self.streams.iter().filter_map(|(from, stream)| Batch::of(*from, stream, *cursors.get(from).unwrap_or(&0)))
    }

    /// Stores the batch's new publications and pushes them to subscribers. Returns whether there were any.
    fn store(&mut self, cx: &mut Cx<'_>, batch: &Batch) -> bool {
        let stream = self.streams.entry(batch.publisher).or_default();
        let known = stream.len();
        stream.extend(batch.after(known));
        let Some(new) = Batch::of(batch.publisher, stream, known) else { return false };
        cx.save(&batch.publisher.to_be_bytes(), stream);
        let topic = cx.config.topic_of(batch.publisher);
        let subscribers = self.subscribers.iter().filter(|(_, (wanted, _))| *wanted == topic);
        cx.send_all(cx.peer_ids(subscribers.map(|(client, _)| *client)), &Message::Deliver(new));
        true
    }
}

impl Client {
    fn tick(&mut self, cx: &mut Cx<'_>, me: u32) {
        self.silent_ticks += 1;
        if self.silent_ticks > TIMEOUT_TICKS {
            (self.gateway, self.silent_ticks) = (self.gateway % cx.config.gateways + 1, 0);
            if cx.config.resets_cursors {
                self.cursors.clear();
            }
            cx.reach("a client fails over");
            cx.relate("gateway", cx.peer_id(self.gateway));
        }
        if self.published.len() < cx.config.publications {
            self.published.push(cx.rng.below(1000) as u32);
            cx.save(b"client", self);
            self.publish(cx, me, self.published.len() - 1);
        }
        cx.send_to(self.gateway, Message::Subscribe(cx.config.subscription_of(me), self.cursors.clone()));
    }

    fn publish(&self, cx: &mut Cx<'_>, me: u32, first: usize) {
        if let Some(batch) = Batch::of(me, &self.published, first) {
            cx.send_to(self.gateway, Message::Publish(batch));
        }
    }

    fn receive(&mut self, cx: &mut Cx<'_>, me: u32, from: u32, message: Message) {
        match message {
            Message::Ack(stored) if from == self.gateway => {
                self.silent_ticks = 0;
                // Retransmit, unless the gateway lacks only the newest publication, which may still be in flight. The
                // final publication is always retransmitted.
                if stored + 1 < self.published.len() || self.published.len() == cx.config.publications {
                    self.publish(cx, me, stored);
                }
            }
            Message::Deliver(batch) => {
                let cursor = self.cursors.entry(batch.publisher).or_default();
                let new = *cursor..*cursor + batch.after(*cursor).len();
                *cursor = new.end;
                if !new.is_empty() {
                    self.delivered.extend(new.map(|sequence| (batch.publisher, sequence)));
                    cx.save(b"client", self);
                    self.report(cx, me);
                }
            }
            _ => {}
        }
    }

    fn report(&self, cx: &mut Cx<'_>, me: u32) {
        let (delivered, expected) = (self.delivered.len(), expected(cx.config, me));
        cx.show_role("client", format_args!("topic {}: {delivered}", cx.config.subscription_of(me)));
        cx.progress("deliveries", delivered as u64, expected as u64);
        if delivered >= expected {
            cx.done();
        }
    }
}

/// The number of publications on the topic to which a client subscribes.
fn expected(config: &Config, client: u32) -> usize {
    let clients = config.gateways + 1..=config.peers;
    config.publications * clients.filter(|other| config.topic_of(*other) == config.subscription_of(client)).count()
}

fn delivered_once_in_order(peer: &Peer<'_, SuperPeers>) -> Result<(), String> {
    let SuperPeers::Client(_, client) = peer.state else { return Ok(()) };
    let mut counts = Cursors::new();
    client.delivered.iter().try_for_each(|&(publisher, sequence)| {
        let next = counts.insert(publisher, sequence + 1).unwrap_or(0);
        if sequence == next {
            Ok(())
        } else {
            Err(format!("got publication {sequence} of peer {publisher}, not {next}"))
        }
    })
}

impl Launch for SuperPeers {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        let peers = parameters.peers()?;
        Ok(Config {
            peers,
            gateways: parameters::count(parameters, "gateways", 3, 1..=u64::from(peers - 1))? as u32,
            topics: parameters::count(parameters, "topics", 3, 1..=1000)? as u32,
            publications: parameters::count(parameters, "publications", 20, 0..=1000)? as usize,
            resets_cursors: parameters::choice(parameters, "bug", &[((), "resets-cursors")])?.is_some(),
        })
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        if seat.peerid <= config.gateways {
            Self::Gateway(seat.peerid, Gateway::default())
        } else {
            Self::Client(seat.peerid, Client::default())
        }
    }

    fn properties() -> Vec<Property<Self>> {
        let has_all = |peer: &Peer<'_, Self>| match peer.state {
            Self::Client(me, client) => client.delivered.len() == expected(peer.config, *me),
            Self::Gateway(..) => true,
        };
        vec![
            Property::always_each("delivered_once_in_order", "no duplicate and no gap", delivered_once_in_order),
            Property::eventually_each("all_delivered", "every client has all publications of its topic", has_all),
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        vec![Coverage::reachable("a client fails over")]
    }
}
