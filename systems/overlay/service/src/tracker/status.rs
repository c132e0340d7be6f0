//! The tracker's status over HTTP: a page, JSON, and Prometheus metrics.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{Html, IntoResponse};
use axum::routing::get;
use axum::{Json, Router, middleware};
use prometheus::core::Collector as _;
use prometheus::{IntGauge, TEXT_FORMAT, TextEncoder};
use rumormill_core::Instant;
use rumormill_overlay_protocol::tracker::{Event, EventRecord, Link, MemberState, Node};
use serde::Serialize;
use tokio::net::TcpListener;

use super::Shared;
use rumormill_service::middleware::same_site;
use rumormill_service::problem::Problem;
use rumormill_service::{auth, connections};

/// The HTML status page, which polls the JSON endpoint for the [`Overlay`].
const PAGE: &str = include_str!("page.html");

/// The content security policy: the page loads no external resources and cannot be framed.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; \
                      frame-ancestors 'none'";

/// The tracker's state, as JSON.
#[derive(Debug, Serialize)]
struct Overlay {
    /// The nodes, ordered by address.
    nodes: Vec<Member>,
    links: Vec<Cost>,
    /// Recently removed nodes, each with the seconds since its removal and its events.
    gone: Vec<(Node, f64, Vec<RecentEvent>)>,
    /// How many seconds a node may be silent before it is suspected.
    silence_s: f64,
}

/// An event as (age in seconds, event, reporter if any).
type RecentEvent = (f64, Event, Option<String>);

#[derive(Debug, Serialize)]
struct Member {
    node: Node,
    standing: MemberState,
    /// Seconds since the tracker last heard from the node.
    silent_s: f64,
    /// Number of times that the node has registered.
    incarnation: u64,
    /// The nodes that have reported this node as failed.
    reporters: Vec<String>,
    /// The node's most recent events.
    events: Vec<RecentEvent>,
}

/// A link with its cost in milliseconds.
#[derive(Debug, Serialize)]
struct Cost {
    source: Node,
    target: Node,
    cost_ms: f64,
}

/// Serves HTTP until the future is dropped.
pub(super) async fn serve(listener: TcpListener, shared: Arc<Shared>) {
    let token = shared.token;
    let router = Router::new()
        .route("/", get(async || ([(CONTENT_SECURITY_POLICY, POLICY)], Html(PAGE))))
        .route("/v1/overlay", get(overlay))
        .route("/metrics", get(metrics))
        .fallback(async || Problem::not_found("no such route; see /, /v1/overlay and /metrics"))
        .method_not_allowed_fallback(async || Problem::method())
        .layer(middleware::from_fn(same_site))
        .with_state(shared);
    connections::serve(listener, auth::require(router, token), connections::USUAL).await;
}

/// `GET /v1/overlay`.
async fn overlay(State(shared): State<Arc<Shared>>) -> Json<Overlay> {
    let now = shared.now();
    let ago = |at: Instant| now.since(at).as_secs_f64();
    let past = |happened: &EventRecord| (ago(happened.at), happened.event, happened.by.clone());
    let both = shared.lock();
    let tracker = &both.0;
    let nodes = tracker.members().iter().map(|(node, member)| Member {
        node: node.clone(),
        standing: member.standing,
        silent_s: ago(member.last_alive),
        incarnation: member.incarnation,
        reporters: member.reporters.keys().cloned().collect(),
        events: member.events.iter().map(past).collect(),
    });
    let gone = tracker.gone().iter().map(|(node, gone)| {
        let events = gone.events.iter().map(past).collect();
        (node.clone(), ago(gone.since), events)
    });
    let cost = |Link { source, target, cost }| Cost { source, target, cost_ms: cost.ms() };
    Json(Overlay {
        nodes: nodes.collect(),
        links: tracker.links().map(cost).collect(),
        gone: gone.collect(),
        silence_s: tracker.config().silence().as_secs_f64(),
    })
}

/// `GET /metrics`, in the Prometheus text format.
async fn metrics(State(shared): State<Arc<Shared>>) -> Result<impl IntoResponse, Problem> {
    let both = shared.lock();
    let tracker = &both.0;
    let suspects = tracker.members().values().filter(|member| member.standing == MemberState::Suspect).count();
    let numbers = [
        ("nodes", "Registered nodes", tracker.members().len()),
        ("suspects", "Suspected nodes", suspects),
        ("links", "Announced links", tracker.links().count()),
        ("gone", "Recently removed nodes", tracker.gone().len()),
    ];
    let encode = |(name, help, number): (&str, &str, usize)| {
        let gauge = IntGauge::new(format!("rumormill_tracker_{name}"), help)?;
        gauge.set(number as i64);
        TextEncoder.encode_to_string(&gauge.collect())
    };
    let text: prometheus::Result<String> = numbers.into_iter().map(encode).collect();
    let text = text.map_err(|error| Problem::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    Ok(([(CONTENT_TYPE, TEXT_FORMAT)], text))
}
