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

use super::journal::{Input, Journal, Step};
use crate::calendar::{BUCKET_BITS, Calendar};
use crate::engine::{CheckedEngine, Control, emit_recorded};
use crate::event::{self, Event, Hold};
use crate::recording::Caused;
use crate::shard::activate::Trigger;

/// The maximum number of pending messages per peer, bounded because each step scans them. A replay drops the excess.
const PENDING_MAX: usize = 2_000;

/// How a replayed step chooses the pending message to deliver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Matching {
    /// Match only an identical message that was sent by the same step.
    Exact,
    /// An exact match if there is one, and otherwise the latest message of the same kind from the same peer.
    Similar,
    /// Like `Similar`, but only a message of the same step. All packets of machines are of a few kinds, so any could
    /// otherwise stand in for another, even one that was lost.
    SameOrigin,
}

#[derive(Clone)]
pub(super) enum Payload {
    /// A message and its sender.
    Message(u32, Message),
    Timer(Timer),
}

struct Pending {
    due: u64,
    origin: Option<usize>,
    cause: EventId,
    input: Input,
    payload: Payload,
    is_delivered: bool,
}

/// The steps from which a peer's messages to another belong to a new session or to none, as (peer, other peer, step
/// id). The other peer is 0 for a start.
type Boundaries = BTreeSet<(u32, u32, usize)>;

pub(super) struct Script {
    /// Each peer's pending messages and timers, oldest first.
    pending: BTreeMap<u64, Vec<Pending>>,
    /// The start and stop steps, keyed by `(time, peer, is_start)`. The simulator triggers these, not the script.
    lifecycle: BTreeMap<(u64, u32, bool), Step>,
    /// The duplicated messages, as (receiver, input). Only these stay pending after their delivery.
    duplicated: Vec<(u32, Input)>,
    /// Set if links have sessions.
    boundaries: Option<Boundaries>,
    current: Option<Step>,
    /// Whether a peer started or stopped at a point where it did not in the original run.
    pub has_diverged: bool,
}

impl Script {
    pub fn hold(&mut self, to: u64, due: u64, origin: Option<usize>, cause: EventId, input: Input, payload: Payload) {
        let pending = self.pending.entry(to).or_default();
        if pending.len() < PENDING_MAX || matches!(payload, Payload::Timer(_)) {
            pending.push(Pending { due, origin, cause, input, payload, is_delivered: false });
        }
    }

    /// Copies the original step's ids and activation count to a replayed step, so it gets the same random numbers.
    pub fn pin(&mut self, step: &mut Step) {
        let original = if step.is_lifecycle() {
            let pending = self.pending.entry(step.peer.into()).or_default();
            pending.retain(|pending| matches!(pending.payload, Payload::Message(..)));
            self.lifecycle.remove(&lifecycle_key(step))
        } else {
            self.current
        };
        match original {
            Some(Step { id, event, activation, .. }) => *step = Step { id, event, activation, ..*step },
            None => self.has_diverged = true,
        }
    }

    /// Takes the pending message or timer that best matches a step's input. A timer may substitute for a later one of
    /// the same kind, so that removing one tick does not remove all later ticks.
    fn take(&mut self, step: &Step, matching: Matching) -> Option<(EventId, Payload)> {
        let pending = self.pending.get_mut(&step.peer.into())?;
        let is_timer = matches!(step.input, Input::Timer { .. });
        let likeness = |pending: &Pending| (pending.origin == step.origin, pending.input == step.input);
        let matches = |pending: &Pending| match matching {
            Matching::Exact => likeness(pending) == (true, true),
            Matching::SameOrigin => pending.origin == step.origin,
            Matching::Similar => true,
        };
        let candidates = pending.iter().enumerate().filter(|(_, pending)| {
            pending.due <= step.time
                && (step.is_duplicate || !pending.is_delivered)
                && pending.input.without_content() == step.input.without_content()
                && (is_timer || matches(pending))
        });
        let (index, _) = match (&self.boundaries, step.input) {
            (Some(boundaries), Input::Message { from, .. }) if from != step.peer => {
                let (index, first) = { candidates }.next()?;
                let is_of_same_session = |earlier: &Pending| {
                    matches!(earlier.payload, Payload::Message(sender, _) if sender == from)
                        && !has_boundary(boundaries, (from, step.peer), earlier.origin, first.origin)
                };
                (!pending[..index].iter().any(is_of_same_session)).then_some((index, first))?
            }
            _ => candidates.max_by_key(|(_, pending)| likeness(pending))?,
        };
        if !self.duplicated.contains(&(step.peer, step.input)) {
            return Some(pending.remove(index)).map(|pending| (pending.cause, pending.payload));
        }
        pending[index].is_delivered = true;
        Some((pending[index].cause, pending[index].payload.clone()))
    }
}

impl Step {
    /// Whether the step is a start or a stop. The simulator triggers these, so a replay cannot omit them directly.
    pub fn is_lifecycle(&self) -> bool {
        matches!(self.input, Input::Start | Input::Stop)
    }
}

fn lifecycle_key(step: &Step) -> (u64, u32, bool) {
    (step.time, step.peer, step.input == Input::Start)
}

/// Finds the boundaries of sessions. What a peer sends before its first `Link::Up` already belongs to that session.
fn session_boundaries(steps: &[Step]) -> Boundaries {
    let mut boundaries = BTreeSet::new();
    let mut told = BTreeSet::new();
    for step in steps {
        let other = match step.input {
            Input::Start => {
                told.retain(|&(peer, _)| peer != step.peer);
                0
            }
            Input::Link(other, link) if !told.insert((step.peer, other)) || link == Link::Down => other,
            _ => continue,
        };
        boundaries.insert((step.peer, other, step.id));
    }
    boundaries
}

