//! Chooses the servers of `rumormill movies`: a running store, a new store that later clients share, or private ones.

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use rumormill_cli::bar::Bar;
use rumormill_cli::{Failure, output, token};
use rumormill_fs::process::{Process, Signal};
use rumormill_lab_server::server::RunningService;
use rumormill_store_protocol::apps::ratings::rows::imports;
use rumormill_store_protocol::apps::ratings::{Answer, Query};
use serde_json::Value;

use super::{ActionArgs, EAGER_RATINGS_MAX, MoviesArgs, fill, import, read, retry_briefly};
use crate::commands::store::server::{only, running_stores};
use crate::movies::data::{Need, Spool};
use crate::movies::{Embedded, OnDemand, Remote, Servers, ServersError};

/// Maximum number of ratings for which a prompt starts a store, whose replicas each hold all of them in memory.
/// MovieLens's ml-latest-small has half as many.
const SHARED_RATINGS_MAX: u64 = 200_000;

/// How long a running store may take to say whether it has movies.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a store may take to stop. Its replicas first sync their files, which takes seconds on a busy disk.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

const DEFAULT_SEED: u64 = 1;

/// Where a client's servers run.
pub(super) enum Origin {
    /// In the store that `--server` names.
    Named,
    /// In a store that was found on this machine, at this URL.
    Found(String),
    /// In a store that this client has started, and that stops when this value is dropped.
    Started { _store: OwnStore },
    /// In this process.
    Private,
}

/// A `rumormill store up` that this client has started.
pub(super) struct OwnStore(Process);

impl Drop for OwnStore {
    /// The store deletes its data as its last step, so it gets longer than the usual grace period.
    fn drop(&mut self) {
        self.0.signal(Signal::TERM);
        self.0.wait(STOP_TIMEOUT);
    }
}

impl Origin {
    /// Tells the user which other clients have the same servers.
    pub(super) fn describe(&self) -> Option<String> {
        match self {
            Self::Named => None,
            Self::Found(url) => Some(format!("sharing the servers at {url}")),
            Self::Started { .. } => {
                Some("started 3 servers; another `rumormill movies` shares them until you quit".into())
            }
            Self::Private => Some("started 3 private servers, which no other client can use".into()),
        }
    }
}

pub(super) fn open(args: &MoviesArgs) -> Result<(Box<dyn Servers>, Origin), Failure> {
    if let Some(url) = &args.server {
        return Ok((Box::new(Remote::at(url).map_err(Failure::input)?), Origin::Named));
    }
    // Only simulated servers repeat their behaviour for a seed.
    let may_share = !args.private && args.seed.is_none();
    let needs_new_servers = args.data.is_some() || args.overload != 0.0;
    if may_share
        && !needs_new_servers
        && let Some(url) = find_store()?
    {
        return Ok((Box::new(Remote::at(&url).map_err(Failure::run)?), Origin::Found(url)));
    }
    // Report invalid options and data before any process starts.
    let embedded = Embedded::start(args.overload, args.seed.unwrap_or(DEFAULT_SEED)).map_err(Failure::input)?;
    let bar = Bar::new();
    let data = read(args.data.as_deref(), need_of(args), &bar).map_err(Failure::input)?;
    if may_share && args.action.is_none() {
        bar.clear();
        if needs_new_servers && !running_stores().is_empty() {
            output::note("--data and --overload start new servers; omit them to share those that are running");
        }
        match start_store(args, &data) {
            Ok((servers, store)) => return Ok((Box::new(servers), Origin::Started { _store: store })),
            Err(error) => output::note(&format!("the servers cannot be shared: {error:#}")),
        }
    }
    Ok((load(embedded, data, &bar).map_err(Failure::input)?, Origin::Private))
}

/// A single action has private servers, so they need only its movie.
fn need_of(args: &MoviesArgs) -> Need<'_> {
    match &args.action {
        None | Some(ActionArgs::Change { .. }) => Need::All,
        Some(ActionArgs::Find { movie }) => Need::Movies(movie),
        Some(
            ActionArgs::View { movie }
            | ActionArgs::Average { movie }
            | ActionArgs::Rate { movie, .. }
            | ActionArgs::Delete { movie },
        ) => Need::Ratings(movie),
    }
}

/// Returns the URL of this user's running store with movies, and adopts its access token.
fn find_store() -> Result<Option<String>, Failure> {
    let mut usable = Vec::new();
    let mut reasons = Vec::new();
    for store in running_stores() {
        match check_for_movies(&store) {
            Ok(()) => usable.push(store),
            Err(reason) => reasons.push(reason),
        }
    }
    let Some(store) = usable.first() else {
        for reason in reasons {
            output::note(&format!("not using a running store: {reason:#}"));
        }
        return Ok(None);
    };
    let url = only(&usable).map_err(Failure::Input)?;
    if let Some(folder) = &store.folder {
        token::adopt(folder)?;
    }
    Ok(Some(url))
}

fn check_for_movies(store: &RunningService) -> anyhow::Result<()> {
    let url = format!("http://{}", store.addresses.first().context("it has no front end")?);
    let access_token = store.folder.as_deref().map(rumormill_fs::token::load).transpose()?.flatten();
    let mut servers = Remote::new(&url, access_token, PROBE_TIMEOUT)?;
    match retry_briefly(|| servers.query(Query::Counts)) {
        Ok(Answer::Counts(counts)) if counts.movies > 0 => Ok(()),
        // Another client may have set all servers offline, and this one can set them online again.
        Err(ServersError::Busy) => Ok(()),
        Ok(_) => anyhow::bail!("{url} has no movies; start it with --sample or --data"),
        Err(error) => Err(error.into()),
    }
}

/// Runs `store up`, and waits until it has imported the data.
fn start_store(args: &MoviesArgs, data: &Spool) -> anyhow::Result<(Remote, OwnStore)> {
    anyhow::ensure!(data.count <= SHARED_RATINGS_MAX, "this many ratings need `rumormill store up --data DIR`");
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["store", "up", "--json", "--replicas=3"]);
    command.arg(format!("--overload={}", args.overload));
    match &args.data {
        Some(path) => command.arg("--data").arg(std::path::absolute(path)?),
        None => command.arg("--sample"),
    };
    command.envs(token::current().map(|token| (rumormill_fs::token::VARIABLE, token)));
    // The terminal, with its output and its signals, belongs to the prompt.
    command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut store = OwnStore(Process::spawn_graceful(command)?);
    let mut line = String::new();
    if let Some(output) = &mut store.0.child.stdout {
        BufReader::new(output).read_line(&mut line)?;
    }
    let ready: Value = serde_json::from_str(&line).unwrap_or_default();
    let address = ready["front_ends"][0]["http"].as_str().context("`rumormill store up` failed; run it to see why")?;
    Ok((Remote::at(&format!("http://{address}"))?, store))
}

fn load(mut servers: Embedded, data: Spool, bar: &Bar) -> Result<Box<dyn Servers>, ServersError> {
    if data.count > EAGER_RATINGS_MAX {
        import(&mut servers, imports(data.movies.clone(), Vec::new()), |_| {})?;
        bar.clear();
        return Ok(Box::new(OnDemand::new(servers, data)));
    }
    fill(&mut servers, &data, bar)?;
    Ok(Box::new(servers))
}
