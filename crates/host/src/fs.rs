//! A host's files. They are a function of a journal of changes, which the caller keeps on the simulator's disk.

mod image;
mod power_cut;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use libc::{EBUSY, EEXIST, EINVAL, EISDIR, ENAMETOOLONG, ENOENT, ENOTDIR, ENOTEMPTY, EPERM};
use rumormill_core::plan::{Ending, FileSystemModel, Situation};
use rumormill_core::{Context, Protocol};
use serde::{Deserialize, Serialize};

use crate::Errno;
pub use image::Contents;
use image::{Change, Entry, Image};
use power_cut::Unsynced;

/// The number of a file or a directory.
pub type Node = u64;

/// The root directory.
pub const ROOT: Node = 1;

/// `/tmp`, the only other node of a new file system.
const TMP: Node = 2;

/// The maximum size of a file.
pub const FILE_BYTES_MAX: u64 = 256 << 20;

const NAME_MAX: usize = 255;

/// The unit in which Linux writes a file back.
const PAGE_BYTES: usize = 4096;

/// An entry of the journal, in the form of a key and a value for the simulator's disk.
#[derive(Serialize, Deserialize)]
pub struct Record {
    /// The record's position and a description. Keys sort in the order of the journal.
    pub key: String,
    /// The encoded event.
    pub value: Vec<u8>,
    /// Whether it must be durable before the program goes on.
    pub is_awaited: bool,
}

impl Record {
    /// Writes the record to a peer's disk.
    pub fn store<P: Protocol>(self, cx: &mut Context<'_, P>) {
        let write = if self.is_awaited { Context::write } else { Context::write_behind };
        write(cx, self.key.into(), Some(self.value));
    }
}

#[derive(Serialize, Deserialize)]
enum Event {
    /// A change, with its description and its time.
    Change(Change, String, u64),
    /// An `fsync` of one node, or of all.
    Sync(Option<Node>),
    /// After a failed `fsync`, Linux marks the pages as clean, so that no later one writes them.
    FailedSync(Node),
    /// A power cut under the strict model, with its seed.
    StrictPowerCut(u64),
    /// A power cut under the default model.
    PowerCut(u64),
    /// The sync of a write with `O_DSYNC`.
    SyncRange(Node, Range<usize>),
}

/// A file system in which `fsync` of a file makes its contents durable, and `fsync` of a directory its entries. Its
/// [model](FileSystemModel) decides what else survives a power cut.
pub struct FileSystem {
    /// `None` is the strict model of release 0.1.2, in which `O_DSYNC` syncs a whole file.
    model: Option<FileSystemModel>,
    current: Image,
    durable: Image,
    unsynced: Vec<Unsynced>,
    /// Whether a failed `fsync` has left data that is readable but will never be durable.
    has_failed_sync: bool,
    /// The number of records so far.
    position: u64,
    last_node: Node,
    /// The last entry of each node, for descriptions.
    names: BTreeMap<Node, Entry>,
    /// When each node was created or last written. For those that a host starts with it is 0.
    modified: BTreeMap<Node, u64>,
    /// The time of further changes, which the caller sets.
    pub now: u64,
    /// The new records, which the caller takes.
    pub journal: Vec<Record>,
}

/// The result of resolving a path whose last component may be missing.
struct Found {
    entry: Entry,
    node: Option<Node>,
    /// Whether the path ends with a slash.
    needs_directory: bool,
}

#[allow(missing_docs, reason = "the methods without comments are the system calls of the same names")]
impl FileSystem {
    /// Replays a journal when a host starts, and cuts the power unless only its processes had ended. Returns the file
    /// system, and a description of each loss. `initial` is that of [`FileSystem::replay`].
    #[doc(hidden)]
    #[must_use]
    pub fn mount(initial: &[(String, String)], records: &[Vec<u8>], run: Situation, seed: u64) -> (Self, Vec<String>) {
        let mut files = Self { model: run.file_system, ..Self::replay(initial, records) };
        let has_lost_power = match run.ending {
            Ending::PowerCut => true,
            Ending::Kill => false,
            // In release 0.1.2, every start followed a power cut.
            Ending::Shutdown => run.file_system.is_none(),
        };
        let losses = if has_lost_power { files.cut_power(seed) } else { Vec::new() };
        (files, losses)
    }

    /// Replays a journal and cuts the power, under the strict model. Returns the file system, and a description of each loss.
    #[must_use]
    pub fn recover(records: &[Vec<u8>], seed: u64) -> (Self, Vec<String>) {
        Self::mount(&[], records, Situation::default(), seed)
    }

