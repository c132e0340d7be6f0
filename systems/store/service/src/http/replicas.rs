//! HTTP handlers that report replica status, switch a replica's service state and trigger gossip.

use std::time::{Duration, Instant};

use axum::Json;
use axum::body::Bytes as Body;
use axum::extract::{Path, State};
use rumormill_store_protocol::{AdminCommand, Service};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::ObjectBuilder;

use super::channel::{ClockEntry, ReplicaReport, RequestChannel};
use super::failure::{BadBody, NotFound, Unreachable};
use super::kv::parsed;
use rumormill_service::problem::Problem;

/// Whether a replica is to serve calls.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewService {
    #[schema(schema_with = service_schema)]
    service: Service,
}

fn service_schema() -> ObjectBuilder {
    rumormill_service::openapi::one_of(&["online", "offline", "overloaded", "isolated"])
}

#[derive(Serialize, ToSchema)]
pub(super) struct Replicas {
    replicas: Vec<Replica>,
}

/// The status of a replica or spare.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(super) enum Replica {
    Reached(ReachedReplica),
    Unreached(UnreachedReplica),
}

/// A replica that did not respond within two seconds.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct UnreachedReplica {
    replica: u32,
    /// Always false.
    reached: bool,
    /// Null if no replica was reached.
    member: Option<bool>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct ReachedReplica {
    replica: u32,
    /// Always true.
    reached: bool,
    /// Its response time in milliseconds.
    after_ms: f64,
    /// A spare is not a member until it is added.
    member: Option<bool>,
    /// The replica accepts no calls: it is not a member, or it has not caught up after a restart.
    fenced: bool,
    /// The replica accepts no calls: its lease has expired, so it may have been evicted.
    out_of_touch: bool,
    /// The replica briefly accepts no calls, while an immediate call is being ordered.
    stopped: bool,
    /// The number of membership changes that it knows of.
    version: u64,
    #[schema(schema_with = service_schema)]
    service: Service,
    /// The entries of its vector clocks.
    lines: Vec<ClockEntry>,
    log: u64,
    sessions: u64,
    waiting: u64,
    gossip_sent: u64,
    gossip_received: u64,
    executed: u64,
    queries: u64,
    primary: Option<u32>,
}

/// A replica's report, if it was reached, and its response time.
pub(super) struct Answered {
    pub number: u32,
    pub report: Option<ReplicaReport>,
    after: Duration,
}

/// Requests the status of all replicas and spares concurrently, with a timeout of two seconds.
pub(super) async fn ask_all(channel: &RequestChannel) -> Vec<Answered> {
    let asked: Vec<_> = channel
        .replicas
        .iter()
        .map(|&(number, _)| {
            let channel = channel.clone();
            (number, tokio::spawn(async move { ask(&channel, number, AdminCommand::Status).await }))
        })
        .collect();
    let mut all = Vec::new();
    for (number, answer) in asked {
        all.push(answer.await.unwrap_or(Answered { number, report: None, after: Duration::ZERO }));
    }
    all
}

/// Sends an administrative command to one replica.
pub(super) async fn ask(channel: &RequestChannel, number: u32, command: AdminCommand) -> Answered {
    let asked = Instant::now();
    let report = channel.manage(number, command).await;
    Answered { number, report, after: asked.elapsed() }
}

/// Returns the newest membership that any of these replicas knows, or `None` if none was reached.
pub(super) fn newest_members(all: &[Answered]) -> Option<&[u32]> {
    let reached = all.iter().filter_map(|one| one.report.as_ref());
    reached.max_by_key(|report| (report.status.version, !report.status.fenced)).map(|report| &report.members[..])
}

/// Returns the members that did not respond.
pub(super) fn silent_members(all: &[Answered]) -> Vec<u32> {
    let members = newest_members(all).unwrap_or_default();
    all.iter().filter(|one| one.report.is_none() && members.contains(&one.number)).map(|one| one.number).collect()
}

