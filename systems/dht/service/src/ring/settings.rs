//! The settings of a DHT node.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::PathBuf;

use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_dht_protocol::dht::REPLICATION_FACTOR_MAX;
use rumormill_dht_protocol::storage_node::{Config, StorageNode};
use rumormill_service::node::check_count;

use super::restore::Origin;
use super::{Access, Contact, RingError, access};

const REPLICATION_FACTOR: usize = 3;

/// The write rate limit per peer in bytes per second, which exceeds a disk's sustained throughput.
const RATE_LIMIT: usize = 64 << 20;

/// The size in bytes of each of three buffers: the record cache, the database cache and the database write buffer.
pub(super) const CACHE_BYTES: usize = 8 << 20;

/// A node's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The node's directory, for its secret key and data. It is created if missing, and used by one node at a time.
    pub folder: PathBuf,
    /// The address on which the node listens for other nodes. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The address advertised to other nodes, for use behind port forwarding. `None` advertises the listen address.
    pub advertise: Option<SocketAddr>,
    /// Seed nodes, at least one of which must respond. With no seeds and no saved peers, the node bootstraps a ring.
    pub join: Vec<Contact>,
    /// Bootstrap: starts a new ring with the data in the folder, ignoring previously known peers. With seeds, adds
    /// that data to the new ring that they have started.
    pub bootstrap: bool,
    /// Which nodes may join the ring.
    pub access: Access,
    /// Replication factor, 1 to 16; it must be the same on all nodes of a ring. A write is acknowledged once every
    /// replica has it on disk, so it survives the simultaneous loss of all but one of them.
    pub replication_factor: usize,
    /// The upload limit for shared content in bytes per second. `None` is unlimited.
    pub upload_limit: Option<NonZeroU64>,
    /// The total size of values, in bytes, above which the node refuses writes. Shared content does not count.
    pub quota: Option<NonZeroU64>,
    /// Whether the node runs the WebAssembly jobs of its peers. It needs the feature `jobs`.
    pub allows_jobs: bool,
}

impl Settings {
    /// Returns the settings of a node that bootstraps a ring with a replication factor of three.
    #[must_use]
    pub fn new(folder: impl Into<PathBuf>, listen: SocketAddr) -> Self {
        Self {
            folder: folder.into(),
            listen,
            advertise: None,
            join: Vec::new(),
            bootstrap: false,
            access: Access::Automatic,
            replication_factor: REPLICATION_FACTOR,
            upload_limit: None,
            quota: None,
            allows_jobs: false,
        }
    }

    /// Returns the access with which the node starts, or why it must not. `joins` says whether it looks for a ring.
    pub(crate) fn check(&self, joins: bool) -> Result<Access, RingError> {
        let origin = Origin::load(&self.folder)?;
        let joins = joins || matches!(self.access, Access::Invited(_));
        if joins && !self.bootstrap && origin.is_some_and(|origin| !origin.keeps_tombstones) {
            return Err(RingError::Unsafe(format!(
                "{} is from a backup of release 0.1.3 or earlier, whose rings forgot deletions, so joining could \
                 revive deleted keys; join a live ring with an empty folder, or add --bootstrap if the ring is a new \
                 one that is being restored from backups",
                self.folder.display()
            )));
        }
        access::choose(self, joins, origin)
    }

    pub(super) fn config(&self) -> Result<Config, ParameterError> {
        check_count("copies", self.replication_factor, REPLICATION_FACTOR_MAX)?;
        // Real nodes are not numbered as simulated peers are, so each is configured as if it were the only peer.
        let count = |name: &str, count: usize| (name.to_string(), Value::Count(count as u64));
        let copies = self.replication_factor;
        let rate_limit = count("rate_limit", RATE_LIMIT);
        let parameters =
            [count("peers", 1), count("replication_factor", copies), count("write_quorum", copies), rate_limit];
        let mut config = <StorageNode as Launch>::config(&Parameters(parameters.into()))?;
        config.swarm.upload_limit = self.upload_limit;
        config.table.ring.verify_successors = true;
        config.table.cache_bytes = Some(CACHE_BYTES);
        config.table.quota = self.quota.map(NonZeroU64::get);
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_write_quorum_equals_the_replication_factor() {
        let mut settings = Settings::new("folder", ([127, 0, 0, 1], 0).into());
        let config = settings.config().unwrap().table;
        assert_eq!((config.replication_factor, config.write_quorum, config.read_quorum), (3, 3, 2));
        settings.replication_factor = 17;
        assert_eq!(settings.config().unwrap_err().to_string(), "copies: 17 is not between 1 and 16");
    }
}
