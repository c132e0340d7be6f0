//! Joins what a host declares with the configuration of its image, by Docker's rules.

mod binds;
mod images;
mod implied;
mod mounts;
pub(crate) mod networks;
mod users;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use nix::sys::signal::Signal;
use rumormill_core::coverage::hash;
use rumormill_images::{Fifo, Image};
use rumormill_kernel::fs::{LowerFile, Mount, Owner};
use rumormill_kernel::linux;

use super::declared::{Declared, File};
use super::root::{Item, Root, join};
use crate::machine::sdk;
use mounts::Origin;

pub(crate) use mounts::DeclaredMount;

/// Docker's, for an image without one.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Finds an image by its reference, which is relative to a folder.
pub type OpenImage<'a> = &'a mut dyn FnMut(&str, &Path) -> Result<Arc<Image>, String>;

/// A host that sees only its image.
pub(crate) struct Container {
    pub image: Arc<Image>,
    pub root: Root,
    /// The image's, and those that Docker adds.
    pub environment: BTreeMap<String, String>,
    pub stop_signal: Signal,
    /// A hash of each real file or folder that it has a copy of.
    pub hashes: BTreeMap<String, u64>,
    /// The sources of its bind mounts that do not exist.
    pub missing: Vec<String>,
    pub process: linux::Container,
    pub isolation: linux::Isolation,
    /// The same without the volumes and FIFOs of images, if there are any. That is what it is in a run without
    /// [`DockerRuntime`](rumormill_core::behaviour::Behaviour::DockerRuntime).
    pub former: Option<Arc<Self>>,
    /// The words before a command, and the command of a host that gives none.
    entrypoint: Vec<String>,
    default_command: Vec<String>,
}

/// The rest follows from a host's declaration, which is the same in all runs that share a memo.
impl std::hash::Hash for Container {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.root.hash(state);
    }
}

/// Gives each host that names an image its container. It adds to the `machine`'s record of used files, if that has one.
pub(crate) fn create_all(
    hosts: &mut [Declared],
    folder: &Path,
    machine: &Root,
    open: OpenImage<'_>,
) -> Result<(), String> {
    hosts.iter_mut().filter(|host| host.image.is_some()).for_each(mounts::add_shared_memory);
    let images = images::open_all(hosts, folder, open)?;
    implied::add_all(hosts, &images)?;
    let has_volumes = hosts.iter().flat_map(|host| &host.mounts).any(|mount| mount.origin == Origin::Image);
    let has_fifos = images.iter().flatten().any(|image| !image.fifos.is_empty());
    let containers = create(hosts, &images, folder, machine, false)?;
    // What cannot be created in the former way has no saved failure either.
    let former = (has_volumes || has_fifos).then(|| create(hosts, &images, folder, machine, true).unwrap_or_default());
    let mut former = former.into_iter().flatten().map(Arc::new);
    for (host, container) in hosts.iter_mut().filter(|host| host.image.is_some()).zip(containers) {
        host.container = Some(Arc::new(Container { former: former.next(), ..container }));
    }
    Ok(())
}

fn create(
    hosts: &[Declared],
    images: &[Option<Arc<Image>>],
    folder: &Path,
    machine: &Root,
    is_former: bool,
) -> Result<Vec<Container>, String> {
    let mut containers = Vec::new();
    for (host, image) in hosts.iter().zip(images) {
        let Some(image) = image else { continue };
        let mut container =
            Container::new(host, Arc::clone(image), folder).map_err(|why| format!("{}: {why}", host.name))?;
        for &Fifo { ref path, mode, user, group, .. } in image.fifos.iter().filter(|_| !is_former) {
            let fifo = Item::bare(LowerFile::fifo(mode), Owner { user, group });
            container.root.lay(path, fifo.alone());
        }
        containers.push((host, container));
    }
    mounts::add_all(&mut containers, folder, is_former)?;
    let has_replicas = have_common_name(hosts);
    for (host, container) in &mut containers {
        sdk::add_to_image(&mut container.root).map_err(|why| format!("{}: {why}", host.name))?;
        // It stays where it is, also in a volume at `/run`.
        container.process.mounts.push(Mount { path: sdk::FOLDER.into(), is_read_only: false, volume: None });
        container.process.has_replicas = has_replicas;
        container.isolation.is_read_only = host.read_only;
        container.isolation.is_offline = host.network_owner.is_some_and(|owner| hosts[owner as usize - 1].is_offline());
        container.isolation.domain.clone_from(&host.domainname);
        if container.root.share_record_of(machine) {
            mounts::list_shared_volumes(container);
        }
    }
    Ok(containers.into_iter().map(|(_, container)| container).collect())
}

