//! A synchronized folder's keys on the ring.
//!
//! `sync/NAME` lists the devices, one id on each line. `sync/NAME/DEVICE` is a listing of two trees: the device's index, and
//! all content in that index, which keeps it from garbage collection. `sync/NAME/DEVICE/upload` keeps an unfinished upload.

use std::collections::BTreeSet;
use std::io::Read as _;

use anyhow::{Context as _, anyhow};
use rumormill_dht_protocol::content::{DATA_MAX, Kind};
use rumormill_dht_protocol::sync::{Entry, Index, Path};

use super::transfer::{Blocks, Source, malformed};
use super::tree::{self, Node, Tree};
use crate::commands::client::{self, ClientError, Under};
use crate::ring::Id;

/// What an encoded index begins with. The number is the version of all formats on the ring.
const HEADER: &[u8] = b"rumormill-sync index 1\n";
const INDEX_BYTES_MAX: u64 = 1 << 30;
/// An upload records its progress after this many bytes, or after more when there is much to record.
const CHECKPOINT_BYTES: u64 = 16 << 20;

/// A device's index, as the ring has it.
struct Published {
    device: u64,
    /// The roots of the encoded index and of the tree of its contents.
    roots: [Node; 2],
    index: Index,
    encoded: Source,
}

pub(super) struct Remote {
    name: String,
    published: Vec<Published>,
    /// The devices that the list on the ring names.
    listed: BTreeSet<u64>,
}

