//! Reconstructs statecharts from the state entries and exits that peers report.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;

use rumormill_core::trace::{EventId, Kind};
use rumormill_core::{Instant, chart};

use super::{each, each_of};
use crate::Run;
use crate::batch::EventRef;
use crate::events::Events;
use crate::run::Segment;
use crate::segment::Projection;

/// Maximum number of states over all charts of a run. Further ones are ignored.
const STATES_MAX: usize = 1_000;

/// Maximum number of transitions over all charts of a run.
const TRANSITIONS_MAX: usize = 10_000;

/// Number of a peer's recent events that are kept as possible transition triggers. A transition that waits for a disk
/// write is recorded several events after its trigger.
const RECENT_MAX: usize = 16;

/// The statecharts of a run at one time.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Charts {
    /// One chart for each community whose peers report states.
    pub charts: Vec<SeenChart>,
    /// Each peer's active states as (chart, state), in order of entry.
    pub peers: BTreeMap<u32, Vec<(String, String)>>,
}

/// The statechart of a community, reconstructed from the states that its peers reported.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SeenChart {
    /// The community's name.
    pub name: String,
    /// The state that most peers entered first.
    pub initial: Option<String>,
    /// The states, in order of first appearance.
    pub states: Vec<SeenState>,
    /// The transitions, ordered by source and target state.
    pub transitions: Vec<SeenTransition>,
}

/// An observed state.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SeenState {
    /// The state's name.
    pub name: String,
    /// The inferred parent: the innermost state that was active every time this one was entered, if any.
    pub parent: Option<String>,
    /// The number of peers currently in the state.
    pub peers_now: u64,
    /// The number of times that the state was entered.
    pub entered: u64,
}

/// An observed transition: a state exit and a state entry in the same activation.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SeenTransition {
    /// The source state.
    pub from: String,
    /// The target state.
    pub to: String,
    /// The number of times that the transition was taken.
    pub count: u64,
    /// The transition's triggers (message kinds, timers and requests) with their counts, most frequent first.
    pub triggers: Vec<(String, u64)>,
}

impl Run {
    /// Returns the charts after all events up to and including `until`, or at the end of the run.
    #[must_use]
    pub fn charts(&self, until: Option<Instant>) -> Charts {
        let mut builder = ChartBuilder::default();
        each(self, Projection::STATES, Instant::ZERO, |event| {
            if until.is_some_and(|until| event.time > until) {
                return ControlFlow::Break(());
            }
            builder.take(event);
            ControlFlow::Continue(())
        });
        builder.charts()
    }
}

/// Incrementally builds the charts of a live run. Each segment is read once and may be deleted afterwards.
///
/// A request or fault that is recorded in a later segment than its transition may be missing from the triggers.
/// [`Run::charts`] on the finished run does not have this limitation.
#[derive(Default)]
pub struct ChartsSoFar {
    builder: ChartBuilder,
    next: u32,
}

impl ChartsSoFar {
    /// Reads the new segments and returns the current charts. `run` must be the same run on each call.
    pub fn read(&mut self, run: &Run) -> Charts {
        let new: Arc<[Segment]> =
            run.segments().iter().filter(|segment| segment.number >= self.next).cloned().collect();
        self.next = new.iter().map(|segment| segment.number + 1).max().unwrap_or(self.next);
        each_of(Events::since(new, Projection::STATES, Instant::ZERO), |event| {
            self.builder.take(event);
            ControlFlow::Continue(())
        });
        self.builder.charts()
    }
}

impl Charts {
    /// Merges in the chart that the protocol published. Also marks the ancestors of active states as active, because
    /// peers report only their innermost states.
    pub fn complete(&mut self, published: &chart::Chart) {
        let index = self.charts.iter().position(|seen| seen.name == published.name).unwrap_or_else(|| {
            self.charts.push(SeenChart { name: published.name.to_string(), ..SeenChart::default() });
            self.charts.len() - 1
        });
        let seen = &mut self.charts[index];
        seen.publish(published);
        let parents: BTreeMap<String, String> =
            seen.states.iter().filter_map(|state| Some((state.name.clone(), state.parent.clone()?))).collect();
        for states in self.peers.values_mut() {
            let inner = states.iter().filter(|(of, _)| *of == seen.name).map(|(_, state)| state.clone());
            for mut state in inner.collect::<Vec<_>>() {
                // Stop at an already active state, so that a cycle in the published hierarchy cannot loop forever.
                while let Some(outer) = parents.get(&state)
                    && !states.iter().any(|(of, known)| *of == seen.name && known == outer)
                {
                    let index = states.iter().position(|(of, known)| *of == seen.name && *known == state);
                    states.insert(index.unwrap_or(0), (seen.name.clone(), outer.clone()));
                    seen.states.iter_mut().filter(|state| state.name == *outer).for_each(|state| state.peers_now += 1);
                    state.clone_from(outer);
                }
            }
        }
    }
}

