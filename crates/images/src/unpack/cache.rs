//! What a user can do with the cache: open, list, copy and clear images.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::configuration::Configuration;
use super::digest::Digest;
use super::lookup::{self, Lookup};
use super::store::{Store, bytes_in};
use super::{ImageError, transfer};
use crate::Image;

/// A folder of unpacked images, which any number of processes can use at once.
#[derive(Debug, Clone)]
pub struct Cache {
    folder: PathBuf,
    /// The clients that are asked for a name, in order.
    pub(super) engines: Vec<PathBuf>,
}

/// An image in a [`Cache`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cached {
    /// Its [`Image::digest`].
    pub digest: String,
    /// The names and paths by which it was opened, sorted.
    pub names: Vec<String>,
    /// The size of its unpacked layers, including those that it shares.
    pub bytes: u64,
}

impl Cache {
    /// The subfolder `images` of `$RUMORMILL_CACHE`, `$XDG_CACHE_HOME/rumormill` or `~/.cache/rumormill`.
    ///
    /// # Errors
    /// When neither variable is set and the user has no home.
    pub fn of_user() -> Result<Self, String> {
        let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let caches = variable("XDG_CACHE_HOME").or_else(|| Some(std::env::home_dir()?.join(".cache")));
        let ours = variable("RUMORMILL_CACHE").or_else(|| Some(caches?.join("rumormill")));
        Ok(Self::at(ours.ok_or("there is no home folder for the cache of images; set RUMORMILL_CACHE")?.join("images")))
    }

    /// The cache in this folder, which is created when it is first needed.
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into(), engines: vec!["docker".into(), "podman".into()] }
    }

    /// Where the cache is.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Finds an image, and unpacks the layers that are new. `progress` gets a line before each slow step.
    ///
    /// A reference is the first of these that fits:
    /// 1. `sha256:DIGEST` of an image in the cache or in `folder/images`;
    /// 2. the path from `folder` to an OCI layout or a Docker archive, optionally with `:TAG`;
    /// 3. a name such as `redis:7`, of an image in `folder/images`, or else in a local Docker or Podman.
    ///
    /// # Errors
    /// When the image is missing, ambiguous, damaged, too large or not for linux/amd64, or the cache is unusable.
    pub fn open(
        &self,
        reference: &str,
        folder: &Path,
        progress: &mut dyn FnMut(&str),
    ) -> Result<Arc<Image>, ImageError> {
        self.with_store(reference, |store| {
            let lookup = Lookup { reference, folder, store, engines: &self.engines, progress, seen: Vec::new() };
            store.load(&lookup.install()?)
        })
    }

    /// The archives and layouts in `folder/images`, and the one that `reference` names by its path.
    pub fn archives(reference: &str, folder: &Path) -> Vec<PathBuf> {
        let named = lookup::as_path(reference, folder).map(|(path, _)| path);
        lookup::saved_in(folder).into_iter().chain(named).collect()
    }

    /// Whether the image with this digest is unpacked here.
    pub fn has(&self, digest: &str) -> bool {
        self.with_store(digest, |store| Ok(store.has(&parse(digest)?))).unwrap_or(false)
    }

    /// Writes a cached image as a compressed stream for [`Cache::import`].
    ///
    /// # Errors
    /// When the image is not in the cache, or the stream cannot be written.
    pub fn export(&self, digest: &str, output: &mut dyn Write) -> Result<(), String> {
        Ok(self.with_store(digest, |store| transfer::export(store, &parse(digest)?, output))?)
    }

    /// Adds what a trusted [`Cache::export`] wrote, and lists it as `name`. Reads nothing if the image is here.
    ///
    /// # Errors
    /// When the stream is damaged or of another image, or the cache is unusable.
    pub fn import(&self, digest: &str, name: &str, input: &mut dyn Read) -> Result<(), String> {
        self.with_store(name, |store| {
            let digest = parse(digest)?;
            transfer::import(store, &digest, input)?;
            store.add_name(&digest, name);
            Ok(())
        })?;
        Ok(())
    }

    /// The images in the cache, sorted by their names.
    ///
    /// # Errors
    /// When the cache cannot be read.
    pub fn list(&self) -> Result<Vec<Cached>, String> {
        if !Store::exists(&self.folder) {
            return Ok(Vec::new());
        }
        Store::open(&self.folder).and_then(|store| list(&store)).map_err(|error| error.to_string())
    }

    /// Removes all images, and returns the bytes freed. Other files in the cache's folder stay.
    ///
    /// # Errors
    /// When any process has an image open, or a file cannot be removed.
    pub fn clear(&self) -> Result<u64, String> {
        if !Store::exists(&self.folder) {
            return Ok(0);
        }
        Store::clear(&self.folder).map_err(|error| format!("cannot clear the cache {}: {error}", self.folder.display()))
    }

    fn with_store<T>(&self, image: &str, work: impl FnOnce(&Store) -> io::Result<T>) -> Result<T, ImageError> {
        let error = match Store::open(&self.folder).and_then(|store| work(&store)) {
            Ok(result) => return Ok(result),
            Err(error) => error,
        };
        let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        let mut error = ImageError::from(error).at(format_args!("image {image}"));
        if is_full {
            error.what += "; run `rumormill images --clear`, or set RUMORMILL_CACHE";
        }
        Err(error)
    }
}

fn parse(digest: &str) -> io::Result<Digest> {
    Digest::try_from(digest.to_owned()).map_err(io::Error::other)
}

fn list(store: &Store) -> io::Result<Vec<Cached>> {
    let mut images = Vec::new();
    for digest in store.images()? {
        let layers = store.layer_folders(&Configuration::parse(&store.configuration(&digest)?)?);
        let names = store.names(&digest).into_iter().collect();
        images.push(Cached { digest: digest.to_string(), names, bytes: bytes_in(layers) });
    }
    images.sort_by(|one, other| (&one.names, &one.digest).cmp(&(&other.names, &other.digest)));
    Ok(images)
}
