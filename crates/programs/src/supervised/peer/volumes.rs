//! Passes on what hosts do in the volumes that they share. No fault of the network delays that.

use std::sync::Arc;

use rumormill_core::Context;
use rumormill_core::plan::Ending;
use rumormill_core::trace::OMITTED;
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
        let is_mounted = |update: &&Arc<VolumeUpdate>| container.shared_mounts().any(|(_, it)| it == update.volume);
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

    /// Lets the summary say which files a power cut has not tested.
    pub(super) fn note_spared_volumes(&self, cx: &mut Context<'_, Self>) {
        let had_power_cut = cx.situation().incarnation > 0 && cx.situation().ending == Ending::PowerCut;
        let mounts = self.host(cx.config).container.iter().flat_map(|container| container.shared_mounts());
        for (mount, _) in mounts.filter(|(mount, _)| had_power_cut && !mount.is_read_only) {
            cx.publish(OMITTED, 0, format_args!("cut no power to the shared volume {}", mount.path.escape_ascii()));
        }
    }
}
