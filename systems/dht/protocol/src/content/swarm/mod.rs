//! A BitTorrent-style swarm, in which peers exchange the blocks of files and directories.
//!
//! A downloader handshakes with peers that may have the content and learns of further peers from them. It fetches the
//! Merkle tree's branches first, then data blocks from many peers in parallel, rarest first. Each block is verified on
//! arrival, stored and advertised. A peer unchokes the neighbors that upload most to it, plus an optimistic unchoke
//! (Cohen, "Incentives Build Robustness in BitTorrent", 2003). Any message may be lost, so peers repeat their status.
//!
//! A peer that knows no others contacts the owners of the content's hash on a ring. These remember recent announcements
//! and introduce the peers to each other (`rendezvous`).
//!
//! Each file or directory listing is a torrent, with its own `Exchange`. `index` and `missing` track its blocks,
//! `rarest_first` picks the next one, `request_window` limits outstanding requests, `fetch` downloads, `choking` picks
//! the peers to serve and `upload` serves them. `downloads` traverses directories; `block_store` is the disk layout.
//!
//! **Bounds.** Blocks per torrent: 2,097,152 (64 GiB); store larger files as a directory of parts. Neighbors per
//! torrent: 64, plus 256 pending contacts. Blocks queued for upload: 4,096. Torrents per directory: 1,048,576.

mod bitfield;
mod block_store;
mod choking;
mod config;
mod contacts;
mod downloads;
mod exchange;
mod fetch;
mod index;
mod message;
mod missing_blocks;
mod neighbor;
mod properties;
mod rarest_first;
mod rendezvous;
mod request;
mod request_window;
mod synthetic_file;
#[cfg(test)]
mod tests;
mod upload;

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::property::Property;
use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::Serialize;

pub use bitfield::Bitfield;
pub use config::{Config, InjectedBug};
pub use message::{Bytes, Held, Message};
pub use request::{Indication, Request};

use super::BLOCK_MAX;
use crate::ring::Id;
use config::Behavior;
use exchange::{Exchange, ExchangeError, Stage};

/// Maximum number of distinct blocks in a torrent.
pub const BLOCKS_MAX: usize = 1 << 21;

/// Maximum number of other peers listed in a handshake.
const OTHERS_MAX: usize = 16;

/// Maximum number of providers remembered per root.
const PROVIDERS_MAX: usize = 64;

const BANNED_MAX: usize = 1_024;

/// The name of the progress target, which counts the blocks of the experiment's file.
pub const TARGET: &str = "blocks";

/// A peer that takes part in any number of swarms.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Swarm {
    seat: Option<Seat>,
    exchanges: BTreeMap<Id, Exchange>,
    wanted: downloads::Downloads,
    upload: upload::Upload,
    #[serde(rename = "meetings")]
    rendezvous: rendezvous::Rendezvous,
    banned: BTreeSet<PeerId>,
    epochs: u64,
    example: synthetic_file::Outcome,
}

/// The swarm's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Periodic maintenance of a torrent.
    Tick {
        /// The content's root.
        root: Id,
        /// Identifies the torrent instance that set the timer, so that stale timers can be ignored.
        epoch: u64,
    },
    /// Continues the scan for blocks that are already on disk.
    Look {
        /// The content's root.
        root: Id,
        /// Identifies the torrent instance that set the timer, so that stale timers can be ignored.
        epoch: u64,
    },
    /// Checks whether a completed torrent has become durable.
    Settled {
        /// The content's root.
        root: Id,
    },
    /// Fires when the upload rate limit allows the next block to be sent.
    Upload,
    /// Reports progress to the layer above.
    Report,
    /// Checks whether the experiment's synthetic file has become durable.
    Made,
}

impl Swarm {
    /// Returns whether this peer has all blocks of `root`. For a directory, only its listing is considered.
    #[must_use]
    pub fn has(&self, root: Id) -> bool {
        self.exchanges.get(&root).is_some_and(Exchange::is_complete)
    }

    /// Returns when this peer completed the experiment's file.
    #[must_use]
    pub const fn complete_at(&self) -> Option<Instant> {
        self.example.complete_at
    }

    /// Returns whether the experiment's file was correct when read back from disk, or `None` if it has not been read.
    #[must_use]
    pub const fn is_right(&self) -> Option<bool> {
        self.example.is_right
    }

