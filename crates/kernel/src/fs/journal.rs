//! The journal, from which a host that starts again gets its files. Checkpoints keep it in proportion to the live data.

use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use rumormill_core::facts::JournalKey;
use rumormill_core::plan::FileSystemModel;
use rumormill_core::{Context, Protocol};
use serde::{Deserialize, Serialize};

use super::durability::{Disk, Unsynced};
use super::image::{Change, InodeTable};
use super::write_back::WriteBack;
use super::{Contents, FileSystem, Inode, Node, Owner, volume_of};

/// A checkpoint replaces the journal once that exceeds twice the live data by this much.
const JOURNAL_SLACK_BYTES: u64 = 128 << 20;

/// About what the simulator's disk needs for a record besides its value.
const RECORD_BYTES: u64 = 256;

const CHECKPOINT: &str = "checkpoint of all files";

/// An entry of the journal, in the form of a key and a value for the simulator's disk.
#[derive(Clone, Hash, Serialize, Deserialize)]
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

    /// Whether it makes all earlier records needless.
    pub(crate) fn is_checkpoint(&self) -> bool {
        JournalKey::parse(self.key.as_bytes()).is_some_and(|key| key.description == CHECKPOINT)
    }
}

/// Journals hold the index of a variant, so new ones go at the end.
#[derive(Serialize, Deserialize)]
pub(super) enum Event {
    /// A change, with its description and the bits of its time, which can precede the run's start.
    Change(Change, String, u64),
    /// An `fsync` of one node, or of all.
    Sync(Option<Node>),
    FailedSync(Node),
    /// A power cut under the strict model, with its seed.
    StrictPowerCut(u64),
    /// A power cut under the default model.
    PowerCut(u64),
    /// The sync of a write with `O_DSYNC`, or an `msync`.
    SyncRange(Node, Range<usize>),
    /// A new node, and the change that names it, if any.
    Create(Node, Box<Inode>, Option<Box<Event>>),
    /// A node of the lower layer moves to the host's own. It was there all along, so no power cut undoes that.
    CopyUp(Node, Box<Inode>),
    /// The same for the contents of such a file.
    CopyContents(Node, Contents),
    Checkpoint(Box<Checkpoint>),
    /// An `fsync` that began before this many of the unsynced changes, and so does not cover them.
    OvertakenSync(Node, usize),
    /// An event of a [volume](super::Volume). Only its description is here, for sites and explanations.
    InVolume,
    /// A change or a new node, with its monotonic time.
    Dated(u64, Box<Event>),
    /// A power cut under the default model, which spares what Linux has written back.
    LatePowerCut(u64, WriteBack),
    /// Stands for the checkpoint in the [`SetUpFiles`] of this life of the host.
    SetUp(u16),
}

impl Event {
    /// Returns the one node that it is about.
    fn subject(&self) -> Option<Node> {
        match *self {
            Self::Change(ref change, ..) => Some(change.subject()),
            Self::Dated(_, ref event) => event.subject(),
            Self::Sync(node) => node,
            Self::FailedSync(node) | Self::SyncRange(node, _) | Self::OvertakenSync(node, _) => Some(node),
            Self::Create(node, ..) | Self::CopyUp(node, _) | Self::CopyContents(node, _) => Some(node),
            Self::StrictPowerCut(_) | Self::PowerCut(_) | Self::LatePowerCut(..) => None,
            Self::Checkpoint(_) | Self::SetUp(_) | Self::InVolume => None,
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    disk: Disk,
    /// What programs see, without the pages that are the same on the disk. `shared_pages` lists those.
    current: InodeTable,
    shared_pages: Vec<(Node, Vec<usize>)>,
    position: u64,
    last_node: Node,
}

/// The files that a host's set-up has left. Its journal only names them, so all later lives share their pages.
#[derive(Clone)]
pub struct SetUpFiles {
    incarnation: u16,
    /// Stands for them in a hash.
    fingerprint: u128,
    checkpoint: Arc<Checkpoint>,
}

impl SetUpFiles {
    /// Returns about how much memory they take.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let files = &self.checkpoint.current;
        files.nodes().into_iter().filter_map(|node| files.get(node)).map(|inode| inode.contents.memory_bytes()).sum()
    }
}

impl Hash for SetUpFiles {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fingerprint.hash(state);
    }
}

