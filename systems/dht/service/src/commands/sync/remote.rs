//! A synchronized folder's keys on the ring.
//!
//! `sync/NAME` lists the device ids, one per line. `sync/NAME/DEVICE` lists two trees: the device's index, and
//! references that protect the indexed content from garbage collection. `sync/NAME/DEVICE/upload` holds an upload
//! checkpoint, and `sync/NAME/DEVICE/missing` lists the hashes that the device could not download.
//! `sync/NAME/DEVICE/claim` marks a device that [took the name unasked](super::claim).

use std::collections::BTreeSet;
use std::io::Read as _;

use anyhow::Context as _;
use rumormill_dht_protocol::content::{DATA_MAX, Kind};
use rumormill_dht_protocol::sync::{Entry, Index};

use super::transfer::{Blocks, Source, malformed};
use super::tree::{self, Node, Tree};
use crate::commands::client::{self, ClientError, Under};
use crate::ring::Id;

/// The header of an encoded index. Its version number covers all formats that sync stores on the ring.
const HEADER: &[u8] = b"rumormill-sync index 1\n";
pub(super) const INDEX_BYTES_MAX: u64 = 1 << 30;
/// The maximum number of re-uploads that a device requests at a time.
const REQUESTS_MAX: usize = 1024;
/// The maximum number of retries when a write replaces a key's siblings while they are being read.
const REREADS_MAX: usize = 20;

/// A device's index as stored on the ring.
struct Published {
    device: u64,
    /// The roots of two trees: the encoded index, and the references that protect its content from garbage collection.
    roots: [Node; 2],
    index: Index,
    encoded: Source,
}

pub(super) struct Remote {
    name: String,
    published: Vec<Published>,
    /// The devices in the ring's device list.
    listed: BTreeSet<u64>,
    /// The other devices whose indexes cannot be read, each with an error message.
    pub unreadable: Vec<(u64, String)>,
}

/// Reads all values of a key. Concurrent writes can leave more than one.
pub(super) fn values(blocks: &Blocks, key: &str) -> Result<Vec<Vec<u8>>, ClientError> {
    let (mut values, mut count, mut rereads) = (Vec::new(), 1, 0);
    while values.len() < count {
        let incoming = match blocks.client.read_source(client::Source::Key(key, values.len()), 0) {
            Err(ClientError::Missing(_)) => break,
            Err(ClientError::Refused(_)) if !values.is_empty() && rereads < REREADS_MAX => {
                (values, count, rereads) = (Vec::new(), 1, rereads + 1);
                continue;
            }
            incoming => incoming?,
        };
        count = incoming.values;
        let mut value = Vec::new();
        let read = incoming.reader().take(2 * DATA_MAX as u64).read_to_end(&mut value);
        read.map_err(|error| ClientError::Wrong(format!("cannot read {key}: {error}")))?;
        values.push(value);
    }
    Ok(values)
}

impl Remote {
    pub fn new(name: &str) -> Self {
        Self { name: format!("sync/{name}"), published: Vec::new(), listed: BTreeSet::new(), unreadable: Vec::new() }
    }

    pub fn key(&self, device: u64) -> String {
        format!("{}/{device:016x}", self.name)
    }

    pub fn indexes(&self) -> Vec<&Index> {
        self.published.iter().map(|published| &published.index).collect()
    }

    pub fn index_of(&self, device: u64) -> Option<&Index> {
        self.published.iter().find(|published| published.device == device).map(|published| &published.index)
    }

    /// Fetches the indexes that have changed. Returns true if any did, or if the device list no longer includes `own`.
    pub fn refresh(&mut self, blocks: &mut Blocks, own: u64) -> Result<bool, ClientError> {
        let text = String::from_utf8_lossy(&values(blocks, &self.name)?.join(&b'\n')).into_owned();
        let id = |line: &str| u64::from_str_radix(line, 16).ok().filter(|_| line.len() == 16);
        let listed: Option<BTreeSet<u64>> = text.lines().filter(|line| !line.is_empty()).map(id).collect();
        self.listed =
            listed.with_context(|| format!("the key {} holds something else; choose another --name", self.name))?;

        let (mut current, mut unreadable) = (Vec::new(), Vec::new());
        for device in self.devices(own) {
            for value in values(blocks, &self.key(device))? {
                match tree::decode(&value).and_then(|roots| <[Node; 2]>::try_from(roots).ok()) {
                    Some(roots) => current.push((device, roots)),
                    None => unreadable.push((device, malformed().to_string())),
                }
            }
        }
        let is_current = |published: &Published| current.contains(&(published.device, published.roots));
        let mut has_changed = !self.published.iter().all(is_current) || !self.listed.contains(&own);
        for &(device, roots) in &current {
            if !self.published.iter().any(|known| (known.device, known.roots) == (device, roots)) {
                match self.fetch(blocks, device, roots) {
                    Err(ClientError::Here(error)) => unreadable.push((device, error.to_string())),
                    fetched => {
                        self.published.push(fetched?);
                        has_changed = true;
                    }
                }
            }
        }
        // If this device's published index is unreadable, report a change so that the index is republished.
        has_changed |= unreadable.extract_if(.., |(device, _)| *device == own).count() > 0;
        self.unreadable = unreadable;
        self.published.retain(is_current);
        Ok(has_changed)
    }

