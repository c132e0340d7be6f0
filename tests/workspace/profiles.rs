//! Which packages the profile `suite` optimizes.

use std::collections::BTreeSet;
use std::path::Path;

use crate::code::text;
use crate::dependencies::{compiled, packages};

/// With the protocols, these are where the tests spend their time.
const HOT: [&str; 3] = ["rumormill-net", "rumormill-tokio", "rumormill-trace"];

fn unoptimized() -> BTreeSet<String> {
    let manifest = text(Path::new("Cargo.toml"));
    let (_, overrides) = manifest.split_once("[profile.suite.package]").unwrap();
    overrides.lines().filter_map(|line| line.strip_suffix(".opt-level = 0")).map(String::from).collect()
}

#[test]
fn integration_tests_are_not_optimized() {
    let unoptimized = unoptimized();
    for (folder, package) in packages() {
        let has_tests = package["targets"].as_array().unwrap().iter().any(|target| target["kind"][0] == "test");
        let is_optimized = !unoptimized.contains(package["name"].as_str().unwrap());
        assert!(!(has_tests && is_optimized), "move the integration tests of {folder} to an unoptimized package");
    }
}

#[test]
fn hot_crates_link_only_optimized_ones() {
    let unoptimized = unoptimized();
    let packages = packages();
    let names = packages.iter().map(|(_, package)| package["name"].as_str().unwrap());
    for hot in names.filter(|name| name.ends_with("-protocol")).chain(HOT) {
        for library in compiled(hot, &[]) {
            assert!(!unoptimized.contains(library.split(' ').next().unwrap()), "{hot} links {library}");
        }
    }
}
