//! Assembles files from blocks on the ring, similar local files and partial downloads.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::time::{Duration, SystemTime};

use anyhow::anyhow;
use rumormill_cli::output;
use rumormill_dht_protocol::sync::{Content, Download, Item, Place};

use super::folder::{RealFolder, open, rename_new};
use super::transfer::{Source, Unavailable, malformed, write_chunk};
use super::trash::MAKE_ROOM;
use super::tree::Node;
use crate::commands::client::ClientError;
use crate::ring::Id;

fn here(error: io::Error) -> ClientError {
    anyhow!("cannot download it: {error}").into()
}

/// Downloads files into their staging slots. Single-block files are fetched together.
pub(super) fn all(folder: &mut RealFolder, downloads: &[Download<'_>]) -> Result<Vec<Result<(), String>>, ClientError> {
    let is_on_ring = |download: &&Download<'_>| download.similar.is_none_or(|similar| similar == download.path);
    let roots = downloads.iter().filter(is_on_ring).filter_map(|download| download.file.content()).map(Node::from);
    let small = folder.blocks.get(roots.filter(|root| !root.is_listing))?;
    let each = downloads.iter().map(|download| match one(folder, download, &small) {
        Err(ClientError::Here(error)) => {
            let content = download.file.content().filter(|_| error.is::<Unavailable>());
            folder.unavailable.extend(content.map(|content| content.hash));
            Ok(Err(error.to_string()))
        }
        downloaded => downloaded.map(Ok),
    });
    each.collect()
}

fn one(folder: &mut RealFolder, download: &Download<'_>, small: &BTreeMap<Id, Vec<u8>>) -> Result<(), ClientError> {
    let Item::File { modified, content, is_executable } = download.file else { return Err(malformed().into()) };
    let (path, ready) = (folder.metadata.part(content.hash), small.get(&content.hash));
    let part = OpenOptions::new().read(true).write(true).create(true).truncate(ready.is_some()).open(&path);
    let mut part = part.map_err(here)?;
    match ready {
        Some(data) => write_chunk(content.into(), data, &mut part)?,
        None => {
            let similar = download.similar.and_then(|path| open(&folder.at(Place::Folder(path))).ok());
            assemble(folder, content, similar.and_then(|file| Source::of_file(file).ok()).as_ref(), &part)?;
        }
    }
    let about = part.metadata().map_err(here)?;
    if about.len() != content.size {
        return Err(malformed().into());
    }

    // A file keeps its permissions, apart from the executable bit.
    let old = fs::symlink_metadata(folder.at(Place::Folder(download.path))).ok().filter(fs::Metadata::is_file);
    let mode = old.map_or(about.mode(), |old| old.mode()) & folder.allowed_mode(download.path);
    let mode = if is_executable { mode | 0o100 | (mode & 0o044) >> 2 } else { mode & 0o666 };
    let since_1970 = Duration::from_nanos(modified.unsigned_abs());
    let time = if modified < 0 { SystemTime::UNIX_EPOCH - since_1970 } else { SystemTime::UNIX_EPOCH + since_1970 };
    part.set_modified(time).map_err(here)?;
    if mode != about.mode() & 0o777 && folder.metadata.has_permissions {
        part.set_permissions(Permissions::from_mode(mode)).map_err(here)?;
    }
    rename_new(&path, &folder.at(Place::Slot(download.path))).map_err(here)
}

fn assemble(
    folder: &mut RealFolder,
    content: Content,
    similar: Option<&Source>,
    mut part: &File,
) -> Result<(), ClientError> {
    let rest = content.size.saturating_sub(part.metadata().map_err(here)?.len());
    let (free, _) = folder.metadata.trash.space().map_err(here)?;
    if rest > free {
        return Err(anyhow!("its {} do not fit on the disk; {MAKE_ROOM}", output::bytes(content.size)).into());
    }
    let chunks = folder.blocks.chunks(content.into(), content.size, similar.map(|similar| &similar.tree))?;
    if length(&chunks) != content.size {
        return Err(malformed().into());
    }
    let is_present = |chunk: &&Node| {
        let mut data = vec![0; chunk.length as usize];
        part.read_exact(&mut data).is_ok() && Node::block(false, &data).0 == **chunk
    };
    let (present, missing) = chunks.split_at(chunks.iter().take_while(is_present).count());
    part.set_len(length(present)).and_then(|()| part.seek(SeekFrom::End(0))).map_err(here)?;
    let mut output = BufWriter::with_capacity(1 << 20, part);
    folder.blocks.copy(missing, similar, &mut output)?;
    output.flush().map_err(here)
}

fn length(chunks: &[Node]) -> u64 {
    chunks.iter().map(|chunk| u64::from(chunk.length)).sum()
}
