//! A shard: a range of the peers, their event queue, and everything else that one thread needs to advance them.

use std::sync::Arc;

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::Complaint;
use rumormill_core::plan::{Churn, Conditions, Disk as DiskPlan, Fault, Situation, Timed};
use rumormill_core::{Init, Parameters, PeerId, Protocol, Seat};

use crate::Settings;
use crate::calendar::{BUCKET_BITS, Calendar};
use crate::digest::Digest;
use crate::event::{Event, EventOf, Input, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::monitor::InvariantMonitor;
use crate::network::Network;
use crate::peers::backlog::Backlog;
use crate::peers::clock::Clock;
use crate::peers::disk::Disk;
use crate::peers::keys::Keys;
use crate::peers::neighbors::Neighbors;
use crate::peers::targets::Targets;
use crate::peers::{Cell, INTERCEPTED, PeerMeta, Sparse};
use crate::recording::Recording;
use crate::report::Messages;
use crate::steering::Steering;
use buffer::Effect;
use probe::Probe;

pub mod activate;
pub mod activity;
mod announce;
pub mod buffer;
mod checks;
mod churn;
pub mod coverage;
mod deferred;
mod director_hooks;
mod effects;
mod fault_points;
mod faults;
pub(crate) mod guards;
mod input;
pub(crate) mod intercept;
mod lifecycle;
pub mod observer;
pub(crate) mod probe;
pub(crate) mod sessions;

/// Shards up to this size fit in the CPU cache and need no prefetching.
const CACHED_PEERS: usize = 256;

/// The number of activations between two checks for an interruption. In a message storm, one instant can have millions.
const POLL_EVENTS: u64 = 128;

/// The immutable data that all shards of a run share.
pub(crate) struct Shared {
    pub(crate) seed: u64,
    pub(crate) peers: u32,
    /// The number of peers in each shard. The last shard may have fewer.
    pub(crate) per_shard: u32,
    pub(crate) disk: DiskPlan,
    pub(crate) churn: Option<Churn>,
    /// What all machines know from the beginning.
    pub(crate) situation: Situation,
    pub(crate) has_final_reads: bool,
    pub(crate) time_limit: u64,
    pub(crate) stop: crate::StopRule,
    /// The conditions of links without faults.
    pub(crate) conditions: Conditions,
    pub(crate) check_codec: bool,
    pub(crate) keys: Keys,
}

impl Shared {
    /// Returns the arguments for creating a peer.
    pub(crate) fn init(&self, peerid: u32, incarnation: u16) -> Init {
        Init::new(Seat { peerid, peers: self.peers }, PeerId(peerid.into()), self.seed, incarnation.into())
    }
}

pub(crate) type CauseOf<P, F> = <<F as Layout<P>>::Recorder as Recording>::Cause;

/// An effect that waits for a disk, and its cause.
pub(crate) type HeldEffect<P, F> = (Effect<P>, CauseOf<P, F>);

/// A contiguous range of peers and their pending events.
pub struct Shard<P: Protocol, F: Layout<P>> {
    pub(crate) shared: Arc<Shared>,
    /// The configuration, and the parameters from which it was built. The plan may change them.
    pub(crate) config: Arc<P::Config>,
    pub(crate) parameters: Parameters,
    /// The number of the first peer.
    pub(crate) first: u32,
    /// The metadata and the state of each of the shard's peers, in the order of their numbers.
    pub cells: Vec<Cell<P>>,
    neighbors: Neighbors,
    /// The pending events.
    pub calendar: Calendar<EventOf<P, F>>,
    /// The events sent to other shards in this window, indexed by destination shard.
    pub(crate) outgoing: Vec<Vec<(u64, EventOf<P, F>)>>,
    pub(crate) network: Network,
    /// The scheduled faults. Events and hooks refer to a fault by its index here.
    pub timeline: Vec<Arc<ScheduledFault>>,
    /// For each timeline entry, whether it has been applied.
    pub(crate) happened: Vec<bool>,
    /// The number of applied timeline entries.
    pub(crate) faults: u64,
    /// Whether the initial peers have booted.
    pub(crate) begun: bool,
    /// The effects of the current activation.
    effects: Vec<Effect<P>>,
    /// A buffer for checking the codec.
    encoded: Vec<u8>,
    /// Caches the text of the last recorded message, so that a broadcast is formatted only once.
    last_sent: (Option<(u64, rumormill_core::Measure)>, String),
    pub(crate) disks: Sparse<Disk<HeldEffect<P, F>>>,
    pub(crate) backlogs: Sparse<Backlog<EventOf<P, F>>>,
    pub(crate) clocks: Sparse<Clock>,
    /// When each machine's power last failed.
    power_cuts: Sparse<u64>,
    pub(crate) targets: Targets,
    pub(crate) recorder: F::Recorder,
    pub(crate) tally: Tally,
    /// Why the run cannot go on.
    pub(crate) failure: Option<Complaint>,
    /// Whether a handler's panic ends the run instead of unwinding.
    pub catches_panics: bool,
    /// The number of short timers that each peer has set in the millisecond `short_timers_at`.
    short_timers: Sparse<u32>,
    short_timers_at: u64,
    /// Captures states and messages during a replay.
    pub(crate) probe: Option<Box<Probe<P>>>,
    /// The observer that is called at each [hook](observer::Hook), if there is one.
    pub observer: Option<Box<dyn observer::Observer<P>>>,
    /// The properties to check and the violations found, if the run is checked.
    pub monitor: Option<Box<InvariantMonitor<P>>>,
    pub(crate) intercepts: Sparse<intercept::Intercepts<EventOf<P, F>>>,
    open_delays: Vec<deferred::OpenDelay<EventOf<P, F>>>,
    /// The sessions between peers, if links have sessions.
    pub sessions: Option<Box<sessions::Sessions<EventOf<P, F>>>>,
    pub(crate) fault_points: fault_points::FaultPoints,
    /// The time of the last [`Fault::Reseed`].
    reseeded_at: u64,
    /// Whether a fault has happened. Only hosts ask, so a saved run does not keep this.
    is_disturbed: bool,
    /// The number of [`Fault::Wait`]s still to come.
    pub(crate) waits: u32,
    /// The number of peers that have delayed their graceful stop, and whether the current handler has.
    pub(crate) stopping: u32,
    delays_stop: std::cell::Cell<bool>,
    /// The time until which a peer has [delayed the end](rumormill_core::Context::delay_end) of the run.
    pub(crate) delayed_end: std::cell::Cell<u64>,
    /// The last time at which final reads or a graceful stop ended. They may outlast the time limit.
    pub(crate) overran_to: u64,
    /// See [`Fault::EventLimit`].
    pub event_limit: u64,
    pub(crate) director: Option<Box<dyn Steering>>,
    /// The time of the director's next wake-up.
    director_due: Option<u64>,
    /// The recorder of coverage, if the run records any.
    pub coverage: Option<Box<coverage::CoverageRecorder<P>>>,
    /// The counts of handler calls and operations, if the run keeps them.
    pub activity: Option<Box<activity::ActivityRecorder>>,
    /// The assertions that the run's programs have reported.
    pub assertions: crate::evidence::assertions::Assertions,
    /// If set, collects random losses, delays and duplicates as per-message faults. If a base latency is given, any
    /// transit time beyond it counts as a delay.
    pub itemized: Option<(Vec<Timed>, Option<std::time::Duration>)>,
}

/// A shard's counters and digest.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Tally {
    pub(crate) digest: Digest,
    pub(crate) messages: Messages,
    /// The number of activations.
    pub(crate) events: u64,
    /// Peers that are up.
    pub(crate) up: u32,
    /// Peers that are up, done, and meet all their targets.
    pub(crate) done: u32,
    /// Peers that must be done for the run to be complete.
    pub(crate) expected: u32,
    /// The last time at which a peer became done.
    pub(crate) done_at: u64,
    /// The time of the last event at a peer.
    pub(crate) acted_at: u64,
}

