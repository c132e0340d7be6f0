//! One peer's side of a torrent: the transfer of a single file or directory listing.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::choking::Choker;
use super::contacts::Contacts;
use super::index::{Found, Index};
use super::message::{Held, Message};
use super::missing_blocks::Missing;
use super::neighbor::Neighbor;
use super::{Behavior, OTHERS_MAX, Swarm, Timer, block_store};
use crate::content::{Kind, Refused};
use crate::ring::Id;

/// Interval at which a peer announces new blocks and retries late requests.
const TICK: Duration = Duration::from_millis(200);

/// Maximum time between two status messages to a neighbor.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// A neighbor that sends nothing for this long is dropped.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

/// Limits for one step of the disk scan: the number of blocks read, and the number of hashes looked up.
const SCAN_READS_MAX: usize = 128;
const SCAN_LOOKUPS_MAX: usize = 4_096;

/// Maximum number of neighbors per torrent. Further peers receive `Message::Unknown`.
const NEIGHBORS_MAX: usize = 64;

/// One peer's state for one torrent.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Exchange {
    pub(super) root: Id,
    pub(super) stage: Stage,
    pub(super) neighbors: BTreeMap<PeerId, Neighbor>,
    /// Peers that may have the content and have not responded yet.
    contacts: Contacts,
    /// The blocks that have been received but not yet announced to neighbors.
    #[serde(skip)]
    pub(super) new_blocks: Vec<u32>,
    /// The number of blocks already announced to neighbors.
    announced: u32,
    pub(super) slots: Choker,
    /// Distinguishes this torrent's timers from those of an earlier torrent for the same content.
    epoch: u64,
    ticking: bool,
    #[serde(rename = "conduct")]
    pub(super) behavior: Behavior,
}

/// The phase of a download.
#[derive(Clone, Debug, Serialize)]
pub(super) enum Stage {
    /// Fetching the interior blocks of the Merkle tree, to learn the hashes of the data blocks.
    Index(Index),
    /// Fetching the data blocks.
    Blocks(Box<Missing>),
    /// All blocks are stored.
    Complete {
        kind: Kind,
        /// The length of the content in bytes.
        length: u64,
    },
}

