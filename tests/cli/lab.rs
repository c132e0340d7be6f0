//! The lab gives the terminal's answers: for a search, a replay, a branch, a sweep, a verification and a pack.

use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::project::Project;

/// An experiment that fails in a search, and a sweep of it.
struct Case {
    /// Its name in the lab, and its name with any values in the terminal.
    name: &'static str,
    words: &'static str,
    values: Value,
    last_seed: u64,
    parameter: &'static str,
    points: [&'static str; 2],
}

fn start_lab(project: &Project) -> Lab {
    Lab::spawn(project.command(), &["--experiments", "."])
}

fn without(mut object: Value, fields: &[&str]) -> Value {
    for field in fields {
        object.as_object_mut().unwrap().remove(*field);
    }
    object
}

/// Returns what a run's verdict, digest and numbers are.
fn result_of(run: &Value) -> Value {
    let violated = Vec::from_iter(run["violations"].as_array().into_iter().flatten().map(|it| &it["text"]));
    assert!(run["digest"].is_string(), "{run:#}");
    json!([run["outcome"], violated, run["digest"], run["messages"]["sent"], run["virtual_seconds"]])
}

fn ended(lab: &Lab, run: &str) -> Value {
    lab.until(run, |run| run["state"] == "ended")
}

/// Returns the lab's finding.
fn compare_searches(project: &Project, lab: &Lab, case: &Case) -> Value {
    let order = json!({ "experiment": case.name, "values": case.values, "seeds": [1, case.last_seed] });
    let mut job = lab.job("explore", &order);
    let terminal = project.run(&format!("explore {} --seeds 1..{} --json", case.words, case.last_seed));
    let terminal = terminal.expect(1).json();
    assert_eq!((&job["verdict"], &job["lines"]), (&json!("failed"), &terminal["failure"]["screen"]), "{job:#}");
    let places = ["file", "test", "experiment", "run"];
    assert_eq!(without(job["found"].clone(), &places), without(terminal["failure"].clone(), &places));
    assert_eq!(job["table"]["rows"].as_array().map(Vec::len), terminal["table"]["rows"].as_array().map(Vec::len));
    job["found"].take()
}

fn compare_replays_and_branches(project: &Project, lab: &Lab, found: &Value) {
    let live = lab.launch(&json!({ "experiment": found["experiment"], "seed": found["seed"], "speed": "max" }));
    let parent = ended(lab, &live);
    let replayed = project.run(&format!("run {} --json", found["file"])).json();
    assert_eq!(result_of(&parent), result_of(&replayed));
    assert_eq!(result_of(&ended(lab, found["run"].as_str().unwrap())), result_of(&replayed));

    let branch = |faults: Value| {
        let order = json!({ "at_s": 0.1, "faults": faults, "speed": "max", "record": false });
        let answer = lab.post(&format!("/api/runs/{live}/branch"), &order).expect(201);
        result_of(&ended(lab, answer.json()["run"].as_str().unwrap()))
    };
    assert_eq!(branch(json!([])), result_of(&parent), "a branch without a change keeps its parent's checks");
    let terminal = project.run(&format!("branch {} --at 0.1s --fault 'pause(1)' --no-record --json", parent["folder"]));
    let paused = branch(json!([{ "pause": { "peers": { "numbers": [1] } } }]));
    assert_eq!(paused, result_of(&terminal.json()));
    assert_ne!(paused, result_of(&parent));
}

/// Returns the points of the lab's sweep.
fn compare_sweeps(project: &Project, lab: &Lab, case: &Case) -> Value {
    let Case { name, values, parameter, points, .. } = case;
    let order = json!({ "experiment": name, "values": values, "parameter": parameter, "points": points });
    let mut job = lab.job("sweeps", &order);
    let words = format!("run {} --sweep '{parameter}={}' --seeds 1..1 --json", case.words, points.join(","));
    let mut terminal = project.run(&words).json();
    for sweep in [&mut job, &mut terminal] {
        for point in sweep["points"].as_array_mut().unwrap() {
            point["measures"] = without(point["measures"].take(), &["wall_seconds"]);
        }
    }
    assert_eq!(job["points"], terminal["points"]);
    job["points"].take()
}

fn compare_all(project: &Project, lab: &Lab, case: &Case) -> (Value, Value) {
    let found = compare_searches(project, lab, case);
    compare_replays_and_branches(project, lab, &found);
    (found, compare_sweeps(project, lab, case))
}

#[test]
fn answers_are_the_same_for_a_protocol() {
    let project = Project::empty();
    let lab = start_lab(&project);
    // Only a search that branches finds this bug within these seeds.
    let (words, values) = ("raft --bug acknowledges-early", json!({ "bug": "acknowledges-early" }));
    let case = Case { name: "raft", words, values, last_seed: 100, parameter: "entries", points: ["2", "3"] };
    let (found, _) = compare_all(&project, &lab, &case);

    let verified = lab.job("verify", &json!({ "experiment": found["experiment"] }));
    let terminal = project.run(&format!("verify {} --json", found["file"])).expect(1).json();
    assert_eq!(
        (&verified["verdict"], &verified["lines"][0]),
        (&json!("failed"), &terminal["failures"][0]["text"]),
        "{verified:#}"
    );
}

/// Only the second value that a search tries fails.
const SERVER: &str = r#"experiment(
    title = "t",
    protocol = servers([host("a", ["sh", "main.sh", "{mode}"])]),
    parameters = [choice("mode", "safe", choices = ["safe", "fast"])],
    explore = {"mode": ["safe", "fast"]},
    faults = [at("3s", wait())],
)"#;

