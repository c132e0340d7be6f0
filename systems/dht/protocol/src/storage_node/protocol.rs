//! The storage node's messages, timers, requests and indications. Each is dispatched to the hash table or to the swarm.

use rumormill_core::{Context, Link, PeerId, Protocol, Wire};
use serde::{Deserialize, Serialize};

use super::{Config, StorageNode};
use crate::content::swarm;
use crate::dht;
use crate::ring::Id;

/// A message between storage nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// A message of the hash table.
    Table(dht::Message),
    /// A message of the swarm.
    Swarm(swarm::Message),
}

/// The storage node's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A timer of the hash table.
    Table(dht::Timer),
    /// A timer of the swarm.
    Swarm(swarm::Timer),
    /// Announces a shared item to its trackers. Carries the item's root hash and generation.
    Greet(Id, u64),
}

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A request to the hash table, with a call number below [`OWN_CALLS`](super::OWN_CALLS).
    Table(dht::Request),
    /// A request to the swarm, to store or read blocks.
    Swarm(swarm::Request),
    /// Downloads all content under `root` and seeds it, resuming after a restart. Stored blocks are not downloaded
    /// again, so to share local data, store its blocks first. The swarm reports progress.
    Share {
        /// The content's root.
        root: Id,
    },
    /// Stops sharing the content under `root`, and removes it.
    Unshare {
        /// The content's root.
        root: Id,
    },
}

/// An indication to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// An indication from the hash table.
    Table(dht::Indication),
    /// An indication from the swarm.
    Swarm(swarm::Indication),
}

impl Wire for Message {
    const MAX_BYTES: usize = {
        let (table, swarm) = (dht::Message::MAX_BYTES, swarm::Message::MAX_BYTES);
        1 + if table > swarm { table } else { swarm }
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Table(message) => message.kind(),
            Self::Swarm(message) => message.kind(),
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Table(message) => message.mentions(visit),
            Self::Swarm(message) => message.mentions(visit),
        }
    }
}

impl Protocol for StorageNode {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.drive_table(cx, |table, cx| table.on_start(cx));
        self.drive_swarm(cx, |swarm, cx| swarm.on_start(cx));
        self.boot(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Table(message) => self.drive_table(cx, |table, cx| table.on_message(cx, from, message)),
            Message::Swarm(message) => self.drive_swarm(cx, |swarm, cx| swarm.on_message(cx, from, message)),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Table(timer) => self.drive_table(cx, |table, cx| table.on_timer(cx, timer)),
            Timer::Swarm(timer) => self.drive_swarm(cx, |swarm, cx| swarm.on_timer(cx, timer)),
            Timer::Greet(root, share) => self.locate_trackers(cx, root, share),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Table(request) => self.drive_table(cx, |table, cx| table.on_request(cx, request)),
            Request::Swarm(request) => self.ask_swarm(cx, request),
            Request::Share { root } => self.share(cx, root),
            Request::Unshare { root } => self.unshare(cx, root),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.drive_table(cx, |table, cx| table.on_link(cx, peer, link));
        self.drive_swarm(cx, |swarm, cx| swarm.on_link(cx, peer, link));
    }
}
