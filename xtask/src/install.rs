//! Installs the test dependencies that are missing. The quick tier gets only nextest and Python packages, in `target`.

mod debian;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::command::{Runner, cargo, find, npm, root, target};
use crate::python::PIP_INSTALL;
use crate::tiers::Tier;

/// The miros modules, which tests use as a reference statechart implementation, and the packages that provide them.
/// pika is pinned because miros-rabbitmq does not work with later versions.
const MIROS: [(&str, &[&str]); 2] =
    [("miros", &["miros==4.2.1"]), ("miros_rabbitmq", &["miros-rabbitmq==0.2.0", "pika==0.13.1"])];

/// Antithesis's Python SDK, whose assertions the Rust tests read. It is installed beside the clients of the servers.
const ANTITHESIS: &str = "antithesis==0.4.0";

/// The servers of `--full` that Debian lacks.
const CONDA_SERVERS: [&str; 2] = ["mongodb", "valkey-server"];

/// The kinds of tests that will run.
#[derive(Clone, Copy)]
pub struct Needs {
    /// The last tier among them.
    pub tier: Tier,
    /// The Rust tests.
    pub rust: bool,
    /// Any check that uses the web UI's npm packages.
    pub node: bool,
    /// The checks and tests of the Python package.
    pub python: bool,
    /// The browser tests.
    pub browser: bool,
}

/// Installs what these tests need. One failed installation does not prevent the others.
pub fn all(runner: &mut Runner, needs: Needs) -> Result<()> {
    let mut results = vec![debian::install(runner, &debian::missing(needs))];
    if needs.rust {
        results.push(cargo_tool(runner, "cargo-nextest"));
    }
    if needs.rust && needs.tier >= Tier::Ci {
        results.push(clients(runner));
        results.push(miros(runner));
    }
    if needs.rust && needs.tier == Tier::Full {
        results.push(more_servers(runner));
        results.push(newer_etcd(runner));
        results.push(docker_compose(runner));
    }
    if needs.python {
        results.push(crate::python::install(runner, needs.tier));
    }
    if needs.node {
        results.push(node_packages(runner));
    }
    if needs.browser {
        results.push(runner.run(npm().args(["run", "--silent", "e2e:install"])));
    }
    let errors: Vec<_> = results.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")).collect();
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

/// The path of a cargo tool: on `PATH`, or else where [`cargo_tool`] installs it.
pub fn tool_path(name: &str) -> PathBuf {
    find(name).unwrap_or_else(|| tool_prefix(name).join("bin").join(name))
}

fn tool_prefix(name: &str) -> PathBuf {
    target().join("tools").join(name)
}

/// Installs a cargo tool if it is missing: prebuilt from conda-forge if micromamba exists, or else from source.
pub fn cargo_tool(runner: &mut Runner, name: &str) -> Result<()> {
    if tool_path(name).is_file() {
        return Ok(());
    }
    let prefix = tool_prefix(name);
    runner.print(&format!("Installing {name} into {}", prefix.display()));
    if conda(runner, &prefix, &[name])? {
        return Ok(());
    }
    let mut install = cargo();
    // Optimizing a tool would take far longer than it ever runs.
    install.args(["install", "--locked", "--debug", name, "--root"]).arg(&prefix);
    // Avoid the workspace's target directory, which the concurrent test build has locked.
    runner.run(install.env("CARGO_PROFILE_DEV_DEBUG", "false").env_remove("CARGO_TARGET_DIR"))
}

/// Installs packages of conda-forge, and returns whether that has worked. It needs micromamba.
fn conda(runner: &mut Runner, prefix: &Path, packages: &[&str]) -> Result<bool> {
    let Some(micromamba) = find("micromamba") else { return Ok(false) };
    let mut create = Command::new(micromamba);
    create.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]).args(packages);
    // It would keep its downloads and its list of environments in the user's home.
    let home = tool_prefix("micromamba");
    fs::create_dir_all(&home).with_context(|| format!("cannot create {}", home.display()))?;
    create.env("HOME", &home).env("MAMBA_ROOT_PREFIX", home.join("root"));
    runner.read(create.arg("--prefix").arg(prefix), |_| {})
}