impl FileSystem {
    /// Applies the records of a host's earlier lives, which may name some of these set-ups.
    pub(crate) fn load(&mut self, records: &[Vec<u8>], set_ups: &[SetUpFiles]) {
        for record in records {
            self.position += 1;
            self.journal_bytes += RECORD_BYTES + record.len() as u64;
            match postcard::from_bytes(record) {
                Ok(Event::SetUp(life)) if let Some(files) = set_ups.iter().find(|it| it.incarnation == life) => {
                    self.restore((*files.checkpoint).clone());
                }
                Ok(event) => _ = self.apply(event),
                // A fault of the simulator's disk can leave a record that cannot be decoded.
                Err(_) => {}
            }
        }
    }

    /// Adds an event to the journal, and applies it. Returns what a power cut has lost.
    pub(super) fn record(&mut self, event: Event, text: &str) -> Vec<String> {
        let is_change = matches!(event, Event::Change(..) | Event::Create(..));
        let is_awaited = !is_change && !matches!(event, Event::CopyUp(..) | Event::CopyContents(..));
        let event = if is_change && self.has_write_back() { Event::Dated(self.date, event.into()) } else { event };
        if let Some(replica) = event.subject().and_then(volume_of).and_then(|number| self.volumes.get_mut(&number)) {
            replica.record(event);
            self.append(&Event::InVolume, text, false);
            return Vec::new();
        }
        self.append(&event, text, is_awaited);
        let losses = self.apply(event);
        if self.journal_bytes > JOURNAL_SLACK_BYTES + 2 * self.current.bytes() {
            self.write_checkpoint();
        }
        losses
    }

    fn append(&mut self, event: &Event, text: &str, is_awaited: bool) {
        self.position += 1;
        if self.is_unrecorded {
            return;
        }
        let key = JournalKey { position: self.position, description: text }.to_string();
        let mut value = postcard::to_vec(event).unwrap_or_default();
        value.shrink_to_fit();
        self.journal_bytes += RECORD_BYTES + value.len() as u64;
        self.journal.push(Record { key, value, is_awaited });
    }

    /// Leaves all changes to the next checkpoint. Until then a crash loses them, synced or not.
    pub(crate) fn stop_recording(&mut self) {
        self.is_unrecorded = true;
    }

    pub(crate) fn write_checkpoint(&mut self) {
        let mut checkpoint = self.checkpoint();
        for node in self.current.nodes() {
            let Some(durable) = self.disk.durable.get(node) else { continue };
            let equal = checkpoint.current.update(node, |inode| inode.contents.take_equal(&durable.contents));
            checkpoint.shared_pages.extend(equal.map(|numbers| (node, numbers)));
        }
        self.begin_journal_with(&Event::Checkpoint(checkpoint.into()));
    }

    /// Like [`FileSystem::write_checkpoint`], but the caller keeps the files.
    pub(crate) fn keep_checkpoint(&mut self, fingerprint: u128) -> SetUpFiles {
        let checkpoint = self.checkpoint().into();
        let incarnation = self.situation.incarnation;
        self.begin_journal_with(&Event::SetUp(incarnation));
        SetUpFiles { incarnation, fingerprint, checkpoint }
    }

    fn checkpoint(&mut self) -> Checkpoint {
        self.disk.collect_garbage(&self.current);
        Checkpoint {
            disk: self.disk.clone(),
            current: self.current.clone(),
            shared_pages: Vec::new(),
            position: self.position + 1,
            last_node: self.last_node,
        }
    }

    fn begin_journal_with(&mut self, checkpoint: &Event) {
        self.is_unrecorded = false;
        self.append(checkpoint, CHECKPOINT, false);
        self.journal_bytes = 0;
    }

    fn restore(&mut self, Checkpoint { disk, mut current, shared_pages, position, last_node }: Checkpoint) {
        for (node, numbers) in shared_pages {
            let durable = &disk.durable.get(node).unwrap_or(Inode::FREED).contents;
            current.update(node, |inode| inode.contents.restore_equal(durable, &numbers));
        }
        self.current = current;
        self.disk = disk;
        self.position = position;
        self.last_node = last_node;
        self.journal_bytes = 0;
    }

