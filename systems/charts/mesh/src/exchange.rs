//! Brokerless topic-based publish/subscribe: each peer announces its subscriptions, and a publisher sends each message
//! to the matching subscribers.
//!
//! One known peer suffices to join, because it introduces the others. A peer misses the messages published while it is
//! disconnected, as with AMQP's exclusive queues.
//!
//! Link buffers are bounded, so the protocol has flow control: subscribers acknowledge messages, and a publisher waits
//! once its window is full. See [`Indication::Acknowledged`].
//!
//! **Bounds.** Peers: [`PEERS_MAX`]. Topics per peer: [`TOPICS_MAX`]. Bytes per message: [`BODY_MAX`]. Messages in
//! flight: [`WINDOW`], which the layer above must respect.

use std::collections::{BTreeMap, VecDeque};
use std::iter::repeat_n;
use std::time::Duration;

use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use serde::{Deserialize, Serialize};

use rumormill_charts::topic_matches;

/// Maximum number of known peers.
pub const PEERS_MAX: usize = 1_024;

/// Maximum number of subscriptions per peer.
pub const TOPICS_MAX: usize = 256;

/// Maximum size of a message body, in bytes.
pub const BODY_MAX: usize = 1 << 20;

/// Maximum length of a routing key or pattern, in bytes.
pub const KEY_MAX: usize = 255;

/// The flow-control window: the maximum number of unacknowledged messages.
pub const WINDOW: u64 = 512;

/// The number of messages per acknowledgement, both on the wire and in indications to the layer above.
const ACK_EVERY: u64 = 64;

/// Maximum number of routing keys whose subscribers are cached.
const ROUTES_MAX: usize = 1_024;

/// Interval between hellos to peers that have not confirmed this peer's subscriptions.
const HELLO_EVERY: Duration = Duration::from_secs(1);

/// The number of peers that receive membership updates per round; a few rounds reach all peers.
const GOSSIP_FANOUT: usize = 4;

/// An unresponsive peer is forgotten after this time. If it comes back, its hello registers it again.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// A subscription: a pattern of routing keys on one network.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Topic {
    /// The network number. Each network has its own namespace of routing keys.
    pub network: u8,
    /// The pattern: see [`topic_matches`].
    pub pattern: String,
}

/// A message between peers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Announces the sender's subscriptions.
    Hello {
        /// The version of `topics`. It changes on every subscription change and restart.
        version: u64,
        /// All subscriptions.
        topics: Vec<Topic>,
        /// The latest version of the receiver's subscriptions that the sender knows.
        seen: u64,
        /// Whether the sender requests a reply. Set until the receiver has confirmed `version`.
        asks: bool,
    },
    /// A list of other peers that the sender knows.
    Others(Vec<PeerId>),
    /// Publish: a message for the subscribers of its routing key, with the sender's sequence number.
    Publish(u64, Publication),
    /// Cumulative acknowledgement: the sender has received all messages addressed to it, up to this sequence number.
    Ack(u64),
}

/// A published message with its network and routing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publication {
    /// The network.
    pub network: u8,
    /// The routing key: words separated by dots.
    pub key: String,
    /// The message body.
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
}

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Subscribe to a topic.
    Subscribe(Topic),
    /// Unsubscribe from a topic.
    Unsubscribe(Topic),
    /// Publish a message.
    Publish(Publication),
}

/// An event that a peer reports to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// Delivery of a published message, possibly this peer's own.
    Deliver {
        /// The publisher.
        from: PeerId,
        /// The message.
        publication: Publication,
    },
    /// All subscribers have acknowledged this peer's messages up to this sequence number. Publishing more than
    /// [`WINDOW`] messages past it could overflow link buffers.
    Acknowledged(u64),
    /// The updated count of other peers that have confirmed this peer's subscriptions.
    Others(usize),
    /// A peer sent a message that violates the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
        why: &'static str,
    },
}

