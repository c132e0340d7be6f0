//! The steps that build and run the Rust tests.

use std::collections::BTreeMap;
use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::command::{PROFILE, Runner, cargo, target};
use crate::install::{miros_python, redis_clients_folder, tool_path};
use crate::interpreter::path_with_python;
use crate::steps::set_full;
use crate::tally::{Tally, nextest_status};

/// Every step selects the same packages, so that features resolve identically and nothing is compiled twice. The
/// benches are excluded because their baseline libraries enable extra features of shared dependencies.
const PACKAGES: &[&str] = if SIMULATES_TOKIO {
    &["--workspace", "--exclude=rumormill-benches"]
} else {
    &["--workspace", "--exclude=rumormill-benches", "--exclude=rumormill-tokio", "--exclude=gossip-tokio"]
};

/// Whether `rumormill-tokio` compiles here.
const SIMULATES_TOKIO: bool = cfg!(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"));

/// How many of the slowest tests are listed.
const SLOWEST: usize = 20;

/// Compiles the tests, the examples and the binary.
pub fn build(runner: &mut Runner) -> Result<bool> {
    runner.read(cargo().args(["test", "--no-run", "--profile", PROFILE]).args(PACKAGES), |_| {})
}

/// Runs the unit and integration tests with nextest, then lists the slowest.
pub fn tests(runner: &mut Runner, tally: &mut Tally, full: bool) -> Result<bool> {
    let mut nextest = Command::new(tool_path("cargo-nextest"));
    nextest.args(["nextest", "run", "--color=never", "--cargo-profile", PROFILE]).args(PACKAGES);
    nextest.args(["--profile", if full { "full" } else { "default" }]).env("RUMORMILL_MIROS", miros_python());
    nextest.env("RUMORMILL_REDIS_CLIENTS", redis_clients_folder()).env("PATH", path_with_python()?);
    // Run more tests than cores, since many mostly wait. nextest's config cannot express a multiple of the core count.
    if std::env::var_os("NEXTEST_TEST_THREADS").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        nextest.arg(format!("--test-threads={}", 2 * cores + 1));
    }
    // Keyed by name, because nextest repeats failed tests in its summary.
    let mut durations = BTreeMap::new();
    let passed = run_tests(runner, set_full(&mut nextest, full), tally, |line| {
        if let Some((_, Some(seconds), name)) = nextest_status(line) {
            durations.insert(name.to_owned(), seconds);
        }
    })?;
    if !SIMULATES_TOKIO {
        tally.skipped += 1;
        tally.skips.push("rumormill-tokio: it needs Linux on x86-64".into());
    }
    let mut durations: Vec<(String, f64)> = durations.into_iter().collect();
    durations.sort_by(|a, b| b.1.total_cmp(&a.1));
    runner.print("\nSlowest tests:");
    durations.iter().take(SLOWEST).for_each(|(name, seconds)| runner.print(&format!("{seconds:>8.1} s  {name}")));
    Ok(passed)
}

/// Runs the doctests, which nextest does not support.
pub fn doctests(runner: &mut Runner, tally: &mut Tally, full: bool) -> Result<bool> {
    let mut cargo = cargo();
    cargo.args(["test", "--doc", "--no-fail-fast", "--profile", PROFILE]).args(PACKAGES);
    run_tests(runner, set_full(&mut cargo, full), tally, |_| {})
}

/// Checks the pinned digests in a second build, without optimization or debug assertions.
pub fn digests(runner: &mut Runner, tally: &mut Tally, full: bool) -> Result<bool> {
    let mut cargo = cargo();
    cargo.args(["test", "--no-fail-fast", "--config=profile.dev.debug-assertions=false"]);
    cargo.args(["-p", "rumormill-flood-protocol", "-p", "rumormill-sim", "pinned"]);
    run_tests(runner, set_full(&mut cargo, full), tally, |_| {})
}

/// Runs a test command and counts its results, including the skips that tests append to `RUMORMILL_SKIPPED`.
fn run_tests(
    runner: &mut Runner,
    command: &mut Command,
    tally: &mut Tally,
    mut on_line: impl FnMut(&str),
) -> Result<bool> {
    // Use one report file per program, because nextest and the doctests run concurrently.
    let program = Path::new(command.get_program()).file_name().unwrap_or_default().display();
    let report = target().join(format!("skipped-{program}.tsv"));
    fs::write(&report, "").with_context(|| format!("cannot write {}", report.display()))?;
    let passed = runner.read(command.env("RUMORMILL_SKIPPED", &report), |line| {
        tally.read(line);
        on_line(line);
    })?;
    tally.reclassify(&fs::read_to_string(&report).with_context(|| format!("cannot read {}", report.display()))?);
    // Cargo succeeds when a filter matches no test.
    ensure!(!passed || tally.passed > 0, "no test ran");
    Ok(passed)
}
