//! Brokerless topic-based publish/subscribe: each peer announces its subscriptions, and a publisher sends each message
//! to the matching subscribers.
//!
//! One known peer suffices to join, because it introduces the others. A peer misses the messages published while it is
//! disconnected, as with AMQP's exclusive queues.
//!
//! Link buffers are bounded, so the protocol has flow control: subscribers acknowledge messages, and a publisher waits
//! once its window is full. See [`Indication::Through`].
//!
//! **Bounds.** Peers: [`PEERS_MAX`]. Topics per peer: [`TOPICS_MAX`]. Bytes per message: [`BODY_MAX`]. Messages in
//! flight: [`WINDOW`], which the layer above must respect.

use std::collections::{BTreeMap, VecDeque};
use std::iter::repeat_n;
use std::time::Duration;

use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use serde::{Deserialize, Serialize};

use rumormill_charts::topic_matches;

/// Peers that one knows, at most.
pub const PEERS_MAX: usize = 1_024;

/// Topics that a peer hears, at most.
pub const TOPICS_MAX: usize = 256;

/// Bytes that are said at once, at most.
pub const BODY_MAX: usize = 1 << 20;

/// Bytes of a key or a pattern, at most.
pub const KEY_MAX: usize = 255;

/// Letters that may be on their way to somebody.
pub const WINDOW: u64 = 512;

/// After so many, a peer says that it has taken them, and the layer above hears that others have.
const TAKEN_EVERY: u64 = 64;

/// Keys of which a peer remembers who hears them, at most.
const ROUTES_MAX: usize = 1_024;

/// How often those are greeted who may not know what this peer hears.
const GREET_EVERY: Duration = Duration::from_secs(1);

/// The number of peers that receive membership updates per round; a few rounds reach all peers.
const GOSSIP_FANOUT: usize = 4;

/// Who has not answered for so long is forgotten. When it comes back, it says so.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// What a peer hears: on one of several networks, keys like this.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Topic {
    /// Which network: keys of different ones have nothing to do with each other.
    pub network: u8,
    /// The pattern: see [`topic_matches`].
    pub pattern: String,
}

/// What peers say to each other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// What the sender hears.
    Hello {
        /// Another number whenever that changes, also from one life to the next.
        version: u64,
        /// All of it.
        topics: Vec<Topic>,
        /// The receiver's version, as far as the sender has heard.
        seen: u64,
        /// Is an answer wanted? It is, until the sender knows that the receiver has heard this.
        asks: bool,
    },
    /// These are there, too.
    Others(Vec<PeerId>),
    /// Publish: a message for the subscribers of its routing key, with the sender's sequence number.
    #[doc(alias = "Publish")]
    Said(u64, Letter),
    /// Cumulative acknowledgement: the sender has received all messages addressed to it, up to this sequence number.
    #[doc(alias = "Ack")]
    Taken(u64),
}

/// A published message with its network and routing key.
#[doc(alias = "Publication")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Letter {
    /// On which network.
    pub network: u8,
    /// Under which key: words with dots between them.
    pub key: String,
    /// What.
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
}

/// What the layer above asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Subscribe to a topic.
    #[doc(alias = "Subscribe")]
    Hear(Topic),
    /// Unsubscribe from a topic.
    #[doc(alias = "Unsubscribe")]
    Ignore(Topic),
    /// Publish a message.
    #[doc(alias = "Publish")]
    Say(Letter),
}

/// What the layer above hears.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// Delivery of a published message, possibly this peer's own.
    #[doc(alias = "Deliver")]
    Heard {
        /// Who.
        from: PeerId,
        /// What.
        letter: Letter,
    },
    /// Acknowledged: all subscribers have received this many of the messages published here. At most [`WINDOW`] more
    /// may be published, or link buffers could overflow.
    #[doc(alias = "Acknowledged")]
    Through(u64),
    /// So many others are there that know what this peer hears.
    Others(usize),
    /// A peer sent what no correct one would.
    Misbehaved {
        /// Who.
        peer: PeerId,
        /// What it did.
        why: &'static str,
    },
}

/// The local state about another peer.
#[derive(Clone, Debug, Default, Serialize)]
struct PeerState {
    version: u64,
    topics: Vec<Topic>,
    /// The version of this peer's own topics that it has heard.
    seen: u64,
    heard: Instant,
    /// How many peers this one had met when it last told it of them.
    told: u64,
    /// Letters that are on their way to it.
    due: VecDeque<u64>,
    /// How many it has sent since this one last said that it has taken them, and the number of the last.
    taken: u64,
    last: u64,
}

/// A peer.
#[derive(Clone, Debug, Serialize)]
pub struct Exchange {
    topics: Vec<Topic>,
    version: u64,
    peers: BTreeMap<PeerId, PeerState>,
    /// How many peers it has met.
    met: u64,
    /// Who hears which key, as it came up.
    routes: BTreeMap<(u8, String), Vec<PeerId>>,
    /// So many others knew what it hears, as last said.
    told: usize,
    /// Letters that it has said, and how many of them are with all who hear them, as last told.
    said: u64,
    through: u64,
}

