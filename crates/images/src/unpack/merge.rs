//! Applies the changes of an image's layers to a tree in memory.

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use super::at;
use super::layer::{self, Action, Change, FIFO_BIT};
use super::limits::Budget;
use crate::tree::{Tree, names, split};
use crate::{Entry, Fifo, Kind};

/// A folder that no layer describes.
const IMPLICIT_FOLDER: Entry = Entry { kind: Kind::Directory, mode: 0o755, user: 0, group: 0, modified: 0 };

pub struct Merged {
    pub tree: Tree,
    pub fifos: Vec<Fifo>,
    /// The path in the image of each real file.
    pub paths: HashMap<OsString, Vec<u8>>,
    /// The real file that each number in the image's folder stands for.
    pub hard_links: Vec<PathBuf>,
}

/// Merges the unpacked layers in these folders, lowest first.
pub fn merge(layers: &[PathBuf], image_folder: &Path) -> io::Result<Merged> {
    let tree = Tree { root: IMPLICIT_FOLDER, folders: HashMap::from([(Vec::new(), BTreeMap::new())]) };
    let mut builder = Builder { tree, entries: Budget::default() };
    let mut budget = Budget::default();
    for (position, folder) in (1..).zip(layers) {
        let changes = layer::read_index(folder)?;
        changes.iter().try_for_each(|change| change.charge(&mut budget))?;
        builder.apply(&changes, folder).map_err(at(format!("layer {position}")))?;
    }
    Ok(separate_hard_links(builder.tree, image_folder))
}

/// Gives each name of a file a real path of its own, so that a program can tell by which one it was started.
fn separate_hard_links(mut tree: Tree, image_folder: &Path) -> Merged {
    let mut paths = HashMap::new();
    let mut hard_links = Vec::new();
    let fifos = take_fifos(&mut tree);
    // Every process must arrive at the same numbers.
    let sorted: BTreeMap<_, _> = tree.folders.iter_mut().collect();
    for (folder, entries) in sorted {
        for (name, entry) in entries {
            let Kind::File { contents, .. } = &mut entry.kind else { continue };
            if paths.contains_key(contents.as_os_str()) {
                let own = layer::contents(image_folder, hard_links.len());
                hard_links.push(std::mem::replace(contents, own));
            }
            paths.insert(contents.clone().into_os_string(), join(folder, name));
        }
    }
    Merged { tree, fifos, paths, hard_links }
}

fn take_fifos(tree: &mut Tree) -> Vec<Fifo> {
    let mut fifos = Vec::new();
    for (folder, entries) in &mut tree.folders {
        for (name, Entry { mode, user, group, .. }) in entries.extract_if(.., |_, entry| entry.mode & FIFO_BIT != 0) {
            fifos.push(Fifo { path: join(folder, &name), mode: mode & !FIFO_BIT, user, group });
        }
    }
    fifos.sort_by(|one, other| one.path.cmp(&other.path));
    fifos
}

fn join(folder: &[u8], name: &[u8]) -> Vec<u8> {
    [folder, b"/", name].concat()
}

fn invalid(what: &str) -> io::Error {
    io::Error::other(format!("{what}; build the image again"))
}

struct Builder {
    tree: Tree,
    /// Bounds the tree itself, which implicit parents and links can make larger than its layers.
    entries: Budget,
}

impl Builder {
    fn apply(&mut self, changes: &[Change], folder: &Path) -> io::Result<()> {
        self.hide_lower(changes);
        for (number, change) in changes.iter().enumerate() {
            self.add(change, folder, number).map_err(at(change.path.escape_ascii()))?;
        }
        Ok(())
    }

    /// Whiteouts apply only to lower layers, wherever they stand in their own.
    fn hide_lower(&mut self, changes: &[Change]) {
        let may_hide =
            |change: &&Change| matches!(change.action, Action::Directory | Action::Whiteout | Action::Opaque);
        let mut hiding: Vec<&Change> = changes.iter().filter(may_hide).collect();
        // Parents go first: where a folder replaces a link, its whiteouts must not reach the link's target.
        hiding.sort_by_key(|change| (change.path.len(), matches!(change.action, Action::Opaque)));
        for change in hiding {
            let Some(path) = self.locate(&change.path) else { continue };
            match change.action {
                Action::Opaque => self.tree.resolve(&path).into_iter().for_each(|folder| self.empty(&folder)),
                Action::Directory if self.tree.folders.contains_key(&path) => {}
                _ => self.remove(&path),
            }
        }
    }

