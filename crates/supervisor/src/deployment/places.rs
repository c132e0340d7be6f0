//! Gives the real folders that differ between users the same paths in every host.
//!
//! A path is an input of a program. Even its length moves the stack and the heap, and so reorders sets and threads.
//!
//! | In a host | On the machine |
//! |-|-|
//! | `/_/_/_/_/_project` | the experiment's folder; each `_` is a folder above it, so that `..` still works |
//! | `/_rumormill/bin/NAME` | a link to the program that the user's `PATH` finds, unless the standard one finds it too |
//! | `/_rumormill/opt/NAME/_/_/bin` | the folder of that program, below the two above it |
//! | `/_rumormill/var/VARIABLE/_/_/_folder` | a folder that a variable such as `PYTHONPATH` names |
//! | `/_rumormill/run/PATH` | a link to the path under which the program at `PATH` is started |
//! | `/_rumormill/lib` and the like | what lies beside the folders of the user's `PATH`, so that `../lib` still works |

use std::ffi::OsStr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::data_folders::DataFolders;
use crate::UNMOUNTED_FOLDERS;

/// The path of the experiment's folder.
pub const PROJECT: &str = "/_/_/_/_/_project";

/// The name of a folder that is above one with a fixed path.
const ABOVE: &str = "_";

const TOP: &str = "/_rumormill";
const LINKS: &str = "/_rumormill/bin";
const PROGRAMS: &str = "/_rumormill/opt";
const VARIABLES: &str = "/_rumormill/var";
pub(crate) const STARTS: &str = "/_rumormill/run";

/// Debian's `PATH` for root.
const STANDARD_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What is installed here has the same path for all users.
const SYSTEM_FOLDERS: [&str; 6] = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc"];

/// What a path of a host leads to.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Located {
    Real(PathBuf),
    /// A folder that only hosts have.
    Directory,
    Link(PathBuf),
    Nothing,
}

/// A real folder and its path in a host. The folders above the two correspond as well, up to the first `_`.
#[derive(Clone)]
struct Alias {
    real: PathBuf,
    in_host: PathBuf,
}

impl Alias {
    fn below(top: &str, name: &OsStr, real: &Path, last_name: &OsStr) -> Self {
        Self { real: real.into(), in_host: Path::new(top).join(name).join(ABOVE).join(ABOVE).join(last_name) }
    }

    fn host_path(&self, real: &Path) -> Option<PathBuf> {
        Some(join(&self.in_host, real.strip_prefix(&self.real).ok()?))
    }

    fn locate(&self, path: &Path) -> Option<Located> {
        let is_above = |folder: &&Path| folder.ends_with(ABOVE);
        let folders = [&*self.in_host].into_iter().chain(self.in_host.ancestors().skip(1).take_while(is_above));
        let real_folders = self.real.ancestors().chain(std::iter::repeat(Path::new("/")));
        let real =
            folders.zip(real_folders).find_map(|(folder, real)| Some(join(real, path.strip_prefix(folder).ok()?)));
        real.map(Located::Real).or_else(|| self.in_host.starts_with(path).then_some(Located::Directory))
    }
}

/// Like [`Path::join`], without a slash at the end. That would make Linux follow a link.
fn join(folder: &Path, rest: &Path) -> PathBuf {
    folder.components().chain(rest.components()).collect()
}

