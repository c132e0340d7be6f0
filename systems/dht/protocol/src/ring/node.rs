//! Node identity: a peer at one position on the ring.

use rumormill_core::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Id;

/// A virtual node: one of a peer's positions on the ring.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Node {
    /// The ring position, derived from the other fields. A peer cannot choose it, as peer ids are public key hashes.
    id: Id,
    peer: PeerId,
    virtual_node: u16,
}

impl Node {
    /// Returns virtual node `virtual_node` (0-based) of `peer`.
    #[must_use]
    pub fn new(peer: PeerId, virtual_node: u16) -> Self {
        let mut name = [0; 10];
        name[..8].copy_from_slice(&peer.to_bytes());
        name[8..].copy_from_slice(&virtual_node.to_be_bytes());
        Self { id: Id::of(&name), peer, virtual_node }
    }

    /// Returns the node's position on the ring.
    #[must_use]
    pub const fn id(self) -> Id {
        self.id
    }

    /// Returns the peer that hosts this virtual node.
    #[must_use]
    pub const fn peer(self) -> PeerId {
        self.peer
    }

    /// The index of this virtual node among those of its peer, from 0.
    #[must_use]
    pub const fn virtual_node(self) -> u16 {
        self.virtual_node
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.peer)?;
        if self.virtual_node > 0 {
            write!(f, "/{}", self.virtual_node)?;
        }
        write!(f, "@{:?}", self.id)
    }
}

/// Serializes a node without its ring identifier, which the receiver derives from the other fields.
impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.peer, self.virtual_node).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (peer, virtual_node) = Deserialize::deserialize(deserializer)?;
        Ok(Self::new(peer, virtual_node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_serialized_without_its_identifier() {
        let node = Node::new(PeerId(u64::MAX), 7);
        let bytes = postcard::to_vec(&node).unwrap();
        assert!(bytes.len() <= 13);
        assert_eq!(postcard::from_bytes::<Node>(&bytes).unwrap(), node);
        assert_ne!(node.id(), Node::new(PeerId(u64::MAX), 8).id());
    }
}
