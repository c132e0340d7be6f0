//! The rules of test templates. The commands check them, through files in a volume of both hosts.

use crate::support::project::Project;

const EXPLORE: &str = "explore compose.yaml --duration 2s --threads 1 --table=false";

/// Each command is `HOST/TEMPLATE/NAME` with its script.
fn project(commands: &[(&str, &str)]) -> Project {
    let project = Project::with_shell(&["flock", "date"]);
    project.script("entry", "sleep 1; : >/v/up; setup_complete; exec sleep infinity");
    let service = |name| {
        let volumes = format!("[./entry:/entry:ro, ./{name}:/opt/antithesis/test/v1, v:/v]");
        format!("  {name}: {{image: 'sh:1', command: /entry, working_dir: /v, volumes: {volumes}}}\n")
    };
    project.write("compose.yaml", &format!("volumes: {{v: }}\nservices:\n{}{}", service("a"), service("b")));
    commands.iter().for_each(|(path, body)| project.script(path, &format!("set -e; {body}")));
    project
}

#[test]
fn commands_run_by_the_rules_of_their_prefixes() {
    let first = "test -e up; test ! -e first; sleep 1; : >first";
    let work = "test -e first; test ! -e closed; exec 3>busy; flock -sn 3; echo >>begun; sleep 0.4; echo >>ended";
    let driver = |lock| format!("test ! -e single; : >driven; exec 4>driving; flock -n {lock} 4; {work}");
    let closing = "test ! -e closed; : >closed; flock -n busy sleep 0";
    let lines = "lines() { n=0; while read _; do n=$((n + 1)); done <$1; echo $n; }";
    let project = project(&[
        ("a/main/first_a", first),
        ("b/main/first_b", first),
        ("a/main/parallel_driver_a", &driver("-s")),
        ("b/main/serial_driver_b", &driver("-x")),
        ("a/main/singleton_driver_a", &format!("test ! -e driven; test ! -e single; : >single; {work}")),
        ("b/main/anytime_b", work),
        ("b/main/eventually_b", closing),
        ("a/main/finally_a", &format!("{closing}; {lines}; test $(lines begun) = $(lines ended)")),
        ("a/main/helper_a", "false"),
        ("b/other/anytime_b", "test ! -e first"),
    ]);
    let output = project.run(&format!("{EXPLORE} --crashes=false --settle 0s --seeds 1..40 --no-guidance")).expect(0);
    output.expect_stdout(&["9 of 9 assertions reached"]);
}

#[test]
fn a_race_of_two_drivers_shrinks_to_those() {
    let project = project(&[("a/main/parallel_driver_a", "flock -n lock sleep 0.1"), ("b/main/anytime_b", ":")]);
    project.run(EXPLORE).expect(1).expect_stdout(&[
        "the command main/parallel_driver_a fails at a",
        "the code 1",
        "a  starts #",
    ]);
    project.shell("mv failures/*.star failures/saved.star");
    assert_eq!(project.read("failures/saved.star").matches("request(").count(), 2);
    project.run("run failures/saved.star").expect(1);
}

#[test]
fn a_plan_cannot_make_serial_drivers_overlap() {
    let project = project(&[("a/main/serial_driver_a", "flock -n lock sleep 0.5")]);
    let call = |id| format!(r#"at('{id}ms', request('a', '#{id} {{"f":"serial_driver_a","template":"main"}}'))"#);
    project.experiment("compose('compose.yaml')", &format!("faults = [{}, {}]", call(1), call(2)));
    project.run("run t.star").expect(0).expect_stdout(&["2 invoked, 1 succeeded, 1 failed"]);
}

#[test]
fn stop_faults_gives_a_time_without_any() {
    let timed = "start=$(date +%s%3N); sleep 0.3; test $(($(date +%s%3N) - start)) -lt 320";
    for (request, code) in [("$ANTITHESIS_STOP_FAULTS 0.5", 0), (":", 1), ("$ANTITHESIS_STOP_FAULTS soon", 2)] {
        let project = project(&[("a/main/serial_driver_a", &format!("sleep 0.3; {request}; {timed}"))]);
        project.run(&format!("{EXPLORE} --crashes=false --seeds 1..20 --no-guidance")).expect(code);
    }
}

#[test]
fn a_template_that_cannot_check_is_no_pass() {
    for (name, body, code, text) in [
        ("a/main/first_a", "false", 1, "main/first_a fails"),
        ("a/main/first_a", "sleep 999", 2, "first_a has not ended"),
        ("a/main/eventually_a", "sleep 999", 3, "eventually_a did not end"),
        ("a/main/anytime_a", "sleep 999", 3, "no run got to the command main/anytime_a"),
        ("a/other/finally_a", ":", 2, "add a driver"),
        ("a/finally_a", ":", 2, "is in no template"),
    ] {
        let project = project(&[("b/main/parallel_driver_b", ":"), (name, body)]);
        let output = project.run(&format!("{EXPLORE} --seeds 1..3 --no-guidance --within 2s")).expect(code);
        assert!(output.out.contains(text) || output.err.contains(text), "{name}: {output:#?}");
    }
}

#[test]
fn a_pass_without_crashes_says_so() {
    let project = project(&[("a/main/parallel_driver_a", "sleep 0.5")]);
    for (option, is_advised) in [("--crashes=false", true), ("", false), ("--power-cuts", false)] {
        let output = project.run(&format!("{EXPLORE} --seeds 1..2 --no-guidance {option}")).expect(0);
        assert_eq!(output.out.contains("No crashes were tried; add --crashes"), is_advised, "{output:#?}");
        output.expect_stderr(&["crashes spare the hosts that only run tests (a)"]);
    }
}

#[test]
fn a_template_needs_no_setup_complete_and_gets_a_table() {
    let project = project(&[("a/main/parallel_driver_a", "sleep 0.5")]);
    project.script("entry", "exec sleep infinity");
    let found = project.run("explore compose.yaml --seeds 1..1 --threads 1 --json").expect(0).json();
    let rows = found["table"]["rows"].to_string();
    assert!(rows.contains("freeze b for 70s") && rows.contains("kill b for 2s"), "{rows}");
}
