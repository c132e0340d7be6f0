//! The layout of a pack, and how one is unpacked into the user's cache.
//!
//! A pack is an image. It has the files that hosts have read, at their paths in a host, so it serves as their root. The
//! saved failure lies in the experiment's folder there, and the images of containers lie beside the [`Manifest`].

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rumormill_experiment::Problem;
use rumormill_images::{Cache, Image, Kind};
use rumormill_supervisor::{Environment, Installation, PROJECT};
use serde::{Deserialize, Serialize};

pub(super) const FORMAT: u32 = 1;
pub(super) const MANIFEST: &str = "/_rumormill/pack.json";
pub(super) const IMAGES: &str = "/_rumormill/images";

/// The folder that has the experiment's, and those above it.
pub(super) const TOP: &str = "/_";

/// The file of an unpacked pack that has its image's digest, and the folder that is the cache of its containers' images.
/// Their layers are not verified, so they stay out of the user's cache.
const DIGEST: &str = "pack-digest";
const CACHE: &str = "images";

#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub format: u32,
    /// The name of the saved failure's experiment file.
    pub file: String,
    pub variables: Environment,
    pub python: String,
    /// The digests of the containers' images. Their files have their positions as names.
    pub images: Vec<String>,
}

impl Manifest {
    fn of(image: &Image) -> Result<Self, String> {
        let text = image.read(MANIFEST.as_bytes()).ok_or("it is an image, but `rumormill pack` has not written it")?;
        let json: serde_json::Value = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
        if json["format"] != FORMAT {
            return Err(format!(
                "it has format {}, and this version reads {FORMAT}; upgrade Rumormill",
                json["format"]
            ));
        }
        serde_json::from_value(json).map_err(|error| error.to_string())
    }
}

fn within(folder: &Path, path: &str) -> PathBuf {
    folder.join(path.trim_start_matches('/'))
}

/// Unpacks what `rumormill pack` has written, and returns the path of its saved failure. Running that executes its programs.
///
/// # Errors
/// When the file is no pack, or the cache is unusable.
pub fn unpack(pack: &Path) -> Result<PathBuf, Problem> {
    let wrong = |why: String| Problem::new(why).in_file(pack.to_string_lossy());
    let cache = Cache::of_user().map_err(Problem::new)?;
    let path = std::path::absolute(pack).map_err(|error| wrong(error.to_string()))?;
    let image = cache.open(&path.to_string_lossy(), Path::new("/"), &mut |_| {});
    let image = image.map_err(|why| Problem::new(why.replace("save the image again", "ask for the pack again")))?;
    let manifest = Manifest::of(&image).map_err(wrong)?;
    let folder = cache.folder().with_file_name("packs").join(image.digest.replace(':', "-"));
    if !folder.exists() {
        extract(&image, &manifest, &folder).map_err(|error| wrong(format!("it cannot be unpacked: {error}")))?;
    }
    let file = Path::new(&manifest.file).file_name().ok_or_else(|| wrong("it names no failure".into()))?;
    Ok(within(&folder, PROJECT).join(file))
}

/// Writes what an experiment reads before its hosts start. Another process may be doing the same.
fn extract(image: &Image, manifest: &Manifest, folder: &Path) -> io::Result<()> {
    let packs = rumormill_fs::parent(folder);
    fs::create_dir_all(packs)?;
    let partial = rumormill_fs::temporary::folder_in(packs, ".tmp")?;
    copy_folder(image, TOP.as_bytes(), &within(partial.path(), TOP))?;
    let cache = Cache::at(partial.path().join(CACHE));
    for (number, digest) in manifest.images.iter().enumerate() {
        let Some(Kind::File { contents, .. }) = image.entry(format!("{IMAGES}/{number}").as_bytes()).map(|it| &it.kind)
        else {
            return Err(io::Error::other(format!("the image {digest} is missing")));
        };
        cache.import(digest, digest, &mut File::open(contents)?).map_err(io::Error::other)?;
    }
    fs::write(partial.path().join(DIGEST), &image.digest)?;
    let published = rumormill_fs::temporary::publish(partial, |partial| fs::rename(partial.path(), folder));
    published.or_else(|error| if folder.exists() { Ok(()) } else { Err(error) })
}

/// An image has no names such as `..`, and this follows none of its links. So nothing is written outside of `to`.
fn copy_folder(image: &Image, from: &[u8], to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for (name, entry) in image.list(from) {
        let copy = to.join(OsStr::from_bytes(name));
        match &entry.kind {
            Kind::Directory => copy_folder(image, &[from, b"/", name].concat(), &copy)?,
            Kind::Link(target) => symlink(OsStr::from_bytes(target), &copy)?,
            Kind::File { contents, .. } => _ = fs::copy(contents, &copy)?,
        }
        let own_rights = if entry.kind == Kind::Directory { 0o700 } else { 0o400 };
        if !matches!(entry.kind, Kind::Link(_)) {
            fs::set_permissions(&copy, Permissions::from_mode(entry.mode & 0o777 | own_rights))?;
        }
    }
    Ok(())
}

/// If an experiment's folder is that of an unpacked pack, returns the files of its hosts and the cache of its images.
pub(super) fn contents_around(folder: &Path) -> Result<Option<(Installation, Cache)>, String> {
    let top = folder.to_str().and_then(|folder| folder.strip_suffix(PROJECT)).map(Path::new);
    let Some((top, Ok(digest))) = top.map(|top| (top, fs::read_to_string(top.join(DIGEST)))) else { return Ok(None) };
    let image = Cache::of_user()?.open(&digest, top, &mut |_| {})?;
    let Manifest { variables, python, .. } = Manifest::of(&image)?;
    Ok(Some((Installation::packed(image, variables, python), Cache::at(top.join(CACHE)))))
}
