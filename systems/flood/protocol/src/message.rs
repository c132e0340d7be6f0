//! The messages that the peers of the flooding protocol exchange.

use std::fmt;
use std::sync::Arc;

use rumormill_core::{PeerId, Signature, Wire};
use serde::{Deserialize, Serialize};

use super::Summary;

/// The id of a broadcast message: its author and sequence number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ItemId {
    /// The peer that created it.
    pub author: PeerId,
    /// The author's sequence number, from 1.
    pub number: u32,
}

/// A broadcast message, signed by its author.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// The message's id.
    pub id: ItemId,
    /// The message's content.
    pub body: Vec<u8>,
    /// The author's signature over [`Item::signed_bytes`].
    pub signature: Signature,
}

/// A message between members. It takes at most 16 bytes in memory, so that the simulator stores it inline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Pushes a new unsigned message. The id's fields are inlined, because an [`ItemId`] would take 8 more bytes.
    Push {
        /// The peer that created it.
        author: PeerId,
        /// The author's sequence number, from 1.
        number: u32,
    },
    /// A new message with content.
    PushSigned(Arc<Item>),
    /// Anti-entropy digest: the receiver responds with the messages that the sender lacks.
    Compare(Arc<Summary>),
    /// A batch of unsigned messages, which consist only of their ids.
    Bare(Arc<Vec<ItemId>>),
    /// A batch of signed messages, with their content.
    Signed(Arc<Vec<Arc<Item>>>),
}

impl Wire for Message {
    const MAX_BYTES: usize = 256 * 1024;

    fn kind(&self) -> &'static str {
        match self {
            Self::Push { .. } | Self::PushSigned(_) => "push",
            Self::Compare(_) => "compare",
            Self::Bare(_) | Self::Signed(_) => "missing",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Push { author, .. } => visit(*author),
            Self::PushSigned(item) => visit(item.id.author),
            Self::Bare(ids) => ids.iter().for_each(|id| visit(id.author)),
            Self::Signed(items) => items.iter().for_each(|item| visit(item.id.author)),
            Self::Compare(_) => {}
        }
    }
}

/// Prints the author and number, as in `#3/12`.
impl fmt::Debug for ItemId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}/{}", self.author, self.number)
    }
}

/// Prints the id and the content as text, and omits the signature to keep traces readable.
impl fmt::Debug for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {:?}", self.id, String::from_utf8_lossy(&self.body))
    }
}

impl ItemId {
    /// The prefix of every message's disk key.
    pub(super) const KEY_PREFIX: &'static [u8] = b"item/";

    /// Returns the disk key. Keys sort in the order of their ids.
    pub(super) fn to_key(self) -> Vec<u8> {
        [Self::KEY_PREFIX, &self.author.to_bytes(), &self.number.to_be_bytes()].concat()
    }

    pub(super) fn from_key(key: &[u8]) -> Option<Self> {
        let (author, number) = key.strip_prefix(Self::KEY_PREFIX)?.split_first_chunk::<8>()?;
        Some(Self { author: PeerId::from_bytes(*author), number: u32::from_be_bytes(number.try_into().ok()?) })
    }
}

impl Item {
    /// Returns the bytes that the author signs: a domain separation prefix, the id and the content.
    #[must_use]
    pub fn signed_bytes(id: ItemId, body: &[u8]) -> Vec<u8> {
        [b"rumormill flood 1:".as_slice(), &id.author.to_bytes(), &id.number.to_be_bytes(), body].concat()
    }

    /// Encodes the signature and content for the disk.
    pub(super) fn to_value(&self) -> Vec<u8> {
        [self.signature.0.as_slice(), &self.body].concat()
    }

    /// Decodes a stored message. Returns `None` if it was stored without content.
    pub(super) fn from_value(id: ItemId, value: &[u8]) -> Option<Self> {
        let (signature, body) = value.split_first_chunk::<64>()?;
        Some(Self { id, body: body.to_vec(), signature: Signature(*signature) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_message_takes_at_most_16_bytes_in_memory() {
        assert!(size_of::<Message>() <= 16, "{} bytes", size_of::<Message>());
    }

    fn any_item() -> impl Strategy<Value = Arc<Item>> {
        (any::<u64>(), any::<u32>(), any::<Vec<u8>>(), any::<[u8; 32]>()).prop_map(|(author, number, body, half)| {
            let mut signature = [0; 64];
            signature[..32].copy_from_slice(&half);
            signature[32..].copy_from_slice(&half);
            Arc::new(Item { id: ItemId { author: PeerId(author), number }, body, signature: Signature(signature) })
        })
    }

    proptest! {
        #[test]
        fn messages_round_trip_through_the_wire_format(items in proptest::collection::vec(any_item(), 0..5)) {
            let ids = Arc::new(items.iter().map(|item| item.id).collect());
            for message in [Message::Signed(Arc::new(items)), Message::Bare(ids)] {
                let mut bytes = Vec::new();
                message.encode(&mut bytes);
                prop_assert_eq!(message.measure().bytes as usize, bytes.len());
                prop_assert_eq!(Message::decode(&bytes).unwrap(), message);
            }
        }

        #[test]
        fn decoding_arbitrary_bytes_does_not_panic(bytes: Vec<u8>) {
            let _ = Message::decode(&bytes);
        }

        #[test]
        fn items_round_trip_through_the_disk_format(item in any_item()) {
            prop_assert_eq!(ItemId::from_key(&item.id.to_key()), Some(item.id));
            prop_assert_eq!(Item::from_value(item.id, &item.to_value()), Some((*item).clone()));
        }
    }
}
