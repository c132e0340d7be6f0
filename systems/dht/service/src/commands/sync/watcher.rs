//! Waits for changes in a folder.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};

use notify::{Config, ErrorKind, Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _};
use rumormill_cli::output;
use rumormill_dht_protocol::sync::METADATA;

/// The debounce interval: a scan starts once the folder has had no file system events for this long.
const QUIET: Duration = Duration::from_millis(200);
/// The maximum debounce delay before a scan.
const SETTLE_MAX: Duration = Duration::from_secs(3);
/// The longer maximum that applies while files keep being deleted, so that one scan sees a whole mass deletion.
const DELETING_MAX: Duration = Duration::from_secs(600);

pub(super) struct Watcher {
    /// File system events; `true` marks a deletion.
    events: Receiver<bool>,
    _open: (Sender<bool>, Option<RecommendedWatcher>),
}

fn warn(error: &notify::Error) {
    let why = match error.kind {
        ErrorKind::MaxFilesWatch => {
            "the limit of watches is reached; raise the sysctl fs.inotify.max_user_watches".into()
        }
        _ => error.to_string(),
    };
    output::warning(&format!("cannot watch all of the folder, so some changes wait for the next rescan: {why}"));
}

impl Watcher {
    pub fn new(folder: &Path) -> Self {
        let (sender, events) = mpsc::channel();
        let handler = sender.clone();
        let is_own = |path: &std::path::PathBuf| path.iter().any(|name| name == METADATA);
        let mut has_warned = false;
        let handler = move |event: notify::Result<Event>| match event {
            Ok(event) if !event.paths.is_empty() && event.paths.iter().all(is_own) => {}
            Ok(event) => _ = handler.send(matches!(event.kind, EventKind::Remove(_))),
            Err(error) => {
                if matches!(error.kind, ErrorKind::MaxFilesWatch) && !std::mem::replace(&mut has_warned, true) {
                    warn(&error);
                }
                _ = handler.send(false);
            }
        };
        let config = Config::default().with_follow_symlinks(false).with_event_kinds(EventKindMask::CORE);
        let watcher = RecommendedWatcher::new(handler, config)
            .and_then(|mut watcher| watcher.watch(folder, RecursiveMode::Recursive).map(|()| watcher))
            .inspect_err(warn);
        Self { events, _open: (sender, watcher.ok()) }
    }

    /// Waits up to `timeout` for a change, and then until the folder is quiet. Returns whether anything changed.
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