    /// Returns what programs see and what is durable, for a change that no power cut undoes.
    pub(super) fn both_images(&mut self) -> [&mut InodeTable; 2] {
        [&mut self.current, &mut self.disk.durable]
    }

    pub(super) fn apply(&mut self, event: Event) -> Vec<String> {
        match event {
            Event::Change(change, text, time) => self.apply_change(change, text, time.cast_signed()),
            Event::Sync(None) => self.disk.sync_node(None, 0, &self.current),
            Event::Sync(Some(node)) => return self.apply(Event::OvertakenSync(node, 0)),
            Event::OvertakenSync(node, newer) => {
                self.disk.sync_node(Some(node), newer, &self.current);
                self.disk.commit(&self.ancestors(node).collect::<Vec<_>>());
            }
            Event::SyncRange(file, range) => {
                self.disk.sync_pages(file, &range, &self.current);
                self.disk.commit(&self.ancestors(file).collect::<Vec<_>>());
            }
            Event::FailedSync(node) => self.disk.fail_sync(node),
            Event::StrictPowerCut(seed) => return self.lose_unsynced(FileSystemModel::Strict, seed, None),
            Event::PowerCut(seed) => return self.lose_unsynced(FileSystemModel::Default, seed, None),
            Event::LatePowerCut(seed, times) => return self.lose_unsynced(FileSystemModel::Default, seed, Some(times)),
            Event::Dated(date, event) => {
                self.date = date;
                self.apply(*event);
            }
            Event::Create(node, inode, naming) => {
                self.add_inode(node, &inode);
                if let Some(naming) = naming {
                    self.apply(*naming);
                }
            }
            Event::CopyUp(node, inode) => {
                self.lower.remove(&node);
                for image in self.both_images() {
                    image.insert(node, Inode { links: 0, ..(*inode).clone() });
                    image.link(&inode.entry, node);
                    image.update(inode.parent(), |parent| parent.hidden.insert(inode.name().into()));
                }
            }
            Event::CopyContents(file, contents) => {
                for image in self.both_images() {
                    image.update(file, |inode| {
                        inode.contents = contents.clone();
                        inode.origin = None;
                    });
                }
            }
            Event::Checkpoint(checkpoint) => self.restore(*checkpoint),
            Event::SetUp(_) | Event::InVolume => {}
        }
        Vec::new()
    }

    fn add_inode(&mut self, node: Node, inode: &Inode) {
        self.last_node = self.last_node.max(node);
        for image in self.both_images() {
            image.insert(node, inode.clone());
        }
    }

    fn apply_change(&mut self, change: Change, text: String, time: i64) {
        // A journal of release 0.1.2 creates a node by naming it.
        if let Change::Entries { node, is_directory, .. } = change
            && self.current.get(node).is_none()
        {
            self.add_inode(node, &Inode::plain(is_directory, Owner::USER, time.into()));
        }
        let bytes = self.bytes_held_by(&change);
        self.current.apply(&change, time.into());
        if change.nodes().all(|node| self.inode(node).is_volatile) {
            self.disk.has_doomed_data = true;
        } else {
            let unsynced = Unsynced {
                change,
                text,
                time: time.into(),
                date: self.date,
                is_committed: false,
                bytes,
                position: self.position,
                other_host: None,
            };
            self.disk.add(unsynced, &self.current);
        }
    }

    /// Returns the size of a write, or of the file that would come back if a change were lost.
    fn bytes_held_by(&self, change: &Change) -> u64 {
        let unlinked = match change {
            Change::Write(_, _, data) => return data.len() as u64,
            Change::Entries { added: Some((directory, name)), .. } => self.inode(*directory).entries.get(name),
            Change::Entries { node, .. } | Change::Resize(node, 0) => Some(node),
            _ => None,
        };
        unlinked.map_or(0, |node| self.inode(*node).contents.chunks().map(|(_, bytes)| bytes.len() as u64).sum())
    }

    fn lose_unsynced(&mut self, model: FileSystemModel, seed: u64, write_back: Option<WriteBack>) -> Vec<String> {
        let losses = self.disk.cut_power(model, self.behaviours(), seed, write_back);
        self.current.clone_from(&self.disk.durable);
        losses
    }
}