/// The values of a key: none, one, or several after concurrent writes.
fn values(blocks: &Blocks, key: &str) -> Result<Vec<Vec<u8>>, ClientError> {
    let (mut values, mut count) = (Vec::new(), 1);
    while values.len() < count {
        let incoming = match blocks.client.read_source(client::Source::Key(key, values.len()), 0) {
            Err(ClientError::Missing(_)) => break,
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

fn write_listing(blocks: &mut Blocks, key: &str, children: &[Node]) -> Result<(), ClientError> {
    blocks.flush()?;
    blocks.client.write(Under::Key(key), Kind::Directory, &mut &tree::encode(children)[..]).map(drop)
}

impl Remote {
    pub fn new(name: &str) -> Self {
        Self { name: format!("sync/{name}"), published: Vec::new(), listed: BTreeSet::new() }
    }

    fn key(&self, device: u64) -> String {
        format!("{}/{device:016x}", self.name)
    }

    pub fn indexes(&self) -> Vec<&Index> {
        self.published.iter().map(|published| &published.index).collect()
    }

    /// Reads the indexes that have changed. Returns whether any has, or the ring no longer lists `own`.
    pub fn refresh(&mut self, blocks: &mut Blocks, own: u64) -> Result<bool, ClientError> {
        let text = String::from_utf8_lossy(&values(blocks, &self.name)?.join(&b'\n')).into_owned();
        let id = |line: &str| u64::from_str_radix(line, 16).ok().filter(|_| line.len() == 16);
        let listed: Option<BTreeSet<u64>> = text.lines().filter(|line| !line.is_empty()).map(id).collect();
        self.listed =
            listed.with_context(|| format!("the key {} holds something else; choose another --name", self.name))?;

        let mut current = Vec::new();
        for device in self.devices(own) {
            for value in values(blocks, &self.key(device))? {
                let roots = tree::decode(&value).and_then(|roots| <[Node; 2]>::try_from(roots).ok());
                current.push((device, roots.with_context(|| self.unreadable(device))?));
            }
        }
        let is_current = |published: &Published| current.contains(&(published.device, published.roots));
        let mut has_changed = !self.published.iter().all(is_current) || !self.listed.contains(&own);
        for &(device, roots) in &current {
            if !self.published.iter().any(|known| (known.device, known.roots) == (device, roots)) {
                let published = self.fetch(blocks, device, roots).map_err(|error| match error {
                    ClientError::Here(error) => error.context(self.unreadable(device)).into(),
                    other => other,
                })?;
                self.published.push(published);
                has_changed = true;
            }
        }
        self.published.retain(is_current);
        Ok(has_changed)
    }

    /// A concurrent write can drop a device from the list, so each device adds all that it knows.
    fn devices(&self, own: u64) -> BTreeSet<u64> {
        self.published
            .iter()
            .map(|published| published.device)
            .chain(self.listed.iter().copied())
            .chain([own])
            .collect()
    }

    fn unreadable(&self, device: u64) -> String {
        format!("cannot read a device's index; if that lasts, run `rumormill ring delete {}`", self.key(device))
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

    /// Uploads what the ring lacks of an index, and then publishes it. Returns the files that could not be read: those
    /// keep their earlier entries.
    pub fn publish(
        &mut self,
        blocks: &mut Blocks,
        (device, index): (u64, &Index),
        open: &mut dyn FnMut(&[u8], Id) -> std::io::Result<Source>,
    ) -> Result<Vec<(Path, String)>, ClientError> {
        if self.devices(device) != self.listed {
            let list: String = self.devices(device).iter().map(|device| format!("{device:016x}\n")).collect();
            blocks.client.write(Under::Key(&self.name), Kind::File, &mut list.as_bytes())?;
        }
        let own = self.published.iter().find(|published| published.device == device);
        if own.is_some_and(|own| own.index == *index) {
            return Ok(Vec::new());
        }
        let contents = self.published.iter().flat_map(|published| published.index.values().filter_map(Entry::content));
        let mut stored: BTreeSet<Id> = contents.map(|content| content.hash).collect();
        let mut checkpoint = Checkpoint::load(blocks, format!("{}/upload", self.key(device)))?;
        stored.extend(checkpoint.done.iter().map(|node| node.hash));

        let (mut complete, mut problems) = (index.clone(), Vec::new());
        for (path, content) in index.iter().filter_map(|(path, entry)| Some((path, entry.content()?))) {
            if stored.contains(&content.hash) {
                continue;
            }
            let earlier = own.and_then(|own| own.index.get(path));
            let mut upload = || {
                let source = open(path, content.hash).map_err(anyhow::Error::from)?;
                if source.tree.content() != content {
                    return Err(anyhow!("it changed while it was read").into());
                }
                if let Some(old) = earlier.and_then(Entry::content) {
                    blocks.note_shared(old.into(), &source.tree, &mut stored)?;
                }
                blocks.put(&source, content.into(), &mut stored, &mut |blocks, node| checkpoint.add(blocks, node))?;
                checkpoint.add(blocks, content.into())
            };
            match upload() {
                Err(ClientError::Here(error)) => {
                    problems.push((path.clone(), error.to_string()));
                    complete.remove(path);
                    complete.extend(earlier.map(|earlier| (path.clone(), earlier.clone())));
                }
                uploaded => uploaded?,
            }
        }

        let contents: BTreeSet<Node> = complete.values().filter_map(Entry::content).map(Node::from).collect();
        let encoded = postcard::to_extend(&complete, HEADER.to_vec()).map_err(anyhow::Error::from)?;
        let encoded = Source::of_bytes(encoded).map_err(anyhow::Error::from)?;
        let contents = Source::of_listings(Tree::over(contents.into_iter().collect()));
        for (position, source) in [&encoded, &contents].into_iter().enumerate() {
            if let Some(old) = own.map(|own| own.roots[position]).filter(|old| !stored.contains(&old.hash)) {
                blocks.note_shared(old, &source.tree, &mut stored)?;
            }
            blocks.put(source, source.tree.root, &mut stored, &mut |_, _| Ok(()))?;
        }
        let roots = [encoded.tree.root, contents.tree.root];
        write_listing(blocks, &self.key(device), &roots)?;
        self.published.retain(|published| published.device != device);
        self.published.push(Published { device, roots, index: complete, encoded });
        if checkpoint.is_on_ring {
            blocks.client.delete(&checkpoint.key)?;
        }
        Ok(problems)
    }
}

/// The files and listings that an upload has completed. A key refers to them, so the next attempt can skip them.
struct Checkpoint {
    key: String,
    done: Vec<Node>,
    /// The blocks that earlier checkpoints of this attempt have stored.
    written: BTreeSet<Id>,
    /// The bytes that had been sent at the last checkpoint.
    saved_at: u64,
    is_on_ring: bool,
}

impl Checkpoint {
    /// The saved nodes are the data of a tree, beside a second tree that refers to them.
    fn load(blocks: &mut Blocks, key: String) -> Result<Self, ClientError> {
        let value = values(blocks, &key)?.pop();
        let (mut done, is_on_ring) = (Vec::new(), value.is_some());
        if let Some([list, _]) = value.and_then(|value| <[Node; 2]>::try_from(tree::decode(&value)?).ok()) {
            let mut bytes = Vec::new();
            match blocks.chunks(list, INDEX_BYTES_MAX, None).and_then(|chunks| blocks.copy(&chunks, None, &mut bytes)) {
                Err(ClientError::Here(_)) => {}
                read => done = read.map(|()| postcard::from_bytes(&bytes).unwrap_or_default())?,
            }
        }
        Ok(Self { key, done, written: BTreeSet::new(), saved_at: blocks.traffic.sent, is_on_ring })
    }

    fn add(&mut self, blocks: &mut Blocks, node: Node) -> Result<(), ClientError> {
        self.done.push(node);
        if blocks.traffic.sent - self.saved_at < CHECKPOINT_BYTES.max(1000 * self.done.len() as u64) {
            return Ok(());
        }
        self.written.extend(self.done.iter().map(|node| node.hash));
        let list = postcard::to_stdvec(&self.done).map_err(anyhow::Error::from)?;
        let list = Source::of_bytes(list).map_err(anyhow::Error::from)?;
        let references = Source::of_listings(Tree::over(self.done.clone()));
        for source in [&list, &references] {
            blocks.put(source, source.tree.root, &mut self.written, &mut |_, _| Ok(()))?;
        }
        write_listing(blocks, &self.key, &[list.tree.root, references.tree.root])?;
        (self.saved_at, self.is_on_ring) = (blocks.traffic.sent, true);
        Ok(())
    }
}
