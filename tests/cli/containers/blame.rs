//! Which service a failure is blamed on, and when a stack cannot start under Docker either.

use crate::support::project::Project;

const SHORT: &str = "--within 20s --stay 2s --outage 3s --duration 1s";

/// `db` is pulled, and `api` is built. `api` is healthy while `db` says so in `/v/up`.
fn project(db: &str, keys: &str, api_check: &str) -> Project {
    let project = Project::with_shell(&["sync"]);
    write(&project, db, keys, api_check);
    project
}

fn write(project: &Project, db: &str, keys: &str, api_check: &str) {
    let file = format!(
        "volumes: {{v: }}
services:
  db: {{image: 'sh:1', init: true, restart: always, command: /db, volumes: ['./db:/db', 'v:/v'], {keys}}}
  api:
    build: .
    image: sh:1
    init: true
    command: sleep infinity
    volumes: ['v:/v']
    healthcheck: {{test: '{api_check}', interval: 4s, retries: 1, start_period: 12s}}
"
    );
    project.write("compose.yaml", &file);
    project.script("db", db);
}

/// Runs on, but serves nobody once its unsynced configuration is gone.
const FORGETS_ITS_CONFIGURATION: &str = "test -e /installed || { : >/installed; sync; echo yes >/configuration; }
if test -s /configuration; then echo >/v/up; else : >/v/up; fi; exec sleep infinity";

/// Refuses to start beside the lock of its former life.
const LEAVES_A_LOCK: &str =
    "test -s /lock && exit 1; echo held >/lock; trap ': >/lock; exit' TERM; sleep infinity & wait";

#[test]
fn a_pulled_image_that_a_power_cut_breaks_is_blamed_for_its_dependents_and_can_be_accepted() {
    let project = project(FORGETS_ITS_CONFIGURATION, "", "test -s /v/up");
    let explore = format!("explore compose.yaml {SHORT} --power-cuts --first-start fresh --seeds 1..2 --threads 1");
    let line = "x-rumormill: {power_cuts: false}";
    let blame = "db does not work from the files that a power cut has left, so api never recovered";
    let output = project.run(&explore).expect(1);
    assert!(!output.out.contains("not tried"), "{output:#?}");
    output.expect_stdout(&["No failure of your own services", blame, "own_files/db", line]);

    write(&project, FORGETS_ITS_CONFIGURATION, line, "test -s /v/up");
    project.run(&explore).expect(0);
}

#[test]
fn the_search_goes_on_past_a_pulled_image_to_a_bug_of_the_built_one() {
    let db = format!("printf x >>/v/starts; {LEAVES_A_LOCK}");
    let project = project(&db, "", "read starts </v/starts; test $$starts = x");
    let explore = format!("explore compose.yaml {SHORT} --seeds 1..1 --threads 1");
    let line = "x-rumormill: {crashes: false}";
    let blame = "db cannot start again from the files that a kill has left";
    let output = project.run(&explore).expect(1);
    output.expect_stdout(&["FAILED: api never recovered", "failures of pulled images", blame, line]);

    write(&project, &db, line, "true");
    project.run(&explore).expect(0).expect_stdout(&["stop db for 2s", "Power cuts, which lose what is not synced"]);
}

#[test]
fn a_crash_without_a_power_cut_is_called_a_kill() {
    let project = Project::empty();
    let server = "host('db', ['sh', '-c', 'test -e started && exit 1; touch started; exec sleep 1000'])";
    let rest = "faults = [at('1s', crash('db')), at('2s', restart('db'))], stop = time_limit('5s')";
    project.experiment(&format!("[{server}], power_cuts = False"), rest);
    let output = project.run("run t.star").expect(1);
    assert!(output.out.contains("db is killed") && !output.out.contains("power"), "{output:#?}");
}

fn with_dependency(db: &str, dependency: &str) -> Project {
    let project = Project::with_shell(&[]);
    let api = "command: sh -c 'echo starts; exec sleep infinity', healthcheck: {test: 'true'}";
    let file = format!(
        "services:
  db: {{image: 'sh:1', init: true, {db}}}
  api: {{image: 'sh:1', init: true, {api}, depends_on: {{db: {{{dependency}}}}}}}"
    );
    project.write("compose.yaml", &file);
    project
}

/// A service that passes its check only after 9 s.
fn slow_db(timing: &str) -> String {
    format!("command: sh -c 'sleep 9; echo >/up; exec sleep infinity', healthcheck: {{test: test -e /up, {timing}}}")
}

#[test]
fn no_service_waits_for_one_that_has_turned_unhealthy() {
    for (timing, code) in [("retries: 3", 2), ("retries: 5", 0), ("retries: 3, start_period: 6s", 0)] {
        let project = with_dependency(&slow_db(&format!("interval: 2s, {timing}")), "condition: service_healthy");
        let output = project.run(&format!("run compose.yaml {SHORT} --fault none")).expect(code);
        assert_eq!(output.err.contains("db never got ready: it turns unhealthy"), code == 2, "{output:#?}");
    }
}

#[test]
fn a_service_starts_without_an_optional_dependency_that_has_failed() {
    for (db, condition) in [
        ("command: sleep infinity, healthcheck: {test: 'false', interval: 1s}", "service_healthy"),
        ("command: sh -c 'exit 3'", "service_completed_successfully"),
    ] {
        let project = with_dependency(db, &format!("condition: {condition}, required: false"));
        project.run(&format!("run compose.yaml {SHORT} --fault none")).expect(0);
        assert!(project.log("latest").contains(&"api: starts".into()));
        with_dependency(db, &format!("condition: {condition}")).run("run compose.yaml --fault none").expect(2);
    }
}

#[test]
fn a_variable_without_a_value_loses_that_of_the_image() {
    let project = Project::empty();
    project.pack("sh", r#"--program sh --config '{"Env": ["MODE=image", "KEPT=image"]}'"#);
    let service = "a: {image: 'sh:1', environment: [MODE], command: [sh, -c, 'echo $${MODE-unset} $$KEPT']}";
    project.write("compose.yaml", &format!("services: {{{service}}}"));
    project.run(&format!("run compose.yaml {SHORT} --fault none"));
    assert_eq!(project.log("latest"), ["a: unset image"]);
}
