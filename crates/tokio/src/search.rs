//! The functions that a test calls.

use std::path::Path;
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

/// Searches a cluster's seeds for a failure. A failure is shrunk, explained, and saved for the lab and for [`replay`].
///
/// # Errors
/// When a run fails, is nondeterministic or uses something that is not simulated, or when the runs exercise too little.
pub fn check(setup: Setup) -> Result<Summary, Failure> {
    let cluster = Cluster::of(setup);
    let subject = isolated(&cluster, setup, cluster.properties());
    let search = Search::of(subject, cluster.seeds.clone(), |seed| cluster.settings(seed));
    // Every host is needed, so shrinking removes none.
    let search = search.smaller(|_| Vec::new()).guided(cluster.guided).time_budget(cluster.time_budget);
    let result = if let Some(threads) = cluster.threads { search.threads(threads).check() } else { search.check() };
    let summary = result.map_err(|failure| with_names(&cluster, failure))?;
    if summary.never_reached().contains(&PUBLISHES) {
        let reason = "no host has called publish, so Cluster::always and Cluster::eventually checked nothing".into();
        return Err(Failure::Seed { seed: *cluster.seeds.start(), reason });
    }
    Ok(summary)
}

/// Runs one seed, and returns its report, which has its digest.
///
/// # Errors
/// When the run fails. It is explained, but not shrunk.
pub fn run(seed: u64, setup: Setup) -> Result<Report, Failure> {
    let cluster = Cluster::of(setup);
    let result = isolated(&cluster, setup, cluster.properties()).run(&cluster.settings(seed));
    result.map_err(|reason| with_names(&cluster, Failure::Seed { seed, reason }))
}

/// Replays a failure that [`check`] has saved. Under `cargo test`, paths are relative to the crate's folder.
///
/// # Errors
/// When the run still fails, or the file is not a failure of this cluster.
pub fn replay(file: impl AsRef<Path>, setup: Setup) -> Result<Report, Failure> {
    let cluster = Cluster::of(setup);
    let result = replay_with(file.as_ref(), cluster.properties(), |properties| isolated(&cluster, setup, properties));
    result.map_err(|failure| with_names(&cluster, failure))
}

fn isolated(cluster: &Cluster, setup: Setup, properties: Vec<Property<Host>>) -> Subject {
    let runs = Runs::start(setup, cluster.loop_timeout);
    let runs = runs.unwrap_or_else(|error| panic!("cannot start /proc/self/exe, from which runs are forked: {error}"));
    let for_jobs = Arc::clone(&runs);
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
