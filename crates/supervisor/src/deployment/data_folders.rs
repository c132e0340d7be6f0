//! Hides what this machine keeps in its data folders, so that a server starts as on a new machine.
//!
//! Software is installed there too, such as a Python from pyenv. Links, `RPATH`s and scripts lead to it by its real
//! path, so it is recognized by its looks. The answer depends only on the disk, and not on what hosts have done.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use crate::lock;

/// Each with the depth down to which its folders exist, since packages create those such as `/var/log/nginx`.
const DATA_FOLDERS: [(&str, usize); 9] = [
    ("/var", 2),
    ("/srv", 1),
    ("/mnt", 1),
    ("/media", 1),
    ("/home", 1),
    ("/root", 0),
    ("/data", 0),
    ("/run/media", 0),
    ("/run/user", 1),
];

/// A folder with one of these is an installation.
const MARKS: [&str; 5] = ["bin", "site-packages", "pyproject.toml", "setup.py", "package.json"];

/// What an installation has of its user's.
const STATE: [&str; 7] = ["var", "data", "log", "logs", "state", "credentials", "credentials.toml"];

const CODE_ENDINGS: [&str; 9] = ["so", "py", "pyc", "pth", "js", "rb", "sh", "jar", "class"];

/// A folder with more entries than this counts as having software, so that none is missed.
const SEARCHED_ENTRIES_MAX: usize = 20_000;

pub(crate) struct DataFolders {
    /// The deepest come first, since the user's home folder may lie in another.
    tops: Vec<(PathBuf, usize)>,
    /// What hosts see whole.
    shown: Vec<PathBuf>,
    known: Mutex<BTreeMap<PathBuf, bool>>,
}

impl Clone for DataFolders {
    fn clone(&self) -> Self {
        Self { tops: self.tops.clone(), shown: self.shown.clone(), known: Mutex::default() }
    }
}

impl DataFolders {
    pub fn of_this_machine() -> Self {
        let mut tops = Vec::new();
        // The home of a system account can be a folder such as `/` or `/usr/sbin`.
        if let Some(home) = std::env::home_dir().and_then(|home| home.canonicalize().ok())
            && home.components().count() > 2
            && !super::places::is_of_system(&home)
        {
            tops.push((home, 0));
        }
        for (folder, depth) in DATA_FOLDERS {
            tops.push((Path::new(folder).canonicalize().unwrap_or_else(|_| folder.into()), depth));
        }
        tops.sort_by_key(|(top, _)| std::cmp::Reverse(top.components().count()));
        Self { tops, shown: Vec::new(), known: Mutex::default() }
    }

    /// Shows a file or a whole folder, and the links on the way to it.
    pub fn show(&mut self, path: &Path) {
        if let Ok(real) = path.canonicalize() {
            self.shown.extend([real, path.into()]);
        }
        lock(&self.known).clear();
    }

    /// Whether hosts do not see a real path, which has no links before its last name.
    pub fn hides(&self, path: &Path) -> bool {
        let Some((top, depth)) = self.tops.iter().find(|(top, _)| path.starts_with(top)) else { return false };
        if let Some(is_hidden) = lock(&self.known).get(path) {
            return *is_hidden;
        }
        let is_hidden = !self.shows(path, top, *depth);
        lock(&self.known).insert(path.into(), is_hidden);
        is_hidden
    }

    fn shows(&self, path: &Path, top: &Path, depth: usize) -> bool {
        let Ok(found) = path.symlink_metadata() else { return false };
        let is_near_top = path.components().count() <= top.components().count() + depth;
        let is_asked_for = self.shown.iter().any(|shown| path.starts_with(shown) || shown.starts_with(path));
        if is_asked_for || self.tops.iter().any(|(top, _)| top.starts_with(path)) || is_installed(path, top, depth) {
            true
        } else if found.is_symlink() {
            path.canonicalize().is_ok_and(|target| !self.hides(&target))
        } else if found.is_dir() {
            is_near_top || has_software(path)
        } else {
            is_code(path)
        }
    }
}

fn is_installation(folder: &Path) -> bool {
    // The programs of `~/.local/bin` lie beside the data of all others.
    let is_shared = folder.ends_with(".local");
    !is_shared && MARKS.iter().any(|mark| folder.join(mark).exists())
}

fn is_installed(path: &Path, top: &Path, depth: usize) -> bool {
    // Neither a home folder nor `/var/lib` is an installation, even with a `bin`.
    let least = top.components().count() + if depth == 1 && top.ends_with("home") { 2 } else { depth.max(1) };
    for part in path.ancestors() {
        let Some(folder) = part.parent().filter(|folder| folder.components().count() >= least) else { break };
        if !STATE.iter().any(|name| part.ends_with(name)) && is_installation(folder) {
            return true;
        }
    }
    false
}

fn is_code(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    if name.contains(".so.") || name.rsplit_once('.').is_some_and(|(_, ending)| CODE_ENDINGS.contains(&ending)) {
        return true;
    }
    // On some file systems, every file is executable.
    let mut start = [0; 4];
    file.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        && File::open(file).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && (start.starts_with(b"#!") || start == *b"\x7fELF")
}

/// Searches breadth first, since software lies near the top.
fn has_software(folder: &Path) -> bool {
    let mut pending = std::collections::VecDeque::from([folder.to_path_buf()]);
    let mut searched = 0;
    while let Some(folder) = pending.pop_front() {
        if is_installation(&folder) {
            return true;
        }
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            searched += 1;
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                pending.push_back(entry.path());
            } else if is_code(&entry.path()) {
                return true;
            }
            if searched > SEARCHED_ENTRIES_MAX {
                return true;
            }
        }
    }
    false
}
