//! The functions that a test calls.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_core::coverage::Coverage;
use rumormill_core::property::{Gap, Property};
use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_sim::search::{Search, Subject};
use rumormill_sim::testing::{Failure, Summary, replay_with};
use rumormill_sim::{Report, Settings};
use rumormill_supervisor::Deployment;

use crate::peer::{Config, Processes, own_processes};
use crate::progress::Reporter;
use crate::{Cluster, Host, Setup, hosted};

/// The coverage item that shows whether the properties of published states had anything to check.
const PUBLISHES: &str = "a host publishes its state";

const NOTHING_PUBLISHED: &str =
    "no host has called publish, so Cluster::always and Cluster::eventually checked nothing";

const IDLE: &str = "the hosts only started: no packet, timer or call followed. Add Cluster::client or Cluster::clients.\n\
                    If that is intended, say so: cluster.allow.push(Gap::Idle).";

const NO_SYMBOLS: &str =
    "the executable is stripped, so threads switch only at system calls; set strip = false in its profile";

/// The parameter by which a saved failure says that its hosts had processes of their own.
pub(crate) const ISOLATE: &str = "isolate";

/// Searches a cluster's seeds for a failure. A failure is shrunk, explained, and saved for the lab and for [`replay`](crate::replay).
/// Each start of each host is a new process. A long search prints its progress.
///
/// # Errors
/// When a run fails, is nondeterministic or uses something that is not simulated, or when the runs exercise too little.
pub fn explore(setup: Setup) -> Result<Summary, Failure> {
    Test::isolated(setup).search()
}

/// Runs one seed as [`explore`] does, and returns its report, which has its digest.
///
/// # Errors
/// When the run fails, or its clients have too little success for a verdict. It is explained, but not shrunk.
pub fn explore_seed(seed: u64, setup: Setup) -> Result<Report, Failure> {
    Test::isolated(setup).run(seed)
}

/// What starts the processes of a test's runs.
pub(crate) trait Starter: Sync {
    /// Whether each start of each host is a new process.
    fn isolates(&self) -> bool;
    fn subject(&self, test: &Test, properties: Vec<Property<Host>>) -> Subject;
    /// Returns what a user should know about a pass.
    fn warnings(&self) -> Vec<String>;
}

impl Starter for Arc<Deployment> {
    fn isolates(&self) -> bool {
        true
    }

    fn subject(&self, Test { cluster, has_published, .. }: &Test, properties: Vec<Property<Host>>) -> Subject {
        let names: Vec<String> = cluster.hosts.iter().map(|host| host.name.clone()).collect();
        let [deployment, home] = [self; 2].map(Arc::clone);
        let has_disk_errors = cluster.disk_errors;
        let cold = move || deployment.config_of(&names, has_disk_errors);
        let warm = cold.clone();
        subject(cluster, properties, has_published, move || Ok(own_processes(warm()?.reusing())))
            .audited_by::<Host>(configure(cluster, has_published, move || cold().map(own_processes)))
            .with_home(move |job| home.on_supervisor(job))
            .with_cost_of_processes()
            .with_races()
            .with_waits(crate::peer::waits)
    }

    fn warnings(&self) -> Vec<String> {
        let no_symbols = hosted::switch_points().is_none().then(|| NO_SYMBOLS.into());
        no_symbols.into_iter().chain(self.snapshot_obstacles()).collect()
    }
}

pub(crate) struct Test {
    pub cluster: Cluster,
    pub starter: Box<dyn Starter>,
    pub has_published: Arc<AtomicBool>,
}

impl Test {
    pub fn isolated(setup: Setup) -> Self {
        let cluster = Cluster::of(setup);
        let of_format_1 = hosted::switch_points().unwrap_or_default().of_format_1;
        let deployment = Deployment::hosting(hosted::code(&cluster, setup)).with_former_switch_points(of_format_1);
        let deployment = Arc::new(deployment.with_user_code(cluster.has_own_properties()));
        Self { cluster, starter: Box::new(deployment), has_published: Arc::default() }
    }

