//! Requests under `x-rumormill`, and `http_client(..)`: what is acknowledged must appear exactly once.

use crate::support::project::Project;
use crate::support::{CommandOutput, finish};

const CREATE: &str = r#"create: 'POST http://api/notes {"text": "{id}"}'"#;
const LIST: &str = "list: GET http://api/notes";

fn project() -> Project {
    let project = Project::empty();
    project.write("server.py", include_str!("notes_server.py"));
    project.pack("notes", "--python --copy server.py:/server.py");
    project
}

fn write_stack(project: &Project, mode: &str, settings: &[&str]) {
    let service = format!("api: {{image: 'notes:1', command: python3 -S /server.py {mode}}}");
    project.write("compose.yaml", &format!("services: {{{service}}}\nx-rumormill:\n  {}\n", settings.join("\n  ")));
}

/// Kills the service once, while notes are being created.
fn run(project: &Project, mode: &str, settings: &[&str]) -> CommandOutput {
    write_stack(project, mode, settings);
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
fn work_that_is_lost_after_the_faults_is_found_although_no_create_has_succeeded_before() {
    let project = project();
    run(&project, "drops", &[CREATE, LIST, "retry: false"]).expect(1);
    let output = project.run("run compose.yaml --within 30s --stay 1s --fault 'kill api for 9s'").expect(1);
    output.expect_stdout(&["1 succeeded", "lost: the create #"]);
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

#[test]
fn a_redirect_neither_repeats_a_create_nor_acknowledges_one_that_has_failed() {
    let project = project();
    run(&project, "forms", &[CREATE, LIST]).expect(0);
    assert!(
        client_says(&project, "is acknowledged with 302") && client_says(&project, "redirected to http://api/html")
    );
    run(&project, "correct", &[&CREATE.replace("/notes", "/old"), LIST]).expect(0);
    assert!(client_says(&project, "is acknowledged with 201"));
    let refused = run(&project, "correct", &[&CREATE.replace("/notes", "/private"), LIST]).expect(2);
    refused.expect_stderr(&["is redirected to http://api/login", "add a `login` request"]);
}

#[test]
fn an_error_without_a_fault_is_a_finding() {
    let project = project();
    write_stack(&project, "recycles", &[CREATE, LIST]);
    let finding = ["gets an error without any fault", "the connection is closed", "allow_errors: true"];
    project.run("run compose.yaml --within 30s --stay 1s --fault none").expect(1).expect_stdout(&finding);
}

#[test]
fn each_row_counts_the_errors_that_are_allowed() {
    let project = project();
    write_stack(&project, "recycles", &[CREATE, LIST, "allow_errors: true"]);
    let explore = "explore compose.yaml --within 30s --stay 1s --outage 3s --duration 1s --seeds 1..1 --threads 1";
    let table = project.run(explore).expect(0).out;
    let row = |fault: &str| table.lines().find(|line| line.starts_with(fault)).unwrap_or_else(|| panic!("{table}"));
    assert!(row("fault ").ends_with("requests") && row("none ").contains("not checked"), "{table}");
    assert!(row("none ").ends_with(" fail") && !row("none ").contains(" 0 of "), "{table}");
    assert!(row("freeze api for 2s").contains(" 0 of "), "{table}");
}

#[test]
fn requests_need_no_python() {
    let project = project();
    run(&project, "correct", &[CREATE, LIST]).expect(0);
    let mut command = project.command();
    command.env("PATH", "/nowhere").args(["run", "compose.yaml", "--stay=1s", "--fault=kill api for 2s"]);
    finish(command.spawn().unwrap()).expect(0);
}

#[test]
fn https_works_with_a_certificate_of_the_services_own_making_and_repeats() {
    let project = Project::empty();
    project.write("server.py", include_str!("notes_server.py"));
    project.shell("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout key.pem -out - >>key.pem");
    let client = r#"http_client(create = 'POST https://api:80/notes {"text": "{id}"}', list = 'https://api:80/notes')"#;
    for version in ["TLSv1_2", "TLSv1_3"] {
        let command = format!("['python3', '-S', 'server.py', '{version}']");
        let api = format!("host('api', {command}, ready = 80, files = {{'key.pem': copy_of('key.pem')}})");
        project.experiment(&format!("[{api}, {client}]"), "faults = [at('0s', clients(1, '1s'))]");
        let [first, second] = [(); 2].map(|()| project.run("run t.star --json").expect(0).json()["digest"].clone());
        assert!(first.is_string() && first == second, "{first} and {second}");
        assert!(client_says(&project, "is acknowledged with 201"));
    }
}

#[test]
fn lost_work_names_the_service_whose_traffic_never_resumed() {
    let project = project();
    let api = "api: {image: 'notes:1', command: python3 -S /server.py delays}";
    let worker = "worker: {image: 'notes:1', command: python3 -S /w.py, volumes: ['./worker.py:/w.py']}";
    project.write("compose.yaml", &format!("services: {{{api}, {worker}}}\nx-rumormill:\n  {CREATE}\n  {LIST}\n"));
    let poll = "import urllib.request as it, time\ntime.sleep(1)\ntry:\n  while it.urlopen('http://api/first'): time.sleep(0.3)";
    for (rest, text) in [
        ("time.sleep(9999)", "Traffic never resumed from worker to api"),
        ("while not time.sleep(9): it.urlopen('http://api/html')", "Most of the usual traffic never resumed"),
    ] {
        project.write("worker.py", &format!("{poll}\nexcept OSError:\n  {rest}\n"));
        let output = project.run("run compose.yaml --within 30s --stay 1s --fault 'kill api for 2s'").expect(1);
        output.expect_stdout(&["lost: the create", text]);
    }
}

#[test]
fn requests_that_never_work_again_name_their_error_and_a_stale_address() {
    let project = project();
    project.write("peers.py", include_str!("peers.py"));
    let api = "api: {image: 'notes:1', init: true, command: python3 -S /server.py correct}";
    let proxy = "proxy: {image: 'notes:1', command: python3 -S /p.py proxy api, volumes: ['./peers.py:/p.py']}";
    let requests = format!("{CREATE}\n  {LIST}").replace("//api", "//proxy");
    project.write("compose.yaml", &format!("services: {{{api}, {proxy}}}\nx-rumormill:\n  {requests}\n"));
    let output = project.run("run compose.yaml --within 30s --stay 1s --fault 'recreate api'").expect(1);
    output.expect_stdout(&["no request succeeds any more", "proxy still connects to 10.0.0.1", "keeps_address: true"]);
    assert!(client_says(&project, "http://proxy/notes is answered with 502 Bad Gateway"));
}
