//! A blocking HTTP client for the API of a running Rumormill server.

use std::ops::Range;
use std::time::Duration;

use anyhow::anyhow;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rumormill_lab_server::server::status::agent_config;
use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::http::{Response, StatusCode};
use ureq::{Agent, Body};

use super::Failure;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout for probing one port during server discovery.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The minimum timeout of each read or write while a body is transferred.
const IDLE_TIMEOUT: Duration = Duration::from_secs(40);

const JSON_BYTES_MAX: u64 = 16 << 20;

/// The error of a request to a server.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The server is unreachable, or the response does not come from a Rumormill node.
    #[error("{url}: {why}; is a node running there?")]
    Silent {
        /// The address that was tried.
        url: String,
        /// The cause.
        why: String,
    },
    /// The server rejected the request with this message.
    #[error("{0}")]
    Refused(String),
    /// The key or resource was not found.
    #[error("{0}")]
    Missing(String),
    /// The response does not match the request.
    #[error("{0}")]
    Wrong(String),
    /// A local error, such as an unreadable file or directory.
    #[error(transparent)]
    Here(#[from] anyhow::Error),
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Here(error) => Self::Input(error),
            other => Self::run(other),
        }
    }
}

/// Configures an HTTP client that sends this process's access token. `within` is the response timeout.
pub fn config(within: Duration) -> ureq::config::ConfigBuilder<ureq::typestate::AgentScope> {
    let config = agent_config().timeout_connect(Some(CONNECT_TIMEOUT)).timeout_recv_response(Some(within));
    // The read timeout also covers the wait for the response, so it must be at least `within`.
    let config = config.timeout_per_read(Some(IDLE_TIMEOUT.max(within))).timeout_per_write(Some(IDLE_TIMEOUT));
    config.middleware(crate::token::send)
}

/// An HTTP client bound to one running server.
#[derive(Clone)]
pub struct Server {
    /// The server's base URL.
    pub url: String,
    /// The HTTP client.
    pub agent: Agent,
}

impl Server {
    /// Creates a client for an address such as `http://127.0.0.1:7300` or `127.0.0.1:7300`, without connecting.
    /// `within` is the response timeout.
    pub fn at(address: &str, within: Duration) -> Result<Self, Failure> {
        let url = if address.contains("://") { address.to_string() } else { format!("http://{address}") };
        let url = url.trim_end_matches('/').to_string();
        let is_bare_address = match url.parse::<ureq::http::Uri>() {
            Ok(uri) => uri.scheme_str() == Some("http") && matches!(uri.path(), "" | "/"),
            Err(_) => false,
        };
        if !is_bare_address {
            return Err(Failure::Input(anyhow!("{address}: write a node's address, such as http://127.0.0.1:7300")));
        }
        Ok(Self { url, agent: config(within).build().into() })
    }

    /// Creates a client for the address `named`. If that is `None`, scans the loopback `ports` for the first server
    /// that satisfies `predicate`. If none does, the error suggests running the command `start`.
    pub fn find(
        named: Option<&str>,
        ports: Range<u16>,
        within: Duration,
        start: &str,
        predicate: impl Fn(Self) -> bool,
    ) -> Result<Self, Failure> {
        if let Some(named) = named {
            return Self::at(named, within);
        }
        // A closed loopback port refuses the connection at once, so the scan is fast.
        for port in ports.clone() {
            let address = format!("127.0.0.1:{port}");
            if Self::at(&address, PROBE_TIMEOUT).is_ok_and(&predicate) {
                return Self::at(&address, within);
            }
        }
        Err(Failure::Input(anyhow!(
            "no node listens on this machine, ports {} to {}; start one with `{start}`, or name one with --server URL",
            ports.start,
            ports.end - 1
        )))
    }

    /// POSTs `what` to `path` as JSON.
    pub fn tell(&self, path: &str, what: &impl Serialize) -> Result<Response<Body>, ClientError> {
        let body = serde_json::to_string(what).map_err(anyhow::Error::new)?;
        self.answered(self.agent.post(format!("{}{path}", self.url)).content_type("application/json").send(body))
    }

    /// Gets `path` and parses the JSON response.
    pub fn json<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.parsed(self.answered(self.agent.get(format!("{}{path}", self.url)).call())?)
    }

    /// Deletes the resource at `path`.
    pub fn delete(&self, path: &str) -> Result<(), ClientError> {
        self.answered(self.agent.delete(format!("{}{path}", self.url)).call()).map(drop)
    }

    /// Parses the JSON body of a response.
    pub fn parsed<T: DeserializeOwned>(&self, mut answer: Response<Body>) -> Result<T, ClientError> {
        let text = answer.body_mut().with_config().limit(JSON_BYTES_MAX).read_to_string();
        let text = text.map_err(|error| self.silent(error))?;
        serde_json::from_str(&text).map_err(|error| self.silent(format!("unexpected response: {error}")))
    }

    /// Returns a successful response, and converts any other result to a [`ClientError`].
    pub fn answered(&self, answer: Result<Response<Body>, ureq::Error>) -> Result<Response<Body>, ClientError> {
        let mut answer = answer.map_err(|error| self.silent(error))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        let body = answer.body_mut().with_config().limit(JSON_BYTES_MAX).read_to_string().unwrap_or_default();
        let body: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
        match body["error"]["message"].as_str() {
            Some(why) if why.starts_with("no such route") => Err(ClientError::Refused(format!(
                "{} lacks a route that this command needs: it is another kind of server, or an older version that must \
                 be restarted with this one",
                self.url
            ))),
            Some(why) if matches!(status, StatusCode::NOT_FOUND | StatusCode::GONE) => {
                Err(ClientError::Missing(why.into()))
            }
            Some(why) => Err(ClientError::Refused(why.into())),
            None => Err(self.silent(format!("HTTP status {status}"))),
        }
    }

    /// Builds a [`ClientError::Silent`] error for this server with the cause `why`.
    pub fn silent(&self, why: impl ToString) -> ClientError {
        ClientError::Silent { url: self.url.clone(), why: why.to_string() }
    }
}

/// Percent-encodes a path segment or query value, leaving only RFC 3986's unreserved characters unescaped.
#[must_use]
pub fn escaped(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}