pub(super) fn is_of_system(path: &Path) -> bool {
    SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

fn has_program(folder: &Path, name: &OsStr) -> bool {
    folder.join(name).metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

#[derive(Clone)]
pub(crate) struct Places {
    /// The project's comes first.
    aliases: Vec<Alias>,
    /// The folders of the user's `PATH`, without links.
    path: Vec<PathBuf>,
    pub(super) data: DataFolders,
}

impl Places {
    pub fn new(project: &Path, path: &str) -> Self {
        let real = project.canonicalize().unwrap_or_else(|_| project.into());
        let path = std::env::split_paths(path).filter_map(|folder| folder.canonicalize().ok()).collect();
        let mut data = DataFolders::of_this_machine();
        // Hosted code has no folder of its own, and names the root.
        if real.parent().is_some() {
            data.show(rumormill_fs::project_around(&real));
        }
        Self { aliases: vec![Alias { real, in_host: PROJECT.into() }], path, data }
    }

    /// Returns the `PATH` of all hosts.
    pub fn path_variable() -> String {
        format!("{LINKS}:{STANDARD_PATH}")
    }

    /// Returns the path in a host of a real one. Outside of the folders that have a fixed path, it stays as it is.
    pub fn in_host(&self, real: &Path) -> PathBuf {
        let mut aliases = self.aliases.iter().filter(|alias| !is_of_system(real) || is_of_system(&alias.real));
        aliases.find_map(|alias| alias.host_path(real)).unwrap_or_else(|| real.into())
    }

    /// Gives a fixed path to a folder, or to the folder of a file, and returns the path of either in a host.
    pub fn admit(&mut self, name: &str, real: &Path) -> PathBuf {
        let folder = if real.is_dir() { Some(real) } else { real.parent() };
        let Some((folder, Ok(canonical))) = folder.filter(|_| real.is_absolute()).map(|it| (it, it.canonicalize()))
        else {
            return real.into();
        };
        if is_of_system(&canonical) {
            return real.into();
        }
        self.data.show(real);
        if self.in_host(&canonical) == canonical {
            self.aliases.push(Alias::below(VARIABLES, name.as_ref(), &canonical, "_folder".as_ref()));
        }
        join(&self.in_host(&canonical), real.strip_prefix(folder).unwrap_or(real))
    }

    /// Returns the folder in which the user's `PATH` finds a program.
    fn folder_of(&self, name: &OsStr) -> Option<&Path> {
        self.path.iter().map(PathBuf::as_path).find(|folder| has_program(folder, name))
    }

    /// Each program has an alias of its own. That depends neither on the order of `PATH`, nor on its other folders.
    ///
    /// An unpacked package keeps its names from `usr` on, by which PostgreSQL finds its other folders.
    fn alias_of(&self, name: &OsStr) -> Option<Alias> {
        let folder = self.folder_of(name)?;
        let folder = folder.ancestors().find(|above| above.ends_with("usr")).unwrap_or(folder);
        Some(Alias::below(PROGRAMS, name, folder, folder.file_name()?))
    }

    /// Returns the path of a program that the standard `PATH` would miss.
    fn unusual_program(&self, name: &OsStr) -> Option<PathBuf> {
        let folder = self.folder_of(name)?;
        let standard = std::env::split_paths(STANDARD_PATH).find(|folder| has_program(folder, name));
        if standard.is_some_and(|standard| standard.canonicalize().is_ok_and(|it| it == folder)) {
            None
        } else if is_of_system(folder) || folder.starts_with(&self.aliases[0].real) {
            Some(self.in_host(folder).join(name))
        } else {
            self.alias_of(name)?.host_path(&folder.join(name))
        }
    }

    /// Python finds its virtual environment from the path by which it is started, and a script its neighbours. So
    /// neither is started by a link of ours, nor by the real path in the first line of a script.
    fn start_of(&self, program: &Path) -> Option<PathBuf> {
        let (folder, name) = program.parent().zip(program.file_name())?;
        let is_on_path = || !is_of_system(folder) && folder.canonicalize().ok().as_deref() == self.folder_of(name);
        (folder == Path::new(LINKS) || is_on_path()).then(|| self.unusual_program(name))?
    }

    /// A script may look for a library from where it has found a program, as in `$(dirname $(which db))/../lib`.
    fn beside_programs(&self, path: &Path) -> Option<Located> {
        let rest = path.strip_prefix(TOP).ok().filter(|_| !path.starts_with(VARIABLES))?;
        let is_standard = |folder: &PathBuf| std::env::split_paths(STANDARD_PATH).any(|standard| standard == *folder);
        let prefixes = self.path.iter().filter(|folder| !is_standard(folder)).filter_map(|folder| folder.parent());
        prefixes.map(|prefix| prefix.join(rest)).find(|real| real.symlink_metadata().is_ok()).map(Located::Real)
    }

    /// Returns what a path leads to, unless that is the real file of the same path.
    pub fn locate(&self, path: &Path) -> Option<Located> {
        if !path.starts_with("/_") && !path.starts_with(TOP) {
            return self.data.hides(path).then_some(Located::Nothing);
        }
        let link = |target: Option<PathBuf>| target.map(Located::Link);
        let located = if [TOP, LINKS, PROGRAMS].iter().any(|folder| path == Path::new(folder)) {
            Some(Located::Directory)
        } else if let Ok(program) = path.strip_prefix(STARTS) {
            link(self.start_of(&Path::new("/").join(program)))
        } else if let Ok(name) = path.strip_prefix(LINKS) {
            link(self.unusual_program(name.as_os_str()))
        } else if let Ok(rest) = path.strip_prefix(PROGRAMS) {
            rest.iter().next().and_then(|name| self.alias_of(name)?.locate(path))
        } else {
            self.aliases.iter().find_map(|alias| alias.locate(path)).or_else(|| self.beside_programs(path))
        };
        // The folders above an alias can reach the real root.
        let is_of_kernel = |real: &Path| real.starts_with("/proc") || real.starts_with("/sys");
        let is_hidden = |it: &Located| matches!(it, Located::Real(real) if is_of_kernel(real) || is_own_bytecode(path));
        Some(located.filter(|it| !is_hidden(it)).unwrap_or(Located::Nothing))
    }
}

/// Whether a project has compiled modules depends on what its user has run lately.
fn is_own_bytecode(path: &Path) -> bool {
    let is_of_library = || path.iter().any(|name| name == "site-packages" || name == "lib");
    path.starts_with("/_") && path.ends_with("__pycache__") && !is_of_library()
}

/// Whether a listing leaves this out. It can still be opened by its name.
pub(crate) fn is_unlisted(path: &Path) -> bool {
    let is_our_output =
        path.parent() == Some(PROJECT.as_ref()) && UNMOUNTED_FOLDERS.iter().any(|it| path.ends_with(it));
    is_our_output || is_own_bytecode(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folders_above_the_project_are_the_real_ones() {
        let places = Places::new("/nowhere/ann/shop".as_ref(), "");
        for (path, real) in [
            ("/_/_/_/_/_project/client.py", "/nowhere/ann/shop/client.py"),
            ("/_/_/_/_/common/x.py", "/nowhere/ann/common/x.py"),
            ("/_/_/_", "/nowhere"),
            ("/_", "/"),
        ] {
            assert_eq!(places.locate(path.as_ref()), Some(Located::Real(real.into())), "{path}");
        }
        assert_eq!(places.locate("/_/proc/1".as_ref()), Some(Located::Nothing));
        assert_eq!(places.locate("/_other".as_ref()), None);
        assert_eq!(places.in_host("/nowhere/ann/shop/a".as_ref()), Path::new(PROJECT).join("a"));
    }
}
