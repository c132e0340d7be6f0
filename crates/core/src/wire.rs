//! The wire format of messages.

use std::convert::Infallible;

use postcard::{DeserializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::PeerId;
use crate::facts::Payload;

/// A message that can be encoded and decoded, has a kind, and lists the peers that it mentions.
///
/// The encoding is [postcard](https://postcard.jamesmunns.com): derive `Serialize` and `Deserialize` and write `impl
/// Wire for Message {}`.
pub trait Wire: Serialize + DeserializeOwned + Clone + std::fmt::Debug {
    /// The maximum size of an encoded message. Longer messages are rejected before they are decoded.
    const MAX_BYTES: usize = 64 * 1024;

    /// Returns the message kind shown in traces and legends, such as `push`. Only seven kinds get distinct colours.
    fn kind(&self) -> &'static str {
        "message"
    }

    /// Returns the name that earlier releases used for this message's kind. Faults can select it by either name.
    #[doc(hidden)]
    fn former_kind(&self) -> &'static str {
        self.kind()
    }

    /// Returns what the message carries, if it is a packet of a simulated host.
    #[doc(hidden)]
    fn packet_payload(&self) -> Option<Payload> {
        None
    }

    /// Returns the community (sub-protocol or overlay) of this message, or `""` for the protocol's default one.
    fn community(&self) -> &'static str {
        ""
    }

    /// Calls `visit` for every peer that the message mentions, so that the runtime can attach the signed peer records
    /// that the receiver may lack.
    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        let _ = visit;
    }

    /// Returns whether this message tolerates loss on a real network, so that it can be sent as a datagram.
    fn may_be_lost(&self) -> bool {
        false
    }

    /// Appends the encoded message to `buffer`.
    fn encode(&self, buffer: &mut Vec<u8>) {
        if let Err(error) = postcard::serialize_with_flavor(self, buffer) {
            // Postcard fails only on a sequence of unknown length (an iterator without a size hint). That is a bug in
            // the message's `Serialize` implementation, and any test that sends the message will catch it.
            unreachable!("message of unknown length: {error}")
        }
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// When the input is longer than [`Wire::MAX_BYTES`], is malformed, or has trailing bytes.
    fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        if bytes.len() > Self::MAX_BYTES {
            return Err(WireError::TooLong { bytes: bytes.len(), limit: Self::MAX_BYTES });
        }
        let (message, rest) = postcard::take_from_bytes(bytes)?;
        if rest.is_empty() { Ok(message) } else { Err(WireError::Trailing { bytes: rest.len() }) }
    }

    /// Returns the length and a hash of the encoding, computed in one pass without a buffer.
    #[inline]
    fn measure(&self) -> Measure {
        crate::measure::measure(self)
    }
}

/// Returns the name that serde gives to an enum's variant, for [`Wire::kind`].
#[must_use]
pub fn variant_name(message: &impl Serialize) -> &'static str {
    serde_variant::to_variant_name(message).unwrap_or("message")
}

/// The result of [`Wire::measure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Measure {
    /// The length of the encoded message in bytes.
    pub bytes: u32,
    /// A 64-bit non-cryptographic hash of the encoded message.
    pub hash: u64,
}

/// The reason why postcard could not encode a value.
pub type EncodeError = postcard::SerializerError<Infallible, Infallible>;

/// The reason why postcard could not decode a value.
pub type DecodeError = DeserializerError<UnexpectedEnd, Infallible>;

/// Returns what is wrong with bytes that do not decode. Postcard's own text is the name of a variant, such as "Pop".
#[must_use]
pub fn describe(error: &DecodeError) -> &'static str {
    match error {
        DeserializerError::Decode(postcard::DecodeError::Pop(_)) => "it ends too early",
        DeserializerError::Decode(_) | DeserializerError::Custom(_) => "it holds a value that its type cannot have",
        _ => "its type needs a format that describes itself, as untagged enums and flattened fields do",
    }
}

/// The reason why a message could not be decoded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WireError {
    /// The input is longer than the message type allows.
    #[error("message of {bytes} bytes exceeds the limit of {limit}")]
    TooLong {
        /// The number of bytes received.
        bytes: usize,
        /// [`Wire::MAX_BYTES`].
        limit: usize,
    },
    /// Bytes follow the end of the message.
    #[error("{bytes} bytes after the end of the message")]
    Trailing {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// The input is not an encoding of this message type.
    #[error("malformed message: {}", describe(.0))]
    Malformed(#[from] DecodeError),
    /// The message type is [`Opaque`](crate::wrapping::Opaque).
    #[error("an Opaque message cannot leave the simulator's process; give it a Codec and use Encoded")]
    NoCodec,
}
