//! Lists the recorded runs and caches those that are open for playback.

use std::collections::{HashMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use rumormill_trace::{Listed, OpenError, Run};

use crate::playback::Playback;
use crate::view::RunLine;
use crate::view::log::{Answer, Filter, Question};

/// Maximum number of recordings kept in memory.
const OPEN_MAX: usize = 4;

/// The recordings in a directory.
pub(crate) struct Recordings {
    runs_dir: PathBuf,
    /// The open recordings by name, from least to most recently used; at most [`OPEN_MAX`].
    open: Mutex<VecDeque<(String, Arc<Playback>)>>,
    /// Cached list entries for the finished recordings, by directory.
    lines: Mutex<HashMap<PathBuf, (Version, RunLine)>>,
}

/// A file's modification time and length, used to detect changes.
type Version = (SystemTime, u64);

impl Recordings {
    pub fn new(runs_dir: PathBuf) -> Self {
        Self { runs_dir, open: Mutex::default(), lines: Mutex::default() }
    }

    /// Lists all recordings, newest first. A finished recording is reread only if its `run.json` has changed.
    pub fn list(&self) -> Vec<RunLine> {
        let mut known = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        let mut seen = HashMap::new();
        let folders = rumormill_trace::folders(&self.runs_dir);
        let lines = folders.into_iter().map(|(name, folder)| {
            let version = version(&folder);
            let (line, version) = match known.remove(&folder) {
                Some((last, line)) if Some(last) == version => (line, version),
                _ => {
                    let listed = Listed::read(name, folder.clone());
                    let is_ended = listed.run.as_ref().is_ok_and(|file| file.state == rumormill_trace::State::Ended);
                    (line(listed), version.filter(|_| is_ended))
                }
            };
            seen.extend(version.map(|version| (folder, (version, line.clone()))));
            line
        });
        let lines = lines.collect();
        *known = seen;
        lines
    }

    /// Opens the named recording. Events load on a background thread; browser clients can subscribe meanwhile.
    ///
    /// # Errors
    /// Fails if there is no such recording, or if its description cannot be read.
    pub fn open(&self, name: &str) -> Result<Arc<Playback>, OpenError> {
        let mut open = self.lock();
        let known = open.iter().position(|(known, _)| known == name).and_then(|place| open.remove(place));
        let playback = match known {
            Some((_, playback)) => playback,
            None => Playback::open(Run::named(name, &self.runs_dir)?),
        };
        while open.len() >= OPEN_MAX {
            open.pop_front().into_iter().for_each(|(_, oldest)| oldest.close());
        }
        open.push_back((name.to_owned(), Arc::clone(&playback)));
        Ok(playback)
    }

    /// Closes a recording that is about to be deleted.
    pub fn forget(&self, name: &str) {
        self.lock().retain(|(known, playback)| {
            if known == name {
                playback.close();
            }
            known != name
        });
    }

    pub fn close(&self) {
        self.lock().drain(..).for_each(|(_, playback)| playback.close());
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, VecDeque<(String, Arc<Playback>)>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the modification time and length of the run's `run.json`.
fn version(folder: &Path) -> Option<Version> {
    let about = folder.join("run.json").metadata().ok()?;
    Some((about.modified().ok()?, about.len()))
}

/// Searches the recording in `folder` and returns the newest log lines that match `filter`.
///
/// # Errors
/// Fails if there is no recording.
pub(crate) fn query_log(folder: &Path, filter: Filter, before: Option<u64>, limit: usize) -> Result<Answer, OpenError> {
    let run = Run::at(folder)?;
    let mut query = Question::new(filter, before, limit);
    for event in run.events().flatten() {
        query.take(&event);
        if query.is_over() {
            break;
        }
    }
    Ok(query.answer())
}

/// Converts a recording to its entry in the run list. If the recording is unreadable, the entry carries the error.
fn line(listed: Listed) -> RunLine {
    let folder = listed.folder.display().to_string();
    match listed.run {
        Ok(file) => RunLine { id: listed.name, ..RunLine::recorded(&file, folder) },
        Err(why) => {
            let nothing = rumormill_trace::RunFile { state: rumormill_trace::State::Ended, ..Default::default() };
            let (id, name) = (listed.name.clone(), listed.name);
            RunLine { id, name, error: Some(why), ..RunLine::recorded(&nothing, folder) }
        }
    }
}
