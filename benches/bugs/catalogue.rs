//! A catalogue of known bugs, from the literature and from this project's history. Every search of a protocol uses the
//! same settings. Built-in systems use the settings of `rumormill explore`.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_check::{RUNTIME_PROPERTIES, general};
use rumormill_community_protocol::{self as community, workload::Communities};
use rumormill_core::plan::{Clients, FaultKind, Nemesis, Plan};
use rumormill_core::{Launch, Parameters, Topology, Value};
use rumormill_dht_protocol::dht::Dht;
use rumormill_examples::{abd, chord, paxos, two_phase_commit};
use rumormill_experiment::{Experiment, Values};
use rumormill_raft_protocol::{self as raft, ReplicatedLog};
use rumormill_search::{Search, Subject};
use rumormill_sim::{Settings, Simulate};
use rumormill_store_protocol::{self as store, Store, apps::KeyValue};

/// A protocol and its bugs.
pub struct System {
    /// The protocol's name.
    pub name: &'static str,
    /// The names of its bugs. `none` is the correct version.
    pub bugs: Vec<&'static str>,
    /// Creates the protocol under test, with all its properties.
    pub subject: fn() -> Subject,
    source: Source,
}

enum Source {
    /// The text of an experiment file, and a function that validates the protocol's parameters.
    Experiment(&'static str, fn(&Parameters) -> bool),
    /// The cluster sizes to try, and their plan.
    Plan(&'static [u32], Box<Plan>),
}

fn system<P: Simulate + Clone + serde::Serialize>(
    name: &'static str,
    bugs: impl Into<Vec<&'static str>>,
    source: Source,
) -> System {
    let subject = || {
        let properties = P::properties().into_iter().chain(general()).collect();
        Subject::new::<P>(properties).with_snapshots::<P>().with_serialized_states::<P>().sampling(&RUNTIME_PROPERTIES)
    };
    System { name, bugs: bugs.into(), subject, source }
}

fn experiment<P: Launch>(source: &'static str) -> Source {
    Source::Experiment(source, |parameters| P::config(parameters).is_ok())
}

/// Returns every system in the catalogue.
#[must_use]
pub fn systems() -> Vec<System> {
    let ms = Duration::from_millis;
    let all_faults = Plan::default().with_nemesis(Nemesis::new(ms(2000)));
    let with_clients = all_faults.clone().with_clients(Clients::new(3, ms(2000)));
    let one_failure = Plan::default().with_nemesis(Nemesis {
        kinds: vec![FaultKind::Kill],
        down_max: Some(1),
        settle: ms(3000),
        ..Nemesis::new(ms(2000))
    });
    vec![
        system::<ReplicatedLog>(
            "raft",
            raft::InjectedBug::ALL.map(|(_, name)| name),
            experiment::<ReplicatedLog>(include_str!("../../systems/raft/service/experiments/raft.star")),
        ),
        system::<paxos::Paxos>(
            "paxos",
            paxos::BUGS.map(|(_, name)| name),
            Source::Plan(&[5, 6], all_faults.clone().into()),
        ),
        system::<abd::Abd>("abd", abd::BUGS.map(|(_, name)| name), Source::Plan(&[3, 5], with_clients.into())),
        system::<two_phase_commit::TwoPhaseCommit>(
            "2pc",
            two_phase_commit::BUGS.map(|(_, name)| name),
            Source::Plan(&[3, 5], all_faults.into()),
        ),
        system::<chord::Chord>("chord", chord::BUGS.map(|(_, name)| name), Source::Plan(&[10], one_failure.into())),
        system::<Store<KeyValue>>(
            "store",
            store::InjectedBug::ALL.map(|(_, name)| name),
            experiment::<Store<KeyValue>>(include_str!("../../systems/store/experiments/store-faults.star")),
        ),
        system::<Dht>(
            "dht",
            ["answers-alone", "forgets-tombstones"],
            experiment::<Dht>(include_str!("../../systems/dht/experiments/dht.star")),
        ),
        system::<Communities>(
            "community",
            community::InjectedBug::ALL.map(|(_, name)| name),
            experiment::<Communities>(include_str!("../../systems/community/experiments/community.star")),
        ),
    ]
}

/// Returns the systems whose bugs need several faults in concert.
#[must_use]
#[allow(dead_code, reason = "only the benchmark calls it")]
pub fn deep_systems() -> Vec<System> {
    let convert = |deep: rumormill_deep_bugs::System| {
        let source = Source::Plan(deep.peers, deep.plan.into());
        System { name: deep.name, bugs: deep.bugs, subject: deep.subject, source }
    };
    rumormill_deep_bugs::systems().into_iter().map(convert).collect()
}

/// Returns the path of the saved counterexample for a bug that is slow to find.
#[must_use]
pub fn counterexample_file(system: &str, bug: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("counterexamples/{system}-{bug}.json"))
}

impl System {
    /// Configures the default search for this bug.
    #[must_use]
    pub fn search(&self, bug: &str, seeds: RangeInclusive<u64>) -> Search<'static> {
        Search::of((self.subject)(), seeds, self.settings(bug))
    }

    /// Returns the settings of each seed.
    ///
    /// # Panics
    /// When the system's experiment is invalid.
    pub fn settings(&self, bug: &str) -> impl Fn(u64) -> Settings + Sync + use<> {
        let variants: Vec<Settings> = match &self.source {
            Source::Plan(peers, plan) => {
                let parameters = Parameters([("bug".into(), Value::Text(bug.into()))].into());
                let settings = |&peers| Settings {
                    plan: Plan::clone(plan),
                    parameters: parameters.clone(),
                    ..Settings::new(0, peers)
                };
                peers.iter().map(settings).map(|settings| Settings { topology: Topology::Full, ..settings }).collect()
            }
            Source::Experiment(source, is_valid) => {
                let experiment = Experiment::read(self.name, *source, None).expect("the experiment is valid");
                let chosen = Values::from([("bug".into(), bug.into())]);
                let variants = experiment.variants(&chosen);
                let setups = variants.iter().filter_map(|values| experiment.resolve(values).ok());
                let settings = setups.filter(|setup| is_valid(&setup.parameters)).map(|setup| Settings {
                    topology: setup.topology,
                    plan: setup.plan,
                    parameters: setup.parameters,
                    time_limit: setup.stop.time_limit,
                    ..Settings::new(0, setup.peers)
                });
                settings.collect()
            }
        };
        move |seed| variants[(seed % variants.len() as u64) as usize].clone()
    }
}
