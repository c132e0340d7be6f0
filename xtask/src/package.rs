//! The release check: packages every crate, installs Rumormill outside the checkout by each method, and smoke-tests it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::command::{Runner, cargo, root, target};
use crate::{dist, smoke};

/// The installation methods that the release check tests, in order.
pub const PARTS: [&str; 2] = ["git", "registry"];

/// Runs one of [`PARTS`].
pub fn check(part: &str) -> Result<()> {
    let install = if part == "git" { from_git } else { from_registry };
    smoke::in_scratch(part, |scratch| install(&mut Runner::default(), scratch))
}

/// Installs from this clone as the README describes, and builds the wheel and the archive. This does not
/// detect a dependency on uncommitted files; `from_registry` does.
fn from_git(runner: &mut Runner, scratch: &Path) -> Result<()> {
    let mut install = cargo();
    install.args(["install", "--locked", "--path", "crates/rumormill", "--target-dir"]).arg(target());
    runner.run(install.arg("--root").arg(scratch))?;
    println!("The installation took {} CPU seconds.", runner.cpu.as_secs());
    dist::build(runner)?;
    smoke::workbench(runner, scratch, || installed(scratch))?;
    new_crate(runner, scratch, &["local"], "crates/rumormill\"")?;
    let url = format!("file://{}", root().display());
    new_crate(runner, scratch, &["gossip", "--git", &url], &url)?;
    test_crate(runner, &scratch.join("gossip"))?;
    runner.run(installed(scratch).args(["run", "gossip"]).current_dir(scratch.join("gossip")))
}

/// Documents, packages and verifies every crate, and installs them from a directory that stands in for the registry.
fn from_registry(runner: &mut Runner, scratch: &Path) -> Result<()> {
    runner.run(
        cargo().args(["doc", "--workspace", "--no-deps", "--lib", "--locked"]).env("RUSTDOCFLAGS", "-Dwarnings"),
    )?;

    // Use a fresh target directory. Cargo caches packages by path and version, and would otherwise verify stale code.
    let (target, packages) = (scratch.join("target"), scratch.join("target/package"));
    let mut package = cargo();
    package.args(["package", "--workspace", "--locked", "--target-dir"]).arg(target);
    runner.run(package.env("CARGO_PROFILE_DEV_DEBUG", "false").env("CARGO_INCREMENTAL", "0"))?;

    let registry = scratch.join("registry");
    runner.run(cargo().args(["vendor", "--quiet", "--locked", "--respect-source-config"]).arg(&registry))?;
    for entry in fs::read_dir(&packages)? {
        let archive = entry?.path();
        let Some(name) = archive.file_name().and_then(|name| name.to_str()?.strip_suffix(".crate")) else { continue };
        runner.run(Command::new("tar").arg("-xzf").arg(&archive).current_dir(&registry))?;
        fs::write(registry.join(name).join(".cargo-checksum.json"), r#"{"files": {}}"#)?;
    }
    fs::create_dir(scratch.join(".cargo"))?;
    let config = "source.crates-io.replace-with = 'local'\nsource.local.directory = 'registry'\n";
    fs::write(scratch.join(".cargo/config.toml"), config)?;

    // Build without optimization, because `from_git` covers the release build.
    runner.run(cargo_in(scratch).args([
        "install",
        "--config=.cargo/config.toml",
        "--debug",
        "--root=.",
        "rumormill",
    ]))?;
    smoke::workbench(runner, scratch, || installed(scratch))?;
    new_crate(runner, scratch, &["gossip"], concat!("rumormill = { version = \"", env!("CARGO_PKG_VERSION")))?;
    test_crate(runner, &scratch.join("gossip"))
}

/// Returns a `cargo` command that runs in `directory`, outside the checkout.
fn cargo_in(directory: &Path) -> Command {
    let mut cargo = cargo();
    cargo.current_dir(directory).env_remove("CARGO_TARGET_DIR").env("CARGO_PROFILE_DEV_DEBUG", "false");
    cargo
}

/// The binary that was installed into `scratch`.
fn installed(scratch: &Path) -> Command {
    let mut rumormill = Command::new(scratch.join("bin/rumormill"));
    rumormill.current_dir(scratch).env_remove("CARGO_TARGET_DIR");
    rumormill
}

/// Runs `rumormill new` with a name and options. The new crate's manifest must contain `dependency`.
fn new_crate(runner: &mut Runner, scratch: &Path, arguments: &[&str], dependency: &str) -> Result<()> {
    runner.run(installed(scratch).arg("new").args(arguments))?;
    let manifest = fs::read_to_string(scratch.join(arguments[0]).join("Cargo.toml"))?;
    ensure!(manifest.contains(dependency), "the new crate's manifest lacks `{dependency}`:\n{manifest}");
    Ok(())
}

fn test_crate(runner: &mut Runner, folder: &Path) -> Result<()> {
    let mut simulated = false;
    let passed = runner.read(cargo_in(folder).args(["test", "--", "--nocapture"]), |line| {
        simulated |= line.contains("100 seeds and ") && line.contains(" branches passed");
    })?;
    ensure!(passed && simulated, "the new crate's tests did not pass");
    Ok(())
}
