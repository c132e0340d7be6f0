//! The overlay node that applications use: a virtual router that carries reliable byte streams.
//!
//! Each endpoint splits its data into packets. The [overlay] sends each packet over the best path, and retransmits over
//! a node-disjoint path when no acknowledgement arrives, so a stream survives the failure of any intermediate node. The
//! receiver reorders the packets.
//!
//! **Bounds.** Streams per node: [`STREAMS_MAX`]; bytes in flight or unread per stream: [`WINDOW`].

mod frame;
mod protocol;
mod stream;

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Seat, Stacks};
use serde::Serialize;

pub use frame::{LinkUtility, NAME_MAX, StreamId, WiringReport};
pub use protocol::{Indication, Request};
pub use stream::WINDOW;

use crate::overlay::wiring::{Explanation, Reason};
use crate::overlay::{self, Overlay};
use frame::Frame;
use stream::Stream;

/// Maximum number of streams per node.
pub const STREAMS_MAX: usize = 4_096;

/// Maximum number of bytes in one write.
pub const WRITE_MAX: usize = 64 << 10;

/// A router's view of one overlay node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Neighbor {
    /// Its ID.
    pub node: PeerId,
    /// The one-way delay to the node, or `None` if it is unmeasured or down.
    pub delay: Option<Duration>,
    /// The node's links, with their announced costs in microseconds.
    pub links: Vec<(PeerId, u32)>,
}

/// An overlay node that carries byte streams.
#[derive(Clone, Debug, Serialize)]
pub struct Router {
    overlay: Overlay,
    streams: BTreeMap<StreamId, Stream>,
    /// Pending requests for wiring reports: the queried node, by request ID.
    asked: BTreeMap<u64, PeerId>,
}

impl Router {
    /// Returns the overlay layer.
    #[must_use]
    pub const fn overlay(&self) -> &Overlay {
        &self.overlay
    }

    /// Returns the number of streams with an endpoint at this node.
    #[must_use]
    pub fn streams(&self) -> usize {
        self.streams.len()
    }

    /// Returns all nodes with a known link state, including this one.
    fn neighbors(&self) -> Vec<Neighbor> {
        let neighbor = |state: &overlay::LinkState| Neighbor {
            node: state.node,
            delay: self.overlay.delay(state.node),
            links: state.links.to_vec(),
        };
        self.overlay.states().iter().map(neighbor).collect()
    }

    fn drive(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Overlay, &mut Context<'_, Overlay>)) {
        for indication in cx.embed(|cx| activate(&mut self.overlay, cx)) {
            match indication {
                overlay::Indication::Got { from, bytes } => self.on_frame(cx, from, &bytes),
                overlay::Indication::Lost { to } => self.break_streams(cx, to),
                overlay::Indication::Arrived { .. } => {}
                indication => cx.indicate(Indication::Overlay(indication)),
            }
        }
    }

    fn send_frame(&mut self, cx: &mut Context<'_, Self>, to: PeerId, frame: &Frame) {
        if to == cx.me {
            return self.on_frame(cx, to, &frame.to_bytes());
        }
        let request = overlay::Request::Carry { to, bytes: frame.to_bytes() };
        self.drive(cx, |overlay, cx| rumormill_core::Protocol::on_request(overlay, cx, request));
    }

    fn on_frame(&mut self, cx: &mut Context<'_, Self>, from: PeerId, bytes: &[u8]) {
        match Frame::read(bytes) {
            Some(Frame::Open(id, service)) => self.handle_open(cx, from, id, service),
            Some(Frame::Accept(id)) => self.opened(cx, from, id),
            Some(Frame::Refuse(id, why)) => self.close(cx, from, id, Indication::Refused { stream: id, why }),
            Some(Frame::Data(id, offset, bytes)) => {
                // Data can arrive before the `Accept` frame, so treat it as an implicit accept.
                self.opened(cx, from, id);
                self.handle_data(cx, from, id, offset, bytes);
            }
            Some(Frame::Room(id, upto)) => {
                if self.stream(from, id).is_some_and(|stream| stream.allow(upto)) {
                    cx.indicate(Indication::Room { stream: id, upto });
                }
            }
            Some(Frame::End(id, at)) => {
                self.opened(cx, from, id);
                match self.stream(from, id).map(|stream| stream.end_at(at)) {
                    Some(Ok(())) => self.check_end(cx, id),
                    _ => self.reset(cx, from, id),
                }
            }
            Some(Frame::Reset(id)) => self.close(cx, from, id, Indication::Broken { stream: id }),
            Some(Frame::Why(ticket)) => {
                let account = self.wiring_report(cx);
                self.send_frame(cx, from, &Frame::Because(ticket, account));
            }
            Some(Frame::Because(ticket, account)) => {
                if self.asked.get(&ticket) == Some(&from) && account.node == from {
                    self.asked.remove(&ticket);
                    cx.indicate(Indication::Explained { call: ticket, account });
                }
            }
            None => cx.indicate(Indication::Misbehaved { peer: from, why: "a malformed packet" }),
        }
    }

