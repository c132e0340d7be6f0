//! Requests blocks from neighbors and handles the blocks that arrive.

use rumormill_core::{Context, PeerId};

use super::exchange::{Exchange, ExchangeError, NO_CONTENT, Stage};
use super::{InjectedBug, Swarm, block_store};
use crate::content::Refused;
use crate::ring::Id;

/// Maximum number of outstanding requests to one peer for interior Merkle tree blocks. These are served even to choked
/// peers, which need them before they can request or advertise any data block.
pub(super) const BRANCH_REQUESTS_MAX: usize = 4;

impl Exchange {
    /// Requests blocks from a neighbor until its request window is full.
    pub(super) fn ask(&mut self, cx: &mut Context<'_, Swarm>, to: PeerId) {
        let Some(neighbor) = self.neighbors.get_mut(&to) else { return };
        let mut blocks = Vec::new();
        loop {
            let in_flight = neighbor.asked.len();
            let next = match &mut self.stage {
                Stage::Index(index) if neighbor.has_branches() && in_flight < BRANCH_REQUESTS_MAX => index.ask(),
                Stage::Blocks(missing) if neighbor.serves && in_flight < neighbor.window.blocks() => {
                    missing.ask(&neighbor.held, |hash| neighbor.is_asked(hash))
                }
                _ => None,
            };
            let Some(hash) = next else { break };
            neighbor.ask(hash, cx.now);
            blocks.push(hash);
        }
        if !blocks.is_empty() {
            cx.send(to, super::Message::Request { root: self.root, blocks });
        }
    }

    /// Handles a received block, and refills the sender's request window.
    pub(super) fn handle_block(
        &mut self,
        cx: &mut Context<'_, Swarm>,
        from: PeerId,
        hash: Id,
        bytes: Vec<u8>,
    ) -> Result<(), ExchangeError> {
        if let Some(neighbor) = self.neighbors.get_mut(&from) {
            neighbor.arrived(hash, bytes.len(), cx.now);
        }
        let taken = self.take(cx, hash, bytes);
        if matches!(taken, Err(ExchangeError::Liar(_))) {
            self.cancel_request(cx, hash);
        }
        taken?;
        self.ask(cx, from);
        Ok(())
    }

    /// Verifies and stores a block, if it is missing.
    fn take(&mut self, cx: &mut Context<'_, Swarm>, hash: Id, bytes: Vec<u8>) -> Result<(), ExchangeError> {
        let refused = |why| match why {
            Refused::Hash => ExchangeError::Liar("it sent a block that does not match its hash"),
            _ => ExchangeError::Impossible(NO_CONTENT),
        };
        match &mut self.stage {
            Stage::Index(index) => {
                if let Some(found) = index.take(hash, &bytes).map_err(refused)? {
                    block_store::write_block(cx, hash, bytes);
                    self.find(cx, found);
                    self.resume(cx)?;
                }
            }
            Stage::Blocks(missing) => {
                let skips_verification = cx.config.flaw == Some(InjectedBug::TrustsBlocks);
                let taken = if skips_verification { Ok(missing.mark_stored(hash)) } else { missing.take(hash, &bytes) };
                if let Some(number) = taken.map_err(refused)? {
                    block_store::write_block(cx, hash, bytes);
                    for neighbor in self.neighbors.values_mut().filter(|neighbor| neighbor.held.has(number)) {
                        neighbor.useful = neighbor.useful.saturating_sub(1);
                    }
                    self.new_blocks.push(number);
                    if missing.left() == 0 && missing.is_scan_complete() {
                        let (kind, length) = (missing.catalog().kind(), missing.catalog().length());
                        self.finish(cx, kind, length);
                    }
                }
            }
            Stage::Complete { .. } => {}
        }
        Ok(())
    }

    /// Cancels all outstanding requests to a neighbor, so that the blocks can be requested from others.
    pub(super) fn cancel_requests(&mut self, cx: &mut Context<'_, Swarm>, from: PeerId) {
        let asked = self.neighbors.get_mut(&from).map(|neighbor| std::mem::take(&mut neighbor.asked));
        asked.into_iter().flatten().for_each(|asked| self.cancel_request(cx, asked.hash));
    }

    pub(super) fn expire_requests(&mut self, cx: &mut Context<'_, Swarm>, from: PeerId) {
        let late = self.neighbors.get_mut(&from).map(|neighbor| neighbor.expire_requests(cx.now));
        late.into_iter().flatten().for_each(|hash| self.cancel_request(cx, hash));
    }

    fn cancel_request(&mut self, cx: &mut Context<'_, Swarm>, hash: Id) {
        match &mut self.stage {
            Stage::Index(index) => index.cancel_request(hash),
            Stage::Blocks(missing) => missing.cancel_request(hash, &mut cx.rng),
            Stage::Complete { .. } => {}
        }
    }
}
