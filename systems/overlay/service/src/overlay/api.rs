//! A node's HTTP API, for programs on the same machine. `GET /openapi.json` describes it.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use rumormill_cli::token::is_exposed;
use rumormill_core::PeerId;
use rumormill_net::PeerKey;
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::{Contact, Forwarded, Known, Node, OverlayError};
use rumormill_service::auth::{self, AccessToken};
use rumormill_service::problem::Problem;
use rumormill_service::{http, openapi};

type Reply<T> = Result<Json<T>, Problem>;

/// A node's HTTP server, which stops when this is dropped.
pub struct Api(http::Server);

/// The status of the node that responds, and its view of the overlay: `GET /v1/overlay`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct About {
    /// Its process id.
    pub pid: u32,
    /// `KEY@HOST:PORT`: its public key and the address at which other nodes reach it.
    #[schema(value_type = String)]
    pub contact: Contact,
    /// The number of open streams that start or end here.
    pub streams: usize,
    /// Local addresses that programs on other nodes may connect to.
    #[schema(value_type = Vec<String>)]
    pub exposed: Vec<SocketAddr>,
    /// Its forwarded ports.
    pub forwards: Vec<Forward>,
    /// All nodes of the overlay, including this one.
    pub nodes: Vec<NodeInfo>,
}

/// A node of the overlay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeInfo {
    /// Its name: the first digits of its key's hash.
    pub name: String,
    /// `KEY@HOST:PORT`: its public key and the address at which other nodes reach it, if known.
    #[schema(value_type = Option<String>)]
    pub contact: Option<Contact>,
    /// One-way delay from the responding node, in milliseconds; none if it does not respond.
    pub delay_ms: Option<f64>,
    /// Its links.
    pub links: Vec<Link>,
}

/// A link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Link {
    /// The name of the node that it leads to.
    pub to: String,
    /// Its cost in milliseconds, as its owner reports it.
    pub cost_ms: f64,
}

/// A local port that is forwarded to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Forward {
    /// The local address that programs connect to; port 0 picks a free port.
    #[schema(value_type = String)]
    pub listen: SocketAddr,
    /// The other node: a prefix of its name or key, or its address.
    pub node: String,
    /// A port that the other node exposes.
    pub port: u16,
    /// Whether anyone who reaches `listen` may connect, which an address beyond loopback requires.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
}

/// Why a node chose its links: `GET /v1/explain/{node}`. Costs are for reaching all other nodes, in milliseconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Reasons {
    /// The node's name.
    pub node: String,
    /// Its cost; none if it does not reach every node.
    pub cost_ms: Option<f64>,
    /// Its links.
    pub links: Vec<Reason>,
}

/// The utility of a link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Reason {
    /// The name of the node that it leads to.
    pub to: String,
    /// The cost of the link itself.
    pub direct_ms: f64,
    /// The number of nodes for which it is the first hop.
    pub carries: u32,
    /// The node's cost without this link; none if it would not reach every node.
    pub without_ms: Option<f64>,
    /// The best replacement for this link, and the node's cost with it.
    pub instead: Option<Link>,
}

impl Api {
    /// Serves the API on `listener`. If the node's folder has a `token` file, clients must send that token.
    ///
    /// # Errors
    /// When the listener has no address, or the token cannot be read.
    pub fn open(node: Node, listener: TcpListener) -> std::io::Result<Self> {
        let token = AccessToken::load(&node.settings().folder)?;
        http::Server::spawn(listener, |_| auth::require(http::router(routes(), node, None), token)).map(Self)
    }

    /// Returns the server's address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.0.address()
    }
}

fn routes() -> OpenApiRouter<Node> {
    let description = "A node of a selfish overlay: its view of the topology, why each node chose its links, and local \
        ports that are forwarded to other nodes.";
    let tags = [("overlay", "The nodes, and why they chose their links."), ("forwards", "Port forwarding.")];
    openapi::api("Rumormill overlay", description, &tags)
        .routes(routes!(overlay))
        .routes(routes!(explain))
        .routes(routes!(forwards, forward))
        .routes(routes!(unforward))
}

/// Get this node's status and its view of the overlay.
#[utoipa::path(
    get, path = "/v1/overlay", tag = "overlay",
    responses((status = 200, description = "The overlay.", body = About), Stopped),
)]
async fn overlay(State(node): State<Node>) -> Reply<About> {
    let nodes = node.nodes().await?;
    Ok(Json(About {
        pid: std::process::id(),
        contact: node.contact(),
        streams: node.streams(),
        exposed: node.settings().expose.clone(),
        forwards: all_forwards(&node),
        nodes: nodes.iter().map(NodeInfo::from).collect(),
    }))
}

