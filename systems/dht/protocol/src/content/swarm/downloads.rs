//! Tracks the downloads requested by the layer above. Each covers a file, or a directory with all its contents.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::exchange::{Exchange, ExchangeError, Stage};
use super::{Indication, Swarm, Timer, block_store};
use crate::content::{Expected, Kind, Listing, Reader};
use crate::ring::Id;

/// Maximum number of a directory's entries that are downloaded concurrently.
const CONCURRENT_CONTENTS_MAX: usize = 16;

/// Maximum number of distinct files and subdirectories under one root.
const CONTENTS_MAX: usize = 1 << 20;

/// Polling interval while waiting for a write to become durable.
pub(super) const DURABILITY_POLL: Duration = Duration::from_millis(5);

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Pending downloads requested by the layer above, keyed by root.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Downloads {
    roots: BTreeMap<Id, Bundle>,
    is_reporting: bool,
}

/// The recursive download of a file or a directory tree.
#[derive(Clone, Debug, Default, Serialize)]
struct Bundle {
    #[serde(rename = "holders")]
    providers: Vec<PeerId>,
    #[serde(skip)]
    known: BTreeSet<Id>,
    /// The files and directories currently being fetched.
    now: BTreeSet<Id>,
    #[serde(skip)]
    queued: Vec<Id>,
    /// The total size in bytes of the completed files and directories.
    #[serde(rename = "here")]
    completed_bytes: u64,
    /// The total size in bytes of all known files and directories, complete or not.
    length: u64,
}

impl Downloads {
    /// Adds `peer` as a provider to each download that is fetching `content`, as it may have their other files too.
    pub(super) fn add_holder_of(&mut self, content: Id, peer: PeerId) {
        for bundle in self.roots.values_mut().filter(|bundle| bundle.now.contains(&content)) {
            if bundle.providers.len() < super::PROVIDERS_MAX && !bundle.providers.contains(&peer) {
                bundle.providers.push(peer);
            }
        }
    }
}

impl Swarm {
    /// Starts a recursive download, or adds source peers to a download in progress.
    pub(super) fn fetch(&mut self, cx: &mut Context<'_, Self>, root: Id, mut providers: Vec<PeerId>) {
        providers.truncate(super::PROVIDERS_MAX);
        let bundle = self.wanted.roots.entry(root).or_default();
        bundle.providers.extend(&providers);
        bundle.providers.sort_unstable();
        bundle.providers.dedup();
        bundle.providers.truncate(super::PROVIDERS_MAX);
        block_store::set_wanted(cx, root, Some(&bundle.providers));
        if bundle.known.insert(root) {
            bundle.now.insert(root);
            self.start_exchange(cx, root, &providers);
        } else {
            let now: Vec<Id> = bundle.now.iter().copied().collect();
            now.into_iter().for_each(|content| self.start_exchange(cx, content, &providers));
        }
        if !self.wanted.is_reporting {
            self.wanted.is_reporting = true;
            cx.set_timer(REPORT_INTERVAL, Timer::Report);
        }
    }

    /// Starts a torrent for `root`, or adds providers to the existing one.
    fn start_exchange(&mut self, cx: &mut Context<'_, Self>, root: Id, providers: &[PeerId]) {
        if let Some(exchange) = self.exchanges.get_mut(&root) {
            if exchange.is_complete() {
                cx.set_timer(Duration::ZERO, Timer::Settled { root });
            } else {
                exchange.add_contacts(cx, providers.iter().copied());
            }
            return;
        }
        let mut exchange = self.exchange(cx, root);
        let resumed = exchange.resume(cx);
        if !exchange.is_complete() {
            exchange.add_contacts(cx, providers.iter().copied());
        }
        self.exchanges.insert(root, exchange);
        self.handle_error(cx, root, None, resumed);
    }

    /// Creates an empty torrent state with a new epoch.
    pub(super) fn exchange(&mut self, cx: &Context<'_, Self>, root: Id) -> Exchange {
        self.epochs += 1;
        Exchange::new(root, self.epochs, cx.config.behavior(self.seat))
    }

    /// Once `content` is durable, advances every download that was waiting for it.
    pub(super) fn on_content_complete(&mut self, cx: &mut Context<'_, Self>, content: Id) {
        let Some(&Stage::Complete { kind, length }) = self.exchanges.get(&content).map(|exchange| &exchange.stage)
        else {
            return;
        };
        if !block_store::is_complete(cx, content) {
            // Poll again later, because the most recent blocks cannot be read back until they are durable.
            return cx.set_timer(DURABILITY_POLL, Timer::Settled { root: content });
        }
        self.end_example(cx, content);
        let waiting = self.wanted.roots.iter().filter(|(_, bundle)| bundle.now.contains(&content));
        let waiting: Vec<Id> = waiting.map(|(&root, _)| root).collect();
        for root in waiting {
            if let Err(why) = self.advance_download(cx, root, content, (kind, length)) {
                self.handle_error(cx, root, None, Err(why));
            }
        }
    }

