//! An in-memory folder. Between any two operations, a user can edit it and the process or machine can crash.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use super::housekeeping::{Event, HIDDEN, Stage, is_below_hidden};
use super::{Bug, Config};
use crate::ring::Id;
use crate::sync::index::ancestors;
use crate::sync::{Content, Download, Folder, Found, Item, Path, Place, Stamp, State};

/// The paths that users write. Some are files at one time and directories at another.
const PATHS: [&str; 5] = ["a", "b", "d", "d/x", "d/y"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Node {
    pub item: Item,
    stamp: Stamp,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Files {
    pub folder: BTreeMap<Path, Node>,
    slots: BTreeMap<Path, Node>,
}

/// A device's stored state, and a record of its user's edits.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Disk {
    pub files: Files,
    /// The files that survive a power cut.
    pub flushed: Files,
    pub state: State,
    inodes: u64,
    /// The highest reading of the device's clock so far.
    pub latest: i64,
    pub edits: u64,
    pub stage: Stage,
    /// The hashes of all content that the user has written.
    pub written: BTreeSet<Id>,
    /// The hashes of the content that the user has overwritten or deleted.
    pub superseded: BTreeSet<Id>,
}

/// The simulated folder on which one sync round operates.
pub(super) struct Model<'a> {
    pub disk: &'a mut Disk,
    pub config: &'a Config,
    pub rng: &'a mut Rng,
    /// The current reading of the device's low-resolution clock.
    pub now: i64,
    /// The hashes of the content stored on the ring.
    pub ring: &'a BTreeSet<Id>,
    /// The hashes of the content that downloads did not find on the ring.
    pub missing: BTreeSet<Id>,
    /// The total number of edits that the user makes.
    pub edits_max: u64,
    /// The number of folder operations left before the simulated crash. All later operations fail.
    pub operations_left: u64,
}

impl Model<'_> {
    pub fn cut_power(&mut self) {
        self.disk.files = self.disk.flushed.clone();
    }

    pub fn node(&mut self, item: Item) -> Node {
        self.disk.inodes += 1;
        Node { item, stamp: Stamp { inode: self.disk.inodes, size: 0, changed: self.now } }
    }

    /// Simulates a random, durable user edit: a write, a new directory or a deletion.
    pub fn edit(&mut self) {
        if self.disk.edits >= self.edits_max || self.is_waiting() {
            return;
        }
        self.disk.edits += 1;
        let existing: Vec<Path> = self.disk.files.folder.keys().cloned().collect();
        let fresh = PATHS[self.rng.below(PATHS.len() as u64) as usize].as_bytes();
        let path = self.rng.choose(&existing).filter(|_| self.rng.chance(0.4)).map_or(fresh, Vec::as_slice);
        if self.hides(Event::Mount) && is_below_hidden(path) {
            return;
        }
        let content = Content { hash: Id::random(self.rng), size: 1, root_length: 1 };
        let file = Item::File { modified: self.now, content, is_executable: false };
        let item = [Item::Deleted, Item::Directory, file, file, file][self.rng.below(5) as usize];

        let old = self.disk.files.folder.get(path).copied();
        let is_replaced = |other: &Path, node: &mut Node| {
            let is_in_the_way = node.item != Item::Directory && ancestors(path).any(|parent| parent == other);
            other == path || is_in_the_way || ancestors(other).any(|parent| parent == path)
        };
        let replaced = self.disk.files.folder.extract_if(.., is_replaced).filter_map(|(_, node)| node.item.content());
        self.disk.superseded.extend(replaced.map(|content| content.hash));
        if item != Item::Deleted {
            for parent in ancestors(path) {
                let directory = self.node(Item::Directory);
                self.disk.files.folder.entry(parent.into()).or_insert(directory);
            }
            let mut node = self.node(item);
            // An in-place edit within one clock tick leaves the file's attributes unchanged. This is not modeled after
            // the clock has been set back to that tick, because no scan could detect such an edit.
            let is_same_tick = |stamp: &Stamp| stamp.changed == self.now && self.now == self.disk.latest;
            node.stamp = old.map(|old| old.stamp).filter(is_same_tick).unwrap_or(node.stamp);
            self.disk.files.folder.insert(path.into(), node);
            self.disk.written.extend(item.content().map(|content| content.hash));
        }
        self.disk.flushed = self.disk.files.clone();
    }

    /// Runs before each operation, and may inject a crash or a concurrent edit.
    fn step(&mut self) -> Result<(), String> {
        self.operations_left = self.operations_left.checked_sub(1).ok_or("stopped")?;
        if self.rng.chance(0.04) {
            self.edit();
        }
        Ok(())
    }

    fn at<'p>(&mut self, place: Place<'p>) -> (&mut BTreeMap<Path, Node>, &'p [u8]) {
        match place {
            Place::Folder(path) => (&mut self.disk.files.folder, path),
            Place::Slot(path) => (&mut self.disk.files.slots, path),
        }
    }

    fn check_free(&mut self, place: Place<'_>) -> Result<(), String> {
        let (nodes, path) = self.at(place);
        let is_directory = |parent| nodes.get(parent).is_some_and(|node| node.item == Item::Directory);
        let has_parent = matches!(place, Place::Slot(_)) || ancestors(path).all(is_directory);
        if has_parent && !nodes.contains_key(path) { Ok(()) } else { Err("cannot create it".into()) }
    }

    fn take_file(&mut self, place: Place<'_>) -> Result<Node, String> {
        let (nodes, path) = self.at(place);
        let file = nodes.get(path).copied().filter(|node| node.item != Item::Directory).ok_or("no such file")?;
        nodes.remove(path);
        Ok(file)
    }

    fn put(&mut self, place: Place<'_>, node: Node) {
        if !(matches!(place, Place::Slot(_)) && self.config.bug == Some(Bug::Overwrites)) {
            let (nodes, path) = self.at(place);
            nodes.insert(path.into(), node);
        }
    }
}

