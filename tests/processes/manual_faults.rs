//! Checks that manual faults on real processes take effect in the trace and are added to the plan.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{eventually, folder};

/// Peers run anti-entropy ten times a second. They all need the messages of peer 6, which is not scheduled to join for
/// ten minutes, so the run continues until the test makes it join early.
const EXPERIMENT: &str = r#"
experiment(
    title = "Six peers",
    about = "The last one joins late.",
    protocol = "flood",
    parameters = [
        count("peers", 6, min = 6, help = "Number of peers"),
        expression("messages", "3", variables = ["peerid"], help = "Messages per peer"),
        span("sync_every", "100ms", help = "How often peers compare what they have"),
    ],
    network = latency(constant = "2ms"),
    faults = [at("10m", join(peers(6)))],
    stop = targets_met(within = "20m"),
)
"#;

/// The link layer's reason for dropping a message across a partition.
const CUT: &str = "partitioned";

/// The link layer's reason for a random drop.
const LOST: &str = "random loss";

/// A run in progress into which the test injects faults.
struct Injector {
    lab: Lab,
    run: String,
    /// The injected faults, with their times in seconds.
    done: Vec<(f64, Value)>,
}

impl Injector {
    /// Injects a fault and returns its time.
    fn inject(&mut self, fault: Value) -> f64 {
        let answer = self.lab.post(&format!("/api/runs/{}/faults", self.run), &json!({ "fault": fault }));
        assert_eq!(answer.status, 200, "{fault}: {answer:#?}");
        let at = answer.json()["at_s"].as_f64().unwrap();
        self.done.push((at, fault));
        at
    }

    /// Returns the first recorded events that match a query such as `kind=sent&peer=1`.
    fn events(&self, query: &str) -> Vec<Value> {
        let found = self.lab.get(&format!("/api/runs/{}/search?{query}", self.run)).json();
        found["events"].as_array().cloned().unwrap_or_default()
    }

    #[track_caller]
    fn wait<T>(&self, what: &str, probe: impl Fn() -> Option<T>) -> T {
        eventually(Duration::from_secs(60), probe).unwrap_or_else(|| panic!("never: {what}; done: {:#?}", self.done))
    }

    /// Waits for a message on this link to be dropped for reason `why`, at or after `since`. Returns the time.
    #[track_caller]
    fn loses(&self, from: u32, to: u32, why: &str, since: f64) -> f64 {
        let query = format!("kind=dropped&peer={from}&other={to}&from={since}");
        let lost = |events: Vec<Value>| events.iter().find(|event| event["text"] == why).map(time);
        self.wait(&format!("from {from} to {to}: {why}"), || lost(self.events(&query)))
    }

    /// Waits until a message that was sent on this link at or after `since` is delivered.
    #[track_caller]
    fn passes(&self, from: u32, to: u32, since: f64) {
        let sent = format!("kind=sent&peer={from}&other={to}&from={since}");
        let arrived = format!("kind=delivered&peer={to}&other={from}&from={since}");
        self.wait(&format!("from {from} to {to} after {since} s"), || {
            let sent: Vec<Value> = self.events(&sent).iter().map(|event| event["id"].clone()).collect();
            self.events(&arrived).iter().any(|event| sent.contains(&event["cause"])).then_some(())
        });
    }

    /// Returns the intervals in seconds between the consecutive deliveries and timer events of a peer.
    fn gaps(&self, peer: u32, since: f64) -> Vec<f64> {
        let times = ["delivered", "timer"].map(|kind| self.events(&format!("kind={kind}&peer={peer}&from={since}")));
        // Either query may be truncated, so use only the time range that both cover.
        let until = times.iter().filter_map(|events| events.last().map(time)).fold(f64::MAX, f64::min);
        let mut times: Vec<f64> = times.iter().flatten().map(time).filter(|&at| at <= until).collect();
        times.sort_by(f64::total_cmp);
        times.windows(2).map(|pair| pair[1] - pair[0]).collect()
    }

    /// Returns the seconds between a peer's consecutive anti-entropy rounds.
    fn intervals(&self, peer: u32, since: f64) -> Vec<f64> {
        let timers = self.events(&format!("kind=timer&name=Sync&peer={peer}&from={since}"));
        timers.windows(2).map(|pair| time(&pair[1]) - time(&pair[0])).collect()
    }

    /// Returns the run's current time in seconds.
    fn now(&self) -> f64 {
        self.lab.get(&format!("/api/runs/{}", self.run)).json()["virtual_seconds"].as_f64().unwrap()
    }
}

fn time(event: &Value) -> f64 {
    event["t"].as_f64().unwrap()
}

fn peers(numbers: &[u32]) -> Value {
    json!({ "numbers": numbers })
}

fn link(from: u32, to: u32, loss: f64, duplication: f64) -> Value {
    let none = json!({ "secs": 0, "nanos": 0 });
    let conditions = json!({
        "loss": loss, "duplication": duplication, "reordering": 0.0, "reordering_by": none, "delay": none,
        "bandwidth": null,
        "upload": null,
    });
    json!({ "link": { "from": peers(&[from]), "to": peers(&[to]), "conditions": conditions } })
}

