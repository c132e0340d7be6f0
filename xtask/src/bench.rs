//! `cargo xtask bench`: builds the release, and runs the benchmarks behind docs/results/figures.md beside their peers.

mod catalogue;

use std::fs;
use std::num::NonZero;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::{Runner, cargo, target};
use catalogue::{BENCHMARKS, Benchmark, Program};

/// The variable that names the binary to measure.
const PROGRAM: &str = "RUMORMILL_BENCH_PROGRAM";

/// A benchmark starts a line with this to say what it could not measure, such as a peer that is not installed.
const SKIPPED: &str = "skipped: ";

/// Runs the benchmark that the first argument names, with the other arguments, or all if there is none. Returns whether
/// none failed.
pub fn run(arguments: &[String]) -> Result<bool> {
    let (chosen, options) = match arguments {
        [] => (BENCHMARKS, arguments),
        [flag, ..] if matches!(flag.as_str(), "--list" | "--help" | "-h") => {
            BENCHMARKS.iter().for_each(|benchmark| println!("{:<12} {}", benchmark.name, benchmark.about));
            return Ok(true);
        }
        [name, options @ ..] => (std::slice::from_ref(named(name)?), options),
    };
    let mut runner = Runner::default();
    let binary = binary(&mut runner)?;
    println!("\nHardware: {}", hardware());

    let mut outcomes = Vec::new();
    for benchmark in chosen {
        if arguments.is_empty() && matches!(benchmark.program, Program::LongScript(_)) {
            let skips = vec![format!("it takes hours; run `cargo xtask bench {}`", benchmark.name)];
            outcomes.push(Outcome { name: benchmark.name, has_succeeded: true, skips });
            continue;
        }
        println!("\n== {}: {}", benchmark.name, benchmark.about);
        let mut command = command(benchmark);
        outcomes.push(measure(&mut runner, benchmark.name, command.args(options).env(PROGRAM, &binary))?);
    }
    println!("\n{}", summary(&outcomes));
    Ok(outcomes.iter().all(|outcome| outcome.has_succeeded))
}

/// Builds the release, unless the user has named another binary.
fn binary(runner: &mut Runner) -> Result<PathBuf> {
    if let Some(named) = std::env::var_os(PROGRAM) {
        return fs::canonicalize(&named).with_context(|| format!("{PROGRAM} names {}", named.display()));
    }
    runner.run(cargo().args(["build", "--release", "--locked"]))?;
    Ok(target().join("release/rumormill"))
}

fn named(name: &str) -> Result<&'static Benchmark> {
    let names: Vec<_> = BENCHMARKS.iter().map(|benchmark| benchmark.name).collect();
    let found = BENCHMARKS.iter().find(|benchmark| benchmark.name == name);
    found.with_context(|| format!("unknown benchmark {name:?}; the benchmarks are {}", names.join(", ")))
}

fn command(benchmark: &Benchmark) -> Command {
    let mut command;
    match benchmark.program {
        Program::Script(file) => command = python(&format!("benches/programs/{file}")),
        Program::LongScript(file) => command = python(&format!("benches/{file}")),
        Program::Search(options) => {
            command = cargo();
            command.args(["bench", "--quiet", "--locked", "--profile=release"]);
            // With the binary's package the libraries have the binary's features, so most are not compiled again.
            command.args(["--package=rumormill", "--package=rumormill-bugs", "--bench=bugs", "--"]).args(options);
        }
        Program::Bench(name) => command = cargo_bench(name, "bench"),
        Program::Released(name) => command = cargo_bench(name, "release"),
    }
    command
}

fn cargo_bench(name: &str, profile: &str) -> Command {
    let mut command = cargo();
    command.args(["bench", "--quiet", "--locked", "--profile", profile]);
    command.args(["--package=rumormill-benches", "--bench", name, "--"]);
    command
}

