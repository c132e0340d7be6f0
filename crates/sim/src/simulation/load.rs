//! Loads a saved run. The input is untrusted and is validated before use.

use std::sync::Arc;

use rumormill_core::dynamic::{self, Dynamic, Hosted};
use rumormill_core::facts::Complaint;
use rumormill_core::plan::Fault;
use rumormill_core::{MAX_PEERS, Parameters};
use serde::de::DeserializeOwned;

use crate::engine::save::{
    BodyRead, HELD_UNTIL_RELEASE, Head, LoadError, StoredBacklog, StoredDisk, StoredEffect, StoredEvent, VERSION,
    WITHOUT_DISK_FAULTS, WITHOUT_PENDING,
};
use crate::engine::{Engine, ErasedLayout, TypedControl, needs_one_shard};
use crate::event::{Event, Hold, Input, Layout, Simulable, Simulate};
use crate::faults::ScheduledFault;
use crate::peers::backlog::Backlog;
use crate::peers::disk::{Disk, Held};
use crate::peers::targets::TargetState;
use crate::peers::{BACKLOGGED, FINISHED, GONE, HELD, INTERCEPTED, SKEWED, UP};
use crate::recording::Silent;
use crate::settings::Settings;
use crate::settings::protocol::Validators;
use crate::shard::buffer::Effect;
use crate::shard::{Shard, Tally};

/// The maximum number of progress targets in a saved run. Each target allocates memory for every peer.
const TARGETS_MAX: usize = 256;

pub(super) fn load<P>(
    config: P::Config,
    bytes: &[u8],
    threads: u32,
) -> Result<Box<dyn TypedControl<Dynamic>>, LoadError>
where
    P: Simulate + DeserializeOwned,
    P::Timer: DeserializeOwned,
{
    let (mut head, after_head) = read_head(bytes)?;
    let (body, mut rest) = postcard::take_from_bytes::<BodyRead<P>>(after_head)?;
    if bytes[0] > WITHOUT_DISK_FAULTS {
        (head.disk_faults, rest) = postcard::take_from_bytes(rest)?;
    }
    if bytes[0] > WITHOUT_PENDING {
        (head.pending, rest) = postcard::take_from_bytes(rest)?;
    }
    if !rest.is_empty() {
        return Err(LoadError::Inconsistent("it has trailing bytes"));
    }
    let body = body.map(Dynamic::new, dynamic::Message::new::<P>, dynamic::Timer::new::<P>);
    restore(dynamic::Config::new::<P>(config), head, body, threads)
}

fn read_head(bytes: &[u8]) -> Result<(Head, &[u8]), LoadError> {
    let (&version, bytes) = bytes.split_first().ok_or(LoadError::Inconsistent("it is empty"))?;
    if !(WITHOUT_DISK_FAULTS..=VERSION).contains(&version) {
        return Err(LoadError::Version { found: version });
    }
    Ok(postcard::take_from_bytes(bytes)?)
}

/// Validates a saved run and builds its engine. Not generic, so that it is compiled once.
#[inline(never)]
fn restore(
    config: dynamic::Config,
    mut head: Head,
    body: BodyRead<Dynamic>,
    threads: u32,
) -> Result<Box<dyn TypedControl<Dynamic>>, LoadError> {
    let settings = settings(&head, threads)?;
    let parameters = Validators::with::<Dynamic, _>(&config, |protocol| parameters(&head, protocol))?;
    let changed =
        (parameters != head.settings.parameters).then(|| Dynamic::reconfigure(&config, &parameters).ok()).flatten();
    check::<Dynamic>(&head, &body, &settings)?;
    let mut engine = Engine::<Dynamic, ErasedLayout<Silent>>::without_plan(changed.unwrap_or(config), settings);
    engine.scheduler = head.scheduler;
    let disk_faults = std::mem::take(&mut head.disk_faults);
    let pending = std::mem::take(&mut head.pending);
    restore_head(&mut engine, head, &parameters);
    restore_body(&mut engine, body);
    for (peer, writes) in pending.writes {
        let (shard, index) = engine.locate(peer);
        engine.shards[shard].disks.entry(index as u64).or_default().behind = writes;
    }
    for (peer, rules) in pending.intercepts {
        let (shard, index) = engine.locate(peer);
        engine.shards[shard].intercepts.entry(index as u64).or_default().rules = rules;
        engine.shards[shard].cells[index].meta.set(INTERCEPTED, true);
    }
    for (peer, faults) in disk_faults {
        let (shard, index) = engine.locate(peer);
        engine.shards[shard].disks.entry(index as u64).or_default().faults = faults;
    }
    Ok(Box::new(engine))
}

