//! The read-only files beneath a host's own: its image, and the layers that we lay over that.
//!
//! A host without an image has only such layers here, and the real machine's files beneath them.

mod real;
mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::hash::{Hash, Hasher};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use rumormill_images::{Entry, Image, Kind};
use rumormill_kernel::fs::{LowerFile, Owner};
use rumormill_kernel::{EPOCH, SECOND};
use rustix::fs::{MemfdFlags, memfd_create};

use super::places::{Located, Places};
use crate::reuse::cache::Key;
pub(crate) use real::Listing;
use usage::Usage;
pub use usage::Use;

/// As in path_resolution(7).
const LINKS_MAX: usize = 40;

/// Files by their paths from some top, such as `/bin/sh`. The path of the top itself is empty.
pub(crate) type Tree = BTreeMap<Vec<u8>, Item>;

#[derive(Clone)]
pub(crate) struct Item {
    pub file: LowerFile,
    pub owner: Owner,
    pub contents: Option<Contents>,
    /// Its real path, if a bind mount has brought it.
    pub origin: Option<Arc<Path>>,
}

#[derive(Clone)]
pub(crate) enum Contents {
    Real(PathBuf),
    /// With a real file that has them, once one was needed.
    Bytes(Arc<(Vec<u8>, OnceLock<io::Result<File>>)>),
}

#[derive(Clone, Default)]
pub(crate) struct Root {
    image: Option<Arc<Image>>,
    /// The later ones hide the earlier.
    layers: Vec<Arc<Layer>>,
    key: Key,
    /// Without these, the machine's files have only their real paths.
    places: Option<Arc<Places>>,
    /// What hosts have used of the machine's files, if that is recorded.
    usage: Option<Arc<Mutex<Usage>>>,
}

/// A tree that replaces all at and below a path.
struct Layer {
    top: Vec<u8>,
    tree: Tree,
    /// The path in the tree of each real file.
    paths: BTreeMap<PathBuf, Vec<u8>>,
}

impl Hash for Root {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key.hash(state);
    }
}

pub(crate) fn join(directory: &[u8], name: &[u8]) -> Vec<u8> {
    [directory.strip_suffix(b"/").unwrap_or(directory), b"/", name].concat()
}

/// Returns a path from `top`, if it is that or below it.
pub(crate) fn below<'a>(top: &[u8], path: &'a [u8]) -> Option<&'a [u8]> {
    path.strip_prefix(top).filter(|rest| rest.is_empty() || rest.starts_with(b"/"))
}

/// Returns the paths of the directories above a path, from the top, and then the path itself.
pub(crate) fn steps_to(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    (1..=path.len()).filter(|end| path.get(*end).is_none_or(|byte| *byte == b'/')).map(|end| &path[..end])
}

/// Returns the path by which another process can open a file of this one.
pub(crate) fn path_of_descriptor(file: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd())
}

impl Item {
    /// Returns one that has no contents.
    pub fn bare(file: LowerFile, owner: Owner) -> Self {
        Self { file, owner, contents: None, origin: None }
    }

    pub fn directory(mode: u32, owner: Owner) -> Self {
        Self::bare(LowerFile::Directory(mode), owner)
    }

    pub fn regular(contents: Contents, size: usize, mode: u32, owner: Owner) -> Self {
        Self {
            contents: Some(contents),
            ..Self::bare(LowerFile::Regular { mode, size, modified: EPOCH.into() }, owner)
        }
    }

    pub fn of_bytes(bytes: &[u8], mode: u32, owner: Owner) -> Self {
        Self::regular(Contents::Bytes(Arc::new((bytes.into(), OnceLock::new()))), bytes.len(), mode, owner)
    }

    fn of_entry(&Entry { ref kind, mode, user, group, modified }: &Entry) -> Self {
        let modified = i128::from(modified) * i128::from(SECOND);
        let (file, contents) = match kind {
            Kind::Directory => (LowerFile::Directory(mode), None),
            Kind::Link(target) => (LowerFile::SymbolicLink(target.clone()), None),
            Kind::File { size, contents } => {
                (LowerFile::Regular { mode, size: *size as usize, modified }, Some(Contents::Real(contents.clone())))
            }
        };
        Self { file, owner: Owner { user, group }, contents, origin: None }
    }

    /// Returns a tree of nothing else.
    pub fn alone(self) -> Tree {
        [(Vec::new(), self)].into()
    }
}

impl Contents {
    fn real_path(&self) -> Option<PathBuf> {
        let (bytes, file) = match self {
            Self::Real(path) => return Some(path.clone()),
            Self::Bytes(shared) => &**shared,
        };
        let create = || {
            let mut file = File::from(memfd_create("given", MemfdFlags::CLOEXEC)?);
            file.write_all(bytes).map(|()| file)
        };
        Some(path_of_descriptor(file.get_or_init(create).as_ref().ok()?).into())
    }
}

impl Root {
    pub fn of(image: Arc<Image>) -> Self {
        Self { key: Key::default().then(&image.digest), image: Some(image), ..Self::default() }
    }

    pub fn has_image(&self) -> bool {
        self.image.is_some()
    }

