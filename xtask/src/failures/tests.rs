//! Tests of failure extraction, on abridged output from each tool.

use super::{FAILURES_MAX, Failure, LINE_CHARS_MAX, LINES_MAX, find, report};

#[track_caller]
fn check(output: &str, expected: &str) {
    let failures: Vec<_> = find("tool --flag", output).into_iter().map(|failure| ("step".into(), failure)).collect();
    assert_eq!(report(&failures), expected.trim_start());
}

#[test]
fn nextest_failures_are_extracted() {
    let output = "
        FAIL [   0.342s] (1/3) demo fails
        PASS [   0.009s] (2/3) demo passes
 TERMINATING [>  2.000s] (───) demo hangs
     TIMEOUT [   2.010s] (3/3) demo hangs
     Summary [   2.040s] 3 tests run: 1 passed, 1 failed, 1 timed out, 0 skipped
        FAIL [   0.342s] (1/3) demo fails
  stdout ───

    running 1 test
    test result: FAILED. 0 passed; 1 failed; 0 ignored; 0 measured; 3 filtered out; finished in 0.32s
  stderr ───
    thread 'fails' (17016) panicked at src/lib.rs:6:51:
    3 sums differ
    stack backtrace:
       0: demo::fails
                 at ./src/lib.rs:6:51
    note: Some details are omitted, run with `RUST_BACKTRACE=full` for a verbose backtrace.

     TIMEOUT [   2.010s] (3/3) demo hangs
    (test timed out)

error: test run failed";
    let expected = "
FAILED step: demo fails
      thread 'fails' (17016) panicked at src/lib.rs:6:51:
      3 sums differ
FAILED step: demo hangs
      (test timed out)";
    check(output, expected);
}

#[test]
fn doctest_failures_are_extracted() {
    let output = "
failures:

---- src/lib.rs - a (line 1) stdout ----
error[E0425]: cannot find value `b` in this scope
Couldn't compile the test.

failures:
    src/lib.rs - a (line 1)

error: doctest failed, to rerun pass `--doc`";
    let expected = "
FAILED step: src/lib.rs - a (line 1)
  error[E0425]: cannot find value `b` in this scope
  Couldn't compile the test.";
    check(output, expected);
}

#[test]
fn pytest_failures_are_extracted() {
    let output = "
======== ERRORS ========
___ ERROR at setup of test_setup ___
E   OSError: no disk
======= FAILURES =======
_ test_sum _
_ _ _ _ _ _
E   assert (1 + 1) == 3
=== 1 failed, 1 error in 0.07s ===";
    let expected = "
FAILED step: ERROR at setup of test_setup
  E   OSError: no disk
FAILED step: test_sum
  _ _ _ _ _ _
  E   assert (1 + 1) == 3";
    check(output, expected);
}

#[test]
fn vitest_failures_are_extracted() {
    let output = "
⎯⎯⎯⎯⎯⎯⎯ Failed Tests 1 ⎯⎯⎯⎯⎯⎯⎯

\x1b[41m FAIL \x1b[49m a.test.ts > adds
AssertionError: expected 2 to be 3

⎯⎯⎯⎯⎯⎯⎯[1/1]⎯
      Tests  1 failed (1)";
    check(output, "FAILED step: a.test.ts > adds\n  AssertionError: expected 2 to be 3");
}

#[test]
fn browser_failures_are_extracted() {
    let output = "
page.e2e.mjs
FAILED  page.e2e.mjs: the console has no error: not true after 0 ms
        TypeError: a is null
ok      the next check

FAILED  page         9.1 s  1 passed, 1 failed, 0 skipped
1 passed, 1 failed, 0 skipped";
    let expected = "
FAILED step: page.e2e.mjs: the console has no error: not true after 0 ms
          TypeError: a is null";
    check(output, expected);
}

#[test]
fn compiler_errors_are_extracted() {
    let output = "
   Compiling demo v0.1.0
\x1b[91merror[E0308]\x1b[0m: mismatched types
 --> src/lib.rs:9:36
warning: unused variable: `a`
 --> src/lib.rs:1:1
error: could not compile `demo` (lib) due to 1 previous error";
    let expected = "
FAILED step: error[E0308]: mismatched types
   --> src/lib.rs:9:36
FAILED step: error: could not compile `demo` (lib) due to 1 previous error";
    check(output, expected);
}

#[test]
fn unrecognized_output_is_reported_under_its_command() {
    check("a.py:1: error: Missing return\n", "FAILED step: tool --flag\n  a.py:1: error: Missing return");
    check("", "FAILED step: tool --flag");
}

#[test]
fn truncated_report_keeps_panic_messages() {
    let (log, long) = ("log\n".repeat(500), "é".repeat(5000));
    let failure = Failure::from_text(&format!("name\n{log}thread 'a' panicked at a.rs\nwhy {long} not\n{log}last"));
    for count in [1, 7, FAILURES_MAX, 1000] {
        let text = report(&vec![("step".into(), failure.clone()); count]);
        assert!(text.lines().count() <= LINES_MAX + FAILURES_MAX + 1, "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= LINE_CHARS_MAX), "{text}");
        for part in ["name\n  thread 'a' panicked at a.rs\n  why é", "é not\n", "lines omitted]", "\n  last"] {
            assert_eq!(text.matches(part).count(), count.min(FAILURES_MAX), "{part} in {text}");
        }
        assert_eq!(text.ends_with("and 970 more; see the output above"), count == 1000);
    }
}
