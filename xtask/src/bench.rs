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

/// The packages of every release build here. Their libraries then have the same features, and are compiled only once.
const PACKAGES: [&str; 3] = ["--package=rumormill", "--package=rumormill-benches", "--package=gossip"];

/// A benchmark starts a line with this to say what it could not measure, such as a peer that is not installed.
const SKIPPED: &str = "skipped: ";

/// Runs the benchmark that the first argument names, with the other arguments. Returns whether it has succeeded.
pub fn run(arguments: &[String]) -> Result<bool> {
    let Some((name, options)) = arguments.split_first().filter(|(name, _)| !name.starts_with('-')) else {
        for benchmark in BENCHMARKS {
            println!("{:<15} {}", benchmark.name, benchmark.about);
        }
        return Ok(true);
    };
    let mut command = command(named(name)?);
    let mut runner = Runner::default();
    let binary = binary(&mut runner)?;
    println!("\nHardware: {}", hardware());
    measure(&mut runner, command.args(options).env(PROGRAM, &binary))
}

/// Builds the release, unless the user has named another binary.
fn binary(runner: &mut Runner) -> Result<PathBuf> {
    if let Some(named) = std::env::var_os(PROGRAM) {
        return fs::canonicalize(&named).with_context(|| format!("{PROGRAM} names {}", named.display()));
    }
    runner.run(cargo().args(["build", "--release", "--locked", "--bin=rumormill"]).args(PACKAGES))?;
    Ok(target().join("release/rumormill"))
}

fn named(name: &str) -> Result<&'static Benchmark> {
    let names: Vec<_> = BENCHMARKS.iter().map(|benchmark| benchmark.name).collect();
    let found = BENCHMARKS.iter().find(|benchmark| benchmark.name == name);
    found.with_context(|| format!("unknown benchmark {name:?}; the benchmarks are {}", names.join(", ")))
}

fn command(benchmark: &Benchmark) -> Command {
    match benchmark.program {
        Program::Script(file) => {
            let mut python = Command::new("python3");
            python.args(["-u", "-B", &format!("benches/{file}")]);
            python
        }
        Program::Search(options) => cargo_bench("bugs", &["--package=rumormill-bugs"], options),
        Program::Bench(name) => cargo_bench(name, &[], &[]),
    }
}

fn cargo_bench(name: &str, more_packages: &[&str], options: &[&str]) -> Command {
    let mut command = cargo();
    command.args(["bench", "--quiet", "--locked", "--profile=release"]).args(PACKAGES).args(more_packages);
    command.args(["--bench", name, "--"]).args(options);
    command
}

/// Runs a benchmark, and then repeats what it has left out. Returns whether it has succeeded.
fn measure(runner: &mut Runner, command: &mut Command) -> Result<bool> {
    let mut skips = Vec::new();
    let has_succeeded = runner.read(command, |line| skips.extend(line.strip_prefix(SKIPPED).map(str::to_owned)))?;
    for skip in skips {
        runner.print(&format!("SKIPPED: {skip}"));
    }
    Ok(has_succeeded)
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

    /// Returns whether a script of `benches/speed` succeeds, and what is printed.
    fn run_script(script: &str) -> (bool, String) {
        let mut runner = Runner { buffer: Some(String::new()), ..Runner::default() };
        let mut python = Command::new("python3");
        python.args(["-B", "-c", &format!("from comparing import *; from measuring import *; import run\n{script}")]);
        let has_succeeded = measure(&mut runner, python.current_dir(root().join("benches/speed"))).unwrap();
        (has_succeeded, runner.buffer.unwrap())
    }

    #[test]
    fn a_missing_peer_counts_as_skipped_and_an_error_as_failed() {
        let (has_succeeded, output) = run_script("is_installed('no-such-peer')");
        assert!(has_succeeded && output.ends_with("SKIPPED: no-such-peer is not on PATH\n"), "{output}");
        assert!(!run_script("measure('false')").0);
    }

    #[test]
    fn the_table_has_the_worst_ratio_first_and_names_what_outgrows_its_input() {
        let script = "it = Comparisons()\n\
            it.add(Job('sort {} rows', 'Rust', 'a'), tenfold(100), lambda n: Cost(n / 100, 7), lambda n: Cost(n / 25))\n\
            it.add(Job('join {} rows', 'page', 'b'), tenfold(2), lambda n: Cost(n * n), lambda n: Cost(10 * n))\n\
            it.print()";
        let expected = "\
            | join 2 / 20 rows | page | b | 5 / 0.5 | 4 / 400 |  |\n\
            | sort 100 / 1,000 rows | Rust | a | 4 / 4 | 1 / 10 | 7 / 7 |\n\n\
            Grows faster than its input: join 2 / 20 rows (time 100-fold)\n";
        let (has_succeeded, output) = run_script(script);
        assert!(has_succeeded && output.ends_with(expected), "{output}");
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
                Program::Script(file) => assert!(root().join("benches").join(file).is_file(), "{file}"),
                Program::Bench(name) => assert!(manifest.contains(&format!("[[bench]]\nname = {name:?}")), "{name}"),
                Program::Search(_) => {}
            }
        }
    }

    #[test]
    fn an_unknown_name_is_refused_with_the_known_ones() {
        let error = run(&["bug".into()]).unwrap_err().to_string();
        assert!(error.starts_with("unknown benchmark \"bug\"; the benchmarks are all, bugs, "), "{error}");
    }
}