fn have_common_name(hosts: &[Declared]) -> bool {
    let shares_alias = |(index, host): (usize, &Declared)| {
        hosts[..index].iter().flat_map(|other| &other.aliases).any(|alias| host.aliases.contains(alias))
    };
    hosts.iter().enumerate().any(shares_alias)
}

fn signal_named(name: &str) -> Result<Signal, String> {
    let signal = match name.parse::<i32>() {
        _ if name.is_empty() => Ok(Signal::SIGTERM),
        Ok(number) => Signal::try_from(number),
        Err(_) => format!("SIG{}", name.to_uppercase().trim_start_matches("SIG")).parse(),
    };
    signal.map_err(|_| format!("the stop signal {name:?} is not supported; set stop_signal to one such as SIGTERM"))
}

impl Container {
    fn new(host: &Declared, image: Arc<Image>, folder: &Path) -> Result<Self, String> {
        let config = &image.config;
        let table = |path: &[u8]| String::from_utf8_lossy(&image.read(path).unwrap_or_default()).into_owned();
        let user = host.user.as_ref().unwrap_or(&config.user);
        let account = users::find(user, &host.groups, &table(b"/etc/passwd"), &table(b"/etc/group"))?;
        let defaults = [("PATH", DEFAULT_PATH), ("HOME", &account.home), ("HOSTNAME", host.hostname())];
        let variables =
            defaults.into_iter().chain(config.environment.iter().filter_map(|variable| variable.split_once('=')));
        let directory = host.working_dir.as_ref().unwrap_or(&config.working_dir);
        let directory = format!("/{}", directory.trim_matches('/'));
        let mut container = Self {
            root: Root::of(Arc::clone(&image)),
            environment: variables.map(|(name, value)| (name.into(), value.into())).collect(),
            stop_signal: signal_named(host.stop_signal.as_ref().unwrap_or(&config.stop_signal))?,
            hashes: BTreeMap::new(),
            missing: Vec::new(),
            process: linux::Container {
                user: account.owner,
                groups: account.groups,
                directory,
                mounts: Vec::new(),
                has_replicas: false,
            },
            isolation: linux::Isolation::default(),
            former: None,
            entrypoint: host.entrypoint.as_ref().unwrap_or(&config.entrypoint).clone(),
            // Another entry point also drops the image's command.
            default_command: if host.entrypoint.is_some() { Vec::new() } else { config.command.clone() },
            image: Arc::clone(&image),
        };
        if container.command(host.command.clone()).is_empty() {
            return Err("its image has neither an entry point nor a command; give it a command".into());
        }
        // The kernel knows its files there by their paths.
        for path in [&b"/run"[..], b"/run/shm"] {
            if container.root.resolve(path)? != path {
                container.root.lay(path, Item::directory(0o755, Owner::ROOT).alone());
            }
        }
        container.root.add_directory(container.process.directory.as_bytes(), Owner::ROOT)?;
        for (path, file) in &host.files {
            if let File::Copy { copy_of } = file {
                let real = folder
                    .join(copy_of)
                    .canonicalize()
                    .map_err(|error| format!("{copy_of} cannot be copied: {error}"))?;
                let tree = container.copy(copy_of, &real, folder)?;
                container.root.add(&container.path_of(path), tree, account.owner)?;
            }
        }
        Ok(container)
    }

    /// Reads a real file or folder, and remembers its hash under a name.
    fn copy(&mut self, name: &str, real: &Path, folder: &Path) -> Result<super::root::Tree, String> {
        let (tree, key) = binds::read(real, folder, self.process.user)?;
        if !real.exists() {
            self.missing.push(name.into());
        }
        self.hashes.insert(name.into(), hash(&key));
        Ok(tree)
    }

    fn path_of(&self, path: &str) -> Vec<u8> {
        if path.starts_with('/') { path.into() } else { join(self.process.directory.as_bytes(), path.as_bytes()) }
    }

    /// Returns what the host executes for a command, which may be empty.
    pub fn command(&self, words: Vec<String>) -> Vec<String> {
        [self.entrypoint.clone(), if words.is_empty() { self.default_command.clone() } else { words }].concat()
    }

    /// Returns its root with further files. A relative path starts at the working directory, and is the user's.
    pub fn root_with(&self, files: &[(String, String)]) -> Result<Root, String> {
        let mut root = self.root.clone();
        for (path, text) in files {
            let owner = if path.starts_with('/') { Owner::ROOT } else { self.process.user };
            root.add(&self.path_of(path), Item::of_bytes(text.as_bytes(), 0o644, owner).alone(), owner)?;
        }
        Ok(root)
    }

    pub fn mounts_volume(&self, number: u32) -> bool {
        self.process.mounts.iter().flat_map(|mount| &mount.volume).any(|(volume, _)| volume.number == number)
    }
}
