//! A minimal HTTP client that uses one connection per request.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    /// The status line and the header lines.
    pub head: String,
    pub body: String,
}

impl Answer {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error} in {self:#?}"))
    }

    /// Asserts the status code, and prints the response on a mismatch.
    #[track_caller]
    pub fn expect(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{self:#?}");
        self
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then_some(value.trim())
        })
    }

    /// Asserts an error response with this status that names `field`.
    #[track_caller]
    pub fn refused(&self, status: u16, field: &str) {
        let error = self.json();
        assert_eq!((self.status, error["error"]["field"].as_str()), (status, Some(field)), "{self:#?}");
        assert!(error["error"]["message"].as_str().is_some_and(|message| message.len() > 10), "{self:#?}");
    }
}

/// Sends a request to the server at `address`, such as `127.0.0.1:7117`.
pub fn request(address: &str, token: &str, method: &str, path: &str, body: Option<&Value>) -> Answer {
    let headers = [&format!("Authorization: Bearer {token}"), "Content-Type: application/json"];
    send(address, method, path, &headers, &body.map(Value::to_string).unwrap_or_default())
}

/// Sends a request with additional header lines.
pub fn send(address: &str, method: &str, path: &str, headers: &[&str], body: &str) -> Answer {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let host = if headers.iter().any(|line| line.starts_with("Host:")) {
        String::new()
    } else {
        format!("Host: {address}\r\n")
    };
    let headers: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
    let head = format!("{method} {path} HTTP/1.0\r\n{host}{headers}Content-Length: {}\r\n\r\n", body.len());
    stream.write_all(head.as_bytes()).unwrap();
    let _ = stream.write_all(body.as_bytes()); // a server that rejects the request may close early
    let mut text = Vec::new();
    let ended = stream.read_to_end(&mut text);
    let text = String::from_utf8(text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{ended:?}: {text:?}"));
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap();
    Answer { status, head: head.to_string(), body: body.to_string() }
}
