//! The verdict on a Compose file that has no test code: health checks, ports, exits, and the table of single faults.

use serde_json::Value;

use crate::support::CommandOutput;
use crate::support::project::Project;

const SHORT: &str = "--within 20s --stay 10s --outage 8s";
const CHECK: &str = "healthcheck: {test: [CMD, sh, /check], interval: 3s}";
const AFTER_DB: &str = "depends_on: {db: {condition: service_healthy}}";

/// `db` writes the number of its starts to `/v/db`, which stands for a connection. It is healthy once it has.
fn project(keys: &str, api: &str, check: &str) -> Project {
    let project = Project::with_shell(&[]);
    write(&project, keys, api, check);
    project
}

fn write(project: &Project, keys: &str, api: &str, check: &str) {
    let file = format!(
        "volumes: {{v: }}
services:
  api: {{image: 'sh:1', init: true, command: /api, volumes: ['./api:/api', './check:/check', 'v:/v'], {keys}}}
  db:
    image: sh:1
    init: true
    command: sh -c 'printf x >>/v/db; exec sleep infinity'
    volumes: ['v:/v']
    healthcheck: {{test: test -e /v/db, interval: 5s}}
"
    );
    project.write("compose.yaml", &file);
    project.script("api", api);
    project.write("check", check);
}

fn row(project: &Project, fault: &str) -> CommandOutput {
    project.run(&format!("run compose.yaml --no-record --json {SHORT} --fault {fault}"))
}

fn effects<'a>(found: &'a Value, fault: &str) -> Vec<&'a str> {
    let row = found["table"]["rows"].as_array().unwrap().iter().find(|row| row["fault"] == fault).unwrap();
    row["cells"].as_array().unwrap().iter().map(|cell| cell["effect"].as_str().unwrap()).collect()
}

const CONNECT_ONCE: &str = "read db </v/db; echo $db >/connected; exec sleep infinity";
const IS_CONNECTED: &str = "read db </v/db; read ours </connected; echo stale connection; test $db = $ours";
const UNTIL_DB_RESTARTS: &str = "read ours </v/db; while read db </v/db; test $db = $ours; do sleep 4; done";
const KILL_DB: &str = "'kill db for 2s'";

#[test]
fn the_table_shows_a_service_that_never_reconnects() {
    let project = project(&format!("{CHECK}, {AFTER_DB}"), CONNECT_ONCE, IS_CONNECTED);
    let explore = format!("explore compose.yaml --json --threads 1 --seeds 1..1 {SHORT}");
    let found = project.run(&explore).expect(1).json();
    assert_eq!(found["table"]["services"], serde_json::json!(["api", "db"]));
    assert_eq!(effects(&found, "none"), ["unaffected", "unaffected"]);
    assert_eq!(effects(&found, "kill db for 2s"), ["never_recovers", "recovers"]);
    assert_eq!(effects(&found, "kill api for 8s"), ["recovers", "unaffected"]);
    assert_eq!(found["table"]["untried"], serde_json::json!(["kill api and db for 2s"]));

    let replay = format!("run --no-record --json {}", found["failure"]["file"]);
    project.run(&replay).expect(1).expect_stdout(&["api never recovers", "stale connection", "role_check"]);
    row(&project, &format!("{KILL_DB} --health-checks=false")).expect(3);
    let spared = project.run(&format!("{explore} --crashes=false --table=false")).expect(0).json();
    assert!(spared["table"].is_null() && spared["basis"].to_string().contains("No crashes"), "{spared}");

    project.write("check", "true");
    project.run(&replay).expect(0);
}

#[test]
fn a_restart_policy_makes_an_exit_a_recovery() {
    let project = project(&format!("restart: always, {CHECK}, {AFTER_DB}"), UNTIL_DB_RESTARTS, "true");
    let found = project.run(&format!("explore compose.yaml --json --threads 1 --seeds 1..2 {SHORT}")).expect(0).json();
    assert_eq!(effects(&found, "stop db for 2s"), ["restarts", "recovers"]);
    assert_eq!(found["table"]["untried"], serde_json::json!([]));
    assert!(found["basis"].to_string().contains("No data was checked"), "{found}");

    for code in [0, 7] {
        write(&project, AFTER_DB, &format!("{UNTIL_DB_RESTARTS}; exit {code}"), "");
        row(&project, KILL_DB).expect(1).expect_stdout(&[&format!("exited with the code {code}, and no `restart`")]);
    }
}

