//! A project must give the same hosts as the one flat file that `docker-compose config` makes of it. That file has no
//! variables, anchors, env files, short forms or relative paths.
//!
//! `RUMORMILL_COMPOSE_FILES` can name further Compose files, separated like `PATH`.

use std::path::{Path, PathBuf};
use std::process::Command;

use rumormill_compose::Options;
use serde_json::{Value, json};

use crate::merging::{EXTENDED, Files, INCLUDED, ODD, OVERRIDDEN};
use crate::{ENVIRONMENT, folder_with, variable};

const SHOP: Files = &[("compose.yaml", include_str!("shop.yaml"))];

const VALUES: Files = &[
    (
        "compose.yaml",
        r#"services:
  a:
    image: i
    command: 'a #b "c\d\n" "" ''x\y'' $$(e f)'
    env_file: [a.env, {path: b.env, format: raw}]
    environment: {A: 010, B: 1.10, C: 1000000.0, D: yes, E: True, F: "${EMPTY-d}${EMPTY:-d}${NO-${NO:-$SET}}$$", SET: , NO: }
    healthcheck: {test: a || b, interval: 1m30s, timeout: 1.5s, start_period: 1h, start_interval: 500ms, retries: 2}"#,
    ),
    (
        "a.env",
        "export PLAIN = a#b # comment\nSINGLE='$SET\\n'\nDOUBLE=\"$PLAIN\\t\\$SET\\\"\nmore\"\nCOLON: $SET\nNO=file",
    ),
    ("b.env", "RAW=\"$SET\""),
];

/// `cargo xtask test --full` installs it.
fn docker_compose() -> PathBuf {
    let installed = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("tools/docker-compose/bin/docker-compose");
    if installed.is_file() { installed } else { "docker-compose".into() }
}

/// Reads a file without the services that cannot run here.
fn read(file: &Path, folder: &Path, mut options: Options) -> Result<Vec<Value>, String> {
    let variable = |name: &str| if name == "PWD" { Some(folder.display().to_string()) } else { variable(name) };
    let mut stack = rumormill_compose::read(file, folder, &variable, &options);
    if let Err(error) = &stack
        && let Some((_, names)) = error.advice.split_once("--without ")
    {
        options.without = names.split(',').map(String::from).collect();
        stack = rumormill_compose::read(file, folder, &variable, &options);
    }
    crate::filled(stack.map_err(|error| error.to_string())?.hosts, folder, &variable)
}

/// Leaves out what the flat file cannot keep: notes, orders that mean nothing, and how paths are spelt.
fn hosts_of(file: &Path, folder: &Path, options: Value) -> Result<Vec<Value>, String> {
    let mut hosts = read(file, folder, serde_json::from_value(options).unwrap())?;
    for host in hosts.iter_mut().filter_map(Value::as_object_mut) {
        host.retain(|key, _| key != "notes" && key != "image_folder");
        for mount in host.get_mut("mounts").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(Value::String(source)) = mount.get_mut("source") {
                *source = resolved(&folder.join(&source)).display().to_string();
            }
        }
        for key in ["after", "after_start", "after_exit", "aliases", "mounts"] {
            if let Some(Value::Array(items)) = host.get_mut(key) {
                items.sort_by_key(Value::to_string);
            }
        }
    }
    hosts.sort_by_key(|host| host["name"].to_string());
    Ok(hosts)
}

fn resolved(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |so_far, part| match part {
        std::path::Component::ParentDir => so_far.parent().unwrap().into(),
        _ => so_far.join(part),
    })
}

/// Returns how the two readings differ.
fn differences(file: &Path) -> Vec<String> {
    let folder = &file.parent().unwrap().canonicalize().unwrap();
    let name = file.file_name().unwrap().to_str().unwrap();
    let mut command = Command::new(docker_compose());
    command.current_dir(folder).env_clear().envs(ENVIRONMENT).env("PWD", folder);
    // With -f, it would read no override file.
    if !["compose", "docker-compose"].contains(&file.file_stem().unwrap().to_str().unwrap()) {
        command.args(["-f", name]);
    }
    let output = command.arg("config").output().expect("docker-compose is missing");
    let flat = folder_with(&[("flat.yaml", std::str::from_utf8(&output.stdout).unwrap())]);
    // It keeps the names of the variables that are secrets.
    std::fs::copy(folder.join(".env"), flat.path().join(".env")).ok();
    let theirs = hosts_of(&flat.path().join("flat.yaml"), folder, json!({ "profiles": ["*"] }));
    match (hosts_of(file, folder, json!({})), theirs) {
        (Ok(ours), Ok(theirs)) if ours.len() == theirs.len() => {
            let pairs = ours.iter().zip(&theirs).filter(|(ours, theirs)| ours != theirs);
            pairs.map(|(ours, theirs)| format!("{}:\n  ours:   {ours}\n  theirs: {theirs}", file.display())).collect()
        }
        (ours, theirs) => {
            let errors = String::from_utf8_lossy(&output.stderr);
            vec![format!("{}:\n  ours:   {ours:?}\n  theirs: {theirs:?} {errors}", file.display())]
        }
    }
}

#[test]
fn docker_compose_reads_the_same() {
    let folders = [SHOP, VALUES, OVERRIDDEN, EXTENDED, INCLUDED, ODD].map(folder_with);
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/compose");
    let further = std::env::var_os("RUMORMILL_COMPOSE_FILES");
    let projects = folders.iter().map(|folder| folder.path().into());
    let projects = projects.chain(["jobs", "shop", "small"].map(|name| examples.join(name)));
    let files = projects.map(|folder: PathBuf| folder.join("compose.yaml"));
    let files = files.chain(further.iter().flat_map(std::env::split_paths));
    let differences = Vec::from_iter(files.flat_map(|file| differences(&file)));
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
