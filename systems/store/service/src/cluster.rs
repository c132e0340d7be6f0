//! The cluster file: a store's replicas, front ends and settings. Every process of the store reads it.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_core::Instant;
use rumormill_net::{Member, PeerKey};
use rumormill_store_protocol::{Ack, Config, consensus_config};
use serde::{Deserialize, Serialize};

/// The name of the cluster file in a store's folder.
pub const CLUSTER_FILE: &str = "cluster.json";

/// Maximum size of a cluster file.
const MAX_BYTES: u64 = 1 << 20;

/// Maximum number of nodes in each role: replica, front end or spare.
pub const MAX_PLACES: usize = 64;

/// Upper limit for [`Settings::busy_poll_us`]. For longer idle periods, the wake-up latency saved is negligible.
pub const MAX_BUSY_POLL_US: u64 = 1_000;

/// Number of new updates that triggers gossip ahead of the next round. It is large enough to amortize the cost of a
/// message, and small enough that executing the updates does not delay the receiver's calls for long.
const GOSSIP_AFTER: usize = 512;

/// Log size in bytes that triggers a checkpoint. It matches Redis's default, and replays in about a second on restart.
const CHECKPOINT_AFTER: u64 = 64 << 20;

/// The replicas' on-disk format. Version 2 adds transactions and deadlines, and reads version 1 without migration.
pub const DISK_FORMAT: u32 = 2;

/// The nodes and settings of a store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// The initial replicas, numbered from 1, in order.
    pub replicas: Vec<Place>,
    /// The front ends, numbered after the replicas.
    pub front_ends: Vec<Place>,
    /// Replicas that are not members until they are added, numbered after the front ends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spares: Vec<Place>,
    /// The settings of all nodes.
    pub settings: Settings,
    /// Whether the store is bootstrapped. If so, a replica that starts with an empty disk has lost its data.
    #[serde(default)]
    pub founded: bool,
    /// The on-disk format version of the nodes; see [`DISK_FORMAT`].
    #[serde(default)]
    pub disk_format: u32,
}

/// A node of the store: one replica or front end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Place {
    /// The 1-based node number. Replicas come first.
    pub number: u32,
    /// The public key that authenticates the node to its peers.
    pub key: PeerKey,
    /// The node's address for traffic within the cluster.
    pub address: SocketAddr,
    /// The node's folder, relative to the cluster file's folder.
    pub folder: PathBuf,
    /// A front end's HTTP address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<SocketAddr>,
    /// A front end's Redis address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<SocketAddr>,
}

impl Place {
    /// Returns the addresses at which this node listens for clients.
    pub fn client_addresses(&self) -> impl Iterator<Item = SocketAddr> + use<> {
        self.http.into_iter().chain(self.redis)
    }
}

/// The settings of replicas and front ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default = "Settings::when_omitted")]
pub struct Settings {
    /// Acknowledgement level: `memory`, `fsync`, or the number of additional replicas that must store an update.
    pub ack: Ack,
    /// Interval between gossip rounds, in milliseconds.
    pub gossip_ms: u64,
    /// Deduplication window in milliseconds. Older retries of a call are refused.
    pub delta_ms: u64,
    /// Minimum election timeout of the consensus group, in milliseconds.
    pub council_ms: u64,
    /// Lease duration in milliseconds. A replica refuses calls once it has been out of contact with the primary for
    /// this long. `None` disables leases.
    pub lease_ms: Option<u64>,
    /// Time that a front end waits for a replica before it tries another, in milliseconds.
    pub retry_ms: u64,
    /// Maximum time that a front end polls for the next call before it sleeps, in microseconds: 0 (never) to
    /// [`MAX_BUSY_POLL_US`].
    pub busy_poll_us: u64,
    /// Fraction of calls that a replica refuses as overloaded, from 0 to 1.
    pub overload: f64,
}

impl Settings {
    /// Returns the default settings of a new store with this many replicas.
    #[must_use]
    pub fn for_replicas(replicas: u32) -> Self {
        Self { ack: Ack::for_replicas(replicas), ..Self::when_omitted() }
    }

