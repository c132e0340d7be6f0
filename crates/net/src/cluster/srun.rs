//! Starts agents with one `srun`. They connect back over QUIC, and both sides authenticate with the run's key.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quinn::Endpoint;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::launcher::{Launcher, Launchers, Program, STEP_TIMEOUT};
use super::slurm::ArrayState;
use super::{Channel, Cluster, ClusterError, Hello, slurm};
use crate::Identity;
use crate::link::{Transport, open_endpoint};
use crate::members::Trust;
use crate::tls::{Handshakes, server_name};

/// The message that `srun` prints when a request exceeds the partition's limits. `srun` then waits forever.
const BEYOND_LIMITS: &str = "Requested partition configuration not available";

/// The initial and maximum interval for polling a queued job. The interval doubles after each poll.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// Approximate delay before warning that a job step is still waiting to start within its allocation.
const STEP_NOTICE: Duration = Duration::from_secs(8);

/// A message from `srun` that explains why the tasks have not started.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Notice {
    BeyondLimits,
    /// The job with this number is pending.
    Queued(u64),
    /// A job step cannot be created yet within the existing allocation. Holds the output line with the reason.
    StepDelayed(String),
}

impl Notice {
    pub fn of(line: &str) -> Option<Self> {
        if line.contains(BEYOND_LIMITS) {
            Some(Self::BeyondLimits)
        } else if line.contains("queued and waiting") {
            line.split_whitespace().find_map(|word| word.parse().ok()).map(Self::Queued)
        } else {
            line.contains("step creation").then(|| Self::StepDelayed(line.into()))
        }
    }
}

/// Logs the reasons why `srun` is waiting. Returns an error if it would wait forever, and otherwise never returns.
async fn explain_wait(notices: &mut mpsc::UnboundedReceiver<Notice>, clusters: Option<String>) -> ClusterError {
    let (mut job, mut delay, mut reported) = (None::<String>, POLL_INTERVAL.0, BTreeSet::new());
    loop {
        let text = tokio::select! {
            Some(notice) = notices.recv() => match notice {
                Notice::BeyondLimits => return slurm::beyond_limits(BEYOND_LIMITS),
                Notice::Queued(number) => {
                    job = Some(clusters.as_ref().map_or(number.to_string(), |names| format!("{number};{names}")));
                    format!("Slurm job {number} is queued")
                }
                Notice::StepDelayed(line) => line,
            },
            () = tokio::time::sleep(delay) => {
                delay = POLL_INTERVAL.1.min(delay * 2);
                match (job.clone(), std::env::var("SLURM_JOB_ID")) {
                    (Some(id), _) => match tokio::task::spawn_blocking(move || slurm::state(&id)).await {
                        Ok(Ok(ArrayState { stuck: Some(why), .. })) => return ClusterError::Refused(why),
                        Ok(Ok(ArrayState { pending: Some(reason), .. })) => format!("the job is pending: {reason}"),
                        _ => continue,
                    },
                    // `srun` takes a minute or more to say why the step is waiting, so suggest the likely cause now.
                    (None, Ok(id)) if delay > STEP_NOTICE => format!(
                        "still waiting for a step in Slurm job {id}; if its other steps hold the CPUs, end them or \
                         pass --slurm-option=--overlap"
                    ),
                    _ => continue,
                }
            }
        };
        if reported.insert(text.clone()) {
            tracing::warn!("{text}");
        }
    }
}

