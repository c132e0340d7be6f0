//! Crash safety: atomic file replacement, [temporary files](temporary), and [child processes](process) that exit with their parent.
//!
//! Replacement writes a hidden temporary file, fsyncs it, renames it, and fsyncs the directory. Readers see either the
//! old content or the new, even after a crash. A failed write leaves no temporary file.
//!
//! Only a regular file is ever replaced. A symbolic link is followed, and a device or a FIFO gets the content written to it.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod process;
pub mod temporary;
pub mod token;

use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The permissions of a new file.
#[derive(Clone, Copy, Debug)]
pub enum Access {
    /// Those of the file that it replaces, or else those that the umask allows.
    Default = 0o666,
    /// Only the owner can read and write the file.
    Private = 0o600,
}

/// Replaces or creates the file at `path` with `content`.
///
/// # Errors
/// When the file or its directory cannot be written.
pub fn replace(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    replace_with(path, Access::Default, |file| file.write_all(content.as_ref()))
}

/// Replaces or creates the file at `path`, calling `write` to fill it. Returns the callback's result.
///
/// # Errors
/// When `write` fails, or the file or its directory cannot be written.
pub fn replace_with<T>(path: &Path, access: Access, write: impl FnOnce(&mut File) -> io::Result<T>) -> io::Result<T> {
    let Some(path) = &replaceable(path)? else {
        // `write` may seek and read back, and a reader should get nothing of a write that fails.
        let mut staged = tempfile::tempfile()?;
        let result = write(&mut staged)?;
        return write_through(&mut staged, path).map(|()| result);
    };
    let directory = parent(path);
    let create = |path: &Path| File::options().read(true).write(true).create_new(true).mode(access as u32).open(path);
    let mut partial = temporary::track(|| tempfile::Builder::new().make_in(directory, create))?;
    if let (Access::Default, Ok(old)) = (access, path.metadata()) {
        // Some file systems have no permissions.
        _ = partial.as_file().set_permissions(PermissionsExt::from_mode(old.permissions().mode() & 0o777));
    }
    let result = write(partial.as_file_mut())?;
    partial.as_file().sync_all()?;
    temporary::publish(partial, |partial| Ok(partial.persist(path)?))?;
    sync_directory(directory)?;
    Ok(result)
}

/// Returns the name under which a new file may replace `path`: the end of its chain of links, which need not exist.
/// Returns `None` for what must be [written through](write_through).
///
/// # Errors
/// When the links form a loop, or may not be followed.
pub fn replaceable(path: &Path) -> io::Result<Option<PathBuf>> {
    match std::fs::metadata(path) {
        Ok(found) if !found.is_file() && !found.is_dir() => return Ok(None),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut path = path.to_path_buf();
    while let Ok(target) = std::fs::read_link(&path) {
        // Such a link stands for an open file, as `/dev/stdout` does, and not for its name.
        if parent(&path).canonicalize()?.starts_with("/proc") {
            return Ok(None);
        }
        path = parent(&path).join(target);
    }
    Ok(Some(path))
}

/// Copies a whole file to a device, a FIFO or an open file.
///
/// # Errors
/// When that cannot be opened or written.
pub fn write_through(content: &mut File, path: &Path) -> io::Result<()> {
    content.rewind()?;
    io::copy(content, &mut File::options().append(true).open(path)?).map(drop)
}

/// Creates a directory and its missing ancestors, durably.
///
/// # Errors
/// When a directory cannot be created or synced.
pub fn create_directories(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists()).collect();
    std::fs::create_dir_all(path)?;
    missing.into_iter().try_for_each(|created| sync_directory(parent(created)))
}

/// Fsyncs a directory, which makes its entries durable.
///
/// # Errors
/// When it cannot be opened or synced.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Returns the directory that contains `path`.
#[must_use]
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns the project of a canonical folder: the Git repository or else the Cargo workspace around it, or else itself.
/// A home folder is no project of the folders in it.
#[must_use]
pub fn project_around(folder: &Path) -> &Path {
    let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
    let mut project = folder;
    for above in folder.ancestors().take_while(|above| Some(*above) != home.as_deref() && above.parent().is_some()) {
        if above.join(".git").exists() {
            return above;
        } else if above.join("Cargo.toml").is_file() {
            project = above;
        }
    }
    project
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn failed_replace_leaves_directory_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("run.json");
        replace(&path, "old").unwrap();
        let failed = replace_with(&path, Access::Default, |file| {
            file.write_all(b"ne")?;
            Err::<(), _>(io::ErrorKind::StorageFull.into())
        });
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn replace_sets_private_permissions_and_supports_long_names() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("n".repeat(255));
        replace(&path, "old").unwrap();
        replace_with(&path, Access::Private, |file| file.write_all(b"secret")).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"secret");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
