//! Every published crate is self-contained. `cargo xtask package` also packages and installs them.

use std::path::Path;

use serde_json::Value;

use crate::code::{files, root, text};
use crate::dependencies::packages;

fn published() -> Vec<String> {
    let folders: Vec<_> = packages().into_iter().filter(|(_, it)| it["publish"].is_null()).map(|(it, _)| it).collect();
    assert!(folders.contains(&"crates/rumormill".into()), "{folders:?}");
    folders
}

#[test]
fn every_package_has_both_licences() {
    for folder in published() {
        for licence in ["LICENSE-APACHE", "LICENSE-MIT"] {
            assert_eq!(text(&Path::new(&folder).join(licence)), text(Path::new(licence)), "{folder}");
        }
    }
}

#[test]
fn published_packages_have_registry_metadata() {
    for (folder, package) in packages().into_iter().filter(|(_, it)| it["publish"].is_null()) {
        for field in ["description", "license", "readme", "rust_version", "keywords", "categories"] {
            assert!(package[field].is_string() || package[field][0].is_string(), "{folder} has no {field}");
        }
    }
}

/// Returns the names of the packages that depend on a missing one, or on each other in a cycle.
fn unpublishable(mut waiting: Vec<Value>) -> Vec<Value> {
    // Cargo removes a dev-dependency without a version from the package.
    let is_needed = |it: &&Value| it["path"].is_string() && !(it["kind"] == "dev" && it["req"] == "*");
    let is_ready = |package: &Value, registry: &[Value]| {
        package["dependencies"].as_array().unwrap().iter().filter(is_needed).all(|it| registry.contains(&it["name"]))
    };
    let mut registry = Vec::new();
    while let Some(next) = waiting.iter().position(|package| is_ready(package, &registry)) {
        registry.push(waiting.remove(next)["name"].take());
    }
    waiting.iter().map(|package| package["name"].clone()).collect()
}

#[test]
fn every_package_can_be_published_after_its_dependencies() {
    let mut published: Vec<_> = packages().into_iter().map(|(_, it)| it).filter(|it| it["publish"].is_null()).collect();
    assert_eq!(unpublishable(published.clone()), [""; 0]);

    published.retain(|package| package["name"] != "rumormill-flood-protocol");
    assert!(unpublishable(published).contains(&"rumormill-run".into()), "its tests need that package");
}

#[test]
fn no_package_embeds_a_file_from_outside_its_folder() {
    let mut embedded = 0;
    for folder in published() {
        for file in files(&format!("{folder}/src"), &[".rs"]).iter().filter(|it| !it.iter().any(|it| it == "template"))
        {
            let code = text(file);
            let embeds = ["include_str!(\"", "include_bytes!(\""].iter().flat_map(|call| code.split(call).skip(1));
            for path in embeds.filter_map(|rest| rest.split('"').next()) {
                // Resolve only the parent: the file may be a symlink, which Cargo replaces with its target.
                let parent = root().join(file).with_file_name(path).parent().unwrap().canonicalize().unwrap();
                assert!(parent.starts_with(root().join(&folder).canonicalize().unwrap()), "{file:?} embeds {path}");
                embedded += 1;
            }
        }
    }
    assert!(embedded > 15, "the experiments alone are 15 embedded files");
}
