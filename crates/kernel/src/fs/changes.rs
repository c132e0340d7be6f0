//! The changes of nodes. The caller has resolved the paths, and checked that the change is allowed.

use std::ops::Range;

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::FileChange;

use super::image::Change;
use super::journal::Event;
use super::{Attributes, Entry, FileSystem, Inode, Node};

impl FileSystem {
    fn change(&mut self, change: Change, fact: FileChange) {
        for node in change.nodes().chain([change.subject()]) {
            self.copy_up(node);
        }
        let text = self.announce(fact);
        self.record(Event::Change(change, text.clone(), self.now.cast_unsigned()), &text);
    }

    /// Keeps a change for the site that follows its system call, and returns its description in the journal.
    fn announce(&mut self, fact: FileChange) -> String {
        let text = fact.to_string();
        if let Some(changes) = &mut self.watched_changes
            && !self.is_unrecorded
        {
            changes.push(fact);
        }
        text
    }

    /// Creates a node under a name that is free.
    pub(crate) fn add(&mut self, entry: Entry, mut inode: Inode) -> Node {
        self.copy_up(entry.0);
        inode.is_volatile = self.inode(entry.0).is_volatile;
        let node = self.home_of(entry.0).last_node + 1;
        let text = self.announce(FileChange::Create { path: self.describe(&entry) });
        let change = Change::Entries { node, is_directory: inode.is_directory(), removed: None, added: Some(entry) };
        let naming = Event::Change(change, text.clone(), self.now.cast_unsigned());
        self.record(Event::Create(node, inode.into(), Some(naming.into())), &text);
        node
    }

    /// Creates a node that is in no directory. Its entry only describes it.
    pub(crate) fn add_unnamed(&mut self, inode: Inode) -> Node {
        let node = self.home_of(inode.parent()).last_node + 1;
        let text = self.announce(FileChange::Create { path: self.describe(&inode.entry) });
        self.record(Event::Create(node, inode.into(), None), &text);
        node
    }

    pub(crate) fn add_link(&mut self, node: Node, entry: Entry) {
        let fact = FileChange::Link { from: self.name(node), to: self.describe(&entry) };
        self.change(Change::Entries { node, is_directory: false, removed: None, added: Some(entry) }, fact);
    }

    pub(crate) fn remove_entry(&mut self, node: Node, entry: Entry) {
        let fact = FileChange::Remove { path: self.describe(&entry) };
        let is_directory = self.inode(node).is_directory();
        self.change(Change::Entries { node, is_directory, removed: Some(entry), added: None }, fact);
    }

    /// Renames a node. `replaced` is the one that has the new name so far.
    pub(crate) fn move_entry(&mut self, node: Node, from: Entry, to: Entry, replaced: Option<Node>) {
        if let Some(replaced) = replaced {
            self.copy_up(replaced);
        }
        let fact = FileChange::Rename { from: self.describe(&from), to: self.describe(&to) };
        let is_directory = self.inode(node).is_directory();
        self.change(Change::Entries { node, is_directory, removed: Some(from), added: Some(to) }, fact);
    }

    /// Frees a node that nothing has open, if it has no name either.
    pub(crate) fn release(&mut self, node: Node) {
        if self.inode(node).links == 0 {
            self.image_of(node).free(node);
        }
    }

    /// Changes the attributes that `what` names, such as "mode".
    pub(crate) fn set_attributes(&mut self, node: Node, what: &str, change: impl FnOnce(&mut Attributes)) {
        let mut attributes = self.inode(node).attributes.clone();
        attributes.changed = self.now.into();
        change(&mut attributes);
        let fact = FileChange::SetAttribute { path: self.name(node), attribute: what.into() };
        self.change(Change::Attributes(node, attributes.into()), fact);
    }

    /// Writes to a file.
    pub fn write(&mut self, file: Node, offset: u64, data: &[u8]) {
        let fact = FileChange::Write { path: self.name(file), offset: offset as usize, bytes: data.len() };
        self.change(Change::Write(file, offset as usize, data.into()), fact);
    }

    /// Sets the size of a file.
    pub fn truncate(&mut self, file: Node, length: u64) {
        if self.contents(file).is_ok_and(|contents| contents.size() as u64 != length) {
            let bytes = length as usize;
            self.change(Change::Resize(file, bytes), FileChange::Resize { path: self.name(file), bytes });
        }
    }

    pub(crate) fn allocate(&mut self, file: Node, range: Range<usize>) {
        let fact = FileChange::Allocate { path: self.name(file), offset: range.start, bytes: range.len() };
        self.change(Change::Allocate(file, range), fact);
    }

    pub(crate) fn punch(&mut self, file: Node, range: Range<usize>) {
        let fact = FileChange::Punch { path: self.name(file), offset: range.start, bytes: range.len() };
        self.change(Change::Punch(file, range), fact);
    }

    /// Whether a node has a change, or a name, that is not yet durable.
    pub(crate) fn is_dirty(&self, node: Node) -> bool {
        let mut changes = self.home_of(node).disk.unsynced().iter().rev().map(|it| &it.change);
        changes.any(|change| change.subject() == node || change.nodes().any(|changed| changed == node))
    }

    /// `fsync`, or `sync` without a node.
    pub fn sync(&mut self, node: Option<Node>) {
        if let Some(node) = node {
            // A replay must know the directories above it.
            self.copy_up(node);
        } else {
            self.volumes.values_mut().for_each(|replica| replica.record(Event::Sync(None)));
        }
        self.record(Event::Sync(node), &node.map_or("sync".into(), |node| format!("fsync {}", self.name(node))));
    }

    /// Ends an `fsync` that began at this position. fsync(2) promises nothing for what other threads have written since.
    pub(crate) fn end_sync(&mut self, node: Node, began: u64) {
        let newer = || self.disk.unsynced().iter().rev().take_while(|it| it.position > began);
        if !self.behaviours().has(Behaviour::PartialSyncs)
            || !newer().any(|it| it.change.nodes().any(|changed| changed == node))
        {
            return self.sync(Some(node));
        }
        self.record(Event::OvertakenSync(node, newer().count()), &format!("fsync {}", self.name(node)));
    }

    /// Syncs a range, and leaves the rest of the file as it is.
    pub(crate) fn sync_range(&mut self, file: Node, range: Range<usize>) {
        if !self.behaviours().has(Behaviour::PartialSyncs) {
            return self.sync(Some(file));
        }
        self.record(Event::SyncRange(file, range), &format!("sync a write of {}", self.name(file)));
    }

    /// Records that an `fsync` has failed. What it should have written stays readable, but never becomes durable.
    pub fn fail_sync(&mut self, node: Node) {
        self.record(Event::FailedSync(node), &format!("failed fsync {}", self.name(node)));
    }
}
