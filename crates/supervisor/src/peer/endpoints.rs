//! What Docker knows of all containers: whose names resolve, and which has a port of a shared network.

use rumormill_kernel::net::{Packet, Port};

use super::startup::Progress;
use super::{Config, Supervised};
use crate::lock;
use crate::machine::activation::Outcome;

/// A host's place in the network.
#[derive(Clone, Default)]
pub(super) struct Endpoint {
    /// Whether it has been stopped or killed, or has exited.
    has_left: bool,
    ports: Vec<Port>,
}

impl Config {
    /// Whether a host's names fail to resolve. They do resolve as soon as it may start, so containers that start together
    /// find each other.
    pub(super) fn is_absent(&self, number: u32) -> bool {
        let index = number as usize - 1;
        let progress = lock(&self.progress);
        let lags = |others: &[u32], least| others.iter().any(|other| progress[*other as usize - 1] < least);
        let host = &self.hosts[index];
        let must_wait = lags(&host.after, Progress::Ready) || lags(&host.after_start, Progress::Started);
        let is_waiting = progress[index] == Progress::Waiting && must_wait;
        self.deployment.declared(number).has_transient_names() && (is_waiting || lock(&self.endpoints)[index].has_left)
    }
}

impl Supervised {
    pub(super) fn set_has_left(&self, config: &Config, has_left: bool) {
        lock(&config.endpoints)[self.number as usize - 1].has_left = has_left;
    }

    /// Sends each packet for a shared network to the host that has its port, or else to one that is there to refuse it.
    pub(super) fn route(&self, config: &Config, outcome: &mut Outcome) {
        let mut endpoints = lock(&config.endpoints);
        let is_down = self.fate.is_stopping && outcome.fate.has_ended;
        endpoints[self.number as usize - 1].ports =
            if is_down { Vec::new() } else { std::mem::take(&mut outcome.shared_ports) };
        let addresses = &self.spec(config).addresses;
        let endpoint = |host: &u32| &endpoints[*host as usize - 1];
        let receiver = |to: u32, packet: &Packet| {
            addresses.sharers(to).next()?;
            let port = packet.port()?;
            let members = || [to].into_iter().chain(addresses.sharers(to));
            let holder = members().find(|host| endpoint(host).ports.contains(&port));
            holder.or_else(|| members().find(|host| !endpoint(host).has_left))
        };
        for (to, packet) in &mut outcome.effects.packets {
            *to = receiver(*to, packet).unwrap_or(*to);
        }
    }
}
