//! Statecharts in different processes that talk to each other, and the networks that let others look.
//!
//! There are three networks, each with a key of its own: on the mesh charts send each other events, and on the two snoop
//! networks they tell whoever has the key what they do: in the trace, which event led from which state to which; in the spy,
//! everything that a state was asked. All of it is as Python's miros-rabbitmq has it, so that charts of both talk to each other.
//!
//! The networks go through a [`Broker`] such as RabbitMQ or through [several](Brokers), or over [`Links`] from program to program,
//! with nothing to install. [`Listener`] hears a network, [`Speaker`] says something on one, and [`NetworkedChart`] is a chart that is on all
//! of them. Brokers and other programs may come and go. What is encrypted with another key is refused once, and told.
//!
//! Beside each message of a chart travels a [`Stamp`]: who said it, when, and what led to it. [`Snoop`] looks at what charts tell.
//! Of this, [`Chronicle`] makes events of a trace, and [`Diagram`] a drawing. [`Lan`] finds brokers nearby, for whoever asks, in one
//! [way](Search) or another.
//!
//! Through a broker each message is encrypted for itself, as Python reads it. Over links, those that are said in quick succession travel
//! together and are encrypted once; either way they come in the order in which one speaker said them. A broker confirms what it has, and
//! is told again what it has not. Over links, whoever says something waits when others take it too slowly, and nothing is lost as long
//! as a link holds; nobody keeps anything for those who are away.
//!
//! **Bounds.** Messages that wait to be sent, and those that a broker has on their way to somebody: [`WAITING_MAX`]. Bytes of one:
//! [`BODY_MAX`]. Over links, a few hundred parcels of at most 64 messages are on their way; then whoever speaks waits.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod body;
mod broker;
mod brokers;
mod carrier;
mod chronicle;
mod diagram;
mod envelope;
pub mod exchange;
mod heard;
mod keys;
mod lan;
mod line;
mod links;
mod listener;
mod node;
mod parcel;
mod pickle;
mod portrait;
mod printer;
mod search;
mod snoop;
mod speaker;
mod stamp;

pub use body::{Said, fuzz};
pub use broker::{Broker, BrokerError, Network};
pub use brokers::Brokers;
pub use carrier::Carrier;
pub use chronicle::Chronicle;
pub use diagram::Diagram;
pub use keys::{KeyError, Keys};
pub use lan::{Lan, LanError, Other, This, own_address, this_address};
pub use line::{Colors, Line};
pub use links::Links;
pub use listener::{Heard, Listener};
pub use node::{NetworkedChart, Settings};
pub use parcel::fuzz_parcel;
pub use portrait::Portrait;
pub use rumormill_net::Contact;
pub use rumormill_net::lan::{NoMulticast, Presence};
pub use search::Search;
pub use snoop::{Snoop, Told};
pub use speaker::Speaker;
pub use stamp::{Cause, Stamp};

/// Messages that wait to be sent, or that a broker has on their way to one who listens, at most.
pub const WAITING_MAX: usize = 500;

/// Bytes of one message, at most.
pub const BODY_MAX: usize = 1 << 20;
