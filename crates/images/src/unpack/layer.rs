//! Unpacks a layer into numbered files and an index of its changes: `layer.md` of the OCI specification.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tar::EntryType;

use super::archive::Archive;
use super::digest::{Digest, Hashing};
use super::limits::{self, Budget, Limit};
use super::stream::{BUFFER_BYTES, Decompressed, HeaderGuard, clean};
use super::{at, damaged};
use crate::tree::{names, split};

const INDEX: &str = "index";
const WHITEOUT_PREFIX: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &[u8] = b".wh..wh..opq";
const PERMISSION_BITS: u32 = 0o7777;

/// `S_IFIFO`. The index has a FIFO as a whiteout with this bit in its mode, which earlier releases can read too.
pub const FIFO_BIT: u32 = 0o1_0000;

/// The most empty lines within the values of one PAX header that are read past.
const EMPTY_LINES_MAX: usize = 256;

/// The image's own permissions are only in the index, so no real file is ever set-user-ID or unreadable.
const REAL_MODE: u32 = 0o555;

#[derive(Serialize, Deserialize)]
pub struct Change {
    /// As `clean` spells it.
    pub path: Vec<u8>,
    pub action: Action,
    pub mode: u32,
    pub user: u32,
    pub group: u32,
    pub modified: i64,
}

#[derive(Serialize, Deserialize)]
pub enum Action {
    Directory,
    /// Its contents are stored under the change's position in the index.
    File {
        size: u64,
    },
    Link(Vec<u8>),
    HardLink(Vec<u8>),
    /// Hides the path in lower layers.
    Whiteout,
    /// Hides what lower layers have in the folder.
    Opaque,
}

impl Change {
    pub fn file_size(&self) -> Option<u64> {
        if let Action::File { size } = self.action { Some(size) } else { None }
    }

    pub fn charge(&self, budget: &mut Budget) -> io::Result<()> {
        budget.spend_entry(&self.path)?;
        match &self.action {
            Action::File { size } => budget.bytes.spend(*size),
            Action::Link(target) | Action::HardLink(target) => budget.spend_path(target),
            Action::Directory | Action::Whiteout | Action::Opaque => Ok(()),
        }
    }
}

pub fn contents(folder: &Path, number: usize) -> PathBuf {
    folder.join(number.to_string())
}

pub fn read_index(folder: &Path) -> io::Result<Vec<Change>> {
    let index = fs::read(folder.join(INDEX)).and_then(|bytes| postcard::from_bytes(&bytes).map_err(io::Error::other));
    index.map_err(|error| super::store::corrupt(folder, &error))
}

pub fn write_index(folder: &Path, changes: &[Change]) -> io::Result<()> {
    fs::write(folder.join(INDEX), postcard::to_vec(changes).map_err(io::Error::other)?)
}

pub fn write_contents(path: &Path, input: &mut dyn Read, size: u64) -> io::Result<()> {
    let file = File::options().write(true).create_new(true).mode(REAL_MODE).open(path)?;
    let mut output = BufWriter::with_capacity(size.min(BUFFER_BYTES as u64) as usize, file);
    copy_exactly(input, &mut output, size)?;
    output.flush()
}

pub fn copy_exactly(input: &mut dyn Read, output: &mut dyn io::Write, size: u64) -> io::Result<()> {
    if io::copy(&mut input.take(size), output)? == size { Ok(()) } else { Err(damaged("truncated")) }
}

/// Unpacks a member whose uncompressed data must have this digest.
pub fn unpack(archive: &Archive, member: &str, digest: &Digest, folder: &Path, budget: &mut Budget) -> io::Result<()> {
    let stored = archive.open(member)?.limit();
    limits::BYTES.check(stored)?;
    // Hashing is much faster than unpacking, so a damaged blob is refused early.
    if let Some(compressed) = Digest::in_name(member).filter(|named| named != digest) {
        Hashing::new(archive.open(member)?).verify(&compressed)?;
    }
    let expansion = limits::expansion(stored);
    let mut input = Hashing::new(Decompressed::new(archive.open(member)?, expansion)?);
    let changes = extract(&mut BufReader::with_capacity(BUFFER_BYTES, &mut input), folder, budget, expansion)?;
    input.verify(digest)?;
    write_index(folder, &changes)
}

