//! A synthetic file for experiments: seeders start with it and the other peers download it.

use rumormill_core::{Context, Instant, Seat};
use serde::Serialize;

use super::config::Behavior;
use super::downloads::DURABILITY_POLL;
use super::{Swarm, TARGET, Timer, block_store};
use crate::content::{Builder, Built, DATA_MAX, Kind, Reader};
use crate::ring::Id;

/// A peer that first boots after this time starts without the file, even if it is configured as a seeder.
const BOOTSTRAP_END: Instant = Instant::from_nanos(1_000_000_000);

/// The synthetic file and the peers' roles.
#[derive(Clone, Debug)]
pub(super) struct Example {
    length: u64,
    root: Id,
    /// The flat BLAKE3 hash of the file, which is independent of the Merkle tree.
    digest: [u8; 32],
    /// Number of seeders, which are the lowest-numbered peers.
    holders: u32,
    /// Number of free riders. They are numbered just below the malicious peers, which have the highest peer numbers.
    selfish: u32,
    liars: u32,
}

/// The result of the download at one peer.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Outcome {
    pub(super) complete_at: Option<Instant>,
    /// Whether the file on disk had the expected bytes when the download completed.
    pub(super) is_right: Option<bool>,
}

impl Example {
    /// Creates a file of `length` bytes, with the given numbers of seeders, free riders and malicious peers.
    pub(super) fn new(length: u64, [holders, selfish, liars]: [u32; 3]) -> Self {
        let mut hasher = blake3::Hasher::new();
        for part in bytes(length) {
            hasher.update(&part);
        }
        Self { length, root: build(length, drop), digest: hasher.finalize().into(), holders, selfish, liars }
    }

    pub(super) fn behavior(&self, seat: Seat) -> Behavior {
        match seat.peers - seat.peerid {
            behind if behind < self.liars => Behavior::Lying,
            behind if behind < self.liars + self.selfish => Behavior::Selfish,
            _ => Behavior::Fair,
        }
    }
}

/// Generates the file block by block. The bytes are pseudorandom, so that no two blocks are equal.
fn bytes(length: u64) -> impl Iterator<Item = Vec<u8>> {
    let mut source = blake3::Hasher::new().update(b"an example").finalize_xof();
    (0..length).step_by(DATA_MAX).map(move |from| {
        let mut part = vec![0; DATA_MAX.min((length - from) as usize)];
        source.fill(&mut part);
        part
    })
}

/// Passes the file's blocks to `store`, and returns its root.
fn build(length: u64, mut store: impl FnMut(Built)) -> Id {
    let mut builder = Builder::new(Kind::File);
    bytes(length).for_each(|part| builder.push(&part).into_iter().for_each(&mut store));
    let (root, last) = builder.finish();
    last.into_iter().for_each(store);
    root
}

impl Swarm {
    /// In an experiment, writes the file if this peer is a seeder, and otherwise starts downloading it.
    pub(super) fn begin_example(&mut self, cx: &mut Context<'_, Self>) {
        let (Some(example), Some(seat)) = (&cx.config.example, self.seat) else { return };
        let (root, length) = (example.root, example.length);
        cx.progress(TARGET, 0, length.div_ceil(DATA_MAX as u64).max(1));
        if !block_store::is_complete(cx, root) && seat.peerid <= example.holders && cx.now < BOOTSTRAP_END {
            build(length, |block| block_store::write_block(cx, block.hash, block.bytes));
            block_store::mark_complete(cx, root, Kind::File, length);
            cx.set_timer(DURABILITY_POLL, Timer::Made);
            return;
        }
        self.fetch(cx, root, cx.neighbors.to_vec());
    }

    /// Starts seeding the file once it is durable.
    pub(super) fn share_example(&mut self, cx: &mut Context<'_, Self>) {
        match &cx.config.example {
            Some(example) if !block_store::is_complete(cx, example.root) => cx.set_timer(DURABILITY_POLL, Timer::Made),
            _ => self.boot(cx),
        }
    }

    /// Reports the progress of the file's download.
    pub(super) fn report_example(&self, cx: &mut Context<'_, Self>) {
        let Some(example) = &cx.config.example else { return };
        if let Some(exchange) = self.exchanges.get(&example.root).filter(|exchange| !exchange.is_complete()) {
            let (here, _, _) = exchange.progress();
            let blocks = example.length.div_ceil(DATA_MAX as u64).max(1);
            cx.progress(TARGET, (here / DATA_MAX as u64).min(blocks - 1), blocks);
        }
    }

    /// If the completed content is the synthetic file, reads it back from the disk and verifies it.
    pub(super) fn end_example(&mut self, cx: &mut Context<'_, Self>, root: Id) {
        let Some(example) = cx.config.example.as_ref().filter(|example| example.root == root) else { return };
        self.example.complete_at.get_or_insert(cx.now);
        let (mut reader, mut hasher) = (Reader::new(root), blake3::Hasher::new());
        while let Some(block) = reader.next_hash().and_then(|next| block_store::block(cx, next)) {
            let Ok(data) = reader.give(&block) else { break };
            hasher.update(data);
        }
        let is_right = reader.next_hash().is_none() && *hasher.finalize().as_bytes() == example.digest;
        self.example.is_right = Some(is_right);
        if is_right {
            let blocks = example.length.div_ceil(DATA_MAX as u64).max(1);
            cx.progress(TARGET, blocks, blocks);
            cx.done();
        }
    }
}
