//! The layout of a pack, and how one is unpacked into the user's cache.
//!
//! A pack is an image. It has the files that hosts have read, at their paths in a host, so it serves as their root. The
//! saved failure lies in the experiment's folder there, and the images of containers lie beside the [`Manifest`].
//! Its receiver supplies the secrets and the credential files that it leaves out.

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

pub(super) const FORMAT: u32 = 1;
pub(super) const MANIFEST: &str = "/_rumormill/pack.json";
pub(super) const IMAGES: &str = "/_rumormill/images";

/// The folder that has the experiment's, and those above it.
pub(super) const TOP: &str = "/_";

/// The file of an unpacked pack that has its image's digest, and the folder that is the cache of its containers' images.
/// Their layers are not verified, so they stay out of the user's cache.
const DIGEST: &str = "pack-digest";
const CACHE: &str = "images";

/// The file of an unpacked pack that names the folder that last supplied its secrets.
const SUPPLIER: &str = "supplier";

#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub format: u32,
    /// The name of the saved failure's experiment file.
    pub file: String,
    pub variables: Environment,
    pub python: String,
    /// The digests of the containers' images. Their files have their positions as names.
    pub images: Vec<String>,
    /// The secrets that it has, by their references.
    #[serde(default)]
    pub secrets: BTreeMap<String, String>,
    /// The variables whose secrets it lacks.
    #[serde(default)]
    pub needed_variables: Vec<String>,
    /// The credential files that it lacks.
    #[serde(default)]
    pub needed_files: Vec<NeededFile>,
}

/// A credential file that the hosts read.
#[derive(Serialize, Deserialize)]
pub(super) struct NeededFile {
    /// Its path in a host.
    pub path: String,
    /// Its path from the receiver's folder.
    pub name: PathBuf,
    pub mode: u32,
}

/// What an unpacked pack gives its hosts.
pub(super) struct Packed {
    pub installation: Installation,
    /// The cache that has all its images.
    pub images: Cache,
    /// The secrets that it has, by their references.
    pub secrets: BTreeMap<String, String>,
    /// The folder whose env files have the others.
    pub supplier: PathBuf,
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
        let manifest: Self = serde_json::from_value(json).map_err(|error| error.to_string())?;
        for NeededFile { path, name, .. } in &manifest.needed_files {
            if !leads_down(name) || !leads_down(&within(Path::new(""), path)) {
                return Err(format!("it asks for {}, which is outside of the receiver's folder", name.display()));
            }
        }
        Ok(manifest)
    }
}

fn leads_down(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_)))
}

fn within(folder: &Path, path: &str) -> PathBuf {
    folder.join(path.trim_start_matches('/'))
}

/// Unpacks what `rumormill pack` has written, and returns the path of its saved failure. Running that executes its programs.
/// The folder `supplier` has the credential files and the env files that the pack lacks.
///
/// # Errors
/// When the file is no pack, a credential file is missing, or the cache is unusable.
pub fn unpack(pack: &Path, supplier: &Path) -> Result<PathBuf, Problem> {
    let wrong = |why: String| Problem::new(why).in_file(pack.to_string_lossy());
    let cache = Cache::of_user().map_err(Problem::new)?;
    let path = std::path::absolute(pack).map_err(|error| wrong(error.to_string()))?;
    let image = cache.open(&path.to_string_lossy(), Path::new("/"), &mut |_| {});
    let image = image.map_err(|why| Problem::new(why.replace("save the image again", "ask for the pack again")))?;
    let manifest = Manifest::of(&image).map_err(wrong)?;
    check_supplies(&manifest, supplier).map_err(|problem| problem.in_file(pack.to_string_lossy()))?;
    let folder = cache.folder().with_file_name("packs").join(image.digest.replace(':', "-"));
    if !folder.exists() {
        extract(&image, &manifest, &folder).map_err(|error| wrong(format!("it cannot be unpacked: {error}")))?;
    }
    supply(&manifest, supplier, &folder).map_err(|error| wrong(format!("it cannot be given its secrets: {error}")))?;
    let file = Path::new(&manifest.file).file_name().ok_or_else(|| wrong("it names no failure".into()))?;
    Ok(within(&folder, PROJECT).join(file))
}

fn check_supplies(manifest: &Manifest, supplier: &Path) -> Result<(), Problem> {
    let missing = manifest.needed_files.iter().filter(|file| !supplier.join(&file.name).is_file());
    let missing = Vec::from_iter(missing.map(|file| file.name.to_string_lossy())).join(", ");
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

/// Writes what an experiment reads before its hosts start. Another process may be doing the same.
fn extract(image: &Image, manifest: &Manifest, folder: &Path) -> io::Result<()> {
    let packs = rumormill_fs::parent(folder);
    fs::create_dir_all(packs)?;
    // The folder is private, since it gets the user's credential files with the modes that its hosts expect.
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

impl Packed {
    /// Opens the unpacked pack whose experiment's folder this is, if there is one.
    pub(super) fn around(folder: &Path) -> Result<Option<Self>, String> {
        let Some(top) = folder.to_str().and_then(|folder| folder.strip_suffix(PROJECT)).map(Path::new) else {
            return Ok(None);
        };
        let Ok(digest) = fs::read_to_string(top.join(DIGEST)) else { return Ok(None) };
        let image = Cache::of_user()?.open(&digest, top, &mut |_| {})?;
        let Manifest { variables, python, secrets, needed_files, .. } = Manifest::of(&image)?;
        let mut installation = Installation::packed(image, variables, python);
        for NeededFile { path, name, .. } in &needed_files {
            installation.supply(path, &within(top, path)).map_err(|error| format!("{}: {error}", name.display()))?;
        }
        let supplier = OsStr::from_bytes(&fs::read(top.join(SUPPLIER)).unwrap_or_default()).into();
        Ok(Some(Self { installation, images: Cache::at(top.join(CACHE)), secrets, supplier }))
    }
}
