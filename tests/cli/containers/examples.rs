//! The examples of Compose files, which also show that nothing needs root.

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::support::project::Project;
use crate::support::{CommandOutput, finish};

const NOBODY: u32 = 65_534;

fn as_ordinary_user(project: &Project, (name, value): (&str, &str), words: &str) -> CommandOutput {
    let mut command = Command::new(project.path().join("rumormill"));
    command.current_dir(project.path()).env_clear().env("HOME", project.path()).env(name, value);
    command.env("PATH", "/usr/bin:/bin");
    if project.path().metadata().unwrap().uid() == 0 {
        command.uid(NOBODY).gid(NOBODY);
    }
    finish(command.args(shlex::split(words).unwrap()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
}

fn copy_of(example: &str) -> Project {
    let project = Project::empty();
    project.shell(&format!("cp \"$EXAMPLES/{example}\"/*.yaml {:?} .", env!("CARGO_BIN_EXE_rumormill")));
    project.shell(&format!("python3 \"$EXAMPLES/{example}/make_images.py\" images; chmod -R a+rwX ."));
    project
}

fn a_crash_runs_a_job_twice_unless_fixed(example: &str, duration: &str) {
    let project = copy_of(example);
    let explore = format!("explore compose.yaml --threads 1 --table=false --duration {duration}");
    let found = as_ordinary_user(&project, ("FIXED", "0"), &format!("{explore} --crashes")).expect(1);
    assert!(!found.out.contains("Two runs with these settings differ"), "{}", found.out);
    found.expect_stdout(&["\"No job runs twice\" fails at tester", "worker  restarts", "Cause: at"]);
    as_ordinary_user(&project, ("FIXED", "1"), &format!("{explore} --power-cuts --no-guidance --seeds 1..40"))
        .expect(0);
}

#[test]
fn the_small_queue_passes_once_it_is_fixed() {
    let explore =
        "explore compose.yaml --threads 1 --table=false --duration 1s --power-cuts --no-guidance --seeds 1..4";
    as_ordinary_user(&copy_of("small"), ("FIXED", "1"), explore).expect(0);
}

#[test]
fn the_small_queue_runs_a_job_twice() {
    a_crash_runs_a_job_twice_unless_fixed("small", "1s");
}

#[test]
fn the_queue_with_postgresql() {
    a_crash_runs_a_job_twice_unless_fixed("jobs", "10s");
}

#[test]
fn a_part_of_the_shop_never_reconnects() {
    let short = "--outage 3s --within 20s --stay 5s";
    let explore = format!("explore compose.yaml --without proxy,worker --threads 1 {short} --seeds 1..1");
    let found = as_ordinary_user(&copy_of("shop"), ("BUG", "no-reconnect"), &explore).expect(1).out;
    let row = |fault: &str| found.lines().find(|line| line.starts_with(fault)).unwrap_or_else(|| panic!("{found}"));
    assert!(row("kill db for 2s").ends_with("never recovers") && !row("kill api for 2s").contains("never"), "{found}");
}

mod the_whole_shop {
    use super::{as_ordinary_user, copy_of};

    fn explore(bug: &str, options: &str) -> crate::support::CommandOutput {
        as_ordinary_user(&copy_of("shop"), ("BUG", bug), &format!("explore -f compose.yaml --seeds 1..4 {options}"))
    }

    #[test]
    fn health_checks_find_four_bugs() {
        explore("no-reconnect", "").expect(1).expect_stdout(&["api never recovers"]);
        explore("no-timeout", "").expect(1).expect_stdout(&["worker never recovers"]);
        explore("start-order", "").expect(1).expect_stdout(&["api never gets ready"]);
        explore("stops-consuming", "").expect(1).expect_stdout(&["worker never recovers"]);
    }

    #[test]
    fn requests_find_two_bugs() {
        explore("early-ack", "-f orders.yaml").expect(1).expect_stdout(&["its id never appears"]);
        explore("double-retry", "-f orders.yaml").expect(1).expect_stdout(&["more than once"]);
    }

    #[test]
    fn the_correct_shop_passes() {
        explore("", "-f orders.yaml --test tests").expect(0);
    }
}
