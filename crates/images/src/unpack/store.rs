//! The cache's folder, and the locks and renames that keep it consistent.
//!
//! | Under `unpacked-v1` | Holds |
//! |-|-|
//! | `layers/DIGEST` | an index, and contents by number |
//! | `images/DIGEST` | the configuration, the references that led to it, and hard links by number |
//! | `notes` | what is slow to find out again |
//! | `partial` | the layer or image that is being written |

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, BufWriter, Read, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::configuration::Configuration;
use super::digest::Digest;
use super::merge::{Merged, merge};
use super::stream::BUFFER_BYTES;
use super::{Progress, at, layer, limits};
use crate::Image;

const DATA: &str = "unpacked-v1";
const DISCARDED: &str = "unpacked-v1.discarded";
const USE_LOCK: &str = "unpacked-v1.lock";
const WRITE_LOCK: &str = "write.lock";
const LAYERS: &str = "layers";
const IMAGES: &str = "images";
const NOTES: &str = "notes";
const PARTIAL: &str = "partial";
const CONFIGURATION: &str = "config.json";
const NAMES: &str = "names";

/// Images can hold secrets.
const PRIVATE_MODE: u32 = 0o700;

/// The images that this process has open, by folder, so that its hosts share one tree.
static OPEN: Mutex<BTreeMap<PathBuf, Weak<Image>>> = Mutex::new(BTreeMap::new());

/// A lock file. The system releases it if its process dies.
pub struct Lock(File);

impl Lock {
    fn open(path: &Path) -> io::Result<Self> {
        File::options().read(true).write(true).create(true).truncate(false).open(path).map(Self)
    }

    fn try_exclusive(&self) -> io::Result<bool> {
        match self.0.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough while a child of another thread is between `fork` and `exec`.
        let _ = self.0.unlock();
    }
}

pub fn corrupt(folder: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("the cache is damaged at {} ({error}); run `rumormill images --clear`", folder.display()))
}

/// A cache that is in use, and so cannot be cleared.
pub struct Store {
    data: PathBuf,
    in_use: Arc<Lock>,
}

impl Store {
    pub fn exists(root: &Path) -> bool {
        root.join(DATA).exists() || root.join(DISCARDED).exists()
    }

    pub fn open(root: &Path) -> io::Result<Self> {
        Self::create(root).map_err(|error| {
            let advice = "set RUMORMILL_CACHE to a folder in which you can write and lock files";
            io::Error::other(format!("cannot use the cache {}: {error}; {advice}", root.display()))
        })
    }

    fn create(root: &Path) -> io::Result<Self> {
        fs::create_dir_all(root)?;
        let in_use = Lock::open(&root.join(USE_LOCK))?;
        in_use.0.lock_shared()?;
        let data = root.join(DATA);
        for folder in [LAYERS, IMAGES, NOTES] {
            DirBuilder::new().recursive(true).mode(PRIVATE_MODE).create(data.join(folder))?;
        }
        Ok(Self { data: data.canonicalize()?, in_use: Arc::new(in_use) })
    }

    /// Returns the bytes freed. The lock file stays, since others may be waiting for it.
    pub fn clear(root: &Path) -> io::Result<u64> {
        let lock = Lock::open(&root.join(USE_LOCK))?;
        if !lock.try_exclusive()? {
            return Err(io::Error::other(
                "it is in use; wait until the runs, searches and labs with images have ended",
            ));
        }
        let (data, discarded) = (root.join(DATA), root.join(DISCARDED));
        let bytes = bytes_in(vec![data.clone(), discarded.clone()]);
        remove_folder(&discarded)?;
        // An interrupted removal must not leave half a layer in place.
        if data.exists() {
            fs::rename(data, &discarded)?;
        }
        remove_folder(&discarded)?;
        Ok(bytes)
    }

    pub fn layer_folder(&self, digest: &Digest) -> PathBuf {
        self.data.join(LAYERS).join(digest.hex())
    }

    fn image_folder(&self, digest: &Digest) -> PathBuf {
        self.data.join(IMAGES).join(digest.hex())
    }

    pub fn has(&self, image: &Digest) -> bool {
        self.image_folder(image).exists()
    }

    pub fn images(&self) -> io::Result<Vec<Digest>> {
        let entries = fs::read_dir(self.data.join(IMAGES))?.flatten();
        Ok(entries.filter_map(|entry| Digest::parse(entry.file_name().to_str()?)).collect())
    }

    pub fn configuration(&self, image: &Digest) -> io::Result<Vec<u8>> {
        let folder = self.image_folder(image);
        let text = fs::read(folder.join(CONFIGURATION)).map_err(|error| corrupt(&folder, &error))?;
        if Digest::of(&text) == *image { Ok(text) } else { Err(corrupt(&folder, &io::Error::other("wrong digest"))) }
    }

    pub fn layer_folders(&self, configuration: &Configuration) -> Vec<PathBuf> {
        configuration.layers.iter().map(|layer| self.layer_folder(layer)).collect()
    }

