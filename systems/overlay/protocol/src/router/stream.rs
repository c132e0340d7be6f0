//! One endpoint of a byte stream: flow control and the reassembly of out-of-order data.

use std::collections::BTreeMap;

use rumormill_core::PeerId;
use serde::Serialize;

/// The flow-control window: the maximum number of bytes in flight or unread in each direction.
pub const WINDOW: u64 = 1 << 20;

/// The receiver sends a window update after this many bytes have been read.
const WINDOW_UPDATE_THRESHOLD: u64 = WINDOW / 4;

#[derive(Clone, Debug, Serialize)]
pub(super) struct Stream {
    /// The remote node.
    pub(super) with: PeerId,
    /// Whether the destination node has accepted the stream.
    pub(super) is_open: bool,
    /// Number of bytes sent. It never exceeds `allowed`, the flow-control limit that the other endpoint has granted.
    sent: u64,
    allowed: u64,
    /// Whether the sending direction is closed.
    pub(super) is_finished: bool,
    /// Bytes received in order. `read` counts the bytes consumed, and `granted` is the limit granted to the sender.
    received: u64,
    read: u64,
    granted: u64,
    /// Out-of-order data, by offset.
    early: BTreeMap<u64, Vec<u8>>,
    /// The stream's final offset, known once the other endpoint has closed its sending direction.
    end: Option<u64>,
}

/// The other endpoint exceeded the window or contradicted its final offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overrun;

impl Stream {
    pub(super) fn new(with: PeerId) -> Self {
        Self {
            with,
            is_open: false,
            sent: 0,
            allowed: WINDOW,
            is_finished: false,
            received: 0,
            read: 0,
            granted: WINDOW,
            early: BTreeMap::new(),
            end: None,
        }
    }

    /// Reserves `length` bytes and returns their offset, or `None` if the stream is not writable or the window is full.
    pub(super) fn send(&mut self, length: usize) -> Option<u64> {
        let (offset, upto) = (self.sent, self.sent + length as u64);
        if !self.is_open || self.is_finished || upto > self.allowed {
            return None;
        }
        self.sent = upto;
        Some(offset)
    }

    /// Closes the sending direction. Returns the final offset on the first call.
    pub(super) fn finish(&mut self) -> Option<u64> {
        (!std::mem::replace(&mut self.is_finished, true)).then_some(self.sent)
    }

    /// Applies a window update, and returns whether it raised the limit.
    pub(super) fn allow(&mut self, upto: u64) -> bool {
        let is_more = upto > self.allowed;
        self.allowed = self.allowed.max(upto);
        is_more
    }

    /// Stores received data, and returns the chunks that are now in order. Duplicates are ignored.
    pub(super) fn receive(&mut self, offset: u64, bytes: Vec<u8>) -> Result<Vec<Vec<u8>>, Overrun> {
        let upto = offset.checked_add(bytes.len() as u64).ok_or(Overrun)?;
        if upto > self.granted || self.end.is_some_and(|end| upto > end) {
            return Err(Overrun);
        }
        if offset >= self.received && !bytes.is_empty() {
            self.early.insert(offset, bytes);
        }
        let mut ready = Vec::new();
        while let Some(bytes) = self.early.remove(&self.received) {
            self.received += bytes.len() as u64;
            ready.push(bytes);
        }
        Ok(ready)
    }

    pub(super) fn end_at(&mut self, end: u64) -> Result<(), Overrun> {
        if end > self.granted || end < self.received || self.end.is_some_and(|known| known != end) {
            return Err(Overrun);
        }
        self.end = Some(end);
        Ok(())
    }

    /// Whether all data up to the final offset has arrived.
    pub(super) fn is_at_end(&self) -> bool {
        self.end == Some(self.received)
    }

    /// Records that the application has read `bytes` bytes. Returns the new flow-control limit if an update is due.
    pub(super) fn read(&mut self, bytes: u64) -> Option<u64> {
        self.read = (self.read + bytes).min(self.received);
        let grant = self.read + WINDOW;
        (grant >= self.granted + WINDOW_UPDATE_THRESHOLD).then(|| {
            self.granted = grant;
            grant
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn open() -> Stream {
        Stream { is_open: true, ..Stream::new(PeerId(1)) }
    }

    proptest! {
        #[test]
        fn reordered_and_duplicated_chunks_are_reassembled_in_order(lengths in proptest::collection::vec(0_usize..50, 0..60), seed: u64) {
            let (mut sender, mut receiver) = (open(), open());
            let mut parts: Vec<(u64, Vec<u8>)> = Vec::new();
            for length in lengths {
                let offset = sender.send(length).unwrap();
                parts.push((offset, (0..length).map(|index| (offset as usize + index) as u8).collect()));
            }
            let whole: Vec<u8> = parts.iter().flat_map(|(_, bytes)| bytes.clone()).collect();
            // Duplicate some chunks.
            let again: Vec<_> = parts.iter().step_by(3).cloned().collect();
            parts.extend(again);
            rumormill_core::Rng::new(seed).shuffle(&mut parts);
            let mut got = Vec::new();
            receiver.end_at(sender.finish().unwrap()).unwrap();
            for (offset, bytes) in parts {
                prop_assert_eq!(receiver.is_at_end() && !whole.is_empty(), got.len() == whole.len() && !whole.is_empty());
                got.extend(receiver.receive(offset, bytes).unwrap().concat());
            }
            prop_assert!(got == whole && receiver.is_at_end() && receiver.early.is_empty());
        }
    }

    #[test]
    fn the_flow_control_window_limits_unread_data() {
        let (mut sender, mut receiver) = (open(), open());
        let half = WINDOW as usize / 2;
        assert_eq!((sender.send(half), sender.send(half), sender.send(1)), (Some(0), Some(half as u64), None));
        assert_eq!(receiver.receive(WINDOW, vec![0]), Err(Overrun));
        assert_eq!(receiver.receive(u64::MAX, vec![0]), Err(Overrun));
        receiver.receive(0, vec![0; half]).unwrap();
        assert_eq!(receiver.read(10), None);
        let upto = receiver.read(half as u64).unwrap();
        assert_eq!(upto, WINDOW + half as u64);
        assert!(sender.allow(upto) && !sender.allow(upto - 1));
        assert!(sender.send(half).is_some() && sender.send(1).is_none());
    }

    #[test]
    fn data_beyond_the_final_offset_is_rejected() {
        let mut receiver = open();
        receiver.end_at(5).unwrap();
        assert_eq!((receiver.end_at(6), receiver.receive(3, vec![0; 3])), (Err(Overrun), Err(Overrun)));
        assert!(receiver.receive(0, vec![0; 5]).is_ok() && receiver.is_at_end());
        assert_eq!(receiver.end_at(4), Err(Overrun));
    }
}
