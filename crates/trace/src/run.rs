//! Reads a run folder, including one that is still being recorded.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rumormill_core::Instant;

use crate::disk::read_bounded;
use crate::events::{EventPosition, Events};
use crate::list::list;
use crate::query::SegmentIndex;
use crate::segment::{self, Projection, ReadError, SegmentInfo};
use crate::{RunFile, State, lock, name};

/// A recorded run, or one that is being recorded.
#[derive(Clone, Debug)]
pub struct Run {
    folder: PathBuf,
    file: RunFile,
    /// Sorted by the time of the first event, then by number.
    segments: Arc<[Segment]>,
    damage: Vec<Damage>,
}

/// A segment of a run, with the metadata from its footer.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) number: u32,
    pub(crate) path: PathBuf,
    pub(crate) info: SegmentInfo,
    /// The segment's event ID ranges, indexed at the first lookup.
    pub(crate) segment_index: OnceLock<Arc<SegmentIndex>>,
    /// Whether retention may evict the segment during a read, which is possible if the recording has a size limit.
    may_be_evicted: bool,
}

impl Segment {
    pub(crate) fn key(&self) -> (Instant, u32) {
        (self.info.first, self.number)
    }

    /// Whether retention has evicted the segment.
    pub(crate) fn is_evicted(&self) -> bool {
        self.may_be_evicted && !self.path.exists()
    }
}

/// A part of a run's events that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Damage {
    /// The file's name.
    pub file: String,
    /// A description of the damage.
    pub why: String,
}

/// Why a run could not be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// There is no such run.
    #[error("{name}: no such run in {}; `rumormill show` and the lab list the recorded runs", runs.display())]
    NotFound {
        /// The requested name.
        name: String,
        /// The folder that was searched.
        runs: PathBuf,
    },
    /// `run.json` cannot be read.
    #[error("{}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// `run.json` is not a valid description of a run.
    #[error("{}: {why}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// A description of the error.
        why: String,
    },
}

impl Run {
    /// Opens a run by its name in the folder `runs` or by its path. The name `latest` selects the newest run.
    /// The path of a `report.html` gives the run's settings and outcome without its events, which suffices to replay it.
    ///
    /// # Errors
    /// When there is no such run, or its `run.json` cannot be read. Corrupt segments are not an error: see
    /// [`Run::damage`].
    pub fn open(run: &str, runs: &Path) -> Result<Self, OpenError> {
        let not_found = || OpenError::NotFound { name: run.into(), runs: runs.into() };
        if run == "latest" {
            let newest = list(runs).into_iter().next().ok_or_else(not_found)?;
            return Self::at(&newest.folder);
        }
        match Self::named(run, runs) {
            Err(OpenError::NotFound { .. }) if Path::new(run).join("run.json").is_file() => Self::at(Path::new(run)),
            Err(OpenError::NotFound { .. }) if run.ends_with(".html") => Ok(Self {
                folder: run.into(),
                file: crate::report::read_embedded(run.as_ref())?,
                segments: Arc::default(),
                damage: vec![Damage { file: run.into(), why: "a report has no events; use `rumormill replay`".into() }],
            }),
            opened => opened,
        }
    }

    /// Opens a run by its name in the folder `runs`. Names that would escape that folder are rejected.
    ///
    /// # Errors
    /// As for [`Run::open`].
    pub fn named(run: &str, runs: &Path) -> Result<Self, OpenError> {
        Self::at(&Self::folder_of(run, runs)?)
    }

    /// Returns the folder that [`Run::named`] would open.
    ///
    /// # Errors
    /// When there is no such run.
    pub fn folder_of(run: &str, runs: &Path) -> Result<PathBuf, OpenError> {
        let folder = runs.join(run);
        if !name::is_plain(run) || !folder.join("run.json").is_file() {
            return Err(OpenError::NotFound { name: run.into(), runs: runs.into() });
        }
        Ok(folder)
    }

    /// Opens the run in this folder.
    ///
    /// # Errors
    /// When its `run.json` cannot be read.
    pub fn at(folder: &Path) -> Result<Self, OpenError> {
        let file = read_file(folder)?;
        let mut run = Self { folder: folder.into(), file, segments: Arc::default(), damage: Vec::new() };
        run.find_segments();
        Ok(run)
    }

    /// Rescans a run that is being recorded. Returns the time of the earliest new event, if there is one.
    ///
    /// # Errors
    /// When its `run.json` can no longer be read. The run is then unchanged.
    pub fn refresh(&mut self) -> Result<Option<Instant>, OpenError> {
        // Reads `run.json` first: if it says that the run has ended, the listing below sees every segment.
        self.file = read_file(&self.folder)?;
        Ok(self.find_segments())
    }

