//! Replays a subsequence of a run's steps. Each step keeps its time and its random numbers, so removing one affects
//! only the steps that depend on it.
//!
//! Every replay is a valid execution: it delivers only messages that it has sent, and never fires a timer early. If
//! links have sessions, it skips no message of a session and then delivers a later one.
//!
//! Timers may fire late, and a step may receive another message of the same kind from the same sender. A protocol
//! whose safety depends on punctual timers can therefore fail in a replay for another reason than in the run.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::dynamic::{Message, Timer};
use rumormill_core::trace::EventId;
use rumormill_core::{Link, Outcome};
use rumormill_sim::calendar::{BUCKET_BITS, Calendar};
use rumormill_sim::engine::{CheckedEngine, Control, emit_recorded};
use rumormill_sim::event::{self, Event, Hold};
use rumormill_sim::recording::Caused;
use rumormill_sim::shard::activate::Trigger;

use super::journal::{Input, Journal, Step};

/// The maximum number of pending messages per peer, bounded because each step scans them. A replay drops the excess.
const PENDING_MAX: usize = 2_000;

/// How a replayed step chooses the pending message to deliver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Matching {
    /// Only an identical message that was sent by the same step.
    Exact,
    /// An exact match if there is one, and otherwise the latest message of the same kind from the same peer.
    Similar,
    /// Like `Similar`, but only a message of the same step. All packets of machines are of a few kinds, so any could
    /// otherwise stand in for another, even one that was lost.
    SameOrigin,
}

/// What a replay can hand to a peer.
#[derive(Clone)]
pub(super) enum Payload {
    Message { from: u32, message: Message },
    Timer(Timer),
}

/// A message that has been sent, or a timer that has been set.
#[derive(Clone)]
pub(super) struct Pending {
    /// The earliest time at which a step can take it.
    due: u64,
    /// The id of the step that has sent or set it.
    origin: Option<usize>,
    /// The event that the trace names as the cause of its delivery.
    cause: EventId,
    input: Input,
    payload: Payload,
    /// Whether it has been delivered, and stays only for its duplicate.
    is_delivered: bool,
}

impl Pending {
    pub const fn new(due: u64, origin: Option<usize>, cause: EventId, input: Input, payload: Payload) -> Self {
        Self { due, origin, cause, input, payload, is_delivered: false }
    }

    /// Whether a step may take this as its input. A timer may substitute for a later one of the same kind, so that
    /// removing one tick does not remove all later ticks.
    fn fits(&self, step: &Step, matching: Matching) -> bool {
        let is_available = self.due <= step.time && (step.is_duplicate || !self.is_delivered);
        if !is_available || self.input.without_content() != step.input.without_content() {
            return false;
        }
        if matches!(step.input, Input::Timer { .. }) {
            return true;
        }
        match matching {
            Matching::Exact => self.origin == step.origin && self.input == step.input,
            Matching::SameOrigin => self.origin == step.origin,
            Matching::Similar => true,
        }
    }

    fn is_message_from(&self, peer: u32) -> bool {
        matches!(self.payload, Payload::Message { from, .. } if from == peer)
    }
}

/// The steps from which a peer's messages to another belong to a new session, or to none.
struct Sessions(BTreeSet<Boundary>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Boundary {
    from: u32,
    /// The other end of the link, or [`ALL_PEERS`].
    to: u32,
    /// The id of the step.
    step: usize,
}

/// The other end of a boundary that applies to all links of a peer, as that of a start does.
const ALL_PEERS: u32 = 0;

impl Sessions {
    /// Finds the boundaries of sessions. What a peer sends before its first `Link::Up` already belongs to that session.
    fn of(steps: &[Step]) -> Self {
        let mut boundaries = BTreeSet::new();
        // The links of which a peer has had a report since its last start.
        let mut reported = BTreeSet::new();
        for step in steps {
            match step.input {
                Input::Start => {
                    reported.retain(|&(peer, _)| peer != step.peer);
                    boundaries.insert(Boundary { from: step.peer, to: ALL_PEERS, step: step.id });
                }
                Input::Link(other, link) => {
                    let is_first_report = reported.insert((step.peer, other));
                    if !is_first_report || link == Link::Down {
                        boundaries.insert(Boundary { from: step.peer, to: other, step: step.id });
                    }
                }
                _ => {}
            }
        }
        Self(boundaries)
    }

    /// Whether two messages of the peer `from` to the peer `to` belong to different sessions.
    fn separate(&self, from: u32, to: u32, earlier: &Pending, later: &Pending) -> bool {
        let (Some(earlier), Some(later)) = (earlier.origin, later.origin) else { return false };
        if earlier >= later {
            return false;
        }
        [ALL_PEERS, to].into_iter().any(|to| {
            let between = Boundary { from, to, step: earlier + 1 }..=Boundary { from, to, step: later };
            self.0.range(between).next().is_some()
        })
    }
}

/// Identifies a start or a stop, both in the original run and in a replay.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LifecycleKey {
    time: u64,
    peer: u32,
    is_start: bool,
}

