//! HTTP handlers for the node's status, the ring's members, and key lookups.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use rumormill_dht_protocol::dht::{self, HELD_MAX, Value};
use rumormill_dht_protocol::ring::{Id, IdError};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ApiState;
use super::errors::{BadHash, Unavailable};
use super::keys::KEY_PARAMETER;
use crate::ring::{Contact, Place, key_of};
use rumormill_service::problem::Problem;

type Reply<T> = Result<Json<T>, Problem>;

/// Serializes an identifier as 64 hexadecimal digits.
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Member {
    /// Its identifier on the ring.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub id: Id,
    /// `KEY@HOST:PORT`: its public key and the address at which other nodes reach it, if known.
    #[schema(value_type = Option<String>)]
    pub contact: Option<Contact>,
}

/// The status of the node that responds: `GET /v1/ring`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct About {
    /// Its process id.
    pub pid: u32,
    /// Its identifier on the ring.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub id: Id,
    /// `KEY@HOST:PORT`: its public key and the address at which other nodes reach it.
    #[schema(value_type = String)]
    pub contact: Contact,
    /// Its HTTP address.
    #[schema(value_type = String)]
    pub http: SocketAddr,
    /// Whether it has joined a ring.
    pub is_member: bool,
    /// Its predecessor; none if it is alone.
    pub predecessor: Option<Member>,
    /// Its successor list, nearest first.
    pub successors: Vec<Member>,
    /// Whether its ring admits only invited nodes.
    pub is_closed: bool,
    /// Replication factor: the number of nodes that store each key.
    #[doc(alias = "replication_factor")]
    pub copies: usize,
    /// The number of keys that it stores, tombstones included.
    pub keys: usize,
    /// The total size of its values.
    pub bytes: u64,
    /// The number of calls in flight.
    pub calls: usize,
}

/// All nodes of the ring: `GET /v1/peers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Peers {
    /// In ring order, starting with the node that responds.
    pub peers: Vec<Member>,
}

/// The preference list of a key: `GET /v1/lookup/{key}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Owners {
    /// The key's identifier on the ring.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub key: Id,
    /// Its owner, then the successors that store replicas.
    pub owners: Vec<Member>,
}

/// A page of the node's own storage: `GET /v1/held`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Held {
    /// At most 256 keys.
    #[schema(max_items = 256)]
    pub held: Vec<HeldKey>,
    /// The `after` parameter of the next page; none after the last page.
    pub next: Option<String>,
}

/// The values that a node stores under a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HeldKey {
    /// The key's identifier on the ring.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub key: Id,
    /// Its values: short ones as text, long ones as their hash.
    pub values: Vec<String>,
    /// The length of the block of a long value that has this hash, if there is one.
    pub block: Option<usize>,
}

/// Selects a page of keys.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(super) struct After {
    /// Start after this key.
    #[param(pattern = "^[0-9a-f]{64}$")]
    after: Option<String>,
}

impl From<Place> for Member {
    fn from(place: Place) -> Self {
        Self { id: place.id, contact: place.contact }
    }
}

/// Get this node's status and neighbors.
#[utoipa::path(
    get, path = "/v1/ring", tag = "ring",
    responses((status = 200, description = "The node.", body = About), Unavailable),
)]
pub(super) async fn ring(State(ApiState { node, http }): State<ApiState>) -> Reply<About> {
    let status = node.status().await?;
    let mut next = node.resolve_contacts(&status.successors).await?.into_iter().map(Member::from);
    let mut before = node.resolve_contacts(status.predecessor.as_slice()).await?.into_iter().map(Member::from);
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

/// List all nodes of the ring.
#[utoipa::path(
    get, path = "/v1/peers", tag = "ring",
    responses((status = 200, description = "The nodes.", body = Peers), Unavailable),
)]
pub(super) async fn peers(State(ApiState { node, .. }): State<ApiState>) -> Reply<Peers> {
    let peers = node.peers().await?.into_iter().map(Member::from).collect();
    Ok(Json(Peers { peers }))
}

/// Find the nodes that store a key.
#[utoipa::path(
    get, path = "/v1/lookup/{key}", tag = "ring", params(("key" = String, Path, description = KEY_PARAMETER)),
    responses((status = 200, description = "The preference list.", body = Owners), Unavailable),
)]
pub(super) async fn lookup(State(ApiState { node, .. }): State<ApiState>, Path(key): Path<String>) -> Reply<Owners> {
    let key = key_of(&key);
    let owners = node.lookup(key).await?.into_iter().take(node.copies()).map(Member::from).collect();
    Ok(Json(Owners { key, owners }))
}

/// List the keys that this node stores.
#[utoipa::path(
    get, path = "/v1/held", tag = "ring", params(After),
    responses((status = 200, description = "A page of keys.", body = Held), BadHash, Unavailable),
)]
pub(super) async fn held(
    State(ApiState { node, .. }): State<ApiState>,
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
