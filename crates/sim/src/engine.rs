//! The engine: the shards of a run, its time windows and its termination.
//!
//! Time advances in windows of a fixed width, at most the minimum latency, so a message sent in one window arrives in a
//! later one. Windows are aligned to a grid and empty ones are skipped. The windows, and with them the time at which
//! completion is detected, are therefore independent of the number of shards and of how the run is paced.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::facts::Complaint;
use rumormill_core::plan::{Fault, Plan};
use rumormill_core::trace::{Event as TraceEvent, EventId};
use rumormill_core::{Instant, Outcome, Protocol};

use crate::calendar::BUCKET_BITS;
use crate::event::{Layout, Simulable};
use crate::evidence::Assessment;
use crate::faults::ScheduledFault;
use crate::inspection::{Found, Inspection};
use crate::network::Model;
use crate::peers::keys::Keys;
use crate::peers::{Cell, DONE, UP};
use crate::recording::{Kinds, Recording};
use crate::report::{Report, Status};
use crate::settings::protocol::Validators;
use crate::settings::{Settings, SettingsError};
use crate::shard::activate::Trigger;
use crate::shard::probe::Probe;
use crate::shard::{CauseOf, Shard, Shared, Tally};
use save::{BodyOf, Head};
use scheduler::Step;

mod assess;
mod checks;
mod control;
mod exchange;
mod inspect;
mod plans;
pub(crate) mod save;
mod scheduler;
mod seek;
mod threads;

pub use assess::totals_of;
pub use control::{CheckedEngine, Control, ErasedLayout, TypedControl};

pub(crate) use scheduler::Scheduler;

/// The state of a run. `F` selects the event layout and the recorder.
pub struct Engine<P: Protocol, F: Layout<P>> {
    /// The settings of the run.
    pub settings: Settings,
    /// The shards, in the order of their peers' numbers.
    pub shards: Vec<Shard<P, F>>,
    /// The virtual time, the current window and the outcome.
    pub scheduler: Scheduler,
}

impl<P: Simulable, F: Layout<P>> Engine<P, F> {
    /// Creates a run with an empty event queue.
    pub(crate) fn without_plan(config: P::Config, settings: Settings) -> Self {
        let is_serial = settings.plan.faults.iter().any(|timed| needs_one_shard(&timed.fault));
        let per_shard = settings.peers.div_ceil(if is_serial { 1 } else { settings.threads });
        let count = settings.peers.div_ceil(per_shard);
        let shared = Arc::new(Shared {
            seed: settings.seed,
            peers: settings.peers,
            per_shard,
            disk: settings.plan.disk,
            churn: settings.plan.churn.clone(),
            situation: settings.plan.situation(settings.seed),
            has_final_reads: settings.plan.final_reads().is_some(),
            time_limit: rumormill_core::time::nanos(settings.time_limit),
            stop: settings.stop,
            conditions: settings.plan.network.conditions,
            check_codec: settings.check_codec,
            keys: Keys::new(settings.seed, settings.peers),
        });
        let config = Arc::new(config);
        let common = || (Arc::clone(&shared), Arc::clone(&config));
        let shard = |index| Shard::new(common(), &settings, count as usize, index);
        let shards = threads::in_parallel((0..count).collect(), shard);
        let scheduler = Scheduler::new(&settings, Model::new(&settings.plan.network.latency).minimum());
        Self { settings, shards, scheduler }
    }

    /// Returns (shard, index within the shard) for a peer, which must exist.
    pub(crate) fn locate(&self, peerid: u32) -> (usize, usize) {
        let per_shard = self.shards[0].shared.per_shard;
        (((peerid - 1) / per_shard) as usize, ((peerid - 1) % per_shard) as usize)
    }

    fn cell(&self, peerid: u32) -> Option<&Cell<P>> {
        let (shard, index) =
            Some(peerid).filter(|id| (1..=self.settings.peers).contains(id)).map(|id| self.locate(id))?;
        Some(&self.shards[shard].cells[index])
    }

