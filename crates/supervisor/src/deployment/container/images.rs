//! Finds the images of all hosts, and says at once what is wrong with any of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use rumormill_images::{Image, Missing};

use super::OpenImage;
use crate::deployment::declared::Declared;

/// An image that services of a Compose file lack.
struct Wanted {
    missing: Missing,
    services: Vec<String>,
    is_built: bool,
}

/// Returns the image of each host, if it names one.
pub(super) fn open_all(
    hosts: &mut [Declared],
    folder: &Path,
    open: OpenImage<'_>,
) -> Result<Vec<Option<Arc<Image>>>, String> {
    let mut images = vec![None; hosts.len()];
    let mut errors = Vec::new();
    let mut wanted = BTreeMap::new();
    for (host, image) in hosts.iter_mut().zip(&mut images) {
        let Some(name) = host.image.clone() else { continue };
        match open_one(host, &name, folder, open) {
            Ok(found) => *image = Some(found),
            Err(why) if let Some(missing) = Missing::parse(&why).filter(|_| host.from_compose) => {
                let entry = wanted.entry(name).or_insert(Wanted { missing, services: Vec::new(), is_built: false });
                entry.services.push(host.name.clone());
                entry.is_built |= host.is_built;
            }
            Err(why) => errors.push(format!("{}: {why}", host.name)),
        }
    }
    errors.extend(describe(&wanted));
    if errors.is_empty() { Ok(images) } else { Err(errors.join("\n")) }
}

/// The host keeps the name that was found, under which a saved failure has the digest.
fn open_one(host: &mut Declared, name: &str, folder: &Path, open: OpenImage<'_>) -> Result<Arc<Image>, String> {
    let folder = folder.join(host.image_folder.as_deref().unwrap_or_default());
    let is_missing =
        |result: &Result<Arc<Image>, String>| result.as_ref().is_err_and(|why| Missing::parse(why).is_some());
    let first = open(name, &folder);
    for other in host.other_images.iter().filter(|_| is_missing(&first)) {
        let result = open(other, &folder);
        if !is_missing(&result) {
            host.image = Some(other.clone());
            return result;
        }
    }
    first
}

/// Only a valid name can be missing, so none needs quotes for the shell.
fn describe(wanted: &BTreeMap<String, Wanted>) -> Option<String> {
    let folder = &wanted.values().next()?.missing.folder;
    let mut lines = vec![format!("these images were not found in Docker, in Podman or in {folder}:")];
    lines.extend(wanted.iter().map(|(name, image)| format!("  {name}, for {}", image.services.join(", "))));

    let pulled = wanted.iter().filter(|(_, image)| !image.is_built);
    let mut steps = Vec::from_iter(pulled.map(|(name, _)| format!("docker pull {name}")));
    steps.extend(wanted.values().any(|image| image.is_built).then(|| "docker compose build".into()));
    lines.push(format!("This command provides them:\n  {}", steps.join(" && ")));

    let saves = Vec::from_iter(wanted.values().map(|image| &*image.missing.command)).join(" && ");
    lines.push(format!(
        "If Docker is on another machine, also save them there, and copy the folder:\n  mkdir -p images && {saves}"
    ));

    let seen = BTreeSet::from_iter(wanted.values().flat_map(|image| &image.missing.seen));
    lines.extend((!seen.is_empty()).then(|| "Found instead:".into()));
    lines.extend(seen.into_iter().map(|line| format!("  {line}")));
    Some(lines.join("\n"))
}
