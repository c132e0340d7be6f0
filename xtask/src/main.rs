//! Development tasks. `cargo xtask test` installs missing test dependencies and runs a tier of the tests.

mod bench;
mod command;
mod dist;
mod failures;
mod install;
mod interpreter;
mod package;
mod page;
mod python;
mod rust;
mod smoke;
mod steps;
mod suites;
mod tally;
mod tiers;

use std::process::{Command, ExitCode};

use anyhow::{Context, Result, bail, ensure};

use command::Runner;
use steps::Step;
use suites::Suite;
use tiers::{Selection, System, Tier};

const HELP: &str = "\
Development tasks

Usage: cargo xtask test [OPTIONS]
       cargo xtask bench [NAME [ARGUMENT...]]
       cargo xtask deny
       cargo xtask dist
       cargo xtask package [git | registry]

test   Runs the quick tier of the tests. It needs Rust, a C compiler and Python, and installs only into target/.
       Ends with the time of each step, the failing tests, their messages and `N passed, N failed, N skipped`.
bench  Builds the release, and runs one benchmark of docs/results/figures.md. Without a name, it lists them.
       A peer that is not installed is reported as skipped. All of them take over an hour on two cores.
deny   Checks the licences and sources of all crates against deny.toml. Installs cargo-deny if it is missing.
dist   Builds a Python wheel and an archive of the binary into target/dist, and uses both on a PATH without Rust.
       Installs maturin and zig if they are missing.
package
       The check before a release. Installs the binary from this clone (git) and from verified packages (registry),
       and with each opens the lab, runs flood and tests new projects. The first part includes dist.
       Takes over an hour on two cores.

Options of test:
      --ci           instead, run the tier that .ci/run adds
      --system NAME  instead, run one built-in system's tests of all tiers
      --full         run all tiers, with more seeds, repeats and soak time, and take screenshots
      --only STEP    run only this step and its prerequisites; may be repeated
      --list         list the steps
  -h, --help         print this help

--ci, --system and --full need root, and install Debian packages such as Chromium, Redis and RabbitMQ.

Examples:
  cargo xtask test
  cargo xtask test --system store
  cargo xtask test --ci --only page --only browser
  cargo xtask bench bugs raft/";

fn main() -> ExitCode {
    match run(std::env::args().skip(1)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Runs the requested task and returns whether its checks passed.
fn run(mut arguments: impl Iterator<Item = String>) -> Result<bool> {
    match arguments.next().as_deref() {
        Some("test") => test(arguments),
        Some(task @ ("deny" | "dist")) if let Some(other) = arguments.next() => {
            bail!("{task} takes no arguments, but got {other:?}; see cargo xtask --help")
        }
        Some("bench") => bench::run(&arguments.collect::<Vec<_>>()),
        Some("deny") => deny(),
        Some("dist") => dist::build(&mut Runner::default()).map(|()| true),
        Some("package") => package(&arguments.collect::<Vec<_>>()),
        Some("-h" | "--help" | "help") | None => {
            println!("{HELP}");
            Ok(true)
        }
        Some(other) => bail!("unknown task {other:?}; see cargo xtask --help"),
    }
}

fn test(mut arguments: impl Iterator<Item = String>) -> Result<bool> {
    let suites = Suite::all()?;
    let mut only = Vec::new();
    let mut selections = Vec::new();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--ci" => selections.push(Selection::Tier(Tier::Ci)),
            "--full" => selections.push(Selection::Everything),
            "--system" => {
                let name = arguments.next().context("--system needs the name of a folder in systems/")?;
                selections.push(Selection::System(System::named(&name, &suites)?));
            }
            "--only" => match arguments.next() {
                Some(name) => only.push(Step::from_name(&name)?),
                None => bail!("--only needs the name of a step: {}", Step::names()),
            },
            "--list" => {
                for step in Step::ALL {
                    println!("{:<9} {}", step.name(), step.about());
                }
                return Ok(true);
            }
            "-h" | "--help" => {
                println!("{HELP}");
                return Ok(true);
            }
            other => bail!("unknown option {other:?}; see cargo xtask test --help"),
        }
    }
    ensure!(selections.len() <= 1, "give only one of --ci, --system and --full");
    let selection = selections.pop().unwrap_or(Selection::Tier(Tier::Quick));
    Ok(steps::Plan::new(&only, selection, suites)?.run())
}

fn package(parts: &[String]) -> Result<bool> {
    if let Some(other) = parts.iter().find(|part| !package::PARTS.contains(&part.as_str())) {
        bail!("unknown part {other:?}; the parts are {}", package::PARTS.join(", "));
    }
    let mut chosen = package::PARTS.into_iter().filter(|part| parts.is_empty() || parts.iter().any(|it| it == part));
    chosen.try_for_each(package::check).map(|()| true)
}

/// Runs cargo-deny without the advisory check, which needs the network and can start failing on unchanged code.
fn deny() -> Result<bool> {
    let mut runner = Runner::default();
    install::cargo_tool(&mut runner, "cargo-deny")?;
    let mut deny = Command::new(install::tool_path("cargo-deny"));
    let passed = runner.read(deny.args(["--workspace", "--locked", "check", "licenses", "bans", "sources"]), |_| {})?;
    if !passed {
        let failures: Vec<_> = runner.failures.into_iter().map(|failure| ("deny".into(), failure)).collect();
        println!("\n{}", failures::report(&failures));
    }
    Ok(passed)
}