fn python(script: &str) -> Command {
    let mut command = Command::new("python3");
    command.args(["-u", "-B", script]);
    command
}

/// How one benchmark ended.
struct Outcome {
    name: &'static str,
    has_succeeded: bool,
    /// What it left out, and why.
    skips: Vec<String>,
}

fn measure(runner: &mut Runner, name: &'static str, command: &mut Command) -> Result<Outcome> {
    let mut skips = Vec::new();
    let has_succeeded = runner.read(command, |line| skips.extend(line.strip_prefix(SKIPPED).map(str::to_owned)))?;
    Ok(Outcome { name, has_succeeded, skips })
}

fn summary(outcomes: &[Outcome]) -> String {
    let mut lines = Vec::new();
    let (mut complete, mut failed, mut skipped) = (0, 0, 0);
    for Outcome { name, has_succeeded, skips } in outcomes {
        lines.extend(skips.iter().map(|skip| format!("SKIPPED {name}: {skip}")));
        if !has_succeeded {
            lines.push(format!("FAILED {name}"));
            failed += 1;
        } else if skips.is_empty() {
            complete += 1;
        } else {
            skipped += 1;
        }
    }
    lines.push(format!("{complete} complete, {failed} failed, {skipped} skipped in whole or in part"));
    lines.join("\n")
}

fn hardware() -> String {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpuinfo.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1));
    format!("{cores} cores of {}", model.unwrap_or(std::env::consts::ARCH))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::command::root;

    #[test]
    fn a_missing_peer_counts_as_skipped_and_an_error_as_failed() {
        let mut runner = Runner { buffer: Some(String::new()), ..Runner::default() };
        let scripts = [
            ("whole", "table('a', 'b'); row(1, measure('true').code)"),
            ("lonely", "is_installed('no-such-peer')"),
            ("broken", "measure('false')"),
        ];
        let outcomes = scripts.map(|(name, script)| {
            let mut python = Command::new("python3");
            python.args(["-B", "-c", &format!("from measuring import *; {script}")]);
            measure(&mut runner, name, python.current_dir(root().join("benches/programs"))).unwrap()
        });
        assert!(runner.buffer.unwrap().contains("| a | b |\n|-|-|\n| 1 | 0 |\n"));
        assert_eq!(
            summary(&outcomes),
            "SKIPPED lonely: no-such-peer is not on PATH\nFAILED broken\n1 complete, 1 failed, 1 skipped in whole or in part"
        );
    }

    #[test]
    fn the_figures_name_exactly_the_benchmarks_that_exist() {
        let figures = fs::read_to_string(root().join("docs/results/figures.md")).unwrap();
        let commands = figures.split("cargo xtask bench ").skip(1);
        let names = commands.filter_map(|rest| rest.split([' ', '\n', '`']).next());
        let documented: BTreeSet<_> = names.filter(|name| name.starts_with(char::is_lowercase)).collect();
        assert_eq!(documented, BENCHMARKS.iter().map(|benchmark| benchmark.name).collect());
    }

    #[test]
    fn every_benchmark_has_its_program() {
        let manifest = fs::read_to_string(root().join("benches/Cargo.toml")).unwrap();
        for benchmark in BENCHMARKS {
            match benchmark.program {
                Program::Script(file) => assert!(root().join("benches/programs").join(file).is_file(), "{file}"),
                Program::LongScript(file) => assert!(root().join("benches").join(file).is_file(), "{file}"),
                Program::Bench(name) | Program::Released(name) => {
                    assert!(manifest.contains(&format!("[[bench]]\nname = {name:?}")), "{name}");
                }
                Program::Search(_) => {}
            }
        }
    }

    #[test]
    fn an_unknown_name_is_refused_with_the_known_ones() {
        let error = run(&["bug".into()]).unwrap_err().to_string();
        assert!(error.starts_with("unknown benchmark \"bug\"; the benchmarks are bugs, "), "{error}");
    }
}
