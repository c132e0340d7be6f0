//! The HTTP API of a message board, for programs on the same machine. `GET /openapi.json` describes it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::{Json, Router};
use rumormill_net::Stopped;
use rumormill_net::node::datagram::address;
use rumormill_service::problem::Problem;
use rumormill_service::{error_responses, http, openapi};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::routes;

use crate::board::{self, Board, Entry, Kind};
use crate::sync::Key;
use crate::{Body, Event, Master, Member, MemberKey, Node, Permission, PublishError, Record};

/// Maximum number of entries or events in one response.
pub(crate) const PAGE: usize = 1000;
/// The number of recent events that are retained for `/v1/events`.
const EVENTS_KEPT: usize = 16_384;

/// The long-poll timeout of a request for events.
const POLL: Duration = Duration::from_secs(20);

/// How long a revocation waits for a peer to confirm that this node's global time is current.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new record waits for a restarted node to synchronize. Both timeouts together are below the client's.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(25);
/// The interval at which a waiting request looks at the node again.
const RETRY_EVERY: Duration = Duration::from_millis(50);

type Reply<T> = Result<Json<T>, Problem>;

error_responses! {
    Errors { 400: "The request is invalid.", 409: "This member may not do that.", 503: "The node has stopped." }
}

#[derive(Clone)]
struct Api {
    node: Node<Board>,
    events: watch::Receiver<VecDeque<Change>>,
}

/// The state of a node.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct Status {
    /// The identifier with which others join: the master's key, or the id of a community without a master.
    pub community: String,
    /// The community's id in IPv8.
    pub id: String,
    /// This member's key.
    pub member: String,
    /// Its permissions for posts.
    pub permissions: Vec<String>,
    /// Its global time.
    pub time: u64,
    /// The number of times that a peer has confirmed that this node's global time is not behind its own. A revocation
    /// undoes later messages, so it waits for this number to grow.
    #[serde(default)]
    pub clock_checks: u64,
    /// The number of active records.
    pub records: usize,
    /// The number of records that wait for another.
    pub delayed: usize,
    /// The number of the next event.
    pub next_event: u64,
    /// The peers that it knows.
    pub candidates: Vec<Candidate>,
    /// The keys of the members that have signed twice.
    pub blacklist: Vec<String>,
    /// The messages dropped since its start, by reason.
    pub dropped: BTreeMap<String, u64>,
}

/// A known peer.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct Candidate {
    /// Its address.
    pub address: String,
    /// `walk`, `stumble`, `intro` or `discovered`.
    pub category: String,
    /// The key that signed its last introduction request or response.
    pub member: Option<String>,
}

/// An event.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub(crate) struct Change {
    /// Its number, counted from the node's start.
    pub number: u64,
    /// True if the entry was undone or replaced, false if it was accepted.
    pub undone: bool,
    #[serde(flatten)]
    pub entry: Entry,
}

/// A new message.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMessage {
    #[serde(rename = "type", default)]
    pub kind: Kind,
    /// At most 1,024 bytes.
    pub text: String,
}

/// A change of a member's permissions for posts.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Grant {
    /// The member's key.
    pub member: String,
    /// Some of `permit`, `authorize`, `revoke` and `undo`.
    #[schema(value_type = Vec<String>)]
    pub permissions: Vec<Permission>,
    /// Whether to revoke them.
    #[serde(default)]
    pub revoke: bool,
    /// Whether to revoke even if no peer confirms that this node is not behind, which undoes the posts that it lacks.
    #[serde(default)]
    pub force: bool,
}

/// The board's resolution.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    /// Whether every member may post.
    pub open: bool,
    /// Whether to close even if no peer confirms that this node is not behind, which undoes the posts that it lacks.
    #[serde(default)]
    pub force: bool,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct After {
    /// The id of the last entry of the previous response.
    after: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Since {
    /// The number of the first event.
    from: u64,
}

/// Builds the router, and spawns a task that buffers the node's events for `/v1/events`.
pub(crate) fn router(node: Node<Board>, mut unread: mpsc::Receiver<Event>) -> Router {
    let (log, events) = watch::channel(VecDeque::new());
    tokio::spawn(async move {
        while let Some(event) = unread.recv().await {
            let (Event::Accepted(record) | Event::Undone(record)) = &event else { continue };
            log.send_modify(|log| {
                let (number, undone) = (next_event(log), matches!(event, Event::Undone(_)));
                log.push_back(Change { number, undone, entry: record.into() });
                log.drain(..log.len().saturating_sub(EVENTS_KEPT));
            });
        }
    });
    let routes = openapi::api("Rumormill community", "A member of a message board.", &[("board", "The board.")])
        .routes(routes!(status))
        .routes(routes!(read, post))
        .routes(routes!(undo))
        .routes(routes!(grant))
        .routes(routes!(settings))
        .routes(routes!(follow));
    http::router(routes, Api { node, events }, Some(64 << 10))
}

fn next_event(log: &VecDeque<Change>) -> u64 {
    log.back().map_or(0, |last| last.number + 1)
}

fn stopped(error: Stopped) -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
}