pub(super) async fn connect(
    cluster: &Cluster,
    program: &Program<'_>,
) -> Result<(Vec<(Hello, Channel)>, Launchers), ClusterError> {
    let count = cluster.host_count();
    slurm::Capacity::of(cluster)?.check(count, cluster.cpus.unwrap_or(1))?;
    let mut command = Command::new("srun");
    command.args(["--job-name=rumormill", &format!("--nodes={count}"), &format!("--ntasks={count}")]);
    command.args(["--ntasks-per-node=1", "--no-kill", "--kill-on-bad-exit=0", "--mpi=none", "--chdir=/"]);
    command.args(slurm::options(cluster)).args(["/bin/sh", "-c", &program.script()]).process_group(0);
    let (tell, mut notices) = mpsc::unbounded_channel();
    let on_line = move |line: &str| _ = Notice::of(line).map(|notice| tell.send(notice));
    let launcher = Launcher::spawn(command, "Slurm's nodes", on_line);
    let mut launcher = launcher.map_err(|source| ClusterError::Missing { program: "srun", source })?;
    tokio::select! {
        started = launcher.bootstrap(program, count, Duration::MAX) => started?,
        error = explain_wait(&mut notices, slurm::clusters(cluster)) => return Err(error),
    }

    let identity = Identity::random().map_err(io::Error::other)?;
    let (endpoint, _) = endpoint(&identity)?;
    let seed = blake3::Hash::from_bytes(*identity.seed()).to_hex();
    launcher.write_line(&format!("dial {} {seed}", endpoint.local_addr()?.port())).await;
    let (mut agents, mut greetings) = (Vec::new(), FuturesUnordered::new());
    while agents.len() < count as usize {
        tokio::select! {
            Some(incoming) = endpoint.accept() => greetings.push(timeout(STEP_TIMEOUT, greet(incoming))),
            Some(greeted) = greetings.next() => agents.extend(greeted.ok().and_then(Result::ok)),
            Err(error) = launcher.answer(STEP_TIMEOUT) => return Err(error),
        }
    }
    // Sort by length first, so that `h2` precedes `h10`.
    agents.sort_by_key(|(hello, _)| (hello.host.len(), hello.host.clone()));
    let Launcher { process, stdin, mut stdout, .. } = launcher;
    tokio::spawn(async move {
        let _open = stdin;
        tokio::io::copy(&mut stdout, &mut tokio::io::sink()).await
    });
    Ok((agents, Launchers { processes: vec![process], _endpoint: Some(endpoint.clone()) }))
}

fn trusting(identity: &Identity) -> Trust {
    Trust::Listed(Arc::new([identity.key()].into()))
}

/// Opens an endpoint that accepts only peers that authenticate as `identity`.
fn endpoint(identity: &Identity) -> io::Result<(Endpoint, Transport)> {
    let transport = Transport::new(&Handshakes::new(identity, &trusting(identity)).map_err(io::Error::other)?);
    let (endpoint, _) = open_endpoint(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?, identity, &transport)?;
    Ok((endpoint, transport))
}

async fn greet(incoming: quinn::Incoming) -> io::Result<(Hello, Channel)> {
    let (to, from) = incoming.await?.accept_bi().await?;
    let mut channel = Channel::new(from, to);
    Ok((channel.receiver.recv().await?, channel))
}

/// Connects an agent to its coordinator.
pub(super) async fn dial(coordinator: SocketAddr, identity: &Identity) -> io::Result<Channel> {
    let (endpoint, transport) = endpoint(identity)?;
    let connecting = endpoint.connect_with(transport.client(coordinator), coordinator, &server_name(&identity.key()));
    let connection = connecting.map_err(io::Error::other)?.await.map_err(|error| {
        io::Error::other(format!(
            "cannot reach the submitting host at {coordinator} over UDP: {error}; check its firewall"
        ))
    })?;
    let (to, from) = connection.open_bi().await?;
    Ok(Channel::new(from, to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_agent_with_the_wrong_key_is_refused() {
        let [run, other] = [1, 2].map(|seed| Identity::from_seed(&[seed; 32]));
        let socket = || UdpSocket::bind("127.0.0.1:0").unwrap();
        let transport = |identity, trust| Transport::new(&Handshakes::new(identity, &trust).unwrap());
        let (server, _) = open_endpoint(socket(), &run, &transport(&run, trusting(&run))).unwrap();
        let address = server.local_addr().unwrap();
        for (identity, is_admitted) in [(&other, false), (&run, true)] {
            let transport = transport(identity, Trust::Anyone);
            let (client, _) = open_endpoint(socket(), identity, &transport).unwrap();
            let _dialling = client.connect_with(transport.client(address), address, &server_name(&run.key())).unwrap();
            assert_eq!(server.accept().await.unwrap().await.is_ok(), is_admitted);
        }
    }
}
