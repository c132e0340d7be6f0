//! The frame format of a link between two peers.
//!
//! ```text
//! length  u32, big-endian: bytes that follow; only on streams, a datagram is one frame
//! version u8 = 1
//! kind    u8: 0 hello, 1 message, 2 pass
//! hello   protocol id u32, boot u64
//! message flags u8 (1: a cause follows), records u8, [cause u64],
//!         records times (length u16, signed peer record), body up to the protocol's limit
//! ```
//!
//! A stream starts with a hello, so messages need not repeat the protocol id. In a closed network a capability chain
//! (the `Pass` frame) follows. All numbers are big-endian. Decoding copies only peer records, and makes no allocation
//! whose size the sender controls.

use rumormill_core::trace::EventId;

use crate::capability::{MAX_CHAIN_BYTES, fuzz_chain};
use crate::record::MAX_RECORD_BYTES;
use crate::{PeerRecord, RecordError};

/// The version of the framing.
pub const VERSION: u8 = 1;

/// Maximum number of peer records that are piggybacked on one message.
pub const MAX_RECORDS: usize = 16;

/// Maximum framing overhead of a message, in bytes.
pub const OVERHEAD_BYTES: usize = 4 + 8 + MAX_RECORDS * (2 + MAX_RECORD_BYTES);

const HELLO: u8 = 0;
const MESSAGE: u8 = 1;
const PASS: u8 = 2;
const HAS_CAUSE: u8 = 1;

/// A decoded frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// The first frame of each stream.
    Hello(Hello),
    /// A protocol message.
    Message {
        /// The message's `Sent` event, if the sender records a trace.
        cause: Option<EventId>,
        /// The verified records of peers that the message mentions.
        records: Vec<PeerRecord>,
        /// The encoded message.
        body: &'a [u8],
    },
    /// An encoded [`CapabilityChain`](crate::CapabilityChain) that admits the sender to a closed network.
    CapabilityChain(&'a [u8]),
}

/// The contents of a stream's first frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The sender's protocol: see [`protocol_id`].
    pub protocol: u32,
    /// The sender's boot number, which increases with each boot. It is also the sequence number of its peer record.
    pub boot: u64,
}