    /// Returns the stream `id`, provided that its other endpoint is the node `with`.
    fn stream(&mut self, with: PeerId, id: StreamId) -> Option<&mut Stream> {
        self.streams.get_mut(&id).filter(|stream| stream.with == with)
    }

    fn handle_open(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: StreamId, service: String) {
        // Refuse a stream from this node to itself, because both endpoints would have the same ID.
        if id.by != from || from == cx.me || self.streams.contains_key(&id) {
            return self.send_frame(cx, from, &Frame::Refuse(id, "the stream already exists".into()));
        }
        if self.streams.len() >= STREAMS_MAX {
            return self.send_frame(cx, from, &Frame::Refuse(id, "the node has reached its stream limit".into()));
        }
        self.streams.insert(id, Stream::new(from));
        cx.indicate(Indication::Wanted { stream: id, service });
    }

    /// Marks an outgoing stream as accepted.
    fn opened(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: StreamId) {
        let is_mine = id.by == cx.me;
        if let Some(stream) = self.stream(from, id).filter(|stream| is_mine && !stream.is_open) {
            stream.is_open = true;
            cx.indicate(Indication::Opened { stream: id });
        }
    }

    fn handle_data(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: StreamId, offset: u64, bytes: Vec<u8>) {
        match self.stream(from, id).filter(|stream| stream.is_open).map(|stream| stream.receive(offset, bytes)) {
            Some(Ok(ready)) => {
                for bytes in ready {
                    cx.indicate(Indication::Data { stream: id, bytes });
                }
                self.check_end(cx, id);
            }
            // The stream is unknown here, or the sender violated flow control.
            _ => self.reset(cx, from, id),
        }
    }

    /// Reports the end of a stream once all data has arrived, and removes the stream if both directions are finished.
    fn check_end(&mut self, cx: &mut Context<'_, Self>, id: StreamId) {
        let Some(stream) = self.streams.get(&id).filter(|stream| stream.is_at_end()) else { return };
        if stream.is_finished {
            self.streams.remove(&id);
        }
        cx.indicate(Indication::Ended { stream: id });
    }

    /// Aborts a stream at both endpoints.
    fn reset(&mut self, cx: &mut Context<'_, Self>, with: PeerId, id: StreamId) {
        self.close(cx, with, id, Indication::Broken { stream: id });
        self.send_frame(cx, with, &Frame::Reset(id));
    }

    fn close(&mut self, cx: &mut Context<'_, Self>, with: PeerId, id: StreamId, indication: Indication) {
        if self.stream(with, id).is_some() {
            self.streams.remove(&id);
            cx.indicate(indication);
        }
    }

    /// Fails all streams to a node after a packet to it has exhausted its retransmissions.
    fn break_streams(&mut self, cx: &mut Context<'_, Self>, to: PeerId) {
        let lost: Vec<StreamId> =
            self.streams.iter().filter(|(_, stream)| stream.with == to).map(|(id, _)| *id).collect();
        for id in lost {
            self.close(cx, to, id, Indication::Broken { stream: id });
        }
        self.asked.retain(|_, of| *of != to);
    }

    fn wiring_report(&mut self, cx: &mut Context<'_, Self>) -> WiringReport {
        let ask = |overlay: &mut Overlay, cx: &mut Context<'_, Overlay>| {
            rumormill_core::Protocol::on_request(overlay, cx, overlay::Request::Explain);
        };
        let explained = cx.embed(|cx| ask(&mut self.overlay, cx)).into_iter().find_map(|indication| match indication {
            overlay::Indication::Explained { nodes, explanation } => Some((nodes, explanation)),
            _ => None,
        });
        let (nodes, Explanation { cost, links }) =
            explained.unwrap_or_else(|| (Vec::new(), Explanation { cost: 0.0, links: Vec::new() }));
        // Report `None` for a cost that includes the penalty for an unreachable node.
        let finite = |cost: f64| (cost < overlay::wiring::UNREACHABLE / 2.0).then_some(cost);
        let utility = |reason: Reason| LinkUtility {
            to: nodes[reason.to],
            direct: reason.direct,
            carries: reason.carries as u32,
            without: finite(reason.without),
            instead: reason.instead.and_then(|(node, cost)| Some((nodes[node], finite(cost)?))),
        };
        WiringReport { node: cx.me, cost: finite(cost), links: links.into_iter().map(utility).collect() }
    }
}

impl Stacks<Overlay> for Router {
    const DISK_PREFIX: &'static str = "";

    fn config(config: &overlay::Config) -> &overlay::Config {
        config
    }

    fn message(inner: overlay::Message) -> overlay::Message {
        inner
    }

    fn timer(inner: overlay::Timer) -> overlay::Timer {
        inner
    }
}

impl Launch for Router {
    /// Reads the overlay's parameters.
    fn config(parameters: &Parameters) -> Result<overlay::Config, ParameterError> {
        <Overlay as Launch>::config(parameters)
    }

    fn peer(config: &overlay::Config, seat: Seat) -> Self {
        Self { overlay: Overlay::peer(config, seat), streams: BTreeMap::new(), asked: BTreeMap::new() }
    }
}
