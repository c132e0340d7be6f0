//! The ring: this node, all nodes, and who has a key.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use rumormill_dht_protocol::dht::{self, HELD_MAX, Value};
use rumormill_dht_protocol::ring::{Id, IdError};
use serde::{Deserialize, Serialize};

use super::Served;
use crate::ring::{Contact, Place, key_of};
use rumormill_service::problem::Problem;

type Reply<T> = Result<Json<T>, Problem>;

/// An identifier as its 64 hexadecimal digits.
pub(super) mod digits {
    use rumormill_dht_protocol::ring::Id;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(id: &Id, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Id, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// A node of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its place on the circle.
    #[serde(with = "digits")]
    pub id: Id,
    /// Where it can be reached, if that is known, and the key that it proves there.
    pub contact: Option<Contact>,
}

/// The node that is asked: `GET /v1/ring`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    /// Its process.
    pub pid: u32,
    /// Its place on the circle.
    #[serde(with = "digits")]
    pub id: Id,
    /// What others need to join by it.
    pub contact: Contact,
    /// Where it speaks HTTP.
    pub http: SocketAddr,
    /// Is it a member of a ring?
    pub is_member: bool,
    /// Who is before it; none when it is alone.
    pub predecessor: Option<Member>,
    /// Those after it, the nearest first.
    pub successors: Vec<Member>,
    /// Does its ring let in only who was invited?
    pub is_closed: bool,
    /// So many nodes hold each key.
    pub copies: usize,
    /// Keys that it holds, also deleted ones that it remembers.
    pub keys: usize,
    /// Bytes of all values that it holds.
    pub bytes: u64,
    /// Calls that it sees to at the moment.
    pub calls: usize,
}

/// All nodes of the ring: `GET /v1/peers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peers {
    /// In the order of the circle, from the one that was asked on.
    pub peers: Vec<Member>,
}

/// Who has a key: `GET /v1/lookup/{key}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owners {
    /// The key's place on the circle.
    #[serde(with = "digits")]
    pub key: Id,
    /// Its owner, and the nodes after it that keep copies.
    pub owners: Vec<Member>,
}

/// What the node that is asked holds: `GET /v1/held`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The keys, at most 256 of them.
    pub held: Vec<HeldKey>,
    /// Where to go on, with `?after=`; none when these were the last ones.
    pub next: Option<String>,
}

/// What a node holds of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldKey {
    /// The key's place on the circle.
    #[serde(with = "digits")]
    pub key: Id,
    /// Its values: short ones as text, of long ones the hash.
    pub values: Vec<String>,
    /// The length of a block that has this hash: a piece of a long value.
    pub block: Option<usize>,
}

/// Where to begin.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct After {
    after: Option<String>,
}

impl From<Place> for Member {
    fn from(place: Place) -> Self {
        Self { id: place.id, contact: place.contact }
    }
}

/// `GET /v1/ring`.
pub(super) async fn ring(State(Served { node, http }): State<Served>) -> Reply<About> {
    let status = node.status().await?;
    let mut next = node.places(&status.successors).await?.into_iter().map(Member::from);
    let mut before = node.places(status.predecessor.as_slice()).await?.into_iter().map(Member::from);
    Ok(Json(About {
        pid: std::process::id(),
        id: status.node.id(),
        contact: node.contact(),
        http,
        is_member: status.is_member,
        predecessor: before.next(),
        successors: next.by_ref().collect(),
        is_closed: node.is_closed(),
        copies: node.copies(),
        keys: status.keys,
        bytes: status.bytes,
        calls: status.calls,
    }))
}

/// `GET /v1/peers`.
pub(super) async fn peers(State(Served { node, .. }): State<Served>) -> Reply<Peers> {
    let peers = node.peers().await?.into_iter().map(Member::from).collect();
    Ok(Json(Peers { peers }))
}

/// `GET /v1/lookup/{key}`.
pub(super) async fn lookup(State(Served { node, .. }): State<Served>, Path(key): Path<String>) -> Reply<Owners> {
    let key = key_of(&key);
    let owners = node.lookup(key).await?.into_iter().take(node.copies()).map(Member::from).collect();
    Ok(Json(Owners { key, owners }))
}

/// `GET /v1/held`.
pub(super) async fn held(
    State(Served { node, .. }): State<Served>,
    after: Result<Address<After>, QueryRejection>,
) -> Reply<Held> {
    let Address(After { after }) = after.map_err(|error| Problem::address(&error))?;
    let after = after.map(|after| after.parse()).transpose();
    let held = node.held(after.map_err(|error: IdError| Problem::bad("after", error.to_string()))?).await?;
    let next = held.last().filter(|_| held.len() == HELD_MAX).map(|last| last.key.to_string());
    let text = |value: &Value| match value {
        Value::Bytes(bytes) => bytes.to_string(),
        Value::Content { root, .. } => root.to_string(),
    };
    let key =
        |held: dht::Held| HeldKey { key: held.key, values: held.values.iter().map(text).collect(), block: held.block };
    Ok(Json(Held { held: held.into_iter().map(key).collect(), next }))
}
