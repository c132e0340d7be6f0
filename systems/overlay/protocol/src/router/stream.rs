//! One endpoint of a byte stream: flow control and the reassembly of out-of-order data.

use std::collections::BTreeMap;

use rumormill_core::PeerId;
use serde::Serialize;

/// Bytes that may be under way in each direction, or wait for whoever reads them.
pub const WINDOW: u64 = 1 << 20;

/// The receiver sends a window update after this many bytes have been read.
const WINDOW_UPDATE_THRESHOLD: u64 = WINDOW / 4;

/// One end of a stream.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Stream {
    /// Who has the other end.
    pub(super) with: PeerId,
    /// Have both sides agreed to it?
    pub(super) is_open: bool,
    /// Bytes that were sent, and how many may be in all.
    sent: u64,
    allowed: u64,
    /// Nothing more is sent.
    pub(super) is_finished: bool,
    /// Bytes that came without a gap; how many of those were read; and how many the other may send in all.
    received: u64,
    read: u64,
    granted: u64,
    /// What came before its turn, by where it belongs.
    early: BTreeMap<u64, Vec<u8>>,
    /// Where the other has finished.
    end: Option<u64>,
}

/// The other end sends what it may not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overrun;

impl Stream {
    /// With the other end at a node.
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

    /// Where so many bytes belong that are sent next; none when they may not be.
    pub(super) fn send(&mut self, length: usize) -> Option<u64> {
        let (offset, upto) = (self.sent, self.sent + length as u64);
        if !self.is_open || self.is_finished || upto > self.allowed {
            return None;
        }
        self.sent = upto;
        Some(offset)
    }

    /// Nothing more is sent: where it ends, unless that was said already.
    pub(super) fn finish(&mut self) -> Option<u64> {
        (!std::mem::replace(&mut self.is_finished, true)).then_some(self.sent)
    }

    /// The other end has room for so many bytes in all. True when that is more than before.
    pub(super) fn allow(&mut self, upto: u64) -> bool {
        let is_more = upto > self.allowed;
        self.allowed = self.allowed.max(upto);
        is_more
    }

    /// Bytes came: returns those whose turn it is now, in their order. What is there already comes to nothing.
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

    /// The other end sends nothing after this many bytes.
    pub(super) fn end_at(&mut self, end: u64) -> Result<(), Overrun> {
        if end > self.granted || end < self.received || self.end.is_some_and(|known| known != end) {
            return Err(Overrun);
        }
        self.end = Some(end);
        Ok(())
    }

    /// Has everything come that the other end sends?
    pub(super) fn is_at_end(&self) -> bool {
        self.end == Some(self.received)
    }

    /// The layer above has read so many bytes: how many the other end may send in all now, when it should hear that.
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
        fn bytes_come_in_order_however_they_travel(lengths in proptest::collection::vec(0_usize..50, 0..60), seed: u64) {
            let (mut sender, mut receiver) = (open(), open());
            let mut parts: Vec<(u64, Vec<u8>)> = Vec::new();
            for length in lengths {
                let offset = sender.send(length).unwrap();
                parts.push((offset, (0..length).map(|place| (offset as usize + place) as u8).collect()));
            }
            let whole: Vec<u8> = parts.iter().flat_map(|(_, bytes)| bytes.clone()).collect();
            // Some come twice.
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
    fn who_does_not_read_gets_no_more_than_the_window() {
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
    fn nothing_comes_after_the_end() {
        let mut receiver = open();
        receiver.end_at(5).unwrap();
        assert_eq!((receiver.end_at(6), receiver.receive(3, vec![0; 3])), (Err(Overrun), Err(Overrun)));
        assert!(receiver.receive(0, vec![0; 5]).is_ok() && receiver.is_at_end());
        assert_eq!(receiver.end_at(4), Err(Overrun));
    }
}
