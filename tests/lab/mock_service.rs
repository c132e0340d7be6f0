//! A mock of a local service.

use std::sync::{Arc, Mutex};

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// A mock service that gives the same response to every request, and records the requests.
pub struct Service {
    pub address: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Service {
    /// Starts a service with this raw response.
    pub async fn with_response(answer: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let notes = Arc::clone(&requests);
        tokio::spawn(async move {
            while let Ok((mut socket, _)) = listener.accept().await {
                let (answer, notes) = (answer.clone(), Arc::clone(&notes));
                tokio::spawn(async move {
                    let mut request = Vec::new();
                    let mut part = [0; 1024];
                    while !is_whole(&request) {
                        let count = socket.read(&mut part).await.unwrap_or(0);
                        if count == 0 {
                            return;
                        }
                        request.extend_from_slice(&part[..count]);
                    }
                    notes.lock().unwrap().push(String::from_utf8(request).unwrap());
                    let _ = socket.write_all(answer.as_bytes()).await;
                });
            }
        });
        Self { address, requests }
    }

    /// Starts a service that responds with this JSON body.
    pub async fn with_json(body: &Value) -> Self {
        Self::with_response(http("200 OK", &body.to_string())).await
    }

    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

pub fn http(status: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}")
}

fn is_whole(request: &[u8]) -> bool {
    let text = String::from_utf8_lossy(request);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length: ")?.parse().ok());
    body.len() >= length.unwrap_or(0)
}
