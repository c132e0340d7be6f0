//! The steps that lint, type-check and test the Python code.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::{PROFILE, Runner, root, target};
use crate::install::virtual_environment;
use crate::tally::Tally;
use crate::tiers::{Selection, Tier};

/// The Python arguments for installing packages with pip, which leave nothing in the user's home.
pub const PIP_INSTALL: [&str; 6] = ["-m", "pip", "install", "--quiet", "--no-cache-dir", "--disable-pip-version-check"];

/// The pinned pytest version, also used to check the wheel.
pub const PYTEST: &str = "pytest==9.2.0";

const LIBRARIES: [&str; 3] = ["aiohttp==3.14.5", "pyipv8==3.2.1", PYTEST];
const LINTERS: [&str; 2] = ["mypy==2.5.0", "ruff==0.17.8"];

/// The sources that mypy checks together. ruff checks all sources and the tests.
const SOURCES: [&str; 13] = [
    "python/rumormill",
    "crates/cli/src/new/server/client.py",
    "crates/cli/src/new/server/server.py",
    "benches/speed",
    "benches/tokio/libraries.py",
    "benches/real-bugs/python",
    "benches/communities/ipv8_peer.py",
    "examples/asyncio",
    "examples/ipv8",
    "examples/python",
    "examples/servers",
    "examples/maelstrom",
    "crates/cli/src/new/python/protocol.py",
];

/// The examples that import `pack.py`. Each has its own `make_images` module.
const COMPOSE_EXAMPLES: [&str; 4] =
    ["examples/compose/jobs", "examples/compose/shop", "examples/compose/small", "examples/compose/wallet"];

/// Returns the sources of each run of mypy. It refuses two modules of one name, such as the `client` of each workload.
fn source_groups() -> Result<Vec<Vec<PathBuf>>> {
    let workloads = fs::read_dir(root().join("examples/workloads")).context("cannot list examples/workloads")?;
    let mut folders = workloads.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    folders.retain(|folder| folder.is_dir());
    folders.sort();
    folders.extend(["benches/mutants", "benches/server-bugs"].map(PathBuf::from));
    let apart = folders.into_iter().map(|folder| vec!["python/rumormill".into(), folder]);
    let shared = ["pack.py", "base_images.py", "common"].map(|name| PathBuf::from("examples/compose").join(name));
    let compose = COMPOSE_EXAMPLES.map(|folder| [&shared[..], &[folder.into()]].concat());
    // The applications' own settings and tests import packages that only the benchmark installs.
    let web_bugs = ["catalogue.py", "client", "native.py", "run.py", "stack.py"];
    let web_bugs = [&shared[..2], &web_bugs.map(|name| PathBuf::from("benches/web-bugs").join(name))].concat();
    Ok([SOURCES.map(PathBuf::from).to_vec(), web_bugs].into_iter().chain(apart).chain(compose).collect())
}

/// Installs what the tests import, and our own package as a user would. The later tiers also get the linters.
pub fn install(runner: &mut Runner, tier: Tier) -> Result<()> {
    let mut pip = Command::new(virtual_environment(runner, "python")?);
    pip.args(PIP_INSTALL).args(LIBRARIES).arg(root().join("python"));
    if tier >= Tier::Ci {
        pip.args(LINTERS);
    }
    runner.run(&mut pip)
}

fn tool(name: &str) -> Command {
    let mut command = Command::new(target().join("python/bin").join(name));
    command.env("RUMORMILL", target().join(PROFILE).join("rumormill")).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

pub fn lint(runner: &mut Runner) -> Result<bool> {
    let mut is_well_typed = true;
    for sources in source_groups()? {
        let mut mypy = tool("mypy");
        mypy.args(["--strict", "--follow-untyped-imports", "--cache-dir"]).arg(target().join("mypy")).args(sources);
        is_well_typed &= runner.read(&mut mypy, |_| {})?;
    }
    let passed = [
        runner.read(tool("ruff").args(["check", "--no-cache"]), |_| {})?,
        runner.read(tool("ruff").args(["format", "--no-cache", "--check"]), |_| {})?,
        is_well_typed,
    ];
    Ok(!passed.contains(&false))
}

/// Runs the selected tests with pytest.
pub fn tests(runner: &mut Runner, tally: &mut Tally, selection: &Selection) -> Result<bool> {
    let options = ["-p", "no:cacheprovider", "--rootdir=python/tests"];
    let listing = runner.output(tool("pytest").args(options).args(["--collect-only", "--quiet", "python/tests"]))?;
    let ids = listing.lines().take_while(|line| !line.is_empty());
    // pytest cannot parse every id of its own, so a function is named without its parameters.
    let functions: Vec<&str> = ids.filter_map(|id| id.split('[').next()).collect();
    let mut chosen = selection.choose("python", &functions, tally)?;
    chosen.dedup();

    let file = target().join("selected-tests.txt");
    let lines: Vec<_> = chosen.iter().map(|function| format!("python/tests/{function}")).collect();
    fs::write(&file, lines.join("\n")).with_context(|| format!("cannot write {}", file.display()))?;
    let mut pytest = tool("pytest");
    pytest.args(options).args(["--verbose", "--tb=short", "-rs", "--durations=20"]);
    runner.read(pytest.arg(format!("@{}", file.display())), |line| tally.read(line))
}
