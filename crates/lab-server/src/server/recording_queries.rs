//! Helpers for querying recordings: a cache of open recordings, a response cache and parameter parsers.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use rumormill_core::Instant;
use rumormill_trace::{Charts, ChartsSoFar, Run, State};
use serde::Serialize;

use super::Lab;
use super::error::ApiError;

/// Maximum number of open recordings. Each keeps only its index in memory, not its events.
const OPEN_MAX: usize = 8;

const CACHE_BYTES_MAX: usize = 32 << 20;
const RESPONSE_BYTES_MAX: usize = 4 << 20;

#[derive(Default)]
pub(super) struct History {
    /// The open recordings, from least to most recently used.
    open: Mutex<VecDeque<Arc<Run>>>,
    responses: Mutex<ResponseCache>,
    /// Incremental statechart readers for active runs, by run name, from least to most recently used.
    followed: Mutex<VecDeque<(String, Arc<Mutex<ChartsSoFar>>)>>,
}

#[derive(Default)]
struct ResponseCache {
    /// The cached responses, keyed by run name and query, from least to most recently used.
    all: VecDeque<(String, Bytes)>,
    bytes: usize,
}

impl History {
    /// Returns a run's recording, refreshed if it is still being written.
    pub(super) fn run(&self, lab: &Lab, id: &str) -> Result<Arc<Run>, ApiError> {
        let folder = lab.manager.folder(id)?.ok_or_else(|| {
            ApiError::conflict("this run is not recorded, so its events cannot be queried")
                .next("run it again with recording on")
        })?;
        let known = lock(&self.open).iter().find(|run| run.folder() == folder).cloned();
        let run = match known {
            Some(run) if run.file().state == State::Ended => run,
            Some(run) => {
                let mut run = Run::clone(&run);
                run.refresh()?;
                Arc::new(run)
            }
            None => Arc::new(Run::at(&folder)?),
        };
        let mut open = lock(&self.open);
        open.retain(|known| known.folder() != run.folder());
        while open.len() >= OPEN_MAX {
            open.pop_front();
        }
        open.push_back(Arc::clone(&run));
        Ok(run)
    }

    /// Returns the statecharts as of the last recorded event. Active runs are read incrementally, as clients poll them.
    pub(super) fn charts(&self, run: &Run) -> Charts {
        let (name, mut followed) = (&run.file().name, lock(&self.followed));
        let known = followed.iter().position(|(known, _)| known == name).and_then(|index| followed.remove(index));
        if run.file().state != State::Running {
            drop(followed);
            return run.charts(None);
        }
        let (name, so_far) = known.unwrap_or_else(|| (name.clone(), Arc::default()));
        followed.push_back((name, Arc::clone(&so_far)));
        if followed.len() > OPEN_MAX {
            followed.pop_front();
        }
        drop(followed);
        lock(&so_far).read(run)
    }

    /// Returns the JSON response to a query. Responses for ended runs are cached.
    pub(super) fn answer<T: Serialize>(
        &self,
        run: &Run,
        key: &str,
        answer: impl FnOnce() -> Result<T, ApiError>,
    ) -> Result<Response, ApiError> {
        let key = format!("{} {key}", run.file().name);
        if let Some(known) = lock(&self.responses).known(&key) {
            return Ok(json(known));
        }
        let answer = serde_json::to_vec(&answer()?).map_err(|error| ApiError::internal(error.to_string()))?;
        let answer = Bytes::from(answer);
        if run.file().state == State::Ended {
            lock(&self.responses).insert(key, answer.clone());
        }
        Ok(json(answer))
    }

    /// Evicts a deleted run from all caches.
    pub(super) fn forget(&self, name: &str) {
        lock(&self.open).retain(|run| run.file().name != name);
        lock(&self.followed).retain(|(known, _)| known != name);
        lock(&self.responses).forget(&format!("{name} "));
    }
}

impl ResponseCache {
    fn known(&mut self, key: &str) -> Option<Bytes> {
        let index = self.all.iter().position(|(known, _)| known == key)?;
        let known = self.all.remove(index)?;
        let answer = known.1.clone();
        self.all.push_back(known);
        Some(answer)
    }

    fn insert(&mut self, key: String, answer: Bytes) {
        if answer.len() > RESPONSE_BYTES_MAX {
            return;
        }
        self.bytes += answer.len();
        self.all.push_back((key, answer));
        while self.bytes > CACHE_BYTES_MAX {
            let Some((_, oldest)) = self.all.pop_front() else { break };
            self.bytes -= oldest.len();
        }
    }

    fn forget(&mut self, run: &str) {
        self.all.retain(|(key, _)| !key.starts_with(run));
        self.bytes = self.all.iter().map(|(_, answer)| answer.len()).sum();
    }
}

fn lock<T>(what: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic under these locks leaves the caches consistent.
    what.lock().unwrap_or_else(PoisonError::into_inner)
}

fn json(answer: Bytes) -> Response {
    ([(CONTENT_TYPE, "application/json")], answer).into_response()
}

/// Returns a query parameter with white space trimmed, or `None` if it is absent or blank.
pub(super) fn given(text: &Option<String>) -> Option<&str> {
    text.as_deref().map(str::trim).filter(|text| !text.is_empty())
}

/// Parses a timestamp given in seconds since the start of the run.
pub(super) fn moment(field: &str, text: &Option<String>) -> Result<Option<Instant>, ApiError> {
    let Some(text) = given(text) else { return Ok(None) };
    let seconds = text.parse::<f64>().ok().filter(|seconds| seconds.is_finite() && *seconds <= 1e9);
    let seconds = seconds.ok_or_else(|| ApiError::bad(format!("{field}: \"{text}\" is not a valid time")));
    // Negative times are clamped to the start.
    Ok(Some(Instant::from_nanos((seconds?.max(0.0) * 1e9).round() as u64)))
}

/// Parses an integer within `range`.
pub(super) fn number<T: std::str::FromStr + PartialOrd + std::fmt::Display>(
    field: &str,
    text: &Option<String>,
    range: std::ops::RangeInclusive<T>,
) -> Result<Option<T>, ApiError> {
    let Some(text) = given(text) else { return Ok(None) };
    let value = text.parse::<T>().ok().filter(|value| range.contains(value));
    let why = || format!("{field}: expected a whole number from {} to {}, not \"{text}\"", range.start(), range.end());
    value.map(Some).ok_or_else(|| ApiError::bad(why()))
}
