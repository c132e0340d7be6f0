//! The parameters of one store run, and their conversion to a run request.

use std::time::Duration;

use rumormill_run::RunRequest;

use super::tally::Tally;

/// The store configuration and the workload of one run.
#[derive(Clone, Debug)]
pub(super) struct Setting {
    pub(super) replicas: u32,
    pub(super) front_ends: u32,
    /// Number of clients per front end.
    pub(super) clients: u32,
    /// Mean pause between two calls of a client.
    pub(super) think: Duration,
    /// Fraction of calls that are updates.
    pub(super) updates: f64,
    /// Fraction of updates that are forced.
    pub(super) forced: f64,
    /// Fraction of all calls that are immediate.
    pub(super) immediate: f64,
    /// Mean interval between gossip rounds.
    pub(super) gossip_every: Duration,
    /// Number of updates after which a replica gossips without waiting for the next round.
    pub(super) gossip_after: Option<u32>,
    /// Length of the measurement window, which follows the warm-up.
    pub(super) span: Duration,
}

/// Maximum number of calls across all synthetic clients.
const CALLS_MAX: u32 = 1 << 20;

/// The minimum warm-up time before messages are counted.
const MIN_WARM_UP: Duration = Duration::from_secs(5);

const CALLS_OF_CLIENT_MAX: u32 = 100_000;

impl Setting {
    /// Creates a setting with one front end and one client per replica, and only updates.
    pub(super) fn new(replicas: u32) -> Self {
        Self {
            replicas,
            front_ends: replicas,
            clients: 1,
            think: Duration::from_millis(100),
            updates: 1.0,
            forced: 0.0,
            immediate: 0.0,
            gossip_every: Duration::from_secs(1),
            gossip_after: None,
            span: Duration::from_secs(60),
        }
    }

    /// Returns the run request and an empty tally, which starts counting after startup and the first election.
    pub(super) fn ordered(&self) -> (RunRequest, Tally) {
        let begin = MIN_WARM_UP.max(self.gossip_every * 2);
        let millis = |span: Duration| format!("{}ms", span.as_millis());
        let calls = (CALLS_MAX / (self.clients * self.front_ends)).min(CALLS_OF_CLIENT_MAX);
        let mut run_request = RunRequest::new("lazy-replication");
        let mut set = |name: &str, value: serde_json::Value| _ = run_request.values.insert(name.into(), value);
        set("peers", (self.replicas + self.front_ends).into());
        set("replicas", self.replicas.into());
        set("clients", self.clients.into());
        set("calls", calls.into());
        set("updates", self.updates.into());
        set("forced", self.forced.into());
        set("immediate", self.immediate.into());
        set("think", millis(self.think).into());
        set("gossip_every", millis(self.gossip_every).into());
        if let Some(after) = self.gossip_after {
            set("gossip_after", after.into());
        }
        run_request.time_limit = Some(begin + self.span);
        (run_request, Tally::new(self.replicas.into(), !self.is_ordered(), begin, self.span))
    }

    /// Returns whether the run has forced or immediate calls, which the primary must order.
    pub(super) fn is_ordered(&self) -> bool {
        self.forced + self.immediate > 0.0
    }

    /// Returns K in the paper's formulas: the mean number of updates that a serving replica accepts per gossip round.
    pub(super) fn updates_per_gossip(&self, tally: &Tally) -> f64 {
        let accepting = if self.is_ordered() { 1.0 } else { f64::from(self.replicas.min(self.front_ends)) };
        tally.updates as f64 / accepting / tally.span.as_secs_f64() * self.gossip_every.as_secs_f64()
    }
}