    /// Replays a journal on a file system that starts with these files, given by absolute paths and contents. A path
    /// that ends with a slash is a directory.
    #[must_use]
    pub fn replay(initial: &[(String, String)], records: &[Vec<u8>]) -> Self {
        let ((current, durable, unsynced, journal), names) =
            (Default::default(), [(TMP, (ROOT, b"tmp".into()))].into());
        let mut files = Self {
            model: None,
            has_failed_sync: false,
            current,
            durable,
            unsynced,
            position: 0,
            last_node: TMP,
            names,
            modified: BTreeMap::new(),
            now: 0,
            journal,
        };
        for (path, contents) in initial {
            path.match_indices('/').for_each(|(end, _)| _ = files.create(ROOT, &path.as_bytes()[..end], true));
            files
                .create(ROOT, path.as_bytes(), false)
                .into_iter()
                .for_each(|it| files.write(it, 0, contents.as_bytes()));
        }
        files.apply(Event::Sync(None));
        (files.position, files.journal) = (records.len() as u64, Vec::new());
        // A fault of the simulator's disk can leave a record that cannot be decoded.
        records.iter().filter_map(|record| postcard::from_bytes(record).ok()).for_each(|it| drop(files.apply(it)));
        files
    }

    /// Loses or tears some of what was not synced, and returns a description of each loss.
    pub fn cut_power(&mut self, seed: u64) -> Vec<String> {
        let is_dirty = !self.unsynced.is_empty() || self.has_failed_sync && self.model.is_some();
        let cut = if self.model == Some(FileSystemModel::Default) { Event::PowerCut } else { Event::StrictPowerCut };
        let losses = if is_dirty { self.record(cut(seed), "power cut") } else { Vec::new() };
        self.current.clone_from(&self.durable); // also without a cut, because of a failed `fsync`
        losses
    }

    fn record(&mut self, event: Event, text: &str) -> Vec<String> {
        self.position += 1;
        let (value, is_awaited) =
            (postcard::to_stdvec(&event).unwrap_or_default(), !matches!(event, Event::Change(..)));
        self.journal.push(Record { key: format!("{:07} {text}", self.position), value, is_awaited });
        self.apply(event)
    }

    fn change(&mut self, change: Change, text: String) {
        self.record(Event::Change(change, text.clone(), self.now), &text);
    }

    fn apply(&mut self, event: Event) -> Vec<String> {
        match event {
            Event::Change(change, text, time) => {
                match change {
                    Change::Entries { node, .. } => _ = self.modified.entry(node).or_insert(time),
                    Change::Write(file, ..) | Change::Resize(file, _) => _ = self.modified.insert(file, time),
                }
                if let Change::Entries { node, added: Some(entry), .. } = &change {
                    self.last_node = self.last_node.max(*node);
                    self.names.insert(*node, entry.clone());
                }
                self.current.apply(&change);
                self.unsynced.push(Unsynced { change, text, is_committed: false });
            }
            Event::Sync(node) => {
                self.sync_node(node);
                node.into_iter().for_each(|node| self.commit_names(node));
            }
            Event::SyncRange(file, range) => {
                self.sync_pages(file, range);
                self.commit_names(file);
            }
            Event::FailedSync(node) => {
                self.has_failed_sync = true;
                self.unsynced.retain(|it| !matches!(it.change, Change::Write(file, ..) if file == node));
            }
            Event::StrictPowerCut(seed) => return self.lose_unsynced(FileSystemModel::Strict, seed),
            Event::PowerCut(seed) => return self.lose_unsynced(FileSystemModel::Default, seed),
        }
        Vec::new()
    }

    fn lose_unsynced(&mut self, model: FileSystemModel, seed: u64) -> Vec<String> {
        let losses = power_cut::apply(&mut self.durable, &std::mem::take(&mut self.unsynced), model, seed);
        self.current.clone_from(&self.durable);
        self.has_failed_sync = false;
        losses
    }

    /// Makes the changes durable that `is_synced` selects. It sees the latest change first.
    fn sync_changes(&mut self, mut is_synced: impl FnMut(&Change) -> bool) {
        let (taken, rest): (Vec<_>, Vec<_>) = self.unsynced.drain(..).rev().partition(|it| is_synced(&it.change));
        self.unsynced.extend(rest.into_iter().rev());
        taken.iter().rev().for_each(|it| self.durable.apply(&it.change));
    }

