//! Background jobs: searches and sweeps. `cli::lab` compares them with the terminal's.

use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_run::Registry;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::client::{Lab, options};

async fn wait_for_job(lab: &Lab, address: &str) -> Value {
    lab.until(address, |reply| reply["state"] != "running").await
}

async fn start(lab: &Lab, kind: &str, order: Value) -> String {
    let answer = lab.ask("POST", &format!("/api/{kind}"), Some(order)).await.expect(201);
    format!("/api/{kind}/{}", answer.json()["job"].as_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_without_failures_saves_no_experiment() {
    let lab = Lab::new().await;
    let address = start(&lab, "explore", json!({ "experiment": "flood", "seeds": [5, 14] })).await;
    let reply = wait_for_job(&lab, &address).await;
    assert_eq!((&reply["verdict"], &reply["found"], &reply["done"]), (&json!("passed"), &Value::Null, &json!(10)));
    assert!(!lab.folder.path().join("experiments").exists());
    let jobs = lab.get("/api/jobs").await;
    assert_eq!((&jobs["jobs"][0]["kind"], &jobs["jobs"][0]["verdict"]), (&json!("explore"), &json!("passed")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_budget_ends_a_search_without_a_last_seed() {
    let lab = Lab::new().await;
    let address = start(&lab, "explore", json!({ "experiment": "flood", "time_budget_s": 0.2 })).await;
    let reply = wait_for_job(&lab, &address).await;
    assert_eq!((&reply["state"], &reply["error"]), (&json!("ended"), &Value::Null), "{reply}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_is_stopped_while_it_shrinks_keeps_its_failure() {
    let lab = Lab::new().await;
    let values = json!({ "peers": 150, "anti_entropy": false, "loss": 0.3 });
    let address = start(&lab, "explore", json!({ "experiment": "flood-faults", "values": values })).await;
    lab.until(&address, |job| job["progress"]["text"].as_str().unwrap().contains("shrink")).await;
    lab.ask("POST", &format!("{address}/stop"), None).await.expect(200);
    let job = wait_for_job(&lab, &address).await;
    let found = &job["found"];
    assert_eq!(
        (&job["state"], &job["verdict"], &found["cut_short"]),
        (&json!("stopped"), &json!("failed"), &json!(true))
    );
    assert!(job["lines"][0].as_str().unwrap().starts_with("FAILED: "), "{job}");
    let run = lab.end(found["run"].as_str().unwrap()).await;
    assert_eq!(run["violations"][0]["text"], found["violation"]["text"], "{run}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sweep_shows_unfinished_runs_and_outlasts_its_lab() {
    let lab = Lab::new().await;
    let order = json!({ "experiment": "flood", "parameter": "loss", "points": [0, 0.99], "time_limit_s": 30 });
    let address = start(&lab, "sweeps", order).await;
    let job = wait_for_job(&lab, &address).await;
    let lossy = &job["points"][1];
    assert_eq!((&job["verdict"], &lossy["failing"]), (&json!("failed"), &json!([1])), "{job}");
    assert_eq!(lossy["outcomes"].as_object().unwrap().keys().collect::<Vec<_>>(), ["time-limit"]);
    let csv = lab.ask("GET", job["csv"].as_str().unwrap(), None).await.body;
    assert!(csv.contains("\n0.99,1,time-limit,"), "{csv}");
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let watched = listener.local_addr().unwrap().to_string();
    let service = json!({ "kind": "store", "address": watched });
    lab.ask("POST", "/api/services", Some(service)).await.expect(201);

    assert!(lab.serving.stop().await);
    let lab = Lab::with(options(&lab.folder), lab.folder).await;
    assert_eq!(lab.get(&address).await["points"][1]["outcomes"], lossy["outcomes"]);
    assert_eq!(lab.ask("GET", job["csv"].as_str().unwrap(), None).await.body, csv);
    assert!(lab.get("/api/services").await.to_string().contains(&watched));
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_jobs_frees_concurrency_slots() {
    let lab = Lab::new().await;
    let values = json!({ "peers": 50, "messages": "3" });
    let order = json!({ "experiment": "flood", "values": values, "seeds": [1, 10_000] });
    let mut jobs = Vec::new();
    for _ in 0..4 {
        jobs.push(start(&lab, "explore", order.clone()).await);
    }
    let fifth = lab.ask("POST", "/api/explore", Some(order)).await;
    assert_eq!((fifth.status, &fifth.json()["error"]["next"]), (409, &json!("stop one first")), "{}", fifth.body);
    for job in &jobs {
        assert_eq!(lab.ask("POST", &format!("{job}/stop"), None).await.status, 200);
        let reply = wait_for_job(&lab, job).await;
        assert_eq!(reply["state"], "stopped", "{reply}");
        assert!(reply["verdict"].is_null(), "a stopped search is no pass: {reply}");
    }
    let many = start(&lab, "explore", json!({ "experiment": "flood", "seeds": [1, 10_000] })).await;
    assert_eq!(lab.get(&many).await["state"], "running");
    assert!(lab.serving.stop().await, "shutdown stops the jobs");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sweep_agrees_with_individual_runs() {
    let lab = Lab::new().await;
    let order = json!({ "experiment": "flood", "parameter": "peers", "points": [5, 20], "seeds": [1, 3] });
    let address = start(&lab, "sweeps", order).await;
    let reply = wait_for_job(&lab, &address).await;
    assert_eq!((&reply["state"], &reply["as"], &reply["parameter"]), (&json!("ended"), &json!("sim"), &json!("peers")));
    for point in reply["points"].as_array().unwrap() {
        assert_eq!(
            (&point["runs"], &point["done"], &point["outcomes"]["completed"]),
            (&json!(3), &json!(3), &json!(3))
        );
        let (mut sent, mut seconds) = (Vec::new(), Vec::new());
        for seed in 1..=3 {
            let values = json!({ "peers": point["value"] });
            let (_, run) = lab.complete(json!({ "values": values, "seed": seed, "record": false })).await;
            sent.push(run["messages"]["sent"].as_f64().unwrap());
            seconds.push(run["virtual_seconds"].as_f64().unwrap());
        }
        let measures = &point["measures"];
        assert_eq!(measures["messages_sent"]["values"], json!(sent));
        assert_eq!(measures["virtual_seconds"]["values"], json!(seconds));
        let mean = sent.iter().sum::<f64>() / 3.0;
        assert!((measures["messages_sent"]["mean"].as_f64().unwrap() - mean).abs() < 1e-9, "{measures}");
        assert_eq!(measures["met_messages"]["mean"], json!(1.0));
        assert!(reply["measures"].as_array().unwrap().iter().all(|name| measures[name.as_str().unwrap()].is_object()));
    }
    let csv = lab.ask("GET", reply["csv"].as_str().unwrap(), None).await;
    assert_eq!((csv.status, csv.header("content-type")), (200, Some("text/csv; charset=utf-8")));
    let lines: Vec<&str> = csv.body.lines().collect();
    assert!(lines[0].starts_with("peers,seed,outcome,"), "{}", lines[0]);
    assert_eq!(lines.len(), 1 + 6);
    assert!(lines[4].starts_with("20,1,completed,"), "{}", lines[4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_jobs_are_rejected_before_they_start() {
    let lab = Lab::new().await;
    let wrong = async |kind: &str, order: Value, field: &str, says: &str| {
        let answer = lab.ask("POST", &format!("/api/{kind}"), Some(order)).await.expect(400);
        let error = &answer.json()["error"];
        assert_eq!(error["field"], field, "{error}");
        assert!(error["message"].as_str().unwrap().contains(says), "{error}");
    };
    let seeds = [1, 5];
    wrong("explore", json!({ "experiment": "flood", "seeds": [5, 1] }), "seeds", "is empty").await;
    wrong("verify", json!({ "experiment": "flood" }), "experiment", "not a saved failure").await;
    wrong("explore", json!({ "experiment": "flod", "seeds": seeds }), "experiment", "flod").await;
    wrong("explore", json!({ "experiment": "flood", "seeds": seeds, "time_limit_s": -1.0 }), "time-limit", "-1").await;
    let sweep = |parameter: &str, points: Value| json!({ "experiment": "flood", "parameter": parameter, "points": points, "seeds": seeds });
    wrong("sweeps", sweep("peers", json!([10, 0])), "peers", "at peers = 0").await;
    wrong("sweeps", sweep("pears", json!([10])), "pears", "no such parameter").await;
    wrong("sweeps", sweep("peers", json!([])), "points", "nothing to run").await;
    wrong("sweeps", sweep("peers", json!(vec![1; 201])), "points", "the limit of 200").await;
    let too_many_peers =
        json!({ "experiment": "flood", "parameter": "peers", "points": [5_000], "seeds": seeds, "as": "processes" });
    wrong("sweeps", too_many_peers, "peers", "the limit of 1000").await;
    for missing in ["/api/explore/j9", "/api/sweeps/j9", "/api/sweeps/9/csv"] {
        assert_eq!(lab.ask("GET", missing, None).await.status, 404, "{missing}");
    }
    let answer =
        lab.ask("POST", "/api/explore", Some(json!({ "experiment": "flood", "seeds": seeds, "what": 1 }))).await;
    assert_eq!(answer.status, 422, "{}", answer.body);
}

/// A hot-potato protocol: peers forward a message, which violates a property on its twelfth hop.
#[derive(Clone, Debug, Default, Serialize)]
struct Potato {
    passed: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Pass(u32);

impl Wire for Pass {}

impl Protocol for Potato {
    type Config = ();
    type Message = Pass;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if cx.me.0 == 1 {
            cx.send(cx.neighbors[0], Pass(1));
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, Pass(times): Pass) {
        self.passed = times;
        if let Some(&next) = cx.rng.choose(cx.neighbors) {
            cx.send(next, Pass(times + 1));
        }
    }
}

impl Launch for Potato {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::<Self>::never("hot", "the potato is passed on twelve times", |world| {
            world.peers().find(|peer| peer.state.passed >= 12).map(|peer| format!("peer {} burns", peer.seat.peerid))
        })]
    }
}

const POTATO: &str = r#"
experiment(
    title = "Hot potato",
    protocol = "potato",
    parameters = [count("peers", 12, min = 2)],
    network = latency(uniform = ("5ms", "50ms")) + loss(0.08),
    topology = full(),
    check = all_properties(),
    stop = time_limit("3s"),
)
"#;

/// Waits until at least `least` events of this kind have loaded, and returns them.
async fn read(lab: &Lab, run: &str, kind: &str, least: usize) -> Vec<Value> {
    let events = |log: &Value| log["events"].as_array().unwrap().clone();
    events(&lab.until(&format!("/api/runs/{run}/log?kind={kind}&limit=100"), |log| events(log).len() >= least).await)
}

async fn potato_lab() -> Lab {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("experiments")).unwrap();
    std::fs::write(folder.path().join("experiments/potato.star"), POTATO).unwrap();
    let mut options = options(&folder);
    options.workbench.registry = Registry::empty().protocol::<Potato>("potato");
    Lab::with(options, folder).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rerun_locates_violating_event_in_large_run() {
    let lab = potato_lab().await;
    for seed in 1..30 {
        let order = json!({ "experiment": "potato", "values": { "peers": 400 }, "seed": seed });
        let (run, reply) = lab.complete(order).await;
        if reply["outcome"] == "completed" {
            continue;
        }
        let violation = &reply["violations"][0];
        let log = lab.get(&format!("/api/runs/{run}/log?kind=delivered&limit=100")).await;
        let twelfth = &log["events"][11];
        assert_eq!((&violation["event"], &violation["peer"]), (&twelfth["id"], &twelfth["peer"]), "{reply}");
        assert_eq!(violation["at_s"], twelfth["t"], "{reply}");
        return;
    }
    panic!("the potato was always lost");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shrunk_run_opens_at_the_violating_event() {
    let lab = potato_lab().await;
    let address = start(&lab, "explore", json!({ "experiment": "potato", "seeds": [1, 20] })).await;
    let reply = wait_for_job(&lab, &address).await;
    let found = &reply["found"];
    assert_eq!((&found["violation"]["property"], &found["seed"]), (&json!("hot"), &reply["failing"][0]), "{found}");
    assert_eq!((&found["was"]["peers"], &found["peers"]), (&json!(12), &json!(2)), "two peers suffice");
    // The recording reports the same violation.
    let run = found["run"].as_str().unwrap();
    let mut found = found["violation"].clone();
    found["event"] = found["event"].to_string().into();
    let recorded = lab.get(&format!("/api/runs/{run}")).await;
    let violation = &recorded["violations"][0];
    assert_eq!((&violation["property"], &violation["event"]), (&json!("hot"), &found["event"]), "{recorded}");
    assert_eq!((&recorded["outcome"], &violation["at_s"]), (&json!("violated"), &found["at_s"]));
    // The violating event is the twelfth delivery, and the `violated` event names it as its cause.
    let delivered = read(&lab, run, "delivered", 12).await;
    assert_eq!(delivered[11]["id"], found["event"], "{delivered:?}");
    let violated = read(&lab, run, "violated", 1).await;
    assert_eq!((violated.len(), &violated[0]["cause"]), (1, &found["event"]), "{violated:?}");
    assert!(found["text"].as_str().unwrap().ends_with(" burns"), "{found}");
}