    /// Whether a device has published an index, even an unreadable one.
    pub fn has_published(&self, device: u64) -> bool {
        self.index_of(device).is_some() || self.unreadable.iter().any(|(other, _)| *other == device)
    }

    pub fn devices(&self, own: u64) -> BTreeSet<u64> {
        self.published
            .iter()
            .map(|published| published.device)
            .chain(self.listed.iter().copied())
            .chain([own])
            .collect()
    }

    fn fetch(&self, blocks: &mut Blocks, device: u64, roots: [Node; 2]) -> Result<Published, ClientError> {
        let older = self.published.iter().find(|known| known.device == device).map(|known| &known.encoded);
        let chunks = blocks.chunks(roots[0], INDEX_BYTES_MAX, older.map(|older| &older.tree))?;
        let mut bytes = Vec::new();
        blocks.copy(&chunks, older, &mut bytes)?;
        let body = bytes.strip_prefix(HEADER).context("it has another format, perhaps of a later release")?;
        let index = postcard::from_bytes(body).map_err(|_| malformed())?;
        Ok(Published { device, roots, index, encoded: Source::of_bytes(bytes).map_err(anyhow::Error::from)? })
    }

    /// Adds this device to the ring's device list, and restores any devices that an older release dropped from it.
    pub fn register(&mut self, blocks: &Blocks, own: u64) -> Result<(), ClientError> {
        let devices = self.devices(own);
        if devices != self.listed {
            blocks
                .client
                .add_lines(&self.name, &devices.iter().map(|device| format!("{device:016x}\n")).collect::<String>())?;
            self.listed = devices;
        }
        Ok(())
    }

    /// Replaces a device's index. The content that it refers to must already have been sent.
    pub fn write_index(&mut self, blocks: &mut Blocks, device: u64, index: Index) -> Result<(), ClientError> {
        let own = self.published.iter().find(|published| published.device == device);
        if own.is_some_and(|own| own.index == index) {
            return Ok(());
        }
        let encoded = postcard::serialize_with_flavor(&index, HEADER.to_vec()).map_err(anyhow::Error::from)?;
        let (encoded, contents) = (Source::of_bytes(encoded).map_err(anyhow::Error::from)?, references(&index));
        let indexes = own.map(|own| &own.index).into_iter().chain([&index]);
        let mut stored: BTreeSet<Id> =
            indexes.flat_map(Index::values).filter_map(Entry::content).map(|it| it.hash).collect();
        for (position, source) in [&encoded, &contents].into_iter().enumerate() {
            if let Some(old) = own.map(|own| own.roots[position]).filter(|old| !stored.contains(&old.hash)) {
                blocks.note_shared(old, &source.tree, &mut stored)?;
            }
            blocks.put(source, source.tree.root, &mut stored, &mut |_, _| Ok(()))?;
        }
        let roots = [encoded.tree.root, contents.tree.root];
        blocks.write_listing(&self.key(device), &roots)?;
        self.published.retain(|published| published.device != device);
        self.published.push(Published { device, roots, index, encoded });
        Ok(())
    }

    /// Re-uploads any blocks of a device's published index that are missing from the ring.
    pub fn repair_index(&self, blocks: &mut Blocks, device: u64) -> Result<(), ClientError> {
        let mut own = self.published.iter().filter(|published| published.device == device);
        own.try_for_each(|own| {
            [&own.encoded, &references(&own.index)].into_iter().try_for_each(|it| blocks.put_missing(it))
        })
    }

    /// Asks the other devices to re-upload `wanted`, and returns the hashes whose re-upload any device has requested.
    pub fn exchange_requests(
        &self,
        blocks: &Blocks,
        own: u64,
        wanted: &BTreeSet<Id>,
    ) -> Result<BTreeSet<Id>, ClientError> {
        let wanted: Vec<u8> = wanted.iter().take(REQUESTS_MAX).flat_map(|hash| hash.to_bytes()).collect();
        let mut requested = BTreeSet::new();
        for device in self.devices(own) {
            let key = format!("{}/missing", self.key(device));
            let value = values(blocks, &key)?.concat();
            requested.extend(value.as_chunks().0.iter().map(|hash| Id::from_bytes(*hash)));
            match device == own && value != wanted {
                true if wanted.is_empty() => blocks.client.delete(&key)?,
                true => _ = blocks.client.write(Under::Key(&key), Kind::File, &mut &wanted[..])?,
                false => {}
            }
        }
        Ok(requested)
    }
}

/// Builds a tree that refers to every file in `index`.
fn references(index: &Index) -> Source {
    let contents: BTreeSet<Node> = index.values().filter_map(Entry::content).map(Node::from).collect();
    Source::of_listings(Tree::over(contents.into_iter().collect()))
}
