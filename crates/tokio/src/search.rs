//! The functions that a test calls.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use rumormill_core::coverage::Coverage;
use rumormill_core::property::Property;
use rumormill_core::{Launch, ParameterError};
use rumormill_sim::Report;
use rumormill_sim::search::{Search, Subject};
use rumormill_sim::testing::{Failure, Summary, replay_with};

use crate::peer::Config;
use crate::runs::{Run, Runs};
use crate::{Cluster, Host, Setup};

/// The coverage item that shows whether the properties of published states had anything to check.
const PUBLISHES: &str = "a host publishes its state";

const NOTHING_PUBLISHED: &str =
    "no host has called publish, so Cluster::always and Cluster::eventually checked nothing";

/// Searches a cluster's seeds for a failure. A failure is shrunk, explained, and saved for the lab and for [`replay`].
///
/// # Errors
/// When a run fails, is nondeterministic or uses something that is not simulated, or when the runs exercise too little.
pub fn check(setup: Setup) -> Result<Summary, Failure> {
    let cluster = Cluster::of(setup);
    let subject = isolated(&cluster, &start(&cluster, setup), cluster.properties());
    let search = Search::of(subject, cluster.seeds.clone(), |seed| cluster.settings(seed));
    // Every host is needed, so shrinking removes none.
    let search = search.smaller(|_| Vec::new()).guided(cluster.guided).time_budget(cluster.time_budget);
    let search = cluster.allow.iter().copied().fold(search, Search::allow);
    let result = if let Some(threads) = cluster.threads { search.threads(threads).check() } else { search.check() };
    let summary = result.map_err(|failure| with_names(&cluster, failure))?;
    if summary.never_reached().contains(&PUBLISHES) {
        return Err(Failure::Seed { seed: *cluster.seeds.start(), reason: NOTHING_PUBLISHED.into() });
    }
    Ok(summary)
}

/// Runs one seed, and returns its report, which has its digest.
///
/// # Errors
/// When the run fails, or its clients have too little success for a verdict. It is explained, but not shrunk.
pub fn run(seed: u64, setup: Setup) -> Result<Report, Failure> {
    let cluster = Cluster::of(setup);
    let runs = start(&cluster, setup);
    let result = isolated(&cluster, &runs, cluster.properties()).run_and_assess(&cluster.settings(seed));
    let result = result.and_then(|assessed| require_published(&cluster, &runs).map(|()| assessed));
    let (report, assessment) = result.map_err(|reason| with_names(&cluster, Failure::Seed { seed, reason }))?;
    assessment.inconclusive(&cluster.allow).map_or(Ok(report), |why| Err(Failure::Inconclusive(why.clone())))
}

/// Replays a failure that [`check`] has saved. Under `cargo test`, paths are relative to the crate's folder.
///
/// # Errors
/// When the run still fails, or the file is not a failure of this cluster.
pub fn replay(file: impl AsRef<Path>, setup: Setup) -> Result<Report, Failure> {
    let cluster = Cluster::of(setup);
    let (file, runs) = (file.as_ref(), start(&cluster, setup));
    let result = replay_with(file, cluster.properties(), |properties| isolated(&cluster, &runs, properties));
    let report = result.map_err(|failure| with_names(&cluster, failure))?;
    require_published(&cluster, &runs).map(|()| report).map_err(|reason| Failure::Replay { file: file.into(), reason })
}

fn require_published(cluster: &Cluster, runs: &Runs) -> Result<(), String> {
    if cluster.reads_published && !runs.has_published.load(Relaxed) { Err(NOTHING_PUBLISHED.into()) } else { Ok(()) }
}

fn start(cluster: &Cluster, setup: Setup) -> Arc<Runs> {
    let runs = Runs::start(setup, cluster.loop_timeout);
    runs.unwrap_or_else(|error| panic!("cannot start /proc/self/exe, from which runs are forked: {error}"))
}

fn isolated(cluster: &Cluster, runs: &Arc<Runs>, properties: Vec<Property<Host>>) -> Subject {
    let [runs, for_jobs] = [runs, runs].map(Arc::clone);
    let subject = subject(cluster, properties, move || Run::Elsewhere(Arc::clone(&runs), Mutex::new(None)));
    subject.isolated_by(move |request, is_over| for_jobs.run_job(request, is_over))
}

pub(crate) fn subject(
    cluster: &Cluster,
    properties: Vec<Property<Host>>,
    run: impl Fn() -> Run + Send + Sync + 'static,
) -> Subject {
    let layout = Arc::new(cluster.layout());
    let configure = move |parameters: &rumormill_core::Parameters| match (parameters.peers()?, layout.hosts.len()) {
        (peers, hosts) if peers as usize == hosts => Ok(Config { layout: Arc::clone(&layout), run: run() }),
        (peers, hosts) => {
            let why = format!("the run has {peers}, but the cluster has {hosts} hosts and clients; search again");
            Err(ParameterError::Range { name: "peers".into(), why })
        }
    };
    let subject = Subject::new(properties).configured_by(configure, &cluster.properties());
    let publishes = Coverage::<Host>::sometimes(PUBLISHES, |world| world.all().any(|host| host.state.has_published));
    let coverage = Host::coverage().into_iter().chain(cluster.reads_published.then_some(publishes)).collect();
    subject.with_coverage(coverage).with_serialized_states::<Host>().hiding_idle_steps()
}

/// Adds the hosts' names to a failure that has an explanation, since that refers to peers by number.
fn with_names(cluster: &Cluster, mut failure: Failure) -> Failure {
    if let Failure::Seed { reason, .. } | Failure::Replay { reason, .. } = &mut failure
        && reason.contains('\n')
    {
        let names: Vec<_> =
            (1..).zip(&cluster.hosts).map(|(number, host)| format!("{number} is {}", host.name)).collect();
        let end = reason.find("\nTo open it").unwrap_or(reason.len());
        reason.insert_str(end, &format!("\nPeer {}.", names.join(", ")));
    }
    failure
}
