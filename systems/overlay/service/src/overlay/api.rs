//! A node over HTTP, for programs of this machine. Described in `openapi.json`.

use std::net::SocketAddr;

use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::{delete, get};
use axum::{Json, Router, middleware};
use rumormill_core::PeerId;
use rumormill_net::PeerKey;
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::{Contact, Known, Node, OverlayError};
use rumormill_service::problem::Problem;
use rumormill_service::{connections, middleware as guard};

/// The description of all that can be asked, which a test holds to what is served.
const OPENAPI: &str = include_str!("openapi.json");

type Reply<T> = Result<Json<T>, Problem>;

/// A node that other programs can use over HTTP, for as long as this lives.
pub struct Api {
    address: SocketAddr,
    task: JoinHandle<()>,
}

/// The node that is asked, and all that it knows: `GET /v1/overlay`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct About {
    /// Its process.
    pub pid: u32,
    /// What others need to join by it.
    pub contact: Contact,
    /// Connections that it carries at this moment, at either end.
    pub streams: usize,
    /// What other nodes' programs can connect to here.
    pub exposed: Vec<SocketAddr>,
    /// Ports that lead to other nodes.
    pub forwards: Vec<Forward>,
    /// The nodes of the overlay, itself too.
    pub nodes: Vec<Other>,
}

/// A node of the overlay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Other {
    /// Its name: the first digits of its key's hash.
    pub name: String,
    /// Where it can be reached, if that is known, and the key that it proves there.
    pub contact: Option<Contact>,
    /// How far it is from the node that is asked, one way in milliseconds; none when it does not answer.
    pub delay_ms: Option<f64>,
    /// Its links.
    pub links: Vec<Links>,
}

/// A link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Links {
    /// To whom it leads, by name.
    pub to: String,
    /// What it costs, as its owner says, in milliseconds.
    pub cost_ms: f64,
}

/// A port that leads to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Forward {
    /// Where programs of this machine connect to; port 0 for any.
    pub listen: SocketAddr,
    /// The other node: the beginning of its name or key, or its address.
    pub node: String,
    /// A port that it exposes.
    pub port: u16,
}

/// Why a node has its links: `GET /v1/explain/{node}`. All costs are for reaching all others, in milliseconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reasons {
    /// Which node.
    pub node: String,
    /// What it pays; none when it does not reach all.
    pub cost_ms: Option<f64>,
    /// Its links.
    pub links: Vec<Reason>,
}

/// What a link is worth.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reason {
    /// To whom it leads.
    pub to: String,
    /// What it costs itself.
    pub direct_ms: f64,
    /// For how many others it is the first hop.
    pub carries: u32,
    /// What the node would pay without it; none when it would not reach all.
    pub without_ms: Option<f64>,
    /// The best other link in its place, and what the node would pay then.
    pub instead: Option<Links>,
}

impl Api {
    /// Serves whoever connects to this listener.
    ///
    /// # Errors
    /// When the listener has no address.
    pub fn open(node: Node, listener: TcpListener) -> std::io::Result<Self> {
        let address = listener.local_addr()?;
        let task = tokio::spawn(connections::serve(listener, router(node), connections::USUAL));
        Ok(Self { address, task })
    }

    /// Where it speaks HTTP.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Api {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn router(node: Node) -> Router {
    Router::new()
        .route("/openapi.json", get(openapi))
        .route("/v1/overlay", get(overlay))
        .route("/v1/explain/{node}", get(explain))
        .route("/v1/forwards", get(forwards).post(forward))
        .route("/v1/forwards/{listen}", delete(unforward))
        .fallback(|| async {
            Problem::not_found("there is nothing at this address; GET /openapi.json lists what there is")
        })
        .method_not_allowed_fallback(|| async { Problem::method() })
        .layer(middleware::from_fn(guard::in_json))
        .layer(middleware::from_fn(guard::same_site))
        .with_state(node)
}

/// `GET /openapi.json`.
async fn openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], OPENAPI)
}