impl LifecycleKey {
    fn of(step: &Step) -> Self {
        Self { time: step.time, peer: step.peer, is_start: step.input == Input::Start }
    }
}

/// The state of a replay. It takes the place of the simulator's queue of messages and timers.
pub(super) struct Script {
    /// Each peer's pending messages and timers, oldest first.
    pending: BTreeMap<u64, Vec<Pending>>,
    /// The start and stop steps that are still to come. The simulator triggers these, not the script.
    lifecycle: BTreeMap<LifecycleKey, Step>,
    /// The duplicated messages, as (receiver, input). Only these stay pending after their delivery.
    duplicated: Vec<(u32, Input)>,
    /// The boundaries of sessions, if links have any.
    sessions: Option<Sessions>,
    /// The original of the step that is being replayed.
    current: Option<Step>,
    /// Whether a peer started or stopped at a point where it did not in the original run.
    pub has_diverged: bool,
}

impl Script {
    fn new(steps: &[Step], has_sessions: bool) -> Self {
        let lifecycle = steps.iter().filter(|step| step.is_lifecycle());
        let duplicates = steps.iter().filter(|step| step.is_duplicate);
        Self {
            pending: BTreeMap::new(),
            lifecycle: lifecycle.map(|step| (LifecycleKey::of(step), *step)).collect(),
            duplicated: duplicates.map(|step| (step.peer, step.input)).collect(),
            sessions: if has_sessions { Some(Sessions::of(steps)) } else { None },
            current: None,
            has_diverged: false,
        }
    }

    /// Keeps a message or a timer for the peer `to`, until a step takes it.
    pub fn hold(&mut self, to: u64, pending: Pending) {
        let queue = self.pending.entry(to).or_default();
        if queue.len() < PENDING_MAX || matches!(pending.payload, Payload::Timer(_)) {
            queue.push(pending);
        }
    }

    /// Copies the original step's ids and activation count to a replayed step, so it gets the same random numbers.
    pub fn pin(&mut self, step: &mut Step) {
        let original = if step.is_lifecycle() {
            // A start or a stop cancels the peer's timers.
            let queue = self.pending.entry(step.peer.into()).or_default();
            queue.retain(|pending| matches!(pending.payload, Payload::Message { .. }));
            self.lifecycle.remove(&LifecycleKey::of(step))
        } else {
            self.current
        };
        match original {
            Some(Step { id, event, activation, .. }) => *step = Step { id, event, activation, ..*step },
            None => self.has_diverged = true,
        }
    }

    /// Takes the pending message or timer that best matches a step's input.
    fn take(&mut self, step: &Step, matching: Matching) -> Option<Pending> {
        let index = self.best_match(step, matching)?;
        let queue = self.pending.get_mut(&step.peer.into())?;
        if self.duplicated.contains(&(step.peer, step.input)) {
            queue[index].is_delivered = true;
            Some(queue[index].clone())
        } else {
            Some(queue.remove(index))
        }
    }

    /// Returns the index of the best match in the queue of the step's peer.
    fn best_match(&self, step: &Step, matching: Matching) -> Option<usize> {
        let queue = self.pending.get(&step.peer.into())?;
        let mut fitting = queue.iter().enumerate().filter(|(_, pending)| pending.fits(step, matching));

        // A session delivers its messages in order, and without gaps.
        if let Some(sessions) = &self.sessions
            && let Input::Message { from, .. } = step.input
            && from != step.peer
        {
            let (index, first) = fitting.next()?;
            let skips_a_message = queue[..index]
                .iter()
                .any(|earlier| earlier.is_message_from(from) && !sessions.separate(from, step.peer, earlier, first));
            return if skips_a_message { None } else { Some(index) };
        }

        // Prefer the same origin, then the same content, and then the latest.
        let (index, _) =
            fitting.max_by_key(|(_, pending)| (pending.origin == step.origin, pending.input == step.input))?;
        Some(index)
    }
}