impl Tally {
    pub(crate) fn join(self, other: Self) -> Self {
        Self {
            digest: self.digest.join(other.digest),
            messages: self.messages.join(other.messages),
            events: self.events + other.events,
            up: self.up + other.up,
            done: self.done + other.done,
            expected: self.expected + other.expected,
            done_at: self.done_at.max(other.done_at),
            acted_at: self.acted_at.max(other.acted_at),
        }
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Creates the shard with this index. Its event queue is empty.
    pub(crate) fn new(
        (shared, config): (Arc<Shared>, Arc<P::Config>),
        settings: &Settings,
        shards: usize,
        index: u32,
    ) -> Self {
        let first = index * shared.per_shard + 1;
        let count = shared.per_shard.min(shared.peers + 1 - first);
        let cell = |number| Cell { state: P::new_peer(&config, shared.init(number, 0)), meta: PeerMeta::default() };
        let mut cells: Vec<Cell<P>> = (first..first + count).map(cell).collect();
        let metas = cells.iter_mut().map(|cell| &mut cell.meta);
        let neighbors = Neighbors::new(settings.topology, shared.seed, shared.peers, first, metas);
        let (sessions, mut network) = (
            sessions::Sessions::of(&settings.plan),
            Network::new(shared.seed, &settings.plan.network).sharing(shared.situation.shared_start),
        );
        if shared.situation.has(Behaviour::DrawsByTime) && P::tested_servers(&config).is_some() {
            network.draw_by_time();
        }
        if shared.situation.is_stress {
            network.speed_up();
        }
        if sessions.is_some() {
            network.retransmits = true;
            cells.iter_mut().for_each(|cell| cell.meta.set(INTERCEPTED, true));
        }
        Self {
            first,
            cells,
            neighbors,
            calendar: Calendar::new(),
            outgoing: (0..shards).map(|_| Vec::new()).collect(),
            network,
            timeline: Vec::new(),
            happened: Vec::new(),
            faults: 0,
            begun: false,
            effects: Vec::new(),
            encoded: Vec::new(),
            last_sent: Default::default(),
            disks: Sparse::default(),
            backlogs: Sparse::default(),
            clocks: Sparse::default(),
            targets: Targets::new(count),
            recorder: F::Recorder::new(first, count, settings.community),
            tally: Tally { expected: count, ..Tally::default() },
            failure: None,
            catches_panics: false,
            short_timers: Sparse::default(),
            short_timers_at: 0,
            power_cuts: Sparse::default(),
            probe: None,
            observer: None,
            monitor: None,
            intercepts: Sparse::default(),
            open_delays: Vec::new(),
            sessions,
            fault_points: Default::default(),
            reseeded_at: u64::MAX,
            is_disturbed: false,
            waits: 0,
            stopping: 0,
            delays_stop: false.into(),
            delayed_end: 0.into(),
            overran_to: 0,
            event_limit: u64::MAX,
            director: None,
            director_due: None,
            coverage: None,
            activity: None,
            assertions: Default::default(),
            itemized: None,
            parameters: settings.parameters.clone(),
            config,
            shared,
        }
    }

    /// Schedules the plan. Faults at time zero precede the first boot.
    pub fn plan(&mut self, timeline: &[Arc<ScheduledFault>]) {
        for scheduled in timeline {
            self.add_fault(Arc::clone(scheduled));
        }
        self.plan_churn();
        self.calendar.push(0, Event::planned(0, CauseOf::<P, F>::default(), Input::Begin));
    }

    /// Appends a fault to the timeline and schedules it.
    pub(crate) fn add_fault(&mut self, scheduled: Arc<ScheduledFault>) {
        let place = self.timeline.len() as u32;
        if scheduled.fault.waits_for_a_visit() {
            self.fault_points.arm(place, &scheduled);
        } else {
            self.calendar.push(scheduled.at, Event::planned(0, CauseOf::<P, F>::default(), Input::Fault(place)));
        }
        self.waits += u32::from(matches!(scheduled.fault, Fault::Wait));
        self.timeline.push(scheduled);
        self.happened.push(false);
    }

    /// Copies the shard, without its probe, observer, monitor, and coverage and activity recorders.
    pub fn duplicate(&self, clone: fn(&P) -> P) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            config: Arc::clone(&self.config),
            parameters: self.parameters.clone(),
            first: self.first,
            cells: self.cells.iter().map(|cell| Cell { meta: cell.meta, state: clone(&cell.state) }).collect(),
            neighbors: self.neighbors.clone(),
            calendar: self.calendar.clone(),
            outgoing: self.outgoing.clone(),
            network: self.network.clone(),
            timeline: self.timeline.clone(),
            happened: self.happened.clone(),
            faults: self.faults,
            begun: self.begun,
            effects: Vec::new(),
            encoded: Vec::new(),
            last_sent: Default::default(),
            disks: self.disks.clone(),
            backlogs: self.backlogs.clone(),
            clocks: self.clocks.clone(),
            power_cuts: self.power_cuts.clone(),
            targets: self.targets.clone(),
            recorder: self.recorder.clone(),
            tally: self.tally,
            failure: self.failure.clone(),
            catches_panics: self.catches_panics && self.monitor.is_none(),
            short_timers: self.short_timers.clone(),
            short_timers_at: self.short_timers_at,
            probe: None,
            observer: None,
            monitor: None,
            intercepts: self.intercepts.clone(),
            open_delays: self.open_delays.clone(),
            sessions: self.sessions.clone(),
            fault_points: self.fault_points.clone(),
            reseeded_at: self.reseeded_at,
            is_disturbed: self.is_disturbed,
            waits: self.waits,
            stopping: self.stopping,
            delays_stop: false.into(),
            delayed_end: self.delayed_end.clone(),
            overran_to: self.overran_to,
            event_limit: self.event_limit,
            director: self.director.as_deref().map(Steering::duplicate),
            director_due: self.director_due,
            coverage: None,
            activity: None,
            assertions: self.assertions.clone(),
            itemized: None,
        }
    }

    /// Returns whether this is the first shard, which records the events of the whole run.
    pub(crate) fn is_first(&self) -> bool {
        self.first == 1
    }

    /// Queues events from other shards.
    pub(crate) fn accept(&mut self, events: &mut Vec<(u64, EventOf<P, F>)>) {
        for (time, event) in events.drain(..) {
            self.calendar.push(time, event);
        }
    }

    /// Processes all buckets before `end`, but not beyond `time_max`. The bucket of `time_max` stays open, because
    /// events may still be added to it.
    pub fn run(&mut self, end: u64, time_max: u64) {
        self.run_unless(end, time_max, &|| false);
    }

    /// Like [`Shard::run`], but a recorded shard polls `is_interrupted`, and returns `None` as soon as it is true. The
    /// run then has no consistent time, and must be discarded.
    pub(crate) fn run_unless(&mut self, end: u64, time_max: u64, is_interrupted: &dyn Fn() -> bool) -> Option<()> {
        loop {
            if self.calendar.is_open() {
                if !self.process_open_bucket(time_max, is_interrupted)? {
                    return Some(());
                }
                self.calendar.close();
            }
            match self.calendar.next_bucket() {
                Some(bucket) if bucket < end && bucket << BUCKET_BITS <= time_max => self.calendar.open(bucket),
                _ => return Some(()),
            }
        }
    }

    /// Processes the open bucket up to `time_max`. Returns whether the bucket can be closed.
    fn process_open_bucket(&mut self, time_max: u64, is_interrupted: &dyn Fn() -> bool) -> Option<bool> {
        let mut touched = 0;
        while let Some((time, next)) = self.calendar.peek() {
            if time > time_max {
                return Some(false);
            }
            if touched == 0 {
                touched = if self.may_announce() {
                    self.announce(time_max)
                } else if self.cells.len() > CACHED_PEERS {
                    self.prefetch()
                } else {
                    usize::MAX
                };
            }
            touched -= 1;
            let polls = self.tally.events / POLL_EVENTS;
            if let Some(event) = self.calendar.take(next) {
                self.handle(time, event);
            }
            if F::Recorder::ON && self.recorder.found().is_some() {
                return Some(false);
            }
            if F::Recorder::ON && self.tally.events / POLL_EVENTS > polls && is_interrupted() {
                return None;
            }
        }
        Some(!self.calendar.is_open_at(time_max))
    }

    /// Prefetches the peers of the next events, so that their cache misses overlap. Returns the number of events.
    fn prefetch(&self) -> usize {
        const AHEAD: usize = 32;
        let mut seen = 0;
        for event in self.calendar.ahead(AHEAD) {
            let index = event.to.wrapping_sub(self.first) as usize;
            // Reading the start of the next cell also prefetches the end of this one.
            for cell in self.cells.iter().skip(index).take(2) {
                seen ^= cell.meta.activations;
            }
            seen ^= self.recorder.count(event.to) as u32;
        }
        // Timer handlers usually begin by picking a neighbor.
        for event in self.calendar.ahead(AHEAD).filter(|event| matches!(event.input, Input::Timer(_))) {
            let index = event.to.wrapping_sub(self.first) as usize;
            seen ^= self.cells.get(index).map_or(0, |cell| self.neighbors.touch(cell.meta));
        }
        std::hint::black_box(seen);
        AHEAD
    }
}