    fn layer_of<'a>(&self, path: &'a [u8]) -> Option<(&Layer, &'a [u8])> {
        self.layers.iter().rev().find_map(|layer| Some((&**layer, below(&layer.top, path)?)))
    }

    /// Returns what is at an absolute path, and follows no link.
    pub fn get(&self, path: &[u8]) -> Option<Item> {
        match self.layer_of(path) {
            Some((layer, rest)) => {
                let item = layer.tree.get(rest)?;
                self.note(item.origin.as_deref(), Use::Listed);
                Some(item.clone())
            }
            None => self.image.as_ref()?.entry(path).map(Item::of_entry),
        }
    }

    /// Returns a directory's entries, sorted by name.
    pub fn list(&self, directory: &[u8]) -> Vec<(Vec<u8>, Item)> {
        let mut names: BTreeSet<&[u8]> = match self.layer_of(directory) {
            Some((layer, rest)) => {
                let prefix = join(rest, b"");
                layer.tree.range(prefix.clone()..).map_while(|(path, _)| path.strip_prefix(&*prefix)).collect()
            }
            None => self.image.iter().flat_map(|image| image.list(directory)).map(|(name, _)| name).collect(),
        };
        let prefix = join(directory, b"");
        names.extend(self.layers.iter().filter_map(|layer| layer.top.strip_prefix(&*prefix)));
        names.retain(|name| !name.contains(&b'/'));
        names.into_iter().filter_map(|name| Some((name.into(), self.get(&join(directory, name))?))).collect()
    }

    /// Returns all at and below a path.
    pub fn tree_at(&self, top: &[u8]) -> Tree {
        let mut tree = Tree::new();
        let mut found = Vec::from_iter(self.get(top).map(|item| (Vec::new(), item)));
        while let Some((path, item)) = found.pop() {
            found.extend(self.list(&[top, &path].concat()).into_iter().map(|(name, item)| (join(&path, &name), item)));
            tree.insert(path, item);
        }
        tree
    }

    /// Follows all links of a path, whose end need not exist.
    pub fn resolve(&self, path: &[u8]) -> Result<Vec<u8>, String> {
        let names_of = |path: &[u8]| Vec::from_iter(path.rsplit(|byte| *byte == b'/').map(<[u8]>::to_vec));
        let mut resolved = Vec::new();
        let mut names = names_of(path);
        let mut links = 0;
        while let Some(name) = names.pop() {
            let next = join(&resolved, &name);
            match &name[..] {
                b"" | b"." => {}
                b".." => resolved.truncate(resolved.iter().rposition(|byte| *byte == b'/').unwrap_or(0)),
                _ if links > LINKS_MAX => return Err(format!("{} is a loop of links", path.escape_ascii())),
                _ if let Some(Item { file: LowerFile::SymbolicLink(target), .. }) = self.describe(&next) => {
                    if target.starts_with(b"/") {
                        resolved.clear();
                    }
                    names.extend(names_of(&target));
                    links += 1;
                }
                _ => resolved = next,
            }
        }
        Ok(resolved)
    }

    /// Returns the real file that has a file's contents.
    pub fn real_path(&self, path: &[u8]) -> Option<PathBuf> {
        let real = match self.locate(path) {
            Some(Located::Real(real)) => Some(real),
            _ => self.get(path)?.contents?.real_path(),
        };
        self.note(real.as_deref(), Use::Read);
        real
    }

    /// Returns the path by which the host knows a real file.
    pub fn path_in_host(&self, real: &str) -> String {
        let in_layer = |layer: &Arc<Layer>| Some([&layer.top[..], layer.paths.get(Path::new(real))?].concat());
        let in_image = || Some(self.image.as_ref()?.path_of(Path::new(real))?.to_vec());
        let path = self.layers.iter().rev().find_map(in_layer).or_else(in_image);
        let fixed = || Some(self.places.as_ref()?.in_host(Path::new(real)).to_str()?.into());
        path.map(|path| String::from_utf8_lossy(&path).into()).or_else(fixed).unwrap_or_else(|| real.into())
    }

    /// Replaces what is at a path without links. Programs see that only if the directory above it exists.
    pub fn lay(&mut self, top: &[u8], tree: Tree) {
        let mut paths = BTreeMap::new();
        for (path, item) in &tree {
            self.key = self.key.then(&(top, path));
            match &item.contents {
                Some(Contents::Real(real)) => _ = paths.insert(real.clone(), path.clone()),
                Some(Contents::Bytes(shared)) => self.key = self.key.then(&shared.0),
                None => {}
            }
        }
        self.key = self.key.then(&paths);
        self.layers.push(Arc::new(Layer { top: top.into(), tree, paths }));
    }

    /// Like `mkdir -p`. Returns the path without its links.
    pub fn add_directory(&mut self, path: &[u8], owner: Owner) -> Result<Vec<u8>, String> {
        let path = self.resolve(path)?;
        for step in steps_to(&path) {
            match self.get(step).map(|item| item.file) {
                Some(LowerFile::Directory(_)) => {}
                Some(_) => return Err(format!("{} is a file of the image, and no folder", step.escape_ascii())),
                None => self.lay(step, Item::directory(0o755, owner).alone()),
            }
        }
        Ok(path)
    }

    /// Puts a tree at a path, even in place of a link, and creates the directories above it.
    pub fn add(&mut self, path: &[u8], tree: Tree, owner: Owner) -> Result<(), String> {
        let (directory, name) = path.split_at(path.iter().rposition(|byte| *byte == b'/').unwrap_or(0));
        let directory = self.add_directory(directory, owner)?;
        self.lay(&[&directory, name].concat(), tree);
        Ok(())
    }
}