impl SeenChart {
    /// Merges the protocol's published chart: its hierarchy, and the states and transitions that were not observed yet.
    pub fn publish(&mut self, chart: &chart::Chart) {
        for published in &chart.states {
            let parent = published.parent.as_deref().map(ToOwned::to_owned);
            match self.states.iter_mut().find(|state| state.name == published.name) {
                Some(state) => state.parent = parent,
                None => {
                    self.states.push(SeenState { name: published.name.to_string(), parent, ..SeenState::default() })
                }
            }
        }
        for published in &chart.transitions {
            let is_known = |known: &&mut SeenTransition| known.from == published.from && known.to == published.to;
            let trigger = (published.trigger.to_string(), 0);
            match self.transitions.iter_mut().find(is_known) {
                Some(known) if known.triggers.iter().any(|(name, _)| *name == trigger.0) => {}
                Some(known) => known.triggers.push(trigger),
                None => self.transitions.push(SeenTransition {
                    from: published.from.to_string(),
                    to: published.to.to_string(),
                    count: 0,
                    triggers: vec![trigger],
                }),
            }
        }
        self.initial = Some(chart.initial.to_string());
    }
}

/// An interner that maps (community, state name) to a number.
#[derive(Default)]
struct Numbers(BTreeMap<(String, String), u32>);

impl Numbers {
    /// Returns the interned id of a community's state, or `None` if there are too many states.
    fn of(&mut self, community: &str, name: &str) -> Option<u32> {
        let key = (community.to_owned(), name.to_owned());
        if let Some(&number) = self.0.get(&key) {
            return Some(number);
        }
        let number = self.0.len() as u32;
        (self.0.len() < STATES_MAX).then(|| {
            self.0.insert(key, number);
            number
        })
    }
}

#[derive(Default)]
struct ChartBuilder {
    numbers: Numbers,
    states: Vec<Tally>,
    transitions: BTreeMap<(u32, u32), BTreeMap<String, u64>>,
    peers: BTreeMap<u32, PeerStates>,
    /// Recent run-wide events: faults and requests.
    of_run: VecDeque<(EventId, String)>,
}

/// The statistics of a state.
#[derive(Default)]
struct Tally {
    entered: u64,
    /// How often the state was entered as an initial state, that is, without an exit in the same activation.
    initial_entries: u64,
    /// The states that were active every time this one was entered, outermost first. `None` if it was never entered.
    ancestors: Option<Vec<u32>>,
}

#[derive(Default)]
struct PeerStates {
    active: Vec<u32>,
    /// The cause of the peer's last state exit, and the state that it exited.
    left: Option<(Option<EventId>, u32)>,
    recent: VecDeque<(EventId, String)>,
    /// The peer's last indication. Statecharts in external programs report their internal events as indications.
    last_indication: Option<(EventId, String)>,
}

impl ChartBuilder {
    fn take(&mut self, event: &EventRef<'_>) {
        let peer = event.id.peerid();
        match event.kind {
            Kind::Entered => self.enter(event),
            Kind::Exited => self.exit(event),
            Kind::Crashed | Kind::Stopped => {
                if let Some(peer_states) = self.peers.get_mut(&peer) {
                    (peer_states.active, peer_states.left) = (Vec::new(), None);
                }
            }
            Kind::Indicated => {
                if let Some(peer_states) = self.peers.get_mut(&peer) {
                    peer_states.last_indication = Some((event.id, event.name.to_owned()));
                }
            }
            Kind::Fault if peer == 0 => remember(&mut self.of_run, event),
            Kind::Delivered | Kind::Timer | Kind::Fault | Kind::Started | Kind::Restarted => {
                if let Some(peer_states) = self.peers.get_mut(&peer) {
                    remember(&mut peer_states.recent, event);
                }
            }
            _ => {}
        }
    }

