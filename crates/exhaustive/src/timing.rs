//! Turns a path of the untimed model into an ordinary plan, and confirms it in the simulator.
//!
//! The times of the steps solve a system of difference constraints. The plan then delays each message to its step, and
//! pauses a peer whose timer would fire too soon. Some paths have no solution: a peer cannot handle a message after a
//! timer's deadline and before that timer.

use std::time::Duration;

use rumormill_core::plan::{Disk, DiskFate, DiskFault, Fault, Intercept, Latency, Plan, Timed};
use rumormill_core::time::nanos;
use rumormill_core::{Instant, Wire};
use rumormill_sim::engine::Control;
use rumormill_sim::limits::WRITE_BEHIND_LAG;
use rumormill_sim::recoveries::{is_recovery, remove_redundant_recoveries};
use rumormill_sim::steering::{InFlight, one};
use rumormill_sim::subject::{Purpose, advance_within, reason};
use rumormill_sim::{LATENCY_MIN, Report, Settings, StopRule};

use crate::breadth_first::Path;
use crate::space::{Id, Item, Outcome, Space, Stop, TIMERS, Variant, index, owner};
use crate::step::{Action, Rest, Status};
use crate::successors;
use crate::verdict::Counterpath;
use crate::{Check, ViolatingRun};

/// The latencies to try, for both the network and the disk.
const LATENCIES: [u64; 2] = [1_000_000, LATENCY_MIN.as_nanos() as u64];

/// A replay is given up after this many events.
const EVENTS_MAX: u64 = 1_000_000;

/// That number for a replay that goes on after its path, where a message storm may follow, unless it must reach its end.
const CONTINUED_EVENTS_MAX: u64 = 1_000;

struct Step {
    peer: usize,
    outcome: Outcome,
    event: u32,
    is_repeated: bool,
    before: Rest,
    after: Rest,
    /// The timers that would have no effect if they fired before this step.
    idle_timers: Vec<String>,
}

/// How a plan treats the messages that the path does not deliver, and whether the run goes on after it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Delayed,
    Dropped,
    Stopped,
}

/// Returns the first of these equally short paths that the simulator reproduces, with its run, or else the first.
pub(crate) fn realize(
    check: &Check<'_>,
    space: &mut Space<'_>,
    paths: &[Path],
) -> Result<(Option<Counterpath>, Option<Box<ViolatingRun>>), Stop> {
    let mut first = None;
    let is_over = check.begin_step();
    for (path, violation) in
        paths.iter().enumerate().take_while(|(number, _)| *number == 0 || !is_over()).map(|(_, path)| path)
    {
        let steps = resolve(space, path)?;
        let Item::Violation(property, text) = &space.items[index(*violation)] else { continue };
        let mut told = Counterpath { property: property.to_string(), text: text.clone(), steps: describe(&steps) };
        if let Some(found) = reproduce(check, space, &steps, property) {
            let same = found.report.violations.iter().find(|violation| violation.property == *property);
            if let Some(violation) = same {
                told.text.clone_from(&violation.text);
            }
            return Ok((Some(told), Some(found.into())));
        }
        first.get_or_insert(told);
    }
    Ok((first, None))
}

/// Describes the steps of a path after the peers' first starts.
pub(crate) fn describe_path(space: &mut Space<'_>, path: &[successors::Step]) -> Result<Vec<String>, Stop> {
    Ok(describe(&resolve(space, path)?))
}

fn describe(steps: &[Step]) -> Vec<String> {
    steps.iter().filter(|step| step.before.status != Status::Unstarted).map(Step::describe).collect()
}

fn resolve(space: &mut Space<'_>, path: &[successors::Step]) -> Result<Vec<Step>, Stop> {
    let mut steps = Vec::new();
    for &successors::Step { local, event, outcome, is_repeated } in path {
        let outcome = space.outcomes(local, event)?[outcome].clone();
        let [before, after] = [local, outcome.edge.next].map(|id| space.local(id).rest.clone());
        let idle_timers = space.outcomes(local, TIMERS)?.iter().filter_map(|outcome| match outcome.action {
            Action::Timer(index) if outcome.is_idle => Some(before.timers[index].text.clone()),
            _ => None,
        });
        let idle_timers = idle_timers.collect();
        steps.push(Step { peer: owner(local), outcome, event, is_repeated, before, after, idle_timers });
    }
    Ok(steps)
}