    /// Syncs one node, or all. A rename is atomic, so it brings the other directory along.
    fn sync_node(&mut self, node: Option<Node>) {
        let mut nodes = BTreeSet::from_iter(node);
        self.sync_changes(|change| {
            let is_synced = node.is_none() || change.nodes().any(|node| nodes.contains(&node));
            nodes.extend(change.nodes().filter(|_| is_synced));
            is_synced
        });
    }

    /// Syncs the writes that share a page with a range. After a resize, which moves blocks, it syncs the whole file.
    fn sync_pages(&mut self, file: Node, range: Range<usize>) {
        if self.unsynced.iter().any(|it| matches!(it.change, Change::Resize(resized, _) if resized == file)) {
            return self.sync_node(Some(file));
        }
        let pages_of = |bytes: Range<usize>| bytes.start / PAGE_BYTES..bytes.end.div_ceil(PAGE_BYTES);
        let mut pages = pages_of(range);
        self.sync_changes(|change| {
            let Change::Write(written, offset, data) = change else { return false };
            let own = pages_of(*offset..offset + data.len());
            let is_synced = *written == file && own.start < pages.end && pages.start < own.end;
            if is_synced {
                pages = pages.start.min(own.start)..pages.end.max(own.end);
            }
            is_synced
        });
    }

    /// Marks the creations and renames of a node and of the directories above it, which ext4, xfs and btrfs commit with
    /// its `fsync`. Only the default model heeds the mark, so one journal serves both.
    fn commit_names(&mut self, node: Node) {
        let parent = self.names.get(&node).map_or(ROOT, |entry| entry.0);
        let path: BTreeSet<Node> = self.current.ancestors(parent).chain([node]).collect();
        for it in &mut self.unsynced {
            it.is_committed |=
                matches!(it.change, Change::Entries { node, added: Some(_), .. } if path.contains(&node));
        }
    }

    fn name(&self, node: Node) -> String {
        self.names.get(&node).map_or("/".into(), |entry| self.describe(entry))
    }

    fn describe(&self, entry: &Entry) -> String {
        // Renames that a power cut has undone can leave a cycle.
        let entries = std::iter::successors(Some(entry), |it| self.names.get(&it.0)).take(self.names.len() + 1);
        entries.fold(String::new(), |path, (_, name)| format!("/{}{path}", name.escape_ascii()))
    }

