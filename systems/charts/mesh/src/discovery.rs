//! Discovers brokers and mesh peers on a local network. No host is probed until discovery is requested.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::Stdio;
use std::time::Duration;

use if_addrs::{IfAddr, get_if_addrs};
use rumormill_net::lan::{self, NoMulticast, Presence};
use tokio::net::{TcpStream, lookup_host};
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{Broker, Contact, Links};

/// The mDNS service type of programs that use direct links.
const PROGRAMS: &str = "_rumormill-mesh._udp.local.";
/// The mDNS service type of brokers, which an operator must announce.
const BROKERS: &str = "_amqp._tcp.local.";

/// Maximum number of hosts probed. With the concurrency limit below, a search takes at most four seconds.
const PROBED_MAX: usize = 512;
const CONCURRENT_PROBES_MAX: usize = 128;

/// The probe timeout for configured hosts. It exceeds the local one, because their names may need a DNS lookup.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
const LOCAL_PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// How long hosts have to answer a broadcast ping, as in miros-rabbitmq.
const PING_DURATION: Duration = Duration::from_secs(2);

/// The prefix length of the largest subnet that is scanned, which has 254 hosts.
const PREFIX_MIN: u8 = 24;

/// A method for discovering brokers on a local network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Search {
    /// Probes the hosts in this machine's ARP cache (Linux only).
    Neighbors,
    /// Probes the broker's port on every host of the subnet, or of this machine's /24 if the subnet is larger. It takes
    /// a second, and network monitoring may flag it as a port scan.
    Subnet,
    /// Queries multicast DNS for announced brokers (`_amqp._tcp`). It takes up to three seconds.
    Mdns,
}

impl Search {
    /// Finds brokers listening on the same port as `like`, sorted by address. They inherit its credentials. The local
    /// address `at`, usually [`this_address`](crate::this_address), selects the network to search.
    ///
    /// # Errors
    /// If the method needs multicast and the network does not support it.
    pub async fn brokers(self, at: Ipv4Addr, like: &Broker) -> Result<Vec<Broker>, NoMulticast> {
        let found = self.addresses(at, like.port()).await?;
        Ok(found.into_iter().map(|address| like.at(address)).collect())
    }

    /// Returns the addresses at which this method finds a listener on `port`.
    pub(crate) async fn addresses(self, at: Ipv4Addr, port: u16) -> Result<BTreeSet<Ipv4Addr>, NoMulticast> {
        let hosts = match self {
            Self::Neighbors => known_neighbors(),
            Self::Subnet => subnet(at, prefix_of(at)).map(|address| address.to_string()).collect(),
            Self::Mdns => {
                let found = lan::services(BROKERS, at.into()).await?;
                found.iter().filter(|found| found.port() == port).map(|found| found.ip().to_string()).collect()
            }
        };
        Ok(probe_hosts(hosts, port, LOCAL_PROBE_TIMEOUT).await)
    }
}

impl Links {
    /// Announces this program on the local network until the returned handle is dropped.
    ///
    /// # Errors
    /// If the network does not support multicast.
    pub fn announce(&self) -> Result<Presence, NoMulticast> {
        Presence::announce(PROGRAMS, &self.contact())
    }

    /// Finds the programs that [announce](Self::announce) themselves, taking up to three seconds. The local address
    /// `at` selects the network to search. Pass the result to [`Links::open`].
    ///
    /// # Errors
    /// If the network does not support multicast.
    pub async fn find(at: IpAddr) -> Result<Vec<Contact>, NoMulticast> {
        lan::nodes(PROGRAMS, at).await
    }
}

/// Pings the broadcast address of a small subnet, so that the hosts that answer enter the ARP table.
pub(crate) async fn ping_broadcast(here: Ipv4Addr) {
    let prefix = prefix_of(here);
    // The two smallest subnets have no broadcast address.
    if here.is_loopback() || !(PREFIX_MIN..=30).contains(&prefix) {
        return;
    }
    let broadcast = Ipv4Addr::from(u32::from(here) | (u32::MAX >> prefix));
    // Sending ICMP may need a privilege, which the system's `ping` has.
    let mut ping = Command::new("ping");
    ping.args(["-n", "-c", "2", "-b"]).arg(broadcast.to_string()).kill_on_drop(true);
    ping.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // Without `ping` or an answer, the table still has the hosts that were recently contacted.
    let _ = timeout(PING_DURATION, ping.status()).await;
}

