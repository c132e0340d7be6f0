//! InstallSnapshot (chapter 5), receiver side. The layer above stores the snapshot; Raft needs only its metadata.

use rumormill_core::Context;

use super::message::{Command, SnapshotMetadata};
use super::{Raft, Role};

impl<C: Command> Raft<C> {
    /// Continues from another member's snapshot, which the layer above has installed.
    pub(super) fn install_snapshot(&mut self, cx: &mut Context<'_, Self>, metadata: SnapshotMetadata) {
        if metadata.index <= self.commit || self.role() == Role::Leader || !metadata.is_sound() {
            return;
        }
        let SnapshotMetadata { index, members, .. } = metadata.clone();
        // Compare with the committed membership: a peer whose addition was never committed has not been removed.
        let before = self.log.snapshot_metadata_at(self.commit).unwrap_or_default().members;
        self.log.install(cx, metadata);
        self.commit = index;
        cx.note(format_args!("installs a snapshot up to index {index}"));
        self.commit_membership(cx, index, members, &before);
        self.follow(cx, self.leader);
    }
}
