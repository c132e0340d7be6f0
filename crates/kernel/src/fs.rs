//! A host's files. They are a function of a journal of changes, which the caller keeps on the simulator's disk.
//!
//! The file system is an overlay: the host's own layer lies over [a read-only one](Lower), such as the real machine's
//! files. It knows nothing of processes or permissions, which are the kernel's.

// Only the kernel uses much of this, and it exists only on one platform.
#![cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code, unused_imports))]

mod changes;
mod contents;
mod durability;
mod extents;
mod image;
mod inode;
mod journal;
mod listing;
mod mounts;
mod overlay;
mod paths;
mod power_cut;
mod volumes;
mod write_back;

use std::collections::BTreeMap;

use libc::{EISDIR, ENOTDIR};
use rumormill_core::behaviour::{Behaviour, Behaviours};
use rumormill_core::facts::FileChange;
use rumormill_core::plan::{Ending, FileSystemModel, Situation};

use crate::{Errno, SECOND};
use durability::Disk;
use image::InodeTable;
use journal::Event;
use write_back::WriteBack;

pub use contents::Contents;
pub(crate) use contents::PAGE_BYTES;
pub(crate) use image::{Change, Entry};
pub(crate) use inode::{Attributes, FileTime, Inode};
pub use inode::{FileType, Owner};
pub use journal::{Record, SetUpFiles};
pub use listing::Listed;
pub use mounts::Mount;
pub(crate) use overlay::NoLower;
pub use overlay::{Lower, LowerFile};
pub use volumes::Volume;
pub(crate) use volumes::{Noticed, volume_of};
pub(crate) use write_back::WRITE_BACK_PERIOD;

/// The number of a file or a directory.
pub type Node = u64;

/// The root directory.
pub const ROOT: Node = 1;

/// `/tmp`, the only other node of a new file system.
const TMP: Node = 2;

/// The maximum size of a file under the kernel of release 0.1.2. Today only the size of the disk limits it.
pub const FILE_BYTES_MAX: u64 = 256 << 20;

/// The maximum length of a name in a directory.
pub(crate) const NAME_MAX: usize = 255;

/// A file system in which `fsync` of a file makes its contents durable, and `fsync` of a directory its entries. Its
/// [model](FileSystemModel) decides what else survives a power cut.
#[derive(Clone)]
pub struct FileSystem {
    /// Its model and its rules. No model means the strict one.
    situation: Situation,
    /// What programs see.
    current: InodeTable,
    disk: Disk,
    /// The nodes of the lower layer that have been looked up, and not changed.
    lower: BTreeMap<Node, Inode>,
    mounts: Vec<mounts::MountPoint>,
    /// Whether programs can write only to the mounts.
    pub(crate) has_read_only_root: bool,
    volumes: BTreeMap<u32, volumes::Replica>,
    /// The host's user, who owns the files that it starts with.
    owner: Owner,
    /// The number of records so far.
    position: u64,
    /// The size of the records since the last checkpoint.
    journal_bytes: u64,
    /// Whether changes get no records, until the next checkpoint.
    is_unrecorded: bool,
    last_node: Node,
    /// The time of further changes, which the caller sets.
    pub now: i64,
    /// The same on the monotonic clock.
    pub(crate) date: u64,
    /// The new records, which the caller takes.
    pub journal: Vec<Record>,
    /// The changes of the current system call, if the sites after them are watched.
    pub(crate) watched_changes: Option<Vec<FileChange>>,
}

impl FileSystem {
    /// Creates a file system with these files, as for [`FileSystem::replay`].
    pub(crate) fn new(initial: &[(String, String)], owner: Owner, situation: Situation) -> Self {
        let mut files = Self {
            situation,
            current: InodeTable::new(owner),
            disk: Disk::new(InodeTable::new(owner)),
            lower: BTreeMap::new(),
            mounts: Vec::new(),
            has_read_only_root: false,
            volumes: BTreeMap::new(),
            owner,
            position: 0,
            journal_bytes: 0,
            is_unrecorded: false,
            last_node: TMP,
            now: 0,
            date: 0,
            journal: Vec::new(),
            watched_changes: None,
        };
        files.add_initial(initial.iter().map(|(path, contents)| (&**path, contents.as_bytes())));
        files
    }