    fn probe(&self, peerid: u32) -> Option<&Probe<P>> {
        self.cell(peerid)?;
        self.shards[self.locate(peerid).0].probe.as_deref()
    }

    fn tally(&self) -> Tally {
        self.shards.iter().fold(Tally::default(), |sum, shard| sum.join(shard.tally))
    }

    fn targets(&self) -> BTreeMap<String, crate::TargetReport> {
        let mut targets = BTreeMap::new();
        self.shards.iter().for_each(|shard| shard.targets.sum_into(&mut targets));
        targets
    }

    /// See [`Report::failure`].
    fn failure(&self) -> Option<Complaint> {
        if self.scheduler.ended != Some(Outcome::TimeLimit) {
            let of_shard = self.shards.iter().find_map(|shard| shard.failure.clone());
            return of_shard.or_else(|| self.scheduler.failure().map(Complaint::failure));
        }
        let metas = (1..).zip(self.shards.iter().flat_map(|shard| &shard.cells).map(|cell| cell.meta));
        let running = metas.filter(|(_, meta)| meta.is(UP));
        Outcome::waiting_for_done(&mut running.map(|(peer, meta)| (peer, meta.is(DONE), meta.unmet == 0)))
            .map(Complaint::failure)
    }

    /// Rejects an injected join unless the plan delays that peer's start, because all other peers boot at time zero.
    fn check_join(&self, fault: &Fault) -> Result<(), SettingsError> {
        let Fault::Join { peers } = fault else { return Ok(()) };
        let mut numbers = peers.resolve(self.settings.seed, self.settings.peers).into_iter();
        let early = numbers.find(|&number| {
            let (shard, index) = self.locate(number);
            !self.shards[shard].joins_later(index)
        });
        early.map_or(Ok(()), |number| {
            let why = format!("peer {number} has already joined; only peers whose start the plan defers can join");
            Err(SettingsError::Value { field: "fault.peers".into(), why })
        })
    }

    /// Validates a request or parameter change against the protocol, in time order with the planned ones.
    fn check_with_protocol(&self, at: u64, fault: &Fault) -> Result<(), SettingsError> {
        let planned = self.shards[0].timeline.iter().map(|scheduled| (scheduled.at, "plan", &scheduled.fault));
        let mut timeline: Vec<(u64, &str, &Fault)> = planned.chain([(at, "fault", fault)]).collect();
        timeline.sort_by_key(|(at, ..)| *at);
        let mut parameters = self.settings.parameters.clone();
        Validators::with::<P, _>(&self.shards[0].config, |protocol| {
            for (_, field, fault) in timeline {
                protocol.check(&mut parameters, field, fault)?;
            }
            Ok(())
        })
    }

    /// Like [`Control::advance`], but returns `None` if it was interrupted; see [`Shard::run_unless`].
    pub(crate) fn advance_unless(
        &mut self,
        until: Instant,
        sink: &mut dyn FnMut(&TraceEvent),
        is_interrupted: &dyn Fn() -> bool,
    ) -> Option<()> {
        // This would make a run that builds no events seekable, and it would then format every note.
        if self.shards[0].recorder.kinds() != Kinds::NONE {
            self.set_sought_event(None);
        }
        if self.scheduler.ended.is_none() {
            match self.shards.len() {
                1 => self.advance_single_shard(until.as_nanos(), sink, is_interrupted)?,
                _ => threads::advance(&mut self.shards, &mut self.scheduler, until.as_nanos(), sink),
            }
            if F::Recorder::ON && self.scheduler.ended.is_some() {
                self.check_end(sink);
            }
        }
        Some(())
    }

