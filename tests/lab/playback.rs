//! Checks the state shown at each playback position against a reference model.

use std::path::Path;

use futures_util::SinkExt;
use rumormill_core::trace::Event;
use rumormill_trace::Run;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use crate::client::{Lab, Live, options};
use crate::model::{Model, PageState};

const PEERS: u64 = 20;

/// Records a run with losses and crashes, and returns its ID and events.
async fn recorded(lab: &Lab) -> (String, Vec<Event>) {
    let values = json!({ "peers": PEERS, "messages": "5" });
    let run = lab.start(json!({ "experiment": "flood-faults", "values": values })).await;
    let folder = lab.end(&run).await["folder"].as_str().unwrap().to_owned();
    (run, events(&folder))
}

fn events(folder: &str) -> Vec<Event> {
    Run::at(Path::new(folder)).unwrap().events().map(Result::unwrap).collect()
}

/// A mock browser tab: its WebSocket, and the state built from the messages received so far.
pub struct Page {
    live: Live,
    pub state: PageState,
}

impl Page {
    pub async fn open(lab: &Lab, run: &str) -> Self {
        Self { live: lab.watch(run, None).await.unwrap(), state: PageState::default() }
    }

    pub async fn send(&mut self, request: Value) {
        self.live.socket.send(Message::text(request.to_string())).await.unwrap();
    }

    /// Applies incoming messages until the state satisfies `holds`.
    pub async fn until(&mut self, what: &str, holds: impl Fn(&PageState) -> bool) {
        for _ in 0..2_000 {
            let message = self.live.message().await.unwrap_or_else(|| panic!("the socket closed before {what}"));
            self.state.take(&message);
            if message["type"] == "frame" && holds(&self.state) {
                return;
            }
        }
        panic!("timed out waiting for {what}; the cursor is {}", self.state.cursor);
    }

    async fn next_problem(&mut self) -> String {
        loop {
            let message = self.live.message().await.expect("the socket stays open");
            self.state.take(&message);
            if let Some(problem) = message["problem"].as_str() {
                return problem.to_owned();
            }
        }
    }

    fn assert_shows(&self, events: &[Event], n: usize) {
        let truth = Model { clock: self.state.model.clock, ..Model::of(PEERS, &events[..n]) };
        assert_eq!(self.state.model, truth, "after {n} events");
        assert_eq!((&self.state.cursor["of"], self.state.is_past), (&json!(events.len()), true));
        let last = n.checked_sub(1).map_or(Value::Null, |last| json!(events[last].id.0.to_string()));
        assert_eq!(self.state.cursor["event"].get("id").cloned().unwrap_or(Value::Null), last);
    }
}

