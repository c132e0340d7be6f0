//! Tests of a tracker against scripted nodes.

use std::time::Duration;

use rumormill_overlay_protocol::tracker::MemberState;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::*;

fn settings(folder: Option<PathBuf>, epoch: Duration) -> Settings {
    let any = ([127, 0, 0, 1], 0).into();
    let config = Config { epoch, sweep_every: epoch / 2, probe_timeout: epoch / 10, ..Config::default() };
    Settings { listen: any, http: any, folder, config }
}

/// Sends a line and reads the response until a newline or EOF.
async fn request(address: SocketAddr, line: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(line.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    while !response.ends_with(b"\n")
        && timeout(Duration::from_secs(10), stream.read_buf(&mut response)).await.unwrap().unwrap() > 0
    {}
    String::from_utf8(response).unwrap()
}

#[tokio::test]
async fn registrations_and_links_survive_a_tracker_restart() {
    let folder = tempfile::tempdir().unwrap();
    let long = Duration::from_secs(60);
    let server = Server::start(settings(Some(folder.path().into()), long)).await.unwrap();
    assert_eq!(request(server.address(), "REG@127.0.0.1:7000\r\n").await, "REG@127.0.0.1:7000#\r\n");
    assert_eq!(request(server.address(), "UPT@127.0.0.1:7000@127.0.0.1:7002@1.5|\r\n").await, "");
    let both = "REG@127.0.0.1:7000@127.0.0.1:7002#@127.0.0.1:7000@127.0.0.1:7002@1.5|\r\n";
    assert_eq!(request(server.address(), "REG@127.0.0.1:7002\r\n").await, both);
    // A second tracker cannot use the folder, and its attempt changes nothing.
    let second = Server::start(settings(Some(folder.path().into()), long)).await;
    assert!(matches!(second, Err(TrackerError::Journal(journal::JournalError::InUse { .. }))));
    drop(server);
    // Let the runtime cancel the server's tasks.
    tokio::time::sleep(Duration::from_millis(50)).await;
    let server = Server::start(settings(Some(folder.path().into()), long)).await.unwrap();
    assert_eq!(request(server.address(), "REG@127.0.0.1:7002\n").await, both);
    let mut seen = Vec::new();
    let path = folder.path().join(journal::JOURNAL_FILE);
    journal::replay(&path, Config::default(), |entry, tracker| {
        seen.push((entry.what.clone(), tracker.members().len()))
    })
    .unwrap();
    let input = |line: &str, members| (What::Line { from: "127.0.0.1".into(), line: line.into() }, members);
    assert_eq!((seen.len(), &seen[0], &seen[3]), (4, &input("REG@127.0.0.1:7000", 1), &input("REG@127.0.0.1:7002", 2)));
}

#[tokio::test]
async fn idle_and_malformed_clients_do_not_block_others() {
    let server = Server::start(settings(None, Duration::from_secs(60))).await.unwrap();
    let mut idle = Vec::new();
    for _ in 0..1_000 {
        idle.push(TcpStream::connect(server.address()).await.unwrap());
    }
    let malformed = (0..1_000)
        .map(|nth| request(server.address(), if nth % 2 == 0 { "GET / HTTP/1.1\r\n\r\n" } else { "\u{0}\n" }));
    for response in futures_util::future::join_all(malformed).await {
        assert_eq!(response, "NACK@SYNTAX\r\n");
    }
    assert_eq!(request(server.address(), "REG@127.0.0.1:7000\r\n").await, "REG@127.0.0.1:7000#\r\n");
    assert_eq!(request(server.address(), &"x".repeat(20_000)).await, "NACK@TOOLONG\r\n");
}

#[tokio::test]
async fn a_node_that_answers_probes_stays_registered_without_announcements() {
    let epoch = Duration::from_millis(400);
    let server = Server::start(settings(None, epoch)).await.unwrap();
    // One node runs an echo server at `port + 1`. The other node does not respond to probes.
    let echo = loop {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        if listener.local_addr().unwrap().port() > 1_024 {
            break listener;
        }
    };
    let live_port = echo.local_addr().unwrap().port() - 1;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = echo.accept().await {
            tokio::spawn(async move {
                let (mut read, mut write) = stream.split();
                let _ = tokio::io::copy(&mut read, &mut write).await;
            });
        }
    });
    request(server.address(), &format!("REG@127.0.0.1:{live_port}\r\n")).await;
    request(server.address(), "REG@127.0.0.1:1\r\n").await;
    let overlay = async || {
        let mut stream = TcpStream::connect(server.http()).await.unwrap();
        stream.write_all(b"GET /v1/overlay HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        serde_json::from_str::<serde_json::Value>(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    };
    assert_eq!(overlay().await["nodes"].as_array().unwrap().len(), 2);
    for _ in 0..100 {
        tokio::time::sleep(epoch / 4).await;
        let known = overlay().await;
        if known["gone"][0][0] == "127.0.0.1:1" {
            assert_eq!(known["nodes"][0]["node"], format!("127.0.0.1:{live_port}"));
            assert_eq!(known["nodes"].as_array().unwrap().len(), 1);
            assert!(serde_json::from_value::<MemberState>(known["nodes"][0]["standing"].clone()).is_ok());
            return;
        }
    }
    panic!("a silent node stays: {}", overlay().await);
}