impl Folder for Model<'_> {
    fn list(&mut self) -> Result<(i64, BTreeMap<Path, Found>), String> {
        self.step()?;
        let found = |node: &Node| if node.item == Item::Directory { Found::Directory } else { Found::File(node.stamp) };
        let now = self.now + i64::from(self.config.bug == Some(Bug::TrustsTimestamps));
        let mut found: BTreeMap<_, _> =
            self.disk.files.folder.iter().map(|(path, node)| (path.clone(), found(node))).collect();
        if matches!(self.disk.stage, Stage::Hidden { .. }) && found.contains_key(HIDDEN) {
            found.retain(|path, _| !is_below_hidden(path));
            found.insert(HIDDEN.into(), Found::Skipped);
        }
        Ok((now, found))
    }

    fn is_ignored(&self, path: &[u8], _: bool) -> bool {
        self.hides(Event::Ignore) && is_below_hidden(path)
    }

    fn read(&mut self, place: Place<'_>) -> Result<Item, String> {
        self.step()?;
        let (nodes, path) = self.at(place);
        Ok(nodes.get(path).map_or(Item::Deleted, |node| node.item))
    }

    fn download(&mut self, downloads: &[Download<'_>]) -> Result<Vec<Result<(), String>>, String> {
        let one = |download: &Download<'_>| {
            self.step()?;
            if let Err(why) = self.check_free(Place::Slot(download.path)) {
                return Ok(Err(why));
            }
            let local = download.similar.and_then(|path| self.disk.files.folder.get(path)?.item.content());
            let missing = download.file.content().filter(|it| local != Some(*it) && !self.ring.contains(&it.hash));
            self.missing.extend(missing.map(|content| content.hash));
            if missing.is_some() || self.rng.chance(0.05) {
                return Ok(Err("the content is unavailable".into()));
            }
            let node = self.node(download.file);
            self.disk.files.slots.insert(download.path.into(), node);
            Ok(Ok(()))
        };
        downloads.iter().map(one).collect()
    }

    fn rename(&mut self, from: Place<'_>, to: Place<'_>) -> Result<(), String> {
        self.step()?;
        self.check_free(to)?;
        self.take_file(from).map(|file| self.put(to, file))
    }

    fn exchange(&mut self, path: &[u8]) -> Result<(), String> {
        self.step()?;
        let (old, new) = (self.take_file(Place::Folder(path))?, self.take_file(Place::Slot(path))?);
        self.put(Place::Folder(path), new);
        self.put(Place::Slot(path), old);
        Ok(())
    }

    fn discard(&mut self, path: &[u8]) -> Result<(), String> {
        self.step()?;
        self.take_file(Place::Slot(path)).map(drop)
    }

    fn create_directory(&mut self, path: &[u8]) -> Result<(), String> {
        self.step()?;
        self.check_free(Place::Folder(path))?;
        let directory = self.node(Item::Directory);
        self.put(Place::Folder(path), directory);
        Ok(())
    }

    fn remove_directory(&mut self, path: &[u8]) -> Result<bool, String> {
        self.step()?;
        let folder = &mut self.disk.files.folder;
        folder.get(path).filter(|node| node.item == Item::Directory).ok_or("no such directory")?;
        let is_empty = !folder.keys().any(|other| ancestors(other).any(|parent| parent == path));
        Ok(is_empty && folder.remove(path).is_some())
    }

    fn flush(&mut self) -> Result<(), String> {
        self.step()?;
        if self.config.bug != Some(Bug::SkipsFlush) {
            self.disk.flushed = self.disk.files.clone();
        }
        Ok(())
    }

    fn save(&mut self, state: &State) -> Result<(), String> {
        self.step()?;
        if self.rng.chance(0.05) {
            return Err("the disk is full".into());
        }
        self.disk.state = state.clone();
        Ok(())
    }
}
