//! What differs for a host whose lower layer is an image: its first files, and how its commands start.

use rumormill_core::plan::Situation;

use super::prelude::*;
use super::process::credentials::Credentials;
use super::process::{INIT, OUTSIDE};
use super::vfs::{Access, Place};
use crate::fs::{FileSystem, Mount, Owner};

/// The settings of a container's processes, as in the OCI Runtime Specification.
#[derive(Clone)]
pub struct Container {
    /// Who runs its commands.
    pub user: Owner,
    /// That user's further groups.
    pub groups: Vec<u32>,
    /// The working directory, which exists in the lower layer.
    pub directory: String,
    /// Its volumes and bind mounts.
    pub mounts: Vec<Mount>,
    /// Whether some name stands for several hosts.
    pub has_replicas: bool,
}

/// How an engine such as Docker sets a container apart. Its command may then be process [`INIT`]. With any other id,
/// it runs under an init.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Isolation {
    /// Whether it can write only to its mounts.
    pub is_read_only: bool,
    /// Whether it has only the loopback interface.
    pub is_offline: bool,
    /// See setdomainname(2).
    pub domain: Option<String>,
}

impl Container {
    pub(super) fn initial_files(&self, situation: Situation) -> FileSystem {
        let mut files = FileSystem::new(&[], Owner::ROOT, situation);
        for path in ["/", "/tmp"] {
            files.merge(path);
        }
        self.mounts.iter().for_each(|mount| files.add_mount(mount.clone()));
        files
    }
}

impl Kernel {
    /// Applies these settings. No command may have started yet.
    pub fn isolate(&mut self, isolation: Isolation) {
        self.files.has_read_only_root = isolation.is_read_only;
        self.network.is_offline = isolation.is_offline;
        self.isolation = Some(isolation);
    }

    /// Gives the process of a container's command its place: see pid_namespaces(7).
    pub(super) fn lead_container(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        process.group = pid;
        process.session = INIT;
        if pid == INIT {
            process.parent = OUTSIDE;
            process.signals.is_of_init = true;
        }
    }

    /// Whether process 1 is a container's own program.
    pub(super) fn has_own_init(&self) -> bool {
        self.isolation.is_some() && self.processes.contains_key(&INIT)
    }

    /// Docker's DNS server answers in a random order, which spreads clients over replicas. So does each reading of
    /// the whole `/etc/hosts`.
    pub(super) fn shuffle_names(&mut self, node: Node, data: &mut Vec<u8>) {
        let is_table =
            self.files.inode(node).origin.as_deref() == Some(b"/etc/hosts") && data.len() == self.size_of(node);
        if is_table && self.machine.container().is_some_and(|container| container.has_replicas) {
            let mut lines = Vec::from_iter(data.split_inclusive(|byte| *byte == b'\n'));
            self.scheduler.rng.shuffle(&mut lines);
            *data = lines.concat();
        }
    }
}

impl Context<'_> {
    /// Gives a new process of root the container's directory and user.
    pub(super) fn enter(&mut self, container: &Container) -> Result {
        let directory = self.find(Fd::HERE, container.directory.as_bytes(), AtFlags::empty())?;
        self.kernel.hold(&directory);
        let former = std::mem::replace(&mut self.process_mut().directory, directory);
        self.kernel.let_go(&former);
        let mut credentials = Credentials::new(container.user, self.kernel.privileges);
        credentials.groups.extend(&container.groups);
        self.process_mut().credentials = credentials;
        Ok(())
    }

    /// Returns the path of a program as execvp(3) finds it.
    pub(super) fn search_path(&mut self, name: &str, environment: &[String]) -> Result<String> {
        if name.contains('/') {
            return Ok(name.into());
        }
        let folders = environment.iter().find_map(|variable| variable.strip_prefix("PATH=")).unwrap_or_default();
        let is_program = |path: &String| match self.find(Fd::HERE, path.as_bytes(), AtFlags::empty()) {
            Ok(Place::Node(node)) => {
                !self.kernel.files.inode(node).is_directory() && self.check_access(node, Access::X_OK).is_ok()
            }
            _ => false,
        };
        Ok(folders.split(':').map(|folder| format!("{folder}/{name}")).find(is_program).ok_or(ENOENT)?)
    }
}
