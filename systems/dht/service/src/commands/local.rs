//! The local side of `ring put` and `ring get`: detects changes during reads, and replaces files atomically.

use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::ring::Id;

/// Maximum nesting depth of folders.
pub(super) const DEPTH_MAX: usize = 64;

/// A file reader that fails at EOF if the file has changed since it was opened.
pub(super) struct Unchanged {
    file: File,
    opened: Metadata,
    /// The read error, if any. It is saved here because the HTTP client would report it only as a transport error.
    pub(super) failure: Option<io::Error>,
}

impl Unchanged {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        Ok(Self { opened: file.metadata()?, file, failure: None })
    }

    fn read_checked(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let version = |about: &Metadata| (about.len(), about.ctime(), about.ctime_nsec());
        let read = self.file.read(buffer)?;
        if read == 0 && self.opened.is_file() && version(&self.file.metadata()?) != version(&self.opened) {
            return Err(io::Error::other("it changed while it was read, and was not stored; try again"));
        }
        Ok(read)
    }
}

impl Read for Unchanged {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.read_checked(buffer).map_err(|error| self.failure.insert(error).kind().into())
    }
}

/// Returns the names and paths of a folder's entries, in order. Fails if one is neither a file nor a folder.
pub(super) fn entries(folder: &Path) -> anyhow::Result<Vec<(Vec<u8>, PathBuf)>> {
    let failed = || format!("cannot read the folder {}", folder.display());
    let mut entries = Vec::new();
    for entry in fs::read_dir(folder).with_context(failed)? {
        let entry = entry.with_context(failed)?;
        let (path, kind) = (entry.path(), entry.file_type().with_context(failed)?);
        ensure!(
            kind.is_file() || kind.is_dir(),
            "cannot store {}, which is a {}; move it out of the folder, or store an archive: tar c FOLDER | rumormill \
             ring put -",
            path.display(),
            if kind.is_symlink() { "symbolic link" } else { "special file" }
        );
        entries.push((entry.file_name().as_bytes().to_vec(), path));
    }
    entries.sort_unstable();
    Ok(entries)
}

/// Returns the number of bytes to upload. A tree that cannot be stored whole is rejected here, before anything is sent.
pub(super) fn size(source: &Path, depth: usize) -> anyhow::Result<u64> {
    let about = fs::metadata(source).with_context(|| format!("cannot read {}", source.display()))?;
    if about.is_file() {
        let opened = File::open(source);
        opened.with_context(|| format!("cannot read {}; make it readable, or leave it out", source.display()))?;
    }
    if !about.is_dir() {
        return Ok(about.len());
    }
    ensure!(depth < DEPTH_MAX, "{} is more than {DEPTH_MAX} folders deep; leave it out", source.display());
    entries(source)?.into_iter().map(|(_, path)| size(&path, depth + 1)).sum()
}

/// Resolves a chain of symbolic links, whether or not the final target exists.
pub(super) fn followed(path: &Path) -> PathBuf {
    rumormill_fs::replaceable(path).ok().flatten().unwrap_or(path.into())
}

/// Whether a path is a device, a FIFO or an open file, which a download must not replace.
fn is_stream(path: &Path) -> bool {
    matches!(rumormill_fs::replaceable(path), Ok(None))
}

/// Returns the path of the hidden partial file for a download, which is unique to `target` and `hash`.
pub(super) fn part_of(target: &Path, hash: Id) -> PathBuf {
    let name = target.file_name().unwrap_or_default().as_bytes();
    let tag = Id::of(&[name, &hash.to_bytes()].concat()).to_string();
    let folder = if is_stream(target) { std::env::temp_dir() } else { rumormill_fs::parent(target).into() };
    folder.join(format!(".rumormill-{}.part", &tag[..16]))
}

/// Opens a partial file for appending. If `target` exists, the partial file is created readable only by its owner.
pub(super) fn open_part(part: &Path, target: &Path) -> io::Result<File> {
    let mode = if target.exists() { 0o600 } else { 0o666 };
    OpenOptions::new().read(true).append(true).create(true).mode(mode).open(part)
}

/// Durably replaces `target` with a finished download, preserving the target's permissions.
pub(super) fn finish_part(file: &File, part: &Path, target: &Path) -> io::Result<()> {
    if is_stream(target) {
        return rumormill_fs::write_through(&mut file.try_clone()?, target).and(fs::remove_file(part));
    }
    if let Ok(old) = fs::metadata(target) {
        file.set_permissions(Permissions::from_mode(old.mode() & 0o777))?;
        file.sync_all()?;
    }
    fs::rename(part, target)
}

/// Sets the execute bit for each class of users that can read the file.
pub(super) fn make_executable(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.mode();
    fs::set_permissions(path, Permissions::from_mode(mode | (mode & 0o444) >> 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_a_concurrently_modified_file_fails_at_eof() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), "old").unwrap();
        assert_eq!(io::read_to_string(Unchanged::open(file.path()).unwrap()).unwrap(), "old");
        let mut reader = Unchanged::open(file.path()).unwrap();
        reader.read_exact(&mut [0; 1]).unwrap();
        fs::write(file.path(), "newer").unwrap();
        assert!(io::read_to_string(&mut reader).is_err());
        assert!(reader.failure.unwrap().to_string().contains("changed while it was read"));
    }
}
