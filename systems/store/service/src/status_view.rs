//! The store's routes in the lab: each replica's progress as a front end reports it, and the controls of a replica.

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

/// The size limit of a response: 64 replicas with more than a hundred update streams each.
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

/// All replicas of a store.
#[derive(Debug, Serialize, Deserialize)]
struct Replicas {
    replicas: Vec<Replica>,
}

/// One replica. Of one that is not reached nothing else is known.
#[derive(Debug, Serialize, Deserialize)]
struct Replica {
    replica: u32,
    reached: bool,
    /// Is it a member, or a spare? None: nobody could be asked.
    #[serde(default)]
    member: Option<bool>,
    /// It takes no calls: no member, or without its state.
    #[serde(default)]
    fenced: bool,
    /// It takes no calls: it may have been evicted.
    #[serde(default)]
    out_of_touch: bool,
    /// It takes no calls for a moment.
    #[serde(default)]
    stopped: bool,
    /// How often the members have changed, as it knows.
    #[serde(default)]
    version: u64,
    /// How long after the question it answered, milliseconds.
    #[serde(default)]
    after_ms: Option<f64>,
    #[serde(default)]
    service: Option<Service>,
    /// Its timestamps.
    #[serde(default)]
    lines: Vec<ClockEntry>,
    /// Updates in its log.
    #[serde(default)]
    log: u64,
    /// Sessions in its call table.
    #[serde(default)]
    sessions: u64,
    /// Calls that wait.
    #[serde(default)]
    waiting: u64,
    #[serde(default)]
    gossip_sent: u64,
    #[serde(default)]
    gossip_received: u64,
    /// Updates executed and queries answered, since it started.
    #[serde(default)]
    executed: u64,
    #[serde(default)]
    queries: u64,
    /// Who orders forced updates, as it knows.
    #[serde(default)]
    primary: Option<u32>,
}

/// A vector-clock entry: how many updates of one stream a replica holds and has executed.
#[derive(Debug, Serialize, Deserialize)]
struct ClockEntry {
    /// Whose line it is; none: the forced updates.
    replica: Option<u32>,
    #[serde(default)]
    forced: bool,
    incarnation: u32,
    held: u64,
    executed: u64,
}

/// `GET /api/stores/{address}`: how far its replicas are.
async fn one(State(client): State<Arc<Client>>, Path(address): Path<String>) -> Result<Json<Value>, ApiError> {
    client
        .status(&address, call(Method::GET, "/v1/replicas".into(), String::new()), |replicas: Replicas| replicas)
        .await
}

/// What a replica shall be.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewService {
    service: Service,
}

/// `PUT /api/stores/{address}/replicas/{replica}/service`: has it answer calls, or not.
async fn switch(
    State(client): State<Arc<Client>>,
    Path((address, replica)): Path<(String, String)>,
    new: Result<Json<NewService>, JsonRejection>,
) -> Result<Json<Replica>, ApiError> {
    let body = json!({ "service": new?.0.service }).to_string();
    let path = format!("/v1/replicas/{}/service", number(&replica)?);
    client.call(&address, call(Method::PUT, path, body)).await.map(Json)
}

/// `POST /api/stores/{address}/replicas/{replica}/gossip`: has it tell the others the news now.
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
