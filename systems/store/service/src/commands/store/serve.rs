//! `rumormill store serve`, `replica` and `frontend`: run one process of a store.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::replica::OnDamage;
use crate::{CLUSTER_FILE, Cluster, ClusterError, Place, Process, ServeError};
use anyhow::anyhow;
use tokio::runtime::LocalOptions;
use tokio::signal::unix::{SignalKind, signal};

use super::args::{OneArgs, ReplicaArgs, ServeArgs};
use rumormill_cli::{CommandResult, Exit, Failure, output, parent, token};

/// Runs the nodes whose folders are on this host. The local cluster file records whether they have run before.
pub(super) fn serve(args: &ServeArgs) -> CommandResult {
    let (file, dir) = (args.dir.join(CLUSTER_FILE), args.dir.display());
    if !file.exists() {
        return Err(Failure::Input(anyhow!("{dir} has no {CLUSTER_FILE}; name one host's folder from `store init`")));
    }
    let cluster = Cluster::read(&file).map_err(Failure::input)?;
    let number_if_here = |place: &Place| args.dir.join(&place.folder).is_dir().then_some(place.number);
    let front_ends: Vec<u32> = cluster.front_ends.iter().filter_map(number_if_here).collect();
    let [number] = cluster.holders().filter_map(number_if_here).collect::<Vec<_>>()[..] else {
        let advice = "name one host's folder from `store init`, or run a whole store with `store up`";
        return Err(Failure::Input(anyhow!("{dir} does not hold exactly one replica; {advice}")));
    };
    let found = !cluster.founded;
    let one = OneArgs { cluster: file, number, found, keep_damaged: false, parent: None, open: args.open };
    run(&one, (Some(number), &front_ends), &|cluster| {
        if one.found { Cluster { founded: true, ..cluster.clone() }.write(&one.cluster) } else { Ok(()) }
    })
}

/// Runs one replica and its co-located front ends until the process is stopped.
pub(super) fn replica(args: &ReplicaArgs) -> CommandResult {
    run(&args.one, (Some(args.one.number), &args.front_end), &|_| Ok(()))
}

pub(super) fn front_end(args: &OneArgs) -> CommandResult {
    run(args, (None, &[args.number]), &|_| Ok(()))
}

/// Called once the nodes have started.
type OnStart<'a> = &'a dyn Fn(&Cluster) -> Result<(), ClusterError>;

fn run(args: &OneArgs, node_numbers: (Option<u32>, &[u32]), on_start: OnStart<'_>) -> CommandResult {
    if let Some(pid) = args.parent {
        parent::tie_to(pid).map_err(Failure::run)?;
    }
    let cluster = Cluster::read(&args.cluster).map_err(Failure::input)?;
    let folder = args.cluster.parent().map_or_else(|| PathBuf::from("."), Path::to_path_buf);
    // If `store up` started this process, it has already saved the token.
    if args.parent.is_none() {
        let front_ends = cluster.front_ends.iter().filter(|place| node_numbers.1.contains(&place.number));
        let addresses: Vec<SocketAddr> = front_ends.flat_map(Place::client_addresses).collect();
        token::protect_listeners(Some(&folder), &addresses, args.open.open)?;
    }
    // Use a single thread, because a second would only add cross-thread hand-offs. Avoid `LocalSet`, whose tasks need a
    // system call to wake each other.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
    let done = runtime.map_err(Failure::run)?.block_on(run_nodes(&cluster, &folder, node_numbers, args, on_start));
    match done {
        Ok(()) => Ok(Exit::Success),
        Err(error @ ServeError::Cluster(ClusterError::NoSuch { .. })) => Err(Failure::input(error)),
        Err(error) => Err(Failure::run(error)),
    }
}

/// Starts the nodes, prints a line of JSON for each, and waits for a signal.
async fn run_nodes(
    cluster: &Cluster,
    folder: &Path,
    node_numbers: (Option<u32>, &[u32]),
    args: &OneArgs,
    on_start: OnStart<'_>,
) -> Result<(), ServeError> {
    let on_damage = if args.keep_damaged { OnDamage::Refuse } else { OnDamage::Recover };
    let process = Process::start_with(cluster, folder, node_numbers, (args.found, on_damage), args.open.open).await?;
    on_start(cluster)?;
    process.ready().iter().for_each(output::json_line);
    tokio::select! {
        ended = process.ended() => ended,
        () = shutdown_requested() => process.stop().await,
    }
}

/// Waits for Ctrl-C or a request to terminate.
async fn shutdown_requested() {
    let wait_for = |kind| async move {
        match signal(kind) {
            Ok(mut signal) => drop(signal.recv().await),
            Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        () = wait_for(SignalKind::terminate()) => {}
        () = wait_for(SignalKind::interrupt()) => {}
    }
}
