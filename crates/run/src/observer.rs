//! The interface through which a progress bar or the lab observes a run.

use std::collections::BTreeMap;

use rumormill_core::Instant;
use rumormill_core::trace::Event;
use rumormill_trace::{Messages, RunFile, Target};
use serde::Serialize;

/// Observes a run. It is called on the run's thread, so a slow observer slows the run.
pub trait Observer: Send {
    /// Whether this observer needs events. Called once, before the run starts. An unrecorded simulation runs faster if
    /// no events are needed.
    fn wants_events(&self) -> bool {
        false
    }

    /// Called for each event.
    fn event(&mut self, event: &Event) {
        let _ = event;
    }

    /// Called before the run's first event, and before the events of each manual fault, which changes its plan.
    fn planned(&mut self, run: &RunFile) {
        let _ = run;
    }

    /// Called 10 to 50 times a second with the run's time and progress.
    fn clock(&mut self, now: Instant, progress: &Progress) {
        let _ = (now, progress);
    }

    /// Called once when the run has ended, after all other calls.
    fn ended(&mut self, run: &RunFile) {
        let _ = run;
    }
}

/// The no-op observer.
impl Observer for () {}

/// The progress of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Progress {
    /// Elapsed virtual time in seconds.
    pub virtual_seconds: f64,
    /// Elapsed wall-clock time in seconds.
    pub wall_seconds: f64,
    /// The number of handler invocations: boots, messages and timers.
    pub events: u64,
    /// Message counts, summed over all peers.
    pub messages: Messages,
    /// The peers' status for each progress target that the protocol reports, by target name.
    pub targets: BTreeMap<String, Target>,
    /// Number of peers.
    pub peers: u32,
    /// The number of peers that are up.
    pub up: u32,
    /// The number of running peers whose protocol has called `done`.
    pub done: u32,
    /// The ids of the peer processes. Empty in a simulation.
    pub pids: Vec<u32>,
    /// The number of trace events that peer processes dropped.
    pub trace_dropped: u64,
}