    /// Adds the segments that are not known yet, and returns the time of their earliest event.
    fn find_segments(&mut self) -> Option<Instant> {
        let paths = segment_paths(&self.folder);
        // Eviction rewrites the oldest remaining segment to include the retained state, so reload that segment.
        let may_be_evicted = self.file.trace_bytes_max.is_some();
        let first = paths.first().filter(|_| may_be_evicted).map_or(0, |(number, _)| *number);
        if self.segments.iter().any(|segment| segment.number < first) {
            self.segments = self.segments.iter().filter(|segment| segment.number > first).cloned().collect();
        }
        let known: BTreeSet<u32> = self.segments.iter().map(|segment| segment.number).collect();
        let mut damage = missing(&paths, first);
        let next = paths.last().map_or(0, |(number, _)| number.saturating_add(1));
        let mut new = Vec::new();
        for (number, path) in paths.into_iter().filter(|(number, _)| !known.contains(number)) {
            match SegmentInfo::read(&path) {
                Ok(info) => new.push(Segment { number, path, info, segment_index: OnceLock::new(), may_be_evicted }),
                Err(ReadError { why, .. }) => damage.push(Damage { file: segment::file_name(number), why }),
            }
        }
        self.damage = damage;
        let first = new.iter().map(|segment| segment.info.first).min();
        if first.is_some() {
            new.extend(self.segments.iter().cloned());
            new.sort_by_key(Segment::key);
            self.segments = new.into();
        }
        // The last segments leave no gap in the numbers, so only the count in `run.json` shows their loss.
        if self.damage.is_empty() && self.len() < self.file.trace_events {
            let why = format!("missing; the run had {} events, of which {} remain", self.file.trace_events, self.len());
            self.damage.push(Damage { file: segment::file_name(next), why });
        }
        first
    }

    /// Returns the run's settings and outcome. A run whose recorder exited before the end is [`State::Interrupted`].
    #[must_use]
    pub fn file(&self) -> &RunFile {
        &self.file
    }

    /// Returns the run's folder.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the unreadable and the missing segments. Reads skip the affected events.
    #[must_use]
    pub fn damage(&self) -> &[Damage] {
        &self.damage
    }

    /// Returns the number of events according to the footers of the readable segments.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.segments.iter().map(|segment| segment.info.events).sum()
    }

    /// Whether the run has no events.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the events in time order, with simultaneous ones in recording order. The iterator buffers a few thousand
    /// events for each segment that it has open.
    #[must_use]
    pub fn events(&self) -> Events {
        Events::new(Arc::clone(&self.segments))
    }

    /// Returns the readable segments, sorted by the time of their first event.
    pub(crate) fn segments(&self) -> &[Segment] {
        &self.segments
    }

    /// Returns the events from `since` on, decoding only the needed columns.
    pub(crate) fn events_since(&self, projection: Projection, since: Instant) -> Events {
        Events::since(Arc::clone(&self.segments), projection, since)
    }

    /// Returns the events starting at `position`, which comes from [`Events::place`].
    #[must_use]
    pub fn events_from(&self, position: &EventPosition) -> Events {
        Events::from_position(Arc::clone(&self.segments), position)
    }
}

/// Reads a run's `run.json`, and detects whether the run was interrupted.
pub(crate) fn read_file(folder: &Path) -> Result<RunFile, OpenError> {
    let path = folder.join("run.json");
    let bytes = match read_bounded(&path, RunFile::BYTES_MAX) {
        Ok(bytes) => bytes,
        Err(source) => return Err(OpenError::Read { path, source }),
    };
    let mut file = RunFile::parse(&bytes).map_err(|why| OpenError::Malformed { path, why })?;
    if let Some(name) = folder.file_name() {
        // The folder may have been renamed, and runs are found by their folder's name.
        file.name = name.to_string_lossy().into_owned();
    }
    if file.state == State::Running && !lock::is_held(folder) {
        // The run may have ended between the read and the lock check.
        let again = read_bounded(&folder.join("run.json"), RunFile::BYTES_MAX).ok();
        let ended = again.and_then(|bytes| RunFile::parse(&bytes).ok()).filter(|file| file.state == State::Ended);
        file = ended.unwrap_or(RunFile { state: State::Interrupted, ..file });
    }
    Ok(file)
}

/// Returns the segment files in a folder, sorted by number.
fn segment_paths(folder: &Path) -> Vec<(u32, PathBuf)> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<(u32, PathBuf)> =
        entries.filter_map(|entry| Some((segment::number(entry.file_name().to_str()?)?, entry.path()))).collect();
    paths.sort_unstable();
    paths
}

/// Reports gaps in the segment numbering, starting at `next`.
fn missing(paths: &[(u32, PathBuf)], mut next: u32) -> Vec<Damage> {
    let mut missing = Vec::new();
    for &(number, _) in paths {
        if number > next {
            let last =
                if number - next > 1 { format!(" to {}", segment::file_name(number - 1)) } else { String::new() };
            missing.push(Damage { file: segment::file_name(next) + &last, why: "missing".into() });
        }
        next = number.saturating_add(1);
    }
    missing
}
