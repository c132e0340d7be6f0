//! The files that are shipped with a job: the experiment, its data files, its program's folder, and its mounts.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

use rumormill_experiment::{Experiment, Program, Values};
use rumormill_programs::Invocation;
use rumormill_programs::UNMOUNTED_FOLDERS;
use serde::{Deserialize, Serialize};

use super::containers::{Containers, TABLE, archives_of, needs_folder};
use super::images::Images;

pub(super) const BYTES_MAX: u64 = 256 << 20;
pub(super) const FILES_MAX: usize = 20_000;

/// Subfolders that are not shipped with a program. Hidden folders and virtual environments are also skipped.
const EXCLUDED_FOLDERS: [&str; 5] = ["__pycache__", "failures", "jobs", "runs", "target"];

/// Where a bundle has the sources of mounts. They are apart from the other files, because hosts must see exact copies.
const MOUNTS: &str = ".mounts";

/// The files of a job. Each is keyed by its absolute path on the submitting machine, except that the entries of mounts
/// have that path below [`MOUNTS`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Bundle {
    /// The mode and contents of each file.
    files: BTreeMap<PathBuf, (u32, Vec<u8>)>,
    /// The program's folder, which must exist even if it is empty.
    folder: Option<PathBuf>,
    /// The mode of each folder in a mount.
    mounted_folders: BTreeMap<PathBuf, u32>,
    /// The target of each symbolic link in a mount.
    mounted_links: BTreeMap<PathBuf, PathBuf>,
}

/// How much has been collected for a bundle.
#[derive(Default)]
struct Size {
    bytes: u64,
    files: usize,
}

impl Size {
    /// Counts a file, folder or link. Fails with `advice` once the bundle exceeds a limit.
    fn add(&mut self, path: &Path, metadata: &fs::Metadata, advice: &str) -> io::Result<()> {
        self.bytes += if metadata.is_file() { metadata.len() } else { 0 };
        self.files += 1;
        if self.bytes <= BYTES_MAX && self.files <= FILES_MAX {
            return Ok(());
        }
        let limit = format!("{} MiB or {FILES_MAX} files", BYTES_MAX >> 20);
        let what = format!("the files that travel with the job exceed {limit} at {}", path.display());
        Err(io::Error::other(format!("{what}; {advice}")))
    }
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
}

