//! Deprecated aliases that keep the former names of renamed items working.

use crate::dht::{Dht, KeyStore, Range, RangeDigest};
use crate::ring::chord::Neighbors;
use crate::ring::{Config, Ring};

pub(crate) mod ring {
    /// Former name of [`RecursiveLookup`](crate::ring::RecursiveLookup).
    #[deprecated(note = "renamed to `RecursiveLookup`")]
    pub type Errand = crate::ring::RecursiveLookup;

    /// Former name of [`VIRTUAL_NODES_MAX`](crate::ring::VIRTUAL_NODES_MAX).
    #[deprecated(note = "renamed to `VIRTUAL_NODES_MAX`")]
    pub const PLACES_MAX: u64 = crate::ring::VIRTUAL_NODES_MAX;
}

pub(crate) mod chord {
    /// Former name of [`DisjointPathLookup`](crate::ring::chord::DisjointPathLookup).
    #[deprecated(note = "renamed to `DisjointPathLookup`")]
    pub type Fan = crate::ring::chord::DisjointPathLookup;

    /// Former name of [`IterativeLookup`](crate::ring::chord::IterativeLookup).
    #[deprecated(note = "renamed to `IterativeLookup`")]
    pub type Walk = crate::ring::chord::IterativeLookup;

    /// Former name of [`Neighbors`](crate::ring::chord::Neighbors).
    #[deprecated(note = "renamed to `Neighbors`")]
    pub type Surroundings = crate::ring::chord::Neighbors;
}

pub(crate) mod kademlia {
    /// Former name of [`NodeLookup`](crate::ring::kademlia::NodeLookup).
    #[deprecated(note = "renamed to `NodeLookup`")]
    pub type Search = crate::ring::kademlia::NodeLookup;
}

pub(crate) mod dht {
    /// Former name of [`PreferenceList`](crate::dht::PreferenceList).
    #[deprecated(note = "renamed to `PreferenceList`")]
    pub type Territory = crate::dht::PreferenceList;

    /// Former name of [`KeyStore`](crate::dht::KeyStore).
    #[deprecated(note = "renamed to `KeyStore`")]
    pub type Shelf = crate::dht::KeyStore;

    /// Former name of [`RangeDigest`](crate::dht::RangeDigest).
    #[deprecated(note = "renamed to `RangeDigest`")]
    pub type Sum = crate::dht::RangeDigest;

    /// Former name of [`VersionVector`](crate::dht::VersionVector).
    #[deprecated(note = "renamed to `VersionVector`")]
    pub type Seen = crate::dht::VersionVector;

    /// Former name of [`ReplicaState`](crate::dht::ReplicaState).
    #[deprecated(note = "renamed to `ReplicaState`")]
    pub type Copy = crate::dht::ReplicaState;

    /// Former name of [`ReplicaBatch`](crate::dht::ReplicaBatch).
    #[deprecated(note = "renamed to `ReplicaBatch`")]
    pub type Copies = crate::dht::ReplicaBatch;

    /// Former name of [`InjectedBug`](crate::dht::InjectedBug).
    #[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
    pub use crate::dht::InjectedBug as Flaw;

    /// Former name of [`REPLICATION_FACTOR_MAX`](crate::dht::REPLICATION_FACTOR_MAX).
    #[deprecated(note = "renamed to `REPLICATION_FACTOR_MAX`")]
    pub const COPIES_MAX: usize = crate::dht::REPLICATION_FACTOR_MAX;
}

pub(crate) mod swarm {
    /// Former name of [`Bitfield`](crate::content::swarm::Bitfield).
    #[deprecated(note = "renamed to `Bitfield`")]
    pub type Bits = crate::content::swarm::Bitfield;

    /// Former name of [`InjectedBug`](crate::content::swarm::InjectedBug).
    #[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
    pub use crate::content::swarm::InjectedBug as Flaw;
}

pub(crate) mod root {
    /// Former name of [`StorageNode`](crate::StorageNode).
    #[deprecated(note = "renamed to `StorageNode`")]
    pub type Depot = crate::StorageNode;

    /// Former name of [`storage_node`](crate::storage_node).
    #[deprecated(note = "renamed to `storage_node`")]
    pub mod depot {
        pub use crate::storage_node::*;

        /// Former name of [`StorageNode`](crate::storage_node::StorageNode).
        #[deprecated(note = "renamed to `StorageNode`")]
        pub type Depot = crate::storage_node::StorageNode;
    }
}

impl Ring {
    /// Former name of [`neighbors`](Self::neighbors).
    #[deprecated(note = "renamed to `neighbors`")]
    #[must_use]
    pub const fn surroundings(&self) -> &Neighbors {
        self.neighbors()
    }

    /// Former name of [`virtual_nodes`](Self::virtual_nodes).
    #[deprecated(note = "renamed to `virtual_nodes`")]
    pub fn places(&self) -> impl Iterator<Item = &Neighbors> {
        self.virtual_nodes()
    }
}

impl Config {
    /// Former name of [`virtual_nodes`](Self::virtual_nodes).
    #[deprecated(note = "renamed to `virtual_nodes`")]
    #[must_use]
    pub fn places(&self, peerid: u32) -> usize {
        self.virtual_nodes(peerid)
    }
}

impl Dht {
    /// Former name of [`key_store`](Self::key_store).
    #[deprecated(note = "renamed to `key_store`")]
    #[must_use]
    pub const fn shelf(&self) -> &KeyStore {
        self.key_store()
    }
}

impl KeyStore {
    /// Former name of [`digest`](Self::digest).
    #[deprecated(note = "renamed to `digest`")]
    #[must_use]
    pub fn sum(&self, range: Range) -> RangeDigest {
        self.digest(range)
    }
}
