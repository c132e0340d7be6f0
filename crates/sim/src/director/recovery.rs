//! Tells the services that the faults have ended, and waits until each has recovered or has failed the run.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Duration;
use rumormill_core::facts::health::{FaultsEnded, HEALTH, Health, REQUEST, TESTS};
use rumormill_core::plan::{Fault, Peers};
use rumormill_core::trace::{LABEL, RECOVERING};

use crate::event::Observed;
use crate::steering::RunView;

/// The interval between two checks of the hosts, in nanoseconds.
const POLL: u64 = 100_000_000;

/// The wait for the services' recovery, and the history of their health.
#[derive(Clone)]
pub struct Recovery {
    within: Duration,
    /// Whether the hosts know that the faults have ended.
    pub has_begun: bool,
    is_over: bool,
    /// The hosts that have not recovered yet.
    recovering: BTreeSet<u32>,
    /// The changes of health with their times. The key is the host, and whether the health is that of the host's tests.
    pub changes: BTreeMap<(u32, bool), Vec<(u64, Health)>>,
    /// The requests of the HTTP client, if it has sent any.
    pub requests: Option<Requests>,
}

/// Counts HTTP requests by the result of their first attempt.
#[derive(Clone, Copy)]
pub struct Requests {
    /// The host that has sent them.
    pub client: u32,
    /// The number of all.
    pub sent: u64,
    /// The number of those that have failed.
    pub failed: u64,
}

impl Recovery {
    pub(super) fn new(within: Duration) -> Self {
        Self {
            within,
            has_begun: false,
            is_over: false,
            recovering: BTreeSet::new(),
            changes: BTreeMap::new(),
            requests: None,
        }
    }

    pub(super) fn noted(&mut self, time: u64, peer: u32, note: &Observed) {
        match note.name.as_str() {
            RECOVERING if note.value == 1 => _ = self.recovering.insert(peer),
            // A host shows its name when it boots.
            RECOVERING | LABEL => _ = self.recovering.remove(&peer),
            name @ (HEALTH | TESTS) if let Some(health) = Health::of(note.value) => {
                self.changes.entry((peer, name == TESTS)).or_default().push((time, health));
            }
            REQUEST => {
                let requests = self.requests.get_or_insert(Requests { client: peer, sent: 0, failed: 0 });
                requests.sent += 1;
                requests.failed += note.value;
            }
            _ => {}
        }
    }

    /// Takes the next step, and returns when the one after that is due, or `None` if the wait is over.
    pub(super) fn wake(&mut self, time: u64, run_view: &dyn RunView, entries: &mut Vec<Fault>) -> Option<u64> {
        if self.is_over {
            return None;
        }
        if self.has_begun {
            self.is_over = self.recovering.is_empty() || has_permanent_fault(time, run_view);
        } else if run_view.is_calm(time..u64::MAX) {
            self.has_begun = true;
            entries.push(Fault::Request { peers: Peers::All, text: FaultsEnded { within: self.within }.to_string() });
        } else {
            self.is_over = has_permanent_fault(time, run_view);
        }
        if self.is_over { None } else { Some(time + POLL) }
    }
}

/// Whether a fault is active that nothing in the plan will end. No recovery can be demanded then.
fn has_permanent_fault(time: u64, run_view: &dyn RunView) -> bool {
    run_view.busy_until(time) < time && run_view.has_active_faults(time)
}
