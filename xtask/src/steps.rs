//! The steps of the test suite: their order, their concurrency and their summary.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::command::Runner;
use crate::failures::{self, Failure};
use crate::install::{self, Needs};
use crate::tally::Tally;
use crate::{page, python, rust};

/// One part of the test suite; [`Step::about`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Build,
    Install,
    Page,
    Dist,
    Rust,
    Doctests,
    Python,
    Digests,
    Browser,
}

impl Step {
    /// Every step, in the order of the summary.
    pub const ALL: [Self; 9] = [
        Self::Build,
        Self::Install,
        Self::Page,
        Self::Dist,
        Self::Rust,
        Self::Doctests,
        Self::Python,
        Self::Digests,
        Self::Browser,
    ];

    /// The name on the command line.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// A one-line description.
    pub const fn about(self) -> &'static str {
        match self {
            Self::Build => "compiles the tests and the binary, once for all steps",
            Self::Install => "installs missing test dependencies",
            Self::Page => "checks the page's types, lints and unit tests",
            Self::Dist => "builds the page and compares it with the committed crates/lab/dist",
            Self::Rust => "runs the Rust unit and integration tests with nextest",
            Self::Doctests => "runs the examples in Rust doc comments",
            Self::Python => "checks the Python code with ruff and mypy, and runs its tests with pytest",
            Self::Digests => "checks the pinned digests in an unoptimized build (part of --full)",
            Self::Browser => "drives real labs in Chromium; --full leaves screenshots in target/screenshots",
        }
    }

    /// The step with this name.
    pub fn from_name(name: &str) -> Result<Self> {
        let step = Self::ALL.into_iter().find(|step| step.name() == name);
        step.with_context(|| format!("unknown step {name:?}; the steps are {}", Self::names()))
    }

    /// The names of all steps, for error messages.
    pub fn names() -> String {
        Self::ALL.map(Self::name).join(", ")
    }

    fn prerequisites(self) -> &'static [Self] {
        match self {
            Self::Build | Self::Install | Self::Digests => &[],
            Self::Page | Self::Dist => &[Self::Install],
            Self::Doctests => &[Self::Build],
            Self::Rust | Self::Python | Self::Browser => &[Self::Build, Self::Install],
        }
    }

    /// Returns the foreground step during which this background step runs, if both are planned.
    fn host(self) -> Option<Self> {
        match self {
            Self::Install | Self::Page | Self::Dist => Some(Self::Build),
            // The first Rust tests mostly wait for child processes, which leaves CPU time for these steps.
            Self::Doctests | Self::Python => Some(Self::Rust),
            _ => None,
        }
    }
}

/// Sets or clears `RUMORMILL_FULL` for a test command, overriding the inherited environment.
pub fn set_full(command: &mut Command, full: bool) -> &mut Command {
    if full { command.env("RUMORMILL_FULL", "1") } else { command.env_remove("RUMORMILL_FULL") }
}

/// The steps to run.
pub struct Plan {
    steps: Vec<Step>,
    full: bool,
}

struct Outcome {
    step: Step,
    tally: Tally,
    wall: Duration,
    runner: Runner,
}

impl Plan {
    /// Plans the given steps and their prerequisites, or the whole suite if none is given.
    pub fn new(only: &[Step], full: bool) -> Self {
        let is_selected = |step: &Step| match only {
            [] => full || *step != Step::Digests,
            _ => only.iter().any(|chosen| chosen == step || chosen.prerequisites().contains(step)),
        };
        Self { steps: Step::ALL.into_iter().filter(is_selected).collect(), full }
    }

    /// Runs the steps, continuing after failures, and prints the summary. Returns whether all passed.
    pub fn run(&self) -> bool {
        let start = Instant::now();
        let mut outcomes: Vec<Outcome> = Vec::new();
        let is_planned = |step: &Step| self.steps.contains(step);
        for &step in self.steps.iter().filter(|step| !step.host().is_some_and(|host| is_planned(&host))) {
            let build_failed = outcomes.iter().any(|outcome| outcome.step == Step::Build && outcome.tally.failed > 0);
            if build_failed && step.prerequisites().contains(&Step::Build) {
                println!("\n== {}: not run, because the build failed", step.name());
                continue;
            }
            let guests = self.steps.iter().filter(|guest| guest.host() == Some(step));
            std::thread::scope(|scope| {
                let guests = scope.spawn(|| guests.map(|&guest| self.run_step(guest, true)).collect::<Vec<_>>());
                outcomes.push(self.run_step(step, false));
                for guest in guests.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
                    print!("{}", guest.runner.buffer.as_deref().unwrap_or_default());
                    outcomes.push(guest);
                }
            });
        }
        println!("{}", summary(&outcomes, start.elapsed()));
        outcomes.iter().all(|outcome| outcome.tally.failed == 0)
    }

    fn run_step(&self, step: Step, buffered: bool) -> Outcome {
        let start = Instant::now();
        let mut runner = Runner { buffer: buffered.then(String::new), ..Runner::default() };
        let mut tally = Tally::default();
        runner.print(&format!("\n== {}: {}", step.name(), step.about()));
        let result = match step {
            Step::Build => rust::build(&mut runner),
            Step::Install => install::all(&mut runner, self.needs()).map(|()| true),
            Step::Page => page::check(&mut runner, &mut tally),
            Step::Dist => page::rebuild(&mut runner, &mut tally),
            Step::Rust => rust::tests(&mut runner, &mut tally, self.full),
            Step::Doctests => rust::doctests(&mut runner, &mut tally, self.full),
            Step::Python => python::check(&mut runner, &mut tally),
            Step::Digests => rust::digests(&mut runner, &mut tally, self.full),
            Step::Browser => page::browser(&mut runner, &mut tally, self.full),
        };
        if let Err(error) = &result {
            runner.print(&format!("error: {error:#}"));
            runner.failures.push(Failure::from_text(&format!("{error:#}")));
        }
        // A failure outside any test, such as a compile error, counts as one failed test.
        if !result.unwrap_or(false) {
            tally.failed = tally.failed.max(1);
        }
        Outcome { step, tally, wall: start.elapsed(), runner }
    }

    /// Returns the dependencies that the planned steps need. `--only install` installs everything.
    fn needs(&self) -> Needs {
        let has = |step| self.steps.contains(&step) || self.steps == [Step::Install];
        let browser = has(Step::Browser);
        Needs {
            rust: has(Step::Rust),
            servers: has(Step::Rust) && self.full,
            python: has(Step::Python),
            node: browser || has(Step::Page) || has(Step::Dist),
            browser,
        }
    }
}