    /// Returns the values of the settings that a cluster file omits. Existing stores depend on them.
    fn when_omitted() -> Self {
        Self {
            ack: Ack::Fsync,
            gossip_ms: 100,
            delta_ms: 30_000,
            council_ms: 1_000,
            lease_ms: None,
            retry_ms: 250,
            busy_poll_us: 100,
            overload: 0.0,
        }
    }

    /// Returns the minimum lease duration in milliseconds. A shorter lease could expire between renewals.
    #[must_use]
    pub fn lease_least_ms(&self) -> u64 {
        self.council_ms.max(self.gossip_ms).saturating_mul(2)
    }
}

/// Why a cluster file cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The file's contents are invalid.
    #[error("{}: {why}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// No replica or front end has this number.
    #[error("the cluster has no {role} {number}; it has {}", numbers.iter().map(u32::to_string).collect::<Vec<_>>().join(", "))]
    NoSuch {
        /// The requested role.
        role: &'static str,
        /// The requested number.
        number: u32,
        /// The valid node numbers for the requested role.
        numbers: Vec<u32>,
    },
}

impl Cluster {
    /// Reads the cluster file.
    ///
    /// # Errors
    /// If the file cannot be read or is invalid.
    pub fn read(path: &Path) -> Result<Self, ClusterError> {
        let failed = |source| ClusterError::File { path: path.to_path_buf(), source };
        let length = fs::metadata(path).map_err(failed)?.len();
        if length > MAX_BYTES {
            return Err(failed(io::Error::other(format!("{length} bytes, more than {MAX_BYTES}"))));
        }
        let text = fs::read_to_string(path).map_err(failed)?;
        let wrong = |why: String| ClusterError::Content { path: path.to_path_buf(), why };
        Self::parse(&text).map_err(wrong)
    }

    /// Parses and validates the text of a cluster file.
    fn parse(text: &str) -> Result<Self, String> {
        // Check the version first, because a newer format may have unknown fields that would fail to parse.
        let found = serde_json::from_str::<serde_json::Value>(text).ok().and_then(|it| it["disk_format"].as_u64());
        if let Some(found) = found.filter(|&found| found > DISK_FORMAT.into()) {
            return Err(format!(
                "the store has format {found}, and this program reads up to {DISK_FORMAT}; upgrade it"
            ));
        }
        let mut cluster: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if !cluster.founded || cluster.disk_format == 1 {
            cluster.disk_format = DISK_FORMAT;
        }
        cluster.check()?;
        Ok(cluster)
    }

