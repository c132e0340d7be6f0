//! The layout of a pack, and how one is unpacked into the user's cache.
//!
//! A pack has the format of a container image. It holds the files that the hosts have read, at their paths in a host,
//! so it serves as their root file system. The saved failure lies in the experiment's folder there, and the images of
//! containers lie beside the [`Manifest`].
//!
//! A pack normally leaves out secrets and credential files. Its receiver has them in a folder, called the *supplier*.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use rumormill_experiment::Problem;
use rumormill_fs::Access;
use rumormill_images::{Cache, Image, Kind};
use rumormill_supervisor::{Environment, Installation, PROJECT};
use serde::{Deserialize, Serialize};

use super::program::LoadError;

/// The version of the layout.
pub(super) const FORMAT: u32 = 1;

/// The path of the [`Manifest`] in a pack.
pub(super) const MANIFEST: &str = "/_rumormill/pack.json";

/// The folder of a pack that has the exported images of its containers.
pub(super) const IMAGES: &str = "/_rumormill/images";

/// The folder of a host that contains the experiment's folder and its ancestors.
pub(super) const TOP: &str = "/_";

/// The file of an unpacked pack that has the pack's own digest.
const DIGEST: &str = "pack-digest";

/// The folder of an unpacked pack that is the cache of its containers' images. Their layers are not verified, so they
/// stay out of the user's cache.
const CACHE: &str = "images";

/// The file of an unpacked pack that has the path of its latest supplier.
const SUPPLIER: &str = "supplier";

/// The description of a pack's contents.
#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub format: u32,
    /// The name of the saved failure's experiment file.
    pub file: String,
    /// The environment that the hosts inherit.
    pub variables: Environment,
    pub python: String,
    /// The digests of the containers' images. The file of each in [`IMAGES`] is named after its index here.
    pub images: Vec<String>,
    /// The values of the packed secrets, by their references.
    #[serde(default)]
    pub secrets: BTreeMap<String, String>,
    /// The variables with secrets that the receiver must set.
    #[serde(default)]
    pub needed_variables: Vec<String>,
    /// The credential files that the receiver must supply.
    #[serde(default)]
    pub needed_files: Vec<NeededFile>,
}

/// A credential file that the hosts read, and that the pack leaves out.
#[derive(Serialize, Deserialize)]
pub(super) struct NeededFile {
    /// The file's path in a host.
    pub path: String,
    /// The file's path relative to the supplier.
    pub name: PathBuf,
    pub mode: u32,
}

/// What an unpacked pack gives its hosts.
pub(super) struct Packed {
    pub installation: Installation,
    /// The cache with the images of its containers.
    pub images: Cache,
    /// The values of the packed secrets, by their references.
    pub secrets: BTreeMap<String, String>,
    /// The folder whose env files have the other secrets.
    pub supplier: PathBuf,
}

/// Why a file cannot be used as a pack. The messages follow the file's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum PackError {
    #[error("this is a container image, not a pack; pass a file that `rumormill pack` has written")]
    NoManifest,
    #[error(transparent)]
    InvalidManifest(#[from] serde_json::Error),
    #[error("it has format {0}, and this version reads {FORMAT}; upgrade Rumormill")]
    Format(serde_json::Value),
    #[error("it asks for {}, which is outside of the receiver's folder", .0.display())]
    OutsideSupplier(PathBuf),
    #[error("the pack names no saved failure; ask for the pack again")]
    NoFailure,
    #[error(transparent)]
    Path(io::Error),
    #[error("it cannot be unpacked: {0}")]
    Extract(io::Error),
    #[error("your credential files cannot be copied into the unpacked pack: {0}")]
    Supply(io::Error),
}

impl PackError {
    fn in_file(self, pack: &Path) -> Problem {
        Problem::new(self.to_string()).in_file(pack.to_string_lossy())
    }
}

impl Manifest {
    /// Reads and validates the manifest of a pack.
    fn of(image: &Image) -> Result<Self, PackError> {
        let text = image.read(MANIFEST.as_bytes()).ok_or(PackError::NoManifest)?;
        let json: serde_json::Value = serde_json::from_slice(&text)?;
        if json["format"] != FORMAT {
            return Err(PackError::Format(json["format"].clone()));
        }
        let manifest: Self = serde_json::from_value(json)?;
        for NeededFile { path, name, .. } in &manifest.needed_files {
            if !stays_inside(name) || !stays_inside(&within(Path::new(""), path)) {
                return Err(PackError::OutsideSupplier(name.clone()));
            }
        }
        Ok(manifest)
    }
}

/// Whether a path consists of plain names, so that it cannot lead out of a folder to which it is joined.
fn stays_inside(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_)))
}

/// Returns where a host's absolute `path` lies in `folder`.
fn within(folder: &Path, path: &str) -> PathBuf {
    folder.join(path.trim_start_matches('/'))
}

/// Unpacks what `rumormill pack` has written, and returns the path of its saved failure. Running that executes its
/// programs. The folder `supplier` has the credential files and the env files that the pack lacks.
///
/// # Errors
/// When the file is not a pack, a credential file is missing, or the cache is unusable.
pub fn unpack(pack: &Path, supplier: &Path) -> Result<PathBuf, Problem> {
    let cache = Cache::of_user().map_err(Problem::new)?;
    let path = std::path::absolute(pack).map_err(|error| PackError::Path(error).in_file(pack))?;
    let image = match cache.open(&path.to_string_lossy(), Path::new("/"), &mut |_| {}) {
        Ok(image) => image,
        Err(error) if error.is_damaged => return Err(Problem::new(format!("{}; ask for the pack again", error.what))),
        Err(error) => return Err(Problem::new(error.what)),
    };
    let manifest = Manifest::of(&image).map_err(|error| error.in_file(pack))?;
    check_supplier(&manifest, supplier).map_err(|problem| problem.in_file(pack.to_string_lossy()))?;
    let folder = cache.folder().with_file_name("packs").join(image.digest.replace(':', "-"));
    install(&image, &manifest, supplier, &folder).map_err(|error| error.in_file(pack))
}

