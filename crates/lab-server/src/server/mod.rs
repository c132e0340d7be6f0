//! The lab's server: the web UI, its HTTP API, and the WebSockets that stream runs. It listens on loopback only.

mod access;
mod assets;
mod branch;
mod chart;
mod client_message;
mod compare;
mod error;
mod failure;
mod faults;
mod gallery;
mod headers;
mod hosts;
mod jobs;
mod link;
mod live;
mod log;
mod metrics;
mod networks;
mod observer;
mod prometheus;
mod recording_queries;
mod routes;
mod runs;
mod save;
mod search;
mod services;
mod spacetime;
mod start;
mod state;
mod timeline;
mod tree;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use access::Access;

use crate::jobs::Jobs;
use crate::networks::{JoinError, Network, Networks};
use crate::reporter::Reporter;
use crate::run_manager::RunManager;
use rumormill_run::{RunRequest, Workbench};

pub use services::{
    AnnounceError, Announcement, NamedService, RunningService, ServiceAddress, ServiceAddressError, ServiceKind,
    ServiceOptions, announcements, fuzz_announcement, running as running_services, status,
};
pub use start::{LabStartError, RunsFull};

/// How long a graceful shutdown waits for runs and jobs to end.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum number of concurrent blocking tasks, such as form validation and searches.
const WORKERS: usize = 4;

/// The configuration of a lab.
#[derive(Clone)]
pub struct LabOptions {
    /// The loopback address that browser clients connect to. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// The loopback address for the reporter's line protocol; `None` disables it.
    pub reporter: Option<SocketAddr>,
    /// The directory for recordings. It need not exist.
    pub runs_dir: PathBuf,
    /// The available experiments and protocols, and the means to launch peer processes.
    pub workbench: Workbench,
    /// How the lab discovers running stores and trackers.
    pub services: ServiceOptions,
    /// Resolves requests to join external networks.
    pub networks: Arc<dyn Networks>,
    /// The routes through which the page inspects the systems' servers.
    pub status_views: Vec<status::StatusView>,
}

/// Why a lab could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// The address is reachable from other machines.
    #[error(
        "{address} is reachable from other machines, and any client of the lab can start programs; listen on \
         loopback, for example {option} 127.0.0.1:{}, and connect from elsewhere through ssh -L",
        address.port()
    )]
    NotLoopback {
        /// The address.
        address: SocketAddr,
        /// The command-line option that set the address.
        option: &'static str,
    },
    /// The address is already in use.
    #[error(
        "port {} is in use, probably by another lab: open its page, stop it, or choose another port ({option} \
         127.0.0.1:0 picks a free one)",
        address.port()
    )]
    Taken {
        /// The address.
        address: SocketAddr,
        /// The command-line option that set the address.
        option: &'static str,
    },
    /// Listening failed for another reason.
    #[error("cannot listen on {address}: {source}; choose another port ({option} 127.0.0.1:0 picks a free one)")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The command-line option that set the address.
        option: &'static str,
        /// The underlying error.
        source: io::Error,
    },
    /// The operating system provided no randomness for the token.
    #[error("cannot get randomness for the page's token: {0}")]
    Token(getrandom::Error),
}

/// The state shared by all requests.
pub(crate) struct Lab {
    access: Arc<Access>,
    manager: Arc<RunManager>,
    jobs: Jobs,
    workbench: Workbench,
    is_closing: watch::Sender<bool>,
    /// Limits the number of connected browser clients.
    pages: Arc<Semaphore>,
    /// Limits the number of concurrent blocking tasks.
    workers: Semaphore,
    history: recording_queries::History,
    rewinds: crate::rewind::Rewinds,
    services: services::Services,
    networks: Arc<dyn Networks>,
}

impl Lab {
    /// Runs `work` on a blocking thread once a worker permit is available.
    async fn work<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, error::ApiError> {
        let lab = Arc::clone(self);
        let _permit = self.workers.acquire().await;
        let done = crate::blocking::run(move || work(&lab)).await;
        done.map_err(|panic| error::ApiError::internal(format!("internal error: {panic}")))
    }
}

/// A running lab. [`Serving::stop`] shuts it down gracefully; dropping it aborts it.
pub struct Serving {
    listen: SocketAddr,
    lab: Arc<Lab>,
    reporter: Option<Reporter>,
    task: JoinHandle<io::Result<()>>,
}