    /// Advances a single-shard run window by window on the calling thread.
    fn advance_single_shard(
        &mut self,
        until: u64,
        sink: &mut dyn FnMut(&TraceEvent),
        is_interrupted: &dyn Fn() -> bool,
    ) -> Option<()> {
        let shard = &mut self.shards[0];
        loop {
            let step = self.scheduler.step(&[shard.shard_status()], until);
            if let Step::Window { end, time_max } | Step::Part { end, time_max } = step {
                // A window of a large run has millions of events. Emit them after each bucket, while they are cached.
                let is_piecewise = F::Recorder::ON && shard.monitor.is_none() && shard.cells.len() > PIECEWISE_PEERS;
                for piece in shard.calendar.next_bucket().filter(|_| is_piecewise).unwrap_or(end) + 1..end {
                    shard.run_unless(piece, time_max, is_interrupted)?;
                    emit_recorded(shard, sink);
                }
                shard.run_unless(end, time_max, is_interrupted)?;
            }
            emit_recorded(shard, sink);
            if !matches!(step, Step::Window { .. }) {
                return Some(());
            }
        }
    }

    /// Delivers the cross-shard events that were sent outside the threaded window loop.
    fn deliver_outgoing(&mut self) {
        for from in 0..self.shards.len() {
            for to in 0..self.shards.len() {
                let mut sent = std::mem::take(&mut self.shards[from].outgoing[to]);
                self.shards[to].accept(&mut sent);
                self.shards[from].outgoing[to] = sent;
            }
        }
    }
}

/// Returns whether a fault requires a single shard. The director, settings and fault points span several peers, and the
/// order of an intercepted message among simultaneous ones would depend on the sharding.
pub(crate) fn needs_one_shard(fault: &Fault) -> bool {
    fault.needs_director()
        || fault.is_setting()
        || fault.waits_for_a_visit()
        || matches!(fault, Fault::Intercept { .. })
}

/// A recorded run with more peers than this emits its trace events after each bucket.
const PIECEWISE_PEERS: usize = 10_000;

/// Takes a shard's recorded trace events, lets its checks read them, and passes them to `sink` in order.
#[inline]
pub fn emit_recorded<P: Simulable, F: Layout<P>>(shard: &mut Shard<P, F>, sink: &mut dyn FnMut(&TraceEvent)) {
    let mut record = shard.take_record();
    if !record.is_empty() {
        shard.read(&mut record);
        emit(&mut record, sink);
    }
    shard.recorder.reuse(record);
}

/// Passes a window's trace events to `sink` in an order that is independent of sharding.
fn emit(events: &mut Vec<TraceEvent>, sink: &mut dyn FnMut(&TraceEvent)) {
    if events.is_sorted_by_key(|event| event.time) {
        // So are those of one shard, and few of them are simultaneous.
        events.chunk_by(|one, next| one.time == next.time).for_each(|instant| emit_in_order(instant, sink));
    } else {
        emit_in_order(events, sink);
    }
    events.clear();
}

fn emit_in_order(events: &[TraceEvent], sink: &mut dyn FnMut(&TraceEvent)) {
    let key = |event: &TraceEvent| (event.time, event.id);
    if events.is_sorted_by_key(key) {
        return events.iter().for_each(sink);
    }
    // Events are large, so sort references. A stable sort is fast on nearly sorted input.
    let mut sorted = Vec::from_iter(events);
    sorted.sort_by_key(|event| key(event));
    sorted.into_iter().for_each(sink);
}

impl<P: Simulable, F: Layout<P>> Control for Engine<P, F> {
    fn advance(&mut self, until: Instant, sink: &mut dyn FnMut(&TraceEvent)) -> Option<Outcome> {
        self.advance_unless(until, sink, &|| false);
        self.scheduler.ended
    }

    fn count_only(&mut self) {
        for shard in &mut self.shards {
            shard.recorder.build_only(Kinds::NONE);
            shard.recorder.seek(None);
            // The run being replayed may have ended with a panic.
            shard.catches_panics = true;
        }
    }

