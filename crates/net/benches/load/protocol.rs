//! The benchmark's protocol: one node sends, and the other replies to each message or acknowledges batches.

use std::time::Instant;

use rumormill_core::{Context, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use serde::{Deserialize, Serialize};

/// When messages get no individual replies, the receiver sends one acknowledgement per this many messages.
const ACKNOWLEDGED_AT_ONCE: u64 = 64;

#[derive(Clone, Debug)]
pub struct Work {
    pub to: PeerId,
    /// Total number of messages.
    pub count: u64,
    /// Maximum number of messages in flight.
    pub window: u64,
    /// Payload size of each message.
    pub bytes: usize,
    /// Whether the receiver persists each message before it responds.
    pub durable: bool,
    /// Whether the receiver replies to each message, rather than acknowledging batches.
    pub answered: bool,
}

/// The state of the sender or the receiver.
#[derive(Debug, Default)]
pub struct Load {
    work: Option<Work>,
    sent: u64,
    returned: u64,
    received: u64,
    begun: Vec<Instant>,
    latencies_ns: Vec<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// One numbered message of the workload.
    One { number: u64, durable: bool, answered: bool, last: bool, payload: Payload },
    /// The reply to the message with this number.
    Answer(u64),
    /// A cumulative acknowledgement: the number of messages received.
    Acknowledged(u64),
}

/// A payload that is serialized as one byte string, not byte by byte.
#[derive(Clone, Debug)]
pub struct Payload(pub Vec<u8>);

impl Serialize for Payload {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <&[u8]>::deserialize(deserializer).map(|bytes| Self(bytes.to_vec()))
    }
}

impl Wire for Message {}

/// A request from the application.
#[derive(Debug)]
pub enum Request {
    /// Runs a whole workload.
    Work(Work),
    /// Sends one numbered message to the given peer, which replies.
    Call(PeerId, u64),
}

/// An indication to the application.
#[derive(Debug)]
pub enum Indication {
    /// The workload has finished.
    Done {
        /// The round-trip times of the messages that got a reply, sorted.
        latencies_ns: Vec<u64>,
    },
    /// The reply to the call with this number arrived.
    Answered(u64),
    /// The link to the other node is up.
    Up,
}

impl Launch for Load {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }
}

impl Load {
    fn fill(&mut self, cx: &mut Context<'_, Self>) {
        let Some(work) = &self.work else { return };
        while self.sent < work.count && self.sent - self.returned < work.window {
            let (number, last) = (self.sent, self.sent + 1 == work.count);
            let payload = Payload(vec![7; work.bytes]);
            self.begun[number as usize % work.window as usize] = Instant::now();
            cx.send(work.to, Message::One { number, durable: work.durable, answered: work.answered, last, payload });
            self.sent += 1;
        }
    }

    fn returned(&mut self, cx: &mut Context<'_, Self>) {
        if self.work.as_ref().is_some_and(|work| work.count == self.returned) {
            self.work = None;
            self.latencies_ns.sort_unstable();
            cx.indicate(Indication::Done { latencies_ns: std::mem::take(&mut self.latencies_ns) });
        } else {
            self.fill(cx);
        }
    }
}

impl Protocol for Load {
    type Config = ();
    type Message = Message;
    type Timer = ();
    type Request = Request;
    type Indication = Indication;

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::One { number, durable, answered, last, payload } => {
                if durable {
                    cx.persist(&number.to_be_bytes(), &payload.0);
                }
                if number == 0 {
                    self.received = 0;
                }
                self.received += 1;
                if answered {
                    cx.send(from, Message::Answer(number));
                } else if last || self.received.is_multiple_of(ACKNOWLEDGED_AT_ONCE) {
                    cx.send(from, Message::Acknowledged(self.received));
                }
            }
            Message::Answer(number) if self.work.is_none() => cx.indicate(Indication::Answered(number)),
            Message::Answer(number) => {
                let place = number as usize % self.begun.len();
                self.latencies_ns.push(self.begun[place].elapsed().as_nanos() as u64);
                self.returned += 1;
                self.returned(cx);
            }
            Message::Acknowledged(count) => {
                self.returned = count;
                self.returned(cx);
            }
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, _: PeerId, link: Link) {
        if link == Link::Up {
            cx.indicate(Indication::Up);
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        let work = match request {
            Request::Work(work) => work,
            Request::Call(to, number) => {
                let payload = Payload(vec![7; 100]);
                return cx.send(to, Message::One { number, durable: false, answered: true, last: false, payload });
            }
        };
        (self.sent, self.returned) = (0, 0);
        self.begun = vec![Instant::now(); work.window as usize];
        self.work = Some(work);
        self.fill(cx);
    }
}