/// `GET /v1/overlay`.
async fn overlay(State(node): State<Node>) -> Reply<About> {
    let nodes = node.nodes().await?;
    Ok(Json(About {
        pid: std::process::id(),
        contact: node.contact(),
        streams: node.streams(),
        exposed: node.settings().expose.clone(),
        forwards: all_forwards(&node),
        nodes: nodes.iter().map(Other::from).collect(),
    }))
}

/// `GET /v1/explain/{node}`.
async fn explain(State(node): State<Node>, Path(name): Path<String>) -> Reply<Reasons> {
    let account = node.explain(find(&node, &name).await?).await?;
    let links = account.links.into_iter().map(|link| Reason {
        to: link.to.to_string(),
        direct_ms: link.direct,
        carries: link.carries,
        without_ms: link.without,
        instead: link.instead.map(|(to, cost_ms)| Links { to: to.to_string(), cost_ms }),
    });
    Ok(Json(Reasons { node: account.node.to_string(), cost_ms: account.cost, links: links.collect() }))
}

/// `GET /v1/forwards`.
async fn forwards(State(node): State<Node>) -> Json<Vec<Forward>> {
    Json(all_forwards(&node))
}

/// `POST /v1/forwards`.
async fn forward(State(node): State<Node>, wanted: Result<Json<Forward>, JsonRejection>) -> Reply<Forward> {
    let Json(wanted) = wanted.map_err(|error| Problem::bad("body", error.body_text()))?;
    let to = find(&node, &wanted.node).await?;
    if to == node.me() {
        return Err(Problem::bad("node", "that is this node itself"));
    }
    let made = node.forward(wanted.listen, to, wanted.port).await?;
    Ok(Json(Forward { listen: made.listen, node: to.to_string(), port: made.port }))
}

/// `DELETE /v1/forwards/{listen}`.
async fn unforward(State(node): State<Node>, Path(listen): Path<String>) -> Result<StatusCode, Problem> {
    let listen = listen.parse().map_err(|_| Problem::bad("listen", "write an address such as 127.0.0.1:8080"))?;
    node.unforward(listen)?;
    Ok(StatusCode::NO_CONTENT)
}

fn all_forwards(node: &Node) -> Vec<Forward> {
    let forward = |it: super::Forwarded| Forward { listen: it.listen, node: it.to.to_string(), port: it.port };
    node.forwards().into_iter().map(forward).collect()
}

/// The node that is called this: by the beginning of its name or key, or by its address.
async fn find(node: &Node, name: &str) -> Result<PeerId, Problem> {
    let nodes = node.nodes().await?;
    let is_called = |known: &&Known| {
        let is_key = |key: PeerKey| key.to_string().starts_with(name);
        let contact = known.contact.filter(|contact| is_key(contact.key) || contact.address.to_string() == name);
        contact.is_some() || known.neighbor.node.to_string().starts_with(name)
    };
    let mut found = nodes.iter().filter(is_called).map(|known| known.neighbor.node);
    match (found.next(), found.next()) {
        (Some(one), None) => Ok(one),
        (None, _) => Err(Problem::not_found(format!("no node is called {name}; `rumormill overlay nodes` lists them"))),
        (Some(_), Some(_)) => {
            Err(Problem::bad("node", format!("more than one node begins with {name}; write more of it")))
        }
    }
}

impl From<&Known> for Other {
    fn from(known: &Known) -> Self {
        let neighbor = &known.neighbor;
        let link = |&(to, micros): &(PeerId, u32)| Links { to: to.to_string(), cost_ms: f64::from(micros) / 1_000.0 };
        Self {
            name: neighbor.node.to_string(),
            contact: known.contact,
            delay_ms: neighbor.delay.map(|delay| delay.as_secs_f64() * 1_000.0),
            links: neighbor.links.iter().map(link).collect(),
        }
    }
}

impl From<OverlayError> for Problem {
    fn from(error: OverlayError) -> Self {
        let status = match &error {
            OverlayError::Listen { .. } => StatusCode::CONFLICT,
            OverlayError::NotForwarded(_) => StatusCode::NOT_FOUND,
            OverlayError::Late(_) => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_is_served_is_what_is_described() {
        rumormill_test_kit::is_described(include_str!("api.rs"), super::OPENAPI);
    }
}
