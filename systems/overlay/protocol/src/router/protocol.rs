//! The router's interface to the layer above, which holds the applications' stream endpoints.

use rumormill_core::{Context, Link, PeerId, Protocol};

use super::frame::Frame;
use super::stream::Stream;
use super::{NAME_MAX, Neighbor, Router, STREAMS_MAX, StreamId, WRITE_MAX, WiringReport};
use crate::overlay::{self, Overlay};

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Opens a stream to a service of a node.
    Open {
        /// The destination.
        to: PeerId,
        /// A stream number that this node has never used, even before a restart.
        number: u64,
        /// The name of the service, at most [`NAME_MAX`] bytes.
        service: String,
    },
    /// Accepts an incoming stream.
    Accept(StreamId),
    /// Refuses an incoming stream, with a reason.
    Refuse(StreamId, String),
    /// Sends at most [`WRITE_MAX`] bytes, which must fit in the [send window](Indication::Room).
    Write(StreamId, Vec<u8>),
    /// Reports that this many received bytes were consumed, which advances the receive window.
    Read(StreamId, u64),
    /// Closes the sending direction.
    Finish(StreamId),
    /// Aborts the stream and discards data in flight.
    Reset(StreamId),
    /// Requests this node's view of the topology.
    Map {
        /// An ID that the response echoes.
        call: u64,
    },
    /// Requests a node's wiring report.
    Explain {
        /// The node.
        node: PeerId,
        /// An ID that the response echoes. It must not be in use.
        call: u64,
    },
}

/// An event that the router reports to the layer above.
#[derive(Clone, Debug, PartialEq)]
pub enum Indication {
    /// An indication of the overlay layer.
    Overlay(overlay::Indication),
    /// Incoming stream: another node requests a local service. Accept or refuse it.
    Wanted {
        /// The stream.
        stream: StreamId,
        /// The name of the service.
        service: String,
    },
    /// A stream is open: [`WINDOW`](super::WINDOW) bytes may be written.
    Opened {
        /// The stream.
        stream: StreamId,
    },
    /// The stream was refused.
    Refused {
        /// The stream.
        stream: StreamId,
        /// The reason.
        why: String,
    },
    /// Window update: more bytes may be written.
    Room {
        /// The stream.
        stream: StreamId,
        /// The offset up to which bytes may be written.
        upto: u64,
    },
    /// The next bytes of a stream, in order.
    Data {
        /// The stream.
        stream: StreamId,
        /// The bytes.
        bytes: Vec<u8>,
    },
    /// The other endpoint has closed its sending direction, and all its data has arrived.
    Ended {
        /// The stream.
        stream: StreamId,
    },
    /// A stream was reset, or its other endpoint is unreachable.
    Broken {
        /// The stream.
        stream: StreamId,
    },
    /// This node's view of the topology.
    Mapped {
        /// The request's ID.
        call: u64,
        /// All nodes, including this one.
        neighbors: Vec<Neighbor>,
    },
    /// A node's wiring report.
    Explained {
        /// The request's ID.
        call: u64,
        /// The report.
        account: WiringReport,
    },
    /// A peer sent a message that violates the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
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
                return self.send_frame(cx, to, &Frame::Open(stream, service));
            }
        };
        cx.indicate(Indication::Refused { stream, why: why.into() });
    }

    fn write(&mut self, cx: &mut Context<'_, Self>, id: StreamId, bytes: Vec<u8>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let with = stream.with;
        match stream.send(bytes.len()).filter(|_| bytes.len() <= WRITE_MAX) {
            Some(offset) => self.send_frame(cx, with, &Frame::Data(id, offset, bytes)),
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
        self.send_frame(cx, with, &Frame::End(id, at));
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
        self.send_frame(cx, with, &answer);
    }

    fn read(&mut self, cx: &mut Context<'_, Self>, id: StreamId, bytes: u64) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let with = stream.with;
        if let Some(upto) = stream.read(bytes) {
            self.send_frame(cx, with, &Frame::Room(id, upto));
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
                    self.send_frame(cx, stream.with, &Frame::Reset(id));
                }
            }
            Request::Map { call } => cx.indicate(Indication::Mapped { call, neighbors: self.neighbors() }),
            Request::Explain { node, call } if node == cx.me => {
                let account = self.wiring_report(cx);
                cx.indicate(Indication::Explained { call, account });
            }
            Request::Explain { node, call } => {
                self.asked.insert(call, node);
                self.send_frame(cx, node, &Frame::Why(call));
            }
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.drive(cx, |overlay, cx| overlay.on_link(cx, peer, link));
    }
}
