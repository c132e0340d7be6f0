//! Discovers and caches the brokers on the local network, as Python's miros-rabbitmq does. No host is probed until a
//! program requests it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_net::lan::NoMulticast;
use serde::{Deserialize, Serialize};

use crate::{Broker, Brokers, Search, discovery};

/// The file of recently found brokers: see [`Cache`].
const CACHE: &str = ".miros_rabbitmq_lan_cache.json";

/// The file of configured hosts: see [`Hosts`].
const HOSTS: &str = ".miros_rabbitmq_hosts.json";

/// Maximum number of bytes read from a file.
const BYTES_MAX: u64 = 1 << 20;

const CACHE_MINUTES: u64 = 30;

/// The brokers found on the local network, with the field names that miros-rabbitmq uses.
#[derive(Clone, Debug)]
pub struct Lan {
    /// This machine.
    pub this: This,
    /// The other machines.
    pub other: Other,
    broker: Broker,
}

/// This machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct This {
    /// This machine's address on the local network, or 127.0.0.1 if it has none.
    pub address: Ipv4Addr,
}

/// Other machines with a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Other {
    /// The addresses of the other machines that run a broker, in ascending order. [`Lan::seen_addresses`] also has
    /// the machines without one.
    pub addresses: Vec<Ipv4Addr>,
}

/// Why broker discovery failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LanError {
    /// A file that is shared with Python nodes cannot be read or written.
    #[error("{}: {why}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// The search needs multicast, which the network does not support.
    #[error(transparent)]
    Multicast(#[from] NoMulticast),
}

#[derive(Debug, Serialize, Deserialize)]
struct Cache {
    addresses: Vec<Ipv4Addr>,
    #[serde(default)]
    amqp_urls: Vec<String>,
    /// The cache's lifetime, counted from the file's modification time. 0 marks the cache as expired.
    time_out_in_minutes: u64,
}

/// The content of the hosts file: names or addresses.
#[derive(Debug, Default, Deserialize)]
struct Hosts {
    hosts: Vec<String>,
}

impl Lan {
    /// Finds brokers with the port and credentials of `broker`. It uses the cache file in `folder` if any node, Rust or
    /// Python, wrote the file in the last half hour. Otherwise it probes this machine's [neighbors](Search::Neighbors)
    /// and writes the cache. The hosts in the folder's hosts file are always probed.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub async fn find(broker: &Broker, folder: &Path) -> Result<Self, LanError> {
        match read_cache(folder) {
            Some(found) => Self::with(broker, folder, this_address(), found.into_iter().collect()).await,
            None => Self::search(broker, folder, &[Search::Neighbors]).await,
        }
    }

    /// Like `find`, but ignores the cache and searches with all of these methods.
    ///
    /// # Errors
    /// If a file cannot be read or written, or a method needs multicast and the network does not support it.
    pub async fn search(broker: &Broker, folder: &Path, methods: &[Search]) -> Result<Self, LanError> {
        Self::search_at(broker, folder, this_address(), methods).await
    }

    async fn search_at(broker: &Broker, folder: &Path, this: Ipv4Addr, methods: &[Search]) -> Result<Self, LanError> {
        let mut found = discovery::named(vec![this.to_string()], broker.port()).await;
        for method in methods {
            found.extend(method.addresses(this, broker.port()).await?);
        }
        // An empty result is not cached, because a broker may start at any moment.
        if !found.is_empty() {
            write_cache(folder, broker, &found)?;
        }
        Self::with(broker, folder, this, found).await
    }

    /// Combines the discovered addresses with the configured hosts that respond.
    async fn with(
        broker: &Broker,
        folder: &Path,
        this: Ipv4Addr,
        mut found: BTreeSet<Ipv4Addr>,
    ) -> Result<Self, LanError> {
        found.extend(discovery::named(named(folder)?, broker.port()).await);
        found.remove(&this);
        let addresses = found.into_iter().collect();
        Ok(Self { this: This { address: this }, other: Other { addresses }, broker: broker.clone() })
    }

    /// Pings the subnet's broadcast address for up to two seconds, as miros-rabbitmq does, so that the hosts that answer
    /// become [neighbors](Search::Neighbors). Does nothing in a subnet of over 256 addresses, or without `ping`.
    pub async fn ping_subnet() {
        discovery::ping_broadcast(this_address()).await;
    }

    /// Returns the other machines that have a broker or are in the ARP table (Linux only), in ascending order. This is
    /// miros-rabbitmq's `lan.other.addresses`.
    #[must_use]
    pub fn seen_addresses(&self) -> Vec<Ipv4Addr> {
        let neighbors = discovery::known_neighbors();
        let mut seen: BTreeSet<Ipv4Addr> = neighbors.iter().filter_map(|address| address.parse().ok()).collect();
        seen.extend(&self.other.addresses);
        seen.remove(&self.this.address);
        seen.into_iter().collect()
    }

    /// Returns all discovered brokers, with this machine's broker as the one to consume from.
    #[must_use]
    pub fn brokers(&self) -> Brokers {
        Brokers::new(self.broker.clone(), self.other.addresses.iter().map(|address| self.broker.at(address)))
    }

    /// Returns the URL of this machine's broker, including the password.
    #[must_use]
    pub fn this_url(&self) -> String {
        self.broker.url(self.this.address)
    }

    /// Returns the URLs of the other brokers, including the password.
    #[must_use]
    pub fn other_urls(&self) -> Vec<String> {
        self.other.addresses.iter().map(|address| self.broker.url(*address)).collect()
    }
}