#[test]
fn a_check_must_stay_healthy_by_its_retries() {
    let project = Project::with_shell(&[]);
    for (period, code) in [(3, 0), (4, 1)] {
        let check =
            format!("printf x >>/n; read n </n; read db </v/db; test $db = x || test $((${{#n}} % {period})) = 0");
        write(&project, &format!("{CHECK}, {AFTER_DB}"), "exec sleep infinity", &check);
        row(&project, KILL_DB).expect(code);
    }
}

#[test]
fn a_check_of_a_role_can_be_exempted() {
    let project =
        project(&format!("{CHECK}, {AFTER_DB}, x-rumormill: {{role_check: true}}"), CONNECT_ONCE, IS_CONNECTED);
    row(&project, KILL_DB).expect(0);
}

#[test]
fn a_start_period_gives_each_start_its_time() {
    let keys = "tmpfs: /t, healthcheck: {test: test -e /t/up, start_period: 5m, start_interval: 50s}";
    let project = project(keys, "sleep 240; : >/t/up; exec sleep infinity", "");
    row(&project, "'kill api for 2s'").expect(0);
    project.write("compose.yaml", &project.read("compose.yaml").replace("5m", "1s"));
    row(&project, "none").expect(2).expect_stderr(&["api has had no success", "--start-within"]);
}

#[test]
fn a_late_start_breaks_only_a_service_that_does_not_wait() {
    let project = Project::with_shell(&[]);
    for (order, otherwise, code) in
        [("depends_on: [db]", "exit 1", 1), ("depends_on: [db]", ":", 1), (AFTER_DB, "exit 1", 0)]
    {
        let api = format!("sleep 1; test -e /v/db && : >/up || {otherwise}; exec sleep infinity");
        write(&project, &format!("{CHECK}, {order}"), &api, "test -e /up");
        let output = row(&project, "'start db late'").expect(code).out;
        assert_eq!(output.contains("api never gets ready if the services start in this order"), code == 1, "{output}");
    }
}

#[test]
fn a_service_without_a_restart_policy_may_rely_on_depends_on() {
    let api = "printf x >>/n; read n </n; read db </v/db; test $n = x || test $db = xx && exec sleep infinity";
    row(&project(&format!("{CHECK}, {AFTER_DB}"), api, "true"), "'kill api and db for 2s'").expect(0);
}

#[test]
fn a_service_without_a_check_must_listen_again() {
    let project = Project::with_shell(&["redis-server"]);
    let api = format!("sleep 15; redis-server --hz 1 & {UNTIL_DB_RESTARTS}; kill $!; exec sleep infinity");
    write(&project, AFTER_DB, &api, "");
    row(&project, KILL_DB).expect(1).expect_stdout(&["does not listen at port 6379"]);
    row(&project, "'kill api for 2s'").expect(0);
}

#[test]
fn a_wrong_row_is_an_error() {
    let project = project(CHECK, "exec sleep infinity", "true");
    for (fault, advice) in
        [("boom", "kill api for 2s"), ("'kill dv for 2s'", "api, db"), ("'kill db for ever'", "ever")]
    {
        row(&project, fault).expect(2).expect_stderr(&[advice]);
    }
}

#[test]
fn a_service_gets_its_extra_start_only_once_its_dependency_is_well() {
    let project = Project::with_shell(&[]);
    let file = format!(
        "volumes: {{v: }}
services:
  api: {{image: 'sh:1', init: true, command: /api, volumes: ['./api:/api', 'v:/v'], {AFTER_DB}}}
  db:
    image: sh:1
    init: true
    command: sh -c 'true >/v/up; sleep 6; printf x >>/v/db; echo up >/v/up; exec sleep infinity'
    volumes: ['v:/v']
    healthcheck: {{test: test -s /v/up, interval: 5s}}
"
    );
    project.write("compose.yaml", &file);
    // api exits unless db has got ready since api's last start.
    project.script(
        "api",
        "read db </v/db; read old </seen; test \"$db\" != \"$old\" || exit 1; echo $db >/seen; exec sleep infinity",
    );
    row(&project, "'kill api and db for 2s'").expect(0);
}
