//! The dependency rules of ARCHITECTURE.md.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::code::{files, root};

/// The workbench's crates, and which of the others each may depend on.
const WORKBENCH: [(&str, &[&str]); 23] = [
    ("core", &[]),
    ("check", &["core"]),
    ("sim", &["core", "check"]),
    ("explain", &["core", "check", "sim"]),
    ("exhaustive", &["core", "check", "sim"]),
    ("search", &["core", "check", "sim", "explain", "exhaustive"]),
    ("assert", &[]),
    ("kernel", &["core"]),
    ("tokio", &["assert", "core", "check", "sim", "search", "kernel", "supervisor"]),
    ("fs", &[]),
    ("table", &[]),
    ("images", &["fs"]),
    ("compose", &["core", "table"]),
    ("trace", &["core", "check", "fs"]),
    ("net", &["core", "fs"]),
    ("service", &["core", "fs", "net"]),
    ("experiment", &["core", "compose", "table", "trace"]),
    ("supervisor", &["core", "check", "sim", "kernel", "fs", "images"]),
    ("programs", &["core", "check", "sim", "search", "kernel", "fs", "supervisor"]),
    ("requests", &["core", "sim", "kernel", "supervisor", "table"]),
    (
        "run",
        &[
            "core",
            "check",
            "sim",
            "explain",
            "search",
            "fs",
            "trace",
            "net",
            "experiment",
            "images",
            "supervisor",
            "programs",
            "requests",
        ],
    ),
    ("lab-server", &["core", "check", "sim", "search", "fs", "trace", "net", "experiment", "programs", "run"]),
    (
        "cli",
        &[
            "core",
            "check",
            "sim",
            "search",
            "fs",
            "trace",
            "net",
            "experiment",
            "images",
            "supervisor",
            "programs",
            "run",
            "lab-server",
        ],
    ),
];

const SDK: [&str; 6] = ["core", "check", "sim", "explain", "exhaustive", "search"];

/// The only dependency between systems: the store orders its forced updates with Raft.
const EMBEDDED: (&str, &str) = ("systems/store/protocol", "systems/raft/protocol");

/// Libraries with I/O or unseeded randomness.
const RUNTIMES: [&str; 6] = ["tokio", "mio", "quinn", "rand", "getrandom", "tracing"];

/// Whether the crate in folder `from` may have a non-dev dependency on the crate in folder `to`.
fn is_allowed(from: &str, to: &str) -> bool {
    match (&from.split('/').collect::<Vec<_>>()[..], &to.split('/').collect::<Vec<_>>()[..]) {
        (["crates", "rumormill"], _) => true,
        (["crates", from], ["crates", to]) => WORKBENCH.iter().any(|(name, below)| name == from && below.contains(to)),
        (["crates", _], _) => false,
        (["systems", _, "protocol"], ["crates", to]) => SDK.contains(to),
        (["systems", _, "protocol"], _) => (from, to) == EMBEDDED,
        (["systems", ..], ["crates", to]) => *to != "rumormill",
        (["systems", from, _], ["systems", to, _]) => from == to,
        (["systems", ..], _) => false,
        _ => true,
    }
}

