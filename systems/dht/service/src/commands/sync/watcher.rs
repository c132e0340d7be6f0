//! Waits for changes in a folder.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};

use notify::{Config, Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _};
use rumormill_cli::output;
use rumormill_dht_protocol::sync::METADATA;

/// A scan waits until the folder has been quiet for this long.
const QUIET: Duration = Duration::from_millis(200);
/// It waits at most this long, unless files are still being deleted: a mass deletion must be seen as one.
const SETTLE_MAX: Duration = Duration::from_secs(3);
const DELETING_MAX: Duration = Duration::from_secs(600);

pub(super) struct Watcher {
    /// Whether each event is a deletion.
    events: Receiver<bool>,
    _open: (Sender<bool>, Option<RecommendedWatcher>),
}

impl Watcher {
    pub fn new(folder: &Path) -> Self {
        let (sender, events) = mpsc::channel();
        let handler = sender.clone();
        let is_own = |path: &std::path::PathBuf| path.iter().any(|name| name == METADATA);
        let handler = move |event: notify::Result<Event>| match event {
            Ok(event) if !event.paths.is_empty() && event.paths.iter().all(is_own) => {}
            event => _ = handler.send(event.is_ok_and(|event| matches!(event.kind, EventKind::Remove(_)))),
        };
        let config = Config::default().with_follow_symlinks(false).with_event_kinds(EventKindMask::CORE);
        let watcher = RecommendedWatcher::new(handler, config)
            .and_then(|mut watcher| watcher.watch(folder, RecursiveMode::Recursive).map(|()| watcher))
            .inspect_err(|error| {
                output::warning(&format!("cannot watch the folder, so only rescans find changes: {error}"))
            });
        Self { events, _open: (sender, watcher.ok()) }
    }

    /// Waits this long for a change, and then until the changes pause. Returns whether there was one.
    pub fn wait(&self, timeout: Duration) -> bool {
        let Ok(mut is_deleting) = self.events.recv_timeout(timeout) else { return false };
        let (first, mut checked) = (Instant::now(), Instant::now());
        while let Ok(is_deletion) = self.events.recv_timeout(QUIET) {
            is_deleting |= is_deletion;
            if checked.elapsed() > SETTLE_MAX {
                if !std::mem::take(&mut is_deleting) || first.elapsed() > DELETING_MAX {
                    break;
                }
                checked = Instant::now();
            }
        }
        true
    }
}