    fn inject(&mut self, fault: Fault) -> Result<Duration, SettingsError> {
        if self.scheduler.ended.is_some() {
            return Err(SettingsError::Ended);
        }
        self.settings.check_fault("fault", &fault)?;
        self.check_join(&fault)?;
        if fault.needs_director() || fault.is_setting() || needs_one_shard(&fault) && self.shards.len() > 1 {
            let why = "this fault cannot be injected into a running simulation; add it to the plan".into();
            return Err(SettingsError::Value { field: "fault".into(), why });
        }
        // A planned fault precedes all peer events of the same time. If a peer has already had an event at the
        // current time, the fault is therefore applied one nanosecond later.
        let at = self.next_fault_at().as_nanos();
        self.check_with_protocol(at, &fault)?;
        let scheduled = Arc::new(ScheduledFault::new(at, fault, self.settings.seed, self.settings.peers));
        self.shards.iter_mut().for_each(|shard| shard.add_fault(Arc::clone(&scheduled)));
        Ok(Duration::from_nanos(at))
    }

    fn inspect(&self, peerid: u32, limit: usize) -> Option<Inspection> {
        self.inspect_peer(peerid, limit)
    }

    fn activations(&self, peerid: u32) -> u32 {
        self.cell(peerid).map_or(0, |cell| cell.meta.activations)
    }

    fn recorded(&self, peerid: u32) -> u64 {
        match peerid {
            0 => self.shards[0].recorder.count(0),
            _ if self.cell(peerid).is_none() => 0,
            _ => self.shards[self.locate(peerid).0].recorder.count(peerid),
        }
    }

    fn now(&self) -> Instant {
        Instant::from_nanos(self.scheduler.now())
    }

    fn next_fault_at(&self) -> Instant {
        Instant::from_nanos(self.scheduler.now().max(self.tally().acted_at.saturating_add(1)))
    }

    fn advance_activations(&mut self, until: Instant, activations: u64) -> Option<Outcome> {
        self.advance_activations(until.as_nanos(), activations)
    }

    fn events(&self) -> u64 {
        self.tally().events
    }

    fn seek(&mut self, event: EventId, until: Instant) -> Option<Found> {
        let peerid = event.peerid();
        let counted = self.recorded(peerid);
        let is_to_come = event > EventId::new(peerid, counted) && peerid <= self.settings.peers;
        if !F::Recorder::ON || !is_to_come || !self.advance_to_event(event, until.as_nanos()) {
            return None;
        }
        let found = |shard: &Shard<P, F>| {
            let event = shard.recorder.found()?.clone();
            Some(Found { event, message: shard.probe.as_ref().and_then(|probe| probe.message.clone()) })
        };
        self.shards.iter().find_map(found)
    }

    fn is_up(&self, peerid: u32) -> bool {
        self.cell(peerid).is_some_and(|cell| cell.meta.is(UP))
    }

    fn report(&self) -> Report {
        let tally = self.tally();
        let violations = self.violations();
        let failure = self.failure();
        Report {
            outcome: self.scheduler.ended.unwrap_or(Outcome::Stopped),
            failure: failure.as_ref().map(Complaint::to_string),
            complaints: violations.iter().map(|violation| self.complaint_of(violation)).chain(failure).collect(),
            virtual_time: Duration::from_nanos(self.scheduler.ended_at.unwrap_or_else(|| self.scheduler.now())),
            events: tally.events,
            messages: tally.messages,
            targets: self.targets(),
            up: tally.up,
            done: tally.done,
            digest: tally.digest,
            faults: self.shards[0].faults,
            violations,
            well_at: self.shards[0].monitor.as_ref().and_then(|monitor| monitor.last_held_at()),
        }
    }

    fn status(&self) -> Status {
        let tally = self.tally();
        Status {
            now: Instant::from_nanos(self.scheduler.ended_at.unwrap_or_else(|| self.scheduler.now())),
            events: tally.events,
            peers: self.settings.peers,
            up: tally.up,
            done: tally.done,
            expected: tally.expected,
            messages: tally.messages,
            targets: self.targets(),
        }
    }

