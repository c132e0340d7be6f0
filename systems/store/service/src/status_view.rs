//! The lab's routes for monitoring and controlling a store's replicas through a front end.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use rumormill_store_protocol::Service;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use axum::Router;
use axum::http::Method;
use axum::routing::{get, post, put};
use rumormill_experiment::Problem;
use rumormill_lab_server::server::status::{ApiError, Call, Client};

/// Maximum response size: enough for 64 replicas with more than a hundred update streams each.
const BYTES_MAX: u64 = 1 << 20;

pub(crate) fn routes() -> Router<Arc<Client>> {
    Router::new()
        .route("/stores/{address}", get(one))
        .route("/stores/{address}/replicas/{replica}/service", put(switch))
        .route("/stores/{address}/replicas/{replica}/gossip", post(gossip))
}

fn call(method: Method, path: String, body: String) -> Call {
    Call { server: "front end of a store", bytes_max: BYTES_MAX, method, path, body }
}

#[derive(Debug, Serialize, Deserialize)]
struct Replicas {
    replicas: Vec<Replica>,
}

/// A replica's status. For an unreachable one, the progress fields are absent.
#[derive(Debug, Serialize, Deserialize)]
struct Replica {
    replica: u32,
    reached: bool,
    /// Whether the replica is a member rather than a spare. `None` if no replica was reached.
    #[serde(default)]
    member: Option<bool>,
    /// Whether the replica refuses calls because it is not a member or has no state.
    #[serde(default)]
    fenced: bool,
    /// Whether the replica refuses calls because its lease has expired.
    #[serde(default)]
    out_of_touch: bool,
    /// Whether the replica is paused at a barrier.
    #[serde(default)]
    stopped: bool,
    /// Number of membership changes that the replica has seen.
    #[serde(default)]
    version: u64,
    /// Its response time in milliseconds.
    #[serde(default)]
    after_ms: Option<f64>,
    #[serde(default)]
    service: Option<Service>,
    /// The replica's progress on each update stream.
    #[serde(default)]
    lines: Vec<ClockEntry>,
    /// Updates in its log.
    #[serde(default)]
    log: u64,
    /// Sessions in its call table.
    #[serde(default)]
    sessions: u64,
    /// Number of pending calls.
    #[serde(default)]
    waiting: u64,
    #[serde(default)]
    gossip_sent: u64,
    #[serde(default)]
    gossip_received: u64,
    /// Number of updates executed since the replica started.
    #[serde(default)]
    executed: u64,
    #[serde(default)]
    queries: u64,
    /// The primary, as known to this replica.
    #[serde(default)]
    primary: Option<u32>,
}

/// A vector-clock entry: how many updates of one stream a replica holds and has executed.
#[derive(Debug, Serialize, Deserialize)]
struct ClockEntry {
    /// The replica that originated the stream, or `None` for the forced updates.
    replica: Option<u32>,
    #[serde(default)]
    forced: bool,
    incarnation: u32,
    held: u64,
    executed: u64,
}

/// `GET /api/stores/{address}`: returns the status of the store's replicas.
async fn one(State(client): State<Arc<Client>>, Path(address): Path<String>) -> Result<Json<Value>, ApiError> {
    client
        .status(&address, call(Method::GET, "/v1/replicas".into(), String::new()), |replicas: Replicas| replicas)
        .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewService {
    service: Service,
}

/// `PUT /api/stores/{address}/replicas/{replica}/service`: sets whether a replica serves calls.
async fn switch(
    State(client): State<Arc<Client>>,
    Path((address, replica)): Path<(String, String)>,
    new: Result<Json<NewService>, JsonRejection>,
) -> Result<Json<Replica>, ApiError> {
    let body = json!({ "service": new?.0.service }).to_string();
    let path = format!("/v1/replicas/{}/service", number(&replica)?);
    client.call(&address, call(Method::PUT, path, body)).await.map(Json)
}

/// `POST /api/stores/{address}/replicas/{replica}/gossip`: makes a replica gossip at once.
async fn gossip(
    State(client): State<Arc<Client>>,
    Path((address, replica)): Path<(String, String)>,
) -> Result<Json<Replica>, ApiError> {
    let path = format!("/v1/replicas/{}/gossip", number(&replica)?);
    client.call(&address, call(Method::POST, path, String::new())).await.map(Json)
}

fn number(replica: &str) -> Result<u32, ApiError> {
    let wrong = || Problem::field("replica", format!("\"{replica}\" is not a replica number; they start at 1"));
    Ok(replica.parse().map_err(|_| wrong())?)
}
