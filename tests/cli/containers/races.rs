//! Races, crashes and retries of the requests that a team's tests send.

use serde_json::{Value, json};

use crate::support::project::Project;
use crate::support::{CommandOutput, finish};

/// Leaves out all that follows the scenarios.
const ONLY_SCENARIOS: &str = "--table=false --seeds 1..1 --duration 100ms --stay 0s --test-load=false --threads 1";

fn wallet() -> Project {
    let project = Project::empty();
    project.shell("cp \"$EXAMPLES/wallet/compose.yaml\" .; python3 \"$EXAMPLES/wallet/make_images.py\" images");
    project
}

fn with_bug(project: &Project, bug: &str, words: &str) -> CommandOutput {
    finish(project.command().env("BUG", bug).args(shlex::split(words).unwrap()).spawn().unwrap())
}

/// Returns the words of a text, with `#` for each long number.
fn without_ids(text: &str) -> String {
    let mask =
        |word: &str| if word.chars().filter(char::is_ascii_digit).count() > 6 { "#".into() } else { word.to_owned() };
    Vec::from_iter(text.split_whitespace().map(mask)).join(" ")
}

#[test]
fn the_readmes_lost_update_is_shown_as_an_interleaving_and_its_fix_is_verified() {
    let project = wallet();
    let found = with_bug(&project, "lost-update", "explore compose.yaml --test tests --threads 1").expect(1).out;
    let steps = Vec::from_iter(found.lines().filter(|line| line.contains(" wallet:")));
    let shown = Vec::from_iter(steps.iter().map(|line| (line.starts_with(&" ".repeat(60)), without_ids(line))));
    let (read, write) = ("GET # → nil".to_owned(), "SET # 2 → OK".to_owned());
    assert_eq!(shown, [(false, read.clone()), (true, read), (true, write.clone()), (false, write)], "{found}");
    assert!(without_ids(&found).contains("gives balance = 2. After A then B, or B then A: balance = 4."), "{found}");
    assert!(found.contains("--accept 'serializable/race:POST_/wallets/*/deposits:balance'"), "{found}");

    // The code has changed in the file, so the serial runs of the saved failure must be computed anew.
    with_bug(&project, "lost-update", "verify failures").expect(1).expect_stdout(&["still fails"]);
    project.write("compose.yaml", &project.read("compose.yaml").replace("BUG: ${BUG:-}", "BUG: ''"));
    with_bug(&project, "lost-update", "verify failures").expect(0).expect_stdout(&["fixed: all "]);
}

#[test]
fn a_crash_between_two_writes_fails_if_a_retry_does_not_repair_it() {
    let output = with_bug(&wallet(), "split", &format!("explore compose.yaml --test tests {ONLY_SCENARIOS}")).expect(1);
    let headline = "POST /wallets/*/transfers is left half done if api crashes";
    output.expect_stdout(&[headline, "SETNX done:", "It is sent again, and is answered with 201"]);
}

#[test]
fn a_request_with_an_idempotency_key_must_take_effect_once() {
    let project = wallet();
    let run = |fault: &str| with_bug(&project, "repeat", &format!("run compose.yaml --test tests --fault '{fault}'"));
    let advice = ["takes effect again when it is retried", "balance = -10. After one request: balance = -5"];
    run("retry POST /wallets/*/transfers #1").expect(1).expect_stdout(&advice);
    run("retry POST /wallets/*/transfers #2").expect(2).expect_stderr(&["do not send `POST /wallets/*/transfers #2`"]);
}

#[test]
fn a_pass_names_the_routes_of_each_check() {
    let output = with_bug(&wallet(), "", &format!("explore compose.yaml --test tests {ONLY_SCENARIOS}")).expect(0);
    let routes = "POST /wallets/*/deposits, POST /wallets/*/transfers.";
    let (raced, crashed) = (format!("Raced: GET /wallets/*, {routes}"), format!("Crashed halfway: {routes}"));
    output.expect_stdout(&["serializable", &raced, &crashed, "Retried: POST /wallets/*/transfers."]);
}

/// Returns an entry of a HAR file for the wallet's published port.
fn entry(method: &str, path: &str, body: &str, status: u16) -> Value {
    let headers = json!([{"name": "Authorization", "value": "Bearer hush-4f9c2e7a"}]);
    let url = format!("http://localhost:8080{path}");
    let request = json!({"method": method, "url": url, "headers": headers, "postData": {"text": body}});
    json!({"request": request, "response": {"status": status, "headers": [], "content": {}}})
}

fn search_har(project: &Project, entries: &[Value]) -> CommandOutput {
    project.write("visit.har", &format!("\u{feff}{:#}", json!({"log": {"entries": entries}})));
    with_bug(project, "lost-update", "explore compose.yaml --har visit.har --threads 1")
}

