//! The functions that a test calls.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_core::coverage::Coverage;
use rumormill_core::property::{Gap, Property};
use rumormill_core::secrets::Masks;
use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_search::testing::{Failure, Summary, replay_with};
use rumormill_search::{Search, Subject};
use rumormill_sim::{Report, Settings};
use rumormill_supervisor::Deployment;

use crate::peer::Config;
use crate::progress::Reporter;
use crate::{Cluster, Host, Setup, hosted};

/// The coverage item that shows whether the properties of published states had anything to check.
const PUBLISHES: &str = "a host publishes its state";

const NOTHING_PUBLISHED: &str =
    "no host has called publish, so Cluster::always and Cluster::eventually checked nothing";

const IDLE: &str = "the hosts only started: no packet, timer or call followed. Add Cluster::client or Cluster::clients.\n\
                    If that is intended, say so: cluster.allow.push(Gap::Idle).";

const RACES_WITHOUT_SYMBOLS: &str =
    "races at locks and atomics, since the executable is stripped; set strip = false in its profile";

const RACES_IF_OPTIMIZED: &str =
    "races at atomic loads and weak stores, since the build is optimized; also run the test with opt-level = 0";

/// The parameter by which a saved failure says that its hosts had processes of their own.
const ISOLATE: &str = "isolate";

/// Searches a cluster's seeds for a failure. A failure is shrunk, explained, and saved for the lab and for [`replay`](crate::replay).
/// Each start of each host is a new process. A long search prints its progress.
///
/// # Errors
/// When a run fails, is nondeterministic or uses something that is not simulated, or when the runs exercise too little.
pub fn explore(setup: Setup) -> Result<Summary, Failure> {
    Test::new(setup).search()
}

/// Runs one seed as [`explore`] does, and returns its report, which has its digest.
///
/// # Errors
/// When the run fails, or its clients have too little success for a verdict. It is explained, but not shrunk.
pub fn explore_seed(seed: u64, setup: Setup) -> Result<Report, Failure> {
    Test::new(setup).run(seed)
}

/// Replays a failure that [`explore`] has saved. Under `cargo test`, paths are relative to the crate's folder.
///
/// # Errors
/// When the run or one with another timing still fails, or the file is not a failure of this cluster.
pub fn replay(file: impl AsRef<Path>, setup: Setup) -> Result<Report, Failure> {
    Test::new(setup).replay(file.as_ref())
}

/// Names the races that no search of this executable can show.
fn hidden_races() -> Option<&'static str> {
    match hosted::switch_points() {
        Some(points) => points.is_optimized.then_some(RACES_IF_OPTIMIZED),
        None => Some(RACES_WITHOUT_SYMBOLS),
    }
}

struct Test {
    cluster: Cluster,
    deployment: Arc<Deployment>,
    has_published: Arc<AtomicBool>,
}

impl Test {
    fn new(setup: Setup) -> Self {
        let cluster = Cluster::of(setup);
        let deployment = Deployment::hosting(hosted::code(&cluster, setup), Masks::NONE);
        let deployment = Arc::new(deployment.with_user_code(cluster.has_own_properties()));
        Self { cluster, deployment, has_published: Arc::default() }
    }

    fn replay(&self, file: &Path) -> Result<Report, Failure> {
        let result = replay_with(file, self.cluster.properties(), |properties| self.subject(properties));
        let report = result.map_err(Self::in_own_terms)?;
        self.require_published().map(|()| report).map_err(|reason| Failure::Replay { file: file.into(), reason })
    }

    fn settings(&self, seed: u64) -> Settings {
        let mut settings = self.cluster.settings(seed);
        settings.parameters.0.insert(ISOLATE.into(), Value::Flag(true));
        settings
    }