/// Why a frame could not be decoded. The sender of such a frame is disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FrameError {
    /// The frame is longer than the protocol allows.
    #[error("frame of {bytes} bytes exceeds the limit of {limit}")]
    TooLong {
        /// The announced or received length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The frame is truncated.
    #[error("truncated frame")]
    Truncated,
    /// The frame uses an unsupported framing version.
    #[error("frame of version {0}; this is version {VERSION}")]
    Version(u8),
    /// The frame has an unknown kind or flag.
    #[error("frame of unknown kind or with unknown flags")]
    Unknown,
    /// The frame has more than [`MAX_RECORDS`] records.
    #[error("frame with {0} peer records exceeds the limit of {MAX_RECORDS}")]
    Records(u8),
    /// The frame has an invalid record.
    #[error("frame with a {0}")]
    Record(#[from] RecordError),
    /// A hello frame has trailing bytes.
    #[error("trailing bytes after a frame")]
    Trailing,
}

/// Returns a protocol's id on the wire: the first 4 bytes of the BLAKE3 hash of its name.
#[must_use]
pub fn protocol_id(name: &str) -> u32 {
    let hash = blake3::hash(name.as_bytes());
    let [a, b, c, d, ..] = *hash.as_bytes();
    u32::from_be_bytes([a, b, c, d])
}

/// The number of protocol versions that a handshake can distinguish. Version `n` adds `n - 1` to the [`protocol_id`].
pub(crate) const PROTOCOL_VERSIONS: u32 = 256;

/// Returns the maximum size of a frame whose body has at most `body` bytes.
#[must_use]
pub const fn limit(body: usize) -> usize {
    body + OVERHEAD_BYTES
}

impl Hello {
    /// Encodes the frame, with its length prefix.
    #[must_use]
    pub fn encode(self) -> Vec<u8> {
        let mut frame = Vec::with_capacity(18);
        frame.extend([0, 0, 0, 14, VERSION, HELLO]);
        frame.extend(self.protocol.to_be_bytes());
        frame.extend(self.boot.to_be_bytes());
        frame
    }
}

/// Returns the frame for an encoded capability chain, with its length prefix.
#[must_use]
pub fn encode_chain(chain: &[u8]) -> Vec<u8> {
    let length = chain.len() as u32 + 2;
    [&length.to_be_bytes()[..], &[VERSION, PASS], chain].concat()
}

/// Encodes a message's frame, with its length prefix. Records beyond [`MAX_RECORDS`] are left out.
#[must_use]
pub fn encode_message<'r>(
    cause: Option<EventId>,
    records: impl IntoIterator<Item = &'r PeerRecord>,
    body: &[u8],
) -> Vec<u8> {
    let mut frame = Vec::with_capacity(16 + body.len());
    frame.extend([0, 0, 0, 0, VERSION, MESSAGE, u8::from(cause.is_some()), 0]);
    if let Some(EventId(cause)) = cause {
        frame.extend(cause.to_be_bytes());
    }
    for record in records.into_iter().take(MAX_RECORDS) {
        let length_at = frame.len();
        frame.extend([0, 0]);
        record.encode(&mut frame);
        let length = (frame.len() - length_at - 2) as u16;
        frame[length_at..length_at + 2].copy_from_slice(&length.to_be_bytes());
        frame[7] += 1;
    }
    frame.extend_from_slice(body);
    let length = (frame.len() - 4) as u32;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

impl<'a> Frame<'a> {
    /// Decodes a frame without its length prefix. The body may have up to `body_limit` bytes.
    ///
    /// # Errors
    /// When the frame is malformed or too long, or has an invalid record.
    pub fn decode(bytes: &'a [u8], body_limit: usize) -> Result<Self, FrameError> {
        if bytes.len() > limit(body_limit) {
            return Err(FrameError::TooLong { bytes: bytes.len(), limit: limit(body_limit) });
        }
        let mut rest = bytes;
        let [version, kind] = take(&mut rest)?;
        if version != VERSION {
            return Err(FrameError::Version(version));
        }
        match kind {
            HELLO => {
                let protocol = u32::from_be_bytes(take(&mut rest)?);
                let boot = u64::from_be_bytes(take(&mut rest)?);
                if rest.is_empty() { Ok(Self::Hello(Hello { protocol, boot })) } else { Err(FrameError::Trailing) }
            }
            MESSAGE => Self::decode_message(rest, body_limit),
            PASS if rest.len() <= MAX_CHAIN_BYTES => Ok(Self::CapabilityChain(rest)),
            _ => Err(FrameError::Unknown),
        }
    }

    fn decode_message(mut rest: &'a [u8], body_limit: usize) -> Result<Self, FrameError> {
        let [flags, count] = take(&mut rest)?;
        if flags & !HAS_CAUSE != 0 {
            return Err(FrameError::Unknown);
        }
        if usize::from(count) > MAX_RECORDS {
            return Err(FrameError::Records(count));
        }
        let cause = match flags & HAS_CAUSE {
            0 => None,
            _ => Some(EventId(u64::from_be_bytes(take(&mut rest)?))),
        };
        let mut records = Vec::with_capacity(count.into());
        for _ in 0..count {
            let length = usize::from(u16::from_be_bytes(take(&mut rest)?));
            let (record, after) = rest.split_at_checked(length).ok_or(FrameError::Truncated)?;
            records.push(PeerRecord::decode(record)?);
            rest = after;
        }
        if rest.len() > body_limit {
            return Err(FrameError::TooLong { bytes: rest.len(), limit: body_limit });
        }
        Ok(Self::Message { cause, records, body: rest })
    }
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Result<[u8; N], FrameError> {
    let (head, rest) = bytes.split_first_chunk::<N>().ok_or(FrameError::Truncated)?;
    *bytes = rest;
    Ok(*head)
}

/// Fuzz target: decodes `bytes` as a frame and as a stream, and checks that a frame encodes to the same bytes.
///
/// # Panics
/// When that check fails.
pub fn fuzz_frame(bytes: &[u8]) {
    crate::link::fuzz_stream(bytes);
    let reencoded = match Frame::decode(bytes, 64 * 1024) {
        Err(_) => return,
        Ok(Frame::Hello(hello)) => hello.encode(),
        Ok(Frame::CapabilityChain(chain)) => {
            fuzz_chain(chain);
            encode_chain(chain)
        }
        Ok(Frame::Message { cause, records, body }) => encode_message(cause, &records, body),
    };
    // A record may have a non-canonical encoding (padded varints), so only frames without records are compared.
    if bytes.get(3) == Some(&0) || bytes.get(1) == Some(&HELLO) {
        assert_eq!(&reencoded[4..], bytes, "a decoded frame must round-trip");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Identity;
    use proptest::prelude::*;

    const LIMIT: usize = 300;

    fn record(seed: u8) -> PeerRecord {
        PeerRecord::new(&Identity::from_seed(&[seed; 32]), seed.into(), &["127.0.0.1:9".parse().unwrap()])
    }

    proptest! {
        #[test]
        fn a_message_frame_round_trips(cause: Option<u64>, count in 0_u8..4, body in proptest::collection::vec(any::<u8>(), 0..LIMIT)) {
            let cause = cause.map(EventId);
            let records: Vec<PeerRecord> = (0..count).map(record).collect();
            let bytes = encode_message(cause, &records, &body);
            prop_assert_eq!(u32::from_be_bytes(bytes[..4].try_into().unwrap()) as usize, bytes.len() - 4);
            let frame = Frame::decode(&bytes[4..], LIMIT);
            prop_assert_eq!(frame, Ok(Frame::Message { cause, records, body: &body }));
        }

        #[test]
        fn a_hello_frame_round_trips(protocol: u32, boot: u64) {
            let hello = Hello { protocol, boot };
            let bytes = hello.encode();
            prop_assert_eq!(Frame::decode(&bytes[4..], LIMIT), Ok(Frame::Hello(hello)));
        }

        #[test]
        fn a_capability_chain_frame_round_trips(chain in proptest::collection::vec(any::<u8>(), 0..MAX_CHAIN_BYTES)) {
            let bytes = encode_chain(&chain);
            prop_assert_eq!(Frame::decode(&bytes[4..], 0), Ok(Frame::CapabilityChain(&chain)));
        }

        #[test]
        fn decoding_arbitrary_bytes_does_not_panic(mut bytes: Vec<u8>, head in 0_usize..3) {
            let _ = Frame::decode(&bytes, LIMIT);
            // Most random bytes fail the version check, so prepend a valid header.
            bytes.splice(0..0, [VERSION, MESSAGE, 1, 1].into_iter().take(head + 2));
            let _ = Frame::decode(&bytes, LIMIT);
            fuzz_frame(&bytes);
        }

        #[test]
        fn every_truncated_frame_is_rejected(cut: prop::sample::Index) {
            let bytes = encode_message(Some(EventId(1)), &[record(1)], &[]);
            let cut = cut.index(bytes.len() - 4);
            prop_assert!(Frame::decode(&bytes[4..4 + cut], LIMIT).is_err());
        }
    }

    #[test]
    fn a_frame_with_an_oversized_body_is_rejected() {
        let bytes = encode_message(None, [], &[0; LIMIT + 1]);
        assert_eq!(Frame::decode(&bytes[4..], LIMIT), Err(FrameError::TooLong { bytes: LIMIT + 1, limit: LIMIT }));
    }

    #[test]
    fn a_frame_with_a_forged_record_is_rejected() {
        let mut bytes = encode_message(None, &[record(1)], &[]);
        *bytes.last_mut().unwrap() ^= 1;
        assert_eq!(Frame::decode(&bytes[4..], LIMIT), Err(FrameError::Record(RecordError::Signature)));
    }
}
