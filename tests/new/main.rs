//! `rumormill new NAME`: what it writes compiles, passes its own test, and runs in the lab.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

#[path = "../support/mod.rs"]
mod support;

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use support::{folder, root, run};

/// Cargo, in this folder.
fn cargo(folder: &Path) -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    // What cargo told this test about itself is not for others.
    for (name, _) in std::env::vars_os() {
        let name_text = name.to_string_lossy();
        if name_text.starts_with("CARGO_PKG_")
            || name_text.starts_with("CARGO_BIN_")
            || name_text == "CARGO_MANIFEST_DIR"
        {
            cargo.env_remove(&name);
        }
    }
    cargo.current_dir(folder).env("CARGO_TARGET_DIR", built().parent().unwrap()).env("CARGO_NET_OFFLINE", "true");
    cargo
}

/// Where cargo put the binary under test: target/PROFILE.
fn built() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_rumormill")).parent().unwrap()
}

/// The profile of the libraries: one that is optimized, and if possible built already.
fn profile() -> &'static str {
    if built().ends_with("suite") { "suite" } else { "release" }
}

/// The libraries that the new crate asks for, as they were built for the binary under test.
///
/// Cargo would build all of ours again for a crate that lies elsewhere, which takes longer than all other tests. So cargo only
/// says which versions the new crate gets, and the compiler is called as cargo would.
fn libraries() -> Vec<String> {
    let build = ["build", "--profile", profile(), "--package=rumormill", "--lib", "--message-format=json"];
    let mut libraries = Vec::new();
    for line in succeed(cargo(root()).args(build)).lines() {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        let name = line["target"]["name"].as_str().unwrap_or_default();
        // What programs that run while building need is built otherwise.
        if name == "rumormill" || (name == "serde" && line["profile"]["opt_level"] == "3") {
            let files = line["filenames"].as_array().unwrap().iter().filter_map(|file| file.as_str());
            libraries.extend(files.filter(|file| file.ends_with(".rlib")).map(|file| format!("{name}={file}")));
        }
    }
    assert_eq!(libraries.len(), 2, "{libraries:?}");
    libraries
}

/// Compiles the new crate, as a program or as its tests.
fn compile(folder: &Path, libraries: &[String], output: &Path, more: &[&str]) {
    let mut rustc = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    rustc.current_dir(folder).args(["--edition=2024", "--crate-name=hearsay", "src/main.rs", "-o"]);
    rustc.arg(output).arg("-L").arg(built().with_file_name(profile()).join("deps")).args(more);
    libraries.iter().for_each(|library| _ = rustc.arg("--extern").arg(library));
    succeed(&mut rustc);
}

fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}\n{out}\n{err}");
    out.into_owned()
}

#[test]
fn a_new_crate_compiles_passes_its_test_and_runs() {
    let folder = folder();
    let checkout = root().to_str().unwrap();
    run(folder.path(), ["new", "hearsay", "--path", checkout]).expect(0);
    let hearsay = folder.path().join("hearsay");
    // The versions that are here, so that nothing is fetched.
    fs::copy(root().join("Cargo.lock"), hearsay.join("Cargo.lock")).unwrap();

    let found = succeed(cargo(&hearsay).arg("tree"));
    assert!(found.contains("rumormill v"), "{found}");
    let (libraries, tests, binary) = (libraries(), folder.path().join("tests"), folder.path().join("bin-hearsay"));
    compile(&hearsay, &libraries, &tests, &["--test"]);
    let out = succeed(Command::new(&tests).current_dir(&hearsay));
    assert!(out.contains("test result: ok. ") && !out.contains(" 0 passed"), "{out}");
    compile(&hearsay, &libraries, &binary, &[]);

    for mode in ["sim", "processes"] {
        let arguments = ["run", "hearsay", "--seed", "7", "--as", mode, "--no-record", "--json"];
        let report: serde_json::Value =
            serde_json::from_str(&succeed(Command::new(&binary).current_dir(&hearsay).args(arguments))).unwrap();
        assert_eq!(report["outcome"], "completed", "{report:#}");
        assert_eq!(report["targets"], json!({"heard": {"met": 20, "peers": 20}}));
    }
    let list = succeed(Command::new(&binary).current_dir(&hearsay).arg("list"));
    assert!(list.contains("hearsay"), "{list}");
}

#[test]
fn nothing_is_written_over() {
    let folder = folder();
    fs::create_dir(folder.path().join("mine")).unwrap();
    run(folder.path(), ["new", "mine"]).expect(2).complains(&["mine", "exists"]);
    run(folder.path(), ["new", "My Crate"]).expect(2).complains(&["My Crate"]);
    run(folder.path(), ["new", "other", "--path", "/nowhere"]).expect(2).complains(&["/nowhere"]);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}