    /// Writes the cluster file atomically.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), ClusterError> {
        let failed = |source| ClusterError::File { path: path.to_path_buf(), source };
        let text = serde_json::to_string_pretty(self).map_err(|error| failed(error.into()))?;
        rumormill_fs::replace(path, text).map_err(failed)
    }

    fn check(&self) -> Result<(), String> {
        if self.disk_format < DISK_FORMAT {
            return Err("another version of rumormill wrote this store's disks, and this one cannot read them; \
                 use that version, or create a new store in another folder"
                .into());
        }
        if self.replicas.is_empty() {
            return Err("a store needs at least one replica".into());
        }
        if [&self.replicas, &self.front_ends, &self.spares].iter().any(|places| places.len() > MAX_PLACES) {
            return Err(format!("more than {MAX_PLACES} replicas, front ends or spares"));
        }
        for (place, number) in self.places().zip(1..) {
            if place.number != number {
                return Err(format!(
                    "found number {} where {number} was expected; number replicas from 1",
                    place.number
                ));
            }
        }
        if self.places().map(|place| place.key).collect::<BTreeSet<_>>().len() < self.places().count() {
            return Err("two nodes have the same key".into());
        }
        if !(0.0..=1.0).contains(&self.settings.overload) {
            return Err(format!("overload: {} is not between 0 and 1", self.settings.overload));
        }
        if let Ack::Replicas(more) = self.settings.ack
            && more as usize >= self.holders().count()
        {
            return Err(format!("ack: f+{more} needs more than the {} replicas of this store", self.holders().count()));
        }
        let Settings { gossip_ms, retry_ms, delta_ms, council_ms, lease_ms, .. } = self.settings;
        if [gossip_ms, retry_ms, delta_ms, council_ms].contains(&0) {
            return Err("gossip_ms, retry_ms, delta_ms and council_ms must be at least 1".into());
        }
        if self.settings.busy_poll_us > MAX_BUSY_POLL_US {
            return Err(format!("busy_poll_us: must be at most {MAX_BUSY_POLL_US}"));
        }
        // A replica renews its lease at each gossip round, and only a primary in contact with a majority grants it.
        let least = self.settings.lease_least_ms();
        if lease_ms.is_some_and(|lease| lease < least) {
            return Err(format!("lease_ms: must be at least {least}, or connected replicas would reject calls"));
        }
        Ok(())
    }

    /// Returns all nodes, ordered by number.
    pub fn places(&self) -> impl Iterator<Item = &Place> {
        self.replicas.iter().chain(&self.front_ends).chain(&self.spares)
    }

    /// Returns the replicas and spares.
    pub fn holders(&self) -> impl Iterator<Item = &Place> {
        self.replicas.iter().chain(&self.spares)
    }

    /// Groups the nodes into processes. A front end runs with its preferred replica, unless `apart` is set.
    #[must_use]
    pub fn processes(&self, apart: bool) -> Vec<Vec<Place>> {
        let alone = |place: &Place| vec![place.clone()];
        if apart {
            return self.places().map(alone).collect();
        }
        let mut processes: Vec<Vec<Place>> = self.holders().map(alone).collect();
        for (front_end, replica) in self.front_ends.iter().zip((0..self.replicas.len()).cycle()) {
            processes[replica].push(front_end.clone());
        }
        processes
    }

    /// Returns the replica or spare with this number.
    ///
    /// # Errors
    /// If there is none.
    pub fn replica(&self, number: u32) -> Result<&Place, ClusterError> {
        find(self.holders(), "replica", number)
    }

    /// Returns the front end with this number.
    ///
    /// # Errors
    /// If there is none.
    pub fn front_end(&self, number: u32) -> Result<&Place, ClusterError> {
        find(self.front_ends.iter(), "front end", number)
    }

    /// Returns the membership list for the network layer.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let member = |place: &Place| Member { number: place.number, key: place.key, addresses: vec![place.address] };
        self.places().map(member).collect()
    }

    /// Returns the protocol's configuration. `founding` means that neither this node nor the store has run before.
    #[must_use]
    pub fn config(&self, founding: bool) -> Config {
        let settings = &self.settings;
        Config {
            replicas: self.replicas.len() as u32,
            front_ends: self.front_ends.len() as u32,
            bootstrap_until: if founding { Instant::MAX } else { Instant::ZERO },
            gossip_every: Duration::from_millis(settings.gossip_ms),
            delta: Duration::from_millis(settings.delta_ms),
            ack: settings.ack,
            consensus: consensus_config(Duration::from_millis(settings.council_ms)),
            lease: settings.lease_ms.map(Duration::from_millis),
            retry_after: Duration::from_millis(settings.retry_ms),
            overload: settings.overload,
            spares: self.spares.len() as u32,
            gossip_after: GOSSIP_AFTER,
            checkpoint_after: CHECKPOINT_AFTER,
            load: None,
            flaw: None,
        }
    }
}

/// For fuzzing: parses bytes as a cluster file.
///
/// # Panics
/// If a parsed file does not survive a round trip through its text.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    let cluster = std::str::from_utf8(bytes).ok().and_then(|text| Cluster::parse(text).ok());
    if let Some(cluster) = cluster {
        let text = serde_json::to_string_pretty(&cluster).unwrap_or_default();
        let again = Cluster::parse(&text).map(|again| {
            // The round trip may change the last digit of a float.
            let overload = cluster.settings.overload;
            assert!((again.settings.overload - overload).abs() < 1e-12);
            Cluster { settings: Settings { overload, ..again.settings }, ..again }
        });
        assert_eq!(again.as_ref(), Ok(&cluster));
        let _ = (cluster.config(true), cluster.members());
    }
}

