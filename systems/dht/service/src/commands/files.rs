//! Uploads and downloads files and folders. The client hashes all content itself, so it need not trust the node.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::ring::{Id, Written};
use anyhow::{Context as _, anyhow};
use rumormill_dht_protocol::content::{Builder, Entry, EntryKind, Kind, Listing, Refused, list};
use serde::Serialize;

use super::client::{Client, ClientError, Incoming, Source, UPLOAD_ATTEMPTS, Under};
use super::local::{self, DEPTH_MAX, Unchanged};
use super::small_files;
use rumormill_cli::bar::Bar;
use rumormill_cli::output;

/// Maximum number of attempts at an interrupted download.
const ATTEMPTS_MAX: usize = 5;

const CHUNK: usize = 1 << 16;

/// The summary of an upload or download.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Moved {
    pub(super) key: String,
    /// The root hash of the whole content.
    pub(super) hash: String,
    pub(super) files: u64,
    pub(super) bytes: u64,
    /// The number of blocks in the content.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pieces: Option<u64>,
    /// The number of blocks that were already stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) found: Option<u64>,
    /// The number of concurrent values (siblings), if the key has more than one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) values: Option<usize>,
    pub(super) seconds: f64,
}

/// Parses a key as a content hash. Returns `None` for a signed key, whose value the node verifies by its signature.
pub(super) fn hash_in(key: &str) -> Option<Id> {
    key.parse().ok().filter(|id: &Id| !id.is_an_authors())
}

/// Runs an upload or download with a progress bar.
pub(super) struct Transfer<'a> {
    client: &'a Client,
    bar: Bar,
    total: u64,
    began: Instant,
    /// The index of the sibling to download. Without it, a key with concurrent values is an error.
    pub(super) nth: Option<usize>,
    moved: Moved,
    /// The files uploaded so far during a folder upload.
    uploaded: BTreeMap<PathBuf, Uploaded>,
}

/// A value that a node has accepted, and the hashes of its blocks.
#[derive(Clone)]
pub(super) struct Uploaded {
    pub(super) written: Written,
    pub(super) blocks: Vec<Id>,
}

/// A reader that hashes the bytes that pass through it.
struct Hashed<'a, R> {
    inner: R,
    builder: Builder,
    blocks: Vec<Id>,
    count: &'a mut dyn FnMut(u64),
}

impl<R: Read> Read for Hashed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.blocks.extend(self.builder.push(&buffer[..read]).iter().map(|block| block.hash));
        (self.count)(read as u64);
        Ok(read)
    }
}

impl<'a> Transfer<'a> {
    pub(super) fn new(client: &'a Client) -> Self {
        Self {
            client,
            bar: Bar::new(),
            total: 0,
            began: Instant::now(),
            nth: None,
            moved: Moved::default(),
            uploaded: BTreeMap::new(),
        }
    }

    /// Uploads a file, a folder or standard input (`-`).
    pub(super) fn put(mut self, source: &Path, under: Under<'_>) -> Result<Moved, ClientError> {
        let Uploaded { written, .. } = if source == Path::new("-") {
            self.moved.files = 1;
            self.send(under, Kind::File, io::stdin().lock())?
        } else {
            self.put_repeatedly(source, under)?
        };
        self.moved.key = if let Under::Key(key) = under { key.into() } else { written.key.to_string() };
        Ok(self.end(written.hash))
    }

    pub(super) fn put_bytes(mut self, bytes: &[u8], key: &str) -> Result<Moved, ClientError> {
        let Uploaded { written, .. } = self.send(Under::Key(key), Kind::File, bytes)?;
        self.moved.key = key.into();
        Ok(self.end(written.hash))
    }

    /// Downloads a key's value to a path.
    pub(super) fn get(mut self, key: &str, target: &Path) -> Result<Moved, ClientError> {
        if fs::metadata(target).is_ok_and(|about| !about.is_file() && !about.is_dir()) {
            let opened = OpenOptions::new().write(true).open(target);
            return self.get_into(key, &mut opened.with_context(|| format!("cannot write {}", target.display()))?);
        }
        self.moved.key = key.to_string();
        let hash = self.get_path(self.source(key), hash_in(key), &local::followed(target), 0)?;
        Ok(self.end(hash))
    }

