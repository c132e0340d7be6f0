//! `rumormill doctor`: says which [ways of testing](crate::ways_in) work on this machine, and how to enable the others.

use std::env::consts::{ARCH, OS};
use std::process::Command;

use serde::Serialize;
use serde_json::json;

use crate::ways_in::{WAYS_IN, WayIn};
use crate::{CommandResult, Context, Exit, JsonArgs, Run, output};

/// The supervisor needs close_range(2).
const LINUX_MIN: &str = "5.9";
const PYTHON_MIN: &str = "3.10";
const RUST_MIN: &str = env!("CARGO_PKG_RUST_VERSION");

/// Say what you can test on this machine, and what to do about the rest
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is 0 if every way of testing works, and 1 otherwise.

Examples:
  rumormill doctor
  rumormill doctor --json")]
pub(crate) struct DoctorArgs {
    #[command(flatten)]
    json: JsonArgs,
}

/// Something that Rumormill uses on a machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    Architecture,
    Kernel,
    Tracing,
    Python,
    Rust,
    Containers,
    ProtectionKeys,
    Gdb,
}

/// Why a machine does not meet a [`Need`].
#[derive(Debug, thiserror::Error)]
enum Unmet {
    /// The machine has this other architecture or operating system.
    #[error("this is {0}")]
    OtherPlatform(&'static str),
    #[error("{0} was not found")]
    NotFound(String),
    #[error("{program} cannot be started ({error})")]
    CannotStart { program: String, error: std::io::Error },
    #[error("`{0} --version` fails")]
    NoVersion(String),
    #[error("{found} is older than {least}")]
    TooOld { found: String, least: &'static str },
    /// Tracing does not work, for this reason.
    #[error("{0}")]
    NoTracing(String),
    #[error("neither docker nor podman is on PATH")]
    NoContainerEngine,
    #[error("a search stalls a server's threads only at system calls")]
    NoProtectionKeys,
}

impl Need {
    const ALL: [Self; 8] = [
        Self::Architecture,
        Self::Kernel,
        Self::Tracing,
        Self::Python,
        Self::Rust,
        Self::Containers,
        Self::ProtectionKeys,
        Self::Gdb,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Architecture => "architecture",
            Self::Kernel => "kernel",
            Self::Tracing => "tracing",
            Self::Python => "Python",
            Self::Rust => "Rust",
            Self::Containers => "containers",
            Self::ProtectionKeys => "protection keys",
            Self::Gdb => "gdb",
        }
    }

    /// Describes what this machine has to meet the need.
    fn examine(self) -> Result<String, Unmet> {
        match self {
            Self::Architecture if ARCH == "x86_64" => Ok("x86-64".into()),
            Self::Architecture => Err(Unmet::OtherPlatform(ARCH)),
            Self::Kernel => kernel(),
            Self::Tracing => simulated_linux::tracing(),
            Self::Python => at_least(version_of(&rumormill_supervisor::python::interpreter())?, PYTHON_MIN),
            Self::Rust => at_least(version_of("cargo")?, RUST_MIN),
            Self::Containers => match version_of("docker").or_else(|_| version_of("podman")) {
                Ok(found) => Ok(format!("{found} is installed; pull or build your images with it first")),
                Err(_) => Err(Unmet::NoContainerEngine),
            },
            Self::ProtectionKeys if simulated_linux::has_protection_keys() => {
                Ok("a search can stall a server's threads at function calls".into())
            }
            Self::ProtectionKeys => Err(Unmet::NoProtectionKeys),
            Self::Gdb => version_of("gdb"),
        }
    }

    /// Says what to do if the need is not met. The error of tracing has its own advice.
    const fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::Architecture => "unmodified programs need an x86-64 machine",
            Self::Kernel => "use a machine or a VM with a recent Linux",
            Self::Tracing => return None,
            Self::Python => "install Python, or name an interpreter in RUMORMILL_PYTHON",
            Self::Rust => "install or update Rust with rustup",
            Self::Containers => "install one, or put archives from `docker save` in images/ beside the Compose file",
            Self::ProtectionKeys => "for function calls too, use a machine with pku in /proc/cpuinfo",
            Self::Gdb => "install it for `rumormill debug --gdb`",
        })
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod simulated_linux {
    pub(super) use rumormill_supervisor::has_protection_keys;

    pub(super) fn tracing() -> Result<String, super::Unmet> {
        rumormill_supervisor::try_tracing().map_err(|why| super::Unmet::NoTracing(format!("a program {why}")))?;
        Ok("a process was started under ptrace and seccomp".into())
    }
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod simulated_linux {
    pub(super) const fn has_protection_keys() -> bool {
        false
    }

    pub(super) fn tracing() -> Result<String, super::Unmet> {
        Err(super::Unmet::NoTracing("it needs Linux on x86-64".into()))
    }
}

fn kernel() -> Result<String, Unmet> {
    if OS != "linux" {
        return Err(Unmet::OtherPlatform(OS));
    }
    at_least(format!("Linux {}", rustix::system::uname().release().to_string_lossy()), LINUX_MIN)
}

/// Returns the first line that a program prints for `--version`.
fn version_of(program: &str) -> Result<String, Unmet> {
    let printed = match Command::new(program).arg("--version").output() {
        Ok(printed) => printed,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Err(Unmet::NotFound(program.into())),
        Err(error) => return Err(Unmet::CannotStart { program: program.into(), error }),
    };
    match String::from_utf8_lossy(&printed.stdout).lines().next() {
        Some(line) if printed.status.success() => Ok(line.into()),
        _ => Err(Unmet::NoVersion(program.into())),
    }
}

/// Returns `found`, a text such as `Python 3.11.7`, unless its version is older than `least`.
fn at_least(found: String, least: &'static str) -> Result<String, Unmet> {
    if major_and_minor(&found) < major_and_minor(least) {
        return Err(Unmet::TooOld { found, least });
    }
    Ok(found)
}

/// Returns the first two numbers in a text.
fn major_and_minor(text: &str) -> Vec<u32> {
    text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).take(2).collect()
}

