//! `rumormill doctor`: says which ways in work on this machine, and what to do about the others.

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

/// What is there, or else what is wrong and what to do.
type Finding = Result<String, String>;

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

    fn examine(self) -> Finding {
        match self {
            Self::Architecture if ARCH == "x86_64" => Ok("x86-64".into()),
            Self::Architecture => Err(format!("this is {ARCH}; unmodified programs need an x86-64 machine")),
            Self::Kernel => kernel().map_err(|why| format!("{why}; use a machine or a VM with a recent Linux")),
            Self::Tracing => simulated_linux::tracing(),
            Self::Python => version_of(&rumormill_supervisor::python::interpreter())
                .and_then(|found| at_least(found, PYTHON_MIN))
                .map_err(|why| format!("{why}; install Python, or name an interpreter in RUMORMILL_PYTHON")),
            Self::Rust => version_of("cargo")
                .and_then(|found| at_least(found, RUST_MIN))
                .map_err(|why| format!("{why}; install or update Rust with rustup")),
            Self::Containers => match version_of("docker").or_else(|_| version_of("podman")) {
                Ok(found) => Ok(format!("{found} is installed; pull or build your images with it first")),
                Err(_) => Err("neither docker nor podman is on PATH; install one, or put archives from `docker save` \
                               in images/ beside the Compose file"
                    .into()),
            },
            Self::ProtectionKeys if simulated_linux::has_protection_keys() => {
                Ok("a search can stall a server's threads at function calls".into())
            }
            Self::ProtectionKeys => Err("a search stalls a server's threads only at system calls; for function calls \
                                         too, use a machine with pku in /proc/cpuinfo"
                .into()),
            Self::Gdb => version_of("gdb").map_err(|why| format!("{why}; install it for `rumormill debug --gdb`")),
        }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod simulated_linux {
    pub(super) use rumormill_supervisor::has_protection_keys;

    pub(super) fn tracing() -> super::Finding {
        rumormill_supervisor::try_tracing().map_err(|why| format!("a program {why}"))?;
        Ok("a process was started under ptrace and seccomp".into())
    }
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod simulated_linux {
    pub(super) const fn has_protection_keys() -> bool {
        false
    }

    pub(super) fn tracing() -> super::Finding {
        Err("it needs Linux on x86-64".into())
    }
}

fn kernel() -> Finding {
    if OS != "linux" {
        return Err(format!("this is {OS}"));
    }
    at_least(format!("Linux {}", rustix::system::uname().release().to_string_lossy()), LINUX_MIN)
}

/// Returns the first line that a program prints for `--version`.
fn version_of(program: &str) -> Finding {
    let printed = Command::new(program).arg("--version").output().map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => format!("{program} was not found"),
        _ => format!("{program} cannot be started ({error})"),
    })?;
    let text = String::from_utf8_lossy(&printed.stdout);
    let line = text.lines().next().filter(|_| printed.status.success());
    line.map(String::from).ok_or_else(|| format!("`{program} --version` fails"))
}

/// Compares the first two numbers of a text such as `Python 3.11.7` with a version.
fn at_least(found: String, least: &str) -> Finding {
    let numbers = |text: &str| -> Vec<u32> {
        text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).take(2).collect()
    };
    if numbers(&found) >= numbers(least) { Ok(found) } else { Err(format!("{found} is older than {least}")) }
}

#[derive(Serialize)]
struct Check {
    name: &'static str,
    ok: bool,
    /// Whether every way in works without it.
    optional: bool,
    text: String,
}

impl Check {
    fn of(need: Need) -> Self {
        let finding = need.examine();
        let optional = WAYS_IN.iter().all(|way| !way.needs.contains(&need));
        Self { name: need.name(), ok: finding.is_ok(), optional, text: finding.unwrap_or_else(|why| why) }
    }
}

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
