//! `rumormill lab` and `rumormill run --watch`.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::Context as _;
use rumormill_experiment::{Problem, Problems};
use rumormill_lab_server::networks::{JoinRequest, Network, Networks};
use rumormill_lab_server::server::{
    LabOptions, LabStartError, NamedService, ServiceAddress, ServiceKind, ServiceOptions, Serving, serve,
};
use rumormill_run::{Mode, RunRequest, Workbench};

use super::run::pace_for_watching;
use super::{CommandResult, Context, Exit, Failure, Run, output};

/// The default names of a Compose file, in the Compose specification's order of preference.
const COMPOSE_FILES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// Start the lab: a web page for running and watching experiments
#[derive(clap::Parser)]
#[command(after_help = "\
Examples:
  rumormill lab
  rumormill lab failures/gossip-seed-7.json
  rumormill lab --listen 127.0.0.1:0 --no-open
  rumormill lab --store http://127.0.0.1:40123")]
pub(crate) struct LabArgs {
    /// A saved failure, an experiment, a Compose file or a Python protocol to run and show
    file: Option<String>,
    /// The address of the page; it must be a loopback address, and port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7117")]
    pub(crate) listen: SocketAddr,
    /// Do not open a browser; the address is printed
    #[arg(long)]
    no_open: bool,
    /// Listen on this port for programs that report over the line protocol
    #[arg(long, value_name = "PORT")]
    reporter: Option<u16>,
    /// Write the page's token to this file, which only this user can read, for programs such as Prometheus
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Watch the store with this front end; repeatable. This user's stores on this machine are discovered automatically
    #[arg(long, value_name = "URL")]
    store: Vec<ServiceAddress>,
    /// Watch the tracker with this HTTP address; repeatable. Local trackers are also discovered
    #[arg(long, value_name = "URL")]
    tracker: Vec<ServiceAddress>,
}

impl Run for LabArgs {
    fn run(self, context: &Context) -> CommandResult {
        let reporter = self.reporter.map(|port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
        let stores = self.store.iter().map(|&address| NamedService { kind: ServiceKind::Store, address });
        let trackers = self.tracker.iter().map(|&address| NamedService { kind: ServiceKind::Tracker, address });
        let named: Vec<NamedService> = stores.chain(trackers).collect();
        let first = named.first().copied();
        let services = ServiceOptions { named, ..ServiceOptions::default() };
        let mut workbench = with_compose_file(context.workbench()?);
        let mut run_request = None;
        if let Some(file) = &self.file {
            workbench = workbench.open(file)?;
            let experiment = workbench.gallery.find(file)?;
            let seed = experiment.seed().unwrap_or(1);
            let mode = if experiment.modes.contains(&Mode::Sim) { Mode::Sim } else { Mode::Processes };
            let record = Some(context.folders.runs.clone());
            pace_for_watching(
                run_request.insert(RunRequest { seed, mode, record, ..RunRequest::new(file) }),
                &experiment,
            );
        }
        let options = LabOptions {
            listen: self.listen,
            reporter,
            services,
            ..context.lab_options(context.folders.runs.clone(), workbench)
        };
        until_stopped(options, async |serving| {
            let address = match run_request {
                Some(run_request) => start(serving, run_request).await?,
                None => serving.address(),
            };
            if let Some(path) = &self.token_file {
                write_token(path, serving.token())
                    .with_context(|| format!("cannot write {}", path.display()))
                    .map_err(Failure::Input)?;
            }
            output::line(&format!("the lab is at {}", output::strong(&address)));
            if let Some(reporter) = serving.reporter() {
                output::line(&format!("programs report to {reporter}"));
            }
            output::line(&output::quiet("Ctrl-C stops the lab and its runs"));
            if !self.no_open {
                open(&first.map_or(address, |service| serving.address_of_service(service)));
            }
            Ok(())
        })
    }
}

/// Lists the working directory's Compose file, unless an experiment has its name. Nothing runs until the user asks.
fn with_compose_file(mut workbench: Workbench) -> Workbench {
    if let Some(file) = COMPOSE_FILES.into_iter().find(|file| Path::new(file).is_file())
        && let Some((name, _)) = file.split_once('.')
        && workbench.gallery.entries().iter().all(|entry| entry.name != name)
    {
        workbench.gallery = workbench.gallery.with_file(file);
    }
    workbench
}

impl Context {
    /// Returns the options for a lab on a free port, without a reporter.
    fn lab_options(&self, runs_dir: PathBuf, workbench: Workbench) -> LabOptions {
        LabOptions {
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            reporter: None,
            runs_dir,
            workbench,
            services: ServiceOptions::default(),
            networks: self.lab.networks.clone().unwrap_or_else(|| Arc::new(NoNetworks)),
            status_views: self.lab.status_views.clone(),
        }
    }

