//! The steps that build and run the Rust tests.

use std::collections::BTreeMap;
use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::command::{PROFILE, Runner, cargo, target};
use crate::install::tool_path;
use crate::interpreter::path_with_python;
use crate::steps::set_full;
use crate::suites::Suite;
use crate::tally::{Tally, nextest_status};
use crate::tiers::{SIMULATES_LINUX, Selection, Tier};

/// The packages that compile only where there is the simulated Linux.
const OF_TOKIO: [&str; 2] = ["rumormill-tokio", "gossip-tokio"];

/// How many of the slowest tests are listed.
const SLOWEST: usize = 20;

fn package_options(selection: &Selection, suites: &[Suite]) -> Vec<String> {
    let packages = selection.packages(suites).into_iter();
    let packages = packages.filter(|package| SIMULATES_LINUX || !OF_TOKIO.contains(package));
    packages.map(|package| format!("--package={package}")).collect()
}

/// Compiles the binary, and the tests and examples of the selected packages.
pub fn build(runner: &mut Runner, selection: &Selection, suites: &[Suite]) -> Result<bool> {
    let packages = package_options(selection, suites);
    runner.read(cargo().args(["test", "--no-run", "--profile", PROFILE]).args(packages), |_| {})
}

/// The tests that nextest is to run.
#[derive(Default)]
struct Chosen {
    /// An option for each suite, with the names of its tests.
    filters: Vec<String>,
    count: usize,
}

/// Chooses the selected tests among those that nextest has listed, and counts all others as skipped.
fn choose(listing: &Value, tally: &mut Tally, selection: &Selection, suites: &[Suite]) -> Result<Chosen> {
    let mut chosen = Chosen::default();
    for suite @ Suite { id, .. } in suites {
        let Some(tests) = listing["rust-suites"][id]["testcases"].as_object() else {
            ensure!(!SIMULATES_LINUX || !selection.needs(id), "nextest does not list {id}");
            tally.leave_out(Tier::of(id, "")?, suite.written_tests()?);
            continue;
        };
        let names: Vec<&str> = tests.keys().map(String::as_str).collect();
        let mut names = selection.choose(id, &names, tally)?;
        for name in names.extract_if(.., |name| tests[*name]["ignored"] == true) {
            tally.skip(&format!("{id} {name}"), "marked as ignored");
        }
        chosen.filters.push(format!("--filterset=binary_id(={id}) & test(/^({})$/)", names.join("|")));
        chosen.count += names.len();
    }
    Ok(chosen)
}

/// Runs the selected unit and integration tests with nextest, then lists the slowest.
pub fn tests(runner: &mut Runner, tally: &mut Tally, selection: &Selection, suites: &[Suite]) -> Result<bool> {
    let nextest = |action| {
        let mut nextest = Command::new(tool_path("cargo-nextest"));
        nextest.args(["nextest", action, "--color=never", "--cargo-profile", PROFILE]);
        nextest.args(package_options(selection, suites));
        nextest
    };
    let listing = serde_json::from_str(&runner.output(nextest("list").arg("--message-format=json"))?)?;
    let chosen = choose(&listing, tally, selection, suites)?;

    let full = selection.is_full();
    let mut nextest = nextest("run");
    nextest.args(["--profile", if full { "full" } else { "default" }]).env("PATH", path_with_python()?);
    // Run more tests than cores, since many mostly wait. nextest's config cannot express a multiple of the core count.
    if std::env::var_os("NEXTEST_TEST_THREADS").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        nextest.arg(format!("--test-threads={}", 2 * cores + 1));
    }
    nextest.args(chosen.filters);
    // Keyed by name, because nextest repeats failed tests in its summary.
    let mut durations = BTreeMap::new();
    let passed = run_tests(runner, set_full(&mut nextest, full), tally, |line| {
        if let Some((_, Some(seconds), name)) = nextest_status(line) {
            durations.insert(name.to_owned(), seconds);
        }
    })?;
    ensure!(!passed || durations.len() == chosen.count, "nextest ran {} tests, not {}", durations.len(), chosen.count);
    if !SIMULATES_LINUX {
        tally.skip("the tests of the simulated Linux", "they need Linux on x86-64");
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
    cargo.args(["test", "--doc", "--no-fail-fast", "--profile", PROFILE]);
    // The baselines of the benches enable further features of shared libraries, which would be compiled again.
    cargo.args(["--workspace", "--exclude=rumormill-benches"]);
    if !SIMULATES_LINUX {
        cargo.args(OF_TOKIO.map(|package| format!("--exclude={package}")));
    }
    run_tests(runner, set_full(&mut cargo, full), tally, |_| {})
}

/// Checks the pinned digests in a second build, without optimization or debug assertions.
pub fn digests(runner: &mut Runner, tally: &mut Tally, full: bool) -> Result<bool> {
    let mut cargo = cargo();
    cargo.args(["test", "--no-fail-fast", "--config=profile.dev.debug-assertions=false"]);
    cargo.args(["-p", "rumormill-flood-tests", "pinned"]);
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