#[test]
fn a_har_file_is_raced_once_its_service_listens_without_showing_its_credentials() {
    let project = wallet();
    let slow = "python3 -S -c \"import runpy, time; time.sleep(3); runpy.run_path('api.py', None, '__main__')\"";
    project.write("compose.yaml", &project.read("compose.yaml").replace("python3 -S api.py", slow));
    let mut foreign = entry("POST", "/", "", 200);
    foreign["request"]["url"] = "https://analytics.example/collect".into();
    let deposit = entry("POST", "/wallets/7/deposits", r#"{"password": "hush-77aa", "amount": 2}"#, 201);
    let read = entry("GET", "/wallets/7", "", 200);
    let found = search_har(&project, &[foreign.clone(), deposit, read]).expect(1).out;
    assert!(found.contains("GET /wallets/7 gives balance = 2. After A then B, or B then A: balance = 4."), "{found}");
    assert!(!found.contains("hush") && !project.read("failures/compose-seed-1.star").contains("hush"), "{found}");

    let advice = "visit.har has no request to your services; record one at http://localhost:8080";
    search_har(&project, &[foreign]).expect(2).expect_stderr(&[advice]);
    let refusal = "request 1 of visit.har, DELETE /wallets/7, is answered with 501 instead of 204";
    search_har(&project, &[entry("DELETE", "/wallets/7", "", 204)]).expect(2).expect_stderr(&[refusal]);
}

#[test]
fn a_failure_of_a_workload_shows_the_requests_that_have_interleaved() {
    let project = wallet();
    project.write(
        "client.py",
        "import json, urllib.request, rumormill.client
def call(f, value):
    body = json.dumps({'amount': value}).encode() if f == 'add' else None
    url = 'http://api:8000/wallets/7' + ('/deposits' if body else '')
    return json.load(urllib.request.urlopen(url, body, timeout=5)).get('balance')
rumormill.client.serve(call)",
    );
    project.write(
        "counter.star",
        r#"clients_ = hosts(["c1", "c2"], ["python3", "client.py"], client = True)
experiment(
    title = "counter",
    protocol = servers([compose("compose.yaml"), clients_], workload = "counter"),
    network = latency(uniform = ("5ms", "20ms")),
    faults = [at("1s", clients(2, "1s"))],
)"#,
    );
    let found = with_bug(&project, "lost-update", "explore counter.star --seeds 1..20 --threads 1").expect(1).out;
    let (_, view) = found.split_once("These requests overlap at api, and use the same data:").expect(&found);
    let steps = view.lines().filter(|line| line.contains("ET wallet:7"));
    let shown = Vec::from_iter(steps.map(|line| (line.starts_with(&" ".repeat(60)), &line.trim()[..3])));
    assert_eq!(shown[..2], [(false, "GET"), (true, "GET")], "{found}");
    assert!(shown.len() == 4 && shown.contains(&(false, "SET")) && shown.contains(&(true, "SET")), "{found}");
}

/// Searches a service whose store is a file, and whose tests run beside it.
fn search_tickets(mode: &str, options: &str) -> CommandOutput {
    let project = Project::empty();
    project.write("tickets.py", include_str!("tickets.py"));
    project.pack("tickets", "--python --copy tickets.py:/t.py");
    let service = format!("{{image: 'tickets:1', init: true, command: python3 -S /t.py {mode}}}");
    project.write("compose.yaml", &format!("services: {{shop: {service}}}"));
    project
        .run(&format!("explore compose.yaml --test-command 'shop: python3 -S /t.py test' {ONLY_SCENARIOS} {options}"))
}

#[test]
fn ids_times_orders_refusals_jobs_and_caches_cause_no_finding() {
    let output = search_tickets("correct", "--crashes=false").expect(0);
    output.expect_stdout(&["POST /tickets.\n", "no read of your tests shows their effect: POST /feedback."]);
}

#[test]
fn a_limit_is_reached_by_repeating_a_request() {
    let output = search_tickets("oversell", "--crashes=false").expect(1);
    output.expect_stdout(&[
        "After 2 such requests, there is room for only one more",
        "tickets = 4 entries. After A then B, or B then A: tickets = 3 entries",
    ]);
}

#[test]
fn an_error_that_only_a_race_causes_is_a_finding_that_one_line_accepts() {
    let name = "serializable/error:POST_/tickets";
    let output = search_tickets("error", &format!("--crashes=false --json --accept '{name}'")).expect(0).json();
    assert_eq!(output["findings"][0]["name"], name, "{output:#}");
    assert!(output["findings"][0]["headline"].as_str().unwrap().contains("cause an error 500"), "{output:#}");
}

#[test]
fn a_timeout_that_the_hold_causes_is_no_finding() {
    let project = wallet();
    project.write("compose.override.yaml", "services: {api: {volumes: ['./api.py:/app/api.py']}}");
    let tests = "--test-command 'api: python3 -S api.py test'";
    for pause in ["PAUSE = 0.4", "PAUSE = 0.1"] {
        project.write("api.py", &include_str!("impatient.py").replace("PAUSE = 0.4", pause));
        let output = project.run(&format!("explore compose.yaml {tests} --crashes=false {ONLY_SCENARIOS}")).expect(0);
        output.expect_stdout(&["POST /count"]);
    }
}

#[test]
fn tests_without_http_are_said_to_have_no_races() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", "services: {a: {image: 'sh:1', init: true, command: sleep infinity}}");
    let output = project.run(&format!("explore compose.yaml --test-command 'a: true' {ONLY_SCENARIOS}")).expect(0);
    assert!(output.out.contains("No request was raced") && !output.out.contains("serializable"), "{output:#?}");
}
