//! An unpacked image, as its hosts read it.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fmt;
use std::fs;
use std::path::Path;

use crate::tree::Tree;
use crate::{Config, Entry, Fifo, HealthTolerance, Kind};

/// The files and the configuration of an image. Its cache cannot be cleared while it exists.
pub struct Image {
    /// `sha256:` and the hash of the configuration, which is the same in an OCI layout and in a Docker archive.
    pub digest: String,
    /// How the image asks to be run.
    pub config: Config,
    /// The further settings of its health check.
    pub health_tolerance: HealthTolerance,
    /// Its named pipes, in a fixed order. They are not among its [entries](Image::entry).
    pub fifos: Vec<Fifo>,
    pub(crate) tree: Tree,
    /// The path in the image of each real file.
    pub(crate) paths: HashMap<OsString, Vec<u8>>,
    #[cfg(feature = "unpack")]
    pub(crate) _in_use: std::sync::Arc<crate::unpack::Lock>,
}

impl Image {
    /// What is at an absolute path without `.`, `..` or surplus slashes. Follows no link, not even in a parent.
    pub fn entry(&self, path: &[u8]) -> Option<&Entry> {
        self.tree.entry(path)
    }

    /// The entries of a folder, sorted by name. Follows no link, and is empty for anything but a folder.
    pub fn list<'a>(&'a self, dir: &[u8]) -> impl Iterator<Item = (&'a [u8], &'a Entry)> + use<'a> {
        let entries = self.tree.folders.get(dir.strip_suffix(b"/").unwrap_or(dir));
        entries.into_iter().flatten().map(|(name, entry)| (name.as_slice(), entry))
    }

    /// Like `realpath -m` inside the image: follows all links, and keeps a missing tail. `None` means a loop.
    pub fn resolve(&self, path: &[u8]) -> Option<Vec<u8>> {
        let resolved = self.tree.resolve(path)?;
        Some(if resolved.is_empty() { b"/".to_vec() } else { resolved })
    }

    /// The contents of a file. Follows links.
    pub fn read(&self, path: &[u8]) -> Option<Vec<u8>> {
        match &self.entry(&self.resolve(path)?)?.kind {
            Kind::File { contents, .. } => fs::read(contents).ok(),
            Kind::Directory | Kind::Link(_) => None,
        }
    }

    /// The path of the file with these `contents`. Hard links have different `contents`, so the answer is exact.
    pub fn path_of(&self, contents: &Path) -> Option<&[u8]> {
        self.paths.get(contents.as_os_str()).map(Vec::as_slice)
    }
}

impl fmt::Debug for Image {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Image").field("digest", &self.digest).finish_non_exhaustive()
    }
}
