//! The files that are shipped with a job: the experiment, its data files, and its program's folder.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};

use rumormill_experiment::{Experiment, Program, Values};
use rumormill_programs::Invocation;
use serde::{Deserialize, Serialize};

const BYTES_MAX: u64 = 256 << 20;
const FILES_MAX: usize = 20_000;

/// Subfolders that are not shipped with a program. Hidden folders and virtual environments are also skipped.
const EXCLUDED_FOLDERS: [&str; 5] = ["__pycache__", "failures", "jobs", "runs", "target"];

/// The mode and contents of each file, keyed by its absolute path on the submitting machine.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Bundle {
    files: BTreeMap<PathBuf, (u32, Vec<u8>)>,
    /// The program's folder, which must exist even if it is empty.
    folder: Option<PathBuf>,
}

/// The absolute path of an experiment's file, if it has one.
pub(super) fn file_of(experiment: &Experiment) -> Option<PathBuf> {
    experiment.path.as_ref()?.canonicalize().ok()
}

/// Returns the invocation of an experiment's program if its command is `cargo run`.
fn crate_of(experiment: &Experiment) -> Option<Invocation> {
    let Program { command, folder, .. } = experiment.program()?;
    Some(Invocation { command, folder, environment: Vec::new() }).filter(Invocation::is_cargo_run)
}

/// Recursively appends the Rust files in a folder to `found`, sorted by name.
fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = fs::read_dir(folder).into_iter().flatten().flatten().collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        match entry.path() {
            path if entry.file_type().is_ok_and(|kind| kind.is_dir()) => sources(&path, found),
            path => found.extend(path.extension().is_some_and(|it| it == "rs").then(|| path.clone())),
        }
    }
}

/// Returns the files that an experiment references under any of these parameter sets: data files, files on its
/// program's command line, and the sources of a `cargo run` program.
fn named(experiment: &Experiment, values: &[Values]) -> Vec<PathBuf> {
    let Some(folder) = file_of(experiment).and_then(|file| Some(file.parent()?.to_path_buf())) else {
        return Vec::new();
    };
    let data = values.iter().flat_map(|values| experiment.notes(values).files).map(|name| folder.join(name));
    let mut named: Vec<PathBuf> = data.collect();
    named.dedup();
    if let Some(program) = experiment.program() {
        // A Python protocol is `file.py` or `file.py:Class`.
        let words = program.command.iter().flat_map(|word| word.split(':').next()).map(Path::new);
        named.extend(words.filter(|word| word.is_relative()).map(|word| program.folder.join(word)));
    }
    crate_of(experiment).iter().for_each(|it| sources(&it.folder.join("src"), &mut named));
    named.retain(|path| path.is_file());
    named
}

/// Hashes an experiment's source and the contents of the files that it references. Their paths are not hashed.
pub(super) fn fingerprint(experiment: &Experiment, values: &[Values]) -> io::Result<String> {
    let mut hash = blake3::Hasher::new();
    hash.update(experiment.source.as_bytes());
    for path in named(experiment, values) {
        hash.update_reader(fs::File::open(path)?)?;
    }
    Ok(hash.finalize().to_hex()[..32].into())
}

/// Maps an absolute path on the submitting machine to its location in a bundle unpacked in `root`.
pub(crate) fn unpacked_path(root: &Path, path: &Path) -> PathBuf {
    let mut inside = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => inside.push(name),
            Component::ParentDir => _ = inside.pop(),
            _ => {}
        }
    }
    root.join(inside)
}

impl Bundle {
    /// Collects the files of an experiment that runs with these values.
    pub fn of(experiment: &Experiment, values: &[Values]) -> io::Result<Self> {
        let folder = experiment.program().map(|program| program.folder);
        let mut pending: Vec<PathBuf> = folder.clone().into_iter().chain(file_of(experiment)).collect();
        pending.extend(named(experiment, values));
        let (mut bundle, mut bytes, mut visited) = (Self { files: BTreeMap::new(), folder }, 0, 0);
        while let Some(path) = pending.pop() {
            let named =
                |error: io::Error| io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()));
            // Skip dangling symlinks.
            let Ok(about) = path.metadata() else { continue };
            (bytes, visited) = (bytes + if about.is_file() { about.len() } else { 0 }, visited + 1);
            if bytes > BYTES_MAX || visited > FILES_MAX {
                return Err(io::Error::other(format!(
                    "the files that travel with the job exceed {} MiB or {FILES_MAX} files at {}; give the program a \
                     folder of its own",
                    BYTES_MAX >> 20,
                    path.display()
                )));
            }
            if about.is_dir() {
                let entries = fs::read_dir(&path).map_err(named)?.flatten().map(|entry| entry.path());
                pending.extend(entries.filter(|entry| is_bundled(entry)));
            } else if about.is_file() {
                let content = fs::read(&path).map_err(named)?;
                bundle.files.insert(path, (about.permissions().mode() & 0o777 | 0o600, content));
            }
        }
        if let Some(cargo) = crate_of(experiment) {
            let executable = cargo.build()?;
            if executable.metadata()?.len() > BYTES_MAX {
                let (path, most) = (executable.display(), BYTES_MAX >> 20);
                return Err(io::Error::other(format!("{path} exceeds {most} MiB; build it with --release")));
            }
            bundle.files.insert(cargo.folder.join(Invocation::PREBUILT), (0o700, fs::read(executable)?));
        }
        Ok(bundle)
    }

    pub fn unpack(&self, root: &Path) -> io::Result<()> {
        self.folder.iter().try_for_each(|folder| fs::create_dir_all(unpacked_path(root, folder)))?;
        self.files.iter().try_for_each(|(path, (mode, content))| {
            let path = unpacked_path(root, path);
            fs::create_dir_all(rumormill_fs::parent(&path))?;
            fs::write(&path, content)?;
            fs::set_permissions(&path, Permissions::from_mode(*mode))
        })
    }
}

fn is_bundled(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_excluded = path.is_dir() && (EXCLUDED_FOLDERS.contains(&&*name) || path.join("pyvenv.cfg").exists());
    !name.starts_with('.') && !is_excluded && path.extension().is_none_or(|it| it != super::EXTENSION)
}
