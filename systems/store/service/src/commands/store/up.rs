//! `rumormill store up`: runs a whole store on this machine.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use crate::{CLUSTER_FILE, Cluster, LaunchSpec, Place, Ready, Supervisor};
use anyhow::Context as _;
use rumormill_lab_server::server::{RunningService, ServiceAddress, ServiceKind};
use serde::Serialize;
use tokio::sync::oneshot;
use tokio::task::LocalSet;

use super::args::UpArgs;
use super::ports::Ports;
use super::{convergence, create};
use crate::commands::movies;
use crate::movies::Remote;
use crate::movies::data::{Need, Spool};
use rumormill_cli::announce::{self, Announcement};
use rumormill_cli::bar::Bar;
use rumormill_cli::node::{runtime, shutdown_signal};
use rumormill_cli::temp_dir::Folder;
use rumormill_cli::{CommandResult, Exit, Failure, output, token};

/// The line that `--json` prints once the store is ready.
#[derive(Serialize)]
struct Up<'a> {
    dir: &'a Path,
    pid: u32,
    replicas: Vec<&'a Ready>,
    front_ends: Vec<&'a Ready>,
    spares: Vec<&'a Ready>,
}

/// The data to import, which is read before any process starts.
struct Import {
    data: Spool,
    bar: Bar,
}

/// Starts a store and supervises it until it is interrupted.
pub(super) fn up(args: &UpArgs) -> CommandResult {
    let store_folder = Folder::of(args.dir.as_deref(), "store").map_err(Failure::run)?;
    let folder = store_folder.path().to_path_buf();
    let import = import(args)?;
    rumormill_fs::create_directories(&folder).map_err(|error| {
        Failure::input(anyhow::Error::new(error).context(format!("cannot create the folder {}", folder.display())))
    })?;
    let mut ports = Ports::new();
    let cluster = create::open(&folder, args, &mut ports).map_err(Failure::Input)?;
    let addresses: Vec<SocketAddr> = cluster.front_ends.iter().flat_map(Place::client_addresses).collect();
    token::protect_listeners(Some(&folder), &addresses, args.open.open)?;
    LocalSet::new().block_on(&runtime()?, supervise(args, cluster, &folder, import))
}

fn import(args: &UpArgs) -> Result<Option<Import>, Failure> {
    if args.data.is_none() && !args.sample {
        return Ok(None);
    }
    let bar = Bar::new();
    let data = movies::read(args.data.as_deref(), Need::All, &bar).map_err(Failure::input)?;
    Ok(Some(Import { data, bar }))
}

async fn supervise(args: &UpArgs, mut cluster: Cluster, folder: &Path, import: Option<Import>) -> CommandResult {
    let (file, replicas) = (folder.join(CLUSTER_FILE), cluster.replicas.len() as u32);
    let program = std::env::current_exe().map_err(Failure::run)?;
    let founding = !cluster.founded;
    let spec = LaunchSpec { program, cluster_file: file.clone(), founding, apart: args.apart, open: args.open.open };
    let shutdown = shutdown_signal();
    let supervisor = tokio::select! {
        supervisor = Supervisor::start(spec, &cluster, Arc::new(output::note)) => supervisor.map_err(Failure::run)?,
        () = shutdown.notified() => return Ok(Exit::Interrupted),
    };
    if !cluster.founded {
        cluster.founded = true;
        cluster.write(&file).map_err(Failure::run)?;
    }
    // Make the store discoverable before the import starts, so that the lab can show it meanwhile.
    let announcement = announce(&supervisor.ready(), replicas, folder);
    if let Some(import) = import {
        let ready = supervisor.ready();
        tokio::select! {
            filled = fill(&ready, import) => if let Err(error) = filled {
                supervisor.stop().await;
                return Err(Failure::Run(error));
            },
            () = shutdown.notified() => {
                supervisor.stop().await;
                return Ok(Exit::Interrupted);
            }
        }
    }
    print_ready(args, &supervisor.ready(), (folder, replicas), announcement.is_some());
    shutdown.notified().await;
    output::note("stopping the store");
    supervisor.stop().await;
    Ok(Exit::Interrupted)
}

