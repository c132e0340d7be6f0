//! Records a run: queues its events and writes them in segments on a background thread.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use rumormill_core::Outcome;
use rumormill_core::chart::Chart;
use rumormill_core::trace::{Event, Sink};

use crate::batch::Batch;
use crate::io_hints::remedy;
use crate::lock::Lock;
use crate::report::{Aggregates, page};
use crate::retention::Retention;
use crate::segment::{EVENTS_MAX, TEXT_BYTES_MAX, file_name, write_segment};
use crate::{Build, Mode, Platform, Run, RunFile, State, name};

/// Maximum time that a segment stays open after its first event. Bounds the delay until readers see an event.
const AGE_MAX: Duration = Duration::from_secs(1);

/// Replaces `AGE_MAX` once a run has `SEGMENTS_MANY` segments.
const AGE_MAX_LONG: Duration = Duration::from_secs(10);

const SEGMENTS_MANY: u32 = 1000;

/// An error that prevents or ends a recording.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The run's folder cannot be created.
    #[error("{}: cannot create the run's folder: {source}; {}", path.display(), remedy(source))]
    Folder {
        /// The folder that contains the runs.
        path: PathBuf,
        /// The underlying error.
        source: Arc<io::Error>,
    },
    /// A file cannot be written.
    #[error("{}: cannot write: {source}; {}", path.display(), remedy(source))]
    Write {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: Arc<io::Error>,
    },
    /// The run's `run.json` would exceed the size that readers accept.
    #[error("{}: {bytes} bytes exceed the limit of {}; use a simpler expression", path.display(), RunFile::BYTES_MAX)]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The size of the encoded file.
        bytes: u64,
    },
}

/// Records a run in its own folder.
///
/// Events are buffered until there are 200,000 of them, their texts reach 32 MiB, or the first is one second old. A
/// background thread then writes them as one segment while the next buffer fills, so a recording needs memory for two
/// segments. If events arrive faster than they can be written, a simulation waits for the recorder. A run of real
/// processes cannot wait, so the excess events are dropped and counted.
///
/// Use a [size limit](RunFile::trace_bytes_max) for runs of unbounded length. The oldest events are then removed,
/// except those that establish which peers exist and which states they are in.
///
/// If a write fails, recording stops but the run continues, and complete segments remain. [`Recorder::error`] and
/// [`Recorder::finish`] return the error. A recorder that is dropped without [`Recorder::finish`] closes its last
/// segment, and the run appears as interrupted.
pub struct Recorder {
    folder: PathBuf,
    file: RunFile,
    queue: Arc<EventQueue>,
    writer: Option<JoinHandle<Written>>,
    _lock: Lock,
}

impl Recorder {
    /// Creates the run's folder in `runs`, which is created if necessary, and writes `run.json`. Sets the run's name,
    /// start time, state, build and machine.
    ///
    /// # Errors
    /// When a folder or file cannot be created. In that case no run folder is left behind.
    pub fn create(runs: &Path, file: RunFile) -> Result<Self, RecordError> {
        let waits = file.mode == Mode::Sim;
        Self::create_with(runs, file, waits)
    }

    /// Like [`Recorder::create`], but applies backpressure in every mode, so that no event is dropped.
    ///
    /// # Errors
    /// As [`Recorder::create`].
    pub fn lossless(runs: &Path, file: RunFile) -> Result<Self, RecordError> {
        Self::create_with(runs, file, true)
    }

    fn create_with(runs: &Path, file: RunFile, waits: bool) -> Result<Self, RecordError> {
        let started = name::rfc3339(SystemTime::now());
        let preferred_name = name::name(&started, &file.experiment, file.seed);
        let failed = |source| RecordError::Folder { path: runs.into(), source: Arc::new(source) };
        std::fs::create_dir_all(runs).map_err(failed)?;
        let (folder, name) = name::make_folder(runs, &preferred_name).map_err(failed)?;
        let file = RunFile {
            format: RunFile::FORMAT,
            name,
            started,
            state: State::Running,
            build: Build::this(),
            host: Platform::this(),
            ..file
        };
        Self::begin(&folder, file, waits).inspect_err(|_| {
            // The folder was just created, and is useless without a run.json.
            let _ = std::fs::remove_dir_all(&folder);
        })
    }

