//! The examples of Compose files, which also show that nothing needs root.

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::support::project::Project;
use crate::support::{CommandOutput, finish};

const NOBODY: u32 = 65_534;

fn as_ordinary_user(project: &Project, fixed: &str, words: &str) -> CommandOutput {
    let mut command = Command::new(project.path().join("rumormill"));
    command.current_dir(project.path()).env_clear().env("HOME", project.path()).env("FIXED", fixed);
    if project.path().metadata().unwrap().uid() == 0 {
        command.uid(NOBODY).gid(NOBODY);
    }
    finish(command.args(words.split(' ')).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
}

fn copy_of(example: &str) -> Project {
    let project = Project::empty();
    project.shell(&format!("cp \"$EXAMPLES/{example}/compose.yaml\" {:?} .", env!("CARGO_BIN_EXE_rumormill")));
    project.shell(&format!("python3 \"$EXAMPLES/{example}/make_images.py\" images; chmod -R a+rwX ."));
    project
}

fn a_crash_runs_a_job_twice_unless_fixed(example: &str, duration: &str) {
    let project = copy_of(example);
    let explore = format!("explore compose.yaml --threads 1 --duration {duration}");
    let found = as_ordinary_user(&project, "0", &format!("{explore} --crashes")).expect(1);
    assert!(!found.out.contains("Two runs with these settings differ"), "{}", found.out);
    found.expect_stdout(&["\"No job runs twice\" fails at tester", "worker restarts", "its last step"]);
    as_ordinary_user(&project, "1", &format!("{explore} --power-cuts --no-guidance --seeds 1..40")).expect(0);
}

#[test]
fn the_small_queue_passes_once_it_is_fixed() {
    let explore = "explore compose.yaml --threads 1 --duration 1s --power-cuts --no-guidance --seeds 1..2";
    as_ordinary_user(&copy_of("small"), "1", explore).expect(0);
}

#[test]
fn the_small_queue_runs_a_job_twice() {
    a_crash_runs_a_job_twice_unless_fixed("small", "1s");
}

#[test]
fn the_queue_with_postgresql() {
    a_crash_runs_a_job_twice_unless_fixed("jobs", "10s");
}
