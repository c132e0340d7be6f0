//! Sends requested blocks within the peer's upload rate limit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::exchange::Exchange;
use super::fetch::BRANCH_REQUESTS_MAX;
use super::message::{Bytes, Message};
use super::request_window::WINDOW_MAX;
use super::{Behavior, Swarm, Timer, block_store};
use crate::content::is_branch;
use crate::ring::Id;

/// The maximum number of blocks queued for upload. Further requests are dropped, and the requester retries.
const BLOCK_REQUESTS_MAX: usize = 4_096;

/// The upload queue, and the earliest time at which the next block may be sent.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Upload {
    #[serde(skip)]
    queue: VecDeque<BlockRequest>,
    next: Instant,
    /// Whether an upload timer is pending.
    is_waiting: bool,
}

#[derive(Clone, Copy, Debug)]
struct BlockRequest {
    to: PeerId,
    root: Id,
    hash: Id,
}

impl Upload {
    /// Queues at most `most` of the blocks that a peer requested.
    pub(super) fn enqueue(&mut self, to: PeerId, root: Id, blocks: &[Id], most: usize) {
        let room = (BLOCK_REQUESTS_MAX - self.queue.len()).min(most);
        self.queue.extend(blocks.iter().take(room).map(|&hash| BlockRequest { to, root, hash }));
    }

    pub(super) const fn on_timer(&mut self) {
        self.is_waiting = false;
    }

    /// Sends the queued blocks that the upload limit permits, and sets a timer for the rest.
    pub(super) fn flush(&mut self, cx: &mut Context<'_, Swarm>, exchanges: &mut BTreeMap<Id, Exchange>) {
        while self.next <= cx.now
            && let Some(BlockRequest { to, root, hash }) = self.queue.pop_front()
        {
            let sent = exchanges.get_mut(&root).map_or(0, |exchange| exchange.send(cx, to, hash));
            if let Some(limit) = cx.config.upload_limit {
                self.next = self.next.max(cx.now) + Duration::from_secs_f64(sent as f64 / limit.get() as f64);
            }
        }
        if !self.queue.is_empty() && !self.is_waiting {
            self.is_waiting = true;
            cx.set_timer(self.next.since(cx.now), Timer::Upload);
        }
    }
}

impl Exchange {
    /// Returns how many blocks a peer may request in one message.
    pub(super) fn request_limit(&self, to: PeerId) -> usize {
        let is_served = self.neighbors.get(&to).is_some_and(|neighbor| neighbor.served);
        if is_served { WINDOW_MAX } else { BRANCH_REQUESTS_MAX }
    }

    /// Sends a block, and returns the bytes sent. A choked peer gets only the root and interior Merkle tree blocks.
    fn send(&mut self, cx: &mut Context<'_, Swarm>, to: PeerId, hash: Id) -> usize {
        let Some(mut bytes) = block_store::block(cx, hash) else {
            cx.send(to, Message::Unknown { root: self.root, others: Vec::new() });
            return 0;
        };
        let served = self.neighbors.get(&to).is_some_and(|neighbor| neighbor.served);
        if !served && hash != self.root && !is_branch(&bytes) {
            self.send_status(cx, to, Vec::new());
            return 0;
        }
        if self.behavior == Behavior::Lying
            && let Some(last) = bytes.last_mut()
        {
            *last ^= 1;
        }
        let sent = bytes.len();
        if let Some(neighbor) = self.neighbors.get_mut(&to) {
            neighbor.sent.add(sent);
        }
        cx.send(to, Message::Block { root: self.root, hash, bytes: Bytes(bytes) });
        sent
    }
}