    fn add(&mut self, change: &Change, layer: &Path, number: usize) -> io::Result<()> {
        let &Change { mode, user, group, modified, .. } = change;
        let entry_of = |kind| Entry { kind, mode, user, group, modified };
        let entry = match &change.action {
            // Later layers treat it like any file, until `take_fifos` removes it.
            Action::Whiteout if mode & FIFO_BIT != 0 => entry_of(Kind::File { size: 0, contents: PathBuf::new() }),
            Action::Whiteout | Action::Opaque => return Ok(()),
            Action::Directory => entry_of(Kind::Directory),
            Action::File { size } => entry_of(Kind::File { size: *size, contents: layer::contents(layer, number) }),
            Action::Link(target) => entry_of(Kind::Link(target.clone())),
            Action::HardLink(target) => self.linked(target)?,
        };
        let path = self.locate(&change.path).ok_or_else(|| invalid("its parents are a loop of links"))?;
        if !path.is_empty() {
            self.create_folders(split(&path).0)?;
            return self.insert(&path, entry);
        }
        if entry.kind != Kind::Directory {
            return Err(invalid("the root is not a folder"));
        }
        self.tree.root = entry;
        Ok(())
    }

    fn linked(&self, target: &[u8]) -> io::Result<Entry> {
        let entry = self.locate(target).and_then(|path| self.tree.entry(&path));
        let file = entry.filter(|entry| entry.kind != Kind::Directory).cloned();
        file.ok_or_else(|| invalid(&format!("a hard link to {}, which is no file in the image", target.escape_ascii())))
    }

    /// Follows the links among a path's parents.
    fn locate(&self, path: &[u8]) -> Option<Vec<u8>> {
        let (folder, name) = split(path);
        if self.tree.folders.contains_key(folder) {
            return Some(path.to_vec());
        }
        Some(join(&self.tree.resolve(folder)?, name))
    }

    fn create_folders(&mut self, folder: &[u8]) -> io::Result<()> {
        if self.tree.folders.contains_key(folder) {
            return Ok(());
        }
        let mut path = Vec::new();
        for name in names(folder) {
            path = join(&path, name);
            if !self.tree.folders.contains_key(&path) {
                self.insert(&path, IMPLICIT_FOLDER)?;
            }
        }
        Ok(())
    }

    fn insert(&mut self, path: &[u8], entry: Entry) -> io::Result<()> {
        self.entries.spend_entry(path)?;
        if let Kind::Link(target) = &entry.kind {
            self.entries.spend_path(target)?;
        }
        if entry.kind == Kind::Directory {
            self.tree.folders.entry(path.to_vec()).or_default();
        } else {
            self.forget_contents(path);
        }
        let (folder, name) = split(path);
        self.tree.folders.entry(folder.to_vec()).or_default().insert(name.to_vec(), entry);
        Ok(())
    }

    fn remove(&mut self, path: &[u8]) {
        let (folder, name) = split(path);
        if self.tree.folders.get_mut(folder).and_then(|entries| entries.remove(name)).is_some() {
            self.forget_contents(path);
        }
    }

    fn empty(&mut self, folder: &[u8]) {
        if self.tree.folders.contains_key(folder) {
            self.forget_contents(folder);
            self.tree.folders.insert(folder.to_vec(), BTreeMap::new());
        }
    }

    fn forget_contents(&mut self, folder: &[u8]) {
        let mut pending = vec![folder.to_vec()];
        while let Some(folder) = pending.pop() {
            let entries = self.tree.folders.remove(&folder).unwrap_or_default();
            pending.extend(entries.keys().map(|name| join(&folder, name)));
        }
    }
}
