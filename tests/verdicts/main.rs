//! One standard of evidence: the verdict that each way in gives on each defect.
//!
//! The service is always a register on one server. Its clients stop before the server's only restart, so a defect that
//! shows after that restart is found by the final reads or not at all.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod commands;
mod compose;
mod rust;
#[path = "../support/mod.rs"]
mod support;
mod tokio;

use Verdict::{Broken, DoesNotApply, HarnessError, Inconclusive, Pass};

/// The rows of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    Dies,
    Hangs,
    Errors,
    Forgets,
    Storms,
    DeadClient,
    NothingRuns,
    None,
}

impl Defect {
    const ALL: [Self; 8] = {
        use Defect::{DeadClient, Dies, Errors, Forgets, Hangs, None, NothingRuns, Storms};
        [Dies, Hangs, Errors, Forgets, Storms, DeadClient, NothingRuns, None]
    };

    /// The name by which the programs know it.
    fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// A cell of the table. Each has a text that the output must contain, or the reason why the defect cannot occur.
#[derive(Clone, Copy, Debug)]
enum Verdict {
    Pass,
    Broken(&'static str),
    HarnessError(&'static str),
    Inconclusive(&'static str),
    DoesNotApply(&'static str),
}

/// Declares the columns, each with its test and the function that runs it and returns an exit code and the output.
macro_rules! ways {
    ($($test:ident: $way:ident $(of $kind:literal)? => $run:expr,)*) => {
        #[derive(Clone, Copy, Debug)]
        enum Way { $($way),* }

        /// The kinds of external programs that have a column.
        const KINDS: &[&str] = &[$($($kind,)?)*];

        $(#[test] fn $test() { check_column(Way::$way, $run); })*
    };
}

ways! {
    rust_search: Rust => rust::search,
    exhaustive_check: Exhaustive => commands::exhaustive,
    python_search: Python of "Python" => commands::python_search,
    python_run: Run => commands::python_run,
    lock_step_search: LockStep of "LockStep" => commands::lock_step,
    tokio_search: Tokio => tokio::search,
    asyncio_run: Asyncio => commands::asyncio,
    servers_run: Servers of "Servers" => commands::servers,
    compose_run: Compose => compose::run,
    maelstrom_run: Maelstrom of "Maelstrom" => commands::maelstrom,
    maelstrom_in_real_time: MaelstromTest => commands::maelstrom_test,
    launched_programs: Launched of "Reporter" => commands::launched,
}

const NEVER_RECOVERED: Verdict = Broken("the service never recovered");

fn expected(way: Way, defect: Defect) -> Verdict {
    use Way::{
        Asyncio, Compose, Exhaustive, Launched, LockStep, Maelstrom, MaelstromTest, Python, Run, Rust, Servers, Tokio,
    };
    let no_history = DoesNotApply("programs that report their own events have no clients and no history");
    match defect {
        Defect::Dies => match way {
            Rust | Exhaustive | Python | Run | LockStep | Tokio | Asyncio => Broken("the server dies"),
            // The server is behind a pipe, whose exit code is that of `cat`.
            Compose | Servers | Maelstrom => Broken("killed by signal 11 (SIGSEGV)"),
            MaelstromTest | Launched => Broken("the server dies"),
        },
        Defect::Hangs | Defect::Errors => match way {
            Rust | Python | Run | LockStep | Tokio | Asyncio | Servers | Compose | Maelstrom => NEVER_RECOVERED,
            // In real time, a slow machine looks the same.
            MaelstromTest => Inconclusive("the service never recovered"),
            Exhaustive => DoesNotApply("it proves safety within budgets, and names the final reads as left out"),
            Launched if defect == Defect::Hangs => Broken("time-limit"),
            Launched => no_history,
        },
        Defect::Forgets => match way {
            Rust | Exhaustive | Python | Run | LockStep | Tokio | Asyncio | Servers => Broken("linearizable"),
            Compose => Broken("the value is kept"),
            Maelstrom => Broken("nonlinearizable"),
            MaelstromTest => DoesNotApply("its kills come at random real times; tests/cli/maelstrom.rs has one"),
            Launched => no_history,
        },
        Defect::Storms => match way {
            Rust | Python | Run | LockStep | Maelstrom => Broken("no_storm"),
            Exhaustive => Inconclusive("storm"),
            // A host that is always sending also has to wait for its network, so its storm is an outage.
            Tokio | Asyncio | Servers | Compose => NEVER_RECOVERED,
            MaelstromTest | Launched => DoesNotApply("real processes have no bound on events, only their time limit"),
        },
        Defect::DeadClient => match way {
            Tokio | Asyncio => HarnessError("hangs: no operation has completed"),
            Compose => HarnessError("so its test commands cannot run"),
            Servers => HarnessError("has exited without a reply to #"),
            Rust | Exhaustive | Python | Run | LockStep | Maelstrom | MaelstromTest => {
                DoesNotApply("the clients are part of Rumormill")
            }
            Launched => no_history,
        },
        Defect::NothingRuns => match way {
            Rust | Python | Run | LockStep | Tokio | Asyncio | Compose | Servers | Maelstrom => {
                Inconclusive("no operation completed successfully")
            }
            Exhaustive => Inconclusive("too few of them succeed"),
            MaelstromTest => Inconclusive("succeeded"),
            Launched => Broken("END"),
        },
        Defect::None => Pass,
    }
}

fn check_column(way: Way, run: fn(Defect) -> (i32, String)) {
    let mut wrong = Vec::new();
    for defect in Defect::ALL {
        let (code, text) = match expected(way, defect) {
            Pass => (0, ""),
            Broken(text) => (1, text),
            HarnessError(text) => (2, text),
            Inconclusive(text) => (3, text),
            DoesNotApply(why) => {
                println!("{defect:?} does not apply to {way:?}: {why}");
                continue;
            }
        };
        let (actual, output) = run(defect);
        if actual != code || !output.contains(text) {
            wrong.push(format!("{defect:?}: expected {code} with {text:?}, but got {actual}:\n{output}"));
        }
    }
    assert!(wrong.is_empty(), "{way:?}:\n{}", wrong.join("\n\n"));
}

#[test]
fn every_kind_of_program_has_a_column() {
    // The enum is non-exhaustive, but serde's error lists all its variants.
    let error = serde_json::from_str::<rumormill_experiment::ProgramKind>("\"\"").unwrap_err().to_string();
    let kinds: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
    assert!(kinds.len() >= KINDS.len() && kinds.iter().all(|kind| KINDS.contains(kind)), "{kinds:?}");
}

/// Converts the result of a search in this process to the exit code that `rumormill explore` would have.
fn outcome_of<T: std::fmt::Display>(result: Result<T, rumormill::sim::testing::Failure>) -> (i32, String) {
    use rumormill::sim::testing::Failure;
    match result {
        Ok(summary) => (0, summary.to_string()),
        Err(failure @ Failure::Inconclusive(_)) => (3, failure.to_string()),
        Err(failure) if failure.to_string().contains("was violated") => (1, failure.to_string()),
        Err(failure) => (2, failure.to_string()),
    }
}