    /// Adds files with which a host starts. They are durable, and not in the journal.
    pub(crate) fn add_initial<'a>(&mut self, files: impl Iterator<Item = (&'a str, &'a [u8])>) {
        for (path, contents) in files {
            for (end, _) in path.match_indices('/') {
                _ = self.create(ROOT, &path.as_bytes()[..end], true);
            }
            if let Ok(file) = self.create(ROOT, path.as_bytes(), false) {
                self.write(file, 0, contents);
            }
        }
        self.apply(Event::Sync(None));
        (self.position, self.journal_bytes) = (0, 0);
        self.journal.clear();
    }

    /// Replays a journal on a file system that starts with these files, given by absolute paths and contents. A path
    /// that ends with a slash is a directory.
    #[must_use]
    pub fn replay(initial: &[(String, String)], records: &[Vec<u8>]) -> Self {
        let mut files = Self::new(initial, Owner::USER, Situation::default());
        files.load(records, &[]);
        files
    }

    /// Replays a journal and cuts the power, under the strict model. Returns the file system, and a description of each loss.
    #[must_use]
    pub fn recover(records: &[Vec<u8>], seed: u64) -> (Self, Vec<String>) {
        let mut files = Self::replay(&[], records);
        let losses = files.mount(Situation::default().ending, seed);
        (files, losses)
    }

    /// Prepares for a start of the host, and cuts the power unless only its processes had ended. Describes each loss.
    pub(crate) fn mount(&mut self, ending: Ending, seed: u64) -> Vec<String> {
        let has_lost_power = match ending {
            Ending::PowerCut => true,
            Ending::Kill => false,
            Ending::Shutdown => !self.behaviours().has(Behaviour::ShutdownKeepsWrites),
        };
        let losses = if has_lost_power { self.cut_power(seed) } else { Vec::new() };
        self.current.free_unlinked(|_| false);
        losses
    }

    /// Loses or tears some of what was not synced, and returns a description of each loss.
    pub fn cut_power(&mut self, seed: u64) -> Vec<String> {
        match self.situation.file_system {
            _ if self.disk.is_clean() => Vec::new(),
            _ if self.has_write_back() => {
                let Situation { power_cut_second, durable_until, .. } = self.situation;
                let write_back = WriteBack { power_cut_at: power_cut_second * SECOND, durable_until };
                self.record(Event::LatePowerCut(seed, write_back), "power cut")
            }
            Some(FileSystemModel::Default) => self.record(Event::PowerCut(seed), "power cut"),
            _ => self.record(Event::StrictPowerCut(seed), "power cut"),
        }
    }

    /// Returns the rules of the run.
    pub(crate) fn behaviours(&self) -> Behaviours {
        self.situation.behaviours()
    }

    /// Whether time makes changes durable.
    pub(crate) fn has_write_back(&self) -> bool {
        self.situation.file_system == Some(FileSystemModel::Default) && self.situation.has(Behaviour::WriteBack)
    }

    /// Returns the number of records so far.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the space that the files of the host's own layer take.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.current.bytes()
    }

    /// Returns about how much memory a copy can keep in use.
    pub(crate) fn memory_bytes(&self) -> usize {
        let contents: usize =
            self.current.nodes().into_iter().map(|node| self.inode(node).contents.memory_bytes()).sum();
        let inodes = 2 * self.current.len() + self.lower.len();
        let contents = contents + self.volumes.values().map(|replica| replica.files.memory_bytes()).sum::<usize>();
        // An unsynced write has its own data, and keeps what it has replaced.
        contents + 2 * self.disk.dirty_bytes as usize + 2 * inodes * size_of::<Inode>()
    }

    /// Returns a node of either layer. One that has been freed looks like an empty file without a name.
    pub(crate) fn inode(&self, node: Node) -> &Inode {
        self.known(node).unwrap_or(Inode::FREED)
    }

    fn known(&self, node: Node) -> Option<&Inode> {
        self.home_of(node).current.get(node).or_else(|| self.lower.get(&node))
    }

    /// Returns a directory's entries in the host's own layer, without `.` and `..`.
    ///
    /// # Errors
    /// `ENOTDIR` for another kind of node.
    pub fn entries(&self, directory: Node) -> Result<&BTreeMap<Vec<u8>, Node>, Errno> {
        let inode = self.inode(directory);
        if inode.is_directory() { Ok(&inode.entries) } else { Err(ENOTDIR) }
    }

    /// Returns when a node was created or last written.
    #[must_use]
    pub fn modified(&self, node: Node) -> u64 {
        self.inode(node).attributes.modified.try_into().unwrap_or(0)
    }

    /// Returns a file's contents in the host's own layer.
    ///
    /// # Errors
    /// `EISDIR` for a directory.
    pub fn contents(&self, file: Node) -> Result<&Contents, Errno> {
        let inode = self.inode(file);
        if inode.is_directory() { Err(EISDIR) } else { Ok(&inode.contents) }
    }

    /// Returns a node and the directories above it. The count is bounded, because lost renames can leave a cycle.
    pub(crate) fn ancestors(&self, node: Node) -> impl Iterator<Item = Node> {
        let in_volumes: usize = self.volumes.values().map(|replica| replica.files.current.len()).sum();
        let parent = |node: &Node| (*node != ROOT).then(|| self.inode(*node).parent());
        std::iter::successors(Some(node), parent).take(self.current.len() + self.lower.len() + in_volumes + 1)
    }

    /// Returns the absolute path that a node was last given.
    pub(crate) fn path_of(&self, node: Node) -> Vec<u8> {
        let names = self.ancestors(node).filter(|node| *node != ROOT).map(|node| match self.inode(node).name() {
            // A directory that has been removed is freed, although an open file can still be in it.
            [] => b"(removed)",
            name => name,
        });
        let path = names.fold(Vec::new(), |path, name| [b"/", name, &path].concat());
        if path.is_empty() { b"/".into() } else { path }
    }

    pub(crate) fn name(&self, node: Node) -> String {
        self.path_of(node).escape_ascii().to_string()
    }

    fn describe(&self, (directory, name): &Entry) -> String {
        format!("{}/{}", self.name(*directory).trim_end_matches('/'), name.escape_ascii())
    }
}
