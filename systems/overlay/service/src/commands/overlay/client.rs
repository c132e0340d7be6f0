//! An HTTP client for an overlay node.

use std::net::SocketAddr;
use std::time::Duration;

use crate::overlay::{About, Forward, Reasons};

use rumormill_cli::Failure;
use rumormill_cli::client::escaped;
use rumormill_cli::client::{ClientError, Server};

/// The default port range. A node takes the first free even port, and also uses `port + 1`.
pub(super) const PORTS: std::ops::Range<u16> = 7400..7464;

/// The response timeout. It exceeds the node's own timeouts, so that the node's error message arrives first.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);

pub(super) struct Client(Server);

impl Client {
    /// Returns a client for the node at this address, without connecting.
    pub(super) fn at(address: &str) -> Result<Self, Failure> {
        Server::at(address, RESPONSE_TIMEOUT).map(Self)
    }

    /// Returns a client for `server`, or by default for the first local node on a default port.
    pub(super) fn find(server: Option<&str>) -> Result<Self, Failure> {
        let is_node = |server| matches!(Self(server).about(), Ok(_) | Err(ClientError::Refused(_)));
        Server::find(server, PORTS, RESPONSE_TIMEOUT, "rumormill overlay node", is_node).map(Self)
    }

    /// Fetches the node's status and its view of the overlay.
    pub(super) fn about(&self) -> Result<About, ClientError> {
        self.0.json("/v1/overlay")
    }

    /// Fetches the utility of a node's links.
    pub(super) fn explain(&self, node: &str) -> Result<Reasons, ClientError> {
        self.0.json(&format!("/v1/explain/{}", escaped(node)))
    }

    pub(super) fn forward(&self, wanted: &Forward) -> Result<Forward, ClientError> {
        self.0.parsed(self.0.tell("/v1/forwards", wanted)?)
    }

    pub(super) fn unforward(&self, listen: SocketAddr) -> Result<(), ClientError> {
        self.0.delete(&format!("/v1/forwards/{listen}"))
    }
}