fn draws(count: usize, below: u64) -> impl Iterator<Item = u64> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    (0..count).map(move |_| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn random_seeks_match_the_reference_model() {
    let lab = Lab::new().await;
    let (run, events) = recorded(&lab).await;
    assert!(events.len() > 9_000, "several checkpoints: {} events", events.len());
    let mut page = Page::open(&lab, &run).await;
    for (turn, draw) in draws(100, events.len() as u64).enumerate() {
        let index = draw as usize;
        if turn % 2 == 0 {
            let id = events[index].id.0.to_string();
            page.send(json!({ "type": "seek", "event": id })).await;
            page.until("the event", |state| state.cursor["event"]["id"] == json!(id)).await;
            page.assert_shows(&events, index + 1);
        } else {
            let t = events[index].time.as_secs_f64();
            page.send(json!({ "type": "seek", "t": t })).await;
            page.until("the time", |state| state.is_past && state.cursor["t"] == json!(t)).await;
            page.assert_shows(&events, events.partition_point(|event| event.time <= events[index].time));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stepping_forward_and_back_matches_the_reference_model() {
    let lab = Lab::new().await;
    let (run, events) = recorded(&lab).await;
    let mut page = Page::open(&lab, &run).await;
    page.send(json!({ "type": "seek", "t": 0 })).await;
    let begin = events.partition_point(|event| event.time.as_nanos() == 0);
    page.until("the beginning", |state| state.cursor["n"] == json!(begin)).await;
    let mut index = begin as i64;
    for by in [1, 1, 7, -1, -3, 500, -1, -100, 4_500, -4_400, 1] {
        page.send(json!({ "type": "step", "by": by })).await;
        index += by;
        page.until("the step", |state| state.cursor["n"] == json!(index)).await;
        page.assert_shows(&events, index as usize);
    }
    for (by, n) in [(i64::MIN, 0), (i64::MAX, events.len())] {
        page.send(json!({ "type": "step", "by": by })).await;
        page.until("the end", |state| state.cursor["n"] == json!(n)).await;
        page.assert_shows(&events, n);
    }
    let hellos = page.state.hellos;
    page.send(json!({ "type": "live" })).await;
    page.until("the live view", |state| state.cursor["live"] == true).await;
    assert_eq!((page.state.is_past, page.state.hellos), (false, hellos + 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn playback_can_pause_and_resume_to_end() {
    let lab = Lab::new().await;
    let (run, events) = recorded(&lab).await;
    let span = lab.end(&run).await["virtual_seconds"].as_f64().unwrap();
    let mut page = Page::open(&lab, &run).await;
    page.send(json!({ "type": "seek", "t": 0 })).await;
    page.send(json!({ "type": "play", "speed": span / 2.0 })).await;
    page.until("the middle", |state| state.is_past && state.cursor["t"].as_f64().unwrap() > span / 2.0).await;
    let n = page.state.cursor["n"].as_u64().unwrap() as usize;
    page.assert_shows(&events, n);
    assert!(n < events.len() && page.state.cursor["speed"] == json!(span / 2.0), "{}", page.state.cursor);
    page.send(json!({ "type": "pause" })).await;
    page.until("the pause", |state| state.cursor["speed"] == json!(0.0)).await;
    let paused = page.state.cursor["n"].clone();
    page.send(json!({ "type": "step", "by": 1 })).await;
    page.until("the step", |state| state.cursor["n"].as_u64() == paused.as_u64().map(|n| n + 1)).await;
    page.send(json!({ "type": "play", "speed": 1000 })).await;
    page.until("the end", |state| state.cursor["n"] == json!(events.len()) && state.cursor["speed"] == json!(0.0))
        .await;
    page.assert_shows(&events, events.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn playback_switches_to_live_after_catching_up() {
    let lab = Lab::new().await;
    let run = lab.start(json!({ "experiment": "flood-faults", "speed": "0.05", "values": { "peers": PEERS } })).await;
    let mut page = Page::open(&lab, &run).await;
    page.until("some messages", |state| state.model.delivered > 50).await;
    page.send(json!({ "type": "seek", "t": 0 })).await;
    page.until("playback", |state| state.is_past && state.cursor["n"].as_u64() > Some(0)).await;
    assert_eq!(page.state.model.delivered, 0);
    page.until("more of it is recorded", |state| state.cursor["of"].as_u64() > Some(200)).await;
    page.send(json!({ "type": "play", "speed": 1000 })).await;
    page.until("the live view", |state| state.cursor["live"] == true).await;
    assert!(!page.state.is_past && page.state.model.delivered > 50);
    lab.ask("POST", &format!("/api/runs/{run}/stop"), None).await;
    lab.end(&run).await;

    let unrecorded = lab.start(json!({ "speed": "0.00001", "record": false })).await;
    let mut page = Page::open(&lab, &unrecorded).await;
    page.send(json!({ "type": "seek", "t": 0 })).await;
    assert!(page.next_problem().await.contains("not recorded"));
    assert!(!page.state.is_past);
    lab.ask("POST", &format!("/api/runs/{unrecorded}/stop"), None).await;
    lab.end(&unrecorded).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_messages_get_an_error_without_a_disconnect() {
    let lab = Lab::new().await;
    let (run, events) = recorded(&lab).await;
    let mut page = Page::open(&lab, &run).await;
    for wrong in
        ["", "{", "[]", "null", "{\"type\":\"seek\",\"t\":NaN}", "{\"type\":\"play\",\"speed\":1e999}", "\u{0}"]
    {
        page.live.socket.send(Message::text(wrong)).await.unwrap();
        assert!(!page.next_problem().await.is_empty(), "{wrong}");
    }
    page.live.socket.send(Message::binary(vec![0xff; 100])).await.unwrap();
    assert!(page.next_problem().await.contains("text"));
    page.send(json!({ "type": "seek", "event": "18446744073709551615" })).await;
    assert!(page.next_problem().await.contains("no event"));
    page.send(json!({ "type": "seek", "t": 1e300 })).await;
    page.until("the end", |state| state.cursor["n"] == json!(events.len())).await;
    page.assert_shows(&events, events.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_timeline_matches_the_trace() {
    let lab = Lab::new().await;
    let (run, events) = recorded(&lab).await;
    let timeline = lab.get(&format!("/api/runs/{run}/timeline?width=200")).await;
    let numbers = |name: &str| -> Vec<i64> {
        timeline[name].as_array().unwrap().iter().map(|number| number.as_i64().unwrap()).collect()
    };
    let truth = Model::of(PEERS, &events);
    let sum = |name: &str| numbers(name).iter().sum::<i64>() as u64;
    assert_eq!((sum("sent"), sum("delivered"), sum("dropped")), (truth.sent, truth.delivered, truth.dropped));
    assert_eq!((timeline["total"].as_u64(), &timeline["live"]), (Some(events.len() as u64), &json!(false)));
    assert_eq!(numbers("done").last(), Some(&(truth.done as i64)));
    let dt = timeline["dt"].as_f64().unwrap();
    let mut delivered = vec![0; numbers("delivered").len()];
    for event in events.iter().filter(|event| event.kind == rumormill_core::trace::Kind::Delivered) {
        delivered[(event.time.as_secs_f64() / dt) as usize] += 1;
    }
    assert_eq!(numbers("delivered"), delivered);
    let marks = timeline["marks"].as_array().unwrap();
    let count = |kind: &str| marks.iter().filter(|mark| mark["kind"] == kind).count();
    let kinds = |kind: rumormill_core::trace::Kind| events.iter().filter(|event| event.kind == kind).count();
    assert_eq!(count("fault"), kinds(rumormill_core::trace::Kind::Fault));
    assert_eq!(count("crash"), kinds(rumormill_core::trace::Kind::Crashed));
    assert!(marks.iter().all(|mark| events.iter().any(|event| json!(event.id.0.to_string()) == mark["event"])));
    assert_eq!((count("target"), count("done")), (1, 1), "{marks:?}");
    for wrong in ["width=0", "width=99999", "width=x", "wide=1"] {
        assert_eq!(lab.ask("GET", &format!("/api/runs/{run}/timeline?{wrong}"), None).await.status, 400, "{wrong}");
    }

    // A new lab computes the same timeline from the recording.
    let name = lab.end(&run).await["name"].as_str().unwrap().to_owned();
    let Lab { serving, folder, .. } = lab;
    assert!(serving.stop().await);
    let lab = Lab::with(options(&folder), folder).await;
    Page::open(&lab, &name).await.until("all is read", |state| state.model.done == truth.done).await;
    let again = lab.get(&format!("/api/runs/{name}/timeline?width=200")).await;
    assert_eq!((&again["delivered"], &again["marks"]), (&timeline["delivered"], &timeline["marks"]));
}
