//! The images and mounts of an experiment's hosts, and what stands for them in a copy of its files.
//!
//! Another host has neither the submitter's Docker nor its paths. A bundle therefore carries a table in the program's
//! folder, from which [`localized`] takes the digest of each image and the copy of each mount.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rumormill_experiment::{Experiment, Program, ProgramKind};
use rumormill_images::Cache;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The table's name in the copy of a program's folder.
pub(super) const TABLE: &str = ".rumormill-containers.json";

/// The images and mounts of an experiment's hosts. This is the table that a bundle carries.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Containers {
    /// The digest of each image, by its [label](NamedImage::label).
    pub images: BTreeMap<String, String>,
    /// For each mount's source as it is written, its path: absolute, or relative to the program's folder.
    pub mounts: BTreeMap<String, PathBuf>,
}

/// A host's image, as the experiment names it.
struct NamedImage<'a> {
    reference: &'a str,
    /// Where it is looked up, from the program's folder.
    folder: &'a str,
}

impl<'a> NamedImage<'a> {
    fn of(host: &'a Value) -> Option<Self> {
        Some(Self { reference: host["image"].as_str()?, folder: host["image_folder"].as_str().unwrap_or_default() })
    }

    /// Returns the image's name in the table. That includes the folder, since two Compose files can mean different
    /// images by one name.
    fn label(&self) -> String {
        match self.folder {
            "" | "." => self.reference.into(),
            folder => format!("{} of {folder}", self.reference),
        }
    }

    fn digest(&self, program: &Program) -> io::Result<String> {
        let cache = Cache::of_user().map_err(io::Error::other)?;
        let image =
            cache.open(self.reference, &program.folder.join(self.folder), &mut |_| {}).map_err(io::Error::other)?;
        Ok(image.digest.clone())
    }
}

/// The archives and layouts in which a program's images are looked up.
pub(super) fn archives_of(program: &Program) -> Vec<PathBuf> {
    let images = items(program.arguments.get("hosts")).filter_map(NamedImage::of);
    images.flat_map(|image| Cache::archives(image.reference, &program.folder.join(image.folder))).collect()
}

fn items(list: Option<&Value>) -> impl Iterator<Item = &Value> {
    list.and_then(Value::as_array).into_iter().flatten()
}

fn items_mut(list: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    list.and_then(Value::as_array_mut).into_iter().flatten()
}

/// Whether anything can read the program's folder. A host with an image sees only the `files` that it asks for.
pub(super) fn needs_folder(program: &Program) -> bool {
    program.kind != ProgramKind::Servers
        || program.arguments.get("workload").is_some_and(Value::is_string)
        || items(program.arguments.get("hosts")).any(|host| !host["image"].is_string() || has_files(host))
}

fn has_files(host: &Value) -> bool {
    host["files"].as_object().is_some_and(|files| !files.is_empty())
}

impl Containers {
    /// Looks up the images, unless the experiment is a copy whose table has their digests.
    pub fn of(experiment: &Experiment) -> io::Result<Self> {
        let Some(program) = experiment.program() else { return Ok(Self::default()) };
        if let Some(table) = Self::table_in(&program.folder) {
            return Ok(table);
        }
        let mut containers = Self::default();
        for host in items(program.arguments.get("hosts")) {
            if let Some(image) = NamedImage::of(host)
                && let Entry::Vacant(unknown) = containers.images.entry(image.label())
            {
                unknown.insert(image.digest(&program)?);
            }
            for mount in items(host.get("mounts")) {
                if let Some(source) = mount["source"].as_str()
                    && !source.is_empty()
                {
                    containers.mounts.insert(source.into(), source.into());
                }
            }
        }
        Ok(containers)
    }

    fn table_in(folder: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(folder.join(TABLE)).ok()?).ok()
    }

    pub fn is_empty(&self) -> bool {
        self.images.is_empty() && self.mounts.is_empty()
    }
}

/// Points a program from an unpacked bundle at the images and mounts that came with it. Any other stays as it is.
/// The registry must call this on each program that it loads.
pub(crate) fn localized(mut program: Program) -> Program {
    let Some(table) = Containers::table_in(&program.folder) else { return program };
    for host in items_mut(program.arguments.get_mut("hosts")) {
        if let Some(digest) = NamedImage::of(host).and_then(|image| table.images.get(&image.label())) {
            host["image"] = digest.as_str().into();
        }
        for mount in items_mut(host.get_mut("mounts")) {
            if let Some(copy) = mount["source"].as_str().and_then(|source| table.mounts.get(source)) {
                mount["source"] = copy.to_string_lossy().into();
            }
        }
    }
    program
}
