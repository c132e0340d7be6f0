//! The routes that inspect a peer's state at any time of a simulated run, and the contents of its messages.

use std::sync::{Arc, PoisonError};

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, MAX_PEERS, Outcome};
use rumormill_run::rewind::{At, Rewind, RewindError, Seen};
use rumormill_sim::Body;
use rumormill_trace::RunFile;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::recording_queries::{given, moment, number};
use crate::run_manager::Found;
use crate::view::log::LogLine;

/// Maximum number of message bytes in a response. The response also states the full length.
const BYTES_SHOWN_MAX: usize = 16 << 10;

/// Maximum number of same-timestamp events to scan when looking for a message.
const ACTIVATION_EVENTS_MAX: u64 = 64;

/// Maximum number of characters of a decoded message in a response.
const TEXT_SHOWN_MAX: usize = 64 << 10;

/// A run to inspect, and the time up to which it may be re-executed.
pub(super) struct InspectedRun {
    pub file: RunFile,
    pub latest: Instant,
    /// The run's end time, or its current time while it is active.
    pub end: Instant,
}

impl InspectedRun {
    pub(super) fn of(lab: &Lab, id: &str) -> Result<Self, ApiError> {
        let found = lab.manager.find(id)?;
        let file = match &found {
            Found::Live(run) => run.file(),
            Found::Recorded(playback) => Some(playback.run().file().clone()),
        };
        let starting = || ApiError::conflict("the run is still starting").next("try again in a moment");
        let mut file = file.ok_or_else(starting)?;
        let view = found.view().lock();
        file.name = if view.run().folder.is_some() { view.run().name.clone() } else { id.into() };
        let end = match view.run().outcome {
            Some(_) => Instant::from_nanos((view.run().virtual_seconds * 1e9).round() as u64),
            None => view.clock(),
        };
        let latest = match view.run().outcome {
            // No time limit is needed: the re-execution stops where the original run did.
            Some(Outcome::Completed | Outcome::TimeLimit) => Instant::MAX,
            _ => end,
        };
        Ok(Self { file, latest, end })
    }

