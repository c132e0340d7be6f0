//! What the hosts of one run have in common.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use rumormill_core::plan::Hazards;

use super::startup::Progress;
use crate::maelstrom::simulated::Cluster;
use crate::supervised::inspect::Watch;
use crate::supervised::lives::Lives;
use crate::supervised::lock;
use crate::supervised::programs::{Host, Programs};
use crate::supervised::workload::Mix;

/// The configuration of one run, with its processes.
pub struct Config {
    pub(in crate::supervised) programs: Arc<Programs>,
    pub(in crate::supervised) hosts: Vec<Host>,
    /// Set for servers.
    pub(in crate::supervised) hazards: Option<Hazards>,
    pub(super) lives: Arc<Mutex<Lives>>,
    /// How far each host has come.
    pub(super) progress: Mutex<Vec<Progress>>,
    pub(super) volumes: Mutex<super::volumes::VolumeLog>,
    pub(super) tests: Mutex<super::test_commands::RunningTests>,
    /// The host that is being debugged.
    pub(in crate::supervised) watch: Option<(u32, Arc<Watch>)>,
    last_id: AtomicU64,
    /// A number that depends only on the run's seed, and what that has chosen of the workload.
    pub(super) seed: OnceLock<u64>,
    pub(super) mix: OnceLock<Mix>,
    /// What Maelstrom nodes share.
    pub(crate) cluster: Option<Cluster>,
}

impl Config {
    pub(in crate::supervised) fn new(programs: Arc<Programs>, hosts: Vec<Host>) -> Self {
        let cluster = programs
            .maelstrom
            .as_ref()
            .map(|it| Cluster::new(it, hosts.iter().map(|host| host.name.clone()).collect()));
        let lives = Arc::new(Mutex::new(Lives::new(Arc::clone(&programs))));
        let progress = Mutex::new(vec![Progress::Ready; hosts.len()]);
        Self {
            hazards: programs.hazards,
            programs,
            hosts,
            lives,
            progress,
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
        lock(&self.lives).is_cold = self.programs.memo.budget == 0;
        self
    }

    /// If one of our models judges the calls with this `f`, returns their name in that model.
    pub(in crate::supervised) fn verb_in_model<'a>(&self, f: &'a str) -> Option<&'a str> {
        self.programs.workload.as_ref()?.verb_in_model(f)
    }

    /// Returns a number that no other host of the run gets.
    pub(crate) fn next_id(&self) -> u64 {
        self.last_id.fetch_add(1, Ordering::Relaxed) + 1
    }
}
