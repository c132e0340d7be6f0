//! Finds the running store that a command refers to, and sends requests to its front end.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use rumormill_lab_server::server::{RunningService, ServiceKind, announcements, running_services};
use serde_json::Value;

use super::args::ServerArgs;
use rumormill_cli::{Failure, token};

/// Timeout of a request. It is long because a membership change waits for leases to expire.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Maximum size of a response.
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// A front end of a running store.
pub(super) struct Server {
    url: String,
    agent: ureq::Agent,
}

impl Server {
    /// Finds the front end that the arguments name, or that of the only store on this machine.
    ///
    /// # Errors
    /// If the address is invalid, or if none is given and there is not exactly one store.
    pub(super) fn find(args: &ServerArgs) -> Result<Self, Failure> {
        let stores = running_stores();
        let url = match &args.server {
            Some(url) => checked(url),
            None => only(&stores),
        };
        let url = url.map_err(Failure::Input)?;
        let is_it = |store: &&RunningService| store.addresses.iter().any(|address| url == format!("http://{address}"));
        if let Some(folder) = stores.iter().find(is_it).and_then(|store| store.folder.as_deref()) {
            token::adopt(folder)?;
        }
        // An error response has its reason in the body.
        let config = ureq::Agent::config_builder().http_status_as_error(false);
        let config = config.timeout_global(Some(TIMEOUT)).timeout_connect(Some(Duration::from_secs(5))).proxy(None);
        Ok(Self { url, agent: ureq::Agent::from(config.middleware(token::send).build()) })
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn get(&self, path: &str) -> Result<Value, Failure> {
        self.parse_response(self.agent.get(format!("{}{path}", self.url)).call())
    }

    /// Requests a file of any length, and returns the response unless it is an error.
    pub(super) fn download(&self, path: &str) -> Result<ureq::http::Response<ureq::Body>, Failure> {
        let request = self.agent.get(format!("{}{path}", self.url)).config().timeout_global(None);
        match request.timeout_recv_response(Some(TIMEOUT)).build().call() {
            Ok(response) if response.status().is_success() => Ok(response),
            failed => self.parse_response(failed).and(Err(Failure::Run(anyhow!("{} sent no file", self.url)))),
        }
    }

    pub(super) fn put(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        let request = self.agent.put(format!("{}{path}", self.url)).header("Content-Type", "application/json");
        self.parse_response(request.send(body.to_string()))
    }

    /// Parses a response. Statuses 400 and 404 count as errors in the user's input.
    fn parse_response(&self, answer: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> Result<Value, Failure> {
        let url = &self.url;
        let mut answer = answer.map_err(|error| Failure::Run(anyhow!("{url} does not respond: {error}")))?;
        let status = answer.status();
        let body = answer.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_string().unwrap_or_default();
        let body: Option<Value> = serde_json::from_str(&body).ok();
        if status.is_success()
            && let Some(body) = body
        {
            return Ok(body);
        }
        let why = body.as_ref().and_then(|body| body["error"]["message"].as_str());
        let Some(why) = why else { return Err(Failure::Run(anyhow!("{url} is not a store's front end ({status})"))) };
        let why = anyhow!("{why}");
        Err(if matches!(status.as_u16(), 400 | 404) { Failure::Input(why) } else { Failure::Run(why) })
    }
}

/// Validates and normalizes a front end's URL.
fn checked(text: &str) -> anyhow::Result<String> {
    let url = if text.contains("://") { text.to_string() } else { format!("http://{text}") };
    let url = url.trim_end_matches('/').to_string();
    let parsed: ureq::http::Uri = url.parse().with_context(|| format!("--server {text} is not an address"))?;
    if parsed.scheme_str() != Some("http") || parsed.host().is_none() || !matches!(parsed.path(), "" | "/") {
        bail!("--server {text}: write the address that `store up` prints, such as http://127.0.0.1:40123");
    }
    Ok(url)
}

/// Returns this user's running stores on this machine.
fn running_stores() -> Vec<RunningService> {
    let mut services = running_services(&announcements());
    services.retain(|service| service.kind == ServiceKind::Store);
    services
}

/// Returns the URL of the only running store.
fn only(stores: &[RunningService]) -> anyhow::Result<String> {
    match stores {
        [] => {
            bail!("no store runs on this machine; start one with `rumormill store up`, or name one with --server URL")
        }
        [store] => {
            let front_end = store.addresses.first().context("the store on this machine has no front end")?;
            Ok(format!("http://{front_end}"))
        }
        several => {
            let line = |store: &RunningService| {
                let front_ends: Vec<String> =
                    store.addresses.iter().map(|at| format!("--server http://{at}")).collect();
                let folder = store.folder.as_deref().map_or("temporary".into(), Path::to_string_lossy);
                format!("\n  {folder}: {}", front_ends.join(" or "))
            };
            let lines: String = several.iter().map(line).collect();
            bail!("{} stores run on this machine; choose one:{lines}", several.len())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store(folder: &str, front_end: &str) -> RunningService {
        let addresses = vec![front_end.parse().unwrap()];
        let about = "3 replicas".into();
        RunningService { kind: ServiceKind::Store, pid: 1, folder: Some(folder.into()), about, addresses }
    }

    #[test]
    fn the_only_running_store_is_the_default() {
        let stores = [store("/shop", "127.0.0.1:40123"), store("/bar", "127.0.0.1:40124")];
        assert_eq!(only(&stores[..1]).unwrap(), "http://127.0.0.1:40123");
        let which = only(&stores).unwrap_err().to_string();
        assert!(which.contains("/bar: --server http://127.0.0.1:40124"), "{which}");
        assert!(only(&[]).unwrap_err().to_string().contains("rumormill store up"));
    }

    #[test]
    fn server_addresses_are_normalized_and_validated() {
        for text in ["127.0.0.1:80", "http://127.0.0.1:80/", "http://127.0.0.1:80"] {
            assert_eq!(checked(text).unwrap(), "http://127.0.0.1:80");
        }
        for text in ["https://127.0.0.1:80", "http://", "no address", "http://127.0.0.1:80/v1"] {
            assert!(checked(text).unwrap_err().to_string().contains("--server"), "{text}");
        }
    }
}