    fn find(&self, start: Node, path: &[u8]) -> Result<Found, Errno> {
        let mut node = Some(if *path.first().ok_or(ENOENT)? == b'/' { ROOT } else { start });
        let mut entry = (ROOT, &b"."[..]);
        for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
            let directory = node.ok_or(ENOENT)?;
            let entries = self.entries(directory)?;
            node = match name {
                b"." => Some(directory),
                b".." => Some(self.current.parent(directory)),
                _ if name.len() > NAME_MAX => return Err(ENAMETOOLONG),
                _ => entries.get(name).copied(),
            };
            entry = (directory, name);
        }
        Ok(Found { entry: (entry.0, entry.1.into()), node, needs_directory: path.ends_with(b"/") })
    }

    /// Returns the node at a path, which is relative to `start` unless it is absolute.
    pub fn lookup(&self, start: Node, path: &[u8]) -> Result<Node, Errno> {
        let Found { node, needs_directory, .. } = self.find(start, path)?;
        node.ok_or(ENOENT).and_then(|node| if needs_directory { self.entries(node).map(|_| node) } else { Ok(node) })
    }

    /// Returns the number of records so far, unless the file system behaves as in release 0.1.2.
    pub(crate) fn position(&self) -> Option<u64> {
        self.model.map(|_| self.position)
    }

    /// Returns a directory's entries, without `.` and `..`.
    pub fn entries(&self, directory: Node) -> Result<&BTreeMap<Vec<u8>, Node>, Errno> {
        self.current.directories.get(&directory).ok_or(ENOTDIR)
    }

    /// Returns when a node was created or last written.
    #[must_use]
    pub fn modified(&self, node: Node) -> u64 {
        self.modified.get(&node).copied().unwrap_or(0)
    }

    /// Returns a file's contents.
    pub fn contents(&self, file: Node) -> Result<&Contents, Errno> {
        if self.entries(file).is_ok() {
            Err(EISDIR)
        } else {
            Ok(self.current.files.get(&file).unwrap_or(Contents::EMPTY))
        }
    }

    /// Creates an empty file or directory.
    pub fn create(&mut self, start: Node, path: &[u8], is_directory: bool) -> Result<Node, Errno> {
        match self.find(start, path)? {
            Found { needs_directory: true, .. } if !is_directory => Err(EISDIR),
            Found { node: Some(_), .. } => Err(EEXIST),
            Found { entry, .. } => {
                let (node, text) = (self.last_node + 1, format!("create {}", self.describe(&entry)));
                self.change(Change::Entries { node, is_directory, removed: None, added: Some(entry) }, text);
                Ok(node)
            }
        }
    }

    pub fn link(&mut self, node: Node, start: Node, path: &[u8]) -> Result<(), Errno> {
        let Found { entry, node: None, .. } = self.find(start, path)? else { return Err(EEXIST) };
        self.contents(node).or(Err(EPERM))?;
        let text = format!("link {} as {}", self.name(node), self.describe(&entry));
        self.change(Change::Entries { node, is_directory: false, removed: None, added: Some(entry) }, text);
        Ok(())
    }

    /// `unlink`, or `rmdir` if `is_directory`.
    pub fn remove(&mut self, start: Node, path: &[u8], is_directory: bool) -> Result<(), Errno> {
        let (node, entry) = (self.lookup(start, path)?, self.find(start, path)?.entry);
        self.check_replaceable(node, is_directory)?;
        if entry.1 == b"." {
            return Err(EINVAL);
        }
        let text = format!("remove {}", self.describe(&entry));
        self.change(Change::Entries { node, is_directory, removed: Some(entry), added: None }, text);
        Ok(())
    }

    fn check_replaceable(&self, node: Node, by_directory: bool) -> Result<(), Errno> {
        match by_directory {
            true if self.entries(node)?.is_empty() => Ok(()),
            true => Err(ENOTEMPTY),
            false => self.contents(node).map(drop),
        }
    }

    pub fn rename(&mut self, from: (Node, &[u8]), to: (Node, &[u8])) -> Result<(), Errno> {
        let (source, target) = (self.find(from.0, from.1)?, self.find(to.0, to.1)?);
        let node = self.lookup(from.0, from.1)?;
        let is_directory = self.entries(node).is_ok();
        let is_within = |inner: Node, outer: Node| self.current.ancestors(inner).any(|it| it == outer);
        match target.node {
            _ if [&source, &target].iter().any(|it| matches!(&*it.entry.1, b"." | b"..")) => return Err(EBUSY),
            _ if target.needs_directory && !is_directory => return Err(ENOTDIR),
            _ if is_within(target.entry.0, node) => return Err(EINVAL),
            Some(old) if is_within(source.entry.0, old) => return Err(ENOTEMPTY),
            Some(old) if old == node => return Ok(()),
            Some(old) => self.check_replaceable(old, is_directory)?,
            None => {}
        }
        let text = format!("rename {} to {}", self.describe(&source.entry), self.describe(&target.entry));
        self.change(
            Change::Entries { node, is_directory, removed: Some(source.entry), added: Some(target.entry) },
            text,
        );
        Ok(())
    }

    /// Writes to a file. The caller keeps it within [`FILE_BYTES_MAX`], as for [`FileSystem::truncate`].
    pub fn write(&mut self, file: Node, offset: u64, data: &[u8]) {
        let text = format!("write {} bytes at {offset} of {}", data.len(), self.name(file));
        self.change(Change::Write(file, offset as usize, data.into()), text);
    }

    pub fn truncate(&mut self, file: Node, length: u64) {
        if self.contents(file).is_ok_and(|contents| contents.size() as u64 != length) {
            self.change(Change::Resize(file, length as usize), format!("resize {} to {length} bytes", self.name(file)));
        }
    }

    /// `fsync`, or `sync` without a node.
    pub fn sync(&mut self, node: Option<Node>) {
        self.record(Event::Sync(node), &node.map_or("sync".into(), |node| format!("fsync {}", self.name(node))));
    }

    /// Syncs what a write with `O_DSYNC` has written, which leaves the rest of the file as it is.
    pub(crate) fn sync_range(&mut self, file: Node, range: Range<usize>) {
        if self.model.is_none() {
            return self.sync(Some(file));
        }
        self.record(Event::SyncRange(file, range), &format!("sync a write of {}", self.name(file)));
    }

    /// Records that an `fsync` has failed. What it should have written stays readable, but never becomes durable.
    pub fn fail_sync(&mut self, node: Node) {
        self.record(Event::FailedSync(node), &format!("failed fsync {}", self.name(node)));
    }
}
