//! What differs for a host whose lower layer is an image: its first files, and how its commands start.

use rumormill_core::plan::Situation;

use super::prelude::*;
use super::process::credentials::Credentials;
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
