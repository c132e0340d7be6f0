//! Real peers: identity, encrypted links, address book, durable disk, and the supervisor of many processes.
//!
//! A [`Supervisor`] starts operating system processes that each run one or more peers of a protocol ([`peer_main`]).
//! The peers discover each other through a [`tracker`] and communicate over QUIC, each authenticated by an Ed25519 key;
//! a peer's id is the hash of that key. The supervisor executes the run's [plan](rumormill_core::plan): it kills,
//! suspends and restarts processes, and each peer's link layer injects loss, delay and partitions. Each process sends
//! its trace and progress over one loopback connection.
//!
//! A [`Node`] is a standalone peer for long-running services, without a supervisor or a tracker. It is monomorphized
//! for its protocol, whereas the runtime of [`peer_main`] is compiled once. A
//! [`DatagramNode`](node::datagram::DatagramNode) is its counterpart for plain UDP.
//!
//! There are two differences from the simulator. [`plan::Disk`] is not emulated: writes have the real disk's latency,
//! and a killed process loses the writes that were not durable. And because a link is a stream, its messages are
//! reordered only where the plan specifies it.
//!
//! [`plan::Disk`]: rumormill_core::plan::Disk
//!
//! Peers on one machine use packets ten times the usual size, which cost hardly more than small ones. Nodes on one
//! thread exchange messages without encoding them (`loopback.rs`). Commits run on a separate thread, unless the disk is
//! fast and few peers share the thread.
//!
//! `cluster/` starts an agent on each host through `ssh` or `srun`, and gives a channel with heartbeats to each. The
//! same supervisor then starts its processes through the agents. Each agent has a tracker for its own peers, whose
//! records the supervisor relays.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admission;
pub mod assignment;
pub mod book;
pub mod capability;
mod clock;
pub mod cluster;
mod contact;
mod control;
mod deadline_queue;
mod disk;
mod emitter;
pub mod frame;
mod identity;
mod injector;
pub mod lan;
mod link;
mod loopback;
pub mod members;
pub mod node;
mod peer;
mod process;
mod queue;
pub mod record;
pub mod supervisor;
mod timer;
mod tls;
pub mod tracker;
mod usage;

pub use admission::AdmissionPolicy;
pub use assignment::{Assignment, AssignmentError};
pub use capability::{CapabilityChain, CapabilityError, Granted, Invitation, Right};
pub use contact::{Contact, ContactError};
pub use frame::fuzz_frame;
pub use identity::{Identity, IdentityError, KEY_FILE, KeyError, PeerKey};
pub use link::refusal::Refusal;
pub use loopback::Loopback;
pub use node::{
    Call, DiskReader, Indications, Member, Node, NodeError, NodeHandle, NodeSettings, NodeStatus, OfflineDisk,
    RequestError, Stopped,
};
pub use process::{PeerError, peer_main};
pub use record::{PeerRecord, RecordError};
pub use supervisor::{LaunchConfig, Messages, NetReport, Remote, StartError, Supervisor, TargetReport};
pub use usage::{Usage, usage};
