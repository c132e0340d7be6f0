//! A community database modeled on Dispersy, the engine of the Tribler network.
//!
//! Members sign [`Record`]s of declared [`MessageType`]s, find each other by a random walk, and reconcile their
//! [`Database`]s. Whether a record is permitted depends only on the records before it in global time, so all members
//! make the same decisions, whatever the order of arrival. Write an [`Application`], and run it as a [`CommunityPeer`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod application;
mod community;
mod config;
mod database;
mod member;
mod message;
mod policy;
pub mod record;
pub mod sync;
mod timeline;
pub mod walker;
pub mod workload;

pub use application::{Application, CommunityPeer};
pub use community::{Community, Dropped, Event, PublishError};
pub use config::{Config, InjectedBug, Master, SyncMethod};
pub use database::Database;
pub use member::{CommunityId, MemberKey};
pub use message::{Introduction, Message, Missing, Summary};
pub use policy::{Authentication, Destination, Distribution, MessageType, Permission, Resolution};
pub use record::{Body, Record};

/// The local member of a community, through which an [`Application`] acts.
pub struct Member<'a, 'cx> {
    /// The community's state.
    pub community: &'a mut Community,
    /// The context of the current callback. Prefix the application's disk keys with `app/`.
    pub cx: &'a mut rumormill_core::Context<'cx, Community>,
}

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(workload::Communities);