/// Returns the path of the experiment's file that other hosts load. With images, that is a `.star` file, because a
/// Compose file travels as Starlark, with the submitter's variables filled in.
pub(super) fn source_file(file: &Path, images: &Images) -> PathBuf {
    if images.is_empty() { file.into() } else { file.with_extension("star") }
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
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns the files that an experiment references under any of these parameter sets: data files, files on its
/// program's command line, and the sources of a `cargo run` program.
fn referenced_files(experiment: &Experiment, values: &[Values]) -> Vec<PathBuf> {
    let Some(folder) = file_of(experiment).and_then(|file| Some(file.parent()?.to_path_buf())) else {
        return Vec::new();
    };
    let data = values.iter().flat_map(|values| experiment.notes(values).files).map(|name| folder.join(name));
    let mut files: Vec<PathBuf> = data.collect();
    files.dedup();
    if let Some(program) = experiment.program() {
        // Any word of the command may name a file. It is cut at a colon, as a Python protocol may be `file.py:Class`.
        let words = program.command.iter().flat_map(|word| word.split(':').next()).map(Path::new);
        files.extend(words.filter(|word| word.is_relative()).map(|word| program.folder.join(word)));
    }
    if let Some(cargo) = crate_of(experiment) {
        sources(&cargo.folder.join("src"), &mut files);
    }
    files.retain(|path| path.is_file());
    files
}

/// Hashes an experiment's source, its images and the contents of the files that it references. Paths are not hashed.
pub(super) fn fingerprint(experiment: &Experiment, values: &[Values]) -> io::Result<String> {
    let mut hash = blake3::Hasher::new();
    hash.update(experiment.source.as_bytes());
    let Containers { images, mounts } = Containers::of(experiment)?;
    for digest in images.values() {
        hash.update(digest.as_bytes());
    }
    // Of the mounts, only single files are hashed. A mounted folder may hold the job's own output, so `code::Code`
    // compares its contents file by file instead.
    let folder = experiment.program().map(|program| program.folder).unwrap_or_default();
    let mounted_files = mounts.values().map(|source| folder.join(source)).filter(|path| path.is_file());
    for path in referenced_files(experiment, values).into_iter().chain(mounted_files) {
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
        let program = experiment.program();
        let containers = Containers::of(experiment)?;
        let mut bundle = Self { folder: program.as_ref().map(|program| program.folder.clone()), ..Self::default() };
        let mut size = Size::default();
        let mut pending: Vec<PathBuf> =
            file_of(experiment).into_iter().chain(referenced_files(experiment, values)).collect();
        if let Some(program) = &program
            && needs_folder(program)
        {
            pending.push(program.folder.clone());
        }
        // The archives of images are left out. Images travel on their own, and only to the hosts that lack them.
        let archives = program.as_ref().map(archives_of).unwrap_or_default();
        while let Some(path) = pending.pop() {
            // Skip dangling symlinks.
            let Ok(metadata) = path.metadata() else { continue };
            size.add(&path, &metadata, "give the program a folder of its own")?;
            if metadata.is_dir() {
                let entries = fs::read_dir(&path).map_err(unreadable(&path))?.flatten().map(|entry| entry.path());
                pending.extend(entries.filter(|entry| is_bundled(entry) && !archives.contains(entry)));
            } else if metadata.is_file() {
                let content = fs::read(&path).map_err(unreadable(&path))?;
                // The copy keeps its permissions, and its owner can always read and write it.
                bundle.files.insert(path, (metadata.permissions().mode() & 0o777 | 0o600, content));
            }
        }
        if !containers.is_empty()
            && let Some(program) = program
            && let Some(file) = file_of(experiment)
        {
            // The source as it was loaded, which for a Compose file is its translation to Starlark.
            bundle.files.insert(source_file(&file, &containers.images), (0o600, experiment.source.as_bytes().into()));
            bundle.add_containers(containers, &program.folder, &mut size)?;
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

    /// Adds a copy of each mount's source, and the [`TABLE`] file in the program's `folder`. That file holds
    /// `containers`, with each mount's path replaced by the path of its copy, relative to `folder`.
    fn add_containers(&mut self, mut containers: Containers, folder: &Path, size: &mut Size) -> io::Result<()> {
        // One `..` for each level of `folder`, which leads to the root of the unpacked bundle.
        let up_to_root: PathBuf = folder.components().skip(1).map(|_| Component::ParentDir).collect();
        for mount_path in containers.mounts.values_mut() {
            let mut original = folder.join(&mount_path);
            // A missing source is also missing in the copy.
            if let Ok(existing) = original.canonicalize() {
                self.add_mount(&existing, folder, size)?;
                original = existing;
            }
            *mount_path = unpacked_path(&up_to_root.join(MOUNTS), &original);
        }
        self.files.insert(folder.join(TABLE), (0o600, serde_json::to_vec(&containers)?));
        Ok(())
    }

    /// Adds a copy of a mount's source, with its links and its modes. Like a local mount, it leaves the
    /// [`UNMOUNTED_FOLDERS`] out of the program's folder and the folders above it.
    fn add_mount(&mut self, source: &Path, program_folder: &Path, size: &mut Size) -> io::Result<()> {
        let mut pending = vec![source.to_path_buf()];
        while let Some(path) = pending.pop() {
            let metadata = path.symlink_metadata().map_err(unreadable(&path))?;
            size.add(&path, &metadata, "mount less, or put the files into the image")?;
            let copy = unpacked_path(Path::new(MOUNTS), &path);
            let mode = metadata.permissions().mode();
            if metadata.is_dir() {
                let holds_program = program_folder.starts_with(&path);
                let left_out: &[&str] = if holds_program { &UNMOUNTED_FOLDERS } else { &[] };
                let entries = fs::read_dir(&path).map_err(unreadable(&path))?.flatten().map(|entry| entry.path());
                pending.extend(entries.filter(|entry| !left_out.iter().any(|name| entry.ends_with(name))));
                // The owner must be able to fill the copy, and to remove it.
                self.mounted_folders.insert(copy, mode & 0o7777 | 0o700);
            } else if metadata.is_symlink() {
                self.mounted_links.insert(copy, path.read_link().map_err(unreadable(&path))?);
            } else if metadata.is_file() {
                self.files.insert(copy, (mode & 0o777, fs::read(&path).map_err(unreadable(&path))?));
            }
        }
        Ok(())
    }

    /// Writes the bundle's files below `root`.
    pub fn unpack(&self, root: &Path) -> io::Result<()> {
        for (folder, mode) in &self.mounted_folders {
            let folder = unpacked_path(root, folder);
            fs::create_dir_all(&folder)?;
            fs::set_permissions(&folder, Permissions::from_mode(*mode))?;
        }
        if let Some(folder) = &self.folder {
            fs::create_dir_all(unpacked_path(root, folder))?;
        }
        for (path, (mode, content)) in &self.files {
            let path = unpacked_path(root, path);
            fs::create_dir_all(rumormill_fs::parent(&path))?;
            fs::write(&path, content)?;
            fs::set_permissions(&path, Permissions::from_mode(*mode))?;
        }
        // Links come last, so that no file is written through one.
        for (link, target) in &self.mounted_links {
            symlink(target, unpacked_path(root, link))?;
        }
        Ok(())
    }
}

/// Whether an entry of a program's folder is shipped with it. Hidden entries, [`EXCLUDED_FOLDERS`], virtual
/// environments and the files of shards are not.
pub(super) fn is_bundled(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_excluded = path.is_dir() && (EXCLUDED_FOLDERS.contains(&&*name) || path.join("pyvenv.cfg").exists());
    !name.starts_with('.') && !is_excluded && path.extension().is_none_or(|extension| extension != super::EXTENSION)
}
