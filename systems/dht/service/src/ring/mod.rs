//! A distributed hash table of real nodes: any node accepts and returns any value, wherever on the ring it is stored.
//!
//! [`Node`] runs a node in your program, and [`Api`] serves it to other programs over HTTP. The protocol is implemented
//! by [`rumormill_dht_protocol`]; this module adds the node's folder, its network links and its requests in flight.
//!
//! ```no_run
//! # use rumormill_dht_service::ring::{Node, RingError, Settings, key_of};
//! # async fn example() -> Result<(), RingError> {
//! let first = Node::start(Settings::new("one", ([127, 0, 0, 1], 7300).into())).await?;
//! let mut settings = Settings::new("two", ([127, 0, 0, 1], 7301).into());
//! settings.join.push(first.contact());
//! let second = Node::start(settings).await?;
//! first.put(key_of("colour"), "blue".into()).await?;
//! println!("{:?}", second.get(key_of("colour")).await?);
//! second.leave().await?;
//! # Ok(())
//! # }
//! ```
//!
//! Links are encrypted, and each node authenticates with the key from which its ring identifier is derived, so no node
//! can impersonate another. On loopback any peer may join, read and write. Beyond it, a new ring admits only invited
//! nodes: see [`Access`].

mod access;
mod api;
mod calls;
mod content;
mod error;
mod gc;
#[cfg(feature = "jobs")]
pub(crate) mod jobs;
pub mod lan;
mod node;
mod quota;
mod refusals;
mod restore;
mod revocation;
mod rpc;
mod settings;
mod sharing;
mod uploads;

pub use access::{Access, Invitation, InvitationError};
pub use api::{
    About, AllShared, Api, HASH, Held, HeldKey, InvitationRequest, Invited, KIND, Member, Owners, Peers, Revocation,
    Sharing, Written,
};
pub(crate) use api::{BATCH_BLOCKS, Left, Room, VALUES, frames, write_frame};
pub use content::{Reading, Stored, Writing};
pub use error::RingError;
pub use gc::Collected;
pub(crate) use node::KNOWN;
pub use node::{Node, PEERS_MAX, Place};
pub(crate) use restore::{BACKUP_KIND, restore};
pub use rumormill_dht_protocol::dht::{Content, Status, Value};
pub use rumormill_dht_protocol::ring::Id;
pub use rumormill_net::{Contact, ContactError};
pub use settings::Settings;
pub use sharing::Shared;
pub use uploads::Upload;

/// Returns the identifier for a key: `text` itself if it is 64 hexadecimal digits, and otherwise its hash.
#[must_use]
pub fn key_of(text: &str) -> Id {
    text.parse().unwrap_or_else(|_| Id::of(text.as_bytes()))
}
