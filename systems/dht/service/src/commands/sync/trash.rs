//! The trash: files that sync deleted or replaced on this device, under `trash/TIME/PATH` in the hidden directory.
//!
//! Only its age or the user removes a file. Without room for another one, sync holds the change back.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rumormill_cli::output;
use rumormill_dht_protocol::sync::METADATA;

use super::folder::rename_new;

/// The maximum number of names tried for a restored file whose path is taken.
const RESTORE_ATTEMPTS: u32 = 1000;
/// The trash stops growing when less than these bytes and less than 1 % of the disk would stay free.
const FREE_BYTES: u64 = 1 << 30;

/// The advice for a full disk.
pub(super) const MAKE_ROOM: &str = "free some space, for example with `rumormill ring trash empty`";

/// How long the trash keeps a file, and how many bytes it may hold.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub age: Duration,
    pub bytes: u64,
}

/// The bytes that the trash, and its disk, can still take in this round.
pub(super) struct Room {
    in_trash: u64,
    /// `None` if the disk is already nearly full.
    on_disk: Option<u64>,
    limit: u64,
}

impl Room {
    /// Takes the room for a file of `old` bytes and its replacement of `new` bytes, or says how to make some.
    pub fn take(&mut self, old: u64, new: u64) -> Result<(), String> {
        if old > self.limit {
            let limit = output::bytes(self.limit);
            return Err(format!(
                "the whole trash holds only {limit}; raise --trash-size, or keep none with --trash-for 0s"
            ));
        }
        if old > self.in_trash {
            return Err("the trash is full; run `rumormill ring trash empty`, or raise --trash-size".into());
        }
        let Some(on_disk) = self.on_disk.and_then(|bytes| bytes.checked_sub(new)) else {
            return Err(format!("the disk is nearly full; {MAKE_ROOM}"));
        };
        self.in_trash -= old;
        self.on_disk = Some(on_disk);
        Ok(())
    }
}

pub(super) struct Trash {
    /// The synchronized folder.
    root: PathBuf,
    directory: PathBuf,
}

pub(super) struct Trashed {
    /// The name of the trash subdirectory that holds the file, which is the time of the sync round that trashed it.
    pub batch: String,
    pub time: SystemTime,
    /// The file's original path, relative to the synchronized folder.
    pub path: PathBuf,
    pub size: u64,
}

/// Formats `time` as RFC 3339, with hyphens instead of colons, which FAT does not allow.
fn batch_name(time: SystemTime) -> String {
    humantime::format_rfc3339_micros(time.max(SystemTime::UNIX_EPOCH)).to_string().replace(':', "-")
}

fn batch_time(name: &str) -> Option<SystemTime> {
    let (day, time) = name.split_once('T')?;
    humantime::parse_rfc3339(&format!("{day}T{}", time.replace('-', ":"))).ok()
}

/// Creates the parent directories of `path` under `to`, with the group and other permissions of their counterparts
/// under `from`. Symbolic links under `to` are not followed.
fn create_parents(from: &Path, to: &Path, path: &Path) -> io::Result<()> {
    let parents: Vec<&Path> = path.ancestors().skip(1).collect();
    parents.into_iter().rev().try_for_each(|parent| {
        let mode = fs::metadata(from.join(parent)).map_or(0, |about| about.mode()) & 0o777 | 0o700;
        match DirBuilder::new().mode(mode).create(to.join(parent)) {
            Err(_) if fs::symlink_metadata(to.join(parent)).is_ok_and(|about| about.is_dir()) => Ok(()),
            created => created,
        }
    })
}

impl Trash {
    pub fn new(root: &Path) -> Self {
        Self { root: root.into(), directory: root.join(METADATA).join("trash") }
    }

