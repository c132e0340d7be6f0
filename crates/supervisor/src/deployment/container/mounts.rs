//! Gives containers their volumes and bind mounts. What only one of them can change stays on its own disk.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_kernel::fs::{LowerFile, Mount, Owner, Volume};
use serde::Deserialize;

use super::Container;
use crate::deployment::declared::Declared;
use crate::deployment::root::{Item, Tree, below, steps_to};

/// Where the lower layer has the first contents of the volumes. It has no such directory, so no program gets there.
const VOLUMES: &str = "/.volumes";

/// What a mount's `device` can be.
const DEVICES: [&str; 8] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/shm", "/dev/stdout", "/dev/stderr"];

/// An entry of a host's `mounts`. With nothing but a target, it is a volume without a name.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeclaredMount {
    pub target: String,
    pub volume: Option<String>,
    /// The part of that volume which appears at the target.
    pub subpath: Option<String>,
    pub source: Option<String>,
    pub text: Option<String>,
    pub device: Option<String>,
    #[serde(default)]
    pub tmpfs: bool,
    #[serde(default)]
    pub read_only: bool,
    #[serde(skip)]
    pub origin: Origin,
}

/// What asks for a mount.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    #[default]
    Host,
    Image,
    OtherHost,
}

impl DeclaredMount {
    /// Returns how many kinds of contents it names.
    pub fn kinds(&self) -> usize {
        [&self.volume, &self.source, &self.text, &self.device].into_iter().flatten().count() + usize::from(self.tmpfs)
    }

    /// Returns what it lacks to be valid.
    fn need(&self) -> Option<String> {
        let leaves = |path: &String| self.volume.is_none() || path.split('/').any(|name| name == "..");
        if !self.target.starts_with('/') || self.kinds() > 1 {
            Some("an absolute target, and at most one of volume, source, text, device and tmpfs".into())
        } else if self.subpath.as_ref().is_some_and(leaves) {
            Some("a named volume, and a subpath within that".into())
        } else if self.device.as_deref().is_some_and(|device| !DEVICES.contains(&device)) {
            Some(format!("one of the devices {}", DEVICES.join(", ")))
        } else {
            None
        }
    }

    /// Returns its `subpath` with a slash before each name.
    fn part(&self) -> Vec<u8> {
        let names = self.subpath.iter().flat_map(|path| path.split('/')).filter(|name| !["", "."].contains(name));
        names.flat_map(|name| ["/", name]).collect::<String>().into()
    }
}

/// Whether a mount at this path would hide files of the simulated kernel.
pub(super) fn is_of_kernel(path: &[u8]) -> bool {
    matches!(path, b"" | b"/") || ["/dev", "/proc", "/sys"].iter().any(|own| below(own.as_bytes(), path).is_some())
}

/// What several mounts can have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Device {
    Named(String),
    /// A real path that lies within no other mounted one.
    Real(PathBuf),
    /// That of only the mount with this index.
    Own(usize),
}

struct Use<'a> {
    container: usize,
    declared: &'a DeclaredMount,
    device: Device,
    /// The path in the device that appears at the target.
    part: Vec<u8>,
}

type Containers<'a> = [(&'a Declared, Container)];

/// Gives a host the tmpfs of `/dev/shm`, which the kernel has as a link to `/run/shm`.
pub(super) fn add_shared_memory(host: &mut Declared) {
    const PATH: &str = "/run/shm";
    // The kernel has these already, and its `/dev/random` never blocks.
    host.mounts.retain(|mount| mount.device.is_none() || !DEVICES.contains(&&*mount.target));
    for mount in host.mounts.iter_mut().filter(|mount| below(b"/dev/shm", mount.target.as_bytes()).is_some()) {
        mount.target = mount.target.replacen("/dev/shm", PATH, 1);
    }
    if host.mounts.iter().all(|mount| mount.target != PATH) {
        host.mounts.push(DeclaredMount { target: PATH.into(), tmpfs: true, ..DeclaredMount::default() });
    }
}

/// Resolves the links in as much of a path as exists.
fn canonical(path: &Path) -> PathBuf {
    let of_parent = || Some(canonical(path.parent()?).join(path.file_name()?));
    path.canonicalize().ok().or_else(of_parent).unwrap_or(path.into())
}

fn uses_of<'a>(containers: &Containers<'a>, folder: &Path, is_former: bool) -> Result<Vec<Use<'a>>, String> {
    let real = |mount: &DeclaredMount| mount.source.as_ref().map(|source| canonical(&folder.join(source)));
    let sources: Vec<PathBuf> = containers.iter().flat_map(|(host, _)| &host.mounts).filter_map(real).collect();
    let mut uses = Vec::new();
    for (container, (host, _)) in containers.iter().enumerate() {
        for declared in host.mounts.iter().filter(|mount| !is_former || mount.origin == Origin::Host) {
            if let Some(need) = declared.need() {
                return Err(format!("{}: the mount at {:?} needs {need}", host.name, declared.target));
            }
            let (device, part) = match (&declared.volume, real(declared)) {
                (Some(name), _) => (Device::Named(name.clone()), declared.part()),
                (_, Some(path)) => {
                    let top = sources.iter().filter(|source| path.starts_with(source)).min().unwrap_or(&path);
                    (Device::Real(top.clone()), path.as_os_str().as_bytes()[top.as_os_str().len()..].into())
                }
                _ => (Device::Own(uses.len()), Vec::new()),
            };
            uses.push(Use { container, declared, device, part });
        }
    }
    Ok(uses)
}

