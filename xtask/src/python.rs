//! The step that lints, type-checks and tests the Python code.

use std::process::Command;

use anyhow::Result;

use crate::command::{PROFILE, Runner, root, target};
use crate::install::virtual_environment;
use crate::tally::Tally;

const TOOLS: [&str; 4] = ["mypy==2.5.0", "pyipv8==3.2.1", "pytest==9.2.0", "ruff==0.17.8"];

/// The sources that mypy checks. ruff checks these and the tests.
const SOURCES: [&str; 7] = [
    "python/rumormill",
    "benches/programs",
    "benches/communities/ipv8_peer.py",
    "examples/ipv8",
    "examples/python",
    "examples/maelstrom",
    "crates/cli/src/new/python/protocol.py",
];

/// Installs the tools, pyipv8, and the package as a user would.
pub fn install(runner: &mut Runner) -> Result<()> {
    let python = virtual_environment(runner, "python")?;
    let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
    runner.run(Command::new(python).args(pip).args(TOOLS).arg(root().join("python")))
}

pub fn check(runner: &mut Runner, tally: &mut Tally) -> Result<bool> {
    let tool = |name: &str| {
        let mut command = Command::new(target().join("python/bin").join(name));
        command.env("RUMORMILL", target().join(PROFILE).join("rumormill")).env("PYTHONDONTWRITEBYTECODE", "1");
        command
    };
    runner.run(tool("ruff").args(["check", "--no-cache"]))?;
    runner.run(tool("ruff").args(["format", "--no-cache", "--check"]))?;
    runner.run(
        tool("mypy")
            .args(["--strict", "--follow-untyped-imports", "--cache-dir"])
            .arg(target().join("mypy"))
            .args(SOURCES),
    )?;
    runner.read(tool("pytest").args(["--verbose", "-p", "no:cacheprovider", "python/tests"]), |line| {
        let counts = [(" PASSED", &mut tally.passed), (" FAILED", &mut tally.failed), (" SKIPPED", &mut tally.skipped)];
        counts.into_iter().for_each(|(word, count)| *count += u64::from(line.contains(word)));
    })
}
