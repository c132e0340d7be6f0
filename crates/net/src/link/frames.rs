//! Splits a byte stream into frames, independently of its chunk boundaries.

use bytes::{Buf as _, Bytes, BytesMut};

use crate::frame::FrameError;

/// The size of a frame's length prefix, in bytes.
const PREFIX: usize = 4;

/// A stream's reassembly buffer. It holds at most one partial frame plus the most recently pushed chunks.
pub(super) struct Frames {
    rest: BytesMut,
    /// Maximum frame size, in bytes.
    limit: usize,
}

impl Frames {
    pub fn new(limit: usize) -> Self {
        Self { rest: BytesMut::new(), limit }
    }

    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Appends received chunks. Memory grows with the bytes received, never with an announced length.
    pub fn push(&mut self, chunks: &mut [Bytes]) {
        let more = chunks.iter().map(Bytes::len).sum();
        if self.rest.is_empty() {
            // Allocates only as much as needed, because there are many idle streams.
            self.rest = BytesMut::with_capacity(more);
        } else {
            self.rest.reserve(more);
        }
        chunks.iter_mut().for_each(|chunk| self.rest.extend_from_slice(&std::mem::take(chunk)));
    }

    /// Returns the next complete frame, without its length prefix.
    pub fn next(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some(prefix) = self.rest.first_chunk::<PREFIX>() else { return Ok(None) };
        let bytes = u32::from_be_bytes(*prefix) as usize;
        if bytes > self.limit {
            return Err(FrameError::TooLong { bytes, limit: self.limit });
        }
        if self.rest.len() < PREFIX + bytes {
            return Ok(None);
        }
        self.rest.advance(PREFIX);
        Ok(Some(self.rest.split_to(bytes).freeze()))
    }
}

/// Fuzz target: splits `bytes` into frames, fed in two chunks.
///
/// # Panics
/// When the frames and the remainder do not add up to the input's length.
pub(crate) fn fuzz_stream(bytes: &[u8]) {
    let mut frames = Frames::new(1_024);
    let cut = bytes.first().map_or(0, |&first| usize::from(first).min(bytes.len()));
    let mut taken = 0;
    for piece in [&bytes[..cut], &bytes[cut..]] {
        frames.push(&mut [Bytes::copy_from_slice(piece)]);
        loop {
            match frames.next() {
                Ok(Some(frame)) => taken += PREFIX + frame.len(),
                Ok(None) => break,
                Err(_) => return,
            }
        }
    }
    assert_eq!(taken + frames.rest.len(), bytes.len(), "a stream lost or gained bytes");
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn frames_are_reassembled_for_any_chunk_boundaries(
            frames in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..200), 0..20),
            cuts in proptest::collection::vec(1_usize..150, 1..9),
        ) {
            let mut stream = Bytes::from_iter(
                frames.iter().flat_map(|frame| (frame.len() as u32).to_be_bytes().into_iter().chain(frame.clone())),
            );
            let (mut reader, mut taken) = (Frames::new(200), Vec::new());
            for cut in cuts.iter().cycle() {
                if stream.is_empty() {
                    break;
                }
                let first = stream.split_to((*cut).min(stream.len()));
                let second = stream.split_to((*cut / 2).min(stream.len()));
                reader.push(&mut [first, second]);
                while let Some(frame) = reader.next().unwrap() {
                    taken.push(frame.to_vec());
                }
            }
            prop_assert_eq!(taken, frames);
            prop_assert!(reader.is_empty());
        }
    }

    #[test]
    fn an_oversized_frame_is_rejected_at_its_length_prefix() {
        let mut frames = Frames::new(10);
        frames.push(&mut [Bytes::from_static(&[0, 0, 0, 11])]);
        assert_eq!(frames.next(), Err(FrameError::TooLong { bytes: 11, limit: 10 }));
    }
}
