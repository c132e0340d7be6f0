//! A simulation of devices that synchronize a folder while their users edit it.
//!
//! They run the real [rounds](super::State::round) on a model of a folder. Peer 1 also hosts a model of the ring, so
//! lost and late messages model failed and stale requests, and a crash of peer 1 models a ring outage.

mod housekeeping;
mod model;
mod ring;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::coverage::Coverage;
use rumormill_core::property::{Peer, Property, World};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire, parameters};
use serde::{Deserialize, Serialize};

use super::{Index, MassDeletion, State};
use crate::ring::Id;
use housekeeping::{EVENTS, Event, Stage};
use model::{Disk, Model};
use ring::{Publication, Ring};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// The resolution of a file's timestamps, in nanoseconds.
const TIMESTAMP_NANOS: u64 = 250_000_000;
/// Crash injection continues for this many sync rounds after the user's last edit.
const ROUNDS_WITH_STOPS: u64 = 10;
const RING_HOST: u32 = 1;
/// The time (on the ring host's clock) after which the ring loses no more content, so that folders can converge.
const LOSSES_UNTIL_NANOS: u64 = 3_000_000_000;

const COLLECTED: &str = "an upload is collected before it is published";
const HOUSEKEEPING: &str = "a user hides or restores files";

/// An injected bug. It is implemented in the model, so the algorithm stays unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    /// A replaced file is deleted without checking it for concurrent edits.
    Overwrites,
    /// The state is saved before the files are durable.
    SkipsFlush,
    /// A file's cached attributes are trusted even if the file was written in the current clock tick.
    TrustsTimestamps,
    /// A missing file is treated as deleted even if it was hidden from the previous scan.
    TrustsAbsence,
    /// A restored folder's index is assumed to match its files.
    TrustsCopies,
    /// An index is published without verifying that the uploaded content is still on the ring.
    SkipsVerification,
    /// Content that the ring lacks is not uploaded again.
    NeverRepairs,
    /// A device replaces the list of devices instead of adding to it.
    OverwritesDevices,
}

const BUGS: [(Bug, &str); 8] = [
    (Bug::Overwrites, "overwrites"),
    (Bug::SkipsFlush, "skips-flush"),
    (Bug::TrustsTimestamps, "trusts-timestamps"),
    (Bug::TrustsAbsence, "trusts-absence"),
    (Bug::TrustsCopies, "trusts-copies"),
    (Bug::SkipsVerification, "skips-verification"),
    (Bug::NeverRepairs, "never-repairs"),
    (Bug::OverwritesDevices, "overwrites-devices"),
];

/// The workload and its faults.
pub struct Config {
    writers: u64,
    edits: u64,
    /// The percentage of rounds in which the process is killed or the power fails.
    stops: u64,
    event: Option<Event>,
    bug: Option<Bug>,
}

/// A message between a device and the simulated ring: a request or its response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Published(Step);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Step {
    /// Requests the ring's state if it is newer than this version.
    Read(Option<u64>),
    Snapshot(Box<Ring>),
    Upload(Box<Publication>),
    Uploaded(Box<Publication>),
    Publish(Box<Publication>),
}

impl Wire for Published {
    const MAX_BYTES: usize = 1 << 20;

    fn kind(&self) -> &'static str {
        match self.0 {
            Step::Read(_) => "read",
            Step::Snapshot(_) => "snapshot",
            Step::Upload(_) => "upload",
            Step::Uploaded(_) => "uploaded",
            Step::Publish(_) => "index",
        }
    }
}

/// A simulated device, including its folder and the user who edits it.
#[derive(Clone, Default, Serialize)]
pub struct FolderSync {
    number: u32,
    #[serde(skip)]
    disk: Disk,
    /// The ring's authoritative state, used only on the peer that hosts it.
    #[serde(skip)]
    ring: Ring,
    /// This device's latest snapshot of the ring.
    #[serde(skip)]
    snapshot: Option<Ring>,
    rounds: u64,
    /// The number of sync rounds since the user's last edit.
    quiet_rounds: u64,
    /// The paths in the folder, for display in the web UI's state inspector.
    paths: Vec<String>,
}