    /// Marks `content` as done, queues its entries if it is a directory, and starts the next queued entries.
    fn advance_download(
        &mut self,
        cx: &mut Context<'_, Self>,
        root: Id,
        content: Id,
        (kind, length): (Kind, u64),
    ) -> Result<(), ExchangeError> {
        let Some(bundle) = self.wanted.roots.get_mut(&root) else { return Ok(()) };
        bundle.now.remove(&content);
        bundle.completed_bytes += length;
        if content == root {
            bundle.length += length;
        }
        if kind == Kind::Directory {
            bundle.list(cx, content, length)?;
        }
        let next = bundle.queued.len().saturating_sub(CONCURRENT_CONTENTS_MAX.saturating_sub(bundle.now.len()));
        let next = bundle.queued.split_off(next);
        bundle.now.extend(&next);
        if bundle.now.is_empty() {
            let (contents, length) = (bundle.known.len() as u32, bundle.completed_bytes);
            self.wanted.roots.remove(&root);
            block_store::set_wanted(cx, root, None);
            cx.indicate(Indication::Complete { root, contents, length });
            return Ok(());
        }
        let providers = bundle.providers.clone();
        let others = self.exchanges.get(&content).map(|exchange| exchange.neighbors.keys().copied());
        let providers: Vec<PeerId> = providers.into_iter().chain(others.into_iter().flatten()).collect();
        next.into_iter().for_each(|content| self.start_exchange(cx, content, &providers));
        Ok(())
    }

    /// Reports the progress of all downloads to the layer above.
    pub(super) fn report(&mut self, cx: &mut Context<'_, Self>) {
        self.wanted.is_reporting = !self.wanted.roots.is_empty();
        if self.wanted.is_reporting {
            cx.set_timer(REPORT_INTERVAL, Timer::Report);
        }
        for (&root, bundle) in &self.wanted.roots {
            let (mut here, mut length, mut from) = (bundle.completed_bytes, bundle.length, 0);
            for (content, exchange) in
                bundle.now.iter().filter_map(|content| Some((content, self.exchanges.get(content)?)))
            {
                let (more, of, peers) = exchange.progress();
                here += more;
                length += if *content == root { of } else { 0 };
                from = from.max(peers);
            }
            let (contents, of) =
                ((bundle.known.len() - bundle.now.len() - bundle.queued.len()) as u32, bundle.known.len() as u32);
            cx.indicate(Indication::Progress { root, contents, of, here, length, from });
        }
        self.report_example(cx);
    }

    /// Returns the roots of the downloads that include `content`.
    pub(super) fn downloads_including(&mut self, content: Id) -> Vec<Id> {
        let waiting = self.wanted.roots.iter().filter(|(_, bundle)| bundle.known.contains(&content));
        waiting.map(|(&root, _)| root).collect()
    }

    /// Stops the torrent for `root` and deletes its blocks, and those of any directory entries still downloading.
    pub(super) fn forget(&mut self, cx: &mut Context<'_, Self>, root: Id) {
        self.forget_all(cx, root, BTreeSet::from([root]));
    }

    /// Deletes `root` recursively, except for anything reachable from `others`.
    pub(super) fn forget_except(&mut self, cx: &mut Context<'_, Self>, root: Id, others: &[Id]) {
        let kept = self.within(cx, others);
        let mut gone = self.within(cx, &[root]);
        gone.retain(|content| !kept.contains(content));
        self.forget_all(cx, root, gone);
    }

    fn forget_all(&mut self, cx: &mut Context<'_, Self>, root: Id, mut gone: BTreeSet<Id>) {
        gone.extend(self.wanted.roots.remove(&root).unwrap_or_default().now);
        gone.retain(|content| {
            let is_wanted = self.wanted.roots.values().any(|other| other.known.contains(content));
            !is_wanted && self.exchanges.remove(content).is_some()
        });
        let gone: Vec<Id> = gone.into_iter().collect();
        block_store::forget(cx, &gone, self.exchanges.keys().copied());
    }

    /// Returns `roots` and their descendants. Only completely downloaded directories are expanded.
    fn within(&self, cx: &Context<'_, Self>, roots: &[Id]) -> BTreeSet<Id> {
        let mut all = Bundle { known: roots.iter().copied().collect(), queued: roots.to_vec(), ..Bundle::default() };
        while let Some(content) = all.queued.pop() {
            if let Some(&Stage::Complete { kind: Kind::Directory, length }) =
                self.exchanges.get(&content).map(|exchange| &exchange.stage)
            {
                // An unreadable directory counts as empty.
                let _ = all.list(cx, content, length);
            }
        }
        all.known
    }
}

impl Bundle {
    /// Reads a stored directory and queues the entries not seen before.
    fn list(&mut self, cx: &Context<'_, Swarm>, root: Id, length: u64) -> Result<(), ExchangeError> {
        let expected = Expected { hash: root, kind: Some(Kind::Directory), length: Some(length) };
        let (mut reader, mut listing) = (Reader::new(expected), Listing::default());
        while let Some(next) = reader.next_hash() {
            let block = block_store::block(cx, next).ok_or(ExchangeError::Impossible("the disk has lost a block"))?;
            let entries = reader.give(&block).and_then(|data| listing.push(data)).map_err(|_| NO_DIRECTORY)?;
            for entry in entries {
                if self.known.insert(entry.root) {
                    self.queued.push(entry.root);
                    self.length = self.length.saturating_add(entry.length);
                }
            }
            if self.known.len() > CONTENTS_MAX {
                return Err(ExchangeError::Impossible("the directory is too large"));
            }
        }
        listing.finish().map_err(|_| NO_DIRECTORY)
    }
}

const NO_DIRECTORY: ExchangeError = ExchangeError::Impossible("the directory has invalid entries");
