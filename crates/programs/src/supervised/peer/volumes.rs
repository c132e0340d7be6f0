//! Passes on what hosts do in the volumes that they share. No fault of the network delays that.

use std::sync::Arc;

use rumormill_kernel::linux::VolumeUpdate;

use super::{Config, Supervised, lock};

/// A run keeps all updates, since a host that restarts needs them.
const BYTES_MAX: usize = 1 << 30;

#[derive(Default)]
pub(super) struct VolumeLog {
    updates: Vec<Arc<VolumeUpdate>>,
    bytes: usize,
}

impl Supervised {
    /// Returns what this life of the host has not seen yet.
    pub(super) fn new_updates(&self, config: &Config) -> Vec<Arc<VolumeUpdate>> {
        let Some(container) = &self.host(config).container else { return Vec::new() };
        let is_mounted = |update: &&Arc<VolumeUpdate>| container.mounts_volume(update.volume);
        lock(&config.volumes).updates[self.seen_updates..].iter().filter(is_mounted).cloned().collect()
    }

    pub(super) fn share_updates(&mut self, config: &Config, updates: &[Arc<VolumeUpdate>]) {
        let mut log = lock(&config.volumes);
        log.bytes += updates.iter().map(|update| update.bytes()).sum::<usize>();
        log.updates.extend_from_slice(updates);
        self.seen_updates = log.updates.len();
        if log.bytes > BYTES_MAX {
            self.refuse(
                config,
                &format!("and the others wrote more than {} GiB to shared volumes; shorten the run", BYTES_MAX >> 30),
            );
        }
    }
}
