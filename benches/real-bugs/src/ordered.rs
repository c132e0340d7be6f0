//! Ordered but lossy links, for a library that expects connections such as TCP's.

use std::collections::BTreeMap;

/// The header of a message.
#[derive(Clone, Copy, Debug)]
pub struct Header {
    /// The sender's incarnation, and the number of messages that it has sent in that incarnation.
    position: (u64, u64),
    /// The incarnation of the receiver to which the message was sent.
    receiver: u64,
}

/// One peer's end of all its links.
pub struct Links {
    incarnation: u64,
    sent: u64,
    /// The position of the newest message from each peer.
    newest: BTreeMap<u64, (u64, u64)>,
}

impl Links {
    /// `incarnation` is the number of this peer's earlier starts.
    pub fn new(incarnation: u64) -> Self {
        Self { incarnation, sent: 0, newest: BTreeMap::new() }
    }

    /// Returns the header of the next message to this peer.
    pub fn header(&mut self, to: u64) -> Header {
        self.sent += 1;
        Header { position: (self.incarnation, self.sent), receiver: self.newest.get(&to).map_or(0, |newest| newest.0) }
    }

    /// Returns false for a message that is a duplicate, was overtaken, or was sent to an earlier incarnation.
    pub fn accepts(&mut self, from: u64, header: Header) -> bool {
        let newest = self.newest.entry(from).or_default();
        let is_new = header.position > *newest;
        *newest = header.position.max(*newest);
        is_new && header.receiver == self.incarnation
    }
}
