//! Compose files on the command line, and in experiments.

use crate::support::project::Project;

#[test]
fn services_start_in_the_order_of_their_conditions() {
    let project = Project::with_shell(&[]);
    let file = r#"
x-all: &all {image: "sh:1", entrypoint: [sh, -c]}
services:
  web_app:
    <<: *all
    command: ["echo ${WORD} {host}"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    <<: *all
    command: ["echo begins; sleep 1; echo ends"]
    depends_on: {db: {condition: service_healthy}}
  db:
    <<: *all
    command: ["sleep 1; echo up; : >/up; sleep 99"]
    healthcheck: {test: "test -e /up || sleep 999", interval: 100ms, timeout: 200ms}
    post_start: [{command: [sh, -c, "sleep 0.5; echo hook"]}]
  eager: {<<: *all, command: [echo starts], depends_on: [db]}
"#;
    project.write("in/compose.yaml", &file.replace('\n', "\r\n"));
    project.write("in/.env", "WORD=last\n");
    project.shell("mv images in");
    project.experiment("compose('in/compose.yaml'), folder = 'in/images'", "stop = time_limit('5s')");
    assert_eq!(
        project.log("t.star"),
        ["eager: starts", "db: hook", "db: up", "migrate: begins", "migrate: ends", "web_app: last {host}"]
    );
}

#[test]
fn a_service_is_reached_at_its_fixed_address_and_by_its_aliases() {
    let project = Project::with_shell(&["redis-server", "redis-cli"]);
    let file = r#"
networks: {back: {}}
services:
  client:
    image: sh:1
    command: sh -c "sleep 1; for it in 172.20.0.5 db other named; do redis-cli -h $$it ping; done"
    networks: [back]
  db:
    image: sh:1
    container_name: named
    command: redis-server --bind 172.20.0.5 --protected-mode no --logfile /log
    networks: {back: {ipv4_address: 172.20.0.5, aliases: [other]}}
"#;
    project.write("compose.yaml", file);
    project.experiment("compose('compose.yaml'), setup_complete = False", "stop = time_limit('3s')");
    assert_eq!(project.log("t.star"), ["client: PONG"; 4]);
}

#[test]
fn a_file_with_nothing_to_check_is_inconclusive_and_a_wrong_key_has_its_line() {
    let project = Project::with_shell(&[]);
    let file = "services:\n  a:\n    image: sh:1\n    command: sleep infinity\n    mem_limit: 1g\n";
    project.write("compose.yaml", file);
    for command in ["run compose.yaml", "explore compose.yaml --seeds 1..2"] {
        let output = project.run(command).expect(3).expect_stderr(&["compose.yaml:5: mem_limit is ignored"]);
        assert!((output.out + &output.err).contains("Give a service a healthcheck"), "{command}");
    }
    project.run("replay latest").expect(0);
    project.run("debug latest a").expect(0).expect_stdout(&["sleep"]);
    project.write("compose.yaml", &format!("{file}    gpus: all\n"));
    project.run("run compose.yaml").expect(2).expect_stderr(&["compose.yaml:6", "gpus"]);
}

#[test]
fn without_a_template_faults_wait_for_setup_complete_only_if_it_comes() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", "services:\n  a: {image: 'sh:1', command: /a, volumes: ['./a:/a']}");
    for (report, code) in [("setup_complete", 0), (":", 1)] {
        let setup = "test -e /done || { always undisturbed test ! -e /begun; : >/begun; sleep 3; : >/done; }";
        project.script("a", &format!("{setup}; {report}; sleep 99"));
        project.run("explore compose.yaml --crashes --duration 2s --seeds 1..12 --threads 1").expect(code);
    }
}

#[test]
fn shards_are_merged_only_if_their_mounted_folders_are_equal() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", "services:\n  a: {image: 'sh:1', command: /app/a, volumes: ['./app:/app']}");
    project.script("app/a", "always begins true; sleep 9999");
    let search = |shard: u32| project.run(&format!("{EXPLORE} --duration 1s --shard {shard}/2")).expect(0);
    search(1);
    for (change, difference) in [("touch app/b", "app differs"), ("rm app/b; echo >>app/a", "app/a differs")] {
        project.shell(change);
        search(2);
        project.run("merge .").expect(2).expect_stderr(&[difference]);
    }
    search(1);
    project.run("merge .").expect(0);
}

