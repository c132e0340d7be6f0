//! Chooses the scenarios of a recording, and puts those first that are likeliest to fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::footprint::Footprint;
use super::oracle::Oracle;
use super::recording::Recording;
use super::scenario::{Scenario, Start};
use super::statement::Statement;
use super::tap::Step;

/// Two calls are raced only if at most this many lie between them. Further ones belong to other tests.
const DISTANCE_MAX: usize = 30;

/// The most steps of one request at which it is held for a race. Of more, those are taken whose data the other request
/// touches, and then the last: a framework's own statements, such as those for the session, come first.
const STEPS_MAX: usize = 40;

/// The most calls of a route without a store whose steps are looked at, since each takes a run.
const RUNS_PER_ROUTE: usize = 3;

/// The groups of scenarios, in the order in which they run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// A request is held before a write, and after a read of what the other request writes. Both have one route.
    SameRoute,
    Retry,
    /// A crash after a write that lasts, of a request that has further ones.
    SplitWrites,
    /// As [`Self::SameRoute`], with another route. Their number grows with the square of the routes.
    OtherRoute,
    Limit,
    OtherRace,
    OtherCrash,
    /// The other request does not touch the data of the step, so only a service's own memory can make this race differ
    /// from that at the step before.
    Independent,
}

/// What makes calls alike as partners in a race: the route, whether it has succeeded, and what it writes.
type Class<'a> = (&'a str, bool, &'a BTreeSet<String>);

struct Planner<'a> {
    oracle: &'a Arc<Oracle>,
    recording: &'a Recording,
    /// The steps of the calls so far, each with its footprint.
    steps: BTreeMap<usize, Vec<(Step, Footprint)>>,
    scenarios: Vec<(Rank, Scenario)>,
}

pub(super) fn scenarios(oracle: &Arc<Oracle>) -> Vec<Scenario> {
    let recording = oracle.recording();
    let mut planner = Planner { oracle, recording, steps: BTreeMap::new(), scenarios: Vec::new() };
    for index in planner.typical_writes() {
        planner.add_races(index, index, Start::Earlier);
        planner.add_races(index, index, Start::Limit);
        planner.add_crashes(index);
        if recording.calls[index].request.is_idempotent() {
            planner.scenarios.push((Rank::Retry, Scenario::Retry { call: index }));
        }
    }
    for (earlier, later) in pairs(recording) {
        for start in starts_of(recording, earlier, later) {
            planner.add_races(earlier, later, start);
            planner.add_races(later, earlier, start);
        }
    }
    planner.scenarios.sort_by_key(|(rank, _)| *rank);
    planner.scenarios.into_iter().map(|(_, scenario)| scenario).collect()
}

fn class_of(recording: &Recording, index: usize) -> Class<'_> {
    let call = &recording.calls[index];
    (&call.route, call.has_succeeded(), &call.footprint.writes)
}

/// Returns one pair of calls for each two classes that touch the same data: the closest that names the same object.
fn pairs(recording: &Recording) -> Vec<(usize, usize)> {
    let mut best = BTreeMap::new();
    for (later, second) in recording.calls.iter().enumerate() {
        for earlier in later.saturating_sub(DISTANCE_MAX)..later {
            let first = &recording.calls[earlier];
            let writes = |writer: usize, other| {
                let call = &recording.calls[writer];
                call.is_write() && call.has_succeeded() && recording.affects(writer, other)
            };
            let is_related = first.is_related_to(second);
            let may_meet = is_related || first.named.is_empty() || second.named.is_empty();
            if !may_meet || first.request == second.request || !writes(earlier, later) && !writes(later, earlier) {
                continue;
            }
            let mut classes = [earlier, later].map(|index| class_of(recording, index));
            classes.sort();
            let candidate = (!is_related, later - earlier, earlier, later);
            let known = best.entry(classes).or_insert(candidate);
            *known = candidate.min(*known);
        }
    }
    let mut pairs = Vec::from_iter(best.into_values());
    pairs.sort_unstable();
    pairs.into_iter().map(|(.., earlier, later)| (earlier, later)).collect()
}

/// Returns the states from which two calls can race. The later one may need an id that only comes after the earlier.
fn starts_of(recording: &Recording, earlier: usize, later: usize) -> Vec<Start> {
    let known = recording.ids_before(earlier);
    let is_missing =
        |id: &String| !known.contains(id) && recording.calls[earlier..later].iter().any(|it| it.returned.contains(id));
    let is_possible = !recording.calls[later].named.iter().any(is_missing);
    let has_write_between = recording.calls[earlier + 1..later].iter().any(|call| call.is_write());
    let mut starts = Vec::new();
    if is_possible {
        starts.push(Start::Earlier);
    }
    if !is_possible || has_write_between {
        starts.push(Start::Later);
    }
    starts
}