    fn begin(folder: &Path, file: RunFile, waits: bool) -> Result<Self, RecordError> {
        let failed = |source| RecordError::Write { path: folder.into(), source: Arc::new(source) };
        let lock = Lock::take(folder).map_err(failed)?;
        write_run_file(folder, &file)?;
        let queue = Arc::new(EventQueue::new(waits));
        let thread = std::thread::Builder::new().name("recorder".into());
        let with_bodies = file.mode == Mode::Processes;
        let writer = thread.spawn({
            let (queue, folder) = (Arc::clone(&queue), folder.to_path_buf());
            let limit = file.trace_bytes_max.map(|bytes_max| Retention::new(&folder, bytes_max));
            move || write_segments(&queue, &folder, with_bodies, limit)
        });
        Ok(Self { folder: folder.into(), file, queue, writer: Some(writer.map_err(failed)?), _lock: lock })
    }

    /// Returns the run's folder.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the contents of `run.json`.
    #[must_use]
    pub fn file(&self) -> &RunFile {
        &self.file
    }

    /// Returns the error that stopped the recording, if there was one.
    #[must_use]
    pub fn error(&self) -> Option<RecordError> {
        self.queue.lock().error.clone()
    }

    /// Adds a published statechart to `run.json`. A chart is ignored if its name is taken or there are too many.
    pub fn publish(&mut self, chart: &Chart) {
        let charts = &mut self.file.charts;
        if charts.len() < RunFile::CHARTS_MAX && charts.iter().all(|known| known.name != chart.name) {
            charts.push(chart.clone());
            let _ = write_run_file(&self.folder, &self.file);
        }
    }

    /// Rewrites `run.json` with the current plan. Errors are ignored here; `finish` reports them if they persist.
    pub fn describe(&mut self, file: &RunFile) {
        self.file.plan.clone_from(&file.plan);
        self.file.by_hand = file.by_hand;
        let _ = write_run_file(&self.folder, &self.file);
    }

    /// Returns the number of events that the recorder dropped.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        self.queue.lock().dropped
    }

    /// Closes the last segment, writes `report.html`, then writes and returns the final `run.json`. The name and start
    /// time are kept, and the events that the recorder dropped are added to `trace_dropped`.
    ///
    /// # Errors
    /// When this or an earlier write fails. `run.json` still marks the run as ended, if possible.
    pub fn finish(mut self, file: RunFile) -> Result<RunFile, RecordError> {
        let Written { mut aggregates, evicted_events } = self.close().unwrap_or_default();
        let (dropped, error) = {
            let open = self.queue.lock();
            (open.dropped, open.error.clone())
        };
        let lost = error.as_ref().map(|error| format!("its trace is truncated: {error}"));
        let file = RunFile {
            format: RunFile::FORMAT,
            name: self.file.name.clone(),
            started: self.file.started.clone(),
            build: self.file.build.clone(),
            host: self.file.host.clone(),
            state: State::Ended,
            trace_events: aggregates.tally.events().saturating_sub(evicted_events),
            trace_dropped: file.trace_dropped + dropped,
            trace_bytes_max: self.file.trace_bytes_max,
            trace_forgotten: evicted_events,
            error: file.error.clone().or(lost),
            ..file
        };
        // The report is written first, so that a run marked as ended has one.
        let has_passed = file.violations.is_empty() && file.outcome == Some(Outcome::Completed);
        let run = if has_passed { None } else { Run::at(&self.folder).ok() };
        let summary = aggregates.tally.summary();
        // The segments of real processes overlap, so only a scan has their events in order.
        if file.mode == Mode::Sim {
            summary.save(&self.folder);
        }
        let report = page(&file, &mut aggregates, summary, run.as_ref());
        let written = write_file(self.folder.join("report.html"), report.as_bytes());
        let written = written.and(write_run_file(&self.folder, &file));
        match error {
            Some(error) => Err(error),
            None => written.map(|()| file),
        }
    }

    /// Waits for the writer thread and returns its totals. Later calls return `None`.
    fn close(&mut self) -> Option<Written> {
        let writer = self.writer.take()?;
        self.queue.lock().is_closed = true;
        self.queue.work.notify_one();
        writer.join().ok()
    }
}

impl Sink for Recorder {
    fn event(&mut self, event: &Event) {
        self.queue.put(event);
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.close();
    }
}

struct EventQueue {
    open: Mutex<Open>,
    /// Notified when there is something to write.
    work: Condvar,
    /// Notified when the queue has free capacity, or the writer has failed.
    room: Condvar,
    /// Whether the producer blocks on a full queue instead of dropping events.
    waits: bool,
}

#[derive(Default)]
struct Open {
    batch: Batch,
    /// The time at which the batch's first event was queued.
    since: Option<Instant>,
    is_closed: bool,
    dropped: u64,
    error: Option<RecordError>,
}

