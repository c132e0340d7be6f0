//! The mounts that a host does not list: those of `volumes_from`, and the `Volumes` of its image.

use std::path::Path;
use std::sync::Arc;

use rumormill_images::Image;

use super::mounts::{DeclaredMount, Origin, is_of_kernel};
use crate::deployment::declared::{Declared, VolumesFrom};

/// As under Docker, a host's own mount at some path goes before another host's, and that before its image's.
pub(super) fn add_all(hosts: &mut [Declared], images: &[Option<Arc<Image>>]) -> Result<(), String> {
    let mut pending = Vec::from_iter(0..hosts.len());
    while let Some(&first) = pending.first() {
        let is_pending = |from: &VolumesFrom| pending.iter().any(|index| hosts[*index].name == from.host);
        let Some(position) = pending.iter().position(|index| !hosts[*index].volumes_from.iter().any(is_pending)) else {
            return Err(format!("the volumes_from of {} lead in a circle; remove one of them", hosts[first].name));
        };
        let index = pending.remove(position);
        for mount in inherited(&hosts[index], hosts)? {
            add(&mut hosts[index], mount);
        }
        let is_lender = hosts.iter().flat_map(|host| &host.volumes_from).any(|from| from.host == hosts[index].name);
        if let Some(image) = &images[index] {
            add_of_image(&mut hosts[index], image, is_lender);
        }
        if is_lender {
            name_volumes(&mut hosts[index]);
        }
    }
    Ok(())
}

fn add(host: &mut Declared, mount: DeclaredMount) {
    if host.mounts.iter().all(|other| Path::new(&other.target) != Path::new(&mount.target)) {
        host.mounts.push(mount);
    }
}

/// Those of the last lender come first, since they win.
fn inherited(host: &Declared, hosts: &[Declared]) -> Result<Vec<DeclaredMount>, String> {
    let mut mounts = Vec::new();
    for VolumesFrom { host: name, read_only } in host.volumes_from.iter().rev() {
        let unknown = || format!("{} has volumes_from {name:?}, which does not run; correct that name", host.name);
        let lender = hosts.iter().find(|other| other.name == *name).ok_or_else(unknown)?;
        for mount in lender.mounts.iter().filter(|mount| !mount.tmpfs && mount.text.is_none()) {
            mounts.push(DeclaredMount {
                read_only: mount.read_only || *read_only,
                origin: Origin::OtherHost,
                ..mount.clone()
            });
        }
    }
    Ok(mounts)
}

/// A host's own files outlive a restart anyway. So a folder needs a mount only if it is shared, or would otherwise be
/// hidden or read-only.
fn add_of_image(host: &mut Declared, image: &Image, is_lender: bool) {
    let resolve = |path: &str| String::from_utf8(image.resolve(path.as_bytes())?).ok();
    for target in image.config.volumes.iter().filter_map(|path| resolve(path)) {
        let taken = Vec::from_iter(host.mounts.iter().filter_map(|mount| resolve(&mount.target)));
        let is_hidden = taken.iter().any(|above| Path::new(&target).starts_with(above));
        let is_free = !taken.contains(&target) && !is_of_kernel(target.as_bytes());
        if is_free && (is_hidden || is_lender || host.read_only) {
            host.mounts.push(DeclaredMount { target, origin: Origin::Image, ..DeclaredMount::default() });
        }
    }
}

/// Lets other hosts refer to its volumes without names.
fn name_volumes(host: &mut Declared) {
    for mount in host.mounts.iter_mut().filter(|mount| mount.kinds() == 0) {
        mount.volume = Some(format!("{}:{}", host.name, mount.target));
    }
}