/// Installs the servers that Debian lacks, and the clients of all.
fn more_servers(runner: &mut Runner) -> Result<()> {
    let requirements = root().join("tests/servers/clients/requirements-full.txt");
    let python = virtual_environment(runner, "clients")?;
    runner.run(Command::new(python).args(PIP_INSTALL).arg("--requirement").arg(requirements))?;
    let prefix = tool_prefix("servers");
    let is_installed = prefix.join("bin").exists() || conda(runner, &prefix, &CONDA_SERVERS)?;
    ensure!(is_installed, "cannot install {}; that needs micromamba on PATH", CONDA_SERVERS.join(" and "));
    Ok(())
}

/// Installs the program with which our reading of Compose files is compared. It needs no Docker engine for that.
fn docker_compose(runner: &mut Runner) -> Result<()> {
    const NAME: &str = "docker-compose";
    let prefix = tool_prefix(NAME);
    let is_installed = prefix.join("bin").exists() || conda(runner, &prefix, &[NAME])?;
    ensure!(is_installed, "cannot install {NAME}; that needs micromamba on PATH");
    Ok(())
}

/// Installs `etcd-3.5` for the rolling upgrade, from the catalogue of published bugs.
fn newer_etcd(runner: &mut Runner) -> Result<()> {
    let mut link = Command::new("python3");
    link.args(["-B", "benches/server-bugs/link.py", "etcd-3.5.16", "etcd"]);
    runner.run(link.arg(tool_prefix("etcd").join("etcd-3.5")))
}

/// Creates a virtual environment in the target directory if it is missing, and returns its interpreter.
pub fn virtual_environment(runner: &mut Runner, name: &str) -> Result<PathBuf> {
    let python = target().join(name).join("bin/python");
    if !python_runs(&python, "import pip") {
        let created = runner.run(Command::new("python3").args(["-m", "venv", "--clear"]).arg(target().join(name)));
        created.context("the tests need Python 3.11 or later with its module venv (on Debian, python3-venv)")?;
    }
    Ok(python)
}

fn miros(runner: &mut Runner) -> Result<()> {
    let python = virtual_environment(runner, "miros")?;
    for (module, packages) in MIROS {
        if !python_runs(&python, &format!("import {module}")) {
            runner.run(Command::new(&python).args(PIP_INSTALL).args(packages))?;
        }
    }
    Ok(())
}

/// Installs the Python and Node.js clients of Redis and PostgreSQL.
fn clients(runner: &mut Runner) -> Result<()> {
    let source = root().join("tests/servers/clients");
    let folder = target().join("clients");
    let mut pip = Command::new(virtual_environment(runner, "clients")?);
    runner.run(pip.args(PIP_INSTALL).arg("--requirement").arg(source.join("requirements.txt")).arg(ANTITHESIS))?;
    for name in ["package.json", "package-lock.json"] {
        fs::copy(source.join(name), folder.join(name)).with_context(|| format!("cannot copy {name}"))?;
    }
    runner.run(npm().args(["ci", "--silent", "--no-audit", "--no-fund"]).current_dir(folder))
}

fn python_runs(python: impl AsRef<Path>, code: &str) -> bool {
    let status = Command::new(python.as_ref()).args(["-c", code]).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

fn node_packages(runner: &mut Runner) -> Result<()> {
    let lock = fs::read(root().join("ui/package-lock.json")).context("cannot read ui/package-lock.json")?;
    // The marker file is a copy of package-lock.json, written only after a successful installation.
    let marker = root().join("ui/node_modules/.rumormill-lock");
    if fs::read(&marker).is_ok_and(|installed| installed == lock) {
        return Ok(());
    }
    runner.run(npm().args(["ci", "--no-audit", "--no-fund"]))?;
    fs::write(&marker, lock).with_context(|| format!("cannot write {}", marker.display()))
}
