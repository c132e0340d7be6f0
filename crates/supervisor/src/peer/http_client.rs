//! What the role of `http_client(..)` needs of its host. That role runs no program: it has sockets of its own, and
//! another crate supplies it, so that tests of tokio code need no HTTP library.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use rumormill_core::Duration;
use rumormill_kernel::net::{Network, Packet};
use serde::{Deserialize, Serialize};

use super::events::{Body, Message};
use super::tail::Tail;
use super::{Config, Supervised};
use crate::roles::{Cx, Role};

/// The stream of a line that the client logs.
const STANDARD_ERROR: u8 = 2;

/// Creates the role for one life of the client's host.
pub type NewHttpClient = fn(HttpSettings) -> Box<dyn Role>;

/// What the client of one run is to do.
pub struct HttpSettings {
    /// The arguments of `http_client(..)`.
    pub requests: serde_json::Value,
    /// What a rehearsal has found out. `None` if this run is that rehearsal.
    pub rehearsed: Option<Rehearsed>,
}

/// How a service answers without faults.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Rehearsed {
    /// For each request that is answered with plain text: how often an answer mentions the id of one record.
    pub mentions: BTreeMap<String, u32>,
    /// The status and the target, without its numbers, of the redirect that acknowledges a create.
    pub redirect: Option<String>,
}

impl Supervised {
    /// Returns a network stack at the host's address.
    #[must_use]
    pub fn new_network(&self, cx: &mut Cx<'_>) -> Network {
        let spec = self.spec(cx.config);
        let rng = rumormill_core::Rng::new(cx.rng.next_u64());
        Network::new(self.number, spec.hosts, rng).with_addresses(spec.addresses.clone())
    }

    /// Returns all addresses that the host knows, each with a name.
    #[must_use]
    pub fn known_names(&self, config: &Config) -> Arc<[(IpAddr, String)]> {
        Arc::clone(&self.spec(config).names)
    }

    /// Returns the addresses of the services that are down, whose names therefore do not resolve.
    #[must_use]
    pub fn absent_addresses(&self, config: &Config) -> Vec<IpAddr> {
        let spec = self.spec(config);
        let absent = (1..=spec.hosts).filter(|number| config.is_absent(*number));
        absent.map(|number| spec.addresses.of(number, false)).collect()
    }

    /// Fails the run. The client's own log would only push `why` off the screen.
    pub fn fail_without_log(&mut self, config: &Config, why: &str) {
        self.tail = Tail::default();
        self.fail(config, why);
    }

    /// Sends the packets of a [network stack](Self::new_network).
    pub fn send_packets(&self, cx: &mut Cx<'_>, mut packets: Vec<(u32, Packet)>) {
        self.route(cx, &mut packets);
        for (to, packet) in packets {
            cx.send_to(to, Message(Body::Packet(packet), 0).with_masks(cx.config.masks()));
        }
    }

    /// Adds a line to the host's log.
    pub fn log(&mut self, cx: &mut Cx<'_>, line: String) {
        self.read_lines(cx, vec![(STANDARD_ERROR, line)]);
    }

    /// Once the faults have ended, returns how long acknowledged work may take to appear.
    #[must_use]
    pub fn time_to_catch_up(&self, config: &Config) -> Option<Duration> {
        let calm = self.calm.as_ref()?;
        Some(calm.end - calm.start - config.deployment.start_allowance())
    }

    /// Ends a rehearsal. The error says what is wrong with the requests.
    pub fn end_rehearsal(&mut self, verdict: Result<Rehearsed, String>) {
        self.rehearsal = Some(verdict);
    }
}