/// Why a torrent cannot continue in its current state.
#[derive(Clone, Copy, Debug)]
pub(super) enum ExchangeError {
    /// The sender of the last message violated the protocol.
    Liar(&'static str),
    /// The root hash does not describe valid content, so the download can never complete.
    Impossible(&'static str),
}

impl Exchange {
    pub(super) fn new(root: Id, epoch: u64, behavior: Behavior) -> Self {
        Self {
            root,
            stage: Stage::Index(Index::new(root)),
            neighbors: BTreeMap::new(),
            contacts: Contacts::default(),
            new_blocks: Vec::new(),
            announced: 0,
            slots: Choker::default(),
            epoch,
            ticking: false,
            behavior,
        }
    }

    pub(super) const fn is_complete(&self) -> bool {
        matches!(self.stage, Stage::Complete { .. })
    }

    /// Returns the blocks that this peer advertises.
    fn held(&self) -> Held {
        match &self.stage {
            Stage::Index(_) => Held::Nothing,
            Stage::Blocks(missing) => Held::Some(missing.stored().clone()),
            Stage::Complete { .. } => Held::All,
        }
    }

    /// Extends the block index with the interior Merkle tree blocks that are already on disk.
    pub(super) fn resume(&mut self, cx: &mut Context<'_, Swarm>) -> Result<(), ExchangeError> {
        while let Stage::Index(index) = &mut self.stage
            && let Some(hash) = index.fresh()
        {
            let Some(found) = block_store::block(cx, hash).map(|block| index.take(hash, &block)) else { continue };
            match found {
                Ok(Some(found)) => self.find(cx, found),
                // A corrupt stored block counts as missing.
                Ok(None) => {}
                Err(why) => _ = ignore_corrupt_block(why)?,
            }
        }
        Ok(())
    }

    /// Handles the result of adding a block to the index. Once the index is complete, moves to the next download stage.
    pub(super) fn find(&mut self, cx: &mut Context<'_, Swarm>, found: Found) {
        match found {
            Found::More => {}
            Found::Whole(kind, length) => self.finish(cx, kind, length),
            Found::All(catalog) => {
                let mut missing = Missing::new(catalog, &mut cx.rng);
                for neighbor in self.neighbors.values_mut() {
                    neighbor.asked.clear();
                    if !missing.is_valid(&neighbor.held) {
                        neighbor.held = Held::Nothing;
                    }
                    missing.add_provider(&neighbor.held, &mut cx.rng);
                }
                self.stage = Stage::Blocks(Box::new(missing));
                cx.set_timer(Duration::ZERO, Timer::Look { root: self.root, epoch: self.epoch });
            }
        }
    }

    /// Performs one step of the scan for data blocks that are already on disk.
    pub(super) fn scan_disk(&mut self, cx: &mut Context<'_, Swarm>, epoch: u64) -> Result<(), ExchangeError> {
        let Stage::Blocks(missing) = &mut self.stage else { return Ok(()) };
        if epoch != self.epoch {
            return Ok(());
        }
        let mut read = 0;
        for _ in 0..SCAN_LOOKUPS_MAX {
            if read == SCAN_READS_MAX {
                break;
            }
            let Some(hash) = missing.next_to_scan() else { break };
            if let Some(block) = block_store::block(cx, hash) {
                read += 1;
                missing.take(hash, &block).or_else(ignore_corrupt_block)?;
            }
        }
        if missing.is_scan_complete() {
            self.finish_scan(cx);
        } else {
            cx.set_timer(Duration::from_millis(1), Timer::Look { root: self.root, epoch });
        }
        Ok(())
    }

    /// Ends the disk scan: advertises the stored blocks and requests the missing ones.
    fn finish_scan(&mut self, cx: &mut Context<'_, Swarm>) {
        let Stage::Blocks(missing) = &self.stage else { return };
        if missing.left() == 0 {
            let (kind, length) = (missing.catalog().kind(), missing.catalog().length());
            return self.finish(cx, kind, length);
        }
        for neighbor in self.neighbors.values_mut() {
            neighbor.useful = missing.useful(&neighbor.held);
        }
        self.announced = missing.stored().count() as u32;
        self.new_blocks.clear();
        self.send_handshakes(cx);
        let all: Vec<PeerId> = self.neighbors.keys().copied().collect();
        for peer in all {
            self.send_interest(cx, peer);
            self.ask(cx, peer);
        }
    }

    /// Marks the content as complete, notifies the neighbors, and drops those that are also seeders.
    pub(super) fn finish(&mut self, cx: &mut Context<'_, Swarm>, kind: Kind, length: u64) {
        self.stage = Stage::Complete { kind, length };
        self.new_blocks.clear();
        self.contacts.clear();
        block_store::mark_complete(cx, self.root, kind, length);
        cx.set_timer(Duration::ZERO, Timer::Settled { root: self.root });
        self.send_handshakes(cx);
        self.neighbors.retain(|_, neighbor| neighbor.held != Held::All);
        for neighbor in self.neighbors.values_mut() {
            neighbor.asked.clear();
        }
    }

    /// Adds potential providers to the contacts, and sends any handshakes that are due.
    pub(super) fn add_contacts(&mut self, cx: &mut Context<'_, Swarm>, holders: impl IntoIterator<Item = PeerId>) {
        for peer in holders {
            if peer != cx.me && !self.neighbors.contains_key(&peer) && !self.is_complete() {
                self.contacts.add(peer, cx.now);
            }
        }
        self.contact_due_peers(cx);
        self.schedule_tick(cx);
    }

    /// Announces this peer to the ring nodes that own the content's root hash, which act as trackers.
    pub(super) fn meet(&mut self, cx: &mut Context<'_, Swarm>, at: Vec<PeerId>) {
        if !self.is_complete() {
            return self.add_contacts(cx, at);
        }
        let me = cx.me;
        at.into_iter().filter(|&peer| peer != me).for_each(|peer| self.send_handshake(cx, peer, false));
    }

    fn contact_due_peers(&mut self, cx: &mut Context<'_, Swarm>) {
        self.contacts.due(cx.now).into_iter().for_each(|peer| self.send_handshake(cx, peer, true));
    }

    /// Sends a handshake. If `asks` is set, the receiver is asked to reply with its own.
    fn send_handshake(&self, cx: &mut Context<'_, Swarm>, to: PeerId, asks: bool) {
        let all: Vec<PeerId> = self.neighbors.keys().copied().filter(|&peer| peer != to).collect();
        let others = cx.rng.sample(&all, OTHERS_MAX).to_vec();
        cx.send(to, Message::Handshake { root: self.root, held: self.held(), asks, others });
    }

    fn send_handshakes(&self, cx: &mut Context<'_, Swarm>) {
        self.neighbors.keys().for_each(|&peer| self.send_handshake(cx, peer, false));
    }

    pub(super) fn handle_hello(
        &mut self,
        cx: &mut Context<'_, Swarm>,
        from: PeerId,
        held: Held,
        asks: bool,
        others: Vec<PeerId>,
    ) -> Result<(), ExchangeError> {
        if matches!(&self.stage, Stage::Blocks(missing) if !missing.is_valid(&held)) {
            return Err(ExchangeError::Liar("it announces blocks that do not exist"));
        }
        if asks {
            self.send_handshake(cx, from, false);
        }
        self.contacts.remove(from);
        if self.is_complete() && held == Held::All {
            // Two seeders have nothing to exchange.
            self.remove_neighbor(cx, from);
            return Ok(());
        }
        if self.neighbors.len() >= NEIGHBORS_MAX && !self.neighbors.contains_key(&from) {
            cx.send(from, Message::Unknown { root: self.root, others: Vec::new() });
            return Ok(());
        }
        let neighbor = self.neighbors.entry(from).or_insert_with(|| Neighbor::new(cx.now));
        neighbor.last_received = cx.now;
        let before = std::mem::replace(&mut neighbor.held, held);
        if let Stage::Blocks(missing) = &mut self.stage {
            missing.remove_provider(&before, &mut cx.rng);
            missing.add_provider(&neighbor.held, &mut cx.rng);
            neighbor.useful = missing.useful(&neighbor.held);
        }
        self.send_interest(cx, from);
        self.ask(cx, from);
        self.add_contacts(cx, others.into_iter().take(OTHERS_MAX));
        Ok(())
    }

    pub(super) fn handle_status(
        &mut self,
        cx: &mut Context<'_, Swarm>,
        from: PeerId,
        (unchoked, interested): (bool, bool),
        held: u32,
        new_blocks: &[u32],
    ) -> Result<(), ExchangeError> {
        let Some(neighbor) = self.neighbors.get_mut(&from) else {
            self.send_handshake(cx, from, true);
            return Ok(());
        };
        neighbor.last_received = cx.now;
        neighbor.wants = interested;
        let stops = neighbor.serves && !unchoked;
        neighbor.serves = unchoked;
        let mut misses = false;
        if let (Stage::Blocks(missing), Held::Some(bits)) = (&mut self.stage, &mut neighbor.held) {
            for &number in new_blocks {
                if number as usize >= missing.catalog().count() {
                    return Err(ExchangeError::Liar("it announces blocks that do not exist"));
                }
                if bits.add(number) && missing.add_held(number, &mut cx.rng) {
                    neighbor.useful += 1;
                }
            }
            misses = bits.count() < held as usize;
        }
        if misses {
            // A status message was lost, so request the whole bitfield.
            self.send_handshake(cx, from, true);
        }
        if stops {
            self.cancel_requests(cx, from);
        }
        self.send_interest(cx, from);
        self.fill_slots(cx);
        self.ask(cx, from);
        self.schedule_tick(cx);
        Ok(())
    }

    /// Whether this peer wants a block from the neighbor.
    fn is_interested(&self, neighbor: &Neighbor) -> bool {
        match self.stage {
            Stage::Index(_) => neighbor.held != Held::Nothing,
            Stage::Blocks(_) => neighbor.useful > 0,
            Stage::Complete { .. } => false,
        }
    }

    /// Tells a neighbor whether this peer is interested, if that has changed.
    fn send_interest(&mut self, cx: &mut Context<'_, Swarm>, to: PeerId) {
        if self.neighbors.get(&to).is_some_and(|neighbor| neighbor.announced_interest != self.is_interested(neighbor)) {
            self.send_status(cx, to, Vec::new());
        }
    }

    /// Sends a neighbor the choke and interest flags, and announces newly received blocks.
    pub(super) fn send_status(&mut self, cx: &mut Context<'_, Swarm>, to: PeerId, new_blocks: Vec<u32>) {
        let Some(interested) = self.neighbors.get(&to).map(|neighbor| self.is_interested(neighbor)) else { return };
        let Some(neighbor) = self.neighbors.get_mut(&to) else { return };
        (neighbor.last_status_sent, neighbor.announced_interest) = (cx.now, interested);
        let (root, unchoked, held) = (self.root, neighbor.served, self.announced);
        cx.send(to, Message::Status { root, unchoked, interested, held, have: new_blocks });
    }

    /// Removes a neighbor without scheduling a retry.
    pub(super) fn remove_neighbor(&mut self, cx: &mut Context<'_, Swarm>, peer: PeerId) {
        self.cancel_requests(cx, peer);
        let Some(neighbor) = self.neighbors.remove(&peer) else { return };
        if let Stage::Blocks(missing) = &mut self.stage {
            missing.remove_provider(&neighbor.held, &mut cx.rng);
        }
        self.fill_slots(cx);
    }

    /// Drops a peer that is unreachable or lacks the content. If it was a neighbor, schedules a new handshake with it.
    /// If it is only a contact, its retry schedule is unchanged.
    pub(super) fn retry_later(&mut self, cx: &mut Context<'_, Swarm>, peer: PeerId) {
        if !self.is_complete() && self.neighbors.contains_key(&peer) {
            self.contacts.back_off(peer, cx.now);
        }
        self.remove_neighbor(cx, peer);
    }

    /// Schedules the next tick, unless one is pending or the torrent is idle.
    pub(super) fn schedule_tick(&mut self, cx: &mut Context<'_, Swarm>) {
        if !(self.ticking || self.is_complete() && self.neighbors.is_empty()) {
            self.ticking = true;
            cx.set_timer(TICK, Timer::Tick { root: self.root, epoch: self.epoch });
        }
    }

    /// Drops idle neighbors, retries contacts and late requests, rechokes, and announces new blocks.
    pub(super) fn tick(&mut self, cx: &mut Context<'_, Swarm>, epoch: u64) {
        if epoch != self.epoch {
            return;
        }
        self.ticking = false;
        let silent = |neighbor: &Neighbor| cx.now.since(neighbor.last_received) > IDLE_TIMEOUT;
        let gone: Vec<PeerId> = self.neighbors.iter().filter(|(_, it)| silent(it)).map(|(&peer, _)| peer).collect();
        gone.into_iter().for_each(|peer| self.retry_later(cx, peer));
        self.contact_due_peers(cx);
        self.rechoke(cx);
        let new_blocks = std::mem::take(&mut self.new_blocks);
        self.announced += new_blocks.len() as u32;
        let all: Vec<PeerId> = self.neighbors.keys().copied().collect();
        for peer in all {
            self.expire_requests(cx, peer);
            self.ask(cx, peer);
            let neighbor = &self.neighbors[&peer];
            let new_blocks = if neighbor.held == Held::All { Vec::new() } else { new_blocks.clone() };
            let is_due = cx.now.since(neighbor.last_status_sent) >= KEEP_ALIVE
                || neighbor.announced_interest != self.is_interested(neighbor);
            if is_due || !new_blocks.is_empty() {
                self.send_status(cx, peer, new_blocks);
            }
        }
        self.schedule_tick(cx);
    }

    /// Returns the estimated bytes stored, the total bytes if known, and the number of peers with outstanding requests.
    pub(super) fn progress(&self) -> (u64, u64, u32) {
        let from = self.neighbors.values().filter(|neighbor| !neighbor.asked.is_empty()).count() as u32;
        match &self.stage {
            Stage::Index(_) => (0, 0, from),
            Stage::Blocks(missing) => {
                let (catalog, length) = (missing.catalog(), missing.catalog().length());
                let share = (catalog.count() - missing.left()) as f64 / catalog.count() as f64;
                ((length as f64 * share) as u64, length, from)
            }
            Stage::Complete { length, .. } => (*length, *length, 0),
        }
    }
}

/// Treats a stored block with the wrong hash as missing. Any other rejection means that the content is invalid.
fn ignore_corrupt_block(why: Refused) -> Result<Option<u32>, ExchangeError> {
    if why == Refused::Hash { Ok(None) } else { Err(ExchangeError::Impossible(NO_CONTENT)) }
}

/// The error message for a root hash that does not describe valid content.
pub(super) const NO_CONTENT: &str = "a block with the right hash is malformed, or there are too many blocks";