/// Makes a pack ready to run in `folder`, and returns the path of its saved failure there.
fn install(image: &Image, manifest: &Manifest, supplier: &Path, folder: &Path) -> Result<PathBuf, PackError> {
    if !folder.exists() {
        extract(image, manifest, folder).map_err(PackError::Extract)?;
    }
    supply(manifest, supplier, folder).map_err(PackError::Supply)?;
    let file = Path::new(&manifest.file).file_name().ok_or(PackError::NoFailure)?;
    Ok(within(folder, PROJECT).join(file))
}

/// Checks that the supplier has every credential file that the pack needs.
fn check_supplier(manifest: &Manifest, supplier: &Path) -> Result<(), Problem> {
    let mut missing = Vec::new();
    for file in &manifest.needed_files {
        if !supplier.join(&file.name).is_file() {
            missing.push(file.name.to_string_lossy());
        }
    }
    let missing = missing.join(", ");
    if missing.is_empty() {
        return Ok(());
    }
    let mut advice = "put yours at these paths from the current folder".to_owned();
    if !manifest.needed_variables.is_empty() {
        advice += &format!(", and set {}", manifest.needed_variables.join(", "));
    }
    Err(Problem::new(format!("its hosts read credential files that it does not have: {missing}")).next(advice))
}

/// Copies the receiver's credential files into an unpacked pack, and notes the receiver's folder.
fn supply(manifest: &Manifest, supplier: &Path, folder: &Path) -> io::Result<()> {
    for NeededFile { path, name, mode } in &manifest.needed_files {
        let copy = within(folder, path);
        if copy.ancestors().take_while(|above| *above != folder).any(Path::is_symlink) {
            return Err(io::Error::other(format!("{path} leads through a link")));
        }
        fs::create_dir_all(rumormill_fs::parent(&copy))?;
        let mut original = File::open(supplier.join(name))?;
        rumormill_fs::replace_with(&copy, Access::Private, |file| io::copy(&mut original, file).map(drop))?;
        fs::set_permissions(&copy, Permissions::from_mode(mode & 0o777 | 0o400))?;
    }
    rumormill_fs::replace(&folder.join(SUPPLIER), std::path::absolute(supplier)?.as_os_str().as_bytes())
}

/// Extracts what is read before the hosts start: the project's files and the containers' images.
fn extract(image: &Image, manifest: &Manifest, folder: &Path) -> io::Result<()> {
    let packs = rumormill_fs::parent(folder);
    fs::create_dir_all(packs)?;
    // The folder is private, since it gets the user's credential files with the modes that its hosts expect.
    let partial = rumormill_fs::temporary::folder_in(packs, ".tmp")?;
    copy_folder(image, TOP.as_bytes(), &within(partial.path(), TOP))?;
    let cache = Cache::at(partial.path().join(CACHE));
    for (number, digest) in manifest.images.iter().enumerate() {
        let entry = image.entry(format!("{IMAGES}/{number}").as_bytes());
        let Some(Kind::File { contents, .. }) = entry.map(|entry| &entry.kind) else {
            return Err(io::Error::other(format!("the image {digest} is missing")));
        };
        cache.import(digest, digest, &mut File::open(contents)?).map_err(io::Error::other)?;
    }
    fs::write(partial.path().join(DIGEST), &image.digest)?;
    match rumormill_fs::temporary::publish(partial, |partial| fs::rename(partial.path(), folder)) {
        // Another process has unpacked the same pack meanwhile.
        Err(_) if folder.exists() => Ok(()),
        published => published,
    }
}

/// Copies a folder out of an image. Nothing is written outside of `to`, because an image has no names such as `..`, and
/// links are not followed.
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

impl Packed {
    /// Opens the unpacked pack that contains this experiment's folder. Returns `None` if the folder is not in one.
    pub(super) fn around(folder: &Path) -> Result<Option<Self>, LoadError> {
        let Some(top) = folder.to_str().and_then(|folder| folder.strip_suffix(PROJECT)) else { return Ok(None) };
        let top = Path::new(top);
        let Ok(digest) = fs::read_to_string(top.join(DIGEST)) else { return Ok(None) };
        let cache = Cache::of_user().map_err(LoadError::Image)?;
        let image = cache.open(&digest, top, &mut |_| {}).map_err(|error| LoadError::Image(error.into()))?;
        let Manifest { variables, python, secrets, needed_files, .. } = Manifest::of(&image)?;
        let mut installation = Installation::packed(image, variables, python);
        for NeededFile { path, name, .. } in &needed_files {
            installation
                .supply(path, &within(top, path))
                .map_err(|error| LoadError::CredentialFile { name: name.clone(), error })?;
        }
        let supplier = OsStr::from_bytes(&fs::read(top.join(SUPPLIER)).unwrap_or_default()).into();
        Ok(Some(Self { installation, images: Cache::at(top.join(CACHE)), secrets, supplier }))
    }
}
