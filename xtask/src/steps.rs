//! The steps of the test suite: their order, their concurrency and their summary.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::command::Runner;
use crate::failures::{self, Failure};
use crate::install::{self, Needs};
use crate::suites::Suite;
use crate::tally::Tally;
use crate::tiers::{Selection, Tier};
use crate::{page, python, rust};

/// One part of the test suite; [`Step::about`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Build,
    Install,
    Page,
    Dist,
    Lints,
    Rust,
    Doctests,
    Python,
    Digests,
    Browser,
}

impl Step {
    /// Every step, in the order of the summary.
    pub const ALL: [Self; 10] = [
        Self::Build,
        Self::Install,
        Self::Page,
        Self::Dist,
        Self::Lints,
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
            Self::Dist => "builds the page and compares it with the committed crates/lab-server/dist",
            Self::Lints => "checks the Python code with ruff and mypy",
            Self::Rust => "runs the Rust unit and integration tests with nextest",
            Self::Doctests => "runs the examples in Rust doc comments",
            Self::Python => "runs the tests of the Python package with pytest",
            Self::Digests => "checks the pinned digests in an unoptimized build",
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

    /// Whether the table of tiers has this step by its name. It has the Rust tests by their binaries.
    pub const fn is_suite(self) -> bool {
        !matches!(self, Self::Build | Self::Install | Self::Rust)
    }

    fn has_work(self, selection: &Selection) -> bool {
        !self.is_suite() || selection.needs(&self.name())
    }

    fn prerequisites(self) -> &'static [Self] {
        match self {
            Self::Build | Self::Install | Self::Digests => &[],
            Self::Page | Self::Dist | Self::Lints => &[Self::Install],
            Self::Doctests => &[Self::Build],
            Self::Rust | Self::Python | Self::Browser => &[Self::Build, Self::Install],
        }
    }

    /// Returns the foreground step during which this background step runs, if both are planned.
    fn host(self) -> Option<Self> {
        match self {
            Self::Install | Self::Page | Self::Dist | Self::Lints => Some(Self::Build),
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
    selection: Selection,
    suites: Vec<Suite>,
}

struct Outcome {
    step: Step,
    tally: Tally,
    wall: Duration,
    runner: Runner,
}

impl Plan {
    /// Plans the given steps and their prerequisites, or all steps with selected tests if none is given.
    pub fn new(only: &[Step], selection: Selection, suites: Vec<Suite>) -> Result<Self> {
        for step in only {
            let name = step.name();
            ensure!(
                step.has_work(&selection),
                "{name} is in another tier; run `{} --only {name}`",
                Tier::of(&name, "")?.command()
            );
        }
        let is_planned = |step: &Step| match only {
            [] => step.has_work(&selection),
            _ => only.iter().any(|chosen| chosen == step || chosen.prerequisites().contains(step)),
        };
        let steps = Step::ALL.into_iter().filter(is_planned).collect();
        Ok(Self { steps, selection, suites })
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
        let full = self.selection.is_full();
        let result = match step {
            Step::Build => rust::build(&mut runner, &self.selection, &self.suites),
            Step::Install => install::all(&mut runner, self.needs()).map(|()| true),
            Step::Page => page::check(&mut runner, &mut tally),
            Step::Dist => page::rebuild(&mut runner, &mut tally),
            Step::Lints => python::lint(&mut runner),
            Step::Rust => rust::tests(&mut runner, &mut tally, &self.selection, &self.suites),
            Step::Doctests => rust::doctests(&mut runner, &mut tally, full),
            Step::Python => python::tests(&mut runner, &mut tally, &self.selection),
            Step::Digests => rust::digests(&mut runner, &mut tally, full),
            Step::Browser => page::browser(&mut runner, &mut tally, &self.selection),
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

    /// Returns the dependencies that the planned steps need. `--only install` installs those of the whole selection.
    fn needs(&self) -> Needs {
        let installs_all = self.steps == [Step::Install];
        let has = |step: Step| self.steps.contains(&step) || installs_all && step.has_work(&self.selection);
        let browser = has(Step::Browser);
        Needs {
            tier: self.selection.tools(),
            rust: has(Step::Rust),
            python: has(Step::Python) || has(Step::Lints),
            node: browser || has(Step::Page) || has(Step::Dist),
            browser,
        }
    }
}

/// Describes the tests and the whole steps of a tier that have not run, if there are any.
fn left_out(tier: Tier, outcomes: &[Outcome]) -> Option<String> {
    let mut parts = Vec::new();
    let tests: u64 = outcomes.iter().filter_map(|outcome| outcome.tally.left_out.get(&tier)).sum();
    if tests > 0 {
        // See `Suite::written_tests`.
        parts.push(format!("at least {tests} tests"));
    }
    let absent = Step::ALL.into_iter().filter(|step| outcomes.iter().all(|outcome| outcome.step != *step));
    let steps: Vec<_> = absent.map(Step::name).filter(|name| Tier::of(name, "").ok() == Some(tier)).collect();
    if !steps.is_empty() {
        parts.push(format!("all of: {}", steps.join(", ")));
    }
    (!parts.is_empty()).then(|| format!("Left to `{}`: {}", tier.command(), parts.join(", and ")))
}

/// Formats the skipped tests, the table of steps, the failures and the final totals.
fn summary(outcomes: &[Outcome], wall: Duration) -> String {
    let mut lines = Vec::new();
    if outcomes.iter().any(|outcome| !outcome.tally.skips.is_empty()) {
        lines.push("\nSkipped tests:".into());
        lines.extend(outcomes.iter().flat_map(|outcome| &outcome.tally.skips).map(|skip| format!("  {skip}")));
    }
    let left_out: Vec<_> = Tier::ALL.into_iter().filter_map(|tier| left_out(tier, outcomes)).collect();
    if !left_out.is_empty() {
        lines.push(format!("\n{}", left_out.join("\n")));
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn steps(only: &[Step], selection: Selection) -> Result<Vec<Step>> {
        Plan::new(only, selection, Vec::new()).map(|plan| plan.steps)
    }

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
    fn the_summary_counts_the_tests_of_other_tiers() {
        let mut tally = Tally::default();
        tally.leave_out(Tier::Full, 7);
        let outcome = Outcome { step: Step::Rust, tally, wall: Duration::ZERO, runner: Runner::default() };
        let text = summary(&[outcome], Duration::ZERO);
        assert!(text.contains("Left to `cargo xtask test --full`: at least 7 tests, and all of: digests\n"), "{text}");
        assert!(text.ends_with("0 passed, 0 failed, 7 skipped"), "{text}");
    }

    #[test]
    fn the_quick_tier_needs_neither_node_nor_a_browser() {
        assert_eq!(steps(&[], Selection::Everything).unwrap(), Step::ALL);
        let quick = steps(&[], Selection::Tier(Tier::Quick)).unwrap();
        assert_eq!(quick, [Step::Build, Step::Install, Step::Rust, Step::Python]);
        let error = steps(&[Step::Browser], Selection::Tier(Tier::Quick)).unwrap_err().to_string();
        assert!(error.contains("cargo xtask test --ci --only browser"), "{error}");
    }

    #[test]
    fn selecting_a_step_includes_its_prerequisites() {
        let only = |chosen| steps(chosen, Selection::Everything).unwrap();
        assert_eq!(only(&[Step::Browser]), [Step::Build, Step::Install, Step::Browser]);
        assert_eq!(only(&[Step::Digests, Step::Page]), [Step::Install, Step::Page, Step::Digests]);
    }
}
