//! What Linux has written to the disk by itself when the power fails.
//!
//! The times are the defaults in the kernel's `admin-guide/sysctl/vm.rst` and `admin-guide/ext4.rst`. So a change of
//! metadata is durable within 5 s, and data after 30 to 40 s.

use std::collections::BTreeMap;

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use super::durability::Unsynced;
use super::image::Change;
use crate::SECOND;

/// The period of the journal's commits (`commit`), and of the flusher threads (`dirty_writeback_centisecs`).
pub(crate) const WRITE_BACK_PERIOD: u64 = 5 * SECOND;

/// How long a file stays dirty before a flusher takes it (`dirty_expire_centisecs`).
const DIRTY_EXPIRY: u64 = 30 * SECOND;

/// The monotonic times that decide what a power cut can still reach.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct WriteBack {
    pub power_cut_at: u64,
    /// The end of the host's first start, if that counts as long ago.
    pub durable_until: Option<u64>,
}

/// Returns the first time after `time` at which a periodic task with this phase runs.
fn next_round(time: u64, phase: u64) -> u64 {
    (time + phase + 1).next_multiple_of(WRITE_BACK_PERIOD) - phase
}

impl WriteBack {
    /// Says for each change whether it has reached the disk. The seed decides the phases of the periodic tasks.
    pub fn covered(self, changes: &[Unsynced], seed: u64) -> Vec<bool> {
        let mut rng = Rng::new(!seed);
        let (commit_phase, flusher_phase) = (rng.below(WRITE_BACK_PERIOD), rng.below(WRITE_BACK_PERIOD));
        // A file's age counts from its first dirty page, and the flusher then takes all of them.
        let mut flushes = BTreeMap::new();
        let is_covered = |it: &Unsynced| {
            if self.durable_until.is_some_and(|end| it.date <= end) {
                return true;
            }
            let mut written_at = it.date;
            if let Change::Write(file, ..) = it.change {
                let flush = flushes.entry(file).or_insert(0);
                if *flush <= it.date {
                    *flush = next_round(it.date + DIRTY_EXPIRY, flusher_phase);
                }
                written_at = *flush;
            }
            // The blocks and the length of written data are metadata too.
            next_round(written_at, commit_phase) <= self.power_cut_at
        };
        changes.iter().map(is_covered).collect()
    }
}
