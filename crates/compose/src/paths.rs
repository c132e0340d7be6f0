//! Turns paths that are relative to the Compose file into ones relative to the experiment.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use crate::error::{Error, Result};
use crate::node::Node;

/// Views of the real kernel, of which a copy is useless.
const KERNEL_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];

pub(crate) struct Paths {
    /// The Compose file's folder, absolute.
    pub project: PathBuf,
    experiment: PathBuf,
    home: Option<String>,
    /// The first spelling of each real source. Hosts share a mount if its texts are equal.
    spellings: RefCell<BTreeMap<PathBuf, String>>,
}

impl Paths {
    pub(crate) fn new(file: &Path, folder: &Path, home: Option<String>) -> Result<Self> {
        let project = real_folder(file.parent().unwrap_or(file))?;
        Ok(Self { project, experiment: real_folder(folder)?, home, spellings: RefCell::default() })
    }

    /// The Compose file's folder, unless it is the experiment's.
    pub(crate) fn image_folder(&self) -> Option<String> {
        if self.project == self.experiment {
            return None;
        }
        Some(self.relative(&self.project))
    }

    /// The absolute path for one that is written at `place`.
    pub(crate) fn resolve(&self, written: &str, place: &Node) -> Result<PathBuf> {
        let path = match (Path::new(written).strip_prefix("~"), &self.home) {
            (Ok(rest), Some(home)) => Path::new(home).join(rest),
            (Ok(_), None) => return Err(place.error("~ needs the variable HOME", "set it, or write the whole path")),
            (Err(_), _) => place.source.folder.join(written),
        };
        Ok(normalize(&path))
    }

    /// The absolute path of a file that the command line names.
    pub(crate) fn absolute(&self, file: &Path) -> PathBuf {
        let folder = real_folder(file.parent().unwrap_or(file)).unwrap_or_default();
        folder.join(file.file_name().unwrap_or_default())
    }

    /// What warnings call a file: its path from the project's folder, if it is in that.
    pub(crate) fn short_name(&self, file: &Path) -> String {
        self.absolute(file).strip_prefix(&self.project).unwrap_or(file).display().to_string()
    }

    /// The source of a bind mount, which need not exist. It is `None` if a copy would be useless.
    pub(crate) fn source(&self, written: &str, place: &Node) -> Result<Option<String>> {
        let path = self.resolve(written, place)?;
        let real = path.canonicalize().unwrap_or_else(|_| path.clone());
        if is_special(&path) || is_special(&real) {
            return Ok(None);
        }
        let is_absolute = written.starts_with(['/', '~']);
        let spelling = if is_absolute { path.display().to_string() } else { self.relative(&path) };
        Ok(Some(self.spellings.borrow_mut().entry(real).or_insert(spelling).clone()))
    }

    pub(crate) fn relative(&self, path: &Path) -> String {
        let shared = path.iter().zip(&self.experiment).take_while(|(one, other)| one == other).count();
        let upwards = self.experiment.components().skip(shared).map(|_| Component::ParentDir);
        let relative: PathBuf = upwards.chain(path.components().skip(shared)).collect();
        if relative.as_os_str().is_empty() { ".".to_owned() } else { relative.display().to_string() }
    }
}

fn real_folder(folder: &Path) -> Result<PathBuf> {
    // The folder of a bare file name is the empty path.
    Path::new(".").join(folder).canonicalize().map_err(|error| {
        Error::new(None, format!("cannot open the folder {}: {error}", folder.display()), "check its path")
    })
}

fn is_special(path: &Path) -> bool {
    let is_special_file = match path.metadata() {
        Ok(metadata) => !metadata.is_file() && !metadata.is_dir(),
        // A daemon's socket is refused also on a machine without that daemon.
        Err(_) => path.extension().is_some_and(|extension| extension == "sock"),
    };
    let contains_kernel = path == Path::new("/");
    is_special_file || contains_kernel || KERNEL_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

/// Removes `.`, `..` and spare slashes from an absolute path. Like Compose, it follows no links.
pub(crate) fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            normal.pop();
        } else {
            normal.push(component);
        }
    }
    normal
}
