//! Statecharts that exchange events across processes, and the snoop networks for observing them.
//!
//! There are three networks, each with its own key. Charts send each other events on the mesh, and publish their
//! activity on two snoop networks: the trace network carries each transition with its event, and the spy network every
//! state handler call. The wire format matches Python's miros-rabbitmq, so Rust and Python charts interoperate.
//!
//! The [`Transport`] is a [`Broker`] such as RabbitMQ, [several brokers](Brokers), or direct [`Links`] between
//! programs, which need no installation. Start with [`NetworkedChart`], a chart that is on all three networks.
//! [`Listener`] subscribes to a network and [`Publisher`] publishes on one. Brokers and other programs may disconnect
//! and reconnect. A message encrypted with another key is rejected once and reported.
//!
//! Each message of a chart carries a [`Stamp`] with its sender, time and cause. [`Snoop`] receives the charts'
//! activity; [`TraceAdapter`] converts it to trace events, and [`Diagram`] to a sequence diagram. On request, [`Lan`]
//! discovers nearby brokers by one of several [methods](Search).
//!
//! Through a broker, each message is encrypted separately, as Python expects. Over links, messages published in quick
//! succession are batched and encrypted once. Either way, one publisher's messages arrive in order. Messages that a
//! broker has not confirmed are published again. Over links, slow subscribers apply backpressure to the publisher and
//! no message is lost while a link stays up; nothing is stored for disconnected peers.
//!
//! **Bounds.** Messages queued for sending, and messages in flight from a broker to a listener: [`WAITING_MAX`]. Bytes
//! per message: [`BODY_MAX`]. Over links, a publisher waits once a few hundred batches of at most 64 messages are in
//! flight.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod batch;
mod broker;
mod brokers;
mod causal_metadata;
mod dedup;
mod descriptor;
mod diagram;
mod discovery;
mod envelope;
pub mod exchange;
mod keys;
mod lan;
mod line;
mod links;
mod listener;
mod message;
mod node;
mod pickle;
mod printer;
mod publisher;
mod session;
mod snoop;
mod trace_adapter;
mod transport;

pub use batch::fuzz_batch;
pub use broker::{Broker, BrokerError, Network};
pub use brokers::Brokers;
pub use causal_metadata::{Cause, Stamp};
pub use descriptor::ChartDescriptor;
pub use diagram::Diagram;
pub use discovery::Search;
pub use keys::{KeyError, Keys};
pub use lan::{Lan, LanError, Other, This, own_address, this_address};
pub use line::{Colors, Line};
pub use links::Links;
pub use listener::{Listener, ListenerEvent};
pub use message::{Message, fuzz};
pub use node::{NetworkedChart, Settings};
pub use publisher::Publisher;
pub use rumormill_net::Contact;
pub use rumormill_net::lan::{NoMulticast, Presence};
pub use snoop::{Snoop, SnoopEvent};
pub use trace_adapter::TraceAdapter;
pub use transport::Transport;

/// Maximum number of messages queued for sending, or in flight from a broker to a listener.
pub const WAITING_MAX: usize = 500;

/// Maximum size of a message, in bytes.
pub const BODY_MAX: usize = 1 << 20;
