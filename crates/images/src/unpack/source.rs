//! A saved image on disk: what it offers, and how an offer gets into the cache.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::archive::Archive;
use super::catalogue::{self, DOCKER_MANIFEST, Offer, Parts};
use super::configuration::Configuration;
use super::digest::Digest;
use super::limits::{self, Budget};
use super::store::Store;
use super::stream::{BLOCK_BYTES, Decompressed, Format, first_block};
use super::{Progress, at, layer};

const BYTES_PER_MEGABYTE: f64 = 1e6;

/// Grows when the same archive has other offers than before, which outdates the notes.
const OFFERS_VERSION: u32 = 2;

pub struct Source {
    pub path: PathBuf,
    pub offers: Vec<Offer>,
    /// Missing if the offers come from a note, which saves decompressing the file.
    archive: Option<Archive>,
}

/// Tells a saved image from a program or a build folder that merely has an image's name.
pub fn is_saved_image(path: &Path) -> bool {
    let has_docker_manifest = || start_of(&path.join(DOCKER_MANIFEST)).trim_ascii_start().starts_with(b"[");
    Format::of(&start_of(path)).is_some() || path.join("blobs/sha256").is_dir() || has_docker_manifest()
}

/// Empty for anything but a regular file, because opening a FIFO would block.
fn start_of(path: &Path) -> Vec<u8> {
    if path.is_file() { File::open(path).and_then(first_block).unwrap_or_default() } else { Vec::new() }
}

fn is_compressed(path: &Path) -> bool {
    matches!(Format::of(&start_of(path)), Some(Format::Gzip | Format::Zstd))
}

/// Changes whenever a compressed file does. Its end, which holds a checksum, makes up for coarse clocks.
fn stamp(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let about = file.metadata()?;
    file.seek(SeekFrom::Start(about.len().saturating_sub(BLOCK_BYTES)))?;
    let end = Digest::of(&first_block(file)?);
    Ok(format!("{OFFERS_VERSION} {} {} {}.{} {end}", about.ino(), about.len(), about.ctime(), about.ctime_nsec()))
}

fn open_archive(path: &Path, store: &Store, progress: Progress<'_>) -> io::Result<Archive> {
    let about = path.metadata()?;
    if about.is_dir() {
        return Archive::of_folder(path);
    }
    let not_tar =
        || io::Error::other("not a tar file, plain or with gzip or zstd; write one with `docker save -o FILE`");
    if !about.is_file() {
        return Err(not_tar());
    }
    let file = File::open(path)?;
    let mut input = Decompressed::new(file.try_clone()?, limits::expansion(about.len()))?;
    let start = first_block(&mut input)?;
    if Format::of(&start) != Some(Format::Tar) {
        return Err(not_tar());
    }
    if !is_compressed(path) {
        return Archive::of_tar(file);
    }
    progress(&format!("decompressing {}", path.display()));
    Archive::of_tar(store.spool(&mut start.chain(input))?)
}

impl Source {
    pub fn of_archive(path: PathBuf, archive: Archive) -> io::Result<Self> {
        Ok(Self { path, offers: catalogue::read(&archive)?, archive: Some(archive) })
    }

    pub fn read(path: &Path, store: &Store, progress: Progress<'_>) -> io::Result<Self> {
        if !is_compressed(path) {
            return Self::of_archive(path.into(), open_archive(path, store, progress)?);
        }
        let canonical = path.canonicalize()?;
        let subject = canonical.as_os_str().as_bytes();
        let stamp = stamp(path)?;
        if let Some((noted, offers)) = store.note::<(String, Vec<Offer>)>(subject)
            && noted == stamp
        {
            return Ok(Self { path: path.into(), offers, archive: None });
        }
        let source = Self::of_archive(path.into(), open_archive(path, store, progress)?)?;
        store.write_note(subject, &(stamp, &source.offers))?;
        Ok(source)
    }

    /// Unpacks what the cache lacks of the offer at this position. `label` names it in progress lines.
    pub fn install(self, offer: usize, label: &str, store: &Store, progress: Progress<'_>) -> io::Result<Digest> {
        let Parts { digest, configuration, layers } = self.offers[offer].parts.clone().map_err(io::Error::other)?;
        if store.has(&digest) {
            return Ok(digest);
        }
        let writer = store.writer(progress)?;
        // Another process may have unpacked it while this one waited.
        if store.has(&digest) {
            return Ok(digest);
        }
        let archive = self.archive.map_or_else(|| open_archive(&self.path, store, progress), Ok)?;
        let text = archive.document(&configuration).map_err(at(configuration.escape_debug()))?;
        digest.verify(&Digest::of(&text))?;
        let expected = Configuration::parse(&text)?.layers;
        let mut budget = Budget::default();
        for (position, (member, expected)) in (1..).zip(layers.iter().zip(&expected)) {
            let folder = store.layer_folder(expected);
            if folder.exists() {
                continue;
            }
            let unpacked = writer.publish(&folder, |partial| {
                let megabytes = archive.open(member)?.limit() as f64 / BYTES_PER_MEGABYTE;
                progress(&format!("unpacking {label}: layer {position} of {} ({megabytes:.1} MB)", layers.len()));
                layer::unpack(&archive, member, expected, partial, &mut budget)
            });
            unpacked.map_err(at(format!("layer {position} ({})", member.escape_debug())))?;
        }
        writer.add_image(&text)?;
        Ok(digest)
    }
}