/// Executes `steps` in a new run, skipping any step whose message or timer is not pending.
pub(super) fn replay(run: &mut CheckedEngine, mut journal: Journal, steps: &[Step], matching: Matching) -> Option<()> {
    let shard = &mut run.shards[0];
    let has_sessions = shard.sessions.take().is_some();
    journal.script = Some(Script::new(steps, has_sessions));
    // Rebuild the event queue with only the initial starts and churn. Disk flushes are still scheduled through it.
    shard.calendar = Calendar::new();
    shard.observer = Some(Box::new(journal));
    shard.plan(&[]);

    // The event of each applied fault, by its index in the timeline.
    let mut applied = BTreeMap::new();
    let mut end = u64::MAX;
    for step in steps.iter().filter(|step| !step.is_lifecycle()) {
        if step.time > end {
            break;
        }
        advance_to(run, step);
        if step.is_activation() && !run.is_up(step.peer) {
            continue;
        }
        let script = Journal::of(run)?.script.as_mut()?;
        script.current = Some(*step);
        let pending = script.take(step, matching);
        execute(run, step, pending, &mut applied);
        // Finish the instant of a violation. Of simultaneous violations, a run reports that of the lowest peer, which
        // need not be the first.
        if has_violation(run) {
            end = end.min(step.time);
        }
    }
    Some(())
}

/// Runs the simulator's own events that precede a step.
fn advance_to(run: &mut CheckedEngine, step: &Step) {
    // Faults and planned requests precede all other events with the same timestamp.
    let is_planned = matches!(step.input, Input::Fault(_) | Input::Request(_));
    let until = if is_planned { step.time.checked_sub(1) } else { Some(step.time) };
    if let Some(until) = until {
        run.shards[0].run(u64::MAX, until);
    }
}

/// Executes one step. `pending` is its message or timer, and `applied` has the events of the faults so far.
fn execute(run: &mut CheckedEngine, step: &Step, pending: Option<Pending>, applied: &mut BTreeMap<usize, Caused>) {
    let shard = &mut run.shards[0];
    match step.input {
        Input::Fault(index) => {
            applied.insert(index, shard.fault(step.time, index));
        }
        Input::Request(index) => {
            if let Some(&cause) = applied.get(&index) {
                shard.submit_request(trigger(step, cause), index);
            }
        }
        Input::Link(other, link) => {
            shard.report_link(step.time, step.peer as usize - 1, other, (link == Link::Up).into());
        }
        _ => {
            let Some(Pending { cause, payload, .. }) = pending else { return };
            match payload {
                Payload::Message { from, message } => shard.deliver(trigger(step, Caused(cause)), from, message),
                Payload::Timer(timer) => shard.fire(trigger(step, Caused(cause)), Hold::hold(timer)),
            }
        }
    }
}

const fn trigger(activation: &Step, cause: Caused) -> Trigger<Caused> {
    Trigger { time: activation.time, index: activation.peer as usize - 1, cause }
}

fn has_violation(run: &CheckedEngine) -> bool {
    run.shards[0].monitor.as_ref().is_some_and(|monitor| monitor.has_found())
}

/// Hands the pending messages and timers back to the simulator, due no earlier than `now`. Messages that were lost in
/// the original run, `whole`, are dropped.
pub(super) fn release(run: &mut CheckedEngine, now: u64, whole: &Journal) {
    let lost: BTreeSet<_> =
        whole.sends.values().filter(|sent| sent.loss.is_some()).map(|sent| (sent.origin, sent.to)).collect();
    run.shards[0].run(u64::MAX, now);
    let script = Journal::of(run).and_then(|journal| journal.script.take());
    let shard = &mut run.shards[0];
    shard.observer = None;
    let Some(script) = script else { return };
    for (to, queue) in script.pending {
        let Some(cell) = shard.cells.get(to.wrapping_sub(1) as usize) else { continue };
        for Pending { due, origin, cause, payload, .. } in queue.into_iter().filter(|pending| !pending.is_delivered) {
            // The event of a timer has its peer's incarnation in place of a sender.
            let (from, input) = match payload {
                Payload::Message { .. } if lost.contains(&(origin, to)) => continue,
                Payload::Message { from, message } => (from, event::Input::Message(Hold::hold(message))),
                Payload::Timer(timer) => (cell.meta.incarnation.into(), event::Input::Timer(Hold::hold(timer))),
            };
            shard.calendar.push(due.max(now + 1), Event { to: to as u32, from, cause: Caused(cause), input });
        }
    }
}

/// Ends a replay at this time, and checks its properties.
pub(super) fn finish(run: &mut CheckedEngine, end: u64) {
    run.shards[0].run(0, end);
    // Advance one calendar queue bucket at a time, so that a message storm stops as soon as it violates a property.
    while let Some(bucket) = run.shards[0].calendar.next_bucket()
        && bucket << BUCKET_BITS <= end
        && !has_violation(run)
    {
        run.shards[0].run(bucket + 1, end);
    }
    emit_recorded(&mut run.shards[0], &mut |_| {});
    run.scheduler.ended = Some(Outcome::Completed);
    run.scheduler.ended_at = Some(end);
    run.check_end(&mut |_| {});
}
