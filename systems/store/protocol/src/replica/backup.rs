//! Reads a replica's state for backups and content comparisons, and builds the disk of a restored replica.

use rumormill_core::PeerId;

use super::Replica;
use super::checkpoint_slice::Slice;
use super::consensus::AppliedState;
use super::disk::{self, Meta};
use crate::{Application, Replicas, Timestamp};

/// The approximate size of each slice when a checkpoint is rebuilt from a backup.
const SLICE_BYTES: usize = 64 << 10;

impl<A: Application> Replica<A> {
    /// Returns the exact set of updates in [`Replica::value`], or `None` while the executed updates of some stream have
    /// a gap. Two replicas that return the same set must have the same digest.
    #[must_use]
    pub fn executed_set(&self) -> Option<Timestamp> {
        let mut executed = self.value_timestamp.clone();
        self.members.ended.shorten(&mut executed);
        self.has_executed(&executed).then_some(executed)
    }

    /// Whether this replica has executed all of `updates`, except those known to be permanently lost.
    #[must_use]
    pub fn has_executed(&self, updates: &Timestamp) -> bool {
        !self.is_tainted && self.members.ended.covers(self.log.executed(), updates)
    }

    /// Returns the greatest HLC time that this replica has seen.
    #[must_use]
    pub fn latest_time(&self) -> u64 {
        self.latest_time
    }
}

/// Builds the initial disk records for the `founders` of a new store from an earlier store's state: its
/// [parts](Application::part) and its [`Replica::latest_time`].
pub fn restored_disk(founders: Vec<PeerId>, time: u64, parts: Vec<(Vec<u8>, Vec<u8>)>) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut slices: Vec<Slice> = Vec::new();
    for (key, part) in parts {
        let mut slice = slices.pop_if(|slice| slice.bytes < SLICE_BYTES).unwrap_or_default();
        slice.part(key, Some(part));
        slices.push(slice);
    }
    let cursor = AppliedState { time, replicas: Replicas { version: 0, members: founders }, ..AppliedState::default() };
    disk::of_checkpoint(Meta { latest_time: time, cursor, ..Meta::default() }, &slices)
}
