//! `summary.json`, which spares the readers of a finished simulation a scan of all its events.

use std::path::Path;

use super::Summary;
use crate::Run;
use crate::disk::read_bounded;

const NAME: &str = "summary.json";

/// The largest file that is read, in bytes.
const BYTES_MAX: u64 = 4 << 20;

impl Summary {
    /// Stores the summary in a run's folder. A failed write is ignored, because readers then scan the events.
    pub(crate) fn save(&self, folder: &Path) {
        if let Ok(json) = serde_json::to_string(self) {
            let _ = rumormill_fs::replace(&folder.join(NAME), &json);
        }
    }

    /// Returns the stored summary, if the run still has all the events that it counts.
    pub(super) fn stored(run: &Run) -> Option<Self> {
        let summary: Self = serde_json::from_slice(&read_bounded(&run.folder().join(NAME), BYTES_MAX).ok()?).ok()?;
        Some(summary).filter(|summary| summary.events == run.len() && run.damage().is_empty())
    }
}
