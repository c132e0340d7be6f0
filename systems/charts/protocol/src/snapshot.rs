//! Serializable machine state. States are stored by name, so a snapshot can be restored later, in another process, or
//! with a newer chart.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::Instant;
use serde::{Deserialize, Serialize};

use crate::chart::{Chart, Id};
use crate::context::{QUEUE_MAX, Queues};
use crate::processor::Configuration;
use crate::spy::Spy;
use crate::timers::{Timer, Timers};
use crate::{Event, Machine, TimerId};

/// The complete state of a [`Machine`], including pending events and timers, for any serde format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Snapshot<D, P = ()> {
    chart: String,
    machine: String,
    /// The innermost state.
    state: String,
    /// The innermost state of each region that has been entered. For an inactive region, its last active state.
    regions: BTreeMap<String, String>,
    /// For each target of a history transition, the innermost state that was active when the target was last exited.
    left: BTreeMap<String, String>,
    data: D,
    ends: Vec<Event<P>>,
    next: Vec<Event<P>>,
    deferred: Vec<Event<P>>,
    sent: Vec<(String, Event<P>)>,
    now: Instant,
    timers: Vec<PendingTimer<P>>,
    last_timer: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct PendingTimer<P> {
    id: TimerId,
    due: Instant,
    every: Option<Duration>,
    event: Event<P>,
}

/// Why a snapshot is incompatible with a chart.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SnapshotError {
    /// The snapshot belongs to a different chart.
    #[error("the snapshot is of the chart \"{taken}\", and this is \"{chart}\"")]
    Chart {
        /// The name of the snapshot's chart.
        taken: String,
        /// The name of the chart passed to `restore`.
        chart: &'static str,
    },
    /// The snapshot names a state that does not exist, or that has moved within the state hierarchy.
    #[error("the snapshot's state \"{0}\" is not at that position in the chart")]
    Missing(String),
    /// The snapshot's active state now has an initial substate, so it can no longer be the innermost active state.
    #[error("the snapshot was taken in \"{state}\", which now has the initial substate \"{initial}\"")]
    Passed {
        /// The snapshot's active state.
        state: &'static str,
        /// Its initial substate.
        initial: &'static str,
    },
    /// This state's regions have changed.
    #[error("the snapshot's regions do not match those of \"{0}\"")]
    Regions(&'static str),
    /// The snapshot has more queued events or timers than a machine allows.
    #[error("the snapshot exceeds the limit of {QUEUE_MAX} events or timers")]
    Many,
}

impl<D, P> Snapshot<D, P> {
    /// Rebases the snapshot to `now`, keeping each timer's remaining delay. Use it if the clock has been reset.
    #[must_use]
    pub fn at(mut self, now: Instant) -> Self {
        for timer in &mut self.timers {
            timer.due = now + timer.due.since(self.now);
        }
        self.now = now;
        self
    }
}

impl<D: Clone, P: Clone> Machine<D, P> {
    /// Returns the machine's complete state, without its spy log and trace.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot<D, P> {
        let (mut regions, mut left) = (BTreeMap::new(), BTreeMap::new());
        collect_names(&self.chart, &self.configuration, &mut regions, &mut left);
        let ahead = self.timers.ahead.iter().map(|(&(due, id), timer)| PendingTimer {
            id,
            due,
            every: timer.every,
            event: timer.event.clone(),
        });
        Snapshot {
            chart: self.chart.name.into(),
            machine: self.name().into(),
            state: self.state().into(),
            regions,
            left,
            data: self.data.clone(),
            ends: self.queues.ends.iter().cloned().collect(),
            next: self.queues.next.iter().cloned().collect(),
            deferred: self.queues.deferred.iter().cloned().collect(),
            sent: self.queues.sent.clone(),
            now: self.timers.now,
            timers: ahead.collect(),
            last_timer: self.timers.last,
        }
    }
}

