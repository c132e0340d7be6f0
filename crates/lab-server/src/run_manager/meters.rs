//! An LRU cache of per-recording metrics.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rumormill_trace::{Meter, OpenError, Run, State};

/// Maximum number of recordings whose metrics are cached. Each uses at most a few megabytes.
const KEPT_MAX: usize = 8;

/// Minimum interval between reads of a growing recording, as a multiple of the last read's duration.
const REREAD_FACTOR: u32 = 5;

const REREAD_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Meters {
    /// The cache entries, from least to most recently used.
    known: Mutex<VecDeque<Arc<Entry>>>,
}

struct Entry {
    name: String,
    /// The cached metrics. The lock is held while the recording is read, so that concurrent requests read it only once.
    read: Mutex<Option<Read>>,
}

struct Read {
    meter: Meter,
    /// The length of the recording when it was read.
    events: u64,
    is_ended: bool,
    when: Instant,
    duration: Duration,
}

impl Read {
    fn new(run: &Run) -> Self {
        let when = Instant::now();
        let mut meter = Meter::of(run);
        let is_ended = run.file().state != State::Running;
        if is_ended {
            meter.close();
        }
        Self { meter, events: run.len(), is_ended, when, duration: when.elapsed() }
    }

    /// Whether the cached metrics can be used without checking the recording for new events.
    fn is_fresh(&self) -> bool {
        self.is_ended || self.when.elapsed() < self.duration * REREAD_FACTOR + REREAD_DELAY
    }
}

impl Meters {
    /// Calls `work` with the recording's metrics. A cache miss is slow, because it reads the whole recording.
    ///
    /// # Errors
    /// Fails if there is no such recording.
    pub fn with<T>(&self, runs: &Path, name: &str, work: impl FnOnce(&mut Meter) -> T) -> Result<T, OpenError> {
        let known = self.known(name);
        let mut read = known.read.lock().unwrap_or_else(PoisonError::into_inner);
        let good = match read.take() {
            Some(known) if known.is_fresh() => known,
            known => {
                let run = Run::named(name, runs)?;
                let is_same = |known: &Read| known.events == run.len() && run.file().state == State::Running;
                known.filter(is_same).unwrap_or_else(|| Read::new(&run))
            }
        };
        Ok(work(&mut read.insert(good).meter))
    }

    /// Evicts a recording that was deleted or replaced.
    pub fn forget(&self, name: &str) {
        self.lock().retain(|known| known.name != name);
    }

    fn known(&self, name: &str) -> Arc<Entry> {
        let mut all = self.lock();
        let index = all.iter().position(|known| known.name == name);
        let known = index.and_then(|index| all.remove(index));
        let known = known.unwrap_or_else(|| Arc::new(Entry { name: name.into(), read: Mutex::new(None) }));
        while all.len() >= KEPT_MAX {
            all.pop_front();
        }
        all.push_back(Arc::clone(&known));
        known
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, VecDeque<Arc<Entry>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
