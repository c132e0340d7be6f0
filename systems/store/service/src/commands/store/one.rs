//! `rumormill store replica` and `rumormill store frontend`: run one process of a store.

use std::path::{Path, PathBuf};

use crate::replica::OnDamage;
use crate::{Cluster, ClusterError, Process, ServeError};
use tokio::runtime::LocalOptions;
use tokio::signal::unix::{SignalKind, signal};

use super::args::{OneArgs, ReplicaArgs};
use rumormill_cli::{CommandResult, Exit, Failure, output, parent, token};

/// Is one replica until asked to end, and front ends beside it.
pub(super) fn replica(args: &ReplicaArgs) -> CommandResult {
    run(&args.one, (Some(args.one.number), &args.front_end))
}

/// Is one front end until asked to end.
pub(super) fn front_end(args: &OneArgs) -> CommandResult {
    run(args, (None, &[args.number]))
}

fn run(args: &OneArgs, who: (Option<u32>, &[u32])) -> CommandResult {
    if let Some(pid) = args.parent {
        parent::tie_to(pid).map_err(Failure::run)?;
    }
    let cluster = Cluster::read(&args.cluster).map_err(Failure::input)?;
    let folder = args.cluster.parent().map_or_else(|| PathBuf::from("."), Path::to_path_buf);
    // `store up` has done both for its children.
    if args.parent.is_none() {
        token::protect(&folder)?;
        super::up::warn_if_exposed(cluster.front_ends.iter().filter(|place| who.1.contains(&place.number)));
    }
    // One thread: the two that a core could run would only hand each other the same work. And no `LocalSet`, whose
    // tasks wake each other by way of the system.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
    let done = runtime.map_err(Failure::run)?.block_on(live(&cluster, &folder, who, args));
    match done {
        Ok(()) => Ok(Exit::Success),
        Err(error @ ServeError::Cluster(ClusterError::NoSuch { .. })) => Err(Failure::input(error)),
        Err(error) => Err(Failure::run(error)),
    }
}

/// Starts them, says on a line for each that it is ready, for the process that started this one or for a person, and
/// waits until asked to end.
async fn live(cluster: &Cluster, folder: &Path, who: (Option<u32>, &[u32]), args: &OneArgs) -> Result<(), ServeError> {
    let on_damage = if args.keep_damaged { OnDamage::Refuse } else { OnDamage::Recover };
    let process = Process::start_with(cluster, folder, who, (args.found, on_damage)).await?;
    process.ready().iter().for_each(output::json_line);
    tokio::select! {
        ended = process.ended() => ended,
        () = asked_to_end() => process.stop().await,
    }
}

/// Waits for Ctrl-C or a request to terminate.
async fn asked_to_end() {
    let heard = |kind| async move {
        match signal(kind) {
            Ok(mut signal) => drop(signal.recv().await),
            Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        () = heard(SignalKind::terminate()) => {}
        () = heard(SignalKind::interrupt()) => {}
    }
}
