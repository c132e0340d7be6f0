//! A hash table of real nodes: each takes values and gives them back, wherever on the ring they are kept.
//!
//! [`Node`] is one of them, in a program of yours; [`Api`] lets other programs on this machine use it over HTTP. What a
//! node does is [`Depot`](rumormill_dht_protocol::Depot)'s; here are its folder, its links, and the calls that wait for answers.
//!
//! ```no_run
//! # use crate::ring::{Node, RingError, Settings, key_of};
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
//! Links are encrypted, and each node proves the key that its place on the ring follows from, so that none can pass for
//! another. Whoever reaches a node may join, read and write, unless the ring is closed or goes by a list: see [`Access`].

mod access;
mod api;
mod calls;
mod content;
mod error;
pub mod lan;
mod node;
mod revoked;
mod settings;
mod sharing;

pub use access::{Access, Invitation, InvitationError};
pub use api::{
    About, AllShared, Api, HASH, Held, HeldKey, Invited, KIND, Member, Owners, Peers, Sharing, Unwanted, Wanted,
    Written,
};
pub use content::{Reading, Stored, Writing};
pub use error::RingError;
pub use node::{Node, PEERS_MAX, Place};
pub use rumormill_dht_protocol::dht::{Content, Status, Value};
pub use rumormill_dht_protocol::ring::Id;
pub use rumormill_net::{Contact, ContactError};
pub use settings::Settings;
pub use sharing::Shared;

/// The place of a key on the ring: 64 hexadecimal digits are one, and any other text has that of its hash.
#[must_use]
pub fn key_of(text: &str) -> Id {
    text.parse().unwrap_or_else(|_| Id::of(text.as_bytes()))
}