fn reproduce(check: &Check<'_>, space: &Space<'_>, steps: &[Step], property: &str) -> Option<ViolatingRun> {
    let is_eventual = space.model.eventual().contains(&property);
    let schedules = LATENCIES.map(|latency| {
        let longest = Schedule::new(steps, latency, &[]);
        [Schedule::new(steps, latency, &Vec::from_iter(longest.fired.iter().flatten().map(|timer| timer.0))), longest]
    });
    // The last attempts drop the upper bounds, since a timer that fires too soon may do no harm.
    for (is_total, is_strict) in [(true, true), (false, true), (true, false)] {
        for schedule in schedules.as_flattened() {
            let Some(times) = schedule.solve(is_total, is_strict) else { continue };
            for ending in [Ending::Delayed, Ending::Dropped, Ending::Stopped] {
                let events_max =
                    if is_eventual || ending == Ending::Stopped { EVENTS_MAX } else { CONTINUED_EVENTS_MAX };
                if let Some(found) = confirm(check, schedule.settings(space, &times, ending), property, events_max) {
                    return Some(found);
                }
            }
        }
    }
    None
}

/// Returns the run of these settings, without needless faults, if it violates the property within
/// this many events.
pub(crate) fn confirm(
    check: &Check<'_>,
    mut settings: Settings,
    property: &str,
    events_max: u64,
) -> Option<ViolatingRun> {
    let violating = |settings: &Settings, events_max: u64| {
        let mut run = check.subject.start(settings, Purpose::Audit).ok()?;
        advance_within(&mut run, Instant::MAX, events_max, &mut |_| {}, &after_about(events_max));
        let report = Some(run.report()).filter(|report| report.events <= events_max)?;
        let is_violated = report.violations.iter().any(|violation| violation.property == property);
        if is_violated { Some((report, reason(&run))) } else { None }
    };
    let result = violating(&settings, events_max)?;
    let is_over = check.begin_step();
    let (report, reason) =
        prune(
            &mut settings,
            result,
            |candidate, events_max| if is_over() { None } else { violating(candidate, events_max) },
        );
    Some(ViolatingRun { settings, report, reason })
}

/// Returns an interruption that comes after at least this many events, even if they are all at one instant. A run asks
/// about every hundred events, and whenever its time has doubled.
pub(crate) fn after_about(events: u64) -> impl Fn() -> bool {
    const DOUBLINGS_MAX: u64 = 40;
    let polls = std::cell::Cell::new(0);
    move || polls.replace(polls.get() + 1) > events / 100 + DOUBLINGS_MAX
}

/// Removes the faults without which the run fails as soon. A search's shrinker would accept longer runs.
fn prune(
    settings: &mut Settings,
    mut best: (Report, String),
    violating: impl Fn(&Settings, u64) -> Option<(Report, String)>,
) -> (Report, String) {
    for timed in settings
        .plan
        .faults
        .clone()
        .iter()
        .rev()
        .filter(|timed| timed.fault != Fault::Wait && !is_recovery(&timed.fault))
    {
        let mut candidate = settings.clone();
        let Some(place) = candidate.plan.faults.iter().position(|other| other == timed) else { continue };
        candidate.plan.faults.remove(place);
        remove_redundant_recoveries(&mut candidate);
        if let Some(result) = violating(&candidate, best.0.events) {
            *settings = candidate;
            best = result;
        }
    }
    best
}

impl Step {
    fn is_torn(&self) -> bool {
        self.outcome.edge.seen != 0 && self.outcome.edge.seen != self.outcome.edge.next
    }

    fn describe(&self) -> String {
        let crash = if self.is_torn() { ", and crashes before its writes are durable" } else { "" };
        format!("peer {} {}{crash}", self.peer + 1, self.outcome.action.describe(&self.before))
    }
}

/// A timer: the step that has set it, its duration and its text.
type Set<'a> = (usize, u64, &'a str);

/// A message, or the copy of one that a step has left in flight.
struct Flight {
    id: Id,
    origin: usize,
    is_copy: bool,
    delivery: Option<usize>,
}