#[derive(Clone, Debug, Default, Serialize)]
struct PeerState {
    version: u64,
    topics: Vec<Topic>,
    /// The version of the local subscriptions that the peer has confirmed.
    seen: u64,
    #[serde(rename = "heard")]
    last_hello: Instant,
    /// The value of `Exchange::discovered` when the peer was last sent a peer list.
    #[serde(rename = "told")]
    peer_list_version: u64,
    /// The sequence numbers of the messages in flight to the peer.
    #[serde(rename = "due")]
    in_flight: VecDeque<u64>,
    /// Number of messages received from the peer but not yet acknowledged. `last` is the latest sequence number.
    #[serde(rename = "taken")]
    unacked: u64,
    last: u64,
}

/// A publish/subscribe peer.
#[derive(Clone, Debug, Serialize)]
pub struct Exchange {
    topics: Vec<Topic>,
    version: u64,
    peers: BTreeMap<PeerId, PeerState>,
    /// Total number of peers discovered.
    #[serde(rename = "met")]
    discovered: u64,
    /// A cache of the subscribers of each routing key.
    routes: BTreeMap<(u8, String), Vec<PeerId>>,
    /// The number of peers that have confirmed our subscriptions, as last reported to the layer above.
    #[serde(rename = "told")]
    reported_peers: usize,
    /// Number of messages published. `acked_through` is the last value reported in `Indication::Acknowledged`.
    #[serde(rename = "said")]
    published: u64,
    #[serde(rename = "through")]
    acked_through: u64,
}

impl Exchange {
    /// Returns this peer's subscriptions.
    #[must_use]
    pub fn topics(&self) -> &[Topic] {
        &self.topics
    }

    /// Returns the number of other peers that know this peer's current subscriptions.
    #[must_use]
    pub fn others(&self) -> usize {
        self.peers.values().filter(|known| known.seen == self.version).count()
    }

    fn send_hello(&self, cx: &mut Context<'_, Self>, peer: PeerId) {
        let known = self.peers.get(&peer);
        let (seen, asks) = known.map_or((0, true), |known| (known.version, known.seen != self.version));
        cx.send(peer, Message::Hello { version: self.version, topics: self.topics.clone(), seen, asks });
    }

    /// Sends a hello to every peer that has not confirmed the current subscriptions.
    fn send_hellos(&mut self, cx: &mut Context<'_, Self>) {
        let outdated: Vec<PeerId> =
            self.peers.iter().filter(|(_, known)| known.seen != self.version).map(|(peer, _)| *peer).collect();
        outdated.into_iter().for_each(|peer| self.send_hello(cx, peer));
        self.report(cx);
    }

    /// Notifies the layer above if the number of peers that have confirmed our subscriptions has changed.
    fn report(&mut self, cx: &mut Context<'_, Self>) {
        let others = self.others();
        if std::mem::replace(&mut self.reported_peers, others) != others {
            cx.indicate(Indication::Others(others));
        }
    }

    /// Bumps the subscription version and announces it.
    fn changed(&mut self, cx: &mut Context<'_, Self>) {
        self.version = self.version.wrapping_add(1).max(1);
        self.routes.clear();
        self.send_hellos(cx);
    }

    fn discover(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) -> bool {
        let is_new = peer != cx.me && !self.peers.contains_key(&peer) && self.peers.len() < PEERS_MAX;
        if is_new {
            self.peers.insert(peer, PeerState { last_hello: cx.now, ..PeerState::default() });
            self.discovered += 1;
        }
        is_new
    }