    /// Downloads a key's value into a writer.
    pub(super) fn get_into(mut self, key: &str, out: &mut dyn Write) -> Result<Moved, ClientError> {
        self.moved.key = key.to_string();
        let incoming = self.client.read_source(self.source(key), 0)?;
        self.moved.values = Some(incoming.values).filter(|&values| values > 1);
        if incoming.kind == Kind::Directory {
            return Err(ClientError::Here(anyhow!("{key} is a folder; choose a destination with --output FOLDER")));
        }
        (self.total, self.moved.files) = (incoming.length, 1);
        let (hash, length) = (incoming.hash, incoming.length);
        let mut builder = Builder::new(Kind::File);
        self.copy_body(incoming, out, &mut builder)?;
        if builder.length() < length {
            return Err(ClientError::Wrong(format!(
                "the download of {key} stopped after {} of {length} bytes",
                builder.length()
            )));
        }
        let expected = hash_in(key).unwrap_or(hash);
        verify(key, expected, builder)?;
        Ok(self.end(hash))
    }

    fn source<'k>(&self, key: &'k str) -> Source<'k> {
        match self.nth {
            Some(nth) => Source::Key(key, nth),
            None => Source::Unique(key),
        }
    }

    fn end(mut self, hash: Id) -> Moved {
        self.bar.clear();
        self.moved.hash = hash.to_string();
        self.moved.seconds = self.began.elapsed().as_secs_f64();
        self.moved
    }

    /// Uploads a file or folder, retrying any file whose blocks were garbage-collected during the upload.
    fn put_repeatedly(&mut self, source: &Path, under: Under<'_>) -> Result<Uploaded, ClientError> {
        let (has_parts, mut attempt) = (source.is_dir() && !matches!(under, Under::Here), 1);
        loop {
            (self.total, self.moved) = (local::size(source, 0)?, Moved::default());
            self.uploaded.values().for_each(|file| self.moved.count_file(&file.written));
            let _upload = has_parts.then(|| self.client.begin_upload()).transpose()?;
            if has_parts {
                self.put_small_files(source)?;
            }
            match self.put_path(source, under) {
                Err(ClientError::Missing(_)) if attempt < UPLOAD_ATTEMPTS => attempt += 1,
                result => return result,
            }
            let blocks: Vec<Id> = self.uploaded.values().flat_map(|file| file.blocks.iter().copied()).collect();
            let missing: BTreeSet<Id> = self.client.missing(&blocks)?.into_iter().collect();
            self.uploaded.retain(|_, file| !file.blocks.iter().any(|block| missing.contains(block)));
        }
    }

    fn put_small_files(&mut self, folder: &Path) -> Result<(), ClientError> {
        let Self { client, bar, total, moved, uploaded, .. } = self;
        small_files::upload(client, folder, uploaded, |file| {
            moved.count_file(&file.written);
            bar.set(moved.bytes, (*total).max(moved.bytes), || output::bytes(moved.bytes));
        })
    }

    fn put_path(&mut self, source: &Path, under: Under<'_>) -> Result<Uploaded, ClientError> {
        if let Some(uploaded) = self.uploaded.get(source) {
            return Ok(uploaded.clone());
        }
        if !source.is_dir() {
            self.moved.files += 1;
            let uploaded = with_file(source, |file| self.send(under, Kind::File, file))?;
            self.uploaded.insert(source.into(), uploaded.clone());
            return Ok(uploaded);
        }
        let (mut entries, mut below) = (Vec::new(), Vec::new());
        for (name, path) in local::entries(source)? {
            let within = if matches!(under, Under::Here) { Under::Here } else { Under::Nothing };
            let Uploaded { written, blocks } = self.put_path(&path, within)?;
            below.extend(blocks);
            let mode = fs::metadata(&path).map_or(0, |about| about.permissions().mode());
            let kind = match (path.is_dir(), mode & 0o111) {
                (true, _) => EntryKind::Directory,
                (false, 0) => EntryKind::File,
                (false, _) => EntryKind::Program,
            };
            entries.push(Entry { name, kind, length: written.bytes, root: written.hash });
        }
        let bytes = list(entries).map_err(|error| anyhow!("{}: {error}", source.display()))?;
        self.total += bytes.len() as u64;
        let client = self.client;
        let mut send = || self.send(under, Kind::Directory, bytes.as_slice());
        let mut uploaded = if under.is_key() { client.refer_to(&below, send) } else { send() }?;
        uploaded.blocks.extend(below);
        Ok(uploaded)
    }

    /// Uploads a value, and shows its progress.
    fn send(&mut self, under: Under<'_>, kind: Kind, value: impl Read) -> Result<Uploaded, ClientError> {
        let Self { client, bar, total, moved, .. } = self;
        let mut count = |more| {
            moved.bytes += more;
            bar.set(moved.bytes, (*total).max(moved.bytes), || output::bytes(moved.bytes));
        };
        let uploaded = upload(client, under, kind, value, &mut count)?;
        self.moved.count_pieces(&uploaded.written);
        Ok(uploaded)
    }

    fn get_path(&mut self, key: Source<'_>, hash: Option<Id>, target: &Path, depth: usize) -> Result<Id, ClientError> {
        let incoming = self.client.read_source(key, 0)?;
        self.moved.values = self.moved.values.or(Some(incoming.values).filter(|&values| values > 1));
        let fits =
            |about: fs::Metadata| if incoming.kind == Kind::Directory { about.is_dir() } else { about.is_file() };
        if !fs::symlink_metadata(target).map_or(true, fits) {
            let kind = if incoming.kind == Kind::Directory { "folder" } else { "regular file" };
            return Err(anyhow!(
                "{} exists and is not a {kind}; move it away, or choose another --output",
                target.display()
            )
            .into());
        }
        let hash = hash.unwrap_or(incoming.hash);
        match incoming.kind {
            Kind::Directory if depth >= DEPTH_MAX => {
                return Err(ClientError::Wrong(format!("{key} has folders nested more than {DEPTH_MAX} deep")));
            }
            Kind::Directory => self.get_folder(hash, target, depth)?,
            Kind::File => self.get_file(key, hash, incoming, (target, &local::part_of(target, hash)))?,
        }
        Ok(hash)
    }

    /// Downloads a file, resuming from its partial file. Replaces the target only after verification.
    fn get_file(
        &mut self,
        key: Source<'_>,
        hash: Id,
        mut incoming: Incoming,
        (target, part): (&Path, &Path),
    ) -> Result<(), ClientError> {
        let failed =
            |error| ClientError::Here(anyhow::Error::new(error).context(format!("cannot write {}", target.display())));
        let mut file = local::open_part(part, target).map_err(failed)?;
        let mut builder = Builder::new(Kind::File);
        io::copy(&mut file, &mut Sink(&mut builder)).map_err(failed)?;
        let mut began_with = builder.length();
        if began_with > 0 {
            incoming = self.client.read_source(key, began_with)?;
        }
        self.moved.files += 1;
        for nth in 1.. {
            self.total = self.total.max(self.moved.bytes + incoming.length);
            let whole = builder.length() + incoming.length;
            self.copy_body(incoming, &mut file, &mut builder)?;
            if builder.length() >= whole {
                if verify(key, hash, builder.clone()).is_ok() {
                    break;
                }
                // The partial file left by an earlier attempt may be corrupt, so discard its contents.
                file.set_len(0).map_err(failed)?;
                if began_with == 0 {
                    let _ = fs::remove_file(part);
                    return verify(key, hash, builder);
                }
                (builder, began_with) = (Builder::new(Kind::File), 0);
            } else if nth >= ATTEMPTS_MAX {
                let why = format!(
                    "the download of {key} stopped after {} of {whole} bytes; repeat the command to resume",
                    builder.length()
                );
                return Err(ClientError::Wrong(why));
            }
            incoming = self.client.read_source(key, builder.length())?;
        }
        local::finish_part(&file, part, target).map_err(failed)
    }

    fn get_folder(&mut self, hash: Id, target: &Path, depth: usize) -> Result<(), ClientError> {
        let entries = entries(self.client, hash)?;
        fs::create_dir_all(target).with_context(|| format!("cannot create the folder {}", target.display()))?;
        for Entry { name, kind, length, root } in entries {
            let path = target.join(std::ffi::OsString::from_vec(name));
            // An earlier attempt may have downloaded this file.
            if kind != EntryKind::Directory && is_up_to_date(&path, length, root) {
                continue;
            }
            self.get_path(Source::Content(root), Some(root), &path, depth + 1)?;
            if kind == EntryKind::Program {
                let made = local::make_executable(&path);
                made.with_context(|| format!("cannot make {} executable", path.display()))?;
            }
        }
        Ok(())
    }

    /// Copies the response body to `out` and hashes it, until the body ends or the connection breaks.
    fn copy_body(&mut self, incoming: Incoming, out: &mut dyn Write, builder: &mut Builder) -> Result<(), ClientError> {
        let (mut reader, mut buffer) = (incoming.reader(), vec![0; CHUNK]);
        while let Ok(read @ 1..) = reader.read(&mut buffer) {
            out.write_all(&buffer[..read]).context("cannot write")?;
            drop(builder.push(&buffer[..read]));
            self.moved.bytes += read as u64;
            self.bar.set(self.moved.bytes, self.total, || output::bytes(self.moved.bytes));
        }
        Ok(())
    }
}

