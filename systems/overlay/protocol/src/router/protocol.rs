//! The router's interface to the layer above, which holds the applications' stream endpoints.

use rumormill_core::{Context, Link, PeerId, Protocol};

use super::frame::Frame;
use super::stream::Stream;
use super::{NAME_MAX, Neighbor, Router, STREAMS_MAX, StreamId, WRITE_MAX, WiringReport};
use crate::overlay::{self, Overlay};

/// What the layer above asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Opens a stream to a service of a node.
    Open {
        /// Which node.
        to: PeerId,
        /// A number that it never had for another stream, also in an earlier life.
        number: u64,
        /// What the service is called there, at most [`NAME_MAX`] bytes.
        service: String,
    },
    /// Agrees to a stream that another node wants.
    Accept(StreamId),
    /// Does not agree.
    Refuse(StreamId, String),
    /// Sends these bytes, at most [`WRITE_MAX`] at once and only as far as there is [room](Indication::Room).
    Write(StreamId, Vec<u8>),
    /// So many of the bytes that came are read: others may follow.
    Read(StreamId, u64),
    /// Sends nothing more.
    Finish(StreamId),
    /// Gives the stream up, whatever is under way.
    Reset(StreamId),
    /// Asks for all that this node knows of the overlay.
    Map {
        /// A number for the answer.
        call: u64,
    },
    /// Asks a node why it has its links.
    Explain {
        /// Which node.
        node: PeerId,
        /// A number for the answer, not in use.
        call: u64,
    },
}

/// What the layer above hears.
#[derive(Clone, Debug, PartialEq)]
pub enum Indication {
    /// From the overlay.
    Overlay(overlay::Indication),
    /// Another node wants a stream to a service here: accept or refuse it.
    Wanted {
        /// Which.
        stream: StreamId,
        /// To what.
        service: String,
    },
    /// A stream is open: [`WINDOW`](super::WINDOW) bytes may be written.
    Opened {
        /// Which.
        stream: StreamId,
    },
    /// The other node does not want it.
    Refused {
        /// Which.
        stream: StreamId,
        /// Why.
        why: String,
    },
    /// So many bytes may be written in all.
    Room {
        /// To which stream.
        stream: StreamId,
        /// Counted from its beginning.
        upto: u64,
    },
    /// The next bytes.
    Data {
        /// Of which stream.
        stream: StreamId,
        /// These.
        bytes: Vec<u8>,
    },
    /// The other end sends nothing more.
    Ended {
        /// Of which stream.
        stream: StreamId,
    },
    /// A stream cannot go on.
    Broken {
        /// Which.
        stream: StreamId,
    },
    /// What this node knows of the overlay.
    Mapped {
        /// The number of the question.
        call: u64,
        /// All nodes, itself too.
        neighbors: Vec<Neighbor>,
    },
    /// Why a node has its links.
    Explained {
        /// The number of the question.
        call: u64,
        /// The answer.
        account: WiringReport,
    },
    /// A peer sent what no correct one would.
    Misbehaved {
        /// Who.
        peer: PeerId,
        /// What it did.
        why: &'static str,
    },
}

impl Router {
    fn open(&mut self, cx: &mut Context<'_, Self>, to: PeerId, number: u64, mut service: String) {
        let stream = StreamId { by: cx.me, number };
        let why = match () {
            () if to == cx.me => "the destination is this node",
            () if self.streams.len() >= STREAMS_MAX || self.streams.contains_key(&stream) => "too many streams",
            () => {
                service.truncate(service.floor_char_boundary(NAME_MAX));
                self.streams.insert(stream, Stream::new(to));
                return self.say(cx, to, &Frame::Open(stream, service));
            }
        };
        cx.indicate(Indication::Refused { stream, why: why.into() });
    }

    fn write(&mut self, cx: &mut Context<'_, Self>, id: StreamId, bytes: Vec<u8>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let with = stream.with;
        match stream.send(bytes.len()).filter(|_| bytes.len() <= WRITE_MAX) {
            Some(offset) => self.say(cx, with, &Frame::Data(id, offset, bytes)),
            None => self.reset(cx, with, id),
        }
    }

    fn finish(&mut self, cx: &mut Context<'_, Self>, id: StreamId) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let with = stream.with;
        let Some(at) = stream.finish() else { return };
        if stream.is_at_end() {
            self.streams.remove(&id);
        }
        self.say(cx, with, &Frame::End(id, at));
    }

    fn answer(&mut self, cx: &mut Context<'_, Self>, id: StreamId, refusal: Option<String>) {
        let Some(stream) = self.streams.get_mut(&id).filter(|stream| id.by != cx.me && !stream.is_open) else { return };
        let with = stream.with;
        stream.is_open = refusal.is_none();
        let answer = match refusal {
            None => Frame::Accept(id),
            Some(mut why) => {
                self.streams.remove(&id);
                why.truncate(why.floor_char_boundary(NAME_MAX));
                Frame::Refuse(id, why)
            }
        };
        self.say(cx, with, &answer);
    }

    fn read(&mut self, cx: &mut Context<'_, Self>, id: StreamId, bytes: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let with = stream.with;
        if let Some(upto) = stream.read(bytes) {
            self.say(cx, with, &Frame::Room(id, upto));
        }
    }
}

impl Protocol for Router {
    type Config = overlay::Config;
    type Message = overlay::Message;
    type Timer = overlay::Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.drive(cx, Overlay::on_start);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: overlay::Message) {
        self.drive(cx, |overlay, cx| overlay.on_message(cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: overlay::Timer) {
        self.drive(cx, |overlay, cx| overlay.on_timer(cx, timer));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Open { to, number, service } => self.open(cx, to, number, service),
            Request::Accept(id) => self.answer(cx, id, None),
            Request::Refuse(id, why) => self.answer(cx, id, Some(why)),
            Request::Write(id, bytes) => self.write(cx, id, bytes),
            Request::Read(id, bytes) => self.read(cx, id, bytes),
            Request::Finish(id) => self.finish(cx, id),
            Request::Reset(id) => {
                if let Some(stream) = self.streams.remove(&id) {
                    self.say(cx, stream.with, &Frame::Reset(id));
                }
            }
            Request::Map { call } => cx.indicate(Indication::Mapped { call, neighbors: self.neighbors() }),
            Request::Explain { node, call } if node == cx.me => {
                let account = self.wiring_report(cx);
                cx.indicate(Indication::Explained { call, account });
            }
            Request::Explain { node, call } => {
                self.asked.insert(call, node);
                self.say(cx, node, &Frame::Why(call));
            }
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.drive(cx, |overlay, cx| overlay.on_link(cx, peer, link));
    }
}