    pub fn replay(&self, file: &Path) -> Result<Report, Failure> {
        let result = replay_with(file, self.cluster.properties(), |properties| self.subject(properties));
        let report = result.map_err(Self::in_own_terms)?;
        self.require_published().map(|()| report).map_err(|reason| Failure::Replay { file: file.into(), reason })
    }

    fn settings(&self, seed: u64) -> Settings {
        let mut settings = self.cluster.settings(seed);
        if self.starter.isolates() {
            settings.parameters.0.insert(ISOLATE.into(), Value::Flag(true));
        }
        settings
    }

    pub fn search(&self) -> Result<Summary, Failure> {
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
        summary.warnings = self.starter.warnings();
        Ok(summary)
    }

    fn without_last_client(&self, settings: &Settings) -> Vec<Settings> {
        let mut smaller = Settings { peers: settings.peers - 1, ..settings.clone() };
        smaller.parameters.0.remove("peers");
        let is_possible = self.starter.isolates() && self.cluster.layout().allows(smaller.peers);
        is_possible.then_some(smaller).into_iter().collect()
    }

    pub fn run(&self, seed: u64) -> Result<Report, Failure> {
        let result = self.subject(self.cluster.properties()).run_and_assess(&self.settings(seed));
        let result = result.and_then(|assessed| self.require_published().map(|()| assessed));
        let (report, assessment) = result.map_err(|reason| Failure::Seed { seed, reason })?;
        let gap = assessment.inconclusive(&self.cluster.allowed()).cloned();
        gap.map_or(Ok(report), |why| Err(Self::in_own_terms(Failure::Inconclusive(why))))
    }

    fn require_published(&self) -> Result<(), String> {
        let is_vacuous = self.cluster.reads_published && !self.has_published.load(Relaxed);
        if is_vacuous { Err(NOTHING_PUBLISHED.into()) } else { Ok(()) }
    }

    fn subject(&self, properties: Vec<Property<Host>>) -> Subject {
        self.starter.subject(self, properties)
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

/// Returns the processes of a new run.
pub(crate) trait NewProcesses: Fn() -> Result<Processes, ParameterError> + Send + Sync + 'static {}

impl<Function: Fn() -> Result<Processes, ParameterError> + Send + Sync + 'static> NewProcesses for Function {}

fn configure<New: NewProcesses>(
    cluster: &Cluster,
    has_published: &Arc<AtomicBool>,
    processes: New,
) -> impl Fn(&Parameters) -> Result<Config, ParameterError> + Send + Sync + use<New> {
    let (layout, has_published) = (Arc::new(cluster.layout()), Arc::clone(has_published));
    move |parameters| match (parameters.peers()?, layout.hosts.len()) {
        (peers, _) if layout.allows(peers) => Ok(Config {
            layout: Arc::clone(&layout),
            processes: processes()?,
            has_published: Arc::clone(&has_published),
        }),
        (peers, hosts) => {
            let why = format!("the run has {peers}, but the cluster has {hosts} hosts and clients; search again");
            Err(ParameterError::Range { name: "peers".into(), why })
        }
    }
}

pub(crate) fn subject(
    cluster: &Cluster,
    properties: Vec<Property<Host>>,
    has_published: &Arc<AtomicBool>,
    processes: impl NewProcesses,
) -> Subject {
    let subject = Subject::new(properties);
    let subject = subject.configured_by(configure(cluster, has_published, processes), &cluster.properties());
    let publishes = Coverage::<Host>::sometimes(PUBLISHES, |world| world.all().any(|host| host.state.has_published));
    let coverage = Host::coverage().into_iter().chain(cluster.reads_published.then_some(publishes)).collect();
    subject.with_coverage(coverage).with_serialized_states::<Host>().hiding_idle_steps()
}