impl Protocol for FolderSync {
    type Config = Config;
    type Message = Published;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.disk, self.rounds, self.quiet_rounds) = cx.load(b"disk").unwrap_or_default();
        self.ring = cx.load(b"ring").unwrap_or_default();
        if self.disk.state.device() == 0 {
            self.disk.state.set_device(self.number.into());
        }
        cx.set_timer(ROUND_EVERY, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Published(step): Published) {
        match step {
            Step::Read(version) if version < Some(self.ring.version) => {
                cx.send(from, Published(Step::Snapshot(self.ring.clone().into())));
            }
            Step::Snapshot(ring) if self.snapshot.as_ref().is_none_or(|known| known.version < ring.version) => {
                self.snapshot = Some(*ring);
            }
            Step::Read(_) | Step::Snapshot(_) => {}
            Step::Upload(publication) => {
                self.change_ring(cx, |ring, _| ring.contents.extend(&publication.uploads));
                cx.send(from, Published(Step::Uploaded(publication)));
            }
            Step::Uploaded(publication) => cx.send(from, Published(Step::Publish(publication))),
            Step::Publish(publication) => {
                if !publication.uploads.is_subset(&self.ring.contents) {
                    cx.reach(COLLECTED);
                }
                self.change_ring(cx, |ring, cx| ring.publish(*publication, cx.config.bug));
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        if self.number == RING_HOST && cx.rng.chance(0.1) {
            self.change_ring(cx, |ring, cx| {
                ring.collect_garbage();
                if cx.config.event == Some(Event::LostContent) && cx.now.as_nanos() < LOSSES_UNTIL_NANOS {
                    ring.lose_contents(&mut cx.rng);
                }
            });
        }
        if let Some(ring) = self.snapshot.take() {
            self.round(cx, &ring);
            self.snapshot = Some(ring);
        }
        cx.send_to(RING_HOST, Published(Step::Read(self.snapshot.as_ref().map(|ring| ring.version))));
        cx.set_timer(ROUND_EVERY, ());
    }
}

impl FolderSync {
    fn change_ring(&mut self, cx: &mut Context<'_, Self>, change: impl FnOnce(&mut Ring, &mut Context<'_, Self>)) {
        change(&mut self.ring, cx);
        self.ring.version += 1;
        cx.save(b"ring", &self.ring);
    }

    fn round(&mut self, cx: &mut Context<'_, Self>, ring: &Ring) {
        let config = cx.config;
        let edits_max = if u64::from(self.number) <= config.writers { config.edits } else { 0 };
        let is_busy = self.disk.edits < edits_max || (edits_max == 0 && self.quiet_rounds < 2 * config.edits);
        self.quiet_rounds += u64::from(self.disk.edits >= edits_max);
        self.rounds += 1;
        let stops = (is_busy || self.quiet_rounds < ROUNDS_WITH_STOPS) && cx.rng.below(100) < config.stops;
        let now = (cx.now.as_nanos() / TIMESTAMP_NANOS) as i64;
        self.disk.latest = self.disk.latest.max(now);
        let own = ring.published.get(&self.disk.state.device()).filter(|own| own.index == *self.disk.state.index());
        let safe = &ring::contents(own.map(|own| &own.index)) & &ring.contents;
        let is_published = own.is_some() && self.contents().is_subset(&safe);
        let mut model = Model {
            now,
            ring: &ring.contents,
            missing: BTreeSet::new(),
            operations_left: if stops { cx.rng.below(16) } else { u64::MAX },
            disk: &mut self.disk,
            rng: &mut cx.rng,
            config,
            edits_max,
        };
        let has_begun = model.advance_event(is_published);
        if model.rng.chance(0.5) {
            model.edit();
        }
        let mut state = model.disk.state.clone();
        let indexes: Vec<&Index> = ring.visible(state.device()).map(|published| &published.index).collect();
        let result = state.round(&mut model, &indexes, MassDeletion::Confirm);
        if stops && model.rng.chance(0.5) {
            model.cut_power();
        }
        let missing = model.missing;
        if has_begun {
            cx.reach(HOUSEKEEPING);
        }
        match result {
            Ok(report) => {
                if !report.conflicts.is_empty() {
                    cx.reach("a conflict copy is made");
                }
                if let Stage::Hidden { is_seen } = &mut self.disk.stage {
                    *is_seen = true;
                }
                self.publish(cx, ring, &state, missing);
            }
            Err(_) => cx.reach("a round is interrupted"),
        }
        cx.save(b"disk", &(&self.disk, self.rounds, self.quiet_rounds));
        self.paths = self.disk.files.folder.keys().map(|path| String::from_utf8_lossy(path).into()).collect();
        cx.show_cell("Folders", "paths", self.paths.len());
        cx.show_cell("Folders", "conflict copies", self.conflict_copies().count());
        cx.show_cell("Folders", "edits", self.disk.edits);
    }

    /// Publishes the index if anything changed, uploading new content and any that a device reported as missing.
    fn publish(&self, cx: &mut Context<'_, Self>, ring: &Ring, state: &State, missing: BTreeSet<Id>) {
        let (device, local) = (state.device(), self.contents());
        let (own, stored) = (ring.published.get(&device), ring::contents(ring.visible(device).map(|it| &it.index)));
        let index = state.publication(own.map(|own| &own.index), |_, entry| {
            entry.content().is_none_or(|content| stored.contains(&content.hash) || local.contains(&content.hash))
        });
        let mut uploads = &ring::contents([&index]) - &stored;
        if cx.config.bug != Some(Bug::NeverRepairs) {
            let wanted = ring.visible(device).flat_map(|published| &published.missing);
            uploads.extend(wanted.filter(|content| local.contains(content) && !ring.contents.contains(content)));
        }
        let is_current = own.is_some_and(|own| own.index == index && own.missing == missing);
        if !is_current || !uploads.is_empty() || !ring.devices.contains(&device) {
            let devices = ring.devices.iter().copied().chain([device]).collect();
            let publication = Publication { device, round: self.rounds, devices, index, uploads, missing };
            cx.send_to(RING_HOST, Published(Step::Upload(publication.into())));
        }
    }

    fn contents(&self) -> BTreeSet<Id> {
        self.disk.files.folder.values().filter_map(|node| node.item.content()).map(|content| content.hash).collect()
    }

    fn conflict_copies(&self) -> impl Iterator<Item = &String> {
        self.paths.iter().filter(|path| path.contains(".conflict-"))
    }

    /// Returns each path's content hash, or `None` for a directory.
    fn folder(&self) -> BTreeMap<String, Option<Id>> {
        let nodes = self.disk.files.folder.iter();
        nodes
            .map(|(path, node)| (String::from_utf8_lossy(path).into(), node.item.content().map(|it| it.hash)))
            .collect()
    }
}