    /// Shows a live external network in the lab, until the user interrupts the command.
    pub fn join(&self, network: Box<dyn Network>) -> CommandResult {
        until_stopped(self.lab_options(self.folders.runs.clone(), self.workbench()?), async |serving| {
            let run = serving.join(network).await.map_err(Failure::run)?;
            let address = serving.address_of_states(&run);
            output::line(&format!("the network is at {}", output::strong(&address)));
            output::line(&output::quiet("Ctrl-C stops it"));
            open(&address);
            Ok(())
        })
    }
}

/// Stands in where no system has added [networks](crate::Lab::networks).
struct NoNetworks;

impl Networks for NoNetworks {
    fn find(&self, _: &JoinRequest) -> Result<Box<dyn Network>, Problems> {
        let problem = Problem::field("place", "this program was built without statechart networks");
        Err(problem.next("use the rumormill binary, or enable the feature \"systems\" of rumormill").into())
    }
}

/// Serves a lab on a free port, starts the run there, and opens it in the browser.
pub(crate) fn watch(run_request: RunRequest, workbench: Workbench, context: &Context) -> CommandResult {
    let runs_dir = run_request.record.clone().unwrap_or_else(|| context.folders.runs.clone());
    until_stopped(context.lab_options(runs_dir, workbench), async |serving| {
        let address = start(serving, run_request).await?;
        output::line(&format!("the run is at {}", output::strong(&address)));
        output::line(&output::quiet("Ctrl-C stops it"));
        open(&address);
        Ok(())
    })
}

/// Starts a run and returns its URL. For a saved failure, the URL opens the Failure view.
async fn start(serving: &Serving, run_request: RunRequest) -> Result<String, Failure> {
    let view = if run_request.experiment.ends_with(".json") { "/failure" } else { "" };
    match serving.start(run_request).await {
        Ok(run) => Ok(serving.address_of(&run) + view),
        Err(LabStartError::RunRequest(problems)) => Err(problems.into()),
        Err(other) => Err(Failure::run(other)),
    }
}

/// Starts a lab, calls `begin` with it, and serves until the user interrupts the command.
fn until_stopped(options: LabOptions, begin: impl AsyncFnOnce(&Serving) -> Result<(), Failure>) -> CommandResult {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(Failure::run)?;
    runtime.block_on(async {
        let serving = serve(options).await.map_err(Failure::input)?;
        let stop_requested = crate::node::shutdown_signal();
        begin(&serving).await?;
        stop_requested.notified().await;
        output::note("stopping the runs");
        if !serving.stop().await {
            output::note("a run did not stop in time; its processes exit with this one");
        }
        Ok(Exit::Interrupted)
    })
}

/// Writes the token to a file that only the current user can read.
fn write_token(path: &Path, token: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.open(path)?;
    // An existing file keeps its mode, which may be too permissive.
    #[cfg(unix)]
    file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    file.write_all(token.as_bytes())
}

/// Opens a URL in the default browser. Failure is ignored, because the URL has been printed.
fn open(address: &str) {
    let (program, arguments): (&str, &[&str]) = match std::env::consts::OS {
        "macos" => ("open", &[]),
        "windows" => ("cmd", &["/C", "start", ""]),
        _ if std::env::var_os("DISPLAY").or(std::env::var_os("WAYLAND_DISPLAY")).is_none() => return,
        _ => ("xdg-open", &[]),
    };
    let opened = Command::new(program)
        .args(arguments)
        .arg(address)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    if let Ok(mut browser) = opened {
        // Reap the child so that it does not become a zombie.
        std::thread::spawn(move || browser.wait());
    }
}
