//! Log records with a cached encoding, which replicas reuse for disk writes and gossip.

use std::ops::Deref;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Application, Record};

/// Most encoded records fit into this many bytes.
const USUAL_BYTES: usize = 160;

/// A record with its encoding.
#[derive(Clone, Debug)]
pub struct Packed<A: Application> {
    record: Record<A>,
    bytes: Box<[u8]>,
}

impl<A: Application> Packed<A> {
    /// Encodes a record.
    #[must_use]
    #[inline]
    pub fn new(record: Record<A>) -> Self {
        Self { bytes: pack(&record), record }
    }

    /// Appends the wire and disk encoding. The result equals that of [`Serialize`], but this is faster.
    pub(super) fn append_to(&self, bytes: &mut Vec<u8>) {
        let mut longest = [0; 10];
        let length = postcard::to_slice(&self.bytes.len(), &mut longest).unwrap_or_default();
        bytes.extend_from_slice(length);
        bytes.extend_from_slice(&self.bytes);
    }

    /// Returns the encoded length in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        self.bytes.len()
    }
}

fn pack<A: Application>(record: &Record<A>) -> Box<[u8]> {
    let usual = postcard::to_slice(record, &mut [0; USUAL_BYTES]).map(|bytes| Box::from(&*bytes));
    match usual.or_else(|_| postcard::to_vec(record).map(Vec::into_boxed_slice)) {
        Ok(bytes) => bytes,
        // Postcard fails only on types of unknown length: a programming error that any test would reveal.
        Err(error) => unreachable!("a record of unknown length: {error}"),
    }
}

impl<A: Application> Deref for Packed<A> {
    type Target = Record<A>;

    fn deref(&self) -> &Record<A> {
        &self.record
    }
}

impl<A: Application> PartialEq for Packed<A> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

/// Serializes the decoded record in human-readable formats, and the cached encoding otherwise.
impl<A: Application> Serialize for Packed<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            self.record.serialize(serializer)
        } else {
            serializer.serialize_bytes(&self.bytes)
        }
    }
}

impl<'de, A: Application> Deserialize<'de> for Packed<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(PackedVisitor(std::marker::PhantomData))
    }
}

struct PackedVisitor<A>(std::marker::PhantomData<A>);

impl<A: Application> Visitor<'_> for PackedVisitor<A> {
    type Value = Packed<A>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an encoded record")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Packed<A>, E> {
        match postcard::take_from_bytes(bytes) {
            Ok((record, [])) => Ok(Packed { record, bytes: bytes.into() }),
            _ => Err(E::custom("malformed record")),
        }
    }
}
