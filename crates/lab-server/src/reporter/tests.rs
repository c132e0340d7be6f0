//! Tests of the reporter over real sockets.

use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::run_manager::RunManager;
use crate::view::{RunLine, State};
use std::sync::Arc;

struct Lab {
    manager: Arc<RunManager>,
    reporter: Reporter,
    runs: TempDir,
}

impl Lab {
    async fn new() -> Self {
        let runs = tempfile::tempdir().unwrap();
        let manager = Arc::new(RunManager::new(runs.path().to_path_buf()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let reporter = Reporter::start(listener, Arc::clone(&manager), true).unwrap();
        Self { manager, reporter, runs }
    }

    async fn client(&self) -> TcpStream {
        TcpStream::connect(self.reporter.address()).await.unwrap()
    }

    /// Polls the run list until it satisfies `holds`.
    async fn until(&self, what: &str, holds: impl Fn(&[RunLine]) -> bool) -> Vec<RunLine> {
        let began = Instant::now();
        loop {
            let runs = self.manager.list();
            if holds(&runs) {
                return runs;
            }
            assert!(began.elapsed() < Duration::from_secs(20), "not within 20 s: {what}: {runs:#?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// Writes `text` in chunks of `chunk` bytes.
async fn send(socket: &mut TcpStream, text: &str, chunk: usize) {
    for part in text.as_bytes().chunks(chunk) {
        socket.write_all(part).await.unwrap();
        socket.flush().await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

async fn answer(mut socket: TcpStream) -> String {
    let mut answer = String::new();
    tokio::time::timeout(Duration::from_secs(20), socket.read_to_string(&mut answer)).await.unwrap().unwrap();
    answer
}

fn ended(runs: &[RunLine]) -> bool {
    runs.iter().all(|run| run.state == State::Ended)
}

#[tokio::test(flavor = "multi_thread")]
async fn run_completes_with_fragmented_records_from_two_clients() {
    let lab = Lab::new().await;
    let (mut one, mut other) = (lab.client().await, lab.client().await);
    send(&mut one, "CON10003,FloodCommunity;CON10003,ABCMeta;CTM10003,messages,1,2;", 1).await;
    send(&mut other, "CON10001,FloodCommunity;COM10001,10003,FloodCommunity;nonsense;", 7).await;
    // Connections are read in any order, and an END ends the run if no other peer has been seen.
    lab.until("a message and a malformed record", |runs| runs.len() == 1 && runs[0].messages.sent == 1).await;
    send(&mut one, "CTM10003,messages,2,2;END10003;", 5).await;
    lab.until("the target", |runs| runs[0].targets.get("messages").is_some_and(|target| target.met == 1)).await;
    assert!(!ended(&lab.manager.list()), "the first END must not end the run");
    send(&mut other, "END10001;", 3).await;
    assert_eq!((answer(one).await.as_str(), answer(other).await.as_str()), ("OK", "OK"));

    let runs = lab.until("end", ended).await;
    let run = &runs[0];
    assert_eq!((run.mode.as_str(), run.outcome, run.peers), ("reporter", Some(Outcome::Completed), 2));
    assert_eq!(run.targets["messages"], rumormill_trace::Target { met: 1, peers: 1 });
}

#[tokio::test(flavor = "multi_thread")]
async fn reporter_keeps_serving_after_a_client_crash() {
    let lab = Lab::new().await;
    let (mut crashing, mut surviving) = (lab.client().await, lab.client().await);
    send(&mut crashing, "CON1,Flood;", 100).await;
    lab.until("one peer", |runs| runs.first().is_some_and(|run| run.peers == 1)).await;
    send(&mut surviving, "CON2,Flood;END2;", 100).await;
    lab.until("two peers", |runs| runs.first().is_some_and(|run| run.peers == 2)).await;
    drop(crashing);
    assert_eq!(answer(surviving).await, "OK");

    let mut next = lab.client().await;
    send(&mut next, "CON1,Flood;END1;", 100).await;
    assert_eq!(answer(next).await, "OK");
    let runs = lab.until("two runs", |runs| runs.len() == 2 && ended(runs)).await;
    assert_eq!(runs.iter().map(|run| run.peers).collect::<Vec<_>>(), [1, 2], "newest first");
    let crashed = lab.manager.find(&runs[1].id).unwrap().view().lock().peers().get(1).unwrap().status;
    assert_eq!(crashed, crate::view::peers::Status::Crashed);
}

#[tokio::test(flavor = "multi_thread")]
async fn recorded_reporter_run_can_be_reopened() {
    let lab = Lab::new().await;
    let mut client = lab.client().await;
    send(&mut client, "CON10003,Flood;COM10003,10004,Flood;END10003;", 100).await;
    assert_eq!(answer(client).await, "OK");
    lab.until("end", ended).await;
    let folder = lab.manager.list()[0].folder.clone().unwrap();
    let finished =
        || rumormill_trace::list(lab.runs.path())[0].run.as_ref().unwrap().state == rumormill_trace::State::Ended;
    lab.until("the recording is complete", |_| finished()).await;

    let again = RunManager::new(lab.runs.path().to_path_buf());
    let line = again.list().remove(0);
    assert_eq!((line.folder.as_ref(), line.peers, line.live), (Some(&folder), 2, false));
    let found = again.find(&line.id).unwrap();
    let began = Instant::now();
    while found.view().lock().peers().labels().len() < 2 {
        assert!(began.elapsed() < Duration::from_secs(20), "the recording is not read");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(found.view().lock().peers().labels()[0], (1, "10003".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_the_run_disconnects_clients_without_an_ok_reply() {
    let lab = Lab::new().await;
    let mut client = lab.client().await;
    send(&mut client, "CON1,Flood;", 100).await;
    let runs = lab.until("a run", |runs| runs.first().is_some_and(|run| run.peers == 1)).await;
    let crate::run_manager::Found::Live(run) = lab.manager.find(&runs[0].id).unwrap() else { panic!("it is live") };
    run.stop();
    assert_eq!(answer(client).await, "", "a client that did not send END gets no OK");
    assert_eq!(lab.until("end", ended).await[0].outcome, Some(Outcome::Stopped));
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_the_reporter_closes_client_connections() {
    let lab = Lab::new().await;
    let mut client = lab.client().await;
    send(&mut client, "CON1,Flood;", 100).await;
    lab.until("a run", |runs| runs.first().is_some_and(|run| run.peers == 1)).await;
    drop(lab.reporter);
    let mut rest = Vec::new();
    let read = tokio::time::timeout(Duration::from_secs(20), client.read_to_end(&mut rest)).await.unwrap();
    assert!(read.is_err() || rest.is_empty());
}