/// The result of examining one [`Need`].
#[derive(Serialize)]
struct Check {
    name: &'static str,
    ok: bool,
    /// Whether every way of testing works even if this check fails.
    optional: bool,
    text: String,
}

impl Check {
    fn of(need: Need) -> Self {
        let examined = need.examine();
        let ok = examined.is_ok();
        let text = match (examined, need.advice()) {
            (Ok(found), _) => found,
            (Err(why), Some(advice)) => format!("{why}; {advice}"),
            (Err(why), None) => why.to_string(),
        };
        let optional = WAYS_IN.iter().all(|way| !way.needs.contains(&need));
        Self { name: need.name(), ok, optional, text }
    }
}

/// Whether one way of testing works on this machine.
#[derive(Serialize)]
struct Verdict {
    subject: &'static str,
    command: &'static str,
    /// The names of the failed checks that keep it from working.
    lacks: Vec<&'static str>,
}

impl Verdict {
    fn of(way: &WayIn, checks: &[Check]) -> Self {
        let failed = checks.iter().filter(|check| !check.ok).map(|check| check.name);
        let lacks = failed.filter(|name| way.needs.iter().any(|need| need.name() == *name)).collect();
        Self { subject: way.subject, command: way.command, lacks }
    }
}

impl Run for DoctorArgs {
    fn run(self, _: &Context) -> CommandResult {
        let checks = Need::ALL.map(Check::of);
        let verdicts = WAYS_IN.map(|way| Verdict::of(&way, &checks));
        if self.json.json {
            output::json(&json!({ "checks": checks, "ways_in": verdicts }));
        } else {
            print(&checks, &verdicts);
        }
        Ok(if verdicts.iter().all(|verdict| verdict.lacks.is_empty()) { Exit::Success } else { Exit::Failed })
    }
}

fn print(checks: &[Check], verdicts: &[Verdict]) {
    let mut table = output::table(&["this machine", "", ""], &[]);
    for check in checks {
        let state = match (check.ok, check.optional) {
            (true, _) => "ok",
            (false, true) => "missing, optional",
            (false, false) => "missing",
        };
        table.add_row([check.name, state, &rumormill_core::escape::terminal(&check.text).to_string()]);
    }
    output::print(&table);
    output::line("");

    let mut table = output::table(&["to test", "", "start with"], &[]);
    for Verdict { subject, command, lacks } in verdicts {
        let state = if lacks.is_empty() { "works".into() } else { format!("needs {}", lacks.join(", ")) };
        table.add_row([*subject, &state, command]);
    }
    output::print(&table);
}
