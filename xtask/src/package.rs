//! The release check: packages every crate, installs Rumormill outside the checkout in both ways, and uses it.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::command::{Runner, cargo, root};

/// The parts of the check, in order.
pub const PARTS: [&str; 2] = ["git", "registry"];

/// Runs one part in a temporary directory, which is kept if the part fails.
pub fn check(part: &str) -> Result<()> {
    let scratch = std::env::temp_dir().join(format!("rumormill-{part}-{}", std::process::id()));
    fs::create_dir(&scratch).with_context(|| format!("cannot create {}", scratch.display()))?;
    let runner = &mut Runner::default();
    let result = if part == "git" { from_git(runner, &scratch) } else { from_registry(runner, &scratch) };
    result.with_context(|| format!("the installation from {part} failed; its files are in {}", scratch.display()))?;
    println!("The installation from {part} works.");
    Ok(fs::remove_dir_all(&scratch)?)
}

/// Installs the last commit as the README says.
fn from_git(runner: &mut Runner, scratch: &Path) -> Result<()> {
    let url = format!("file://{}", root().display());
    runner.run(cargo_in(scratch).args(["install", "--locked", "--root=.", "--git", &url, "rumormill"]))?;
    println!("The release build took {} CPU seconds.", runner.cpu.as_secs());
    try_binary(runner, scratch, &format!("git = \"{url}\", rev = "))
}

/// Packages and verifies every crate, and installs them from a directory that stands in for the registry.
fn from_registry(runner: &mut Runner, scratch: &Path) -> Result<()> {
    // A new target directory each time: cargo caches packages by its path and their version, and would verify old code.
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

    // Unoptimized, because the other part has tried the release build.
    runner.run(cargo_in(scratch).args([
        "install",
        "--config=.cargo/config.toml",
        "--debug",
        "--root=.",
        "rumormill",
    ]))?;
    try_binary(runner, scratch, &format!("rumormill = {{ version = \"{}\"", env!("CARGO_PKG_VERSION")))
}

/// Cargo in a directory outside the checkout.
fn cargo_in(directory: &Path) -> Command {
    let mut cargo = cargo();
    cargo.current_dir(directory).env_remove("CARGO_TARGET_DIR").env("CARGO_PROFILE_DEV_DEBUG", "false");
    cargo
}

/// Follows the README with the binary in `scratch/bin`. The new crate's manifest must contain `dependency`.
fn try_binary(runner: &mut Runner, scratch: &Path, dependency: &str) -> Result<()> {
    let binary = scratch.join("bin/rumormill");
    open_lab(&binary, scratch)?;
    for arguments in [&["run", "flood"][..], &["run", "flood", "--as", "processes"], &["new", "gossip"]] {
        runner.run(Command::new(&binary).args(arguments).current_dir(scratch))?;
    }
    let gossip = scratch.join("gossip");
    let manifest = fs::read_to_string(gossip.join("Cargo.toml"))?;
    ensure!(manifest.contains(dependency), "the new crate's manifest lacks `{dependency}`:\n{manifest}");
    let mut simulated = false;
    let passed = runner.read(cargo_in(&gossip).args(["test", "--", "--nocapture"]), |line| {
        simulated |= line.contains("100 seeds passed");
    })?;
    ensure!(passed && simulated, "the new crate's tests did not pass");
    runner.run(Command::new(&binary).args(["run", "gossip"]).current_dir(&gossip))?;
    runner.run(Command::new(&binary).args(["new", "snake", "--python"]).current_dir(scratch))?;
    runner.run(Command::new(&binary).args(["run", "snake"]).current_dir(scratch.join("snake")))
}

/// Starts the lab on a free port and fetches its page.
fn open_lab(binary: &Path, directory: &Path) -> Result<()> {
    let mut lab = Command::new(binary);
    lab.args(["--no-open", "--listen", "127.0.0.1:0"]).current_dir(directory).stdout(Stdio::piped());
    let mut lab = lab.spawn().with_context(|| format!("cannot start {}", binary.display()))?;
    let mut output = BufReader::new(lab.stdout.take().context("the output is not piped")?);
    let page = fetch_page(&mut output);
    lab.kill()?;
    lab.wait()?;
    let page = page?;
    ensure!(page.contains("200 OK") && page.contains("<script"), "the lab answered:\n{page}");
    println!("The lab of {} serves its page.", binary.display());
    Ok(())
}

/// Requests the URL in the first line of a lab's output.
fn fetch_page(output: &mut impl BufRead) -> Result<String> {
    let mut line = String::new();
    output.read_line(&mut line)?;
    let url = line.trim().split_once("http://").and_then(|(_, url)| url.split_once('/'));
    let (host, path) = url.with_context(|| format!("the lab printed no URL, but {line:?}"))?;
    let mut connection = TcpStream::connect(host)?;
    write!(connection, "GET /{path} HTTP/1.0\r\nHost: {host}\r\n\r\n")?;
    let mut page = String::new();
    connection.read_to_string(&mut page)?;
    Ok(page)
}
