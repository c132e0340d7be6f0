//! Writes files as an image of one layer, in the format of `docker save`, compressed with zstd.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use serde_json::json;
use tar::{Builder, EntryType, Header};

use super::at;
use super::catalogue::DOCKER_MANIFEST;
use super::digest::Digest;
use crate::{Entry, Kind};

const CONFIGURATION: &str = "config.json";
const LAYER: &str = "layer.tar";

/// Writes an archive that [`Cache::open`](crate::Cache::open) and `docker load` read. `files` has absolute paths.
///
/// # Errors
/// When a file cannot be read, or the archive cannot be written.
pub fn write_image(files: &BTreeMap<Vec<u8>, Entry>, output: impl Write) -> io::Result<()> {
    let mut layer = Builder::new(tempfile::tempfile()?);
    for (path, entry) in files {
        let path = Path::new(OsStr::from_bytes(path));
        append(&mut layer, path.strip_prefix("/").unwrap_or(path), entry).map_err(at(path.display()))?;
    }
    let mut layer = layer.into_inner()?;
    let bytes = layer.stream_position()?;
    layer.rewind()?;
    let root = json!({ "type": "layers", "diff_ids": [Digest::of_stream(&mut layer)?] });
    layer.rewind()?;

    let configuration = json!({ "architecture": "amd64", "os": "linux", "config": {}, "rootfs": root }).to_string();
    let manifest = json!([{ "Config": CONFIGURATION, "RepoTags": [], "Layers": [LAYER] }]).to_string();
    let mut archive = Builder::new(zstd::Encoder::new(output, zstd::DEFAULT_COMPRESSION_LEVEL)?);
    for (name, text) in [(DOCKER_MANIFEST, manifest), (CONFIGURATION, configuration)] {
        archive.append_data(&mut header(EntryType::Regular, 0o644, text.len() as u64), name, text.as_bytes())?;
    }
    archive.append_data(&mut header(EntryType::Regular, 0o644, bytes), LAYER, layer)?;
    archive.into_inner()?.finish()?.flush()
}

fn header(kind: EntryType, mode: u32, bytes: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(bytes);
    header
}

fn append(layer: &mut Builder<File>, path: &Path, entry: &Entry) -> io::Result<()> {
    let mut header = match entry.kind {
        Kind::Directory => header(EntryType::Directory, entry.mode, 0),
        Kind::Link(_) => header(EntryType::Symlink, entry.mode, 0),
        Kind::File { size, .. } => header(EntryType::Regular, entry.mode, size),
    };
    header.set_uid(entry.user.into());
    header.set_gid(entry.group.into());
    header.set_mtime(entry.modified.try_into().unwrap_or(0));
    match &entry.kind {
        Kind::Directory => layer.append_data(&mut header, path, io::empty()),
        Kind::Link(target) => layer.append_link(&mut header, path, OsStr::from_bytes(target)),
        // A file that has changed meanwhile must not shift the later entries.
        Kind::File { size, contents } => {
            layer.append_data(&mut header, path, File::open(contents)?.chain(io::repeat(0)).take(*size))
        }
    }
}