impl<D, P> Machine<D, P> {
    /// Restores a machine from a snapshot, without running any entry action.
    ///
    /// # Errors
    /// If the snapshot is incompatible with the chart.
    pub fn restore(chart: &Chart<D, P>, snapshot: Snapshot<D, P>) -> Result<Self, SnapshotError> {
        if snapshot.chart != chart.name {
            return Err(SnapshotError::Chart { taken: snapshot.chart, chart: chart.name });
        }
        let names: BTreeSet<&str> = chart.names().into_iter().collect();
        let mut named = snapshot.regions.keys().chain(snapshot.left.keys());
        if let Some(name) = named.find(|name| !names.contains(name.as_str())) {
            return Err(SnapshotError::Missing(name.clone()));
        }
        let configuration = restore_configuration(chart, &snapshot.state, &snapshot.regions, &snapshot.left)?;
        let Snapshot { machine, data, ends, next, deferred, sent, now, timers, last_timer, .. } = snapshot;
        let counts = [ends.len(), next.len(), deferred.len(), sent.len(), timers.len()];
        if counts.into_iter().any(|count| count > QUEUE_MAX) {
            return Err(SnapshotError::Many);
        }
        let queues = Queues { ends: ends.into(), next: next.into(), deferred: deferred.into(), sent };
        let last = timers.iter().map(|timer| timer.id.0).max().unwrap_or(0).max(last_timer);
        let mut restored = Timers { last, ..Timers::new(now) };
        for PendingTimer { id, due, every, event } in timers {
            restored.ahead.insert((due, id), Timer::new(event, every));
        }
        Ok(Self { chart: chart.clone(), configuration, data, queues, timers: restored, spy: Spy::new(machine.into()) })
    }
}

/// A map from the name of a region or state to the name of a state.
type Names = BTreeMap<String, String>;

/// Collects state names for a snapshot: each region's innermost state into `regions`, and the history into `left`.
fn collect_names<D, P>(chart: &Chart<D, P>, configuration: &Configuration, regions: &mut Names, left: &mut Names) {
    let name = |id: Id| chart.node(id).name.to_string();
    left.extend(configuration.left.iter().map(|(&id, &inner)| (name(id), name(inner))));
    for (&id, configurations) in &configuration.regions {
        for (region, configuration) in chart.node(id).regions.iter().zip(configurations) {
            regions.insert(region.name.into(), region.node(configuration.state).name.into());
            collect_names(region, configuration, regions, left);
        }
    }
}

/// Rebuilds the configuration of a machine or a region from names.
fn restore_configuration<D, P>(
    chart: &Chart<D, P>,
    state: &str,
    regions: &Names,
    left: &Names,
) -> Result<Configuration, SnapshotError> {
    let find = |name: &str| {
        let found = chart.ids().find(|&id| chart.node(id).name == name);
        found.ok_or_else(|| SnapshotError::Missing(name.into()))
    };
    let mut configuration = Configuration::new(find(state)?);
    let innermost = chart.node(configuration.state);
    if let Some(initial) = innermost.initial {
        return Err(SnapshotError::Passed { state: innermost.name, initial: chart.node(initial).name });
    }
    for id in chart.ids() {
        let node = chart.node(id);
        if let Some(name) = left.get(node.name) {
            let inner = find(name)?;
            if !chart.ancestors(inner).any(|around| around == id) {
                return Err(SnapshotError::Missing(name.clone()));
            }
            configuration.left.insert(id, inner);
        }
        let known: Vec<_> =
            node.regions.iter().filter_map(|region| Some((region, regions.get(region.name)?))).collect();
        let is_active = chart.ancestors(configuration.state).any(|around| around == id);
        if known.len() != node.regions.len() && (is_active || !known.is_empty()) {
            return Err(SnapshotError::Regions(node.name));
        }
        if !known.is_empty() {
            let configurations =
                known.into_iter().map(|(region, state)| self::restore_configuration(region, state, regions, left));
            configuration.regions.insert(id, configurations.collect::<Result<_, _>>()?);
        }
    }
    Ok(configuration)
}