fn body<T>(given: Result<Json<T>, JsonRejection>) -> Result<T, Problem> {
    given.map(|Json(body)| body).map_err(|rejection| Problem::bad("body", rejection.body_text()))
}

fn refused(error: PublishError) -> Problem {
    match error {
        PublishError::TooLarge(_) | PublishError::Invalid => Problem::bad("body", error.to_string()),
        _ => Problem::conflict(error.to_string()),
    }
}

impl Api {
    /// Waits until a peer confirms that the node's global time is current, because a revocation undoes all later posts.
    async fn catch_up(&self, force: bool) -> Result<(), Problem> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let before = self.node.act(|member| member.community.clock_checks()).await.map_err(stopped)?;
        loop {
            let progress = self.node.act(|Member { community, .. }| {
                (community.clock_checks(), community.walker().candidates().next().is_some())
            });
            let (checks, has_peers) = progress.await.map_err(stopped)?;
            if checks > before {
                return Ok(());
            }
            if !has_peers || Instant::now() >= deadline {
                break;
            }
            sleep(RETRY_EVERY).await;
        }
        if force {
            return Ok(());
        }
        Err(Problem::conflict(
            "no peer answers, so this node may be behind, and would undo valid posts that it has not seen; nothing was \
             published. Try again when a peer is up, or accept that with --force (the field `force`)",
        ))
    }

    /// Publishes a record, as soon as the node has recovered from a restart.
    async fn publish(
        &self,
        action: impl FnOnce(&mut Member<'_, '_>) -> Result<Record, PublishError> + Clone + Send + 'static,
    ) -> Reply<Entry> {
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        loop {
            match self.node.act(action.clone()).await.map_err(stopped)? {
                Err(PublishError::Recovering) if Instant::now() < deadline => sleep(RETRY_EVERY).await,
                published => return Ok(Json((&published.map_err(refused)?).into())),
            }
        }
    }
}

/// Parses a board entry's id, and returns the lowest record key with the same global time.
fn first_key(field: &'static str, id: &str) -> Result<Key, Problem> {
    let time = id.split_once('-').and_then(|(time, _)| time.parse().ok());
    let time = time.ok_or_else(|| Problem::bad(field, format!("{id:?} is not an id such as 12-3fa9c01b77d2")))?;
    Ok(Key { time, ..Key::MIN })
}

/// Get the node's state.
#[utoipa::path(get, path = "/v1/community", tag = "board", responses((status = 200, description = "It.", body = Status), Errors))]
async fn status(State(api): State<Api>) -> Reply<Status> {
    let next_event = next_event(&api.events.borrow());
    let status = api.node.act(move |Member { community, cx }| {
        let (database, member) = (community.database(), community.key());
        let holds = |it: &Permission| database.allows(member, Kind::Post as u8, *it, community.time() + 1);
        let candidates = community.walker().candidates().map(|(peer, category, it)| Candidate {
            address: address(peer).to_string(),
            category: category.name().into(),
            member: it.member().map(|key| key.to_string()),
        });
        Status {
            community: if let Master::Key(key) = cx.config.master {
                key.to_string()
            } else {
                community.id().to_string()
            },
            id: community.id().to_string(),
            member: member.to_string(),
            permissions: Permission::ALL.into_iter().filter(holds).map(|it| it.name().into()).collect(),
            time: community.time(),
            clock_checks: community.clock_checks(),
            records: database.index().count(),
            delayed: community.delayed(),
            next_event,
            candidates: candidates.collect(),
            blacklist: database.blacklist().map(|key| key.to_string()).collect(),
            dropped: serde_json::from_value(serde_json::json!(community.dropped())).unwrap_or_default(),
        }
    });
    status.await.map(Json).map_err(stopped)
}

