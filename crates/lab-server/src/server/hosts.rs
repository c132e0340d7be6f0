//! The routes for a simulated host: its output, and its processes, sockets and files at any time.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use rumormill_core::{Instant, MAX_PEERS};
use rumormill_programs::HostState;
use rumormill_run::rewind::RewindError;
use rumormill_trace::{LineKind, Logs};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::recording_queries::{moment, number};
use super::state::InspectedRun;

/// A page of output ends with the line that takes it beyond about this size.
const PAGE_BYTES: usize = 8 << 20;

/// The approximate size of a line's JSON without its text.
const LINE_BYTES: usize = 70;

/// The most processes, threads of a process, sockets and files in a response.
const ROWS_MAX: usize = 200;

/// The most unsynced ranges of a file in a response.
const RANGES_MAX: usize = 64;

/// A longer command line ends with an ellipsis.
const COMMAND_BYTES_MAX: usize = 1 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OutputParams {
    peer: Option<String>,
    skip: Option<usize>,
}

#[derive(Serialize)]
struct OutputPage {
    lines: Vec<OutputLine>,
    more: bool,
    ended: bool,
    notes: Vec<String>,
}

#[derive(Serialize)]
struct OutputLine {
    event: String,
    t: f64,
    peer: u32,
    kind: LineKind,
    text: String,
}

/// `GET /api/runs/{id}/output`: a page of the output of one host or all, merged with the faults.
pub(super) async fn output(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<OutputParams>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(params) = params?;
    let peer = number("peer", &params.peer, 1..=MAX_PEERS)?;
    let skip = params.skip.unwrap_or(0);
    let response = lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        let peers = run.file().peers;
        if let Some(peer) = peer.filter(|peer| *peer > peers) {
            return Err(RewindError::Peer { peer, peers }.into());
        }
        let has_ended = run.file().state != rumormill_trace::State::Running;
        lab.history.answer(&run, &format!("output {peer:?} {skip}"), || Ok(page(Logs::of(&run, peer), skip, has_ended)))
    });
    response.await?
}

fn page(logs: Logs, skip: usize, ended: bool) -> OutputPage {
    let mut rest = logs.lines.into_iter().skip(skip);
    let (mut lines, mut bytes) = (Vec::new(), 0);
    while bytes < PAGE_BYTES
        && let Some(line) = rest.next()
    {
        bytes += LINE_BYTES + line.text.len();
        let event = line.event.0.to_string();
        lines.push(OutputLine { event, t: line.time.as_secs_f64(), peer: line.peer, kind: line.kind, text: line.text });
    }
    OutputPage { lines, more: rest.next().is_some(), ended, notes: logs.notes }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HostParams {
    peer: Option<String>,
    t: Option<String>,
}

/// `GET /api/runs/{id}/host`: a host's processes, sockets and files at a given time; by default the latest.
pub(super) async fn host(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<HostParams>, QueryRejection>,
) -> Result<Json<Value>, ApiError> {
    let Query(params) = params?;
    let peer = number("peer", &params.peer, 1..=MAX_PEERS)?;
    let peer = peer.ok_or_else(|| ApiError::bad("peer: specify a host's number, for example peer=3"))?;
    let time = moment("t", &params.t)?.unwrap_or(Instant::MAX);
    let response = lab.work(move |lab| {
        let inspected = InspectedRun::of(lab, &id)?;
        let time = time.min(inspected.end);
        let host = inspected.rewind(lab, &id, |run, latest| run.host(peer, time, latest))?;
        let host = host.map_err(|why| ApiError::conflict(format!("the host cannot be inspected: {why}")))?;
        Ok(Json(bounded(host, time)))
    });
    response.await?
}

/// Describes a host within the bounds of a response. Files that a power cut can change come first, and
/// those that every host has in `/etc` last.
fn bounded(mut host: HostState, time: Instant) -> Value {
    host.files
        .sort_by_key(|file| (file.unsynced.is_empty(), file.size == file.durable_size, file.path.starts_with("/etc/")));
    let processes_more = truncate(&mut host.processes);
    let sockets_more = truncate(&mut host.sockets);
    let files_more = truncate(&mut host.files);
    let processes = host.processes.into_iter().map(|mut process| {
        let threads_more = truncate(&mut process.threads);
        let mut command = process.command.join(" ");
        if command.len() > COMMAND_BYTES_MAX {
            command.replace_range(command.floor_char_boundary(COMMAND_BYTES_MAX).., "…");
        }
        json!({
            "pid": process.pid,
            "parent": process.parent,
            "command": command,
            "threads": process.threads,
            "threads_more": threads_more,
        })
    });
    let files = host.files.iter().map(|file| {
        json!({
            "path": file.path,
            "size": file.size,
            "durable_size": file.durable_size,
            "unsynced": file.unsynced.iter().take(RANGES_MAX).collect::<Vec<_>>(),
            "unsynced_bytes": file.unsynced.iter().map(ExactSizeIterator::len).sum::<usize>(),
        })
    });
    json!({
        "t": time.as_secs_f64(),
        "is_up": host.is_up,
        "processes": processes.collect::<Vec<_>>(),
        "processes_more": processes_more,
        "sockets": host.sockets,
        "sockets_more": sockets_more,
        "files": files.collect::<Vec<_>>(),
        "files_more": files_more,
    })
}

/// Keeps the first rows, and returns the number of the others.
fn truncate<T>(rows: &mut Vec<T>) -> usize {
    let more = rows.len().saturating_sub(ROWS_MAX);
    rows.truncate(ROWS_MAX);
    more
}
