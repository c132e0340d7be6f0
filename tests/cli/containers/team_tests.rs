//! `--test` and `--test-command`: the tests that a team has, before, during and after the faults.

use crate::support::project::Project;

/// After a restart, `/v/starts` has two letters, and `/v/up` is empty for five seconds.
const SERVICES: &str = "
volumes: {v: }
x-all: &all {image: 'sh:1', volumes: ['v:/v', './suite:/suite']}
services:
  app:
    <<: *all
    command: sh -c 'printf x >>/v/starts; >/v/up; sleep 5; echo >/v/up; exec sleep infinity'
    healthcheck: {test: test -s /v/up, interval: 6s}
  tests: {<<: *all, command: /suite, depends_on: [app]}
";

const RUN: &str = "run compose.yaml --json --within 15s --stay 5s --fault 'kill app for 2s'";
const IS_FIRST_START: &str = "read starts </v/starts || :; test $starts = x || { echo FAILED test_cart; exit 1; }";

fn project(suite: &str) -> Project {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", SERVICES);
    project.script("suite", &format!("set -e; {suite}"));
    project
}

#[test]
fn tests_may_fail_during_the_faults() {
    let project = project("test -s /v/up || { echo it is down; exit 1; }");
    for (option, is_load) in [("", true), ("--test-load=false", false)] {
        project.run(&format!("{RUN} --settle 5s --test tests {option}")).expect(0);
        assert_eq!(project.log("latest").contains(&"tests: it is down".into()), is_load);
    }
}

#[test]
fn tests_must_pass_again_afterwards() {
    let project = project(IS_FIRST_START);
    for option in ["--test tests", "--test-command 'app: /suite'"] {
        project
            .run(&format!("{RUN} --no-record {option}"))
            .expect(1)
            .expect_stdout(&["no longer pass", "FAILED test_cart"]);
    }
    project.script("suite", "read starts </v/starts; test $starts = x || sleep 9999");
    project.run(&format!("{RUN} --no-record --test tests")).expect(1).expect_stdout(&["did not end"]);
}

#[test]
fn tests_that_fail_without_faults_are_an_error() {
    let output = project("echo FAILED test_login; exit 1").run("explore compose.yaml --test tests");
    output.expect(2).expect_stderr(&["fail without any fault", "FAILED test_login"]);
}

#[test]
fn tests_that_leave_data_behind_are_not_blamed_but_still_judge() {
    let create = "test ! -s /v/user; echo alice >/v/user; sleep 3; test -s /v/up";
    for (clean_up, remark) in [(":", "cannot run twice"), (": >/v/user", "an interrupted run leaves")] {
        for (check, code) in [(":", 0), (IS_FIRST_START, 1)] {
            let project = project(&format!("{create}; {check}; {clean_up}"));
            project.run(&format!("{RUN} --no-record --test tests")).expect(code).expect_stderr(&[remark]);
        }
    }
}

#[test]
fn a_service_that_looks_like_a_test_gets_a_hint_and_no_faults() {
    let project = project(&format!("test -s /v/up; sleep 30; {IS_FIRST_START}"));
    project.run(&format!("{RUN} --no-record")).expect(0).expect_stderr(&["add --test tests"]);
}

#[test]
fn one_lucky_pass_is_no_recovery() {
    let is_lucky = "printf x >>/v/runs; read runs </v/runs || :; test $((${#runs} % 3)) = 0";
    let project = project(&format!("{is_lucky} || {{ {IS_FIRST_START}; }}"));
    project.run(&format!("{RUN} --no-record --test tests")).expect(1).expect_stdout(&["FAILED test_cart"]);
}

#[test]
fn tests_have_recovered_with_their_first_pass() {
    let project = project("test -s /v/up");
    let explore =
        "explore compose.yaml --test tests --json --within 15s --stay 30s --outage 3s --seeds 1..1 --threads 1";
    let found = project.run(&format!("{explore} --duration 1s")).expect(0).json();
    let rows = found["table"]["rows"].as_array().unwrap();
    let cells = &rows.iter().find(|row| row["fault"] == "kill app for 2s").unwrap()["cells"];
    let [app, tests] = [0, 1].map(|column| cells[column]["seconds"].as_f64().unwrap_or_else(|| panic!("{cells}")));
    assert!(tests < app + 1.0, "{cells}");
}
