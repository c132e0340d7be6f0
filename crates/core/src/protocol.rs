//! The [`Protocol`] trait, which every runtime drives.

use std::fmt::Debug;

use crate::{Context, PeerId, Wire};

/// A deterministic, sans-I/O protocol running on one peer.
///
/// A runtime (the simulator, a real node or a test) owns the value and calls one handler at a time. The handler
/// requests effects through the [`Context`]. The same state, context and input must give the same state and the same
/// effects in the same order, so a protocol uses no clock, randomness or I/O except the context's. Report bad input
/// from a peer as an indication, never as an error or a panic.
pub trait Protocol: Sized {
    /// The configuration, shared by reference among all peers of a run and never stored per peer.
    type Config;
    /// The messages that peers exchange.
    type Message: Wire;
    /// A timer's payload. Timers fire once and cannot be cancelled; include an epoch to recognize stale ones.
    type Timer: Clone + Debug;
    /// A request from the layer above (Cachin, Guerraoui, Rodrigues, section 1.4).
    type Request: Debug;
    /// An indication to the layer above. It also appears in the trace.
    type Indication: Debug;

    /// Called when the peer starts, or restarts with its disk contents ([`Context::stored`]).
    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let _ = cx;
    }

    /// Called when a message arrives.
    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Self::Message);

    /// Called when a timer fires. Timers do not survive a restart.
    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Self::Timer) {
        let _ = (cx, timer);
    }

    /// Called with a request from the layer above, a user or an experiment. Optional if `Request` is [`Never`].
    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Self::Request) {
        let _ = (cx, request);
        const { assert!(size_of::<Option<Self::Request>>() == 0, "implement Protocol::on_request") }
    }

    /// Called when the link to a peer goes up or down. On a real peer this is a hint, not a guarantee. The simulator
    /// calls it only if links have [sessions](crate::plan::Fault::Sessions).
    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        let _ = (cx, peer, link);
    }

    /// The last handler called in a graceful shutdown; a crash skips it. Its writes become durable, but its messages
    /// may be lost and get no reply.
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        let _ = cx;
    }
}

/// A runtime's estimate of a link's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    /// Messages probably arrive.
    Up,
    /// Messages probably do not arrive.
    Down,
}

/// The uninhabited type, for protocols without messages, timers, requests or indications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub enum Never {}

impl Wire for Never {}