impl Exchange {
    /// What it hears.
    #[must_use]
    pub fn topics(&self) -> &[Topic] {
        &self.topics
    }

    /// How many others know what it hears.
    #[must_use]
    pub fn others(&self) -> usize {
        self.peers.values().filter(|known| known.seen == self.version).count()
    }

    fn greet(&self, cx: &mut Context<'_, Self>, peer: PeerId) {
        let known = self.peers.get(&peer);
        let (seen, asks) = known.map_or((0, true), |known| (known.version, known.seen != self.version));
        cx.send(peer, Message::Hello { version: self.version, topics: self.topics.clone(), seen, asks });
    }

    /// Greets all who may not know what it hears.
    fn greet_all(&mut self, cx: &mut Context<'_, Self>) {
        let unsure: Vec<PeerId> =
            self.peers.iter().filter(|(_, known)| known.seen != self.version).map(|(peer, _)| *peer).collect();
        unsure.into_iter().for_each(|peer| self.greet(cx, peer));
        self.report(cx);
    }

    /// Others are there, or are gone.
    fn report(&mut self, cx: &mut Context<'_, Self>) {
        let others = self.others();
        if std::mem::replace(&mut self.told, others) != others {
            cx.indicate(Indication::Others(others));
        }
    }

    /// It hears something else than before.
    fn changed(&mut self, cx: &mut Context<'_, Self>) {
        self.version = self.version.wrapping_add(1).max(1);
        self.routes.clear();
        self.greet_all(cx);
    }

    fn meet(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) -> bool {
        let is_new = peer != cx.me && !self.peers.contains_key(&peer) && self.peers.len() < PEERS_MAX;
        if is_new {
            self.peers.insert(peer, PeerState { heard: cx.now, ..PeerState::default() });
            self.met += 1;
        }
        is_new
    }

    /// Tells a peer who else is there.
    fn name_others(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.told = self.met;
        }
        let others: Vec<PeerId> = self.peers.keys().copied().filter(|other| *other != peer).collect();
        if !others.is_empty() {
            cx.send(peer, Message::Others(others));
        }
    }

    /// Tells some of those who may not know all that it has met.
    fn name_all(&mut self, cx: &mut Context<'_, Self>) {
        let unsure = self.peers.iter().filter(|(_, known)| known.told != self.met);
        let unsure: Vec<PeerId> = unsure.map(|(peer, _)| *peer).collect();
        for peer in cx.rng.sample(&unsure, GOSSIP_FANOUT) {
            self.name_others(cx, peer);
        }
    }

    fn hear_hello(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        (version, topics): (u64, Vec<Topic>),
        (seen, asks): (u64, bool),
    ) {
        if self.meet(cx, from) {
            self.name_others(cx, from);
        }
        let Some(known) = self.peers.get_mut(&from) else { return };
        if known.version != version {
            self.routes.clear();
        }
        // Who has not heard of this one is in another life, and may know nobody.
        let told = if seen == 0 { 0 } else { known.told };
        (known.version, known.topics, known.seen, known.heard, known.told) = (version, topics, seen, cx.now, told);
        if asks {
            self.greet(cx, from);
        }
        self.report(cx);
    }

    /// Tells the layer above how many letters are with all who hear them, when those are some more.
    fn tell_through(&mut self, cx: &mut Context<'_, Self>) {
        let first = self.peers.values().filter_map(|known| known.due.front()).min();
        let through = first.map_or(self.said, |first| first - 1);
        if through >= self.through + TAKEN_EVERY {
            self.through = through;
            cx.indicate(Indication::Through(through));
        }
    }

    /// Takes a letter.
    fn take(&mut self, cx: &mut Context<'_, Self>, from: PeerId, number: u64, letter: Letter) {
        if let Some(known) = self.peers.get_mut(&from) {
            (known.taken, known.last) = (known.taken + 1, number);
            if known.taken >= TAKEN_EVERY {
                known.taken = 0;
                cx.send(from, Message::Taken(number));
            }
        }
        cx.indicate(Indication::Heard { from, letter });
    }

    /// Acknowledges received messages even if there are only a few; otherwise their publisher would count them as in
    /// flight forever.
    fn acknowledge_all(&mut self, cx: &mut Context<'_, Self>) {
        for (peer, known) in self.peers.iter_mut().filter(|(_, known)| known.taken > 0) {
            known.taken = 0;
            cx.send(*peer, Message::Taken(known.last));
        }
    }

    /// Has all hear something who want to.
    fn say(&mut self, cx: &mut Context<'_, Self>, letter: Letter) {
        let route = (letter.network, letter.key);
        if !self.routes.contains_key(&route) {
            let (network, key) = (route.0, &route.1);
            let is_heard = |topics: &[Topic]| {
                topics.iter().any(|topic| topic.network == network && topic_matches(&topic.pattern, key))
            };
            let others = self.peers.iter().filter(|(_, known)| is_heard(&known.topics)).map(|(peer, _)| *peer);
            let hearers = others.chain(is_heard(&self.topics).then_some(cx.me)).collect();
            if self.routes.len() >= ROUTES_MAX {
                self.routes.pop_first();
            }
            self.routes.insert(route.clone(), hearers);
        }
        let hearers = self.routes.get(&route).map_or(&[][..], Vec::as_slice);
        let letter = Letter { network: route.0, key: route.1, body: letter.body };
        // The last one, mostly the only one, needs no copy.
        for (&peer, letter) in hearers.iter().zip(repeat_n(letter, hearers.len())) {
            match self.peers.get_mut(&peer) {
                Some(known) => {
                    known.due.push_back(self.said);
                    cx.send(peer, Message::Said(self.said, letter));
                }
                None => cx.indicate(Indication::Heard { from: peer, letter }),
            }
        }
    }
}

