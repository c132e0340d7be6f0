//! `rumormill snoop` and `rumormill keygen`, without a broker.

#[cfg(target_os = "linux")]
mod miros;

use std::net::TcpListener;
use std::time::Duration;

use rumormill_mesh::{Cause, Keys, Links, Message, Network, Publisher, Stamp};

use crate::support::{Running, folder, run};

#[test]
fn snoop_requires_key_in_keygen_format() {
    let folder = folder();
    let key = run(folder.path(), ["keygen"]).expect(0).out.trim().to_string();
    assert_eq!(key.len(), 44, "{key}");
    run(folder.path(), ["snoop", "trace"]).expect(2).expect_stderr(&["--key", "SNOOP_TRACE_ENCRYPTION_KEY"]);
    run(folder.path(), ["snoop", "spy", "--key", &key[1..]]).expect(2).expect_stderr(&["44", "keygen"]);
    run(folder.path(), ["snoop", "spy", "--broker", "nowhere"]).expect(2).expect_stderr(&["nowhere", "amqp://"]);
}

#[test]
fn a_key_may_begin_with_a_hyphen() {
    let key = format!("-V{}", &Keys::generate()[2..]);
    let arguments = ["snoop", "trace", "--key", &key, "--broker", "amqp://guest:guest@127.0.0.1:1", "--for", "10ms"];
    run(folder().path(), arguments).expect(1).expect_stderr(&["never connected to 127.0.0.1:1"]);
}

#[test]
fn a_password_is_never_printed() {
    for url in ["amqp://bob:hunter2@127.0.0.1:1?heartbeat", "amqp://bob:hunter2/x@127.0.0.1:1", "bob:hunter2@127.0.0.1"]
    {
        for arguments in [&["snoop", "trace", "--broker", url][..], &["snoop", "trace", url]] {
            let output = run(folder().path(), arguments).expect(2);
            assert!(output.err.contains("bob:***@") && !output.err.contains("hunter2"), "{output:#?}");
        }
    }
}

#[test]
fn snoop_exits_when_its_output_pipe_closes() {
    let folder = folder();
    let mut command = crate::support::rumormill(folder.path());
    command.args(["snoop", "trace", "--key", &Keys::generate(), "--broker", "amqp://127.0.0.1:1"]);
    let mut child = Running::spawn(&mut command);
    drop(child.stdout.take());
    assert_eq!(child.exits_within(Duration::from_secs(30)).code(), Some(0));
}

#[test]
fn an_unreachable_broker_is_reported_only_once() {
    let folder = folder();
    let key = run(folder.path(), ["keygen", "--json"]).expect(0).json()["key"].as_str().unwrap().to_string();
    let unreachable = "amqp://guest:guest@127.0.0.1:1";
    let output =
        run(folder.path(), ["snoop", "trace", "--key", &key, "--broker", unreachable, "--for", "1500ms"]).expect(1);
    assert_eq!(
        (output.out.as_str(), output.err.matches("no connection to 127.0.0.1:1").count()),
        ("", 1),
        "{output:#?}"
    );
}

/// Repeatedly publishes the trace of a chart that receives the signal `GO`.
async fn publish_trace(links: Links, keys: Keys) {
    let publisher = Publisher::start(links, Network::Trace, keys);
    for time in 1..u64::MAX {
        let cause = Cause { by: "north".into(), time, signal: "GO".into() };
        let stamp = Stamp { by: "east".into(), time: time + 1, cause: Some(cause), chart: None };
        let line = Message::Text("[now] [east] e->GO() red->green".into());
        publisher.publish_stamped(Network::Trace.key(), &line, Some(&stamp)).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[test]
fn snoop_produces_recording_and_sequence_diagram() {
    let (folder, key) = (folder(), Keys::generate());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let links = Links::open(folder.path().join("links"), ([127, 0, 0, 1], 0).into(), &[]);
    let links = runtime.block_on(links).unwrap();
    let _presence = links.announce().unwrap();
    let contact = links.contact().to_string();
    runtime.spawn(publish_trace(links, key.parse().unwrap()));
    let asked = ["snoop", "trace", "--key", &key, "--find", "mdns", "--at", "127.0.0.1"];
    let wanted = ["--for", "5s", "--mermaid", "--record", "runs"];
    let drawn = run(folder.path(), asked.into_iter().chain(wanted)).expect(0);
    for line in ["sequenceDiagram", "participant p1 as east", "p2->>p1: GO", "Note over p1: green"] {
        assert!(drawn.out.contains(line), "no {line:?} in {drawn:#?}");
    }
    let shown = run(folder.path(), ["show", "latest", "--json"]).expect(0).json();
    assert_eq!((&shown["run"]["peers"], &shown["run"]["outcome"]), (&2.into(), &"completed".into()), "{shown:#}");
    assert!(shown["run"]["messages"]["delivered"].as_u64() > Some(0), "{shown:#}");

    let words =
        ["snoop", "trace", "--key", &key, "--join", &contact, "--signal", "GO", "--name", "east", "--for", "5s"];
    run(folder.path(), words).expect(0).expect_stdout(&["red->green"]);
}

#[test]
fn subnet_scan_detects_listening_broker() {
    let folder = folder();
    let listener = TcpListener::bind("127.0.0.77:0").unwrap();
    let broker = format!("amqp://guest:guest@127.0.0.1:{}", listener.local_addr().unwrap().port());
    let key = Keys::generate();
    let asked = ["snoop", "trace", "--key", &key, "--find", "subnet", "--at", "127.0.0.1", "--broker", &broker];
    let found = run(folder.path(), asked.into_iter().chain(["--for", "10ms"])).expect(1);
    found.expect_stderr(&["never connected to 127.0.0.77:"]);
    drop(listener);
    run(folder.path(), asked).expect(1).expect_stderr(&["no broker responds", "127.0.0.1", "--join"]);
}

#[test]
fn invalid_watch_arguments_are_rejected() {
    let folder = folder();
    run(folder.path(), ["snoop", "both", "--watch", "--mermaid"]).expect(2).expect_stderr(&["--watch", "--mermaid"]);
    run(folder.path(), ["snoop", "both", "--watch"]).expect(2).expect_stderr(&["--key", "SNOOP_TRACE_ENCRYPTION_KEY"]);
}