fn with_entry_point(keys: &str, body: &str) -> Project {
    let project = Project::with_shell(&["getent"]);
    project.write(
        "compose.yaml",
        &format!("services:\n  a: {{image: 'sh:1', command: /a, volumes: ['./a:/a:ro'], {keys}}}"),
    );
    project.script("a", &format!("always begins true; {body}"));
    project
}

const EXPLORE: &str = "explore compose.yaml --seeds 1..4 --threads 1 --no-guidance --table=false --crashes=false";

#[test]
fn a_service_must_get_out_of_a_loop_of_failures() {
    let endless = with_entry_point("restart: always", "sleep 1; echo stale lock; exit 1");
    endless
        .run("run compose.yaml --within 30s --no-record --json")
        .expect(1)
        .expect_stdout(&["a never recovers", "stale lock"]);
    let passing = "printf x >>/tries; read tries </tries; test ${#tries} -gt 9 && sleep 999";
    with_entry_point("restart: always", passing).run(EXPLORE).expect(0);
}

#[test]
fn a_service_that_gives_up_long_after_its_restart_fails() {
    for (keys, ending, code) in [("", "exit 1", 1), ("restart: always", "exit 1", 1), ("", ":", 0)] {
        let project = with_entry_point(keys, &format!("test -e /lock && sleep 40 && {ending}; : >/lock; sleep 9999"));
        project.run("explore compose.yaml --crashes --duration 1s --seeds 1..6 --threads 1 --no-guidance").expect(code);
    }
}

#[test]
fn runs_that_end_before_the_last_check_of_a_workload_are_inconclusive() {
    for (last, check, code) in [
        ("always last true; sleep 999", "\"last\"", 0),
        ("always last false", "\"last\"", 1),
        ("exit 0", "the end of a", 0),
        ("exit 1", "the end of a", 1),
    ] {
        let project = with_entry_point("", &format!("sleep 100; {last}"));
        project.run(EXPLORE).expect(3).expect_stdout(&[&format!("no run got to {check}")]);
        let notes = project.run(&format!("{EXPLORE} --settle 2m")).expect(code).err;
        assert_eq!(notes.matches("once without faults").count(), 1, "{notes}");
    }
}

#[test]
fn the_name_of_a_service_leads_to_each_of_its_replicas() {
    let project = with_entry_point("scale: 2", "for _ in 1 2 3 4 5 6 7 8; do set -- $(getent hosts a); echo $1; done");
    let lines = project.log("compose.yaml");
    assert!(["a-1: 10.0.0.1", "a-1: 10.0.0.2"].iter().all(|line| lines.contains(&line.to_string())), "{lines:?}");
}

#[test]
fn a_service_that_ends_before_it_is_healthy_is_an_error() {
    let project = with_entry_point("healthcheck: {test: 'false'}", "sleep 99 &");
    project.run(EXPLORE).expect(2).expect_stderr(&["a never got ready"]);
}

#[test]
fn a_search_without_any_fault_is_inconclusive() {
    let project = with_entry_point("", "$ANTITHESIS_STOP_FAULTS 99; setup_complete; sleep 999");
    project.run(EXPLORE).expect(3).expect_stdout(&["no run had a fault"]);
    project.run(&format!("{EXPLORE} --set nemesis=false")).expect(0);
}

#[test]
fn a_service_must_be_healthy_again_after_a_restart() {
    let keys =
        "restart: always, tmpfs: /t, healthcheck: {test: 'test -e /t/up || sleep 999', interval: 1s, timeout: 1s}";
    for (after_restart, code) in
        [("sleep 20", 0), ("sleep 10; exit 1", 1), ("sleep 999", 1), ("kill -0 $old && exit 1", 1)]
    {
        let project = with_entry_point(
            keys,
            &format!("if read old </pid; then {after_restart}; fi; echo $$ >/pid; : >/t/up; sleep 999"),
        );
        project.experiment(
            "compose('compose.yaml')",
            "faults = [at('1s', kill('a')), at('2s', restart('a')), at('3s', final_reads())]",
        );
        let output = project.run("run t.star --no-record --json").expect(code).out;
        assert_eq!(output.contains("a never recovers"), code == 1, "{output}");
    }
}