/// Returns the addresses in this machine's ARP table (Linux only).
pub(crate) fn known_neighbors() -> Vec<String> {
    neighbors(&fs::read_to_string("/proc/net/arp").unwrap_or_default())
}

/// Returns the resolved entries of Linux's ARP table (proc_net(5), `arp`).
fn neighbors(table: &str) -> Vec<String> {
    let lines = table.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>());
    let is_resolved = |line: &Vec<&str>| line.get(2).is_some_and(|flags| *flags != "0x0");
    lines.filter(is_resolved).map(|line| line[0].to_string()).collect()
}

/// Returns the prefix length of the subnet of a local address.
fn prefix_of(here: Ipv4Addr) -> u8 {
    let of = |address: &IfAddr| match address {
        IfAddr::V4(address) if address.ip == here => Some(address.prefixlen),
        _ => None,
    };
    get_if_addrs().unwrap_or_default().iter().find_map(|interface| of(&interface.addr)).unwrap_or(PREFIX_MIN)
}

/// Returns the hosts of an address's subnet, including that address.
fn subnet(here: Ipv4Addr, prefix: u8) -> impl Iterator<Item = Ipv4Addr> {
    let others = u32::MAX.checked_shr(prefix.max(PREFIX_MIN).into()).unwrap_or(0);
    let (first, last) = (u32::from(here) & !others, u32::from(here) | others);
    // Exclude the network and broadcast addresses, except in the smallest subnets (RFC 3021).
    let is_host = move |address: &u32| others < 2 || (*address != first && *address != last);
    (first..=last).filter(is_host).map(Ipv4Addr::from)
}

/// Returns the addresses of the hosts that accept a connection on this port.
async fn probe_hosts(hosts: Vec<String>, port: u16, within: Duration) -> BTreeSet<Ipv4Addr> {
    let mut found = BTreeSet::new();
    for some in hosts[..hosts.len().min(PROBED_MAX)].chunks(CONCURRENT_PROBES_MAX) {
        let ask = |host: String| async move {
            let asked = async {
                let there = lookup_host((host.as_str(), port)).await.ok()?.find(SocketAddr::is_ipv4)?;
                TcpStream::connect(there).await.ok().map(|_| there)
            };
            timeout(within, asked).await.ok()?
        };
        let asked: JoinSet<Option<SocketAddr>> = some.iter().cloned().map(ask).collect();
        found.extend(asked.join_all().await.into_iter().flatten().filter_map(|address| match address.ip() {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        }));
    }
    found
}

/// Returns the addresses of the configured hosts that have a broker.
pub(crate) async fn named(hosts: Vec<String>, port: u16) -> BTreeSet<Ipv4Addr> {
    probe_hosts(hosts, port, PROBE_TIMEOUT).await
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn neighbor_list_skips_unresolved_arp_entries() {
        let table = "IP address       HW type     Flags       HW address            Mask     Device
192.168.7.2      0x1         0x2         aa:bb:cc:dd:ee:ff     *        eth0
10.0.0.9         0x1         0x0         00:00:00:00:00:00     *        eth0
";
        assert_eq!(neighbors(table), ["192.168.7.2"]);
        assert!(neighbors("").is_empty() && neighbors("x\n\ny").is_empty());
    }

    #[test]
    fn subnet_scan_is_capped_at_254_hosts() {
        let hosts =
            |address: [u8; 4], prefix| subnet(address.into(), prefix).map(|host| host.octets()).collect::<Vec<_>>();
        let large = hosts([10, 1, 2, 3], 8);
        assert_eq!((large.len(), large[0], large[253]), (254, [10, 1, 2, 1], [10, 1, 2, 254]));
        assert_eq!(hosts([10, 1, 2, 6], 30), [[10, 1, 2, 5], [10, 1, 2, 6]]);
        assert_eq!(hosts([10, 1, 2, 6], 31), [[10, 1, 2, 6], [10, 1, 2, 7]]);
        assert_eq!(hosts([255; 4], 32), [[255; 4]]);
    }

    #[tokio::test]
    async fn a_subnet_search_probes_every_host() {
        let first = TcpListener::bind("127.0.0.9:0").unwrap();
        let port = first.local_addr().unwrap().port();
        let _second = TcpListener::bind(("127.0.0.200", port)).unwrap();
        let like: Broker = format!("amqp://bob:dobbs@127.0.0.1:{port}").parse().unwrap();
        let found = Search::Subnet.brokers(Ipv4Addr::LOCALHOST, &like).await.unwrap();
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found, [format!("127.0.0.9:{port}"), format!("127.0.0.200:{port}")]);
    }
}