    /// Moves `file`, originally at `path`, into the trash subdirectory for `time`.
    pub fn put(&self, file: &Path, path: &Path, time: SystemTime) -> io::Result<()> {
        let put = |path: &Path, time| {
            let batch = self.directory.join(batch_name(time));
            fs::create_dir_all(&self.directory)?;
            create_parents(&self.root, &batch, path)?;
            rename_new(file, &batch.join(path))
        };
        // If the path is taken, use a new trash subdirectory. If the path is too long, use only the file name.
        let name = Path::new(path.file_name().unwrap_or_default());
        put(path, time).or_else(|_| put(path, SystemTime::now())).or_else(|_| put(name, SystemTime::now()))
    }

    /// Lists the files, oldest first.
    pub fn list(&self) -> io::Result<Vec<Trashed>> {
        let (mut files, mut directories) = (Vec::new(), vec![self.directory.clone()]);
        while let Some(directory) = directories.pop() {
            let entries = match fs::read_dir(directory) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                entries => entries?,
            };
            // A concurrent sync or restore may remove files during the listing.
            for (file, about) in entries.flatten().filter_map(|it| Some((it.path(), it.metadata().ok()?))) {
                let mut names = file.strip_prefix(&self.directory).unwrap_or(&file).iter();
                let batch = names.next().and_then(OsStr::to_str).unwrap_or_default();
                match batch_time(batch) {
                    Some(_) if about.is_dir() => directories.push(file),
                    Some(time) => {
                        files.push(Trashed { batch: batch.into(), time, path: names.collect(), size: about.len() })
                    }
                    None => {}
                }
            }
        }
        files.sort_by(|one, other| (one.time, &one.path).cmp(&(other.time, &other.path)));
        Ok(files)
    }

    /// Moves a file back into the folder, under another name if its path is taken. Returns the restored path.
    pub fn restore(&self, file: &Trashed) -> io::Result<PathBuf> {
        let batch = self.directory.join(&file.batch);
        create_parents(&batch, &self.root, &file.path)?;
        let beside = |number: u32| {
            let mut name = file.path.file_stem().unwrap_or_default().to_owned();
            name.push(if number > 1 { format!(".restored-{number}") } else { ".restored".into() });
            name.extend(file.path.extension().into_iter().flat_map(|extension| [".".as_ref(), extension]));
            file.path.with_file_name(name)
        };
        for path in std::iter::once(file.path.clone()).chain((1..=RESTORE_ATTEMPTS).map(beside)) {
            match rename_new(&batch.join(&file.path), &self.root.join(&path)) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                renamed => return renamed.map(|()| self.remove_empty_parents(file)).map(|()| path),
            }
        }
        Err(ErrorKind::AlreadyExists.into())
    }

    /// Deletes the files that are older than `limits` allow, and returns the room for new ones.
    pub fn prune(&self, limits: Limits) -> io::Result<Room> {
        let mut in_trash = limits.bytes;
        for file in self.list()? {
            if file.time.elapsed().is_ok_and(|elapsed| elapsed > limits.age) {
                self.delete(&file)?;
            } else {
                in_trash = in_trash.saturating_sub(file.size);
            }
        }
        let (free, disk) = self.space()?;
        Ok(Room { in_trash, on_disk: free.checked_sub(FREE_BYTES.min(disk / 100)), limit: limits.bytes })
    }

    /// Returns the disk's free and total bytes.
    pub fn space(&self) -> io::Result<(u64, u64)> {
        let space = rustix::fs::statvfs(&self.root)?;
        Ok((space.f_bavail.saturating_mul(space.f_frsize), space.f_blocks.saturating_mul(space.f_frsize)))
    }

    pub fn delete(&self, file: &Trashed) -> io::Result<()> {
        match fs::remove_file(self.directory.join(&file.batch).join(&file.path)) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => self.remove_empty_parents(file),
        }
        Ok(())
    }

    fn remove_empty_parents(&self, file: &Trashed) {
        let batch = self.directory.join(&file.batch);
        _ = file.path.ancestors().skip(1).try_for_each(|parent| fs::remove_dir(batch.join(parent)));
    }
}
