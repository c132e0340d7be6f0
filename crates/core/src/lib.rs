//! The core of Rumormill: the protocol interface, with its inputs and effects.
//!
//! A distributed system is a set of state machines that exchange messages. Each machine is a [`Protocol`]: a plain
//! value with handlers for messages, timers and requests. A handler performs no I/O; it requests effects through its
//! [`Context`]. The runtime that owns the value applies them: the simulator, a real node, a checker or a test
//! ([`testing`]).
//!
//! This crate uses no I/O, clock, thread or unseeded randomness. The guide "Your first protocol"
//! (`docs/test/first-protocol.md`, also the front page of the `rumormill` crate) builds a protocol in sixty lines.
#![cfg_attr(test, allow(clippy::unwrap_used))]

#[doc(hidden)]
pub mod assertions;
pub mod behaviour;
mod bytes;
mod byzantine;
pub mod channels;
pub mod chart;
mod composition;
mod context;
pub mod coverage;
pub mod dynamic;
mod effects;
pub mod escape;
mod evidence;
pub mod explanation;
pub mod facts;
mod id;
#[doc(hidden)]
pub mod key;
mod launch;
mod measure;
pub mod membership;
mod outcome;
pub mod parameters;
pub mod plan;
pub mod property;
mod protocol;
pub mod rng;
pub mod roles;
#[doc(hidden)]
pub mod secrets;
pub mod testing;
pub mod time;
mod topology;
pub mod trace;
pub mod view;
pub mod wire;
pub mod wrapping;

pub use bytes::Bytes;
pub use byzantine::{Byzantine, Tamper};
pub use composition::Stacks;
pub use context::{Activation, Clock, Context, SET_ASIDE};
pub use effects::{Effects, Host, Observation, Signature};
pub use id::PeerId;
pub use launch::{Announced, Announcement, Init, Launch, MAX_PEERS, ParameterError, Parameters, Seat, Value};
pub use outcome::Outcome;
pub use protocol::{Link, Never, Protocol};
pub use rng::Rng;
pub use std::time::Duration;
pub use time::Instant;
pub use topology::Topology;
pub use wire::{Measure, Wire, WireError, variant_name};