impl Message {
    /// Why no correct peer could have sent it, if that is so.
    fn wrong(&self) -> Option<&'static str> {
        match self {
            Self::Hello { topics, .. } if topics.len() > TOPICS_MAX => Some("too many subscriptions"),
            Self::Hello { topics, .. } if topics.iter().any(|topic| topic.pattern.len() > KEY_MAX) => {
                Some("a pattern that is too long")
            }
            Self::Others(others) if others.len() > PEERS_MAX => Some("too many peers"),
            Self::Said(_, letter) if !letter.is_sound() => Some("a message that is too long"),
            _ => None,
        }
    }
}

impl Letter {
    /// Can it be said?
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
            Self::Said(..) => "publish",
            Self::Taken(_) => "publish_ack",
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
            met: 0,
            routes: BTreeMap::new(),
            told: 0,
            said: 0,
            through: 0,
        }
    }

    /// `subscribe light.*` and `publish light.east GO`, on network 0. The second word of each pair is its former name.
    fn request(text: &str) -> Option<Request> {
        let (word, rest) = text.trim().split_once(' ')?;
        let topic = || Topic { network: 0, pattern: rest.into() };
        match word {
            "subscribe" | "hear" => Some(Request::Hear(topic())),
            "unsubscribe" | "ignore" => Some(Request::Ignore(topic())),
            "publish" | "say" => {
                let (key, body) = rest.split_once(' ').unwrap_or((rest, ""));
                Some(Request::Say(Letter { network: 0, key: key.into(), body: body.into() }))
            }
            _ => None,
        }
    }
}

impl Protocol for Exchange {
    type Config = ();
    type Message = Message;
    /// To greet those who may not know it.
    type Timer = ();
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.version = cx.rng.next_u64().max(1);
        for &peer in cx.neighbors {
            self.meet(cx, peer);
        }
        self.greet_all(cx);
        cx.set_timer(GREET_EVERY, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if let Some(why) = message.wrong() {
            return cx.indicate(Indication::Misbehaved { peer: from, why });
        }
        match message {
            Message::Hello { version, topics, seen, asks } => {
                self.hear_hello(cx, from, (version, topics), (seen, asks));
            }
            Message::Others(others) => {
                for peer in others {
                    if self.meet(cx, peer) {
                        self.greet(cx, peer);
                    }
                }
            }
            Message::Said(number, letter) => self.take(cx, from, number, letter),
            Message::Taken(number) => {
                if let Some(known) = self.peers.get_mut(&from) {
                    let taken = known.due.partition_point(|due| *due <= number);
                    known.due.drain(..taken);
                }
                self.tell_through(cx);
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let (now, version) = (cx.now, self.version);
        let is_first = |peer: &PeerId| cx.neighbors.contains(peer);
        let before = self.peers.len();
        self.peers
            .retain(|peer, known| known.seen == version || now.since(known.heard) < FORGET_AFTER || is_first(peer));
        if self.peers.len() < before {
            self.routes.clear();
            self.tell_through(cx);
        }
        self.greet_all(cx);
        self.name_all(cx);
        self.acknowledge_all(cx);
        cx.set_timer(GREET_EVERY, ());
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Hear(topic) => {
                let is_sound = topic.pattern.len() <= KEY_MAX && self.topics.len() < TOPICS_MAX;
                if is_sound && !self.topics.contains(&topic) {
                    self.topics.push(topic);
                    self.changed(cx);
                }
            }
            Request::Ignore(topic) => {
                self.topics.retain(|known| *known != topic);
                self.changed(cx);
            }
            Request::Say(letter) => {
                self.said += 1;
                if letter.is_sound() {
                    self.say(cx, letter);
                }
                self.tell_through(cx);
            }
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        // It may have been in another life since, and know nothing of this one.
        if let Some(known) = self.peers.get_mut(&peer).filter(|_| link == Link::Down) {
            (known.seen, known.version, known.heard) = (0, 0, cx.now);
            // What was on its way may be lost, and is not waited for. Nor is anything more, until it says again what it hears.
            known.due.clear();
            known.topics.clear();
            self.routes.clear();
            self.report(cx);
            self.tell_through(cx);
        }
    }
}