    /// Calls `inspect` with the run's re-execution and its time limit.
    pub(super) fn rewind<T>(
        &self,
        lab: &Lab,
        id: &str,
        inspect: impl FnOnce(&mut dyn Rewind, Instant) -> Result<T, RewindError>,
    ) -> Result<T, ApiError> {
        let rewind = lab.rewinds.open(id, &self.file, &lab.workbench);
        let rewind = rewind.map_err(|problem| ApiError::conflict(problem.to_string()))?;
        // Ignore poisoning: only protocol handlers can panic under this lock, and they run on a clone of the state.
        let mut rewind = rewind.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(inspect(&mut **rewind, self.latest)?)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StateParams {
    peer: Option<String>,
    t: Option<String>,
    event: Option<String>,
}

/// `GET /api/runs/{id}/state`: a simulated peer's state at a given time or event; by default the latest.
pub(super) async fn state(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<StateParams>, QueryRejection>,
) -> Result<Json<Seen>, ApiError> {
    let Query(params) = params?;
    let peer = number("peer", &params.peer, 1..=MAX_PEERS)?;
    let peer = peer.ok_or_else(|| ApiError::bad("peer: specify a peer, for example peer=3"))?;
    let at = match given(&params.event) {
        Some(event) => At::Event(event_id(event)?),
        None => At::Time(moment("t", &params.t)?.unwrap_or(Instant::MAX)),
    };
    let seen = lab.work(move |lab| {
        let inspected = InspectedRun::of(lab, &id)?;
        let is_unchanged = lab.workbench.require_recorded_modules(&inspected.file);
        is_unchanged.map_err(|problem| ApiError::conflict(problem.to_string()))?;
        let state = |at| inspected.rewind(lab, &id, |run, latest| run.state(peer, at, latest));
        let seen = state(at);
        let At::Event(event) = at else { return seen };
        match in_other_recording(lab, &id, event).map(|event| event.time) {
            Some(time) if !seen.as_ref().is_ok_and(|seen| seen.seconds() == time.as_secs_f64()) => {
                state(At::Time(time))
            }
            _ => seen,
        }
    });
    Ok(Json(seen.await??))
}

/// Looks up an event in a recording that this lab did not make. Another build may have emitted different `Note` events,
/// so the same ID can refer to a different event in the re-execution.
fn in_other_recording(lab: &Lab, id: &str, event: EventId) -> Option<Event> {
    let Found::Recorded(_) = lab.manager.find(id).ok()? else { return None };
    lab.history.run(lab, id).ok()?.find(&[event]).pop()
}

/// Finds a recorded message in the re-execution, by its ID or else by its time.
fn repeat_message(run: &mut dyn Rewind, old: &Event, latest: Instant) -> Option<(Event, Body)> {
    let peer = old.id.peerid();
    let at = |run: &mut dyn Rewind, id: u64| {
        let is_same = |(new, _): &(Event, Body)| (new.time, new.kind, new.other) == (old.time, old.kind, old.other);
        run.message(EventId(id), latest).ok().filter(is_same)
    };
    at(run, old.id.0).or_else(|| {
        let start = EventId::new(peer, 1).0;
        let (mut low, mut high) = (start, start + 4 * old.id.0.saturating_sub(start) + ACTIVATION_EVENTS_MAX);
        while low < high {
            let middle = low.midpoint(high);
            let seen = run.state(peer, At::Event(EventId(middle)), latest);
            if seen.is_ok_and(|seen| seen.seconds() < old.time.as_secs_f64()) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        (low..low + ACTIVATION_EVENTS_MAX).find_map(|id| at(run, id))
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MessageParams {
    event: String,
}

/// `GET /api/runs/{id}/message`: an event's message, as bytes and as text. A simulation is re-executed to reproduce
/// it; for a real run, only the recorded part is available.
pub(super) async fn message(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<MessageParams>, QueryRejection>,
) -> Result<Json<Value>, ApiError> {
    let event = event_id(params?.0.event.trim())?;
    let response = lab.work(move |lab| {
        let inspected = InspectedRun::of(lab, &id)?;
        if inspected.file.mode != rumormill_trace::Mode::Sim {
            return recorded(lab, &id, &inspected.file, event);
        }
        let old = in_other_recording(lab, &id, event).filter(|old| old.other.is_some());
        let repeated = inspected.rewind(lab, &id, |run, latest| match &old {
            Some(old) => Ok(repeat_message(run, old, latest)),
            None => run.message(event, latest).map(Some),
        })?;
        let Some((new, body)) = repeated else { return recorded(lab, &id, &inspected.file, event) };
        let event = old.unwrap_or(new);
        // For a lock-step program, show the JSON text without its envelope, to match the size in the trace.
        let is_wrapped = body.text.len() as u64 == event.bytes && body.bytes.len() > body.text.len();
        let bytes = if is_wrapped { body.text.as_bytes() } else { &body.bytes };
        Ok(message_json(&event, &body.text, bytes, bytes.len() as u64, "re-executed"))
    });
    Ok(Json(response.await??))
}

/// Returns a message as stored in the recording, which keeps only a prefix of the message's bytes.
fn recorded(lab: &Lab, id: &str, file: &RunFile, event: EventId) -> Result<Value, ApiError> {
    let run = lab.history.run(lab, id)?;
    let find = |id: EventId| run.find(&[id]).into_iter().next();
    let event = find(event).ok_or(RewindError::Event { event })?;
    if !matches!(event.kind, Kind::Sent | Kind::Delivered | Kind::Dropped) {
        return Err(RewindError::NoMessage { event: event.id }.into());
    }
    // The bytes are stored with the send event.
    let sent =
        if event.body.is_empty() { event.cause.and_then(find).filter(|sent| sent.kind == Kind::Sent) } else { None };
    let sent = sent.as_ref().unwrap_or(&event);
    let is_whole = sent.body.len() as u64 == sent.bytes;
    let protocol = is_whole.then(|| lab.workbench.protocol_of_run(file).ok()).flatten();
    let text = protocol.and_then(|protocol| protocol.decode(&sent.body)).unwrap_or_else(|| sent.text.clone());
    Ok(message_json(&event, &text, &sent.body, event.bytes, "recorded"))
}

fn message_json(event: &Event, text: &str, bytes: &[u8], length: u64, source: &str) -> Value {
    let shown = &bytes[..bytes.len().min(BYTES_SHOWN_MAX)];
    let hex: String = shown.iter().map(|byte| format!("{byte:02x}")).collect();
    let text = match text.char_indices().nth(TEXT_SHOWN_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_string(),
    };
    json!({ "event": LogLine::from(event), "text": text, "bytes": hex, "length": length, "source": source })
}

/// Parses a decimal event ID.
pub(super) fn event_id(text: &str) -> Result<EventId, ApiError> {
    let wrong = || ApiError::bad(format!("event: \"{text}\" is not an event id; copy one from the log"));
    text.parse().map(EventId).map_err(|_| wrong())
}

impl From<RewindError> for ApiError {
    fn from(error: RewindError) -> Self {
        match error {
            RewindError::NoMessage { .. } => {
                Self::bad(error.to_string()).next("choose an event that sends, delivers or drops a message")
            }
            _ => Self::not_found(error.to_string()),
        }
    }
}
