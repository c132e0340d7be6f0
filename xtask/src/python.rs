//! The step that lints, type-checks and tests the Python code.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::{PROFILE, Runner, root, target};
use crate::install::virtual_environment;
use crate::tally::Tally;

/// The Python arguments for installing packages with pip.
pub const PIP_INSTALL: [&str; 5] = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];

/// The pinned pytest version, also used to check the wheel.
pub const PYTEST: &str = "pytest==9.2.0";

const TOOLS: [&str; 5] = ["aiohttp==3.14.5", "mypy==2.5.0", "pyipv8==3.2.1", PYTEST, "ruff==0.17.8"];

/// The sources that mypy checks together. ruff checks all sources and the tests.
const SOURCES: [&str; 13] = [
    "python/rumormill",
    "crates/cli/src/new/server/client.py",
    "crates/cli/src/new/server/server.py",
    "benches/programs",
    "benches/real-bugs/python",
    "benches/stateright/abd_model.py",
    "benches/communities/ipv8_peer.py",
    "examples/asyncio",
    "examples/ipv8",
    "examples/python",
    "examples/servers",
    "examples/maelstrom",
    "crates/cli/src/new/python/protocol.py",
];

/// The examples that import `pack.py`. Each has its own `make_images` module.
const COMPOSE_EXAMPLES: [&str; 2] = ["examples/compose/jobs", "examples/compose/small"];

/// Returns the sources of each run of mypy. It refuses two modules of one name, such as the `client` of each workload.
fn source_groups() -> Result<Vec<Vec<PathBuf>>> {
    let workloads = fs::read_dir(root().join("examples/workloads")).context("cannot list examples/workloads")?;
    let mut folders = workloads.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    folders.retain(|folder| folder.is_dir());
    folders.sort();
    folders.push("benches/server-bugs".into());
    let apart = folders.into_iter().map(|folder| vec!["python/rumormill".into(), folder]);
    let compose = COMPOSE_EXAMPLES.map(|folder| vec![PathBuf::from("examples/compose/pack.py"), folder.into()]);
    Ok([SOURCES.map(PathBuf::from).to_vec()].into_iter().chain(apart).chain(compose).collect())
}

/// Installs the Python development tools and pyipv8, then installs our own package as a user would.
pub fn install(runner: &mut Runner) -> Result<()> {
    let python = virtual_environment(runner, "python")?;
    runner.run(Command::new(python).args(PIP_INSTALL).args(TOOLS).arg(root().join("python")))
}

pub fn check(runner: &mut Runner, tally: &mut Tally) -> Result<bool> {
    let tool = |name: &str| {
        let mut command = Command::new(target().join("python/bin").join(name));
        command.env("RUMORMILL", target().join(PROFILE).join("rumormill")).env("PYTHONDONTWRITEBYTECODE", "1");
        command
    };
    let mut is_well_typed = true;
    for sources in source_groups()? {
        let mut mypy = tool("mypy");
        mypy.args(["--strict", "--follow-untyped-imports", "--cache-dir"]).arg(target().join("mypy")).args(sources);
        is_well_typed &= runner.read(&mut mypy, |_| {})?;
    }
    let pytest = ["--verbose", "--tb=short", "-rs", "-p", "no:cacheprovider", "python/tests"];
    let passed = [
        runner.read(tool("ruff").args(["check", "--no-cache"]), |_| {})?,
        runner.read(tool("ruff").args(["format", "--no-cache", "--check"]), |_| {})?,
        is_well_typed,
        runner.read(tool("pytest").args(pytest), |line| tally.read(line))?,
    ];
    Ok(!passed.contains(&false))
}
