//! From a failure to its fix: the screen that ends a search, the commands on it, and `rumormill verify`.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::{CommandOutput, Running, folder, root, rumormill};

fn run(folder: &Path, line: &str) -> CommandOutput {
    crate::support::run(folder, line.split(' '))
}

/// Asserts that a search has ended with one screen, and returns that.
pub fn screen_of(search: CommandOutput) -> String {
    let screen = search.expect(1).out.replace(env!("CARGO_BIN_EXE_rumormill"), "rumormill");
    assert!(screen.starts_with("FAILED: ") && screen.lines().count() <= 25, "{screen}");
    assert!(screen.lines().all(|line| line.chars().count() <= 120), "{screen}");
    screen
}

/// Runs each command at the end of a screen as it is printed, and returns their purposes.
pub fn run_printed_commands(screen: &str, command: impl Fn() -> std::process::Command) -> Vec<&str> {
    let printed = screen.lines().filter_map(|line| line.split_once(':')).filter_map(|(purpose, line)| {
        Some((purpose, shlex::split(line.trim_start().strip_prefix("rumormill ")?).unwrap()))
    });
    let run = |(purpose, words): (_, Vec<String>)| {
        let mut command = command();
        command.args(words);
        if purpose == "Watch it" {
            let mut lab = Running::spawn(command.env("BROWSER", "true"));
            assert!(lab.lines().any(|line| line.contains("http://")), "{purpose}");
            lab.interrupt(Duration::from_secs(60));
        } else {
            let code = i32::from(["See all steps", "Test your fix"].contains(&purpose));
            crate::support::finish(command.spawn().unwrap()).expect(code);
        }
        purpose
    };
    printed.map(run).collect()
}

#[test]
fn a_failure_of_raft_has_one_screen_with_its_cause_and_commands_that_work() {
    let folder = folder();
    let screen = screen_of(run(folder.path(), "explore raft --bug always-truncates"));
    assert!(
        screen.contains("[0 1], 1 committed → [0], 1 committed") && screen.contains("runs that branch off"),
        "{screen}"
    );
    let purposes = run_printed_commands(&screen, || rumormill(folder.path()));
    assert_eq!(purposes, ["Watch it", "See all steps", "Test your fix"]);

    let long = run(folder.path(), "explore raft --bug always-truncates --steps --verbose").expect(1).out;
    assert!(long.contains("seeds") && long.contains(" steps") && long.lines().count() > 30, "{long}");
}

#[test]
fn a_pass_says_what_was_checked_and_what_was_not_tried() {
    let passed = run(folder().path(), "explore flood-faults --peers 4 --seeds 1..5 --no-guidance").expect(0).out;
    assert!(passed.starts_with("No failure in 5 runs"), "{passed}");
    let untried = passed.lines().find_map(|line| line.strip_prefix("Not tried:")).unwrap();
    assert!(passed.contains("\nChecked:") && untried.contains("disk faults"), "{passed}");
    assert!(!passed.contains("handlers"), "{passed}");
}

/// Saves a failure of a copy of the ticket example, whose code the test can change.
fn save_tickets(folder: &Path) -> String {
    fs::copy(root().join("tests/cli/programs/tickets.py"), folder.join("tickets.py")).unwrap();
    let found = run(folder, "explore tickets.py --peers 2 --json").expect(1).json();
    found["failure"]["file"].as_str().unwrap().into()
}

fn edit(folder: &Path, old: &str, new: &str) {
    let code = fs::read_to_string(folder.join("tickets.py")).unwrap();
    assert!(code.contains(old), "{old}");
    fs::write(folder.join("tickets.py"), code.replace(old, new)).unwrap();
}

#[test]
fn verify_is_not_fooled_by_other_timing_and_confirms_a_fix() {
    let folder = folder();
    let file = save_tickets(folder.path());
    edit(folder.path(), "DELAY = 0.0", "DELAY = 0.25");
    let replay = run(folder.path(), &format!("run {file} --no-record")).expect(0);
    assert!(format!("{replay:?}").contains("may be mere timing"), "{replay:#?}");
    run(folder.path(), &format!("verify {file}")).expect(1).expect_stdout(&["still fails: the saved run passes"]);

    edit(folder.path(), "IS_DURABLE = False", "IS_DURABLE = True");
    let verdict = run(folder.path(), "verify failures --json").expect(0).json()["failures"][0].take();
    assert!(verdict["status"] == "fixed" && verdict["confidence"].as_f64().unwrap() >= 0.99, "{verdict:#}");
}

#[test]
fn verify_tries_faults_that_the_saved_failure_lacks() {
    let folder = folder();
    save_tickets(folder.path());
    // A crash is now harmless, but a duplicated reply counts twice.
    edit(folder.path(), "IS_DURABLE = False", "IS_DURABLE = True");
    edit(folder.path(), "self.tickets[asked]", "self.tickets[cx.now]");
    run(folder.path(), "verify failures").expect(1).expect_stdout(&["a new search has the same finding"]);
}

#[test]
fn verify_confirms_no_fix_of_a_property_that_is_skipped_or_gone() {
    let folder = folder();
    save_tickets(folder.path());
    let unchecked = ["cannot tell: tickets_are_unique was not checked"];
    run(folder.path(), "verify failures --check none --confidence 0.5").expect(3).expect_stdout(&unchecked);
    edit(folder.path(), "@always_each", "");
    run(folder.path(), "verify failures --confidence 0.5").expect(3).expect_stdout(&unchecked);
}

#[test]
fn verify_cannot_tell_without_time_or_without_a_rate() {
    let folder = folder();
    let file =
        run(folder.path(), "explore raft --bug always-truncates --json").expect(1).json()["failure"]["file"].take();
    let verify = |options: &str| run(folder.path(), &format!("verify failures --bug none {options}"));
    verify("--time-budget 1ns").expect(3).expect_stdout(&["cannot tell", "Raise --time-budget"]);
    verify("--confidence 0.9").expect(0).expect_stdout(&["fixed, with 9"]);

    let path = folder.path().join(file.as_str().unwrap()).with_extension("json");
    let mut saved: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    saved.as_object_mut().unwrap().remove("neighbours").unwrap();
    fs::write(&path, saved.to_string()).unwrap();
    verify("--confidence 0.9").expect(3).expect_stdout(&["does not say how many used to fail"]);
}