    fn search(&self) -> Result<Summary, Failure> {
        let cluster = &self.cluster;
        let (reporter, is_cancelled) = (Reporter::new(&cluster.seeds), AtomicBool::new(false));
        let search = Search::of(self.subject(cluster.properties()), cluster.seeds.clone(), |seed| self.settings(seed));
        let search = search
            .smaller(|settings| self.without_last_client(settings))
            .guided(cluster.guided)
            .time_budget(cluster.time_budget);
        let search = search.watch(|progress| reporter.show(progress), &is_cancelled);
        let search = cluster.allowed().into_iter().fold(search, Search::allow);
        let result = if let Some(threads) = cluster.threads { search.threads(threads).check() } else { search.check() };
        let mut summary = result.map_err(Self::in_own_terms)?;
        if summary.never_reached().contains(&PUBLISHES) {
            return Err(Failure::Seed { seed: *cluster.seeds.start(), reason: NOTHING_PUBLISHED.into() });
        }
        summary.warnings = self.deployment.snapshot_obstacles();
        summary.hidden_races = hidden_races();
        Ok(summary)
    }

    fn without_last_client(&self, settings: &Settings) -> Vec<Settings> {
        let mut smaller = Settings { peers: settings.peers - 1, ..settings.clone() };
        smaller.parameters.0.remove("peers");
        self.cluster.layout().allows(smaller.peers).then_some(smaller).into_iter().collect()
    }

    fn run(&self, seed: u64) -> Result<Report, Failure> {
        let result = rumormill_search::testing::run(&self.subject(self.cluster.properties()), &self.settings(seed));
        let (report, assessment) = result.map_err(|failure| Failure::Seed { seed, reason: failure.to_string() })?;
        self.require_published().map_err(|reason| Failure::Seed { seed, reason })?;
        let gap = assessment.inconclusive(&self.cluster.allowed()).cloned();
        gap.map_or(Ok(report), |why| Err(Self::in_own_terms(Failure::Inconclusive(why))))
    }

    fn require_published(&self) -> Result<(), String> {
        let is_vacuous = self.cluster.reads_published && !self.has_published.load(Relaxed);
        if is_vacuous { Err(NOTHING_PUBLISHED.into()) } else { Ok(()) }
    }

    fn subject(&self, properties: Vec<Property<Host>>) -> Subject {
        let publishes = Coverage::<Host>::sometimes(PUBLISHES, |world| world.all().any(|it| it.state.has_published));
        let coverage = Host::coverage().into_iter().chain(self.cluster.reads_published.then_some(publishes)).collect();
        let (cold, warm) = (self.configure(), self.configure());
        let reusing = move |parameters: &Parameters| {
            let config = warm(parameters)?;
            Ok(Config { hosts: config.hosts.reusing(), ..config })
        };
        let home = Arc::clone(&self.deployment);
        Subject::new(properties)
            .configured_by(reusing, &self.cluster.properties())
            .with_coverage(coverage)
            .with_serialized_states::<Host>()
            .hiding_idle_steps()
            .audited_by::<Host>(cold)
            .with_home(move |job| home.on_supervisor(job))
            .with_cost_of_processes()
            .with_races()
            .with_waits(crate::peer::waits)
    }

    /// Returns what configures a run that reuses nothing of earlier ones.
    fn configure(&self) -> impl Fn(&Parameters) -> Result<Config, ParameterError> + Send + Sync + use<> {
        let (layout, has_published) = (Arc::new(self.cluster.layout()), Arc::clone(&self.has_published));
        let (deployment, has_disk_errors) = (Arc::clone(&self.deployment), self.cluster.disk_errors);
        let names = Vec::from_iter(self.cluster.hosts.iter().map(|host| host.name.clone()));
        move |parameters| {
            let (peers, hosts) = (parameters.peers()?, names.len());
            if !layout.allows(peers) {
                let why = format!("the run has {peers}, but the cluster has {hosts} hosts and clients; search again");
                return Err(ParameterError::Range { name: "peers".into(), why });
            }
            let hosts = deployment.config_of(&names, has_disk_errors)?;
            Ok(Config { layout: Arc::clone(&layout), hosts, has_published: Arc::clone(&has_published) })
        }
    }

    /// Gives advice that a test can follow.
    fn in_own_terms(mut failure: Failure) -> Failure {
        if let Failure::Inconclusive(why) = &mut failure {
            let text = if why.gap == Gap::Idle { IDLE } else { &why.text };
            why.text = text.replace("Search::allow(", "cluster.allow.push(");
        }
        failure
    }
}
