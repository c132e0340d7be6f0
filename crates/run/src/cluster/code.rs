//! Hashes of the files from which a shard's programs can load code, so that shards of different code are not merged.
//!
//! The folders may also hold the job's own output, which differs between machines. So where output can be, only files
//! that two shards both have are compared.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rumormill_experiment::{Experiment, Program, ProgramKind};
use rumormill_programs::UNMOUNTED_FOLDERS;
use serde::{Deserialize, Serialize};

use super::bundle::{BYTES_MAX, FILES_MAX, is_bundled};
use super::containers::{Containers, needs_folder};

/// The extensions of files to which the commands of a job write.
const OUTPUTS: [&str; 3] = [super::EXTENSION, "log", "out"];

/// The hash of each file, by its path from the program's folder. That of a mounted folder covers the names in it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Code(BTreeMap<String, String>);

/// The role of a folder, which decides which of its files count as code.
#[derive(Clone, Copy, PartialEq)]
enum Scope {
    /// The modules that a Python protocol can import.
    Modules,
    /// The folder in which hosts without an image run.
    Project,
    /// The source of a container's mount.
    Mount,
}

impl Scope {
    fn includes(self, path: &Path) -> bool {
        let is_output = OUTPUTS.iter().any(|extension| path.extension().is_some_and(|own| own == *extension));
        if is_output || path.ends_with("__pycache__") {
            return false;
        }
        match self {
            Self::Modules => is_bundled(path) && (path.is_dir() || is_python(path)),
            Self::Project => is_bundled(path),
            Self::Mount => !UNMOUNTED_FOLDERS.iter().any(|name| path.ends_with(name)),
        }
    }
}

impl Code {
    pub fn of(experiment: &Experiment) -> io::Result<Self> {
        let Some(program) = experiment.program() else { return Ok(Self::default()) };
        let mut code = Self::of_program(&program);
        for source in Containers::of(experiment)?.mounts.into_values() {
            // Any other absolute path belongs to the machine, as `/proc` does.
            let source = source.strip_prefix(&program.folder).unwrap_or(&source);
            if source.is_relative() {
                code.add_folder(&program.folder, source.into(), Scope::Mount);
            }
        }
        Ok(code)
    }

    /// Hashes a program's own files, without those that its containers mount.
    pub fn of_program(program: &Program) -> Self {
        let mut code = Self::default();
        if program.kind != ProgramKind::Servers {
            for root in import_roots(program) {
                code.add_folder(&program.folder, root, Scope::Modules);
            }
        } else if needs_folder(program) {
            code.add_folder(&program.folder, PathBuf::new(), Scope::Project);
        }
        code
    }

    /// Returns the hashes of a protocol's Python files. Servers have none, since their digest covers their state.
    pub fn modules_of(program: &Program) -> BTreeMap<String, String> {
        if program.kind == ProgramKind::Servers { BTreeMap::new() } else { Self::of_program(program).0 }
    }

    /// Returns one hash of all files.
    pub fn hash(&self) -> String {
        let mut all = blake3::Hasher::new();
        for (path, hash) in &self.0 {
            all.update(path.as_bytes()).update(hash.as_bytes());
        }
        all.finalize().to_string()
    }

    /// Adds the files in `root`, breadth first. An unreadable file is skipped, since hosts cannot read it either.
    fn add_folder(&mut self, base: &Path, root: PathBuf, scope: Scope) {
        let working_folder = std::env::current_dir().unwrap_or_default();
        let may_have_output = base.join(&root).canonicalize().is_ok_and(|root| working_folder.starts_with(root));
        let mut pending = VecDeque::from([root]);
        let mut count = 0;
        while count < FILES_MAX
            && let Some(folder) = pending.pop_front()
        {
            let Ok(entries) = fs::read_dir(base.join(&folder)) else { continue };
            let mut entries = Vec::from_iter(entries.flatten().filter(|entry| scope.includes(&entry.path())));
            entries.sort_by_key(fs::DirEntry::file_name);
            count += entries.len();
            let mut names = blake3::Hasher::new();
            for entry in entries {
                let path = folder.join(entry.file_name());
                names.update(entry.file_name().as_encoded_bytes()).update(b"/");
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    pending.push_back(path);
                } else if let Some(hash) = hash_of(&entry.path()) {
                    self.insert(&path, &hash);
                }
            }
            if scope == Scope::Mount && !may_have_output {
                self.insert(&folder, &names);
            }
        }
    }

    fn insert(&mut self, path: &Path, hash: &blake3::Hasher) {
        self.0.insert(path.display().to_string(), hash.finalize().to_hex()[..16].into());
    }

    /// Adds another shard's files. The error is a path that the two have with different contents.
    pub fn merge(&mut self, other: Self) -> Result<(), String> {
        for (path, hash) in other.0 {
            if *self.0.entry(path.clone()).or_insert_with(|| hash.clone()) != hash {
                return Err(path);
            }
        }
        Ok(())
    }
}

fn is_python(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "py")
}

/// Returns for each Python file of a command the folder that has its package, or else the file itself.
fn import_roots(program: &Program) -> Vec<PathBuf> {
    let mut roots = Vec::new();
    // A Python protocol is `file.py` or `file.py:Class`.
    for file in program.command.iter().flat_map(|word| word.split(':').next()).map(Path::new) {
        let file = file.strip_prefix(&program.folder).unwrap_or(file);
        if is_python(file)
            && let Some(folder) = file.parent()
        {
            let mut root = folder.to_path_buf();
            while program.folder.join(&root).join("__init__.py").is_file() {
                root.push("..");
            }
            roots.push(root);
        }
    }
    roots
}

/// Hashes a regular file's size and, unless it is huge, its contents.
fn hash_of(path: &Path) -> Option<blake3::Hasher> {
    let size = path.metadata().ok().filter(fs::Metadata::is_file)?.len();
    let mut hash = blake3::Hasher::new();
    hash.update(&size.to_le_bytes());
    if size <= BYTES_MAX {
        hash.update_reader(fs::File::open(path).ok()?).ok()?;
    }
    Some(hash)
}