    fn concrete_plan(&self) -> Plan {
        self.plan_so_far(false)
    }

    fn assess(&self) -> Assessment {
        Assessment::of(self)
    }
}

impl<P: Simulable, F: Layout<P>> TypedControl<P> for Engine<P, F> {
    fn request(&mut self, peerid: u32, request: P::Request) {
        if self.scheduler.ended.is_none() && self.is_up(peerid) {
            let (shard, index) = self.locate(peerid);
            let cause = CauseOf::<P, F>::default();
            self.shards[shard].request(Trigger { time: self.scheduler.now(), index, cause }, request);
            self.deliver_outgoing();
        }
    }

    fn state(&self, peerid: u32) -> Option<&P> {
        self.cell(peerid).map(|cell| &cell.state)
    }

    fn before(&self, peerid: u32) -> Option<&P> {
        self.probe(peerid)?.before.as_ref()
    }

    fn state_after_event(&self, peerid: u32) -> Option<&P> {
        self.probe(peerid)?.after.as_ref()
    }

    fn watch(&mut self, peerid: u32, clone: fn(&P) -> P) {
        self.install_probe(peerid, clone);
    }

    fn duplicate(&self, clone: fn(&P) -> P) -> Box<dyn TypedControl<P>> {
        let shards = self.shards.iter().map(|shard| shard.duplicate(clone)).collect();
        Box::new(Self { settings: self.settings.clone(), shards, scheduler: self.scheduler })
    }

    fn save(&self) -> Option<(Head, BodyOf<'_, P>)> {
        let mut disks = self.shards.iter().flat_map(|shard| shard.disks.values());
        let has_cached_writes = disks.any(|disk| disk.has_cached(self.scheduler.now()));
        let has_settings = self.settings.plan.faults.iter().any(|timed| timed.fault.is_setting());
        (self.shards[0].director.is_none() && !has_settings && !has_cached_writes).then(|| save::parts(self))
    }
}

/// A shard's input to the scheduler's next decision.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShardStatus {
    /// The earliest bucket with an event in this shard's queue or among its outgoing messages.
    next_bucket: Option<u64>,
    done: u32,
    expected: u32,
    done_at: u64,
    failed: bool,
    /// Whether a pending `Wait`, the director or a graceful stop prevents the run from completing.
    waits: bool,
    /// The time until which the run may go on despite its time limit.
    overtime: u64,
    /// The time until which it goes on in any case, while it has events.
    delayed_end: u64,
    /// The time of a property violation.
    violated: Option<u64>,
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Whether a run of one shard would have ended before this time, if no peer had delayed its end.
    #[cold]
    pub(crate) fn would_be_over(&self, time: u64) -> bool {
        let ShardStatus { done, expected, waits, overtime, .. } = self.shard_status();
        let has_met_targets = self.shared.stop == crate::StopRule::TargetsMet && done == expected && !waits;
        has_met_targets || time > self.shared.time_limit.max(overtime)
    }

    pub(crate) fn shard_status(&self) -> ShardStatus {
        let sent = self.outgoing.iter().flatten().map(|(time, _)| time >> BUCKET_BITS).min();
        let waits = self.waits > 0 || self.director.as_ref().is_some_and(|director| director.is_busy());
        // Final reads and graceful stops have time limits of their own.
        let is_open_ended = waits && self.shared.has_final_reads || self.stopping > 0;
        ShardStatus {
            next_bucket: self.calendar.next_bucket().into_iter().chain(sent).min(),
            done: self.tally.done,
            expected: self.tally.expected,
            done_at: self.tally.done_at,
            failed: self.failure.is_some(),
            waits: waits || self.stopping > 0,
            overtime: if is_open_ended { u64::MAX >> 1 } else { self.overran_to },
            delayed_end: self.delayed_end.get(),
            violated: self.monitor.as_ref().and_then(|monitor| monitor.violated_at()),
        }
    }
}