/// Returns what a device starts with. The first of its uses mounts the most of it.
fn contents_of(uses: &[&Use<'_>], containers: &mut Containers<'_>, folder: &Path) -> Result<Tree, String> {
    let Use { container, declared, device, .. } = uses[0];
    if let (Device::Real(top), Some(name)) = (device, &declared.source) {
        return containers[*container].1.copy(name, top, folder);
    } else if let Some(device) = &declared.device {
        let file = LowerFile::SymbolicLink(device.clone().into());
        return Ok(Item::bare(file, Owner::ROOT).alone());
    } else if let Some(text) = &declared.text {
        return Ok(Item::of_bytes(text.as_bytes(), 0o444, Owner::ROOT).alone());
    } else if declared.tmpfs {
        return Ok(Item::directory(0o1777, Owner::ROOT).alone());
    }
    // While a volume is empty, Docker fills it from each image that has its target, owner and permissions included.
    let mut tree = Item::directory(0o755, Owner::ROOT).alone();
    for it in uses {
        let root = &containers[it.container].1.root;
        let of_image = root.tree_at(&root.resolve(it.declared.target.as_bytes())?);
        let is_empty = tree.keys().all(|path| below(&it.part, path).is_none_or(<[u8]>::is_empty));
        let is_file = tree.get(&it.part).is_some_and(|item| item.contents.is_some());
        if is_empty && !is_file {
            tree.extend(of_image.into_iter().map(|(path, item)| ([&it.part[..], &path].concat(), item)));
        }
    }
    Ok(tree)
}

/// `is_former` leaves out what [former](Container::former) containers lack.
pub(super) fn add_all(containers: &mut Containers<'_>, folder: &Path, is_former: bool) -> Result<(), String> {
    let uses = uses_of(containers, folder, is_former)?;
    let mut devices: BTreeMap<&Device, Vec<&Use<'_>>> = BTreeMap::new();
    uses.iter().for_each(|mount| devices.entry(&mount.device).or_default().push(mount));
    let mut devices = Vec::from_iter(devices.into_values());
    // The numbers must not depend on where the project lies, or on `is_former`.
    devices.sort_by_key(|uses| (uses[0].declared.origin, uses[0].container, &uses[0].declared.target));

    let mut mounts = Vec::new();
    for (number, mut uses) in (0..).zip(devices) {
        uses.sort_by_key(|mount| (mount.part.len(), mount.declared.origin, mount.declared.read_only));
        let mut tree = contents_of(&uses, containers, folder)?;
        for (step, user) in uses.iter().flat_map(|mount| steps_to(&mount.part).map(|step| (step, mount.container))) {
            tree.entry(step.into()).or_insert_with(|| Item::directory(0o777, containers[user].1.process.user));
        }
        let is_shared = uses.len() > 1 && uses.iter().any(|mount| !mount.declared.read_only);
        let hidden = format!("{VOLUMES}/{number}").into_bytes();
        let files = tree.iter().map(|(path, item)| ([&hidden[..], path].concat(), item.file.clone(), item.owner));
        let volume = (is_shared || uses[0].declared.tmpfs)
            .then(|| Arc::new(Volume { number, is_shared, files: files.collect() }));
        for it in uses {
            if is_shared {
                containers[it.container].1.root.lay(&hidden, tree.clone());
            }
            let part: Tree =
                tree.iter().filter_map(|(path, item)| Some((below(&it.part, path)?.into(), item.clone()))).collect();
            mounts.push((it, part, volume.clone().zip(tree.keys().position(|path| *path == it.part))));
        }
    }
    // A mount within another comes after it.
    mounts
        .sort_by_cached_key(|(mount, ..)| containers[mount.container].1.root.resolve(mount.declared.target.as_bytes()));
    for (it, tree, volume) in mounts {
        let (host, container) = &mut containers[it.container];
        let wrong = |why: &str| format!("{}: the mount at {} {why}", host.name, it.declared.target);
        let path =
            container.root.resolve(it.declared.target.as_bytes()).map_err(|why| wrong(&format!("fails: {why}")))?;
        if is_of_kernel(&path) {
            return Err(wrong("would hide files of the simulated kernel; choose another target"));
        }
        container.root.add(&path, tree, Owner::ROOT).map_err(|why| wrong(&format!("fails: {why}")))?;
        container.process.mounts.push(Mount { path, is_read_only: it.declared.read_only, volume });
    }
    Ok(())
}

/// Lists the volumes that a container shares. Its kernel knows their files from the start, and looks none of them up.
pub(super) fn list_shared_volumes(container: &Container) {
    for (volume, _) in container.process.mounts.iter().flat_map(|mount| &mount.volume) {
        container.root.tree_at(format!("{VOLUMES}/{}", volume.number).as_bytes());
    }
}