impl EventQueue {
    fn new(waits: bool) -> Self {
        Self { open: Mutex::default(), work: Condvar::new(), room: Condvar::new(), waits }
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        // A panicking thread cannot have left a partial event in the batch.
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn put(&self, event: &Event) {
        let mut open = self.lock();
        while open.is_full() && self.waits && open.error.is_none() {
            open = self.room.wait(open).unwrap_or_else(PoisonError::into_inner);
        }
        if open.is_full() || open.error.is_some() {
            open.dropped += 1;
            return;
        }
        open.batch.push(event);
        let is_first = open.since.is_none();
        if is_first {
            open.since = Some(Instant::now());
        }
        if is_first || open.is_full() {
            drop(open);
            self.work.notify_one();
        }
    }

    /// Waits until the queue is full, closed or `age_max` old, then swaps its events into `batch`. Returns false once
    /// the queue is closed and drained.
    fn take(&self, batch: &mut Batch, age_max: Duration) -> bool {
        let mut open = self.lock();
        loop {
            let age = open.since.map(|since| since.elapsed());
            if open.is_closed || open.is_full() || age.is_some_and(|age| age >= age_max) {
                break;
            }
            open = match age {
                None => self.work.wait(open).unwrap_or_else(PoisonError::into_inner),
                Some(age) => self.work.wait_timeout(open, age_max - age).unwrap_or_else(PoisonError::into_inner).0,
            };
        }
        std::mem::swap(&mut open.batch, batch);
        open.since = None;
        drop(open);
        self.room.notify_all();
        !batch.is_empty()
    }

    fn fail(&self, error: RecordError) {
        let mut open = self.lock();
        open.dropped += open.batch.len() as u64;
        open.batch = Batch::default();
        open.error = Some(error);
        drop(open);
        self.room.notify_all();
    }
}

impl Open {
    fn is_full(&self) -> bool {
        self.batch.len() >= EVENTS_MAX || self.batch.text_bytes() >= TEXT_BYTES_MAX
    }
}

/// The statistics that the writer thread returns when it exits.
#[derive(Default)]
struct Written {
    aggregates: Aggregates,
    /// The number of events that were deleted to stay within the trace size limit.
    evicted_events: u64,
}

/// The writer thread: writes segments until the queue is closed, and aggregates their events.
fn write_segments(queue: &EventQueue, folder: &Path, with_bodies: bool, mut limit: Option<Retention>) -> Written {
    let _guard = PanicGuard { queue, folder };
    let mut batch = Batch::default();
    let (mut aggregates, mut number) = (Aggregates::default(), 0);
    while queue.take(&mut batch, if number < SEGMENTS_MANY { AGE_MAX } else { AGE_MAX_LONG }) {
        batch.sort();
        let path = folder.join(file_name(number));
        if let Err(source) = write_segment(&path, &batch, with_bodies) {
            queue.lock().dropped += batch.len() as u64;
            queue.fail(RecordError::Write { path, source: Arc::new(source) });
            break;
        }
        aggregates.add_all(&batch);
        if let Some(Err(source)) = limit.as_mut().map(|limit| limit.add(number)) {
            queue.fail(RecordError::Write { path: folder.into(), source: Arc::new(source) });
            break;
        }
        number += 1;
        batch.clear();
    }
    Written { aggregates, evicted_events: limit.map_or(0, |limit| limit.evicted_events) }
}

/// Wakes the producer if the writer thread panics, so that it does not wait forever for room in the queue.
struct PanicGuard<'a> {
    queue: &'a EventQueue,
    folder: &'a Path,
}

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let source = Arc::new(io::Error::other("the recorder's thread panicked"));
            self.queue.fail(RecordError::Write { path: self.folder.into(), source });
        }
    }
}

fn write_run_file(folder: &Path, file: &RunFile) -> Result<(), RecordError> {
    let path = folder.join("run.json");
    let json = serde_json::to_vec_pretty(file);
    let json = json.map_err(|error| RecordError::Write { path: path.clone(), source: Arc::new(error.into()) })?;
    if json.len() as u64 > RunFile::BYTES_MAX {
        return Err(RecordError::TooLarge { path, bytes: json.len() as u64 });
    }
    write_file(path, &json)
}

fn write_file(path: PathBuf, bytes: &[u8]) -> Result<(), RecordError> {
    let written = rumormill_fs::replace_with(&path, rumormill_fs::Access::Default, |file| file.write_all(bytes));
    written.map_err(|source| RecordError::Write { path, source: Arc::new(source) })
}