fn settings(head: &Head, threads: u32) -> Result<Settings, LoadError> {
    let threads = if head.timeline.iter().any(|(_, fault, _)| needs_one_shard(fault)) { 1 } else { threads };
    let settings = Settings { threads, ..head.settings.clone() };
    settings.validate()?;
    head.timeline.iter().try_for_each(|(_, fault, _)| settings.check_fault("timeline", fault))?;
    Ok(settings)
}

/// Validates all requests and parameter changes, and returns the parameters in effect when the run was saved.
fn parameters(head: &Head, protocol: Validators<'_>) -> Result<Parameters, LoadError> {
    let mut timeline: Vec<&(u64, Fault, bool)> = head.timeline.iter().collect();
    timeline.sort_by_key(|(at, ..)| *at);
    let mut in_the_end = head.settings.parameters.clone();
    for (_, fault, _) in &timeline {
        protocol.check(&mut in_the_end, "timeline", fault)?;
    }
    let mut when_saved = head.settings.parameters.clone();
    for (_, fault, has_happened) in timeline {
        if *has_happened {
            protocol.check(&mut when_saved, "timeline", fault)?;
        }
    }
    Ok(when_saved)
}

/// Checks that the parts of a saved run are consistent, so that it can continue without a panic.
fn check<P: Simulable>(head: &Head, body: &BodyRead<P>, settings: &Settings) -> Result<(), LoadError> {
    let ensure = |holds: bool, why| if holds { Ok(()) } else { Err(LoadError::Inconsistent(why)) };
    let peers = head.settings.peers;
    let exists = |peer: u32| (1..=peers).contains(&peer);
    ensure(body.states.len() == peers as usize && head.books.len() == peers as usize, "peers are missing")?;
    ensure(head.scheduler.is_consistent_with(settings), "its windows do not match its settings")?;
    ensure(head.network.iter().all(|&place| (place as usize) < head.timeline.len()), "a fault is missing")?;
    ensure(head.clocks.keys().all(|&peer| exists(peer)), "a clock belongs to no peer")?;
    let skewed = (1..).zip(&head.books).filter(|(_, meta)| meta.is(SKEWED));
    ensure(skewed.clone().all(|(peer, _)| head.clocks.contains_key(&peer)), "a clock is missing")?;
    ensure(head.clocks.values().all(|clock| clock.is_valid()), "a clock drifts too fast")?;
    ensure(head.targets.len() <= TARGETS_MAX, "there are too many targets")?;
    ensure(head.targets.values().flatten().all(|&(peer, _)| exists(peer)), "a target belongs to no peer")?;
    ensure(body.disks.iter().all(|disk| exists(disk.peer)), "a disk belongs to no peer")?;
    ensure(head.disk_faults.keys().all(|&peer| exists(peer)), "a disk fault belongs to no peer")?;
    let mut pending = head.pending.writes.keys().chain(head.pending.intercepts.keys());
    ensure(pending.all(|&peer| exists(peer)), "a write or an intercept belongs to no peer")?;
    let has_happened =
        |&place: &u32| head.timeline.get(place as usize).is_some_and(|(at, ..)| *at <= head.scheduler.now());
    ensure(head.pending.intercepts.values().flatten().all(has_happened), "an intercept is missing")?;
    ensure(!head.timeline.iter().any(|(_, fault, _)| fault.needs_director()), "a fault is adaptive")?;
    let mut faults = head.timeline.iter().map(|it| &it.1).chain(settings.plan.faults.iter().map(|it| &it.fault));
    ensure(!faults.any(|fault| matches!(fault, Fault::Sessions { .. })), "its links have sessions")?;
    ensure(body.backlogs.iter().all(|backlog| exists(backlog.peer)), "a backlog belongs to no peer")?;
    let fits = |(to, from, input): &StoredEvent<P::Message, P::Timer>| match input {
        Input::Begin => *to == 0,
        Input::Fault(place) => *to == 0 && (*place as usize) < head.timeline.len(),
        Input::Message(_) => exists(*to) && exists(*from),
        Input::Link { .. } | Input::Poll(_) => false,
        _ => exists(*to) && *from <= MAX_PEERS,
    };
    ensure(
        body.events.iter().all(|(time, event)| *time >= head.scheduler.now() && fits(event)),
        "an event is invalid",
    )?;
    let is_request = |place: u32| matches!(head.timeline.get(place as usize), Some((_, Fault::Request { .. }, _)));
    let waits = |event: &StoredEvent<P::Message, P::Timer>, peer| match event.2 {
        Input::Message(_) | Input::Timer(_) => event.0 == peer && fits(event),
        Input::Fault(place) => event.0 == peer && event.1 <= MAX_PEERS && is_request(place),
        _ => false,
    };
    ensure(
        body.backlogs.iter().all(|backlog| backlog.waiting.iter().all(|event| waits(event, backlog.peer))),
        "a backlog has an invalid event",
    )
}

