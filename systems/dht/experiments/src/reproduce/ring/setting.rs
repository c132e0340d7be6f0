//! The parameters of one ring run, and their conversion to a run request.

use std::time::Duration;

use rumormill_run::RunRequest;
use serde_json::Value;

use super::tally::Tally;

/// The parameters of a run that differ from the experiment's defaults.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Setting {
    pub(super) peers: u32,
    values: Vec<(&'static str, Value)>,
    /// The seed offset, which distinguishes otherwise equal runs.
    run: u64,
    seconds: u64,
}

impl Setting {
    /// Returns a one-minute run of plain Chord, with lookups and no faults.
    pub(super) fn new(peers: u32, run: u64) -> Self {
        Self { peers, values: Vec::new(), run, seconds: 60 }
    }

    pub(super) fn with(mut self, name: &'static str, value: impl Into<Value>) -> Self {
        self.values.push((name, value.into()));
        self
    }

    pub(super) fn lasting(mut self, seconds: u64) -> Self {
        self.seconds = seconds;
        self
    }

    pub(super) fn order_and_tally(&self) -> (RunRequest, Tally) {
        let mut run_request = RunRequest::new("ring");
        run_request.values.insert("peers".into(), self.peers.into());
        run_request.values.extend(self.values.iter().map(|(name, value)| ((*name).into(), value.clone())));
        run_request.seed += self.run;
        run_request.time_limit = Some(Duration::from_secs(self.seconds));
        let value = |wanted| self.values.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value);
        let liars = value("liars").and_then(Value::as_f64).unwrap_or_default();
        let is_kademlia = value("overlay").and_then(Value::as_str) == Some("kademlia");
        let honest = self.peers - (f64::from(self.peers) * liars) as u32;
        (run_request, Tally::new(is_kademlia, honest, honest < self.peers))
    }
}