fn cargo(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO")).args(arguments).arg("--offline").current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The workspace's packages, each with its folder relative to the checkout.
pub fn packages() -> Vec<(String, Value)> {
    let metadata: Value = serde_json::from_str(&cargo(&["metadata", "--format-version=1", "--no-deps"])).unwrap();
    let folder = |package: &Value| relative(&package["manifest_path"]).replace("/Cargo.toml", "");
    metadata["packages"].as_array().unwrap().iter().map(|package| (folder(package), package.clone())).collect()
}

fn relative(path: &Value) -> String {
    Path::new(path.as_str().unwrap()).strip_prefix(root()).unwrap().to_str().unwrap().into()
}

/// Returns a package and its transitive normal and build dependencies, as `name version`.
pub fn compiled(package: &str, more: &[&str]) -> BTreeSet<String> {
    let tree = cargo(&[&["tree", "--package", package, "--edges=normal,build", "--prefix=none"], more].concat());
    tree.lines().map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn crates_depend_only_on_the_layers_below_them() {
    let mut edges = Vec::new();
    for (from, package) in packages() {
        let dependencies = package["dependencies"].as_array().unwrap().iter();
        let ours = dependencies.filter(|dependency| dependency["path"].is_string() && dependency["kind"] != "dev");
        edges.extend(ours.map(|dependency| (from.clone(), relative(&dependency["path"]))));
    }
    assert!(edges.contains(&(EMBEDDED.0.into(), EMBEDDED.1.into())), "{edges:?}");
    edges.retain(|(from, to)| !is_allowed(from, to));
    assert_eq!(edges, [], "these dependencies break the rules in ARCHITECTURE.md");
}

#[test]
fn every_kind_of_forbidden_dependency_is_detected() {
    for (from, to) in [
        ("crates/sim", "crates/net"),
        ("crates/supervisor", "crates/programs"),
        ("crates/supervisor", "crates/search"),
        ("crates/unlisted", "crates/core"),
        ("crates/lab-server", "systems/store/protocol"),
        ("systems/raft/protocol", "crates/net"),
        ("systems/dht/protocol", "systems/store/protocol"),
        ("systems/dht/service", "systems/store/service"),
        ("systems/dht/service", "crates/rumormill"),
    ] {
        assert!(!is_allowed(from, to), "{from} -> {to}");
    }
}

#[test]
fn the_sdk_and_the_protocols_link_no_runtime() {
    let is_pure = |folder: &str| folder.ends_with("/protocol") || SDK.contains(&folder.trim_start_matches("crates/"));
    let pure: Vec<_> = packages().into_iter().filter(|(folder, _)| is_pure(folder)).collect();
    assert!(pure.len() > SDK.len());
    for (folder, package) in pure {
        for library in compiled(package["name"].as_str().unwrap(), &[]) {
            assert!(!RUNTIMES.contains(&library.split(' ').next().unwrap()), "{folder} links {library}");
        }
    }
}

#[test]
fn sdk_depends_on_fewer_than_60_crates() {
    let sdk = compiled("rumormill", &["--no-default-features"]);
    assert!(sdk.len() < 60 && sdk.iter().any(|name| name.starts_with("rumormill-sim ")), "{sdk:#?}");
}

#[test]
fn the_tokio_crate_adds_at_most_33_crates_to_the_sdk_and_is_not_in_the_binary() {
    let (tokio, sdk) = (compiled("rumormill-tokio", &[]), compiled("rumormill-search", &[]));
    let added: Vec<_> = tokio.difference(&sdk).collect();
    assert!((3..=33).contains(&added.len()), "{added:#?}");
    assert!(!compiled("rumormill", &["--all-features"]).iter().any(|name| name.starts_with("rumormill-tokio ")));
}

#[test]
fn lab_feature_excludes_system_crates() {
    let lab = compiled("rumormill", &["--no-default-features", "--features=lab"]);
    let links = |package: &Value| lab.iter().any(|name| name.split(' ').next() == package["name"].as_str());
    let linked: Vec<String> = packages().into_iter().filter(|(_, it)| links(it)).map(|(folder, _)| folder).collect();
    assert!(
        linked.contains(&"crates/lab-server".into()) && linked.iter().all(|it| it.starts_with("crates/")),
        "{linked:?}"
    );
}

#[test]
fn workbench_feature_includes_experiments_but_no_servers() {
    let workbench = compiled("rumormill", &["--no-default-features", "--features=workbench"]);
    let links = |name: &str| workbench.iter().any(|linked| linked.split(' ').next() == Some(name));
    for (folder, package) in packages() {
        if folder.starts_with("systems/") && !folder.ends_with("/protocol") {
            assert_eq!(links(package["name"].as_str().unwrap()), !files(&folder, &[".star"]).is_empty(), "{folder}");
        }
    }
    assert!(links("rumormill-store-experiments") && !links("rumormill-service"));
}
