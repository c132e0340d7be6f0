//! A container: a host that may finish for good, and that shares volumes. No fault of the network delays their updates.
//!
//! Each kernel has a copy of a shared volume, and gets the others' changes and locks with its next activation.

use std::sync::Arc;

use rumormill_kernel::linux::VolumeUpdate;

use super::{Cx, Role};
use crate::deployment::container::Container;
use crate::{Config, Supervised, lock};

/// A run keeps all updates, since a host that restarts needs them.
const BYTES_MAX: usize = 1 << 30;

/// The command's id under Docker's init. Each start has the same ids, so a stale PID file names a living process.
const CONTAINER_PID: u32 = 7;

#[derive(Default)]
pub(crate) struct VolumeLog {
    updates: Vec<Arc<VolumeUpdate>>,
    bytes: usize,
}

pub(super) struct Contained {
    container: Arc<Container>,
    /// How many of the run's updates this life has seen.
    seen_updates: usize,
}

impl Contained {
    pub fn new(container: Arc<Container>) -> Self {
        Self { container, seen_updates: 0 }
    }
}

impl Role for Contained {
    fn fixed_pid(&self) -> Option<u32> {
        Some(CONTAINER_PID)
    }

    fn missed_updates(&self, config: &Config) -> Option<Vec<Arc<VolumeUpdate>>> {
        let log = lock(&config.volumes);
        let unseen = log.updates[self.seen_updates..].iter();
        Some(unseen.filter(|update| self.container.mounts_volume(update.volume)).cloned().collect())
    }

    fn on_outcome(&mut self, host: &Supervised, cx: &Cx<'_>, _: &[(u8, String)], updates: &[Arc<VolumeUpdate>]) {
        let mut log = lock(&cx.config.volumes);
        log.bytes += updates.iter().map(|update| update.bytes()).sum::<usize>();
        log.updates.extend_from_slice(updates);
        self.seen_updates = log.updates.len();
        if log.bytes > BYTES_MAX {
            let limit = BYTES_MAX >> 30;
            let why = format!("and the others wrote more than {limit} GiB to shared volumes; shorten the run");
            host.refuse(cx.config, why);
        }
    }

    fn judge_final_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Result<(), &'static str> {
        if !host.fate.has_failed && !host.must_keep_running(cx) {
            host.finish(cx.config);
            host.note_end(cx);
        }
        Ok(())
    }
}
