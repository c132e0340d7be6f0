//! The file systems of a container that are not on its own disk: each tmpfs, and the volumes that it shares.
//!
//! Each host has a replica of a shared volume. It passes its events on, and gets those of the others before it runs
//! again. Hosts take turns, so the replicas behave like one file system, with atomic renames and appends.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rumormill_core::plan::Situation;

use super::durability::Unsynced;
use super::image::{Change, InodeTable};
use super::journal::Event;
use super::mounts::split;
use super::{FileSystem, LowerFile, Node, Owner, ROOT};

/// The nodes of volumes lie between the host's own and those of the lower layer. Each volume has a range of them.
const VOLUME_NODES: std::ops::Range<Node> = 1 << 51..1 << 52;
const NODES_PER_VOLUME: Node = 1 << 32;

/// A file system that is not on one host's disk.
pub struct Volume {
    /// The same on all hosts, and less than 2^19.
    pub number: u32,
    /// Whether it outlives a host. If not, it is a tmpfs.
    pub is_shared: bool,
    /// What it starts with, as paths of the lower layer. The first is its root, and a directory precedes its entries.
    pub files: Vec<(Vec<u8>, LowerFile, Owner)>,
}

#[derive(Clone)]
pub(super) struct Replica {
    volume: Arc<Volume>,
    pub files: FileSystem,
    /// Whether another host has ever kept this one's changes from being lost.
    was_overtaken: bool,
    /// The encoded events that other hosts have yet to get.
    outbox: Vec<Vec<u8>>,
}

/// What programs can notice of another host's event.
pub(crate) enum Noticed {
    Nothing,
    Change(Change),
    /// Any file may now be as it was earlier.
    PowerCut,
}

/// Returns the number of the volume that has a node.
pub(crate) fn volume_of(node: Node) -> Option<u32> {
    VOLUME_NODES.contains(&node).then(|| ((node - VOLUME_NODES.start) / NODES_PER_VOLUME) as u32)
}

impl Volume {
    pub(super) fn node(&self, index: usize) -> Node {
        VOLUME_NODES.start + Node::from(self.number) * NODES_PER_VOLUME + index as Node
    }
}

fn change_of(event: &Event) -> Option<&Change> {
    match event {
        Event::Change(change, ..) => Some(change),
        Event::Create(_, _, naming) => change_of(naming.as_ref()?),
        Event::Dated(_, event) => change_of(event),
        _ => None,
    }
}

impl Replica {
    fn new(volume: &Arc<Volume>, situation: Situation) -> Self {
        let mut files = FileSystem::new(&[], Owner::ROOT, situation);
        let mut nodes = BTreeMap::new();
        for (index, (path, file, owner)) in volume.files.iter().enumerate() {
            let (node, (parent, name)) = (volume.node(index), split(path));
            let mut inode = file.inode(path, *owner);
            inode.is_volatile = !volume.is_shared;
            if inode.is_directory() {
                inode.origin = None;
            }
            for image in files.both_images() {
                image.insert(node, inode.clone());
                image.link(&(nodes.get(parent).copied().unwrap_or(ROOT), name.into()), node);
            }
            nodes.insert(&path[..], node);
        }
        files.last_node = volume.node(volume.files.len());
        Self { volume: Arc::clone(volume), files, was_overtaken: false, outbox: Vec::new() }
    }

    /// A real power cut would end all hosts of a volume. So those that go on lose nothing that they have written.
    fn spare_survivors(&mut self, has_power: impl Fn(u32) -> bool) {
        let is_theirs = |it: &Unsynced| it.other_host.is_some_and(&has_power);
        let at_risk = |files: &FileSystem| files.disk.unsynced().iter().filter(|it| !is_theirs(it)).count();
        let before = at_risk(&self.files);
        let touched = self.files.disk.unsynced().iter().filter(|it| is_theirs(it)).flat_map(|it| it.change.nodes());
        let named = BTreeSet::from_iter(touched.flat_map(|node| self.files.ancestors(node)));
        self.files.disk.sync_with_bases(is_theirs, &named, &self.files.current);
        self.was_overtaken |= at_risk(&self.files) < before;
    }