impl Planner<'_> {
    fn steps_of(&mut self, call: usize) -> Vec<(Step, Footprint)> {
        if let Some(known) = self.steps.get(&call) {
            return known.clone();
        }
        let mut steps = Vec::new();
        for step in self.oracle.steps_of(call) {
            let footprint = Footprint::of(&step.statements);
            steps.push((step, footprint));
        }
        self.steps.insert(call, steps.clone());
        steps
    }

    /// Returns one successful write for each route and each way to write. A PUT may create an object, or replace one.
    fn typical_writes(&mut self) -> Vec<usize> {
        let mut typical = BTreeMap::new();
        let mut runs_by_route = BTreeMap::new();
        for (index, call) in self.recording.calls.iter().enumerate() {
            if !call.is_write() || !call.has_succeeded() {
                continue;
            }
            let runs = runs_by_route.entry(&call.route).or_insert(0);
            *runs += usize::from(!call.has_store());
            if *runs > RUNS_PER_ROUTE {
                continue;
            }
            let mut writes = BTreeSet::new();
            for (step, footprint) in self.steps_of(index).into_iter().filter(|(_, footprint)| footprint.may_write()) {
                writes.insert((Vec::from_iter(step.statements.iter().map(Statement::form)), footprint.writes));
            }
            typical.entry((&call.route, writes)).or_insert(index);
        }
        let mut indices = Vec::from_iter(typical.into_values());
        indices.sort_unstable();
        indices
    }

    /// Adds a race for each step of `held` that touches data.
    fn add_races(&mut self, held: usize, other: usize, start: Start) {
        let steps = self.steps_of(held);
        let [first, second] = [held, other].map(|index| &self.recording.calls[index]);
        let theirs = self.recording.footprint_of_route(other);
        let conflicts = |step: &Footprint| step.commits || step.affects(theirs) || theirs.affects(step);
        let mut touching = Vec::from_iter(steps.iter().enumerate().filter(|(_, (_, step))| step.touches_data()));
        touching.sort_by_key(|(_, (_, step))| conflicts(step));
        for &(index, (_, footprint)) in &touching[touching.len().saturating_sub(STEPS_MAX)..] {
            let writes_later = steps[index + 1..].iter().any(|(_, later)| later.may_write());
            let is_before_write = writes_later && (footprint.is_unknown || !footprint.reads.is_empty());
            let rank = match start {
                Start::Limit if is_before_write && conflicts(footprint) => Rank::Limit,
                Start::Limit => continue,
                _ if !conflicts(footprint) => Rank::Independent,
                _ if !is_before_write || !second.is_write() => Rank::OtherRace,
                _ if first.route == second.route => Rank::SameRoute,
                _ => Rank::OtherRoute,
            };
            self.scenarios.push((rank, Scenario::Race { held, other, start, step: index + 1 }));
        }
    }

    /// Adds a crash of the service and one of its store for each step that writes or commits.
    fn add_crashes(&mut self, call: usize) {
        let steps = self.steps_of(call);
        // The stores at which a transaction is open, each with whether that has written.
        let mut transactions = BTreeMap::new();
        for (index, (step, footprint)) in steps.iter().enumerate() {
            if footprint.begins {
                transactions.insert(step.server, false);
            }
            if let Some(has_written) = transactions.get_mut(&step.server) {
                *has_written |= footprint.may_write();
            }
            let has_committed = footprint.commits && transactions.remove(&step.server) != Some(false);
            if !footprint.may_write() && !has_committed {
                continue;
            }
            let lasts = !transactions.contains_key(&step.server);
            let writes_later = steps[index + 1..].iter().any(|(_, later)| later.may_write());
            for victim in BTreeSet::from([step.client, step.server]) {
                let is_likely = lasts && writes_later && victim == step.client;
                if self.oracle.deployment.may_be_killed(victim) && self.oracle.has_crashes() {
                    let rank = if is_likely { Rank::SplitWrites } else { Rank::OtherCrash };
                    self.scenarios.push((rank, Scenario::Crash { call, victim, step: index + 1 }));
                }
            }
        }
    }
}
