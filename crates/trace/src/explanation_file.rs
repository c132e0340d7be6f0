//! `explanation.json`, which stores why a simulation failed. It is separate so that listing runs need not read it.

use rumormill_core::explanation::Explanation;

use crate::disk::read_bounded;
use crate::{Recorder, Run};

const NAME: &str = "explanation.json";

/// The largest file that is read, in bytes.
const BYTES_MAX: u64 = 4 << 20;

impl Recorder {
    /// Stores the explanation of the run's first violation, or of its outcome if it has none. A failed write is
    /// ignored, because readers fall back to the trace.
    pub fn save_explanation(&self, explanation: &Explanation) {
        if let Ok(json) = serde_json::to_string_pretty(explanation) {
            let _ = rumormill_fs::replace(&self.folder().join(NAME), &json);
        }
    }
}

impl Run {
    /// Reads the [stored explanation](Recorder::save_explanation). Returns `None` if it is missing or unreadable.
    #[must_use]
    pub fn explanation(&self) -> Option<Explanation> {
        serde_json::from_slice(&read_bounded(&self.folder().join(NAME), BYTES_MAX).ok()?).ok()
    }
}