/// Formats the skipped tests, the table of steps, the failures and the final totals.
fn summary(outcomes: &[Outcome], wall: Duration) -> String {
    let mut lines = Vec::new();
    if outcomes.iter().any(|outcome| !outcome.tally.skips.is_empty()) {
        lines.push("\nSkipped tests:".into());
        lines.extend(outcomes.iter().flat_map(|outcome| &outcome.tally.skips).map(|skip| format!("  {skip}")));
    }
    let row = |name: &str, [passed, failed, skipped]: [u64; 3], wall: Duration, cpu: Duration, note: &str| {
        let (wall, cpu) = (wall.as_secs_f64(), cpu.as_secs_f64());
        format!("{name:<9} {passed:>7} {failed:>7} {skipped:>7} {wall:>8.1} {cpu:>8.1}{note}")
    };
    lines.push(format!(
        "\n{:<9} {:>7} {:>7} {:>7} {:>8} {:>8}",
        "step", "passed", "failed", "skipped", "wall s", "CPU s"
    ));
    for Outcome { step, tally, wall, runner } in outcomes {
        let note = match step {
            _ if runner.buffer.is_some() => "  (concurrent)",
            // Chromium does not reap all its subprocesses, so their CPU time is not counted.
            Step::Browser => "  (CPU time omits most of Chromium's)",
            _ => "",
        };
        lines.push(row(&step.name(), [tally.passed, tally.failed, tally.skipped], *wall, runner.cpu, note));
    }
    let sum = |count: fn(&Tally) -> u64| outcomes.iter().map(|outcome| count(&outcome.tally)).sum();
    let [passed, failed, skipped] = [sum(|tally| tally.passed), sum(|tally| tally.failed), sum(|tally| tally.skipped)];
    let cpu = outcomes.iter().map(|outcome| outcome.runner.cpu).sum();
    lines.push(row("total", [passed, failed, skipped], wall, cpu, ""));
    if failed > 0 {
        // Ignore the failures of steps that passed: such a step recovered from a failed command, e.g. an install.
        let failing = outcomes.iter().filter(|outcome| outcome.tally.failed > 0);
        let failures =
            failing.flat_map(|it| it.runner.failures.iter().map(|failure| (it.step.name(), failure.clone())));
        lines.push(format!("\n{}", failures::report(&failures.collect::<Vec<_>>())));
    }
    lines.push(format!("\n{passed} passed, {failed} failed, {skipped} skipped"));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::{Duration, Failure, Outcome, Plan, Runner, Step, Tally, summary};

    #[test]
    fn the_summary_lists_failures_only_for_failed_steps() {
        let outcome = |step, failed, text| Outcome {
            step,
            tally: Tally { passed: 2, failed, ..Tally::default() },
            wall: Duration::ZERO,
            runner: Runner { failures: vec![Failure::from_text(text)], ..Runner::default() },
        };
        let text =
            summary(&[outcome(Step::Install, 0, "recovered"), outcome(Step::Rust, 1, "a::b\nwhy")], Duration::ZERO);
        assert!(text.ends_with("0.0\n\nFAILED rust: a::b\n  why\n\n4 passed, 1 failed, 0 skipped"), "{text}");
    }

    #[test]
    fn digests_step_runs_only_in_the_full_suite() {
        assert_eq!(Plan::new(&[], true).steps, Step::ALL);
        assert!(!Plan::new(&[], false).steps.contains(&Step::Digests));
    }

    #[test]
    fn selecting_a_step_includes_its_prerequisites() {
        assert_eq!(Plan::new(&[Step::Browser], false).steps, [Step::Build, Step::Install, Step::Browser]);
        assert_eq!(Plan::new(&[Step::Digests, Step::Page], false).steps, [Step::Install, Step::Page, Step::Digests]);
    }
}
