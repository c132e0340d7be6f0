//! An HTTP client for an overlay node.

use std::net::SocketAddr;
use std::time::Duration;

use crate::overlay::{About, Forward, Reasons};

use rumormill_cli::Failure;
use rumormill_cli::client::escaped;
use rumormill_cli::client::{ClientError, Server};

/// Where nodes listen that are told nothing else: the first port that is free, and the one above it.
pub(super) const PORTS: std::ops::Range<u16> = 7400..7464;

/// The longest that a node may take to answer: it gives up before, and says why.
const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// A node.
pub(super) struct Client(Server);

impl Client {
    /// The node at this address. Nothing is asked yet.
    pub(super) fn at(address: &str) -> Result<Self, Failure> {
        Server::at(address, ANSWER_WITHIN).map(Self)
    }

    /// The node that is named; without a name, the first one on this machine that listens where nodes usually do.
    pub(super) fn find(server: Option<&str>) -> Result<Self, Failure> {
        let is_node = |server| matches!(Self(server).about(), Ok(_) | Err(ClientError::Refused(_)));
        Server::find(server, PORTS, ANSWER_WITHIN, "rumormill overlay node", is_node).map(Self)
    }

    /// The node, and all that it knows.
    pub(super) fn about(&self) -> Result<About, ClientError> {
        self.0.json("/v1/overlay")
    }

    /// Why a node has its links.
    pub(super) fn explain(&self, node: &str) -> Result<Reasons, ClientError> {
        self.0.json(&format!("/v1/explain/{}", escaped(node)))
    }

    /// Has a port lead to another node.
    pub(super) fn forward(&self, wanted: &Forward) -> Result<Forward, ClientError> {
        self.0.parsed(self.0.tell("/v1/forwards", wanted)?)
    }

    /// Closes such a port.
    pub(super) fn unforward(&self, listen: SocketAddr) -> Result<(), ClientError> {
        self.0.delete(&format!("/v1/forwards/{listen}"))
    }
}
