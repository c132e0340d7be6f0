//! Protocols from the literature, with injected bugs that need several faults in concert.
//!
//! Each protocol takes the parameter `bug`, for which `none` is the correct version, and declares no coverage. The search
//! may be tuned on the protocols in `tuning`. Those in `held_out` measure the result, so do not read them while tuning.
//! The tests of each protocol trigger its bugs with aimed faults.

use rumormill_check::{RUNTIME_PROPERTIES, general};
use rumormill_core::plan::{Clients, Nemesis, Plan};
use rumormill_core::{Duration, Parameters, Topology, Value};
use rumormill_search::Subject;
use rumormill_sim::{Settings, Simulate};

#[cfg(test)]
mod aimed;
mod common;
mod held_out;
mod tuning;

/// How long the nemesis and the clients are active.
const ACTIVE: Duration = Duration::from_secs(2);

/// A protocol and its bugs.
pub struct System {
    /// The protocol's name.
    pub name: &'static str,
    /// The names of its bugs, without `none`.
    pub bugs: Vec<&'static str>,
    /// Whether the search must not be tuned on this protocol.
    pub is_held_out: bool,
    /// Creates the protocol with all its properties.
    pub subject: fn() -> Subject,
    /// The cluster sizes, among which seeds alternate.
    pub peers: &'static [u32],
    /// The default nemesis, and clients if the protocol has operations.
    pub plan: Plan,
}

impl System {
    fn new<P: Simulate + Clone + serde::Serialize>(
        name: &'static str,
        bugs: impl Into<Vec<&'static str>>,
        peers: &'static [u32],
    ) -> Self {
        let subject = || {
            let subject = Subject::new::<P>(P::properties().into_iter().chain(general()).collect());
            subject.with_snapshots::<P>().with_serialized_states::<P>().sampling(&RUNTIME_PROPERTIES)
        };
        let plan = Plan::default().with_nemesis(Nemesis::new(ACTIVE));
        Self { name, bugs: bugs.into(), is_held_out: false, subject, peers, plan }
    }

    fn with_clients(self) -> Self {
        Self { plan: self.plan.with_clients(Clients::new(3, ACTIVE)), ..self }
    }

    /// Returns the settings of one seed in a search for `bug`, which may be `none`.
    #[must_use]
    pub fn settings(&self, bug: &str, seed: u64) -> Settings {
        Settings {
            topology: Topology::Full,
            plan: self.plan.clone(),
            parameters: Parameters([("bug".into(), Value::Text(bug.into()))].into()),
            ..Settings::new(seed, self.peers[(seed % self.peers.len() as u64) as usize])
        }
    }
}

/// Returns every protocol, those for tuning first.
#[must_use]
pub fn systems() -> Vec<System> {
    let held_out = held_out::systems().map(|system| System { is_held_out: true, ..system });
    tuning::systems().into_iter().chain(held_out).collect()
}

#[cfg(test)]
mod tests {
    use rumormill_search::{Finding, Search};

    #[test]
    fn the_correct_versions_pass_under_the_nemesis() {
        for system in super::systems() {
            let search = Search::of((system.subject)(), 1..=48, |seed| system.settings("none", seed));
            let summary = search.threads(1).check().unwrap_or_else(|failure| panic!("{}: {failure}", system.name));
            assert!(summary.branches > 0, "{summary}");
        }
    }

    /// The bug needs a duplicate of an old reply that arrives just after its receiver has restarted.
    #[test]
    fn correlated_faults_find_a_bug_that_independent_faults_miss() {
        let system = super::systems().into_iter().find(|system| system.name == "rifl").expect("it is listed");
        let search = || Search::of((system.subject)(), 1..=200, |seed| system.settings("ignores-nonce", seed));
        search().guided(false).check().expect("independent faults miss the bug");
        let Some(Finding::Counterexample(found)) = search().run().finding else { panic!("the bug was missed") };
        let faults: Vec<&str> = found.settings.plan.faults.iter().map(|timed| timed.fault.name()).collect();
        assert!(found.branched_at.is_some() && faults.contains(&"restart"), "{found}");
    }
}
