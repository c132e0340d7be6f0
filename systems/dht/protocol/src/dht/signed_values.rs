//! Signed values, which only their author can replace (the mutable items of BitTorrent's DHT, BEP 44).
//!
//! The key is derived from the author's public key and a name, so any node that knows the key can verify the value
//! without an author registry or a third party. The highest sequence number wins. Unlike an ordinary write, which one
//! replica versions and forwards, a signed value goes directly to every replica.

use rumormill_core::{Context, Signature};
use serde::{Deserialize, Serialize};

use super::{Dht, Value, Versions};
use crate::ring::Id;

/// The domain separation prefix for signatures and for key derivation.
const DOMAIN: &[u8] = b"rumormill signed value 1\0";

/// A value with its author's signature.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Signed {
    /// The author's public key.
    author: [u8; 32],
    /// The hash of the value's name.
    name: Id,
    /// The value, or `None` for a deletion.
    value: Option<Value>,
    signature: Signature,
}

/// Returns the key of an author's signed value, from the author's public key and the hash of the value's name.
#[must_use]
pub fn signed_key(author: &[u8; 32], name: Id) -> Id {
    Id::of(&[DOMAIN, author, &name.to_bytes()].concat()).into_signed_key()
}

impl Signed {
    /// Signs a value with this peer's key and the sequence number `number`.
    pub(super) fn new(cx: &Context<'_, Dht>, name: Id, number: u64, value: Option<Value>) -> Self {
        let signature = cx.sign(&signed_bytes(name, number, value.as_ref()));
        Self { author: cx.public_key(), name, value, signature }
    }

    pub(super) fn into_value(self) -> Option<Value> {
        self.value
    }

    /// Verifies that the author of `key` signed this value with the sequence number `number`.
    fn is_correct(&self, cx: &Context<'_, Dht>, key: Id, number: u64) -> bool {
        let signed = || signed_bytes(self.name, number, self.value.as_ref());
        signed_key(&self.author, self.name) == key && cx.verify_key(&self.author, &signed(), &self.signature)
    }
}

fn signed_bytes(name: Id, number: u64, value: Option<&Value>) -> Vec<u8> {
    let value = postcard::to_vec(&value).unwrap_or_default();
    [DOMAIN, &name.to_bytes(), &number.to_be_bytes(), &value].concat()
}

/// Returns whether these versions are valid for `key`: a block must hash to the key, and a signed key may hold only its
/// author's signed value. Verification is skipped for a signed value that equals the one in `known`.
pub(super) fn is_valid_under(cx: &Context<'_, Dht>, key: Id, versions: &Versions, known: Option<&Versions>) -> bool {
    if versions.block().is_some_and(|block| Id::of(block) != key) {
        return false;
    }
    match versions.signed() {
        None => !key.is_an_authors() || versions.is_empty(),
        Some((number, signed)) => {
            let is_known = || known.and_then(Versions::signed).is_some_and(|known| known == (number, signed.clone()));
            versions.seen().is_empty() && key.is_an_authors() && (is_known() || signed.is_correct(cx, key, number))
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::testing::TestPeer;
    use rumormill_core::{Instant, Launch, Parameters, PeerId, Seat};

    use super::*;

    fn peer(id: u64) -> TestPeer<Dht> {
        let parameters = Parameters([("peers".into(), rumormill_core::Value::Count(3))].into());
        let config = <Dht as Launch>::config(&parameters).unwrap();
        TestPeer::new(Dht::peer(&config, Seat { peerid: id as u32, peers: 3 }), config, PeerId(id), &[])
    }

    /// Returns the key and versions of a value that `author` signed.
    fn signed(author: u64, name: &str, number: u64, value: &str) -> (Id, Versions) {
        let mut made = None;
        peer(author).activate(|_, cx| {
            let name = Id::of(name.as_bytes());
            let signed = Signed::new(cx, name, number, Some(value.into()));
            made = Some((signed_key(&cx.public_key(), name), Versions::of_signed(number, &signed, None)));
        });
        made.unwrap()
    }

    fn is_valid_under(key: Id, versions: &Versions) -> bool {
        let mut may = false;
        peer(3).activate(|_, cx| may = super::is_valid_under(cx, key, versions, None));
        may
    }

    #[test]
    fn signed_key_validation_requires_the_authors_signature() {
        let (key, versions) = signed(1, "page", 5, "mine");
        assert!(versions.is_sound() && is_valid_under(key, &versions));
        let other = signed(2, "page", 6, "theirs");
        assert!(!is_valid_under(key, &other.1) && is_valid_under(other.0, &other.1));
        assert!(!is_valid_under(signed(1, "other page", 5, "").0, &versions), "each name has its own key");
        assert!(!is_valid_under(Id::of(b"page"), &versions), "an ordinary key holds no signed value");
        // The signature covers the sequence number, so an old value cannot be replayed as the latest.
        let (_, value) = versions.signed().unwrap();
        assert!(!is_valid_under(key, &Versions::of_signed(9, &value, None)));
        let block = Versions::of_block("mine".into(), None);
        assert!(!is_valid_under(key, &block) && is_valid_under(Id::of(b"mine"), &block));
    }

    #[test]
    fn the_highest_sequence_number_wins_in_any_merge_order() {
        let all: Vec<Versions> = (1..=3).map(|number| signed(1, "page", number, &number.to_string()).1).collect();
        for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
            let mut copy = Versions::default();
            order.iter().for_each(|&place| _ = copy.merge(&all[place], Instant::ZERO));
            assert_eq!((copy.values(Instant::ZERO), copy.is_sound()), (vec!["3".into()], true));
            assert!(copy.agrees(&all[2]) && !copy.merge(&all[0], Instant::ZERO));
        }
    }
}