    fn state(&mut self, event: &EventRef<'_>) -> Option<u32> {
        let number = self.numbers.of(event.community, event.name)?;
        if self.states.len() <= number as usize {
            self.states.resize_with(number as usize + 1, Tally::default);
        }
        Some(number)
    }

    fn enter(&mut self, event: &EventRef<'_>) {
        let Some(state) = self.state(event) else { return };
        let peer_states = self.peers.entry(event.id.peerid()).or_default();
        peer_states.active.retain(|&active| active != state);
        let tally = &mut self.states[state as usize];
        tally.entered += 1;
        match &mut tally.ancestors {
            Some(ancestors) => ancestors.retain(|outer| peer_states.active.contains(outer)),
            None => tally.ancestors = Some(peer_states.active.clone()),
        }
        peer_states.active.push(state);
        match peer_states.left.filter(|&(cause, _)| cause == event.cause) {
            None => tally.initial_entries += 1,
            Some((_, from)) => {
                let trigger = event.cause.and_then(|cause| {
                    let mut recent = peer_states.recent.iter().chain(&self.of_run).chain(&peer_states.last_indication);
                    recent.find(|(id, _)| *id == cause).map(|(_, name)| name.clone())
                });
                let is_known = self.transitions.contains_key(&(from, state));
                if is_known || self.transitions.len() < TRANSITIONS_MAX {
                    let triggers = self.transitions.entry((from, state)).or_default();
                    *triggers.entry(trigger.unwrap_or_default()).or_default() += 1;
                }
            }
        }
    }

    fn exit(&mut self, event: &EventRef<'_>) {
        let Some(state) = self.state(event) else { return };
        let peer_states = self.peers.entry(event.id.peerid()).or_default();
        peer_states.active.retain(|&active| active != state);
        peer_states.left = Some((event.cause, state));
    }

    fn charts(&self) -> Charts {
        let mut names = vec![("", ""); self.numbers.0.len()];
        for ((community, name), &number) in &self.numbers.0 {
            names[number as usize] = (community, name);
        }
        let name = |state: u32| names[state as usize].1.to_owned();
        let full = |state: &u32| (names[*state as usize].0.to_owned(), name(*state));
        let mut now = vec![0; names.len()];
        self.peers.values().flat_map(|peer_states| &peer_states.active).for_each(|&state| now[state as usize] += 1);
        let mut charts: BTreeMap<&str, SeenChart> = BTreeMap::new();
        for (number, tally) in (0..).zip(&self.states) {
            let community = names[number as usize].0;
            let chart =
                charts.entry(community).or_insert_with(|| SeenChart { name: community.into(), ..Default::default() });
            chart.states.push(SeenState {
                name: name(number),
                parent: tally.ancestors.iter().flatten().next_back().map(|&outer| name(outer)),
                peers_now: now[number as usize],
                entered: tally.entered,
            });
        }
        for chart in charts.values_mut() {
            let of = |state: &SeenState| self.numbers.0[&(chart.name.clone(), state.name.clone())];
            let initial_entries = |state: &&SeenState| self.states[of(state) as usize].initial_entries;
            let initial =
                chart.states.iter().rev().filter(|state| initial_entries(state) > 0).max_by_key(initial_entries);
            chart.initial = initial.map(|state| state.name.clone());
        }
        for (&(from, to), triggers) in &self.transitions {
            let mut triggers: Vec<(String, u64)> =
                triggers.iter().map(|(name, &count)| (name.clone(), count)).collect();
            triggers.sort_by_key(|&(_, count)| std::cmp::Reverse(count));
            let count = triggers.iter().map(|(_, count)| count).sum();
            triggers.retain(|(name, _)| !name.is_empty());
            if let Some(chart) = charts.get_mut(names[to as usize].0) {
                chart.transitions.push(SeenTransition { from: name(from), to: name(to), count, triggers });
            }
        }
        let peers = self.peers.iter().map(|(&peer, peer_states)| (peer, peer_states.active.iter().map(full).collect()));
        Charts { peers: peers.collect(), charts: charts.into_values().collect() }
    }
}

fn remember(recent: &mut VecDeque<(EventId, String)>, event: &EventRef<'_>) {
    if recent.len() == RECENT_MAX {
        recent.pop_front();
    }
    recent.push_back((event.id, event.name.to_owned()));
}
