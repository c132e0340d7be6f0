//! Counts test results in the output of test runners.

use std::collections::BTreeMap;

use crate::tiers::Tier;

/// The results of one step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Tests that ran and passed.
    pub passed: u64,
    /// Tests that failed or timed out.
    pub failed: u64,
    /// Tests that are ignored, left out or could not run.
    pub skipped: u64,
    /// The name and reason of each skipped test, where the runner reports them.
    pub skips: Vec<String>,
    /// How many tests of each tier the command has not selected.
    pub left_out: BTreeMap<Tier, u64>,
}

impl Tally {
    pub fn leave_out(&mut self, tier: Tier, count: u64) {
        self.skipped += count;
        *self.left_out.entry(tier).or_default() += count;
    }

    pub fn skip(&mut self, name: &str, reason: &str) {
        self.skipped += 1;
        self.skips.push(format!("{name}: {reason}"));
    }

    /// Parses one line of output from libtest, nextest, pytest, vitest or the browser test runner.
    pub fn read(&mut self, line: &str) {
        let line = strip_colors(line);
        if let Some(skip) = skip(&line) {
            self.skips.push(skip);
        }
        let Some(counts) = summary(&line) else { return };
        let words: Vec<&str> = counts.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
        for pair in words.windows(2) {
            match (pair[0].parse::<u64>(), pair[1]) {
                (Ok(count), "passed") => self.passed += count,
                // nextest also reports "timed out" and "exec failed". pytest reports "errors" outside a test's body.
                (Ok(count), "failed" | "timed" | "exec" | "error" | "errors") => self.failed += count,
                (Ok(count), "skipped" | "ignored" | "todo") => self.skipped += count,
                _ => {}
            }
        }
    }

    /// Recounts each test listed in `report` as skipped instead of passed. Its lines are `name<TAB>reason`.
    pub fn reclassify(&mut self, report: &str) {
        let mut tests: Vec<(&str, &str)> = report.lines().filter_map(|line| line.split_once('\t')).collect();
        tests.sort_unstable();
        tests.dedup_by_key(|(name, _)| *name);
        for (name, reason) in tests {
            self.passed = self.passed.saturating_sub(1);
            self.skip(name, reason);
        }
    }
}

/// Returns the counts in a runner's summary line. Ignores an indented libtest summary: it is the captured output of a
/// failed test, which nextest already counts.
fn summary(line: &str) -> Option<&str> {
    let nextest = || {
        let (_, counts) = line.trim().strip_prefix("Summary [")?.split_once(" run: ")?;
        // The last count is that of the skipped tests, which were counted when the others were chosen.
        Some(counts.rsplit_once(", ")?.0)
    };
    let browser = || (line.starts_with(|c: char| c.is_ascii_digit()) && line.contains(" passed, ")).then_some(line);
    let pytest = || line.strip_prefix("==")?.strip_suffix("==");
    let vitest = || line.trim().strip_prefix("Tests ");
    line.strip_prefix("test result:").or_else(vitest).or_else(nextest).or_else(pytest).or_else(browser)
}

/// Returns the test's name and the reason, if the line reports a skip.
fn skip(line: &str) -> Option<String> {
    let libtest = || Some(line.strip_prefix("test ")?.split_once(" ... ignored")?.0);
    let ignored = libtest().map(|name| format!("{name}: marked as ignored"));
    ignored.or_else(|| line.strip_prefix("SKIPPED ").map(str::to_owned))
}

/// Splits a nextest line such as `PASS [ 0.5s] (3/9) binary test` into status, seconds and test name.
pub fn nextest_status(line: &str) -> Option<(&str, Option<f64>, &str)> {
    let (status, rest) = line.trim().split_once(" [")?;
    let (time, rest) = rest.split_once("] ")?;
    let name = rest.strip_prefix('(').and_then(|rest| rest.split_once(") ")).map_or(rest, |(_, name)| name);
    let seconds = time.trim().strip_suffix('s').and_then(|seconds| seconds.parse().ok());
    let is_status = status.starts_with(char::is_uppercase) && !status.contains(char::is_lowercase);
    is_status.then_some((status, seconds, name.trim()))
}

/// Removes ECMA-48 colour sequences.
pub fn strip_colors(line: &str) -> String {
    let mut plain = String::with_capacity(line.len());
    let mut rest = line;
    while let Some((before, after)) = rest.split_once("\x1b[") {
        plain.push_str(before);
        rest = after.split_once('m').map_or("", |(_, rest)| rest);
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::{Tally, nextest_status};

    fn read(output: &str) -> Tally {
        let mut tally = Tally::default();
        output.lines().for_each(|line| tally.read(line));
        tally
    }

    fn count(output: &str) -> (u64, u64, u64) {
        let tally = read(output);
        (tally.passed, tally.failed, tally.skipped)
    }

    #[test]
    fn test_runner_summaries_are_counted() {
        assert_eq!(
            count("test result: FAILED. 12 passed; 2 failed; 1 ignored; 0 measured; 7 filtered out"),
            (12, 2, 1)
        );
        assert_eq!(count("\x1b[2m Tests \x1b[22m \x1b[31m1 failed\x1b[39m | 33 passed | 2 skipped (36)"), (33, 1, 2));
        assert_eq!(
            count(" Summary [ 9.1s] 9 tests run: 6 passed (1 slow), 2 failed, 1 timed out, 4 skipped"),
            (6, 3, 0)
        );
        assert_eq!(count("9 passed, 0 failed, 1 skipped"), (9, 0, 1));
        assert_eq!(count("===== 1 failed, 7 passed, 3 skipped, 1 warning, 2 errors in 0.12s ====="), (7, 3, 3));
    }

    #[test]
    fn non_summary_lines_are_not_counted() {
        let echoed = "    test result: FAILED. 0 passed; 1 failed";
        for line in [echoed, "test a ... ok", " Test Files  5 passed (5)", "", "4 passed", "Tests", "\x1b["] {
            assert_eq!(read(line), Tally::default(), "{line:?}");
        }
    }

    #[test]
    fn tally_records_skip_names_and_reasons() {
        let tally = read("test src/lib.rs - c (line 3) ... ignored\nSKIPPED d: no e");
        let expected = ["src/lib.rs - c (line 3): marked as ignored", "d: no e"];
        assert_eq!(tally.skips, expected);
    }

    #[test]
    fn reclassify_counts_each_skipped_test_once() {
        let mut tally = read("5 passed, 0 failed, 1 skipped");
        tally.reclassify("b\tno broker\na\tno Python\nb\tno broker\n");
        assert_eq!((tally.passed, tally.skipped), (3, 3));
        assert_eq!(tally.skips, ["a: no Python", "b: no broker"]);
    }

    #[test]
    fn only_finished_tests_have_a_duration() {
        assert_eq!(nextest_status("  PASS [   1.500s] ( 3/90) sim a::b"), Some(("PASS", Some(1.5), "sim a::b")));
        assert_eq!(nextest_status("  SLOW [> 60.000s] sim a::b"), Some(("SLOW", None, "sim a::b")));
        assert_eq!(nextest_status("  Summary [   1.500s] 1 test run: 1 passed"), None);
    }
}
