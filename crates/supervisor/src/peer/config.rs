//! What the hosts of one run have in common.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use rumormill_core::Duration;
use rumormill_core::plan::Hazards;
use rumormill_core::secrets::Masks;

use super::endpoints::Endpoint;
use super::inspect::Watch;
use super::startup::Progress;
use super::traffic::Traffic;
use crate::deployment::workload::Mix;
use crate::deployment::{Deployment, HostSpec};
use crate::reuse::lives::Lives;
use crate::{NodeCluster, Script, lock};

/// The default of [`Config::stay`].
const STAY: Duration = Duration::from_secs(30);

/// The configuration of one run, with its processes.
pub struct Config {
    pub(crate) deployment: Arc<Deployment>,
    pub(crate) hosts: Vec<HostSpec>,
    /// Set for servers.
    pub(crate) hazards: Option<Hazards>,
    pub(crate) lives: Arc<Mutex<Lives>>,
    /// How far each host has come.
    pub(super) progress: Mutex<Vec<Progress>>,
    /// The monotonic time up to which each host's first start has come.
    pub(super) first_starts: Mutex<Vec<u64>>,
    pub(super) endpoints: Mutex<Vec<Endpoint>>,
    pub(super) traffic: Mutex<Traffic>,
    /// The host whose files no power cut harms in this run: see [`INTACT_FILES`](rumormill_core::plan::INTACT_FILES).
    pub(crate) intact_host: Option<u32>,
    pub(crate) volumes: Mutex<crate::roles::container::VolumeLog>,
    pub(crate) tests: Mutex<crate::roles::self_tested::commands::RunningTests>,
    /// Whether each service is ill.
    pub(crate) ailing: Mutex<Vec<bool>>,
    /// The host that is running the team's tests.
    pub(crate) tester: Mutex<Option<u32>>,
    pub(crate) watches_health: bool,
    pub(crate) has_test_load: bool,
    /// How long the services must stay well after the faults.
    pub(crate) stay: Duration,
    /// Whether the run is a [trial](crate::deployment::trial).
    pub(crate) is_trial: bool,
    /// Whether that trial is of the HTTP requests.
    pub(crate) is_rehearsal: bool,
    /// Set if the run plays a [scenario](crate::roles::scripted).
    pub(crate) script: OnceLock<Arc<dyn Script>>,
    /// The host that is being debugged.
    pub(crate) watch: Option<(u32, Arc<Watch>)>,
    last_id: AtomicU64,
    /// A number that depends only on the run's seed, and what that has chosen of the workload.
    pub(crate) seed: OnceLock<u64>,
    pub(super) mix: OnceLock<Mix>,
    /// What nodes share.
    pub(crate) cluster: Option<Arc<dyn NodeCluster>>,
}

impl Config {
    pub(crate) fn new(deployment: Arc<Deployment>, hosts: Vec<HostSpec>) -> Self {
        let cluster =
            deployment.nodes.as_ref().map(|test| test.cluster(hosts.iter().map(|host| host.name.clone()).collect()));
        let lives = Arc::new(Mutex::new(Lives::new(Arc::clone(&deployment))));
        let progress = Mutex::new(vec![Progress::Ready; hosts.len()]);
        Self {
            first_starts: Mutex::new(vec![0; hosts.len()]),
            ailing: Mutex::new(vec![false; hosts.len()]),
            endpoints: Mutex::new(vec![Endpoint::default(); hosts.len()]),
            tester: Mutex::default(),
            watches_health: false,
            has_test_load: true,
            stay: STAY,
            is_trial: false,
            is_rehearsal: false,
            script: OnceLock::new(),
            hazards: deployment.hazards,
            deployment,
            hosts,
            lives,
            progress,
            traffic: Mutex::default(),
            intact_host: None,
            volumes: Mutex::default(),
            tests: Mutex::default(),
            watch: None,
            last_id: AtomicU64::new(0),
            seed: OnceLock::new(),
            mix: OnceLock::new(),
            cluster,
        }
    }

    /// Lets the run reuse the activations and snapshots of others that do. The programs' real files must not change.
    #[must_use]
    pub fn reusing(self) -> Self {
        lock(&self.lives).may_reuse = true;
        self
    }

    pub(crate) fn masks(&self) -> &Masks {
        self.deployment.masks()
    }

    pub(super) fn name_of(&self, number: u32) -> &str {
        &self.hosts[number as usize - 1].name
    }

    /// Whether all hosts have got ready for the first time.
    pub fn are_all_ready(&self) -> bool {
        lock(&self.progress).iter().all(|progress| *progress >= Progress::Ready)
    }

    /// If one of our models judges the calls with this `f`, returns their name in that model.
    pub(crate) fn verb_in_model<'a>(&self, f: &'a str) -> Option<&'a str> {
        self.deployment.workload.as_ref()?.verb_in_model(f)
    }

    /// Returns a number that no other host of the run gets.
    pub fn next_id(&self) -> u64 {
        self.last_id.fetch_add(1, Ordering::Relaxed) + 1
    }
}