impl Moved {
    fn count_file(&mut self, written: &Written) {
        (self.files, self.bytes) = (self.files + 1, self.bytes + written.bytes);
        self.count_pieces(written);
    }

    fn count_pieces(&mut self, written: &Written) {
        self.pieces = Some(self.pieces.unwrap_or(0) + written.pieces);
        self.found = Some(self.found.unwrap_or(0) + written.found);
    }
}

/// Sends a value, and verifies the hash that the node returns. Calls `count` with the size of each chunk read.
fn upload(
    client: &Client,
    under: Under<'_>,
    kind: Kind,
    value: impl Read,
    count: &mut dyn FnMut(u64),
) -> Result<Uploaded, ClientError> {
    let mut value = Hashed { inner: value, builder: Builder::new(kind), blocks: Vec::new(), count };
    let written = client.write(under, kind, &mut value)?;
    let Hashed { builder, mut blocks, .. } = value;
    let (hash, last) = builder.finish();
    blocks.extend(last.iter().map(|block| block.hash));
    compare("the stored content", written.hash, hash)?;
    // The node writes the key right after the last block, so GC cannot have removed a single-block value.
    if under.is_key() && blocks.len() > 1 {
        client.verify(&blocks)?;
    }
    Ok(Uploaded { written, blocks })
}