fn slow(by: Duration) -> Value {
    let by = json!({ "secs": by.as_secs(), "nanos": by.subsec_nanos() });
    json!({ "slow": { "peers": peers(&[2]), "by": by } })
}

fn begin(folder: &std::path::Path) -> Injector {
    let experiments = folder.join("experiments");
    std::fs::create_dir_all(&experiments).unwrap();
    std::fs::write(experiments.join("six-peers.star"), EXPERIMENT).unwrap();
    let lab = Lab::start(folder, &["--experiments", experiments.to_str().unwrap()]);
    let run = lab.launch(&json!({ "experiment": "six-peers", "as": "processes", "seed": 4, "record": true }));
    Injector { lab, run, done: Vec::new() }
}

/// Tests cuts, link conditions and partitions on real links.
fn break_links(injector: &mut Injector) {
    injector.passes(1, 2, 0.0);
    let at = injector.inject(json!({ "cut": { "from": peers(&[1]), "to": peers(&[2]), "both": false } }));
    let lost = injector.loses(1, 2, CUT, at);
    injector.passes(2, 1, lost);

    injector.inject(link(1, 3, 0.0, 1.0));
    let at = injector.inject(link(3, 1, 1.0, 0.0));
    injector.loses(3, 1, LOST, at);
    injector.wait("a message arrives twice", || {
        let arrivals = injector.events(&format!("kind=delivered&peer=3&other=1&from={at}"));
        let causes: Vec<&Value> = arrivals.iter().map(|event| &event["cause"]).collect();
        (1..causes.len()).any(|place| causes[..place].contains(&causes[place])).then_some(())
    });

    let healed = injector.inject(json!("heal"));
    injector.passes(1, 2, healed);
    injector.passes(3, 1, healed);

    let at = injector.inject(json!({ "partition": { "groups": [peers(&[4, 5])] } }));
    let lost = injector.loses(4, 1, CUT, at).max(injector.loses(1, 4, CUT, at));
    injector.passes(4, 5, lost);
    injector.passes(1, 3, lost);
    let healed = injector.inject(json!("heal"));
    injector.passes(4, 1, healed);
}

/// Tests a slow peer, and a clock that runs at half speed.
fn disturb_peers(injector: &mut Injector) {
    let by = Duration::from_millis(250);
    assert!(injector.gaps(2, 0.0).iter().any(|&gap| gap < by.as_secs_f64()), "fast before");
    let at = injector.inject(slow(by));
    injector.wait("peer 2 is slow", || {
        // The slow peer's timers must still fire, even though messages arrive faster than it handles them.
        injector.intervals(2, at).get(1)?;
        let gaps = injector.gaps(2, at);
        // The fault takes time to reach the peer, so check only the most recent gaps.
        let last = &gaps[gaps.len().checked_sub(4)?..];
        last.iter().all(|&gap| gap >= by.as_secs_f64()).then_some(())
    });
    injector.inject(slow(Duration::ZERO));

    // Anti-entropy runs every 90 to 110 ms on the peer's clock.
    let least = 2.0 * 0.090;
    assert!(injector.intervals(3, 0.0).iter().any(|&interval| interval < least), "on time before");
    let clock = json!({ "peers": peers(&[3]), "offset_ns": 3_600_000_000_000_u64, "drift_ppm": -500_000 });
    let at = injector.inject(json!({ "clock": clock }));
    injector.wait("peer 3 has a slow clock", || {
        let intervals = injector.intervals(3, at);
        let last = &intervals[intervals.len().checked_sub(4)?..];
        last.iter().all(|&interval| interval >= least).then_some(())
    });
}

#[test]
fn manual_faults_are_applied_and_recorded() {
    let folder = folder();
    let mut injector = begin(folder.path());
    break_links(&mut injector);
    disturb_peers(&mut injector);

    assert_eq!(injector.events("kind=started&peer=6"), Vec::<Value>::new(), "{} s", injector.now());
    let at = injector.inject(json!({ "join": { "peers": peers(&[6]) } }));
    let started = injector.wait("peer 6 joins", || injector.events("kind=started&peer=6").first().map(time));
    assert!(started >= at, "{started} {at}");
    let ended = injector.lab.until(&injector.run, |run| run["state"] == "ended");
    assert_eq!(ended["outcome"], "completed", "{ended:#}");

    let run = folder.path().join("runs").join(ended["name"].as_str().unwrap()).join("run.json");
    let file: Value = serde_json::from_str(&std::fs::read_to_string(run).unwrap()).unwrap();
    assert_eq!(file["by_hand"], json!(injector.done.len()));
    let planned = file["plan"]["faults"].as_array().unwrap();
    let traced = injector.events("kind=fault");
    assert_eq!(
        (planned.len(), traced.len()),
        (injector.done.len() + 1, injector.done.len()),
        "the scheduled join must not have happened"
    );
    for ((timed, event), (at, fault)) in planned[1..].iter().zip(&traced).zip(&injector.done) {
        assert_eq!(&timed["fault"], fault);
        let planned_at = timed["at"]["secs"].as_f64().unwrap() + timed["at"]["nanos"].as_f64().unwrap() / 1e9;
        assert!((planned_at - at).abs() < 1e-6 && (time(event) - at).abs() < 1e-6, "{timed} {event} {at}");
    }
}