    fn send_peer_list(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.peer_list_version = self.discovered;
        }
        let others: Vec<PeerId> = self.peers.keys().copied().filter(|other| *other != peer).collect();
        if !others.is_empty() {
            cx.send(peer, Message::Others(others));
        }
    }

    /// Gossips the peer list to a few peers that may have an outdated one.
    fn gossip_peer_list(&mut self, cx: &mut Context<'_, Self>) {
        let outdated = self.peers.iter().filter(|(_, known)| known.peer_list_version != self.discovered);
        let outdated: Vec<PeerId> = outdated.map(|(peer, _)| *peer).collect();
        for peer in cx.rng.sample(&outdated, GOSSIP_FANOUT) {
            self.send_peer_list(cx, peer);
        }
    }

    fn on_hello(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        (version, topics): (u64, Vec<Topic>),
        (seen, asks): (u64, bool),
    ) {
        if self.discover(cx, from) {
            self.send_peer_list(cx, from);
        }
        let Some(known) = self.peers.get_mut(&from) else { return };
        if known.version != version {
            self.routes.clear();
        }
        // If `seen` is 0, the sender has no record of this peer, so it needs the peer list again.
        let peer_list_version = if seen == 0 { 0 } else { known.peer_list_version };
        (known.version, known.topics, known.seen, known.last_hello, known.peer_list_version) =
            (version, topics, seen, cx.now, peer_list_version);
        if asks {
            self.send_hello(cx, from);
        }
        self.report(cx);
    }

    /// Reports the sequence number acknowledged by all subscribers, once it has advanced by at least `ACK_EVERY`.
    fn report_acknowledged(&mut self, cx: &mut Context<'_, Self>) {
        let first = self.peers.values().filter_map(|known| known.in_flight.front()).min();
        let acked_through = first.map_or(self.published, |first| first - 1);
        if acked_through >= self.acked_through + ACK_EVERY {
            self.acked_through = acked_through;
            cx.indicate(Indication::Acknowledged(acked_through));
        }
    }

    /// Delivers a message to the layer above, and sends an acknowledgement every `ACK_EVERY` messages.
    fn deliver(&mut self, cx: &mut Context<'_, Self>, from: PeerId, number: u64, publication: Publication) {
        if let Some(known) = self.peers.get_mut(&from) {
            (known.unacked, known.last) = (known.unacked + 1, number);
            if known.unacked >= ACK_EVERY {
                known.unacked = 0;
                cx.send(from, Message::Ack(number));
            }
        }
        cx.indicate(Indication::Deliver { from, publication });
    }

    /// Flushes delayed acknowledgements, without which a publisher's last few messages would stay in flight forever.
    fn acknowledge_all(&mut self, cx: &mut Context<'_, Self>) {
        for (peer, known) in self.peers.iter_mut().filter(|(_, known)| known.unacked > 0) {
            known.unacked = 0;
            cx.send(*peer, Message::Ack(known.last));
        }
    }

    fn publish(&mut self, cx: &mut Context<'_, Self>, publication: Publication) {
        let route = (publication.network, publication.key);
        if !self.routes.contains_key(&route) {
            let (network, key) = (route.0, &route.1);
            let is_subscribed = |topics: &[Topic]| {
                topics.iter().any(|topic| topic.network == network && topic_matches(&topic.pattern, key))
            };
            let others = self.peers.iter().filter(|(_, known)| is_subscribed(&known.topics)).map(|(peer, _)| *peer);
            let subscribers = others.chain(is_subscribed(&self.topics).then_some(cx.me)).collect();
            if self.routes.len() >= ROUTES_MAX {
                self.routes.pop_first();
            }
            self.routes.insert(route.clone(), subscribers);
        }
        let subscribers = self.routes.get(&route).map_or(&[][..], Vec::as_slice);
        let publication = Publication { network: route.0, key: route.1, body: publication.body };
        // `repeat_n` moves the message to the last subscriber, usually the only one, without a copy.
        for (&peer, publication) in subscribers.iter().zip(repeat_n(publication, subscribers.len())) {
            match self.peers.get_mut(&peer) {
                Some(known) => {
                    known.in_flight.push_back(self.published);
                    cx.send(peer, Message::Publish(self.published, publication));
                }
                None => cx.indicate(Indication::Deliver { from: peer, publication }),
            }
        }
    }
}

impl Message {
    /// Describes the protocol violation in this message, if any.
    fn protocol_violation(&self) -> Option<&'static str> {
        match self {
            Self::Hello { topics, .. } if topics.len() > TOPICS_MAX => Some("too many subscriptions"),
            Self::Hello { topics, .. } if topics.iter().any(|topic| topic.pattern.len() > KEY_MAX) => {
                Some("a pattern that is too long")
            }
            Self::Others(others) if others.len() > PEERS_MAX => Some("too many peers"),
            Self::Publish(_, publication) if !publication.is_sound() => Some("a message that is too long"),
            _ => None,
        }
    }
}

impl Publication {
    /// Returns whether the key and the body are within their size limits.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.key.len() <= KEY_MAX && self.body.len() <= BODY_MAX
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = BODY_MAX + 1_024;