/// What a path says about time.
struct Schedule<'a> {
    steps: &'a [Step],
    latency: u64,
    /// The least time between two steps that are ordered. A write and a message fit in it.
    gap: u64,
    variants: Vec<&'a Variant>,
    /// `(a, b, gap)` means that step `b` is at least `gap` after step `a`. A negative gap is an upper bound.
    constraints: Vec<(usize, usize, i128)>,
    flights: Vec<Flight>,
    /// For each step, the timer that it fires, and the timers that its peer has before it.
    fired: Vec<Option<Set<'a>>>,
    waiting: Vec<Vec<Set<'a>>>,
    /// Each peer's last step and timers.
    last: Vec<Option<usize>>,
    timers: Vec<Vec<Set<'a>>>,
}

impl<'a> Schedule<'a> {
    /// The steps in `hurried` set the shortest timers that they can, and the others the longest.
    fn new(steps: &'a [Step], latency: u64, hurried: &[usize]) -> Self {
        let gap = 3 * latency;
        let peers = steps.iter().map(|step| step.peer + 1).max().unwrap_or(0);
        let variants =
            steps.iter().enumerate().map(|(now, step)| &*step.outcome.variants[usize::from(!hurried.contains(&now))]);
        let variants = variants.collect();
        let last = vec![None; peers];
        let timers = vec![Vec::new(); peers];
        let mut schedule = Self {
            steps,
            latency,
            gap,
            variants,
            constraints: Default::default(),
            flights: Default::default(),
            fired: Default::default(),
            waiting: Default::default(),
            last,
            timers,
        };
        let mut writes = vec![Vec::new(); peers];
        let mut last_entry = None;
        for (now, step) in steps.iter().enumerate() {
            schedule.add_writes(now, &mut writes[step.peer]);
            let in_history = if step.outcome.edge.entries == 0 { None } else { last_entry.replace(now) };
            let is_this = |flight: &&mut Flight| flight.id == step.event && flight.delivery.is_none();
            let origin = schedule.flights.iter_mut().find(is_this).map(|flight| {
                flight.delivery = Some(now);
                flight.origin
            });
            let earlier = [schedule.last[step.peer].replace(now), in_history, origin];
            schedule.constraints.extend(earlier.into_iter().flatten().map(|earlier| (earlier, now, gap.into())));
            let copy = if step.is_repeated { Some((step.event, true)) } else { None };
            let sent = step.outcome.sends.iter().map(|id| (*id, false)).chain(copy);
            schedule.flights.extend(sent.map(|(id, is_copy)| Flight { id, origin: now, is_copy, delivery: None }));
            schedule.add_timers(now);
        }
        schedule
    }

    /// Requires the writes that are lost or not read to be recent, and those that are read to be old.
    fn add_writes(&mut self, now: usize, writes: &mut Vec<usize>) {
        let step = &self.steps[now];
        let variant = self.variants[now];
        let lag = i128::from(nanos(WRITE_BEHIND_LAG));
        if let (Action::Start { lost }, Some(crash)) = (&step.outcome.action, self.last[step.peer]) {
            self.constraints.extend(writes.get(writes.len() - lost).map(|write| (crash, *write, -lag)));
        } else if variant.has_read_disk {
            let (durable, pending) = writes.split_at(variant.choice.durable);
            self.constraints.extend(durable.last().map(|write| (*write, now, lag + i128::from(self.gap))));
            self.constraints.extend(pending.first().map(|write| (now, *write, -lag)));
        }
        writes.extend(std::iter::repeat_n(now, variant.writes));
        writes.drain(..writes.len().saturating_sub(step.after.pending.len()));
    }

