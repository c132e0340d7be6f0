//! Tests of joining, watching and stopping external networks, against a mock.

use std::time::Duration;

use rumormill_core::chart::Chart;
use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, PeerId};
use rumormill_experiment::{Problem, Problems};
use rumormill_lab_server::networks::{
    JoinRequest, ListenFuture, Network, NetworkInfo, NetworkSink, Networks, RECORDED_MAX,
};
use serde_json::{Value, json};

use crate::client::Lab;

const KEY: &str = "open sesame";

/// Lets the lab join any network whose key is [`KEY`]. The network's address selects how the mock behaves.
pub struct MockNetworks;

struct MockNetwork(String);

impl Networks for MockNetworks {
    fn find(&self, wanted: &JoinRequest) -> Result<Box<dyn Network>, Problems> {
        match wanted.key.reveal() {
            KEY => Ok(Box::new(MockNetwork(wanted.place.reveal().into()))),
            _ => Err(Problem::field("key", "invalid key").into()),
        }
    }
}

impl Network for MockNetwork {
    fn about(&self) -> NetworkInfo {
        let facts = vec![("broker", self.0.clone())];
        NetworkInfo { name: "played", title: "A network that is played", facts, recorded_max: RECORDED_MAX }
    }

    fn listen(self: Box<Self>, mut sink: NetworkSink) -> ListenFuture {
        Box::pin(async move {
            if self.0 == "nowhere" {
                return Err("there is no way to nowhere".into());
            }
            sink.publish(&Chart::new("light", "on").state("on").state_in("on", "red").state_in("on", "green"));
            // Emit the events out of order, with the later one timestamped an hour ahead.
            for (count, state) in [(2, "green"), (1, "red")] {
                let time = Instant::ZERO + Duration::from_secs(3_600 * u64::from(count == 2));
                let mut event = Event::new(EventId::new(1, count), time, PeerId(1), Kind::Entered);
                (event.name, event.community) = (state.into(), "light".into());
                sink.event(&event);
            }
            std::future::pending().await
        })
    }
}

async fn join(lab: &Lab, wanted: Value) -> (u16, Value) {
    let answer = lab.ask("POST", "/api/networks", Some(wanted)).await;
    assert!(!answer.body.contains(KEY), "{}", answer.body);
    (answer.status, answer.json())
}

#[tokio::test(flavor = "multi_thread")]
async fn joined_network_appears_as_live_run() {
    let lab = Lab::new().await;
    let (status, joined) = join(&lab, json!({ "place": "here", "hears": "trace", "key": KEY })).await;
    assert_eq!(status, 201, "{joined}");
    let run = joined["run"].as_str().unwrap();
    let chart = async || lab.ask("GET", &format!("/api/runs/{run}/chart"), None).await;
    let begun = std::time::Instant::now();
    while chart().await.json()["peers"]["1"].is_null() {
        assert!(begun.elapsed() < crate::client::TIMEOUT, "{}", chart().await.body);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // The published chart nests these states in `on`, so the peer is also reported as being in `on`.
    let states = json!([["light", "on"], ["light", "red"], ["light", "green"]]);
    assert_eq!(chart().await.json()["peers"]["1"], states, "{}", chart().await.body);
    let reply = lab.get(&format!("/api/runs/{run}")).await;
    assert_eq!(
        (&reply["state"], &reply["peers"], &reply["values"]["broker"]),
        (&"running".into(), &1.into(), &"here".into())
    );

    assert_eq!(lab.ask("POST", &format!("/api/runs/{run}/stop"), None).await.status, 200);
    let ended = lab.end(run).await;
    assert_eq!((&ended["outcome"], &ended["events"]), (&"stopped".into(), &2.into()));
    assert!(lab.serving.stop().await);
    let folder = std::path::PathBuf::from(ended["folder"].as_str().unwrap());
    let written = std::fs::read_to_string(folder.join("run.json")).unwrap();
    assert!(written.contains("\"light\"") && !written.contains(KEY), "{written}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_join_reports_the_reason() {
    let lab = Lab::new().await;
    let (status, refused) = join(&lab, json!({ "place": "here", "key": "sesame" })).await;
    assert_eq!((status, &refused["error"]["field"]), (400, &"key".into()));
    for wrong in
        [json!({ "place": "here" }), json!({ "place": "here", "key": [KEY] }), json!({ "place": 1, "key": KEY })]
    {
        assert_eq!(join(&lab, wrong).await.0, 422);
    }
    assert_eq!(lab.get("/api/runs").await["runs"], json!([]), "nothing has begun");
    let (_, joined) = join(&lab, json!({ "place": "nowhere", "key": KEY })).await;
    let ended = lab.end(joined["run"].as_str().unwrap()).await;
    assert_eq!((&ended["outcome"], &ended["error"]), (&"failed".into(), &"there is no way to nowhere".into()));
}