    pub fn load(&self, digest: &Digest) -> io::Result<Arc<Image>> {
        let folder = self.image_folder(digest);
        let mut open = OPEN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(image) = open.get(&folder).and_then(Weak::upgrade) {
            return Ok(image);
        }
        let configuration = Configuration::parse(&self.configuration(digest)?)?;
        let Merged { tree, paths, fifos, .. } = merge(&self.layer_folders(&configuration), &folder)?;
        let Configuration { config, health_tolerance, .. } = configuration;
        let image = Arc::new(Image {
            digest: digest.to_string(),
            config,
            health_tolerance,
            fifos,
            tree,
            paths,
            _in_use: self.in_use.clone(),
        });
        open.retain(|_, image| image.strong_count() > 0);
        open.insert(folder, Arc::downgrade(&image));
        Ok(image)
    }

    pub fn names(&self, image: &Digest) -> BTreeSet<String> {
        let text = fs::read_to_string(self.image_folder(image).join(NAMES)).unwrap_or_default();
        text.lines().map(String::from).collect()
    }

    /// Names are only for people to read, so a failure is ignored.
    pub fn add_name(&self, image: &Digest, name: &str) {
        if !self.names(image).contains(name) {
            let file = File::options().create(true).append(true).open(self.image_folder(image).join(NAMES));
            let _ = file.and_then(|mut file| file.write_all(format!("{name}\n").as_bytes()));
        }
    }

    fn note_file(&self, subject: &[u8]) -> PathBuf {
        self.data.join(NOTES).join(Digest::of(subject).hex())
    }

    /// A note that was not written completely is no JSON, and counts as missing.
    pub fn note<T: DeserializeOwned>(&self, subject: &[u8]) -> Option<T> {
        serde_json::from_slice(&fs::read(self.note_file(subject)).ok()?).ok()
    }

    pub fn write_note(&self, subject: &[u8], note: &impl Serialize) -> io::Result<()> {
        fs::write(self.note_file(subject), serde_json::to_vec(note)?)
    }

    /// A file without a name, which cannot be left behind.
    pub fn temporary_file(&self) -> io::Result<File> {
        tempfile::tempfile_in(&self.data)
    }

    /// Copies a stream to a temporary file.
    pub fn spool(&self, input: &mut dyn Read) -> io::Result<File> {
        let mut output = BufWriter::with_capacity(BUFFER_BYTES, self.temporary_file()?);
        io::copy(input, &mut output)?;
        Ok(output.into_inner()?)
    }

    /// Waits until nobody else writes, and removes what an interrupted process has left.
    pub fn writer(&self, progress: Progress<'_>) -> io::Result<Writer<'_>> {
        let lock = Lock::open(&self.data.join(WRITE_LOCK))?;
        if !lock.try_exclusive()? {
            progress("waiting for another process that is unpacking an image");
            lock.0.lock()?;
        }
        remove_folder(&self.data.join(PARTIAL))?;
        remove_folder(&self.data.with_file_name(DISCARDED))?;
        Ok(Writer { store: self, _lock: lock })
    }
}

/// The exclusive right to add layers and images.
pub struct Writer<'a> {
    store: &'a Store,
    _lock: Lock,
}

impl Writer<'_> {
    /// Makes a folder appear complete or not at all.
    pub fn publish(&self, folder: &Path, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        let partial = self.store.data.join(PARTIAL);
        rumormill_fs::temporary::track(|| fs::create_dir(&partial).map(|()| &partial))?;
        let filled = fill(&partial);
        // The next writer uses the same name, so this one gives it up after a failure too.
        rumormill_fs::temporary::publish(&partial, |partial| {
            let published = filled.and_then(|()| fs::rename(partial, folder));
            published.and(remove_folder(partial))
        })
    }

    /// Adds an image whose layers are all present.
    pub fn add_image(&self, configuration: &[u8]) -> io::Result<()> {
        let folder = self.store.image_folder(&Digest::of(configuration));
        let layers = self.store.layer_folders(&Configuration::parse(configuration)?);
        let hard_links = merge(&layers, &folder)?.hard_links;
        let mut copies = limits::BYTES;
        self.publish(&folder, |partial| {
            for (number, original) in hard_links.iter().enumerate() {
                let link = layer::contents(partial, number);
                // Some file systems have no hard links between folders.
                if fs::hard_link(original, &link).is_err() {
                    copies.spend(fs::copy(original, &link)?)?;
                }
            }
            fs::write(partial.join(CONFIGURATION), configuration)
        })
    }
}

fn remove_folder(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(at(folder.display())),
    }
}

/// The bytes in the files below some folders. Hard links count once.
pub fn bytes_in(mut folders: Vec<PathBuf>) -> u64 {
    let mut sizes = BTreeMap::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let Ok(about) = entry.metadata() else { continue };
            if about.is_dir() {
                folders.push(entry.path());
            } else {
                sizes.insert(about.ino(), about.len());
            }
        }
    }
    sizes.values().sum()
}
