//! The functions that a test calls.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use rumormill_core::coverage::Coverage;
use rumormill_core::property::{Gap, Property};
use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_programs::supervised::Programs;
use rumormill_sim::search::{Case, Search, Subject};
use rumormill_sim::testing::{Failure, Summary, replay_with};
use rumormill_sim::{Report, Settings};

use crate::peer::{Config, Processes};
use crate::progress::Reporter;
use crate::runs::{Run, Runs};
use crate::{Cluster, Host, Setup, hosted};

/// The coverage item that shows whether the properties of published states had anything to check.
const PUBLISHES: &str = "a host publishes its state";

const NOTHING_PUBLISHED: &str =
    "no host has called publish, so Cluster::always and Cluster::eventually checked nothing";

const SHARES_GLOBALS: &str = "the hosts share their globals, and a crash does not reset them, so this verdict can be wrong; \
                              call rumormill_tokio::explore instead of check";

const IDLE: &str = "the hosts only started: no packet, timer or call followed. Add Cluster::client or Cluster::clients.\n\
                    If that is intended, say so: cluster.allow.push(Gap::Idle).";

const NO_SYMBOLS: &str =
    "the executable is stripped, so threads switch only at system calls; set strip = false in its profile";

/// The parameter by which a saved failure says that its hosts had processes of their own.
const ISOLATE: &str = "isolate";

/// Searches a cluster's seeds for a failure. A failure is shrunk, explained, and saved for the lab and for [`replay`].
/// Each start of each host is a new process. A long search prints its progress.
///
/// # Errors
/// When a run fails, is nondeterministic or uses something that is not simulated, or when the runs exercise too little.
pub fn explore(setup: Setup) -> Result<Summary, Failure> {
    Test::new(setup, Mode::Isolated).search()
}

/// Runs one seed as [`explore`] does, and returns its report, which has its digest.
///
/// # Errors
/// When the run fails, or its clients have too little success for a verdict. It is explained, but not shrunk.
pub fn explore_seed(seed: u64, setup: Setup) -> Result<Report, Failure> {
    Test::new(setup, Mode::Isolated).run(seed)
}

/// Replays a failure that [`explore`] has saved, or one of [`check`] with the globals shared again. Under `cargo test`,
/// paths are relative to the crate's folder.
///
/// # Errors
/// When the run still fails, or the file is not a failure of this cluster.
pub fn replay(file: impl AsRef<Path>, setup: Setup) -> Result<Report, Failure> {
    let file = file.as_ref();
    let is_shared = Case::read(file).is_ok_and(|case| case.settings().parameters.flag(ISOLATE) != Ok(true));
    let test = Test::new(setup, if is_shared { Mode::Shared } else { Mode::Isolated });
    let result = replay_with(file, test.cluster.properties(), |properties| test.subject(properties));
    let report = result.map_err(Test::in_own_terms)?;
    test.require_published().map(|()| report).map_err(|reason| Failure::Replay { file: file.into(), reason })
}

/// Like [`explore`], but all hosts of a run are in one process, and [`Cluster::host`] has a current-thread runtime.
///
/// # Errors
/// Those of [`explore`].
#[deprecated(note = "hosts share their globals, which gives wrong verdicts; use `explore`")]
pub fn check(setup: Setup) -> Result<Summary, Failure> {
    Test::new(setup, Mode::Shared).search()
}

/// Runs one seed as [`check`] does.
///
/// # Errors
/// Those of [`explore_seed`].
#[deprecated(note = "hosts share their globals, which gives wrong verdicts; use `explore_seed`")]
pub fn run(seed: u64, setup: Setup) -> Result<Report, Failure> {
    Test::new(setup, Mode::Shared).run(seed)
}

enum Mode {
    Isolated,
    Shared,
}

/// What starts the processes of a test's runs.
enum Starter {
    Supervisors(Arc<Programs>),
    Zygote(Arc<Runs>),
}

struct Test {
    cluster: Cluster,
    starter: Starter,
    has_published: Arc<AtomicBool>,
}

impl Test {
    fn new(setup: Setup, mode: Mode) -> Self {
        let cluster = Cluster::of(setup);
        let starter = match mode {
            Mode::Isolated => Starter::Supervisors(Programs::hosting(hosted::code(&cluster, setup)).into()),
            Mode::Shared => {
                let is_plain = cluster.hosts.iter().all(|it| it.arguments.is_empty() && it.variables.is_empty());
                assert!(is_plain, "Cluster::args and Cluster::env need a process for each host; call explore");
                let runs = Runs::start(setup, cluster.loop_timeout);
                Starter::Zygote(runs.unwrap_or_else(|error| panic!("cannot start /proc/self/exe: {error}")))
            }
        };
        Self { cluster, starter, has_published: Arc::default() }
    }

    fn settings(&self, seed: u64) -> Settings {
        let mut settings = self.cluster.settings(seed);
        if matches!(self.starter, Starter::Supervisors(_)) {
            settings.parameters.0.insert(ISOLATE.into(), Value::Flag(true));
        }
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
        summary.warnings = self.warnings();
        Ok(summary)
    }

    fn without_last_client(&self, settings: &Settings) -> Vec<Settings> {
        let mut smaller = Settings { peers: settings.peers - 1, ..settings.clone() };
        smaller.parameters.0.remove("peers");
        let is_possible =
            matches!(self.starter, Starter::Supervisors(_)) && self.cluster.layout().allows(smaller.peers);
        is_possible.then_some(smaller).into_iter().collect()
    }

    fn warnings(&self) -> Vec<String> {
        let Starter::Supervisors(programs) = &self.starter else { return vec![SHARES_GLOBALS.into()] };
        let no_symbols = hosted::switch_points().is_none().then(|| NO_SYMBOLS.into());
        no_symbols.into_iter().chain(programs.snapshot_obstacles()).collect()
    }

    fn run(&self, seed: u64) -> Result<Report, Failure> {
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
        let cluster = &self.cluster;
        match &self.starter {
            Starter::Supervisors(programs) => {
                let names: Vec<String> = cluster.hosts.iter().map(|host| host.name.clone()).collect();
                let (programs, has_disk_errors) = (Arc::clone(programs), cluster.disk_errors);
                let cold = move || programs.config_of(&names, has_disk_errors);
                let warm = cold.clone();
                let warm = move || warm().map(|it| Processes::Own(it.reusing().into()));
                let subject = subject(cluster, properties, &self.has_published, warm);
                subject
                    .audited_by::<Host>(configure(cluster, &self.has_published, move || {
                        cold().map(|it| Processes::Own(it.into()))
                    }))
                    .with_cost_of_processes()
                    .with_races()
            }
            Starter::Zygote(runs) => {
                let [runs, for_jobs] = [runs, runs].map(Arc::clone);
                let processes = move || Ok(Processes::Shared(Run::Elsewhere(Arc::clone(&runs), Mutex::new(None))));
                let subject = subject(cluster, properties, &self.has_published, processes);
                subject.isolated_by(move |request, is_over| for_jobs.run_job(request, is_over))
            }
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