/// Returns this machine's outbound address, or 127.0.0.1 if there is no route. Python nodes use the same method.
#[must_use]
pub fn this_address() -> Ipv4Addr {
    match own_address(([10, 255, 255, 255], 1).into()) {
        IpAddr::V4(address) => address,
        IpAddr::V6(_) => Ipv4Addr::LOCALHOST,
    }
}

/// Returns this machine's address on the route to `there`, or 127.0.0.1 if there is no route.
#[must_use]
pub fn own_address(there: SocketAddr) -> IpAddr {
    let any = if there.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    // Connecting a UDP socket only looks up the route, and sends nothing.
    let socket = UdpSocket::bind(any).and_then(|socket| socket.connect(there).and_then(|()| socket.local_addr()));
    socket.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |here| here.ip())
}

/// Returns the cached addresses. An expired or damaged cache is ignored, and a later search replaces it.
fn read_cache(folder: &Path) -> Option<Vec<Ipv4Addr>> {
    let path = folder.join(CACHE);
    let cache: Cache = serde_json::from_slice(&read(&path).ok()?).ok()?;
    let written = fs::metadata(&path).and_then(|about| about.modified()).ok()?;
    let age = written.elapsed().unwrap_or_default();
    (age < Duration::from_secs(cache.time_out_in_minutes.saturating_mul(60))).then_some(cache.addresses)
}

fn write_cache(folder: &Path, broker: &Broker, found: &BTreeSet<Ipv4Addr>) -> Result<(), LanError> {
    let amqp_urls = found.iter().map(|address| broker.url(*address)).collect();
    let cache = Cache { addresses: found.iter().copied().collect(), amqp_urls, time_out_in_minutes: CACHE_MINUTES };
    let path = folder.join(CACHE);
    // The file is private because it contains the password.
    rumormill_fs::replace_with(&path, rumormill_fs::Access::Private, |file| {
        Ok(serde_json::to_writer_pretty(file, &cache)?)
    })
    .map_err(|error| LanError::File { path: path.clone(), why: format!("cannot write: {error}") })
}

/// Returns the configured hosts, or an empty list if the hosts file is missing.
fn named(folder: &Path) -> Result<Vec<String>, LanError> {
    let path = folder.join(HOSTS);
    let hosts = match read(&path) {
        Ok(bytes) => {
            serde_json::from_slice(&bytes).map_err(|error| format!("{error}; it should be {{\"hosts\": [..]}}"))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Hosts::default()),
        Err(error) => Err(format!("cannot read: {error}")),
    };
    hosts.map(|Hosts { hosts }| hosts).map_err(|why| LanError::File { path, why })
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::SystemTime;

    use serde_json::{Value, json};

    use super::*;

    #[tokio::test]
    async fn lan_discovery_uses_cache_and_hosts_file() {
        let folder = tempfile::tempdir().unwrap();
        let [here, there, named] = [1, 2, 3].map(|last| Ipv4Addr::new(127, 0, 0, last));
        let first = TcpListener::bind((here, 0)).unwrap();
        let port = first.local_addr().unwrap().port();
        let other = TcpListener::bind((there, port)).unwrap();
        let broker: Broker = format!("amqp://bob:dob%40bs@{here}:{port}/%2F").parse().unwrap();
        let lan = Lan::search_at(&broker, folder.path(), here, &[Search::Subnet]).await.unwrap();
        assert_eq!((lan.this.address, &*lan.other.addresses), (here, &[there][..]));
        let url =
            |address| format!("amqp://bob:dob%40bs@{address}:{port}/%2F?connection_attempts=3&heartbeat_interval=3600");
        assert_eq!((lan.this_url(), lan.other_urls()), (url(here), vec![url(there)]));
        assert!(lan.this_url().parse::<Broker>().is_ok());
        let all: Vec<String> = lan.brokers().all().map(ToString::to_string).collect();
        assert_eq!(all, [format!("{here}:{port}"), format!("{there}:{port}")]);

        // The cache file must be in the format that Python nodes read.
        let cache = folder.path().join(CACHE);
        let written: Value = serde_json::from_slice(&fs::read(&cache).unwrap()).unwrap();
        let right =
            json!({"addresses": [here, there], "amqp_urls": [url(here), url(there)], "time_out_in_minutes": 30});
        assert_eq!(written, right);

        // While the cache is valid, only the configured hosts are probed.
        drop(other);
        let _named = TcpListener::bind((named, port)).unwrap();
        let hosts = folder.path().join(HOSTS);
        fs::write(&hosts, json!({"hosts": [named, "127.0.0.8"]}).to_string()).unwrap();
        let known = read_cache(folder.path()).unwrap().into_iter().collect();
        let lan = Lan::with(&broker, folder.path(), here, known).await.unwrap();
        assert_eq!(lan.other.addresses, [there, named]);
        let long_ago = SystemTime::now() - Duration::from_secs(31 * 60);
        File::options().write(true).open(&cache).unwrap().set_modified(long_ago).unwrap();
        assert_eq!(read_cache(folder.path()), None);

        fs::write(&hosts, "[]").unwrap();
        let error = Lan::with(&broker, folder.path(), here, BTreeSet::new()).await.unwrap_err();
        assert!(error.to_string().contains(HOSTS));
    }
}