    fn kind(&self) -> &'static str {
        match self {
            Self::Hello { .. } => "hello",
            Self::Others(_) => "peer_list",
            Self::Publish(..) => "publish",
            Self::Ack(_) => "publish_ack",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        if let Self::Others(others) = self {
            others.iter().for_each(|peer| visit(*peer));
        }
    }
}

impl Launch for Exchange {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self {
            topics: Vec::new(),
            version: 0,
            peers: BTreeMap::new(),
            discovered: 0,
            routes: BTreeMap::new(),
            reported_peers: 0,
            published: 0,
            acked_through: 0,
        }
    }

    /// Parses a request such as `subscribe light.*` or `publish light.east GO`, which applies to network 0.
    fn request(text: &str) -> Option<Request> {
        let (word, rest) = text.trim().split_once(' ')?;
        let topic = || Topic { network: 0, pattern: rest.into() };
        match word {
            "subscribe" | "hear" => Some(Request::Subscribe(topic())),
            "unsubscribe" | "ignore" => Some(Request::Unsubscribe(topic())),
            "publish" | "say" => {
                let (key, body) = rest.split_once(' ').unwrap_or((rest, ""));
                Some(Request::Publish(Publication { network: 0, key: key.into(), body: body.into() }))
            }
            _ => None,
        }
    }
}

impl Protocol for Exchange {
    type Config = ();
    type Message = Message;
    /// The protocol has a single periodic timer, which triggers hellos, gossip and acknowledgements.
    type Timer = ();
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.version = cx.rng.next_u64().max(1);
        for &peer in cx.neighbors {
            self.discover(cx, peer);
        }
        self.send_hellos(cx);
        cx.set_timer(HELLO_EVERY, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if let Some(why) = message.protocol_violation() {
            return cx.indicate(Indication::Misbehaved { peer: from, why });
        }
        match message {
            Message::Hello { version, topics, seen, asks } => {
                self.on_hello(cx, from, (version, topics), (seen, asks));
            }
            Message::Others(others) => {
                for peer in others {
                    if self.discover(cx, peer) {
                        self.send_hello(cx, peer);
                    }
                }
            }
            Message::Publish(number, publication) => self.deliver(cx, from, number, publication),
            Message::Ack(number) => {
                if let Some(known) = self.peers.get_mut(&from) {
                    let acked = known.in_flight.partition_point(|sent| *sent <= number);
                    known.in_flight.drain(..acked);
                }
                self.report_acknowledged(cx);
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let (now, version) = (cx.now, self.version);
        let is_first = |peer: &PeerId| cx.neighbors.contains(peer);
        let before = self.peers.len();
        self.peers.retain(|peer, known| {
            known.seen == version || now.since(known.last_hello) < FORGET_AFTER || is_first(peer)
        });
        if self.peers.len() < before {
            self.routes.clear();
            self.report_acknowledged(cx);
        }
        self.send_hellos(cx);
        self.gossip_peer_list(cx);
        self.acknowledge_all(cx);
        cx.set_timer(HELLO_EVERY, ());
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Subscribe(topic) => {
                let is_sound = topic.pattern.len() <= KEY_MAX && self.topics.len() < TOPICS_MAX;
                if is_sound && !self.topics.contains(&topic) {
                    self.topics.push(topic);
                    self.changed(cx);
                }
            }
            Request::Unsubscribe(topic) => {
                self.topics.retain(|known| *known != topic);
                self.changed(cx);
            }
            Request::Publish(publication) => {
                self.published += 1;
                if publication.is_sound() {
                    self.publish(cx, publication);
                }
                self.report_acknowledged(cx);
            }
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        // A disconnected peer may restart and forget our subscriptions, so treat them as unconfirmed.
        if let Some(known) = self.peers.get_mut(&peer).filter(|_| link == Link::Down) {
            (known.seen, known.version, known.last_hello) = (0, 0, cx.now);
            // Stop waiting for messages that may be lost, and send no more until the peer subscribes again.
            known.in_flight.clear();
            known.topics.clear();
            self.routes.clear();
            self.report(cx);
            self.report_acknowledged(cx);
        }
    }
}