    pub fn record(&mut self, event: Event) {
        self.outbox.extend(self.volume.is_shared.then(|| postcard::to_vec(&event).unwrap_or_default()));
        self.files.apply(event);
    }
}

impl FileSystem {
    pub(super) fn add_volume(&mut self, volume: &Arc<Volume>) {
        self.volumes.entry(volume.number).or_insert_with(|| Replica::new(volume, self.situation));
    }

    /// Empties each tmpfs. No process may be left.
    pub(crate) fn reset_tmpfs(&mut self) {
        for replica in self.volumes.values_mut().filter(|replica| !replica.volume.is_shared) {
            *replica = Replica::new(&replica.volume, self.situation);
        }
    }

    /// Returns the file system that has a node, unless that is of the lower layer.
    pub(super) fn home_of(&self, node: Node) -> &Self {
        volume_of(node).and_then(|number| self.volumes.get(&number)).map_or(self, |replica| &replica.files)
    }

    pub(super) fn image_of(&mut self, node: Node) -> &mut InodeTable {
        let replica = volume_of(node).and_then(|number| self.volumes.get_mut(&number));
        replica.map_or(&mut self.current, |replica| &mut replica.files.current)
    }

    pub(crate) fn shared_volumes(&self) -> impl Iterator<Item = u32> {
        self.volumes.values().filter(|replica| replica.volume.is_shared).map(|replica| replica.volume.number)
    }

    /// Returns the number of the shared volume that has a node.
    pub(crate) fn shared_volume_of(&self, node: Node) -> Option<u32> {
        volume_of(node).filter(|number| self.volumes.get(number).is_some_and(|replica| replica.volume.is_shared))
    }

    pub(crate) fn take_shared_events(&mut self) -> Vec<(u32, Vec<u8>)> {
        self.volumes
            .iter_mut()
            .flat_map(|(&number, it)| it.outbox.drain(..).map(move |event| (number, event)))
            .collect()
    }

    /// Applies an event of another host, or of an earlier life of this one.
    pub(crate) fn apply_shared_event(&mut self, volume: u32, event: &[u8], other_host: Option<u32>) -> Noticed {
        let (Some(replica), Ok(event)) = (self.volumes.get_mut(&volume), postcard::from_bytes(event)) else {
            return Noticed::Nothing;
        };
        let noticed = match &event {
            Event::Checkpoint(_) => Noticed::PowerCut,
            other => change_of(other).cloned().map_or(Noticed::Nothing, Noticed::Change),
        };
        replica.files.apply(event);
        match noticed {
            Noticed::Nothing => {}
            Noticed::Change(_) => replica.files.disk.attribute_latest(other_host),
            Noticed::PowerCut => (0..self.mounts.len()).for_each(|index| self.attach(index)),
        }
        noticed
    }

    /// Loses some of what the hosts without power have not synced, and describes each loss. The others get the whole result.
    pub(crate) fn cut_power_of_volumes(
        &mut self,
        seed: u64,
        has_power: impl Fn(u32) -> bool,
        is_spared: impl Fn(u32) -> bool,
    ) -> Vec<String> {
        let mut losses = Vec::new();
        for replica in self.volumes.values_mut().filter(|it| !it.files.disk.is_clean()) {
            replica.spare_survivors(&has_power);
            if replica.files.disk.is_clean() {
                continue;
            }
            if is_spared(replica.volume.number) {
                replica.was_overtaken = true;
                continue;
            }
            losses.extend(replica.files.cut_power(seed));
            replica.files.write_checkpoint();
            replica.outbox.extend(std::mem::take(&mut replica.files.journal).pop().map(|record| record.value));
        }
        losses
    }

    /// Returns the paths of the volumes in which other hosts have spared some of this one's changes.
    pub(crate) fn overtaken_volumes(&self) -> impl Iterator<Item = &[u8]> {
        let was_overtaken = |node| volume_of(node).is_some_and(|number| self.volumes[&number].was_overtaken);
        self.mounted_volumes().filter(move |(_, node)| was_overtaken(*node)).map(|(path, _)| path)
    }
}
