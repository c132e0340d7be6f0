//! Devices that synchronize a folder while their users edit it, for the simulator.
//!
//! They run the real [rounds](super::State::round) on a model of a folder. A device sends its index to the others, so lost
//! and late messages stand for failed and stale reads of the ring.

mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::coverage::Coverage;
use rumormill_core::property::{Property, World};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire, parameters};
use serde::{Deserialize, Serialize};

use super::{Entry, Index, MassDeletion};
use crate::ring::Id;
use model::{Disk, Model};

const ROUND_EVERY: Duration = Duration::from_millis(100);
/// The resolution of a file's timestamps, in nanoseconds.
const TIMESTAMP_NANOS: u64 = 250_000_000;
/// The rounds in which a device can stop, after its user's last edit.
const ROUNDS_WITH_STOPS: u64 = 10;

/// A known mistake, which the model of the folder makes on the algorithm's behalf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    /// A replaced file is deleted without another look at it.
    Overwrites,
    /// The state is saved before the files are durable.
    SkipsFlush,
    /// A stamp is trusted within the tick in which the file was written.
    TrustsTimestamps,
}

const BUGS: [(Bug, &str); 3] =
    [(Bug::Overwrites, "overwrites"), (Bug::SkipsFlush, "skips-flush"), (Bug::TrustsTimestamps, "trusts-timestamps")];

/// The workload and its faults.
pub struct Config {
    writers: u64,
    edits: u64,
    /// The percentage of rounds in which the process is killed or the power fails.
    stops: u64,
    bug: Option<Bug>,
}

/// A published index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Published(Index);

impl Wire for Published {
    const MAX_BYTES: usize = 1 << 20;

    fn kind(&self) -> &'static str {
        "index"
    }
}

/// A device with its folder and its user.
#[derive(Clone, Default, Serialize)]
pub struct FolderSync {
    number: u32,
    #[serde(skip)]
    disk: Disk,
    #[serde(skip)]
    indexes: BTreeMap<PeerId, Index>,
    /// The rounds since the user's last edit.
    quiet_rounds: u64,
    /// The paths in the folder, for the lab's inspector.
    paths: Vec<String>,
}

impl Protocol for FolderSync {
    type Config = Config;
    type Message = Published;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.disk, self.quiet_rounds) = cx.load(b"disk").unwrap_or_default();
        self.disk.state.set_device(self.number.into());
        cx.set_timer(ROUND_EVERY, ());
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, from: PeerId, Published(index): Published) {
        self.indexes.insert(from, index);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let config = cx.config;
        let edits_max = if u64::from(self.number) <= config.writers { config.edits } else { 0 };
        let is_busy = self.disk.edits < edits_max || (edits_max == 0 && self.quiet_rounds < 2 * config.edits);
        self.quiet_rounds += u64::from(self.disk.edits >= edits_max);
        let stops = (is_busy || self.quiet_rounds < ROUNDS_WITH_STOPS) && cx.rng.below(100) < config.stops;
        let indexes: Vec<&Index> = self.indexes.values().collect();
        let mut state = self.disk.state.clone();
        let now = (cx.now.as_nanos() / TIMESTAMP_NANOS) as i64;
        self.disk.latest = self.disk.latest.max(now);
        let mut model = Model {
            now,
            ring: indexes
                .iter()
                .flat_map(|index| index.values())
                .filter_map(Entry::content)
                .map(|it| it.hash)
                .collect(),
            operations_left: if stops { cx.rng.below(16) } else { u64::MAX },
            disk: &mut self.disk,
            rng: &mut cx.rng,
            config,
            edits_max,
        };
        if model.rng.chance(0.5) {
            model.edit();
        }
        let result = state.round(&mut model, &indexes, MassDeletion::Confirm);
        if stops && model.rng.chance(0.5) {
            model.cut_power();
        }
        match result {
            Ok(report) => {
                if !report.conflicts.is_empty() {
                    cx.reach("a conflict copy is made");
                }
                cx.send_all(cx.neighbors.iter().copied(), &Published(state.index().clone()));
            }
            Err(_) => cx.reach("a round is interrupted"),
        }
        cx.save(b"disk", &(&self.disk, self.quiet_rounds));
        self.paths = self.disk.files.folder.keys().map(|path| String::from_utf8_lossy(path).into()).collect();
        cx.show_cell("Folders", "paths", self.paths.len());
        cx.show_cell("Folders", "conflict copies", self.conflict_copies().count());
        cx.show_cell("Folders", "edits", self.disk.edits);
        cx.set_timer(ROUND_EVERY, ());
    }
}

impl FolderSync {
    fn conflict_copies(&self) -> impl Iterator<Item = &String> {
        self.paths.iter().filter(|path| path.contains(".conflict-"))
    }

    /// Each path, with its content unless it is a directory.
    fn folder(&self) -> BTreeMap<String, Option<Id>> {
        let nodes = self.disk.files.folder.iter();
        nodes
            .map(|(path, node)| (String::from_utf8_lossy(path).into(), node.item.content().map(|it| it.hash)))
            .collect()
    }
}

fn no_edit_is_lost(world: &World<'_, FolderSync>) -> Result<(), String> {
    let accounted = world.all().flat_map(|peer| {
        let present = peer.state.folder().into_values().flatten();
        present.chain(peer.state.disk.superseded.iter().copied())
    });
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
    let Some(writer) = world.peer(1).filter(|_| world.config.writers == 1) else { return Ok(()) };
    let is_old = |content: &Option<Id>| content.is_some_and(|content| writer.state.disk.superseded.contains(&content));
    let revived = writer.state.folder().into_iter().find_map(|(path, content)| is_old(&content).then_some(path));
    revived
        .or_else(|| writer.state.conflict_copies().next().cloned())
        .map_or(Ok(()), |path| Err(format!("{path} has appeared")))
}

impl Launch for FolderSync {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            writers: parameters::count(parameters, "writers", 3, 1..=100)?,
            edits: parameters::count(parameters, "edits", 10, 0..=100)?,
            stops: parameters::count(parameters, "stops", 20, 0..=90)?,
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
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        ["a conflict copy is made", "a round is interrupted"].map(Coverage::reachable).into()
    }
}