/// Starts a lab, which serves until it is stopped.
///
/// # Errors
/// Fails if an address is not loopback, is in use or cannot be bound.
pub async fn serve(options: LabOptions) -> Result<Serving, ServeError> {
    let listener = listen(options.listen, "--listen").await?;
    let address = listener.local_addr().unwrap_or(options.listen);
    let state_folder = options.runs_dir.join(crate::STATE_FOLDER);
    let manager = Arc::new(RunManager::new(options.runs_dir));
    let reporter = match options.reporter {
        Some(address) => {
            let listener = listen(address, "--reporter").await?;
            let started = Reporter::start(listener, Arc::clone(&manager), true);
            Some(started.map_err(|source| ServeError::Listen { address, option: "--reporter", source })?)
        }
        None => None,
    };
    let lab = Arc::new(Lab {
        access: Arc::new(Access::new(address).map_err(ServeError::Token)?),
        manager,
        jobs: Jobs::open(state_folder.join("jobs")),
        workbench: options.workbench,
        is_closing: watch::Sender::new(false),
        pages: Arc::new(Semaphore::new(live::PAGES_MAX)),
        workers: Semaphore::new(WORKERS),
        history: recording_queries::History::default(),
        rewinds: crate::rewind::Rewinds::default(),
        services: services::Services::new(options.services, state_folder.join("services.json")),
        networks: options.networks,
    });
    prometheus::begin();
    let mut closing = lab.is_closing.subscribe();
    let server = axum::serve(listener, routes::routes(Arc::clone(&lab), &options.status_views));
    let server = server.with_graceful_shutdown(async move { _ = closing.wait_for(|&closing| closing).await });
    let task = tokio::spawn(server.into_future());
    Ok(Serving { listen: address, lab, reporter, task })
}

impl Serving {
    /// Returns the listening address.
    #[must_use]
    pub fn listen(&self) -> SocketAddr {
        self.listen
    }

    /// Returns the access token.
    #[must_use]
    pub fn token(&self) -> &str {
        self.lab.access.token()
    }

    /// Returns the web UI's URL, including the token.
    #[must_use]
    pub fn address(&self) -> String {
        format!("http://{}/?token={}", self.listen, self.lab.access.token())
    }

    /// Returns the URL that opens this run.
    #[must_use]
    pub fn address_of(&self, run: &str) -> String {
        let link = self.lab.manager.find(run).map_or_else(|_| run.into(), |found| found.view().lock().run().link());
        format!("{}#/run/{link}", self.address())
    }

    /// Returns the URL that opens this run's statechart view.
    #[must_use]
    pub fn address_of_states(&self, run: &str) -> String {
        format!("{}/states", self.address_of(run))
    }

    /// Returns the URL that opens this service.
    #[must_use]
    pub fn address_of_service(&self, NamedService { kind, address }: NamedService) -> String {
        let kind = match kind {
            ServiceKind::Store => "store",
            ServiceKind::Tracker => "tracker",
        };
        format!("{}#/{kind}/{address}", self.address())
    }

    /// Returns the reporter's address, if it is enabled.
    #[must_use]
    pub fn reporter(&self) -> Option<SocketAddr> {
        self.reporter.as_ref().map(Reporter::address)
    }

    /// Starts a run, as the web UI does, and returns its ID.
    ///
    /// # Errors
    /// Fails if the run request is invalid or too many runs are active.
    pub async fn start(&self, run_request: RunRequest) -> Result<String, LabStartError> {
        let lab = Arc::clone(&self.lab);
        let started = crate::blocking::run(move || start::start(&lab, run_request)).await;
        started.unwrap_or_else(|panic| Err(LabStartError::Panicked(panic.to_string())))
    }

    /// Joins an external network, as the web UI does, and returns the ID of its run.
    ///
    /// # Errors
    /// Fails if too many runs are active or the run cannot be recorded.
    pub async fn join(&self, network: Box<dyn Network>) -> Result<String, JoinError> {
        let lab = Arc::clone(&self.lab);
        let joined = crate::blocking::run(move || crate::networks::join(&lab.manager, network)).await;
        joined.unwrap_or_else(|panic| Err(JoinError::Run(panic.to_string())))
    }

    /// Stops all runs and jobs, then disconnects all clients. Returns `false` if a run or job did not end in time.
    pub async fn stop(mut self) -> bool {
        self.lab.manager.stop_all();
        self.lab.jobs.stop_all();
        self.reporter = None;
        let deadline = tokio::time::Instant::now() + SHUTDOWN_TIMEOUT;
        let is_idle = |lab: &Lab| lab.manager.is_idle() && lab.jobs.is_idle();
        while !is_idle(&self.lab) && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        // Disconnect the browser clients last, so that they see how their runs ended.
        self.lab.is_closing.send_replace(true);
        let _ = tokio::time::timeout(Duration::from_secs(2), &mut self.task).await;
        is_idle(&self.lab)
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        self.lab.manager.stop_all();
        self.lab.jobs.stop_all();
        self.lab.is_closing.send_replace(true);
        self.task.abort();
    }
}

async fn listen(address: SocketAddr, option: &'static str) -> Result<TcpListener, ServeError> {
    if !address.ip().is_loopback() {
        return Err(ServeError::NotLoopback { address, option });
    }
    TcpListener::bind(address).await.map_err(|source| match source.kind() {
        io::ErrorKind::AddrInUse => ServeError::Taken { address, option },
        _ => ServeError::Listen { address, option, source },
    })
}