    /// Restores completed torrents and pending downloads from disk.
    fn boot(&mut self, cx: &mut Context<'_, Self>) {
        for (root, record) in block_store::records(cx) {
            if let Some((kind, length)) = record.complete {
                let mut exchange = self.exchange(cx, root);
                exchange.stage = Stage::Complete { kind, length };
                self.exchanges.insert(root, exchange);
            }
            if let Some(holders) = record.wanted {
                self.fetch(cx, root, holders);
            }
        }
        self.begin_example(cx);
    }

    /// Handles a torrent's error by banning the peer that caused it, or by abandoning invalid content.
    fn handle_error(
        &mut self,
        cx: &mut Context<'_, Self>,
        root: Id,
        from: Option<PeerId>,
        result: Result<(), ExchangeError>,
    ) {
        match (result, from) {
            (Err(ExchangeError::Liar(why)), Some(peer)) => {
                if self.banned.len() < BANNED_MAX {
                    self.banned.insert(peer);
                }
                self.exchanges.values_mut().for_each(|exchange| exchange.remove_neighbor(cx, peer));
                cx.indicate(Indication::Misbehaved { peer, why });
            }
            (Err(ExchangeError::Liar(why) | ExchangeError::Impossible(why)), _) => {
                for root in self.downloads_including(root) {
                    cx.indicate(Indication::Impossible { root, why });
                    self.forget(cx, root);
                }
                self.forget(cx, root);
            }
            (Ok(()), _) => {}
        }
    }
}

impl Launch for Swarm {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { seat: Some(seat), ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }
}

impl Protocol for Swarm {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.refuse_bug_on_server(cx.config.flaw);
        self.boot(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if self.banned.contains(&from) {
            return;
        }
        let root = message.root();
        let Some(exchange) = self.exchanges.get_mut(&root) else {
            let others = match message {
                Message::Handshake { .. } => self.rendezvous.announce(root, from, cx.now, &mut cx.rng),
                _ => Vec::new(),
            };
            if matches!(
                message,
                Message::Handshake { asks: true, .. } | Message::Status { .. } | Message::Request { .. }
            ) {
                cx.send(from, Message::Unknown { root, others });
            }
            return;
        };
        if matches!(&message, Message::Handshake { held, .. } if *held != Held::Nothing) {
            self.wanted.add_holder_of(root, from);
        }
        let heard = match message {
            Message::Handshake { held, asks, others, .. } => exchange.handle_hello(cx, from, held, asks, others),
            Message::Status { unchoked, interested, held, have, .. } => {
                exchange.handle_status(cx, from, (unchoked, interested), held, &have)
            }
            Message::Block { hash, bytes, .. } => exchange.handle_block(cx, from, hash, bytes.0),
            Message::Request { blocks, .. } => {
                self.upload.enqueue(from, root, &blocks, exchange.request_limit(from));
                self.upload.flush(cx, &mut self.exchanges);
                Ok(())
            }
            Message::Unknown { others, .. } => {
                exchange.retry_later(cx, from);
                exchange.add_contacts(cx, others.into_iter().take(OTHERS_MAX));
                Ok(())
            }
        };
        self.handle_error(cx, root, Some(from), heard);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Tick { root, epoch } => {
                if let Some(exchange) = self.exchanges.get_mut(&root) {
                    exchange.tick(cx, epoch);
                }
            }
            Timer::Look { root, epoch } => {
                let looked = self.exchanges.get_mut(&root).map_or(Ok(()), |exchange| exchange.scan_disk(cx, epoch));
                self.handle_error(cx, root, None, looked);
            }
            Timer::Settled { root } => self.on_content_complete(cx, root),
            Timer::Upload => {
                self.upload.on_timer();
                self.upload.flush(cx, &mut self.exchanges);
            }
            Timer::Report => self.report(cx),
            Timer::Made => self.share_example(cx),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Store(Bytes(block)) => {
                let hash = Id::of(&block);
                if block.len() <= BLOCK_MAX {
                    block_store::write_block(cx, hash, block);
                    cx.indicate(Indication::Stored { hash });
                }
            }
            Request::Fetch { root, holders } => self.fetch(cx, root, holders),
            Request::Read { hash } => {
                let block = block_store::block(cx, hash).map(Bytes);
                cx.indicate(Indication::Read { hash, block });
            }
            Request::Meet { root, at } => {
                if let Some(exchange) = self.exchanges.get_mut(&root) {
                    exchange.meet(cx, at);
                }
            }
            Request::Drop { root, keep } => self.forget_except(cx, root, &keep),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if link == Link::Down {
            self.exchanges.values_mut().for_each(|exchange| exchange.retry_later(cx, peer));
        }
    }
}