fn restore_head<P: Simulable, F: Layout<P>>(engine: &mut Engine<P, F>, head: Head, parameters: &Parameters) {
    let (seed, peers) = (head.settings.seed, head.settings.peers);
    let scheduled =
        |(at, fault, _): &(u64, _, bool)| Arc::new(ScheduledFault::new(*at, Clone::clone(fault), seed, peers));
    let timeline: Vec<Arc<ScheduledFault>> = head.timeline.iter().map(scheduled).collect();
    for shard in &mut engine.shards {
        shard.begun = head.begun;
        shard.parameters.clone_from(parameters);
        shard.faults = head.timeline.iter().filter(|(_, _, happened)| *happened).count() as u64;
        shard.timeline.clone_from(&timeline);
        shard.waits =
            head.timeline.iter().filter(|(_, fault, happened)| *fault == Fault::Wait && !happened).count() as u32;
        shard.happened = head.timeline.iter().map(|(_, _, happened)| *happened).collect();
        for (place, (_, fault, happened)) in (0..).zip(&head.timeline) {
            if fault.waits_for_a_visit() && !happened {
                shard.fault_points.arm(place, &timeline[place as usize]);
            }
        }
        head.network.iter().for_each(|&place| shard.network.apply(&timeline[place as usize]));
        shard.network.set_conditions(head.conditions);
        let own = shard.first..shard.first + shard.cells.len() as u32;
        shard.network.restore_queues(head.link_queues.iter().filter(|(link, _)| own.contains(&((link >> 32) as u32))));
        for peer in own {
            let index = (peer - shard.first) as usize;
            let meta = &mut shard.cells[index].meta;
            let crate::peers::PeerMeta { row, degree, .. } = *meta;
            *meta = crate::peers::PeerMeta { row, degree, ..head.books[peer as usize - 1] };
            // These fields are recomputed below, because the stored values are untrusted.
            meta.unmet = 0;
            meta.set(HELD | BACKLOGGED | FINISHED, false);
            meta.set(GONE, meta.is(GONE) && !meta.is(UP));
        }
        shard.tally = Tally::default();
        shard.tally.up = count(shard, |meta| meta.is(UP));
        shard.tally.expected = count(shard, |meta| !meta.is(GONE));
    }
    for (peer, clock) in head.clocks {
        let (shard, index) = engine.locate(peer);
        engine.shards[shard].clocks.insert(index as u64, clock);
    }
    for (name, target_states) in head.targets {
        for (peer, target_state) in target_states {
            let (shard, index) = engine.locate(peer);
            engine.shards[shard].restore_target(&name, index, target_state);
        }
    }
    for shard in &mut engine.shards {
        (0..shard.cells.len()).for_each(|index| shard.recount(head.tally.done_at, index));
        shard.tally.done_at = head.tally.done_at;
    }
    let leader = &mut engine.shards[0];
    leader.failure = head.failure.map(Complaint::parse);
    leader.tally.acted_at = head.tally.acted_at.min(engine.scheduler.now());
    (leader.tally.digest, leader.tally.messages, leader.tally.events) =
        (head.tally.digest, head.tally.messages, head.tally.events);
}

