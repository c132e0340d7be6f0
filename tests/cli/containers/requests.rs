//! Requests under `x-rumormill`, and `http_client(..)`: what is acknowledged must appear exactly once.

use crate::support::CommandOutput;
use crate::support::project::Project;

const CREATE: &str = r#"create: 'POST http://api/notes {"text": "{id}"}'"#;
const LIST: &str = "list: GET http://api/notes";

fn project() -> Project {
    let project = Project::empty();
    project.write("server.py", include_str!("notes_server.py"));
    project.pack("notes", "--python --copy server.py:/server.py");
    project
}

/// Kills the service once, while notes are being created.
fn run(project: &Project, mode: &str, settings: &[&str]) -> CommandOutput {
    let service = format!("api: {{image: 'notes:1', command: python3 -S /server.py {mode}}}");
    project.write("compose.yaml", &format!("services: {{{service}}}\nx-rumormill:\n  {}\n", settings.join("\n  ")));
    project.run("run compose.yaml --within 30s --stay 1s --fault 'kill api for 2s'")
}

fn client_says(project: &Project, text: &str) -> bool {
    project.log("latest").iter().any(|line| line.starts_with("http-client: ") && line.contains(text))
}

#[test]
fn a_retry_doubles_work_unless_the_service_is_idempotent() {
    let project = project();
    run(&project, "correct", &[CREATE, LIST]).expect(0);
    assert!(client_says(&project, "is sent again"));
    run(&project, "doubles", &[CREATE, LIST]).expect(1).expect_stdout(&["doubled: the id of", "retry: false"]);
    assert!(client_says(&project, "times, and appears 2 times"));
    run(&project, "doubles", &[CREATE, LIST, "retry: false"]).expect(0);
}

#[test]
fn late_work_is_awaited_and_lost_work_is_found_in_any_form_of_answer() {
    let project = project();
    run(&project, "delays", &[CREATE, "list: http://api/html"]).expect(1).expect_stdout(&["lost: the create #"]);
    assert!(client_says(&project, "was acknowledged with 202, but never appears"));
    project.run("run compose.yaml --no-record --within 30s --stay 1s --fault 'freeze api for 2s'").expect(0);
    run(&project, "correct", &[CREATE, "list: http://api/pages/0"]).expect(0);
}

#[test]
fn text_that_mentions_every_id_twice_as_often_as_without_faults_is_doubled() {
    let project = project();
    run(&project, "doubles-all", &[CREATE, "list: http://api/html"]).expect(1).expect_stdout(&["doubled: the id of"]);
}

#[test]
fn a_client_logs_in_again_and_fetches_by_the_key_of_the_reply() {
    let settings = [
        "login: {url: 'http://api/login', body: {user: alice}}",
        "headers: {Authorization: 'Bearer {login.session.token}'}",
        "create: {url: 'http://api/notes', body: {text: '{uuid}'}}",
        "fetch: GET http://api/notes/{created.key}",
    ];
    let project = project();
    run(&project, "guarded", &settings).expect(0);
    run(&project, "guarded", &settings[2..]).expect(2).expect_stderr(&["without faults", "401 log in first"]);
}

#[test]
fn requests_that_cannot_work_are_an_error_and_no_finding() {
    let project = project();
    for (settings, advice) in [
        ([CREATE, "list: GET http://api/first"], "only 50 of 200 acknowledged ids appear"),
        ([&CREATE.replace("/notes", "/note"), LIST], "404 no such page"),
        ([CREATE, "list: GET http://localhost:8080/notes"], "compose.yaml:4: list is sent from inside"),
        ([&CREATE.replace("{id}", "x"), LIST], "compose.yaml:3: create needs {id}"),
        ([CREATE, "retry: false"], "list or fetch"),
    ] {
        run(&project, "correct", &settings).expect(2).expect_stderr(&[advice]);
    }
}

#[test]
fn an_experiment_has_the_same_client() {
    let project = Project::empty();
    project.write("server.py", include_str!("notes_server.py"));
    let client = r#"http_client(create = 'POST http://api/notes {"text": "{number}"}', list = 'GET http://api/notes')"#;
    let faults = "at('0s', clients(2, '2s')), at('1s', kill('api')), at('2s', restart('api'))";
    for (mode, code) in [("correct", 0), ("doubles", 1)] {
        let hosts = format!("[host('api', ['python3', '-S', 'server.py', '{mode}'], ready = 80), {client}]");
        project.experiment(&hosts, &format!("faults = [{faults}]"));
        project.run("run t.star --no-record").expect(code);
    }
}
