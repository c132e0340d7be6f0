//! Finds the running store that a command refers to, and sends requests to its front end.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use rumormill_lab_server::server::{RunningService, ServiceKind, announcements, running_services};
use serde_json::Value;
use ureq::{Body, http::Response};

use super::args::ServerArgs;
use rumormill_cli::client::{self, ClientError};
use rumormill_cli::{Failure, token};

/// Timeout of a request. It is long because a membership change waits for leases to expire.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A front end of a running store.
pub(super) struct Server(client::Server);

impl Server {
    /// Finds the front end given by `--server`. Defaults to the only store running on this machine.
    ///
    /// # Errors
    /// If the address is invalid, or if none is given and there is not exactly one store.
    pub(super) fn find(args: &ServerArgs) -> Result<Self, Failure> {
        let stores = running_stores();
        let address = args.server.clone().map_or_else(|| only(&stores), Ok);
        let server = address.and_then(|address| Self::at(&address)).map_err(Failure::Input)?;
        let url = server.url();
        let has_url =
            |store: &&RunningService| store.addresses.iter().any(|address| url == format!("http://{address}"));
        if let Some(folder) = stores.iter().find(has_url).and_then(|store| store.folder.as_deref()) {
            token::adopt(folder)?;
        }
        Ok(server)
    }

    fn at(address: &str) -> anyhow::Result<Self> {
        let remedy = "write the address that `store up` prints, such as http://127.0.0.1:40123";
        client::Server::at(address, TIMEOUT).map(Self).map_err(|_| anyhow!("--server {address}: {remedy}"))
    }

    pub(super) fn url(&self) -> &str {
        &self.0.url
    }

    pub(super) fn get(&self, path: &str) -> Result<Value, Failure> {
        Ok(self.0.parsed(self.download(path)?)?)
    }

    /// Sends a GET request and returns the response with its body unread, so that it can be streamed.
    pub(super) fn download(&self, path: &str) -> Result<Response<Body>, Failure> {
        self.successful(self.0.agent.get(format!("{}{path}", self.url())).call())
    }

    pub(super) fn put(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        let request = self.0.agent.put(format!("{}{path}", self.url())).content_type("application/json");
        Ok(self.0.parsed(self.successful(request.send(body.to_string()))?)?)
    }

    /// Maps an unsuccessful response to a `Failure`. Statuses 400 and 404 count as input errors.
    fn successful(&self, response: Result<Response<Body>, ureq::Error>) -> Result<Response<Body>, Failure> {
        let response = response.map_err(|error| Failure::Run(anyhow!("{} does not respond: {error}", self.url())))?;
        let is_input = matches!(response.status().as_u16(), 400 | 404);
        self.0.answered(Ok(response)).map_err(|error| match error {
            ClientError::Silent { url, why } => Failure::Run(anyhow!("{url} is not a store's front end ({why})")),
            error if is_input => Failure::input(error),
            error => Failure::run(error),
        })
    }
}

/// Returns this user's running stores on this machine.
pub(crate) fn running_stores() -> Vec<RunningService> {
    let mut services = running_services(&announcements());
    services.retain(|service| service.kind == ServiceKind::Store);
    services
}

/// Returns the URL of the only running store.
pub(crate) fn only(stores: &[RunningService]) -> anyhow::Result<String> {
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
    fn the_server_address_defaults_to_the_only_running_store() {
        let stores = [store("/shop", "127.0.0.1:40123"), store("/bar", "127.0.0.1:40124")];
        assert_eq!(only(&stores[..1]).unwrap(), "http://127.0.0.1:40123");
        let which = only(&stores).unwrap_err().to_string();
        assert!(which.contains("/bar: --server http://127.0.0.1:40124"), "{which}");
        assert!(only(&[]).unwrap_err().to_string().contains("rumormill store up"));
    }

    #[test]
    fn server_addresses_are_normalized_and_validated() {
        for text in ["127.0.0.1:80", "http://127.0.0.1:80/", "http://127.0.0.1:80"] {
            assert_eq!(Server::at(text).unwrap().url(), "http://127.0.0.1:80");
        }
        for text in ["https://127.0.0.1:80", "http://", "no address", "http://127.0.0.1:80/v1"] {
            assert!(Server::at(text).err().unwrap().to_string().contains("--server"), "{text}");
        }
    }
}