/// Ask a node why it chose its links.
#[utoipa::path(
    get, path = "/v1/explain/{node}", tag = "overlay",
    params(("node" = String, Path, description = "A prefix of its name or key, or its address.")),
    responses((status = 200, description = "The utility of each of its links.", body = Reasons), BadNode, TimedOut),
)]
async fn explain(State(node): State<Node>, Path(name): Path<String>) -> Reply<Reasons> {
    let account = node.explain(find(&node, &name).await?).await?;
    let links = account.links.into_iter().map(|link| Reason {
        to: link.to.to_string(),
        direct_ms: link.direct,
        carries: link.carries,
        without_ms: link.without,
        instead: link.instead.map(|(to, cost_ms)| Link { to: to.to_string(), cost_ms }),
    });
    Ok(Json(Reasons { node: account.node.to_string(), cost_ms: account.cost, links: links.collect() }))
}

/// List the forwarded ports.
#[utoipa::path(
    get, path = "/v1/forwards", tag = "forwards",
    responses((status = 200, description = "The ports.", body = Vec<Forward>)),
)]
async fn forwards(State(node): State<Node>) -> Json<Vec<Forward>> {
    Json(all_forwards(&node))
}

/// Forward a local port to another node.
#[utoipa::path(
    post, path = "/v1/forwards", tag = "forwards", request_body = Forward,
    responses((status = 200, description = "The port is open.", body = Forward), BadNode, PortInUse),
)]
async fn forward(State(node): State<Node>, wanted: Result<Json<Forward>, JsonRejection>) -> Reply<Forward> {
    let Json(wanted) = wanted.map_err(|error| Problem::bad("body", error.body_text()))?;
    let Forward { listen, port, open, .. } = wanted;
    if is_exposed(listen) && !open {
        let why = format!(
            "anyone who reaches {listen} could connect to port {port} of that node; allow it with --open (the field \
             `open`), or listen on loopback"
        );
        return Err(Problem::bad("listen", why));
    }
    let to = find(&node, &wanted.node).await?;
    if to == node.me() {
        return Err(Problem::bad("node", "the destination is this node"));
    }
    Ok(Json(node.forward(listen, to, port).await?.into()))
}

/// Close a forwarded port and its connections.
#[utoipa::path(
    delete, path = "/v1/forwards/{listen}", tag = "forwards",
    params(("listen" = String, Path, description = "The local address, such as 127.0.0.1:8080.")),
    responses((status = 204, description = "The port is closed."), BadPort),
)]
async fn unforward(State(node): State<Node>, Path(listen): Path<String>) -> Result<StatusCode, Problem> {
    let listen = listen.parse().map_err(|_| Problem::bad("listen", "write an address such as 127.0.0.1:8080"))?;
    node.unforward(listen)?;
    Ok(StatusCode::NO_CONTENT)
}

fn all_forwards(node: &Node) -> Vec<Forward> {
    node.forwards().into_iter().map(Forward::from).collect()
}

impl From<Forwarded> for Forward {
    fn from(Forwarded { listen, to, port }: Forwarded) -> Self {
        Self { listen, node: to.to_string(), port, open: is_exposed(listen) }
    }
}

/// Finds a node by a prefix of its name or key, or by its address.
async fn find(node: &Node, name: &str) -> Result<PeerId, Problem> {
    if name == node.contact().key.to_string() {
        return Ok(node.me());
    }
    let nodes = node.nodes().await?;
    let is_called = |known: &&Known| {
        let is_key = |key: PeerKey| key.to_string().starts_with(name);
        let contact = known.contact.filter(|contact| is_key(contact.key) || contact.address.to_string() == name);
        contact.is_some() || known.neighbor.node.to_string().starts_with(name)
    };
    let mut found = nodes.iter().filter(is_called).map(|known| known.neighbor.node);
    match (found.next(), found.next()) {
        (Some(one), None) => Ok(one),
        (None, _) => Err(Problem::not_found(format!("unknown node {name}; `rumormill overlay nodes` lists them"))),
        (Some(_), Some(_)) => Err(Problem::bad("node", format!("several nodes match {name}; use a longer prefix"))),
    }
}

impl From<&Known> for NodeInfo {
    fn from(known: &Known) -> Self {
        let neighbor = &known.neighbor;
        let link = |&(to, micros): &(PeerId, u32)| Link { to: to.to_string(), cost_ms: f64::from(micros) / 1_000.0 };
        Self {
            name: neighbor.node.to_string(),
            contact: known.contact,
            delay_ms: neighbor.delay.map(|delay| delay.as_secs_f64() * 1_000.0),
            links: neighbor.links.iter().map(link).collect(),
        }
    }
}

rumormill_service::error_responses! {
    BadNode { 400: "The request is invalid, or the name matches several nodes.", 404: "No node has this name." }
    BadPort { 400: "The address is invalid.", 404: "Nothing is forwarded from this address." }
    PortInUse { 409: "The node cannot listen on this address." }
    Stopped { 503: "The node has stopped." }
    TimedOut { 504: "The other node did not respond in time." }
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
    fn the_openapi_document_lists_every_route() {
        let (_, document) = rumormill_service::openapi::finish(super::routes());
        let expected = [
            ("/openapi.json", "get"),
            ("/v1/overlay", "get"),
            ("/v1/explain/{node}", "get"),
            ("/v1/forwards", "get post"),
            ("/v1/forwards/{listen}", "delete"),
        ];
        rumormill_test_kit::assert_openapi(&document, &expected);
    }
}