fn count<P: Simulable, F: Layout<P>>(shard: &Shard<P, F>, holds: impl Fn(&crate::peers::PeerMeta) -> bool) -> u32 {
    shard.cells.iter().filter(|cell| holds(&cell.meta)).count() as u32
}

fn restore_body<P: Simulable, F: Layout<P>>(engine: &mut Engine<P, F>, body: BodyRead<P>) {
    let mut states = body.states.into_iter();
    for cell in engine.shards.iter_mut().flat_map(|shard| &mut shard.cells) {
        if let Some(state) = states.next() {
            cell.state = state;
        }
    }
    for (time, event) in body.events {
        match event.2 {
            Input::Begin => each_shard(engine, time, || Input::Begin),
            Input::Fault(place) => each_shard(engine, time, || Input::Fault(place)),
            Input::Message(_) if time == HELD_UNTIL_RELEASE => {
                let (shard, index) = engine.locate(event.0);
                engine.shards[shard].intercepts.entry(index as u64).or_default().held.push(queued_event::<P, F>(event));
            }
            _ => {
                let (shard, _) = engine.locate(event.0);
                engine.shards[shard].calendar.push(time, queued_event::<P, F>(event));
            }
        }
    }
    for StoredDisk { peer, durable, outbox } in body.disks {
        let (shard, index) = engine.locate(peer);
        engine.shards[shard].restore_disk(index, durable, outbox);
    }
    for StoredBacklog { peer, paused, by, waking, waiting } in body.backlogs {
        let (shard, index) = engine.locate(peer);
        let shard = &mut engine.shards[shard];
        let mut backlog = Backlog::default();
        (backlog.paused, backlog.by, backlog.waking) = (paused, by, waking);
        for event in waiting {
            let is_message = matches!(event.2, Input::Message(_));
            backlog.push(queued_event::<P, F>(event), is_message);
        }
        shard.cells[index].meta.set(BACKLOGGED, true);
        shard.backlogs.insert(index as u64, backlog);
    }
}

fn each_shard<P: Simulable, F: Layout<P>>(
    engine: &mut Engine<P, F>,
    time: u64,
    input: impl Fn() -> Input<F::Message, F::Timer>,
) {
    engine
        .shards
        .iter_mut()
        .for_each(|shard| shard.calendar.push(time, Event::planned(0, Default::default(), input())));
}

fn queued_event<P: Simulable, F: Layout<P>>(
    (to, from, input): StoredEvent<P::Message, P::Timer>,
) -> crate::event::EventOf<P, F> {
    Event { to, from, cause: Default::default(), input: input.map(Hold::hold, Hold::hold) }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    fn restore_target(&mut self, name: &str, index: usize, target_state: TargetState) {
        let number = self.targets.number_of_stored(name);
        self.targets.restore(number, index, target_state);
        self.cells[index].meta.unmet += u16::from(target_state == TargetState::Unmet);
    }

    fn restore_disk(
        &mut self,
        index: usize,
        durable: crate::engine::save::Durable,
        outbox: Vec<Held<StoredEffect<P::Message>>>,
    ) {
        let held = outbox.into_iter().map(|held| match held {
            Held::Writes { durable_at, writes } => Held::Writes { durable_at, writes },
            Held::Effect(effect) => {
                let effect = match effect {
                    StoredEffect::Send(to, message) => Effect::Send { to, message },
                    StoredEffect::Progress(name, current, goal) => {
                        Effect::Progress { target: self.targets.number_of_stored(&name), current, goal }
                    }
                    StoredEffect::Done => Effect::Done,
                };
                Held::Effect((effect, Default::default()))
            }
        });
        let disk = Disk::restore(durable, held);
        self.cells[index].meta.set(HELD, !disk.is_idle());
        self.disks.insert(index as u64, disk);
    }
}