fn find<'a>(
    places: impl Iterator<Item = &'a Place>,
    role: &'static str,
    number: u32,
) -> Result<&'a Place, ClusterError> {
    let places: Vec<&Place> = places.collect();
    let found = places.iter().find(|place| place.number == number).copied();
    let numbers = || places.iter().map(|place| place.number).collect();
    found.ok_or_else(|| ClusterError::NoSuch { role, number, numbers: numbers() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(number: u32) -> Place {
        Place {
            number,
            key: PeerKey([number as u8; 32]),
            address: ([127, 0, 0, 1], 7_000).into(),
            folder: number.to_string().into(),
            http: None,
            redis: None,
        }
    }

    fn cluster(settings: Settings, spares: Vec<Place>) -> Result<Cluster, String> {
        let (replicas, front_ends) = (vec![place(1), place(2), place(3)], vec![place(4)]);
        let cluster = Cluster { replicas, front_ends, spares, settings, founded: false, disk_format: DISK_FORMAT };
        Cluster::parse(&serde_json::to_string(&cluster).unwrap())
    }

    #[test]
    fn ack_level_exceeding_replica_count_is_rejected() {
        let cluster = |ack| cluster(Settings { ack, ..Settings::for_replicas(3) }, Vec::new());
        assert_eq!(cluster(Ack::Replicas(2)).unwrap().settings.ack, Ack::Replicas(2));
        let why = cluster(Ack::Replicas(3)).unwrap_err();
        assert_eq!(why, "ack: f+3 needs more than the 3 replicas of this store");
    }

    #[test]
    fn spares_are_numbered_after_front_ends() {
        let cluster = |spares| cluster(Settings::for_replicas(3), spares);
        let with = cluster(vec![place(5), place(6)]).unwrap();
        assert_eq!((with.config(true).spares, with.members().len()), (2, 6));
        assert_eq!(with.replica(6).unwrap().number, 6);
        let why = with.replica(4).unwrap_err();
        assert_eq!(why.to_string(), "the cluster has no replica 4; it has 1, 2, 3, 5, 6");
        assert_eq!(cluster(vec![place(6)]).unwrap_err(), "found number 6 where 5 was expected; number replicas from 1");
    }

    #[test]
    fn front_ends_share_a_process_with_their_preferred_replica() {
        let mut cluster = cluster(Settings::for_replicas(3), Vec::new()).unwrap();
        (cluster.front_ends, cluster.spares) = ((4..=7).map(place).collect(), vec![place(8)]);
        let numbers = |apart| -> Vec<Vec<u32>> {
            let processes = cluster.processes(apart).into_iter();
            processes.map(|places| places.iter().map(|place| place.number).collect()).collect()
        };
        assert_eq!(numbers(false), [vec![1, 4, 7], vec![2, 5], vec![3, 6], vec![8]]);
        assert_eq!(numbers(true), (1..=8).map(|number| vec![number]).collect::<Vec<_>>());
    }

    #[test]
    fn a_cluster_file_without_the_newer_fields_is_accepted() {
        let new = cluster(Settings::for_replicas(3), Vec::new()).unwrap();
        let mut old = serde_json::to_value(&new).unwrap();
        assert_eq!(old.get("spares"), None);
        old["settings"].as_object_mut().unwrap().remove("council_ms").unwrap();
        assert_eq!(Cluster::parse(&old.to_string()), Ok(new));
    }

    #[test]
    fn a_store_with_an_unsupported_disk_format_is_rejected() {
        let new = cluster(Settings::for_replicas(3), Vec::new()).unwrap();
        let mut old = serde_json::to_value(Cluster { founded: true, ..new }).unwrap();
        assert!(Cluster::parse(&old.to_string()).is_ok());
        old.as_object_mut().unwrap().remove("disk_format").unwrap();
        assert!(Cluster::parse(&old.to_string()).unwrap_err().starts_with("another version of rumormill wrote"));
    }

    #[test]
    fn the_busy_poll_duration_is_limited() {
        let cluster = |busy_poll_us| cluster(Settings { busy_poll_us, ..Settings::for_replicas(3) }, Vec::new());
        assert!(cluster(0).is_ok() && cluster(1_000).is_ok());
        assert_eq!(cluster(1_001).unwrap_err(), "busy_poll_us: must be at most 1000");
    }

    #[test]
    fn a_lease_too_short_to_renew_is_rejected() {
        let cluster = |lease_ms| cluster(Settings { lease_ms, ..Settings::for_replicas(3) }, Vec::new());
        assert_eq!(cluster(Some(2_000)).unwrap().config(false).lease, Some(Duration::from_secs(2)));
        let why = cluster(Some(1_999)).unwrap_err();
        assert_eq!(why, "lease_ms: must be at least 2000, or connected replicas would reject calls");
    }
}
