//! Messages of a library that has its own codec, or none.

use std::fmt::{self, Debug};

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Wire, WireError};

/// A library's own encoding of one of its types, such as protobuf. Implement it for a marker type, and use [`Encoded`].
pub trait Codec {
    /// The library's type.
    type Value: Clone + Debug;

    /// See [`Wire::MAX_BYTES`].
    const MAX_BYTES: usize = 1 << 20;

    /// Encodes a value. Equal values must give equal bytes.
    fn encode(value: &Self::Value) -> Vec<u8>;

    /// Decodes a value.
    ///
    /// # Errors
    /// A description of what is wrong with the bytes.
    fn decode(bytes: &[u8]) -> Result<Self::Value, String>;

    /// See [`Wire::kind`].
    fn kind(value: &Self::Value) -> &'static str {
        let _ = value;
        "message"
    }
}

/// A value that is serialized with the codec `C`. It can be a message, a part of one, or a stored record.
pub struct Encoded<C: Codec>(pub C::Value);

impl<C: Codec> Clone for Encoded<C> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<C: Codec> Debug for Encoded<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<C: Codec<Value: Default>> Default for Encoded<C> {
    fn default() -> Self {
        Self(C::Value::default())
    }
}

impl<C: Codec> Serialize for Encoded<C> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&C::encode(&self.0))
    }
}

impl<'de, C: Codec> Deserialize<'de> for Encoded<C> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        C::decode(&Vec::deserialize(deserializer)?).map(Self).map_err(D::Error::custom)
    }
}

impl<C: Codec> Wire for Encoded<C> {
    const MAX_BYTES: usize = C::MAX_BYTES;

    fn kind(&self) -> &'static str {
        C::kind(&self.0)
    }
}

/// A message that has no codec, and therefore travels only inside one simulator process.
///
/// Its `Debug` text takes the place of the encoding in digests and in counts of bytes, so that text must be the same in
/// every run. Real peers reject the message with [`WireError::NoCodec`].
#[derive(Clone)]
pub struct Opaque<M> {
    /// See [`Wire::kind`].
    pub kind: &'static str,
    /// The library's message.
    pub message: M,
}

impl<M: Debug> Debug for Opaque<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}

impl<M: Debug> Serialize for Opaque<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format!("{self:?}"))
    }
}

impl<'de, M> Deserialize<'de> for Opaque<M> {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(D::Error::custom(WireError::NoCodec))
    }
}

impl<M: Clone + Debug> Wire for Opaque<M> {
    const MAX_BYTES: usize = 1 << 24;

    fn kind(&self) -> &'static str {
        self.kind
    }

    /// Appends nothing, because no receiver could decode it.
    fn encode(&self, _: &mut Vec<u8>) {}

    fn decode(_: &[u8]) -> Result<Self, WireError> {
        Err(WireError::NoCodec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A type without serde.
    #[derive(Clone, Debug, PartialEq)]
    struct Vote(u8);

    struct Decimal;

    impl Codec for Decimal {
        type Value = Vote;

        fn encode(vote: &Vote) -> Vec<u8> {
            vote.0.to_string().into()
        }

        fn decode(bytes: &[u8]) -> Result<Vote, String> {
            String::from_utf8_lossy(bytes).parse().map(Vote).map_err(|error| error.to_string())
        }

        fn kind(_: &Vote) -> &'static str {
            "vote"
        }
    }

    #[test]
    fn an_encoded_message_uses_the_codec_of_its_library() {
        let (message, mut bytes) = (Encoded::<Decimal>(Vote(42)), Vec::new());
        message.encode(&mut bytes);
        assert_eq!((&bytes[..], message.kind(), message.measure().bytes), (&b"\x0242"[..], "vote", 3));
        assert_eq!(Encoded::<Decimal>::decode(&bytes).unwrap().0, Vote(42));
        assert!(matches!(Encoded::<Decimal>::decode(b"\x02no"), Err(WireError::Malformed(_))));
    }

    #[test]
    fn an_opaque_message_is_measured_by_its_contents_and_cannot_be_decoded() {
        let vote = |number| Opaque { kind: "vote", message: Vote(number) };
        assert_eq!(vote(1).measure(), vote(1).measure());
        assert_ne!(vote(1).measure().hash, vote(2).measure().hash);
        assert!(matches!(Opaque::<Vote>::decode(&[]), Err(WireError::NoCodec)));
    }
}
