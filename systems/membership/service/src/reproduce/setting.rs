//! The parameters of one SWIM run, and their conversion to a run request.

use std::time::Duration;

use rumormill_run::RunRequest;

use super::tally::Tally;

/// The number of slow peers in runs that have any. They are peers 1 to `SLOW`.
pub(super) const SLOW: u32 = 4;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Setting {
    pub(super) peers: u32,
    /// Number of peers that crash, one at a time.
    pub(super) crashes: u32,
    /// Number of time intervals during which some peers are slowed down.
    pub(super) cycles: u32,
    pub(super) suspicion: bool,
    pub(super) lha_probe: bool,
    pub(super) lha_suspicion: bool,
    pub(super) buddy: bool,
    /// The seed offset, which distinguishes runs with the same parameters.
    pub(super) run: u64,
}

impl Setting {
    /// Returns the setting for basic SWIM, with no suspicion mechanism and no injected faults.
    pub(super) fn new(peers: u32, run: u64) -> Self {
        let (suspicion, lha_probe, lha_suspicion, buddy) = (false, false, false, false);
        Self { peers, crashes: 0, cycles: 0, suspicion, lha_probe, lha_suspicion, buddy, run }
    }

    /// Returns the run request and the sink that collects its results.
    pub(super) fn ordered(&self) -> (RunRequest, Tally) {
        let mut run_request = RunRequest::new("swim");
        let mut set = |name: &str, value: serde_json::Value| _ = run_request.values.insert(name.into(), value);
        set("peers", self.peers.into());
        set("crashes", self.crashes.into());
        set("cycles", self.cycles.into());
        set("slow", (if self.cycles > 0 { SLOW } else { 0 }).into());
        set("suspicion", self.suspicion.into());
        set("lha_probe", self.lha_probe.into());
        set("lha_suspicion", self.lha_suspicion.into());
        set("buddy", self.buddy.into());
        run_request.seed += self.run;
        let span = Duration::from_millis(60_000 + 14_300 * u64::from(self.crashes) + 32_000 * u64::from(self.cycles));
        run_request.time_limit = Some(span);
        (run_request, Tally::new(SLOW, span))
    }
}