/// List the active entries in the order of global time, up to 1,000 at once.
#[utoipa::path(
    get, path = "/v1/messages", tag = "board", params(After),
    responses((status = 200, description = "The entries.", body = Vec<Entry>), Errors),
)]
async fn read(State(api): State<Api>, query: Result<Query<After>, QueryRejection>) -> Reply<Vec<Entry>> {
    let after = query.map_err(|rejection| Problem::address(&rejection))?.0.after;
    let first = after.as_deref().map_or(Ok(Key::MIN), |id| first_key("after", id))?;
    let page = api.node.act(move |member| {
        let records = || member.community.database().records_from(first);
        // If the `after` entry no longer exists, resume at the first entry with the same global time.
        let mut peers = records().take_while(|record| record.time() == first.time);
        let seen = peers.position(|record| Some(board::id(record.key())) == after).map_or(0, |offset| offset + 1);
        records().skip(seen).take(PAGE).map(Entry::from).collect()
    });
    page.await.map(Json).map_err(stopped)
}

/// Publish a message. Except for a chat, it is durable before the response is sent.
#[utoipa::path(
    post, path = "/v1/messages", tag = "board", request_body = NewMessage,
    responses((status = 200, description = "The message.", body = Entry), Errors),
)]
async fn post(State(api): State<Api>, given: Result<Json<NewMessage>, JsonRejection>) -> Reply<Entry> {
    let NewMessage { kind, text } = body(given)?;
    api.publish(move |member| member.publish(kind as u8, text.as_bytes())).await
}

/// Undo a message.
#[utoipa::path(
    delete, path = "/v1/messages/{id}", tag = "board",
    responses((status = 200, description = "The undo.", body = Entry), Errors, (status = 404, description = "No such message.")),
)]
async fn undo(State(api): State<Api>, Path(id): Path<String>) -> Reply<Entry> {
    let (first, missing) =
        (first_key("id", &id)?, Problem::not_found(format!("no active post or status has the id {id}")));
    let target = api.node.act(move |member| {
        let mut records = member.community.database().records_from(first).take_while(|it| it.time() == first.time);
        records.find(|it| board::id(it.key()) == id && matches!(it.body(), Body::Application)).cloned()
    });
    let target = target.await.map_err(stopped)?.ok_or(missing)?;
    api.publish(move |member| member.undo(&target)).await
}

/// Grant or revoke permissions for posts.
#[utoipa::path(
    post, path = "/v1/grants", tag = "board", request_body = Grant,
    responses((status = 200, description = "The change.", body = Entry), Errors),
)]
async fn grant(State(api): State<Api>, given: Result<Json<Grant>, JsonRejection>) -> Reply<Entry> {
    let Grant { member: key, permissions, revoke, force } = body(given)?;
    let key: MemberKey = key.parse().map_err(|why: String| Problem::bad("member", why))?;
    if revoke && api.node.act(move |member| member.cx.config.master == Master::Key(key)).await.map_err(stopped)? {
        return Err(Problem::conflict("the master always holds every permission"));
    }
    if revoke {
        api.catch_up(force).await?;
    }
    api.publish(move |member| {
        if revoke {
            member.revoke(key, Kind::Post as u8, &permissions)
        } else {
            member.authorize(key, Kind::Post as u8, &permissions)
        }
    })
    .await
}

/// Open or close the board.
#[utoipa::path(
    post, path = "/v1/settings", tag = "board", request_body = Settings,
    responses((status = 200, description = "The change.", body = Entry), Errors),
)]
async fn settings(State(api): State<Api>, given: Result<Json<Settings>, JsonRejection>) -> Reply<Entry> {
    let Settings { open, force } = body(given)?;
    if !open {
        api.catch_up(force).await?;
    }
    api.publish(move |member| member.set_public(Kind::Post as u8, open)).await
}

/// Wait up to 20 s for events. The last 16,384 are kept.
#[utoipa::path(
    get, path = "/v1/events", tag = "board", params(Since),
    responses((status = 200, description = "The events.", body = Vec<Change>), Errors, (status = 410, description = "They are gone.")),
)]
async fn follow(State(mut api): State<Api>, query: Result<Query<Since>, QueryRejection>) -> Reply<Vec<Change>> {
    let from = query.map_err(|rejection| Problem::address(&rejection))?.from;
    let _ = tokio::time::timeout(POLL, api.events.wait_for(|log| next_event(log) != from)).await.map(drop);
    let log = api.events.borrow();
    let first = next_event(&log) - log.len() as u64;
    if !(first..=next_event(&log)).contains(&from) {
        let why = format!(
            "event {from} is not kept: the node has restarted, or the reader fell behind; read the board again"
        );
        return Err(Problem::new(StatusCode::GONE, why));
    }
    Ok(Json(log.iter().skip((from - first) as usize).take(PAGE).cloned().collect()))
}
