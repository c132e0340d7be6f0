//! The format of a saved run: a version byte, then postcard data in a layout that is independent of shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::plan::{Conditions, Fault};
use rumormill_core::wire;
use rumormill_core::{PeerId, Protocol};
use serde::{Deserialize, Serialize};

use super::{Engine, Scheduler};
use crate::event::{EventOf, Hold, Input, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::peers::PeerMeta;
use crate::peers::backlog::Backlog;
use crate::peers::clock::Clock;
use crate::peers::disk::{Behind, Disk, FaultState, Held};
use crate::peers::targets::TargetState;
use crate::settings::{Settings, SettingsError};
use crate::shard::buffer::Effect;
use crate::shard::{HeldEffect, Shard, Tally};

/// The format version, which is the first byte of a saved run.
pub(crate) const VERSION: u8 = 4;

/// The last format version without disk fault states.
pub(crate) const WITHOUT_DISK_FAULTS: u8 = 2;

/// The last format version without the [`Pending`] section.
pub(crate) const WITHOUT_PENDING: u8 = 3;

/// In the saved event list, this sentinel time marks a message that an intercept rule is holding back.
pub(crate) const HELD_UNTIL_RELEASE: u64 = u64::MAX;

/// A run could not be saved.
#[derive(Debug, thiserror::Error)]
#[error("the run cannot be encoded: {why}")]
pub struct SaveError {
    why: String,
    source: Option<wire::EncodeError>,
}

impl SaveError {
    pub(crate) fn unsupported_plan() -> Self {
        let why =
            "its plan has a nemesis, clients, aimed faults, final reads or sessions, or a peer has just been killed with \
             writes pending; take a snapshot() instead, or save a run of its concrete_plan() without sessions"
                .into();
        Self { why, source: None }
    }
}

impl From<wire::EncodeError> for SaveError {
    fn from(error: wire::EncodeError) -> Self {
        Self { why: error.to_string(), source: Some(error) }
    }
}

/// The reason why a saved run could not be loaded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LoadError {
    /// The run was saved in another format version.
    #[error("stored in format {found}; this build reads formats {WITHOUT_DISK_FAULTS} to {VERSION}")]
    Version {
        /// The version of the input.
        found: u8,
    },
    /// The input is not an encoded run of this protocol.
    #[error("not a stored run of this protocol: {}", wire::describe(.0))]
    Malformed(#[from] wire::DecodeError),
    /// The parts of the input contradict each other.
    #[error("not a stored run: {0}")]
    Inconsistent(&'static str),
    /// The saved settings are invalid.
    #[error("not a stored run: {0}")]
    Settings(#[from] SettingsError),
}

/// The protocol-independent part of a saved run. The body, with peer states and events, follows it.
#[derive(Serialize, Deserialize)]
pub struct Head {
    #[serde(with = "crate::settings::StoredSettings")]
    pub(crate) settings: Settings,
    pub(crate) scheduler: Scheduler,
    pub(crate) tally: Tally,
    pub(crate) begun: bool,
    /// Each fault with its time and whether it has been applied.
    pub(crate) timeline: Vec<(u64, Fault, bool)>,
    /// The timeline indices of the active network faults, in order.
    pub(crate) network: Vec<u32>,
    pub(crate) conditions: Conditions,
    /// The drain times of link queues, and the expiry times of NAT mappings.
    pub(crate) link_queues: Vec<(u64, u64)>,
    pub(crate) books: Vec<PeerMeta>,
    pub(crate) clocks: BTreeMap<u32, Clock>,
    pub(crate) targets: BTreeMap<String, Vec<(u32, TargetState)>>,
    pub(crate) failure: Option<String>,
    /// Each peer's disk fault state. Encoded after the body.
    #[serde(skip)]
    pub(crate) disk_faults: BTreeMap<u32, FaultState>,
    /// The pending writes and intercept rules. Encoded at the end of the saved run.
    #[serde(skip)]
    pub(crate) pending: Pending,
}

/// Each peer's write-behind queue and active intercept rules (as timeline indices).
#[derive(Default, Serialize, Deserialize)]
pub struct Pending {
    pub(crate) writes: BTreeMap<u32, Behind>,
    pub(crate) intercepts: BTreeMap<u32, Vec<u32>>,
}

/// The protocol-specific part of a saved run. `S` is a peer's state and `D` the durable contents of a disk.
#[derive(Serialize, Deserialize)]
pub struct Body<S, M, T, D> {
    pub(crate) states: Vec<S>,
    pub(crate) events: Vec<(u64, StoredEvent<M, T>)>,
    pub(crate) disks: Vec<StoredDisk<M, D>>,
    pub(crate) backlogs: Vec<StoredBacklog<M, T>>,
}

/// A saved event: the receiving peer, the sender or incarnation number, and the input.
pub(crate) type StoredEvent<M, T> = (u32, u32, Input<M, T>);

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredDisk<M, D> {
    pub(crate) peer: u32,
    pub(crate) durable: D,
    pub(crate) outbox: Vec<Held<StoredEffect<M>>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredBacklog<M, T> {
    pub(crate) peer: u32,
    pub(crate) paused: bool,
    pub(crate) by: u64,
    pub(crate) waking: bool,
    pub(crate) waiting: Vec<StoredEvent<M, T>>,
}

/// An effect that is deferred until a disk write is durable. Timers and writes are never deferred, and effects that
/// only add trace events are not saved.
#[derive(Serialize, Deserialize)]
pub(crate) enum StoredEffect<M> {
    Send(PeerId, M),
    Progress(String, u64, u64),
    Done,
}

/// The durable contents of a disk.
pub(crate) type Durable = BTreeMap<Vec<u8>, Vec<u8>>;
/// The body of a saved run, borrowing its contents from the live run.
pub(crate) type BodyOf<'a, P> = Body<&'a P, &'a <P as Protocol>::Message, &'a <P as Protocol>::Timer, &'a Durable>;
pub(crate) type BodyRead<P> = Body<P, <P as Protocol>::Message, <P as Protocol>::Timer, Durable>;

impl Head {
    /// Encodes the version byte and the head. The caller appends the body.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, wire::EncodeError> {
        postcard::serialize_with_flavor(self, vec![VERSION])
    }
}

impl<S, M, T, D> Body<S, M, T, D> {
    /// Converts states, messages and timers between their concrete and erased types.
    pub(crate) fn map<R, N, U>(self, state: fn(S) -> R, message: fn(M) -> N, timer: fn(T) -> U) -> Body<R, N, U, D> {
        let event = |(to, from, input): StoredEvent<M, T>| (to, from, input.map(message, timer));
        let held = |held| match held {
            Held::Writes { durable_at, writes } => Held::Writes { durable_at, writes },
            Held::Effect(effect) => Held::Effect(match effect {
                StoredEffect::Send(to, sent) => StoredEffect::Send(to, message(sent)),
                StoredEffect::Progress(name, current, goal) => StoredEffect::Progress(name, current, goal),
                StoredEffect::Done => StoredEffect::Done,
            }),
        };
        let disk = |StoredDisk { peer, durable, outbox }| StoredDisk {
            peer,
            durable,
            outbox: outbox.into_iter().map(held).collect(),
        };
        let backlog = |StoredBacklog { peer, paused, by, waking, waiting }| StoredBacklog {
            peer,
            paused,
            by,
            waking,
            waiting: waiting.into_iter().map(event).collect(),
        };
        Body {
            states: self.states.into_iter().map(state).collect(),
            events: self.events.into_iter().map(|(time, stored)| (time, event(stored))).collect(),
            disks: self.disks.into_iter().map(disk).collect(),
            backlogs: self.backlogs.into_iter().map(backlog).collect(),
        }
    }
}

pub(crate) fn parts<P: Simulable, F: Layout<P>>(engine: &Engine<P, F>) -> (Head, BodyOf<'_, P>) {
    let mut body = BodyOf::<P> { states: Vec::new(), events: Vec::new(), disks: Vec::new(), backlogs: Vec::new() };
    for shard in &engine.shards {
        body.states.extend(shard.cells.iter().map(|cell| &cell.state));
        // Run-wide events are in every shard's queue, but are saved only once.
        let own = shard.calendar.entries().into_iter().filter(|(_, event)| event.to > 0 || shard.is_first());
        body.events.extend(own.map(|(time, event)| (time, stored::<P, F>(event))));
        let held = shard.intercepts.values().flat_map(|intercepts| &intercepts.held);
        let mut held: Vec<_> = held.map(|event| (HELD_UNTIL_RELEASE, stored::<P, F>(event))).collect();
        held.sort_by_key(|(_, (to, ..))| *to);
        body.events.extend(held);
        body.disks.extend(shard.stored_disks());
        body.backlogs.extend(shard.stored_backlogs());
    }
    (head(engine), body)
}

fn stored<P: Simulable, F: Layout<P>>(event: &EventOf<P, F>) -> StoredEvent<&P::Message, &P::Timer> {
    (event.to, event.from, event.input.as_ref().map(Hold::value, Hold::value))
}

fn head<P: Simulable, F: Layout<P>>(engine: &Engine<P, F>) -> Head {
    let (settings, leader) = (&engine.settings, &engine.shards[0]);
    let happened = leader.timeline.iter().zip(&leader.happened);
    let place =
        |scheduled: &Arc<ScheduledFault>| leader.timeline.iter().position(|other| Arc::ptr_eq(scheduled, other));
    let mut targets: BTreeMap<String, Vec<(u32, TargetState)>> = BTreeMap::new();
    for shard in &engine.shards {
        for (name, target_states) in shard.targets.store() {
            let reported =
                (shard.first..).zip(target_states).filter(|(_, target_state)| **target_state != TargetState::Unknown);
            targets.entry(name.into()).or_default().extend(reported.map(|(peer, target_state)| (peer, *target_state)));
        }
    }
    let mut link_queues: Vec<(u64, u64)> = engine.shards.iter().flat_map(|shard| shard.network.queues()).collect();
    link_queues.sort_unstable();
    let mut pending = Pending::default();
    for shard in &engine.shards {
        let writing = shard.disks.iter().filter(|(_, disk)| !disk.behind.is_empty());
        pending.writes.extend(writing.map(|(&index, disk)| (shard.number(index), disk.behind.clone())));
        pending.intercepts.extend(shard.intercepts.iter().map(|(&index, it)| (shard.number(index), it.rules.clone())));
    }
    Head {
        settings: settings.clone(),
        scheduler: engine.scheduler,
        tally: engine.shards.iter().fold(Tally::default(), |sum, shard| sum.join(shard.tally)),
        begun: leader.begun,
        timeline: happened.map(|(scheduled, happened)| (scheduled.at, scheduled.fault.clone(), *happened)).collect(),
        network: leader.network.applied().filter_map(place).map(|place| place as u32).collect(),
        conditions: leader.network.conditions(),
        link_queues,
        books: engine.shards.iter().flat_map(|shard| shard.cells.iter().map(|cell| cell.meta)).collect(),
        clocks: engine.shards.iter().flat_map(Shard::stored_clocks).collect(),
        targets,
        failure: engine.shards.iter().find_map(|shard| shard.failure.clone()).map(String::from),
        disk_faults: engine.shards.iter().flat_map(Shard::stored_disk_faults).collect(),
        pending,
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    fn number(&self, index: u64) -> u32 {
        self.first + index as u32
    }

    fn stored_clocks(&self) -> impl Iterator<Item = (u32, Clock)> {
        self.clocks.iter().map(|(&index, &clock)| (self.number(index), clock))
    }

    fn stored_disk_faults(&self) -> impl Iterator<Item = (u32, FaultState)> {
        self.disks.iter().map(|(&index, disk)| (self.number(index), disk.faults.clone()))
    }

    fn stored_disks(&self) -> Vec<StoredDisk<&P::Message, &Durable>> {
        let mut disks: Vec<_> = self.disks.iter().map(|(&index, disk)| self.stored_disk(index, disk)).collect();
        disks.sort_unstable_by_key(|disk| disk.peer);
        disks
    }

    fn stored_disk<'a>(
        &'a self,
        index: u64,
        disk: &'a Disk<HeldEffect<P, F>>,
    ) -> StoredDisk<&'a P::Message, &'a Durable> {
        let (durable, outbox) = disk.store();
        let stored = |held: &'a Held<HeldEffect<P, F>>| match held {
            Held::Writes { durable_at, writes } => {
                Some(Held::Writes { durable_at: *durable_at, writes: writes.clone() })
            }
            Held::Effect((Effect::Send { to, message }, _)) => Some(Held::Effect(StoredEffect::Send(*to, message))),
            Held::Effect((Effect::Progress { target, current, goal }, _)) => {
                let name = self.targets.name(*target).into_owned();
                Some(Held::Effect(StoredEffect::Progress(name, *current, *goal)))
            }
            Held::Effect((Effect::Done, _)) => Some(Held::Effect(StoredEffect::Done)),
            Held::Effect(_) => None,
        };
        StoredDisk { peer: self.number(index), durable, outbox: outbox.filter_map(stored).collect() }
    }

    fn stored_backlogs(&self) -> Vec<StoredBacklog<&P::Message, &P::Timer>> {
        let mut backlogs = Vec::with_capacity(self.backlogs.len());
        for (&index, backlog) in &self.backlogs {
            let &Backlog { paused, by, waking, .. } = backlog;
            let waiting = backlog.waiting().map(stored::<P, F>).collect();
            backlogs.push(StoredBacklog { peer: self.number(index), paused, by, waking, waiting });
        }
        backlogs.sort_unstable_by_key(|backlog| backlog.peer);
        backlogs
    }
}