/// Returns whether the messages that two steps of `from` send to `to` belong to different sessions.
fn has_boundary(boundaries: &Boundaries, (from, to): (u32, u32), earlier: Option<usize>, later: Option<usize>) -> bool {
    let Some((earlier, later)) = earlier.zip(later).filter(|(earlier, later)| earlier < later) else { return false };
    [0, to].into_iter().any(|to| boundaries.range((from, to, earlier + 1)..=(from, to, later)).next().is_some())
}

/// Executes `steps` in a new run, skipping any step whose message or timer is not pending.
pub(super) fn replay(run: &mut CheckedEngine, mut journal: Journal, steps: &[Step], matching: Matching) -> Option<()> {
    let lifecycle = steps.iter().filter(|step| step.is_lifecycle()).map(|step| (lifecycle_key(step), *step)).collect();
    let duplicates = steps.iter().filter(|step| step.is_duplicate);
    let duplicated = duplicates.map(|step| (step.peer, step.input)).collect();
    let shard = &mut run.shards[0];
    let boundaries = shard.sessions.take().map(|_| session_boundaries(steps));
    journal.script = Some(Script {
        pending: BTreeMap::new(),
        lifecycle,
        duplicated,
        boundaries,
        current: None,
        has_diverged: false,
    });
    // Rebuild the event queue with only the initial starts and churn. Disk flushes are still scheduled through it.
    shard.calendar = Calendar::new();
    shard.observer = Some(Box::new(journal));
    shard.plan(&[]);
    let mut requests = BTreeMap::new();
    let mut end = u64::MAX;
    for step in steps.iter().filter(|step| !step.is_lifecycle()) {
        if step.time > end {
            break;
        }
        // Faults and planned requests precede all other events with the same timestamp.
        let is_planned = matches!(step.input, Input::Fault(_) | Input::Request(_));
        let until = if is_planned { step.time.checked_sub(1) } else { Some(step.time) };
        if let Some(until) = until {
            run.shards[0].run(u64::MAX, until);
        }
        if step.peer > 0 && !run.is_up(step.peer) {
            continue;
        }
        let script = Journal::of(run)?.script.as_mut()?;
        script.current = Some(*step);
        let taken = script.take(step, matching);
        let shard = &mut run.shards[0];
        let trigger = |cause| Trigger { time: step.time, index: step.peer as usize - 1, cause };
        match (step.input, taken) {
            (Input::Fault(index), _) => _ = requests.insert(index, shard.fault(step.time, index)),
            (Input::Request(index), _) => {
                requests.get(&index).into_iter().for_each(|&cause| shard.submit_request(trigger(cause), index));
            }
            (Input::Link(other, link), _) => {
                shard.report_link(step.time, step.peer as usize - 1, other, (link == Link::Up).into());
            }
            (_, Some((cause, Payload::Message(from, message)))) => shard.deliver(trigger(Caused(cause)), from, message),
            (_, Some((cause, Payload::Timer(timer)))) => shard.fire(trigger(Caused(cause)), Hold::hold(timer)),
            (_, None) => {}
        }
        // Of simultaneous violations, a run reports that of the lowest peer, which need not be the first.
        let is_violated = shard.monitor.as_ref().is_some_and(|monitor| monitor.has_found());
        end = end.min(if is_violated { step.time } else { u64::MAX });
    }
    Some(())
}

/// Hands the pending messages and timers back to the simulator, due no earlier than `now`. Messages that were lost in
/// the original run, `whole`, are dropped.
pub(super) fn release(run: &mut CheckedEngine, now: u64, whole: &Journal) {
    let lost: BTreeSet<_> =
        whole.sends.values().filter(|send| send.loss.is_some()).map(|send| (send.origin, send.to)).collect();
    run.shards[0].run(u64::MAX, now);
    let script = Journal::of(run).and_then(|journal| journal.script.take());
    let shard = &mut run.shards[0];
    shard.observer = None;
    for (to, pending) in script.into_iter().flat_map(|script| script.pending) {
        let Some(cell) = shard.cells.get(to.wrapping_sub(1) as usize) else { continue };
        for Pending { due, origin, cause, payload, .. } in pending.into_iter().filter(|pending| !pending.is_delivered) {
            let (from, input) = match payload {
                Payload::Message(..) if lost.contains(&(origin, to)) => continue,
                Payload::Message(from, message) => (from, event::Input::Message(Hold::hold(message))),
                Payload::Timer(timer) => (cell.meta.incarnation.into(), event::Input::Timer(Hold::hold(timer))),
            };
            shard.calendar.push(due.max(now + 1), Event { to: to as u32, from, cause: Caused(cause), input });
        }
    }
}

/// Ends a replay at this time, and checks its properties.
pub(super) fn finish(run: &mut CheckedEngine, end: u64) {
    let shard = &mut run.shards[0];
    // Advance one calendar queue bucket at a time, so that a message storm stops as soon as it violates a property.
    shard.run(0, end);
    while let Some(bucket) = shard.calendar.next_bucket().filter(|bucket| bucket << BUCKET_BITS <= end)
        && !shard.monitor.as_ref().is_some_and(|monitor| monitor.has_found())
    {
        shard.run(bucket + 1, end);
    }
    emit_recorded(shard, &mut |_| {});
    run.scheduler.ended = Some(Outcome::Completed);
    run.scheduler.ended_at = Some(end);
    run.check_end(&mut |_| {});
}