    /// Requires a timer to fire after its deadline, and any other handler to run before the deadlines of its peer.
    fn add_timers(&mut self, now: usize) {
        let step = &self.steps[now];
        let timers = &mut self.timers[self.steps[now].peer];
        self.waiting.push(timers.clone());
        let text =
            if let Action::Timer(index) = step.outcome.action { Some(&*step.before.timers[index].text) } else { None };
        let fired = timers.iter().position(|timer| Some(timer.2) == text).map(|place| timers.remove(place));
        self.fired.push(fired);
        self.constraints.extend(fired.map(|(origin, after, _)| (origin, now, after.into())));
        let urgent = timers
            .iter()
            .filter(|timer| step.outcome.edge.seen != 0 && !step.idle_timers.iter().any(|idle| idle == timer.2));
        self.constraints.extend(urgent.map(|&(origin, after, _)| (now, origin, -i128::from(after.max(2) - 1))));
        timers.extend(self.variants[now].timers.iter().map(|(text, after)| (now, *after, &**text)));
        // Of equal timers, a cancellation or a crash has removed the oldest.
        let mut left = Vec::from_iter(step.after.timers.iter().map(|timer| &*timer.text));
        timers.reverse();
        timers.retain(|timer| {
            left.iter().position(|text| *text == timer.2).map(|place| left.swap_remove(place)).is_some()
        });
        timers.reverse();
    }

    /// Returns the earliest times (Bellman-Ford), either in the order of the path or only in causal order.
    fn solve(&self, is_total: bool, is_strict: bool) -> Option<Vec<u64>> {
        let gap = |now: usize| if self.steps[now].before.status == Status::Unstarted { 0 } else { self.gap.into() };
        let order = (1..self.steps.len()).filter(|_| is_total).map(|now| (now - 1, now, gap(now)));
        let constraints = Vec::from_iter(
            self.constraints.iter().copied().filter(|constraint| is_strict || constraint.2 >= 0).chain(order),
        );
        let mut times = vec![0_i128; self.steps.len()];
        for _ in 0..=times.len() {
            let before = times.clone();
            for &(one, other, gap) in &constraints {
                times[other] = times[other].max(times[one] + gap);
            }
            if times == before {
                return times.into_iter().map(|time| u64::try_from(time).ok().filter(|time| *time < 1 << 60)).collect();
            }
        }
        None
    }

    fn settings(&self, space: &Space<'_>, times: &[u64], ending: Ending) -> Settings {
        let Self { latency, gap, .. } = *self;
        let end = times.iter().max().map_or(0, |last| last + gap);
        let mut faults = Vec::new();
        let mut add = |at: u64, fault| faults.push(Timed { at: Duration::from_nanos(at), fault });
        for (now, step) in self.steps.iter().enumerate() {
            self.add_step(space, now, times, &mut add);
            if self.last[step.peer] == Some(now) {
                let peers = || one(step.peer as u32 + 1);
                if let Some(deadline) = first_deadline(&self.timers[step.peer], times, times[now]..end) {
                    add(deadline, Fault::Pause { peers: peers() });
                    add(end, Fault::Resume { peers: peers() });
                }
                if step.after.status == Status::Crashed {
                    add(end, Fault::Restart { peers: peers(), disk: DiskFate::Kept });
                }
            }
        }
        self.add_messages(space, times, (end, ending), &mut add);
        add(2 * end + gap, Fault::Wait);
        faults.sort_by_key(|timed| timed.at);
        let mut plan = Plan {
            faults,
            disk: Disk { latency: Duration::from_nanos(latency), keeps_unsynced: 0.0 },
            ..Plan::default()
        };
        plan.network.latency = Latency::Constant(plan.disk.latency);
        let original = &space.model.settings;
        if ending == Ending::Stopped {
            let time_limit = Duration::from_nanos(end - gap / 4);
            plan.faults.retain(|timed| timed.at < time_limit);
            return Settings { plan, time_limit, stop: StopRule::TimeLimit, ..original.clone() };
        }
        Settings { plan, time_limit: original.time_limit + Duration::from_nanos(2 * end + gap), ..original.clone() }
    }

