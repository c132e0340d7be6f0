//! A model of a folder's data on the ring: the device list, the indexes and garbage-collected content.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use super::Bug;
use crate::ring::Id;
use crate::sync::{Entry, Index};

/// The data that a device publishes after a round.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Publication {
    pub device: u64,
    /// The publisher's sync round number. The ring ignores a publication that is older than the one it has.
    pub round: u64,
    /// The device list as the publisher last read it, plus the publisher itself.
    pub devices: BTreeSet<u64>,
    pub index: Index,
    /// The content to upload before the index is published.
    pub uploads: BTreeSet<Id>,
    /// The content that the device could not download, and asks the others to upload again.
    pub missing: BTreeSet<Id>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Ring {
    /// The ring's version, which is incremented on every change.
    pub version: u64,
    pub devices: BTreeSet<u64>,
    pub published: BTreeMap<u64, Publication>,
    pub contents: BTreeSet<Id>,
    /// A device whose publication was accepted although one of its uploads was missing.
    pub unreadable: Option<u64>,
    has_lost_contents: bool,
}

impl Ring {
    /// Returns the publications visible to device `own`: its own and those of all listed devices.
    pub fn visible(&self, own: u64) -> impl Iterator<Item = &Publication> {
        self.published.values().filter(move |it| it.device == own || self.devices.contains(&it.device))
    }

    /// Verifies the uploads, registers the device and replaces its index, atomically with respect to GC.
    pub fn publish(&mut self, publication: Publication, bug: Option<Bug>) {
        let is_complete = publication.uploads.is_subset(&self.contents);
        let is_stale = self.published.get(&publication.device).is_some_and(|newer| newer.round >= publication.round);
        if is_stale || !is_complete && bug != Some(Bug::SkipsVerification) {
            return;
        }
        self.unreadable = self.unreadable.or((!is_complete).then_some(publication.device));
        if bug == Some(Bug::OverwritesDevices) {
            self.devices.clear();
        }
        self.devices.extend(&publication.devices);
        self.published.insert(publication.device, publication);
    }

    /// Removes the content that no index refers to, including the uploads of a disconnected device.
    pub fn collect_garbage(&mut self) {
        let referenced = contents(self.published.values().map(|it| &it.index));
        self.contents.retain(|content| referenced.contains(content));
    }

    /// Drops about half of the content, once per run, to model uploads that were never verified.
    pub fn lose_contents(&mut self, rng: &mut Rng) {
        if self.contents.len() >= 2 && !std::mem::replace(&mut self.has_lost_contents, true) {
            self.contents.retain(|_| rng.chance(0.5));
        }
    }
}

/// The content hashes that any of `indexes` refers to.
pub(super) fn contents<'a>(indexes: impl IntoIterator<Item = &'a Index>) -> BTreeSet<Id> {
    indexes.into_iter().flat_map(Index::values).filter_map(Entry::content).map(|content| content.hash).collect()
}
