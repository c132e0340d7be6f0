//! What Docker knows of all containers: whose names resolve, at which address, and which has a port of a shared network.

use rumormill_kernel::net::{HostQuery, Packet, Port};

use super::startup::Progress;
use super::{Config, Supervised};
use crate::lock;
use crate::machine::activation::Outcome;
use crate::roles::Cx;

/// A host's place in the network.
#[derive(Clone, Default)]
pub(super) struct Endpoint {
    /// Whether it has been stopped or killed, or has exited.
    has_left: bool,
    /// Whether it is at its spare address.
    has_moved: bool,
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

    pub(super) fn has_moved(&self, number: u32) -> bool {
        lock(&self.endpoints).get(number as usize - 1).is_some_and(|endpoint| endpoint.has_moved)
    }
}

impl Supervised {
    pub(super) fn set_has_left(&self, config: &Config, has_left: bool) {
        lock(&config.endpoints)[self.number as usize - 1].has_left = has_left;
    }

    pub(super) fn set_has_moved(&self, config: &Config, has_moved: bool) {
        lock(&config.endpoints)[self.number as usize - 1].has_moved = has_moved;
    }

    /// Whether it knows only the usual addresses, and a NAT translates those. A host that is no service has all names
    /// in its `/etc/hosts`, so it reaches a service as through a published port.
    pub(super) fn is_behind_nat(&self, config: &Config) -> bool {
        !config.deployment.declared(self.number).from_compose
    }

    /// Answers a query of its name server.
    pub(super) fn answer(&self, config: &Config, query: HostQuery) -> bool {
        match query {
            HostQuery::IsAbsent(host) => config.is_absent(host),
            HostQuery::HasMoved(host) => !self.is_behind_nat(config) && config.has_moved(host),
        }
    }

    /// Tells the others which ports it has in a shared network.
    pub(super) fn update_ports(&self, config: &Config, outcome: &mut Outcome) {
        let is_down = self.fate.is_stopping && outcome.fate.has_ended;
        lock(&config.endpoints)[self.number as usize - 1].ports =
            if is_down { Vec::new() } else { std::mem::take(&mut outcome.shared_ports) };
    }

    /// Drops the packets for hosts on other networks, and decides which host gets each of the rest.
    pub(super) fn route(&self, cx: &Cx<'_>, packets: &mut Vec<(u32, Packet)>) {
        let config = cx.config;
        packets.retain(|(to, _)| config.deployment.are_connected(self.number, *to));
        for (to, packet) in packets.iter_mut() {
            if self.is_behind_nat(config) {
                packet.translate(false, config.has_moved(*to));
            }
            *to = self.receiver_in_shared_network(config, *to, packet).unwrap_or(*to);
            self.record_traffic(cx, *to, packet);
        }
        if let Some(script) = config.script.get() {
            packets.retain_mut(|(to, packet)| script.passes(self.number, *to, packet));
        }
    }

    /// Returns the sharer of a network that has a packet's port, or else one that is there to refuse it.
    fn receiver_in_shared_network(&self, config: &Config, to: u32, packet: &Packet) -> Option<u32> {
        let addresses = &self.spec(config).addresses;
        addresses.sharers(to).next()?;
        let port = packet.port()?;
        let endpoints = lock(&config.endpoints);
        let members = Vec::from_iter([to].into_iter().chain(addresses.sharers(to)));
        let holder = members.iter().find(|host| endpoints[**host as usize - 1].ports.contains(&port));
        holder.or(members.iter().find(|host| !endpoints[**host as usize - 1].has_left)).copied()
    }
}
