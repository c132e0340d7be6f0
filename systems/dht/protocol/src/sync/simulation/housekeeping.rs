//! User actions that hide files without meaning to delete or change them: ignore rules, mounts and restores.

use serde::{Deserialize, Serialize};

use super::Bug;
use super::model::{Files, Model};
use crate::sync::index::ancestors;
use crate::sync::{Item, State};

/// The directory that the `Ignore` and `Mount` scenarios hide.
pub(super) const HIDDEN: &[u8] = b"d";

/// A scenario in which files disappear without being deleted. It occurs once in each edited folder, except for
/// `LostContent`, which occurs once on the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// A directory is ignored, removed to free space, and then unignored.
    Ignore,
    /// A directory's files move to a disk mounted at its path, and the disk is later unmounted.
    Mount,
    /// The folder is restored from an incomplete backup, whose files and state were captured at different times.
    Restore,
    /// The ring loses content that indexes refer to.
    LostContent,
}

pub(super) const EVENTS: [(Event, &str); 4] = [
    (Event::Ignore, "ignore"),
    (Event::Mount, "mount"),
    (Event::Restore, "restore"),
    (Event::LostContent, "lost-content"),
];

/// How far a device's `Event` has progressed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Stage {
    /// The scenario has not begun. Holds a backup of the files and of the sync state.
    Before(Box<(Files, State)>),
    /// The directory is hidden. `is_seen` is set once a sync round has run in this stage.
    Hidden {
        is_seen: bool,
    },
    Over,
}

impl Default for Stage {
    fn default() -> Self {
        Self::Before(Box::default())
    }
}

pub(super) fn is_below_hidden(path: &[u8]) -> bool {
    ancestors(path).chain([path]).any(|part| part == HIDDEN)
}

impl Model<'_> {
    /// Whether the scenario `event` is in progress and hides the `HIDDEN` directory.
    pub fn hides(&self, event: Event) -> bool {
        self.config.event == Some(event) && matches!(self.disk.stage, Stage::Hidden { .. })
    }

    /// Whether the scenario is due to start. It waits until the user's edits are published, so that none are lost.
    pub fn is_waiting(&self) -> bool {
        let has_event = self.config.event.is_some_and(|event| event != Event::LostContent) && self.edits_max > 0;
        has_event && matches!(self.disk.stage, Stage::Before(_)) && 3 * self.disk.edits >= 2 * self.edits_max
    }

    /// Advances the scenario between two sync rounds. Returns whether this call started it.
    pub fn advance_event(&mut self, is_published: bool) -> bool {
        let begins = self.is_waiting() && is_published;
        match &mut self.disk.stage {
            Stage::Before(backup) if begins && self.config.event == Some(Event::Restore) => {
                let (mut files, mut state) = std::mem::take(&mut **backup);
                files.folder.retain(|_, node| node.item == Item::Directory || self.rng.chance(0.7));
                files.folder.values_mut().for_each(|node| *node = self.node(node.item));
                let device = self.rng.next_u64();
                match self.config.bug {
                    Some(Bug::TrustsCopies) => state.set_device(device),
                    _ => state.continue_in_copy(device, i64::MAX),
                }
                (self.disk.files, self.disk.state, self.disk.stage) = (files, state, Stage::Over);
            }
            Stage::Before(_) if begins => {
                self.disk.files.folder.retain(|path, _| !is_below_hidden(path));
                if self.config.event == Some(Event::Mount) {
                    let mount_point = self.node(Item::Directory);
                    self.disk.files.folder.insert(HIDDEN.into(), mount_point);
                }
                self.disk.stage = Stage::Hidden { is_seen: false };
            }
            Stage::Before(backup) if self.config.event == Some(Event::Restore) => {
                if self.rng.chance(0.1) {
                    backup.0 = self.disk.files.clone();
                }
                if self.rng.chance(0.1) {
                    backup.1 = self.disk.state.clone();
                }
            }
            Stage::Hidden { is_seen: true } if self.rng.chance(0.3) => self.disk.stage = Stage::Over,
            _ => {}
        }
        if begins {
            self.disk.flushed = self.disk.files.clone();
        }
        if self.config.bug == Some(Bug::TrustsAbsence) {
            self.disk.state.unwatched.clear();
        }
        begins
    }
}