/// Opens a file and passes it to `send`. If a read fails or the file changes, returns that error instead.
fn with_file(
    path: &Path,
    send: impl FnOnce(&mut Unchanged) -> Result<Uploaded, ClientError>,
) -> Result<Uploaded, ClientError> {
    let unreadable = || format!("cannot read {}", path.display());
    let mut file = Unchanged::open(path).with_context(unreadable)?;
    let sent = send(&mut file);
    file.failure.map_or(sent, |error| Err(ClientError::Wrong(format!("{}: {error}", unreadable()))))
}

/// Downloads and verifies a folder's entries.
pub(super) fn entries(client: &Client, hash: Id) -> Result<Vec<Entry>, ClientError> {
    let key = Source::Content(hash);
    let wrong = |error: Refused| ClientError::Wrong(format!("{key}: {error}"));
    let (mut listing, mut builder, mut entries) = (Listing::default(), Builder::new(Kind::Directory), Vec::new());
    let (mut reader, mut buffer) = (client.read_source(key, 0)?.reader(), vec![0; CHUNK]);
    while let Ok(read @ 1..) = reader.read(&mut buffer) {
        drop(builder.push(&buffer[..read]));
        entries.extend(listing.push(&buffer[..read]).map_err(wrong)?);
    }
    verify(key, hash, builder)?;
    listing.finish().map_err(wrong)?;
    Ok(entries)
}

/// Checks that the hashed content has the expected root.
fn verify(what: impl std::fmt::Display, expected: Id, builder: Builder) -> Result<(), ClientError> {
    compare(what, expected, builder.finish().0)
}

fn compare(what: impl std::fmt::Display, expected: Id, hash: Id) -> Result<(), ClientError> {
    if hash == expected {
        return Ok(());
    }
    Err(ClientError::Wrong(format!("{what} failed verification: its hash is {hash}, expected {expected}")))
}

/// A writer that only hashes its input.
struct Sink<'a>(&'a mut Builder);

impl Write for Sink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        drop(self.0.push(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns whether the file at `path` already has this length and root.
fn is_up_to_date(path: &Path, length: u64, root: Id) -> bool {
    let mut builder = Builder::new(Kind::File);
    fs::metadata(path).is_ok_and(|about| about.is_file() && about.len() == length)
        && File::open(path).and_then(|mut file| io::copy(&mut file, &mut Sink(&mut builder))).is_ok()
        && builder.finish().0 == root
}