pub fn extract(
    input: &mut dyn Read,
    folder: &Path,
    budget: &mut Budget,
    mut expansion: Limit,
) -> io::Result<Vec<Change>> {
    let guard = HeaderGuard::default();
    let mut archive = guard.archive(input);
    let mut entries = archive.entries()?;
    let mut changes = Vec::new();
    let mut devices = HashSet::new();
    while let Some(mut entry) = guard.next(&mut entries)? {
        let Some(change) = change_of(&mut entry, &mut devices)? else {
            budget.files.spend(1)?;
            continue;
        };
        // A path that is too long would also be too long for the message.
        limits::PATH.check(change.path.len() as u64)?;
        let here = || at(change.path.escape_ascii());
        change.charge(budget).map_err(here())?;
        if let Some(size) = change.file_size() {
            // The declared size gives a bomb away before it is written, and includes the holes of a sparse file.
            expansion.spend(size).map_err(here())?;
            write_contents(&contents(folder, changes.len()), &mut entry, size).map_err(here())?;
        }
        changes.push(change);
    }
    Ok(changes)
}

/// Interprets a header. `devices` collects the paths of skipped devices and FIFOs, which hard links may name.
fn change_of(entry: &mut tar::Entry<'_, impl Read>, devices: &mut HashSet<Vec<u8>>) -> io::Result<Option<Change>> {
    let kind = entry.header().entry_type();
    if matches!(kind, EntryType::XGlobalHeader | EntryType::XHeader) {
        return Ok(None);
    }
    let written = clean(&entry.path_bytes());
    let pax = read_pax(entry).map_err(at(written.escape_ascii()))?;
    let mut path = pax.path.unwrap_or(written);
    let (folder, name) = split(&path);
    let is_aufs_metadata = names(folder).any(|name| name.starts_with(WHITEOUT_PREFIX));
    if is_aufs_metadata {
        return Ok(None);
    }
    let target = pax.target.unwrap_or_else(|| entry.link_name_bytes().unwrap_or_default().into_owned());
    let is_fifo = kind == EntryType::Fifo && !name.starts_with(WHITEOUT_PREFIX);
    let action = if name == OPAQUE_WHITEOUT {
        path = folder.to_vec();
        Action::Opaque
    } else if let Some(hidden) = name.strip_prefix(WHITEOUT_PREFIX) {
        path = [folder, b"/", hidden].concat();
        Action::Whiteout
    } else {
        match kind {
            EntryType::Directory => Action::Directory,
            // The oldest format marks a folder only by its slash.
            EntryType::Regular if entry.path_bytes().ends_with(b"/") => Action::Directory,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => Action::File { size: entry.size() },
            EntryType::Symlink => Action::Link(target),
            EntryType::Link if !devices.contains(&clean(&target)) => Action::HardLink(clean(&target)),
            // A device is skipped, but still replaces what was there.
            _ => {
                devices.insert(path.clone());
                Action::Whiteout
            }
        }
    };
    // Some writers leave numeric fields blank.
    let header = entry.header();
    let id = |field: io::Result<u64>| {
        let too_large = |_| damaged(format!("the owner of {} exceeds 32 bits", path.escape_ascii()));
        u32::try_from(field.unwrap_or(0)).map_err(too_large)
    };
    Ok(Some(Change {
        mode: (header.mode().unwrap_or(0) & PERMISSION_BITS) | if is_fifo { FIFO_BIT } else { 0 },
        user: id(pax.user.map_or_else(|| header.uid(), Ok))?,
        group: id(pax.group.map_or_else(|| header.gid(), Ok))?,
        modified: pax.modified.unwrap_or_else(|| header.mtime().unwrap_or(0).cast_signed()),
        path,
        action,
    }))
}

/// What a PAX header overrides.
#[derive(Default)]
struct Pax {
    path: Option<Vec<u8>>,
    target: Option<Vec<u8>>,
    user: Option<u64>,
    group: Option<u64>,
    modified: Option<i64>,
}

/// Refuses sparse files, whose contents the `tar` crate would misread. That crate also gives up at a value with a line
/// feed, such as a binary attribute, and pauses at an empty line.
fn read_pax(entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Pax> {
    let mut pax = Pax::default();
    let Some(mut records) = entry.pax_extensions()? else { return Ok(pax) };
    for _ in 0..=EMPTY_LINES_MAX {
        for record in records.by_ref().flatten() {
            let whole_number = record.value().unwrap_or_default().split('.').next().unwrap_or_default();
            match record.key_bytes() {
                b"path" => pax.path = Some(clean(record.value_bytes())),
                b"linkpath" => pax.target = Some(record.value_bytes().into()),
                b"uid" => pax.user = whole_number.parse().ok(),
                b"gid" => pax.group = whole_number.parse().ok(),
                b"mtime" => pax.modified = whole_number.parse().ok(),
                key if key.starts_with(b"GNU.sparse.") => {
                    let why = "sparse files in PAX format are not supported; make the layer without --sparse";
                    return Err(io::Error::other(why));
                }
                _ => {}
            }
        }
    }
    Ok(pax)
}
