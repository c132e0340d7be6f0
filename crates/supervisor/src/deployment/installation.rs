//! What hosts without an image find installed: their files, the experiment's folder among them, and their variables.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_images::{Entry, Image};
use rumormill_kernel::fs::{LowerFile, Owner};

use super::environment::Environment;
use super::places::{PROJECT, Places};
use super::root::{Contents, Item, Root, Use};
use crate::machine::sdk;

/// The files and the variables of hosts without an image.
#[derive(Clone)]
pub struct Installation {
    pub(crate) root: Arc<Root>,
    /// The experiment's folder, as a host names it.
    pub(crate) folder: PathBuf,
    /// The inherited variables, as a host has them.
    pub variables: Environment,
    /// The interpreter of workload files.
    pub python: String,
}

impl Installation {
    fn of(mut root: Root, folder: &Path, variables: Environment) -> Self {
        sdk::add_folder(&mut root);
        Self { root: root.into(), folder: folder.into(), variables, python: crate::python::interpreter() }
    }

    /// Shows this machine's files, with paths that depend neither on `folder` nor on the variables.
    #[must_use]
    pub fn new(folder: &Path, variables: &Environment) -> Self {
        let (places, variables) = variables.with_fixed_paths(folder);
        Self::of(Root::with_places(places), PROJECT.as_ref(), variables)
    }

    /// Like [`Installation::new`] without variables, for hosts that run the Python of this prefix.
    #[must_use]
    pub fn with_prefix(folder: &Path, prefix: &Path) -> Self {
        let mut places = Places::new(folder, "");
        places.admit("python", prefix);
        Self::of(Root::with_places(places), PROJECT.as_ref(), Environment::default())
    }

    /// Shows this machine's files under their real paths, as the failures of release 0.1.3 and earlier have seen them.
    #[must_use]
    pub fn with_real_paths(folder: &Path, variables: Environment) -> Self {
        Self::of(Root::default(), folder, variables)
    }

    /// Shows an image of [the files that hosts have used](Installation::used_files), and none of this machine.
    #[must_use]
    pub fn packed(image: Arc<Image>, variables: Environment, python: String) -> Self {
        Self { python, ..Self::of(Root::of(image), PROJECT.as_ref(), variables) }
    }

    /// Returns the same files, and also these real paths, even if they lie in a data folder such as `/var/lib`.
    #[must_use]
    pub fn showing(self, paths: &[PathBuf]) -> Self {
        if paths.is_empty() { self } else { Self { root: self.root.showing(paths).into(), ..self } }
    }

    /// Returns the same files, with a record of those that are used from now on.
    #[must_use]
    pub fn recording(&self) -> Self {
        Self { root: self.root.recording().into(), ..self.clone() }
    }

    /// Returns that record, by the paths in a host.
    #[must_use]
    pub fn used_files(&self) -> BTreeMap<Vec<u8>, (Entry, Use)> {
        self.root.used_files()
    }

    /// Adds a file or a whole folder to that record. Its path starts at the experiment's folder. Returns that in a host.
    pub(crate) fn use_copy(&self, path: &str) -> PathBuf {
        let top = self.root.resolve(self.folder.join(path).as_os_str().as_bytes()).unwrap_or_default();
        let mut pending = vec![top.clone()];
        while let Some(path) = pending.pop() {
            if let Some(Item { file: LowerFile::Directory(_), .. }) = self.root.describe(&path) {
                let names = self.root.listing(&path).unwrap_or_default();
                pending.extend(names.iter().map(|(name, _)| super::root::join(&path, name)));
            } else {
                self.root.real_path(&path);
            }
        }
        OsStr::from_bytes(&top).into()
    }

    /// Adds what containers have used of a bind mount's source to that record. Returns the source's path in a host.
    pub(crate) fn use_mount(&self, path: &str) -> PathBuf {
        let top = self.root.resolve(self.folder.join(path).as_os_str().as_bytes()).unwrap_or_default();
        self.root.look_up_mounted(&top);
        OsStr::from_bytes(&top).into()
    }

    /// Shows a real file at a host's path, where a pack lacks one.
    ///
    /// # Errors
    /// When the file is missing.
    pub fn supply(&mut self, path: &str, real: &Path) -> io::Result<()> {
        let about = real.metadata()?;
        let file = Item::regular(Contents::Real(real.into()), about.len() as usize, about.mode() & 0o777, Owner::ROOT);
        Arc::make_mut(&mut self.root).lay(path.as_bytes(), file.alone());
        Ok(())
    }

    /// Returns the path by which a host knows a real file.
    #[must_use]
    pub fn in_host(&self, real: &str) -> String {
        self.root.path_in_host(real)
    }

    /// Follows the links of a host's path, and returns the mode of the regular file there, with its real path.
    fn regular_file(&self, path: &Path) -> Option<(u32, PathBuf)> {
        let resolved = self.root.resolve(path.as_os_str().as_bytes()).ok()?;
        let LowerFile::Regular { mode, .. } = self.root.describe(&resolved)?.file else { return None };
        Some((mode, self.root.real_path(&resolved)?))
    }

    /// Returns the real path of a host's regular file.
    pub(crate) fn real_file(&self, path: &str) -> Option<PathBuf> {
        self.regular_file(path.as_ref()).map(|(_, real)| real)
    }

    /// Finds a program on `PATH` or, if its name has a slash, from the experiment's folder.
    pub(crate) fn executable(&self, name: &str) -> Option<String> {
        let path = self.variables.0.get("PATH").filter(|_| !name.contains('/'));
        let folders = path.into_iter().flat_map(std::env::split_paths).chain([self.folder.clone()]);
        let mut files = folders.filter_map(|folder| std::path::absolute(folder.join(name)).ok());
        let file = files.find(|file| self.regular_file(file).is_some_and(|(mode, _)| mode & 0o111 != 0))?;
        file.to_str().map(String::from)
    }

    /// Returns the absolute path of the file that a word names from the experiment's folder, if there is one.
    pub(crate) fn file(&self, word: &str) -> Option<String> {
        let file = self.folder.join(word);
        // The host has its own of these, such as `/dev/stderr`.
        let is_synthetic = ["/dev", "/proc", "/sys"].iter().any(|folder| file.starts_with(folder));
        file.to_str().filter(|_| !is_synthetic && self.regular_file(&file).is_some()).map(String::from)
    }
}