/// Imports movies and ratings through the first front end, and waits until every replica has them. This runs on its
/// own thread, so that the supervisor keeps restarting processes meanwhile.
async fn fill(ready: &[Ready], Import { data, bar }: Import) -> anyhow::Result<()> {
    let http = ready.iter().find_map(|ready| ready.http).context("a store without a front end cannot import data")?;
    let (sender, receiver) = oneshot::channel::<anyhow::Result<Vec<u32>>>();
    std::thread::Builder::new().name("fill".into()).spawn(move || {
        let filled = Remote::at(&format!("http://{http}")).and_then(|mut store| movies::fill(&mut store, &data, &bar));
        let converged =
            filled.map_err(anyhow::Error::new).and_then(|()| convergence::await_convergence(http, &Bar::new()));
        // Sending fails if Ctrl-C has cancelled the import.
        let _ = sender.send(converged);
    })?;
    for replica in receiver.await?? {
        output::note(&format!("replica {replica} does not have all of the data yet; it gets the rest by gossip"));
    }
    Ok(())
}

/// Makes the store discoverable by the current user's lab servers until the returned guard is dropped.
fn announce(ready: &[Ready], replicas: u32, folder: &Path) -> Option<Announcement> {
    let front_ends = ready.iter().filter_map(|ready| ServiceAddress::of_listener(ready.http?));
    announce::announce(&RunningService {
        kind: ServiceKind::Store,
        pid: std::process::id(),
        folder: Some(std::path::absolute(folder).unwrap_or_else(|_| folder.to_path_buf())),
        about: output::plural(replicas.into(), "replica"),
        addresses: front_ends.collect(),
    })
}

fn print_ready(args: &UpArgs, ready: &[Ready], (folder, replicas): (&Path, u32), announced: bool) {
    let (front_ends, holders): (Vec<&Ready>, Vec<&Ready>) = ready.iter().partition(|ready| ready.http.is_some());
    let (replicas, spares): (Vec<&Ready>, Vec<&Ready>) =
        holders.into_iter().partition(|ready| ready.number <= replicas);
    if args.json.json {
        let up = Up { dir: folder, pid: std::process::id(), replicas, front_ends, spares };
        output::json_line(&up);
        return;
    }
    let some = |count: usize, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
    output::line(&format!("{} and {} are up", some(replicas.len(), "replica"), some(front_ends.len(), "front end")));
    for front_end in front_ends {
        if let (Some(http), Some(redis)) = (front_end.http, front_end.redis) {
            let (http, redis_cli) = (format!("http://{http}"), format!("redis-cli -p {}", redis.port()));
            output::line(&format!(
                "front end {}: {} and {}",
                front_end.number,
                output::strong(&http),
                output::strong(&redis_cli)
            ));
        }
    }
    if let [first, ..] = &spares[..] {
        let stands = if spares.len() == 1 { "stands" } else { "stand" };
        let add = output::strong(&format!("rumormill store add {}", first.number));
        output::line(&format!("{} {stands} by; to add one: {add}", some(spares.len(), "spare")));
    }
    if token::current().is_some() {
        let file = folder.join(rumormill_fs::token::FILE);
        output::line(&format!("clients must send the token in {}; for redis-cli, set REDISCLI_AUTH", file.display()));
    }
    if announced {
        output::line(&format!("watch it: {}", output::strong("rumormill lab")));
    }
    match &args.dir {
        Some(dir) => output::line(&output::quiet(&format!("data in {}; Ctrl-C stops it", dir.display()))),
        None => output::line(&output::quiet("the data is temporary; use --dir to keep it. Ctrl-C stops it")),
    }
}