fn server_project() -> Project {
    let project = Project::empty();
    project.write("t.star", SERVER);
    project.write("main.sh", &server_script("abc"));
    project
}

fn server_script(data: &str) -> String {
    format!("echo {data} >journal; sleep 1; test $1 = safe || kill -SEGV $$; sleep 9\n")
}

#[test]
fn answers_are_the_same_for_a_server() {
    let project = server_project();
    let lab = start_lab(&project);
    let points = ["safe", "fast"];
    let case = Case { name: "t", words: "t.star", values: json!({}), last_seed: 6, parameter: "mode", points };
    let (found, points) = compare_all(&project, &lab, &case);
    assert_eq!((&points[0]["failing"], &points[1]["failing"]), (&json!([]), &json!([1])), "{points:#}");

    let packed = lab.job("pack", &json!({ "experiment": found["experiment"] }));
    assert!(packed["error"].is_null(), "{packed:#}");
    project.run(&format!("run {}.pack --no-record", found["experiment"].as_str().unwrap())).expect(1);

    let fixed = lab.job("verify", &json!({ "experiment": found["experiment"], "values": { "mode": "safe" } }));
    let terminal = project.run(&format!("verify {} --set mode=safe --json", found["file"])).json();
    assert_eq!(fixed["lines"][0], terminal["failures"][0]["text"], "{fixed:#}");
}

#[test]
fn a_recording_is_not_explained_with_other_code() {
    let project = server_project();
    let lab = start_lab(&project);
    let run = lab.launch(&json!({ "experiment": "t", "speed": "max" }));
    ended(&lab, &run);
    let host = || lab.get(&format!("/api/runs/{run}/host?peer=1&t=2"));
    assert!(host().expect(200).body.contains("journal"));

    project.write("main.sh", &server_script("abcdefgh").replace("sleep 1", "echo new; sleep 1"));
    let refusal = host().expect(409).body;
    assert!(refusal.contains("changed"), "{refusal}");
}

/// api is unhealthy for good once db has restarted.
const COMPOSE_FILE: &str = r#"
x-rumormill: {outage: 3s, stay: 2s, within: 10s, duration: 1s}
x-all: &all {image: "sh:1", volumes: ["state:/state"], stop_grace_period: 1s}
services:
  db:
    <<: *all
    command: [sh, -c, "test -e /state/first && : >/state/again; : >/state/first; exec sleep infinity"]
  api:
    <<: *all
    command: sleep infinity
    healthcheck: {test: "test ! -e /state/again", interval: 4s, retries: 1}
volumes: {state: }
"#;

#[test]
fn answers_are_the_same_for_a_compose_file() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", COMPOSE_FILE);
    let points = ["freeze db for 2s", "kill db for 2s"];
    let (name, words) = ("compose", "compose.yaml");
    let case = Case { name, words, values: json!({}), last_seed: 2, parameter: "fault", points };
    let (found, points) = compare_all(&project, &start_lab(&project), &case);
    assert_eq!((&found["row"], &points[1]["failing"]), (&json!("stop db for 2s"), &json!([1])));
}

#[test]
fn a_parameter_of_a_branch_or_a_saved_run_takes_effect_or_is_refused() {
    let project = Project::empty();
    let parent = project.run("run flood --peers 12 --json").expect(0).json();
    let branch = |change: &str| project.run(&format!("branch {} --at 1ms {change} --json", parent["run"]));
    assert_eq!(parent["messages"]["dropped"], 0);
    let lossy = branch("--set loss=0.5").json();
    let [sent, dropped] = ["sent", "dropped"].map(|name| lossy["messages"][name].as_f64().unwrap());
    assert!((0.4..0.6).contains(&(dropped / sent)), "{lossy:#}");
    branch("--set degree=2").expect(2).expect_stderr(&["degree"]);
    branch("--set messages=9").expect(2).expect_stderr(&["messages"]);

    let lab = start_lab(&project);
    let run = format!("/api/runs/{}", lossy["run"].as_str().unwrap().trim_start_matches("runs/"));
    let offered = lab.get(&format!("{run}/branch")).expect(200).body;
    assert!(offered.contains("\"loss\"") && !offered.contains("\"degree\""), "{offered}");
    lab.post(&format!("{run}/save"), &json!({ "name": "saved" })).expect(201);
    assert_eq!(project.run("run saved.star --no-record --json").json()["digest"], lossy["digest"]);
    project.run("run saved.star --no-record --set loss=0.1").expect(2).expect_stderr(&["loss"]);
}