/// Names replicas in a message: `replica 2 and replica 3`.
pub(super) fn named(numbers: &[u32]) -> String {
    let words: Vec<String> = numbers.iter().map(|number| format!("replica {number}")).collect();
    words.join(" and ")
}

/// Get the status of every replica and spare.
#[utoipa::path(
    get, path = "/v1/replicas", tag = "server", operation_id = "replicas",
    responses((status = 200, description = "All replicas and spares.", body = Replicas)),
)]
pub(super) async fn all(State(channel): State<RequestChannel>) -> Json<Replicas> {
    let all = ask_all(&channel).await;
    let members = newest_members(&all);
    let rows = all.iter().map(|one| shown(one, members.map(|members| members.contains(&one.number))));
    Json(Replicas { replicas: rows.collect() })
}

/// Set whether a replica serves calls. It gossips in any case.
#[utoipa::path(
    put, path = "/v1/replicas/{replica}/service", tag = "server", operation_id = "switchReplica",
    params(("replica" = u32, Path, minimum = 1, description = "The replica's number.")), request_body = NewService,
    responses(
        (status = 200, description = "Done; the replica's status.", body = Replica),
        BadBody, NotFound, Unreachable,
    ),
)]
pub(super) async fn switch(
    State(channel): State<RequestChannel>,
    Path(replica): Path<String>,
    body: Body,
) -> Result<Json<Replica>, Problem> {
    let NewService { service } = parsed(&body)?;
    run_command(&channel, &replica, AdminCommand::Switch(service)).await
}

/// Make a replica gossip now.
#[utoipa::path(
    post, path = "/v1/replicas/{replica}/gossip", tag = "server",
    params(("replica" = u32, Path, minimum = 1, description = "The replica's number.")),
    responses((status = 200, description = "Done; the replica's status.", body = Replica), NotFound, Unreachable),
)]
pub(super) async fn gossip(
    State(channel): State<RequestChannel>,
    Path(replica): Path<String>,
) -> Result<Json<Replica>, Problem> {
    run_command(&channel, &replica, AdminCommand::Gossip).await
}

async fn run_command(channel: &RequestChannel, replica: &str, command: AdminCommand) -> Result<Json<Replica>, Problem> {
    let number = number(channel, replica)?;
    let answered = ask(channel, number, command).await;
    let members =
        answered.report.as_ref().map(|report| &report.members).ok_or_else(|| super::failure::unreached(number))?;
    Ok(Json(shown(&answered, Some(members.contains(&number)))))
}

/// Parses the number of a replica or spare from a path.
pub(super) fn number(channel: &RequestChannel, text: &str) -> Result<u32, Problem> {
    let number = text.parse().ok().filter(|&number| channel.peer_of(number).is_some());
    number.ok_or_else(|| {
        let there: Vec<String> = channel.replicas.iter().map(|(number, _)| number.to_string()).collect();
        Problem::not_found(format!("no replica {}; there are {}", text.escape_debug(), there.join(", ")))
    })
}

/// Converts a replica's report to its API representation. `member` is `None` if the membership is unknown.
pub(super) fn shown(&Answered { number: replica, ref report, after }: &Answered, member: Option<bool>) -> Replica {
    let Some(ReplicaReport { status, lines, primary, .. }) = report else {
        return Replica::Unreached(UnreachedReplica { replica, reached: false, member });
    };
    Replica::Reached(ReachedReplica {
        replica,
        reached: true,
        after_ms: after.as_micros() as f64 / 1e3,
        member,
        fenced: status.fenced,
        out_of_touch: status.out_of_touch,
        stopped: status.stopped,
        version: status.version,
        service: status.service,
        lines: lines.clone(),
        log: status.log,
        sessions: status.calls,
        waiting: status.waiting,
        gossip_sent: status.gossip_sent,
        gossip_received: status.gossip_received,
        executed: status.executed,
        queries: status.queries,
        primary: *primary,
    })
}

/// For fuzzing: parses a request body.
pub(super) fn fuzz(body: &[u8]) {
    let _ = parsed::<NewService>(body).is_ok();
}
