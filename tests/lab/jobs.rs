//! Background jobs: seed exploration and parameter sweeps.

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

/// Returns the seeds that fail when each is run individually.
async fn failing_seeds(lab: &Lab, experiment: &str, values: &Value, seeds: [u64; 2]) -> Vec<u64> {
    let mut failing = Vec::new();
    for seed in seeds[0]..=seeds[1] {
        let order = json!({ "experiment": experiment, "values": values, "seed": seed, "record": false });
        let run = lab.start(order).await;
        if lab.end(&run).await["outcome"] != "completed" {
            failing.push(seed);
        }
    }
    failing
}

#[tokio::test(flavor = "multi_thread")]
async fn exploration_saves_shrunk_counterexample() {
    let lab = Lab::new().await;
    let values = json!({ "anti_entropy": false, "loss": 0.1, "crashes": 0 });
    let order = json!({ "experiment": "flood-faults", "values": values, "seeds": [1, 12] });
    let reply = wait_for_job(&lab, &start(&lab, "explore", order).await).await;
    assert_eq!(
        (&reply["state"], &reply["done"], &reply["error"]),
        (&json!("ended"), &json!(12), &Value::Null),
        "{reply}"
    );
    let letters = reply["outcomes"].as_str().unwrap();
    assert_eq!(letters.len(), 12, "every seed has a letter: {letters}");
    assert!(letters.chars().all(|letter| "cvtf".contains(letter)), "{letters}");
    let truth = failing_seeds(&lab, "flood-faults", &values, [1, 12]).await;
    assert_eq!(reply["failing"], json!(truth));
    assert!(!truth.is_empty(), "the bug shows");

    let (shrink, found) = (&reply["shrink"], &reply["found"]);
    assert_eq!((&shrink["state"], &shrink["peers"][0]), (&json!("ended"), &json!(20)), "{shrink}");
    assert!(shrink["peers"][1].as_u64().unwrap() <= 4 && shrink["faults"][1].as_u64().unwrap() <= 2, "{shrink}");
    assert!(shrink["messages"][1].as_u64() < shrink["messages"][0].as_u64(), "{shrink}");
    assert_eq!(found["seed"], json!(truth[0]), "the lowest");
    assert_eq!((&found["property"], &found["outcome"]), (&json!("eventual_delivery"), &json!("violated")), "{found}");
    // The counterexample is in the gallery, and its recorded run fails in the same way.
    let experiments = lab.get("/api/experiments").await;
    let kept = experiments["experiments"].as_array().unwrap().iter().find(|one| one["name"] == found["experiment"]);
    assert!(kept.is_some_and(|kept| kept["broken"].is_null()), "{found}");
    let run = lab.get(&format!("/api/runs/{}", found["run"].as_str().unwrap())).await;
    assert_eq!((&run["outcome"], &run["experiment"]), (&found["outcome"], &found["experiment"]), "{run}");
    assert_ne!(run["outcome"], "completed");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exploration_without_failures_saves_no_experiment() {
    let lab = Lab::new().await;
    let address = start(&lab, "explore", json!({ "experiment": "flood", "seeds": [5, 14] })).await;
    let reply = wait_for_job(&lab, &address).await;
    assert_eq!((&reply["outcomes"], &reply["found"]), (&json!("cccccccccc"), &Value::Null));
    assert_eq!((&reply["shrink"], &reply["failing"]), (&Value::Null, &json!([])));
    assert!(!lab.folder.path().join("experiments").exists());
    let jobs = lab.get("/api/jobs").await;
    let line = &jobs["jobs"][0];
    assert_eq!((&line["kind"], &line["done"], &line["total"]), (&json!("explore"), &json!(10), &json!(10)), "{jobs}");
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
        assert!(reply["done"].as_u64().unwrap() < 10_000);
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
    wrong("explore", json!({ "experiment": "flood", "seeds": [0, u64::MAX] }), "seeds", "more than 10000").await;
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
    let letters = reply["outcomes"].as_str().unwrap();
    assert!(letters.contains('v') && letters.contains('c') && letters.len() == 20, "{reply}");
    let found = &reply["found"];
    assert_eq!((&found["property"], &found["seed"]), (&json!("hot"), &reply["failing"][0]), "{found}");
    assert_eq!(found["seed"], json!(letters.find('v').unwrap() + 1));
    assert_eq!(reply["shrink"]["peers"], json!([12, 2]), "two peers suffice for the violation");
    // The recording reports the same violation.
    let run = found["run"].as_str().unwrap();
    let recorded = lab.get(&format!("/api/runs/{run}")).await;
    let violation = &recorded["violations"][0];
    assert_eq!((&violation["property"], &violation["event"]), (&json!("hot"), &found["event"]), "{recorded}");
    assert_eq!((&recorded["outcome"], &violation["at_s"]), (&json!("violated"), &found["at_s"]));
    // The violating event is the twelfth delivery, and the `violated` event names it as its cause.
    let delivered = read(&lab, run, "delivered", 12).await;
    assert_eq!(delivered[11]["id"], found["event"], "{delivered:?}");
    let violated = read(&lab, run, "violated", 1).await;
    assert_eq!((violated.len(), &violated[0]["cause"]), (1, &found["event"]), "{violated:?}");
    assert!(found["text"].as_str().unwrap().starts_with("hot: peer "), "{found}");
}
