//! One activation: calls a handler, then applies its effects or holds them until its writes are durable.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::plan::{SharedStart, Situation};
use rumormill_core::trace::Kind;
use rumormill_core::{Activation, Context, Instant, PeerId, Wire};

use super::buffer::{Effect, EffectBuffer, ShardHost};
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::digest::Entry;
use crate::event::{Event, Hold, Input, Layout, Simulable};
use crate::limits::WRITE_BEHIND_LAG;
use crate::panics::catch;
use crate::peers::disk::Held;
use crate::peers::{HELD, SKEWED, STOPPING, clock};
use crate::recording::{Kinds, Recording};

/// How long a peer delays the end of a run at a time. A busy or spinning host is activated more often than that.
const END_DELAY: u64 = 250_000_000;

/// The time, peer and cause of an activation.
pub struct Trigger<C> {
    /// The virtual time, in nanoseconds.
    pub time: u64,
    /// The peer's 0-based index within its shard.
    pub index: usize,
    /// The trace event that caused the activation.
    pub cause: C,
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Calls a handler on a live peer. `content` is hashed into the digest, and `input` names the input for coverage.
    #[inline]
    pub(super) fn activate(
        &mut self,
        trigger: Trigger<CauseOf<P, F>>,
        entry: Entry,
        (content, input): (u64, &str),
        run: impl FnOnce(&mut P, &mut Context<'_, P>),
    ) {
        let Trigger { time, index, cause } = trigger;
        self.probe_state(index, cause);
        self.notify_activation(&trigger, false);
        let (number, rng) = (self.first + index as u32, self.rng(time, index));
        let is_machine_boot = matches!(entry, Entry::Boot) && self.shared.situation.file_system.is_some();
        let powerless = if is_machine_boot { self.powerless() } else { 0 };
        let power_cut_second = if is_machine_boot { self.power_cut_second(index) } else { 0 };
        let has_moved = is_machine_boot && self.has_moved(number);
        let is_past_end = self.delayed_end.get() > 0 && self.would_be_over(time);
        let cell = &mut self.cells[index];
        let activation = cell.meta.activations;
        cell.meta.activations = activation.wrapping_add(1);
        self.tally.events += 1;
        self.tally.digest.add(entry, time, u64::from(number) << 32 | u64::from(activation), content);
        let is_skewed = cell.meta.is(SKEWED);
        let now = if is_skewed { self.clocks[&(index as u64)].local_time(time) } else { time };
        let has_setback = is_skewed && self.shared.situation.has(Behaviour::ClocksBeforeStart);
        let clock_setback = if has_setback { clock::setback(&self.timeline, &self.happened, number) } else { 0 };
        let (me, ending, incarnation) = (PeerId(u64::from(number)), cell.meta.ending(), cell.meta.incarnation);
        let parts = Activation {
            me,
            now: Instant::from_nanos(now),
            neighbors: self.neighbors.of(index, cell.meta),
            rng,
            config: &*self.config,
            host: &ShardHost {
                keys: &self.shared.keys,
                disks: &self.disks,
                first: self.first,
                peers: self.shared.peers,
                fault_point: &|name| self.fault_points.reach(time, number, name, self.director.as_deref()),
                watched_sites: &|| self.fault_points.watched(time, number, self.director.as_deref()),
                visit_site: &|site| self.fault_points.visit(time, number, site, self.director.as_deref()),
                clock_steps: &|| if is_skewed { clock::steps(&self.timeline, &self.happened, number) } else { 0 },
                command: &|| crate::faults::command_of(&self.timeline, &self.happened, number),
                has_read: false.into(),
                situation: Situation {
                    ending,
                    incarnation,
                    powerless,
                    power_cut_second,
                    clock_setback,
                    has_moved,
                    is_disturbed: self.is_disturbed || self.shared.situation.is_disturbed,
                    timing: self.network.timing,
                    shared_start: self
                        .shared
                        .situation
                        .shared_start
                        .map(|it| SharedStart { until: self.network.start.until, ..it }),
                    ..self.shared.situation
                },
                delays_stop: &self.delays_stop,
                delay_end: &|| self.delayed_end.set(time + END_DELAY),
                is_past_end,
            },
        };
        let wrote = if F::Recorder::ON {
            // The error for a host that never gets ready quotes its notes.
            let is_starting = self.director.as_ref().is_some_and(|director| !director.held().is_empty());
            let kinds = if is_starting { Kinds::matching(|_| true) } else { self.recorder.kinds() };
            let mut buffer = EffectBuffer::<P, true>::new(&mut self.effects, &mut self.targets, kinds);
            let handle = || run(&mut cell.state, &mut Context::new(parts, &mut buffer));
            if !self.catches_panics {
                handle();
            } else if let Err(complaint) = catch(handle) {
                self.record_fault_points(&trigger);
                return self.panicked(&trigger, complaint);
            }
            buffer.wrote
        } else {
            let mut buffer = EffectBuffer::<P, false>::new(&mut self.effects, &mut self.targets, Kinds::NONE);
            run(&mut cell.state, &mut Context::new(parts, &mut buffer));
            buffer.wrote
        };
        self.record_fault_points(&trigger);
        self.notify_activation(&trigger, true);
        if F::Recorder::ON && self.monitor.is_some() {
            self.check_activation(&trigger);
        }
        if let Some(activity) = self.activity.as_mut().filter(|_| F::Recorder::ON) {
            activity.activated(entry, content);
        }
        if F::Recorder::ON && self.coverage.is_some() {
            self.cover(time, index, input, wrote);
        }
        if F::Recorder::ON && self.director.is_some() {
            self.signal_activation(time, number, wrote);
        }
        if self.effects.is_empty() {
            return;
        }
        let mut effects = std::mem::take(&mut self.effects);
        if wrote || self.cells[index].meta.is(HELD) {
            self.apply_after_writes(&trigger, &mut effects);
        } else {
            for effect in effects.drain(..) {
                self.apply_effect(&trigger, effect);
            }
        }
        self.effects = effects;
    }

    /// Handles the effects of an activation that wrote to disk, or whose peer has earlier writes pending.
    fn apply_after_writes(&mut self, trigger: &Trigger<CauseOf<P, F>>, effects: &mut Vec<Effect<P>>) {
        let &Trigger { time, index, cause } = trigger;
        if let Some(why) = self.failure_of(index, effects) {
            effects.clear();
            let is_stopping = self.cells[index].meta.is(STOPPING);
            return if is_stopping { self.finish_stop(time, index, &why) } else { self.crash(time, index, &why) };
        }
        let place = self.place(index);
        let (mut writes, mut is_awaited) = (Vec::new(), false);
        for effect in effects.extract_if(.., |effect| matches!(effect, Effect::Persist(..) | Effect::SetTimer { .. })) {
            match effect {
                Effect::Persist(write, awaited) => {
                    is_awaited |= awaited;
                    let content = crate::digest::hash_write(&write);
                    self.tally.digest.add(Entry::Write, time, place, content);
                    writes.push(*write);
                }
                // Timers need not wait for the disk, because no other peer can observe them.
                timer => self.apply_effect(trigger, timer),
            }
        }
        let latency = rumormill_core::time::nanos(self.shared.disk.latency);
        let disk = self.disks.entry(index as u64).or_default();
        let mut full = false;
        if is_awaited && latency == 0 && disk.is_idle() {
            disk.write_now(writes);
        } else if !writes.is_empty() {
            let durable_at =
                time + latency + if is_awaited { 0 } else { rumormill_core::time::nanos(WRITE_BEHIND_LAG) };
            full = disk.write(durable_at, writes, is_awaited).is_err();
            let incarnation = u32::from(self.cells[index].meta.incarnation);
            let flush = Event { to: self.first + index as u32, from: incarnation, cause, input: Input::Flush };
            self.calendar.push(durable_at, flush);
        }
        if disk.is_idle() {
            effects.drain(..).for_each(|effect| self.apply_effect(trigger, effect));
        } else {
            full |= effects.drain(..).try_for_each(|effect| disk.hold(Held::Effect((effect, cause)))).is_err();
            self.cells[index].meta.set(HELD, true);
        }
        if full {
            self.crash(time, index, "out of memory: its disk cannot keep up with its writes");
        }
    }

    /// Returns the crash reason if these effects halt the peer or write to a full disk.
    fn failure_of(&self, index: usize, effects: &[Effect<P>]) -> Option<String> {
        let is_full = self.disks.get(&(index as u64)).is_some_and(|disk| disk.faults.is_full);
        effects.iter().find_map(|effect| match effect {
            Effect::Observe(observed) if observed.kind == Kind::Crashed => Some(observed.text.clone()),
            Effect::Persist(write, _) if is_full && write.1.is_some() => Some("its disk is full".into()),
            _ => None,
        })
    }

    /// Commits the writes that are due, and applies the effects that waited for them.
    pub(super) fn flush(&mut self, time: u64, index: usize) {
        self.flush_until(time, index, time);
    }

    /// Commits the writes that are due by `until`, and applies the effects that waited for them.
    pub(super) fn flush_until(&mut self, time: u64, index: usize, until: u64) {
        while let Some((effect, cause)) = self.disks.get_mut(&(index as u64)).and_then(|disk| disk.release(until)) {
            self.apply_effect(&Trigger { time, index, cause }, effect);
        }
        let idle = self.disks.get(&(index as u64)).is_none_or(|disk| disk.is_idle());
        self.cells[index].meta.set(HELD, !idle);
    }

    /// Counts and records the delivery of a message from peer `from`, and calls the receiver's `on_message`.
    #[inline]
    pub fn deliver(&mut self, trigger: Trigger<CauseOf<P, F>>, from: u32, message: P::Message) {
        self.tally.messages.delivered += 1;
        self.notify(&trigger, Hook::Message(from, &message));
        let trigger = self.record_delivery(trigger, from, &message);
        let sender = PeerId(u64::from(from));
        let input = (u64::from(from), if F::Recorder::ON { message.former_kind() } else { "" });
        self.activate(trigger, Entry::Message, input, |state, cx| state.on_message(cx, sender, message));
    }

    /// Records that a timer has fired, and calls the peer's `on_timer`.
    #[inline]
    pub fn fire(&mut self, trigger: Trigger<CauseOf<P, F>>, timer: F::Timer) {
        self.notify(&trigger, Hook::Timer(timer.value()));
        let trigger = self.record_timer(trigger, timer.value());
        self.activate(trigger, Entry::Timer, (0, ""), |state, cx| state.on_timer(cx, timer.release()));
    }

    pub(crate) fn request(&mut self, trigger: Trigger<CauseOf<P, F>>, request: P::Request) {
        self.activate(trigger, Entry::Request, (0, "request"), |state, cx| state.on_request(cx, request));
    }

    /// Packs the peer number and its activation count into one word, for hashing into the digest.
    pub(super) fn place(&self, index: usize) -> u64 {
        u64::from(self.first + index as u32) << 32 | u64::from(self.cells[index].meta.activations)
    }
}
