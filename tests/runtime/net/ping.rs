//! A test protocol for nodes: answers pings and counts them on its disk.

use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use serde::{Deserialize, Serialize};

/// The key under which a node counts the pings that it answered.
const ANSWERED: &[u8] = b"answered";

#[derive(Debug)]
pub struct Ping {
    number: u32,
    answered: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Ping(u64),
    /// The reply to a ping, sent once the updated ping counter is durable.
    Pong {
        number: u64,
        answered: u64,
    },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Ping(_) => "ping",
            Self::Pong { .. } => "pong",
        }
    }
}

/// A request from the application.
#[derive(Debug)]
pub enum Request {
    /// Pings the given node.
    Ping(PeerId, u64),
    /// Emits this many indications at once.
    Chatter(u64),
    /// Reports the node's neighbors.
    Neighbors,
    /// Makes the protocol panic.
    Panic,
}

/// An indication to the application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// The node has booted and restored its count of answered pings from disk.
    Booted {
        number: u32,
        answered: u64,
        at: Instant,
    },
    /// A pong arrived from a node that has answered `answered` pings in total.
    Pong {
        from: PeerId,
        number: u64,
        answered: u64,
    },
    Link(PeerId, Link),
    /// One indication from a burst requested with `Request::Chatter`.
    Chatter(u64),
    Neighbors(Vec<PeerId>),
}

impl Launch for Ping {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer(_: &(), seat: Seat) -> Self {
        Self { number: seat.peerid, answered: 0 }
    }
}

impl Protocol for Ping {
    type Config = ();
    type Message = Message;
    type Timer = ();
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let stored = cx.stored(ANSWERED).and_then(|bytes| Some(u64::from_be_bytes(bytes.try_into().ok()?)));
        self.answered = stored.unwrap_or(0);
        cx.indicate(Indication::Booted { number: self.number, answered: self.answered, at: cx.now });
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Ping(number) => {
                self.answered += 1;
                cx.persist(ANSWERED, &self.answered.to_be_bytes());
                cx.send(from, Message::Pong { number, answered: self.answered });
            }
            Message::Pong { number, answered } => cx.indicate(Indication::Pong { from, number, answered }),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Ping(to, number) => cx.send(to, Message::Ping(number)),
            Request::Chatter(count) => (0..count).for_each(|number| cx.indicate(Indication::Chatter(number))),
            Request::Neighbors => cx.indicate(Indication::Neighbors(cx.neighbors.to_vec())),
            Request::Panic => panic!("as asked"),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        cx.indicate(Indication::Link(peer, link));
    }
}