fn no_edit_is_lost(world: &World<'_, FolderSync>) -> Result<(), String> {
    let accounted = world.all().flat_map(|peer| &peer.state.contents() | &peer.state.disk.superseded);
    let accounted: BTreeSet<Id> = accounted.collect();
    match world.all().find(|peer| !peer.state.disk.written.is_subset(&accounted)) {
        Some(peer) => Err(format!("an edit at peer {} is in no folder, and no user has replaced it", peer.seat.peerid)),
        None => Ok(()),
    }
}

fn folders_converge(world: &World<'_, FolderSync>) -> Result<(), String> {
    let folders: Vec<_> = world.peers().map(|peer| (peer.seat.peerid, peer.state.folder())).collect();
    folders.array_windows().try_for_each(|[(one, first), (other, second)]| {
        match first.keys().chain(second.keys()).find(|path| first.get(*path) != second.get(*path)) {
            Some(path) => Err(format!("peers {one} and {other} differ at {path}")),
            None => Ok(()),
        }
    })
}

fn one_writer_has_no_conflict(world: &World<'_, FolderSync>) -> Result<(), String> {
    // The other scenarios deliberately restore old files, so this property does not apply to them.
    let applies = world.config.writers == 1 && world.config.event.is_none_or(|event| event == Event::LostContent);
    let Some(writer) = world.peer(1).filter(|_| applies) else { return Ok(()) };
    let is_old = |content: &Option<Id>| content.is_some_and(|content| writer.state.disk.superseded.contains(&content));
    let revived = writer.state.folder().into_iter().find_map(|(path, content)| is_old(&content).then_some(path));
    revived
        .or_else(|| writer.state.conflict_copies().next().cloned())
        .map_or(Ok(()), |path| Err(format!("{path} has appeared")))
}

fn uploads_are_readable(peer: &Peer<'_, FolderSync>) -> Result<(), String> {
    peer.state
        .ring
        .unreadable
        .map_or(Ok(()), |device| Err(format!("device {device} has published content that is gone")))
}

fn devices_are_listed(peer: &Peer<'_, FolderSync>) -> Result<(), String> {
    let Ring { devices, published, .. } = &peer.state.ring;
    let unlisted = published.keys().find(|device| !devices.contains(device));
    unlisted.map_or(Ok(()), |device| Err(format!("device {device} has published, but no other can find its index")))
}

impl Launch for FolderSync {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            writers: parameters::count(parameters, "writers", 3, 1..=100)?,
            edits: parameters::count(parameters, "edits", 10, 0..=100)?,
            stops: parameters::count(parameters, "stops", 20, 0..=90)?,
            event: parameters::choice(parameters, "event", &EVENTS)?,
            bug: parameters::choice(parameters, "bug", &BUGS)?,
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { number: seat.peerid, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::eventually("no_edit_is_lost", "every edit survives until a user replaces it", no_edit_is_lost),
            Property::eventually("folders_converge", "all folders are equal", folders_converge),
            Property::eventually(
                "one_writer_has_no_conflict",
                "with one writer, there is no conflict copy and nothing old returns",
                one_writer_has_no_conflict,
            ),
            Property::always_each(
                "uploads_are_readable",
                "what a device has uploaded is there when it publishes",
                uploads_are_readable,
            ),
            Property::always_each(
                "devices_are_listed",
                "every device that has published is in the list",
                devices_are_listed,
            ),
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        ["a conflict copy is made", "a round is interrupted", COLLECTED, HOUSEKEEPING].map(Coverage::reachable).into()
    }
}