    /// Adds a fault for each message. One that is not delivered gets its fault as early as possible, so that the fault
    /// still applies if other steps come sooner.
    fn add_messages(
        &self,
        space: &Space<'_>,
        times: &[u64],
        (end, ending): (u64, Ending),
        add: &mut impl FnMut(u64, Fault),
    ) {
        let route = |flight: &Flight| {
            let Item::Message(from, message) = &space.items[index(flight.id)] else { unreachable!("it is a message") };
            let latencies = if flight.is_copy { 0 } else { 1 + u64::from(self.variants[flight.origin].waits) };
            let arrives = times[flight.origin] + latencies * self.latency;
            InFlight { from: *from, to: owner(flight.id) as u32 + 1, kind: message.kind(), arrives }
        };
        let routes = Vec::from_iter(self.flights.iter().map(|flight| (route(flight), flight)));
        for (place, &(route, flight)) in routes.iter().enumerate() {
            if let Some(delay) = flight.delivery.map(|step| Duration::from_nanos(times[step] - route.arrives)) {
                add(
                    route.arrives,
                    route.intercept(if flight.is_copy {
                        Intercept::DuplicateNext(delay)
                    } else {
                        Intercept::DelayNext(delay)
                    }),
                );
            } else if !flight.is_copy {
                let is_alike =
                    |other: &InFlight| (other.from, other.to, other.kind) == (route.from, route.to, route.kind);
                let alike = routes
                    .iter()
                    .enumerate()
                    .filter(|(other, routed)| *other != place && is_alike(&routed.0))
                    .map(|(_, routed)| routed);
                let arrivals =
                    alike.flat_map(|(other, flight)| [Some(other.arrives), flight.delivery.map(|step| times[step])]);
                let last = arrivals.flatten().filter(|time| *time <= route.arrives).max();
                let is_dropped = ending != Ending::Delayed && route.from != route.to;
                let action =
                    if is_dropped { Intercept::DropNext } else { Intercept::DelayNext(Duration::from_nanos(end)) };
                add(last.map_or(0, |time| route.arrives.min(time + self.latency / 2)), route.intercept(action));
            }
        }
    }

    /// Adds the faults that cause a step, apart from those of messages.
    fn add_step(&self, space: &Space<'_>, now: usize, times: &[u64], add: &mut impl FnMut(u64, Fault)) {
        let step = &self.steps[now];
        let variant = self.variants[now];
        let time = times[now];
        let peers = || one(step.peer as u32 + 1);
        if variant.has_drawn {
            add(time, Fault::Reseed { peers: peers(), seed: space.model.samples[variant.choice.sample] });
        }
        for name in &variant.choice.fired {
            add(time, Fault::FaultPoint { peers: peers(), name: name.clone() });
        }
        let previous =
            self.steps[..now].iter().rposition(|earlier| earlier.peer == step.peer).map_or(0, |step| times[step]);
        match &step.outcome.action {
            Action::Start { .. } if step.before.status != Status::Unstarted => {
                add(time, Fault::Restart { peers: peers(), disk: DiskFate::Kept });
            }
            Action::Start { .. } if time > 0 => add(time, Fault::Join { peers: peers() }),
            Action::Timer(_) => {
                if let Some(deadline) = first_deadline(self.fired[now].as_slice(), times, 0..time) {
                    add(deadline.max(previous + 1), Fault::Pause { peers: peers() });
                    add(time, Fault::Resume { peers: peers() });
                }
            }
            Action::Request { text, .. } => add(time, Fault::Request { peers: peers(), text: text.clone() }),
            Action::Crash if let Some(deadline) = first_deadline(&self.waiting[now], times, previous..time) => {
                add(deadline, Fault::Pause { peers: peers() });
            }
            _ => {}
        }
        if step.after.status == Status::Crashed && step.before.status != step.after.status || step.is_torn() {
            let restart =
                self.steps[now + 1..].iter().find(|later| later.peer == step.peer).map(|later| &later.outcome.action);
            let writes = if let Some(Action::Start { lost }) = restart { *lost as u32 } else { 0 };
            let crash = match step.after.pending.len() {
                0 => Fault::Crash { peers: peers() },
                _ => Fault::Disk { peers: peers(), fault: DiskFault::LosePending { writes } },
            };
            add(time + if step.is_torn() { self.latency / 2 } else { 0 }, crash);
        }
    }
}

/// Returns the first deadline of these timers that is after the start of an interval, and before its end.
fn first_deadline(timers: &[Set<'_>], times: &[u64], within: std::ops::Range<u64>) -> Option<u64> {
    let deadlines = timers.iter().map(|&(origin, after, _)| times[origin].saturating_add(after));
    deadlines.filter(|deadline| within.contains(deadline)).min().map(|deadline| deadline.max(within.start + 1))
}
