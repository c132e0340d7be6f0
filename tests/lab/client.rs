//! Starts a lab for a test, and provides a small HTTP client for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use rumormill_lab_server::server::{LabOptions, ServiceOptions, Serving, serve};
use rumormill_run::{PeerCommand, Workbench};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream};

pub use crate::http::Answer;

/// The timeout after which an operation is considered stuck.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A lab under test, with a temporary directory for its runs.
pub struct Lab {
    pub serving: Serving,
    pub folder: TempDir,
    pub token: String,
}

/// Returns lab options that use a free port and keep all files in `folder`.
pub fn options(folder: &TempDir) -> LabOptions {
    let lab = rumormill::lab().experiments(folder.path().join("experiments"));
    let peer = PeerCommand { binary: "/bin/false".into(), args: Vec::new() };
    LabOptions {
        listen: "127.0.0.1:0".parse().unwrap(),
        reporter: None,
        runs_dir: folder.path().join("runs"),
        workbench: Workbench { gallery: lab.gallery, registry: lab.registry, peer },
        services: ServiceOptions {
            named: Vec::new(),
            announced: vec![folder.path().join("rumormill").join("services")],
        },
        networks: Arc::new(crate::networks::MockNetworks),
        status_views: lab.status_views,
    }
}

impl Lab {
    pub async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self::with(options(&folder), folder).await
    }

    pub async fn with(options: LabOptions, folder: TempDir) -> Self {
        let serving = serve(options).await.unwrap();
        let token = serving.address().split_once("token=").unwrap().1.to_owned();
        Self { serving, folder, token }
    }

    pub fn host(&self) -> String {
        self.serving.listen().to_string()
    }

    /// Sends a raw request. `head` holds the request line and headers, without the final empty line.
    pub async fn raw(&self, head: &str, body: &str) -> Answer {
        let mut socket = TcpStream::connect(self.serving.listen()).await.unwrap();
        let request = format!("{head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        // A server that rejects a body may close the connection before reading all of it.
        let _ = socket.write_all(request.as_bytes()).await;
        let mut bytes = Vec::new();
        tokio::time::timeout(TIMEOUT, socket.read_to_end(&mut bytes)).await.unwrap().unwrap();
        let text = String::from_utf8_lossy(&bytes);
        let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
        Answer { status, head: head.to_owned(), body: body.to_owned() }
    }

    pub async fn ask(&self, method: &str, path: &str, body: Option<Value>) -> Answer {
        let (host, token) = (self.host(), &self.token);
        let kind = if body.is_some() { "\r\nContent-Type: application/json" } else { "" };
        let head = format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {token}{kind}");
        self.raw(&head, &body.map(|body| body.to_string()).unwrap_or_default()).await
    }

    pub async fn get(&self, path: &str) -> Value {
        let answer = self.ask("GET", path, None).await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        answer.json()
    }

    /// Starts a small flood run at full speed and returns its ID. `more` overrides fields of the request.
    pub async fn start(&self, more: Value) -> String {
        let answer = self.order(more).await.expect(201);
        answer.json()["run"].as_str().unwrap().to_owned()
    }

    /// Like `start`, but waits until the run ends and also returns its summary.
    pub async fn complete(&self, more: Value) -> (String, Value) {
        let run = self.start(more).await;
        let summary = self.end(&run).await;
        (run, summary)
    }

    pub async fn order(&self, more: Value) -> Answer {
        let mut order =
            json!({ "experiment": "flood", "values": { "peers": 10 }, "as": "sim", "seed": 7, "speed": "max" });
        order.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        self.ask("POST", "/api/runs", Some(order)).await
    }

    /// Waits until the run has ended, and returns its summary.
    pub async fn end(&self, run: &str) -> Value {
        self.until(&format!("/api/runs/{run}"), |summary| summary["state"] == "ended").await
    }

    /// Polls a path until its response satisfies `wanted`, and returns that response.
    pub async fn until(&self, path: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let began = Instant::now();
        loop {
            let response = self.get(path).await;
            if wanted(&response) {
                return response;
            }
            assert!(began.elapsed() < TIMEOUT, "{path} never reached the expected state: {response}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Opens a run's WebSocket, as the browser does.
    pub async fn watch(&self, run: &str, origin: Option<&str>) -> Result<Live, Error> {
        let address = format!("ws://{}/api/runs/{run}/live", self.host());
        let mut request = address.into_client_request().unwrap();
        let headers = request.headers_mut();
        headers.insert("Authorization", format!("Bearer {}", self.token).parse().unwrap());
        if let Some(origin) = origin {
            headers.insert("Origin", origin.parse().unwrap());
        }
        let (socket, _) = tokio_tungstenite::connect_async(request).await?;
        Ok(Live { socket })
    }
}

/// The client end of a run's WebSocket.
pub struct Live {
    pub socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
}

impl Live {
    /// Returns the next message from the lab, or `None` once the socket is closed.
    pub async fn message(&mut self) -> Option<Value> {
        let message = tokio::time::timeout(TIMEOUT, self.socket.next()).await.expect("no message from the lab");
        match message {
            Some(Ok(Message::Text(text))) => {
                assert!(text.len() <= 100_000, "a frame of {} bytes", text.len());
                Some(serde_json::from_str(&text).unwrap())
            }
            _ => None,
        }
    }

    /// Returns all messages, starting with `hello`, until the run has ended and every peer has been reported.
    pub async fn until_end(&mut self, peers: usize) -> Vec<Value> {
        let mut messages = Vec::new();
        let mut seen = std::collections::BTreeSet::new();
        loop {
            let message = self.message().await.expect("the socket stays open");
            seen.extend(message["peers"].as_array().into_iter().flatten().map(|row| row[0].as_u64()));
            let ended = message["run"]["state"] == "ended" && message["run"].get("loading").is_none();
            let is_hello = message["type"] == "hello";
            messages.push(message);
            if ended && seen.len() == peers && !is_hello {
                return messages;
            }
        }
    }
}

/// Returns the latest status row received for each peer.
pub fn peers(messages: &[Value]) -> std::collections::BTreeMap<u64, Value> {
    let rows = messages.iter().flat_map(|message| message["peers"].as_array().cloned().unwrap_or_default());
    rows.map(|row| (row[0].as_u64().unwrap(), row)).collect()
}
