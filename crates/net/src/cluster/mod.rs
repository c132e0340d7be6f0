//! Agents on other hosts, started through Slurm or OpenSSH.
//!
//! [`Cluster::connect`] copies this program to each host, starts it there with the argument `agent`, and returns a
//! [`Channel`] to each agent. The agent calls [`attach`] for its end. Over SSH the channel is the session's standard
//! input and output. Under `srun`, agents dial back over QUIC with a per-run key, read from standard input.

mod attach;
mod channel;
mod launcher;
pub mod slurm;
mod srun;
mod ssh;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::str::FromStr;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

pub use attach::attach;
pub use channel::{Channel, Receiver, Sender};
pub use launcher::{Launchers, with_advice};
pub use rumormill_fs::process::Watchdog;

/// The maximum number of hosts in a run.
pub const MAX_HOSTS: u32 = 256;

/// The mechanism that starts programs on other hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Engine {
    /// The Slurm cluster that this machine submits to.
    Slurm,
    /// OpenSSH, with destinations of the form `[user@]host[:port]`.
    Ssh(Vec<String>),
}

impl FromStr for Engine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "slurm" {
            return Ok(Self::Slurm);
        }
        let list = text.strip_prefix("ssh://").ok_or("write slurm, or ssh://host1,host2")?;
        let mut hosts = Vec::new();
        for host in list.split(',').map(|host| host.trim().trim_start_matches("ssh://").trim_end_matches('/')) {
            let is_plain = host.chars().all(|letter| letter.is_alphanumeric() || "@:.-_[]%".contains(letter));
            if host.is_empty() || host.starts_with('-') || !is_plain {
                return Err(format!("{host:?} is not a host; write [user@]host[:port]"));
            }
            if hosts.contains(&host) {
                return Err(format!("{host} is named twice"));
            }
            hosts.push(host);
        }
        Ok(Self::Ssh(hosts.into_iter().map(String::from).collect()))
    }
}

/// The hosts to run on, and how to reach them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cluster {
    /// The mechanism that starts the agents.
    pub engine: Engine,
    /// The number of hosts. Defaults to all destinations for SSH, and to 1 for Slurm.
    pub hosts: Option<u32>,
    /// The number of CPUs per Slurm task.
    pub cpus: Option<u32>,
    /// The Slurm partition.
    pub partition: Option<String>,
    /// Extra options for `sbatch` and `srun`.
    pub slurm_options: Vec<String>,
    /// The path of an identical build on the hosts. If `None`, the program is copied to them.
    pub remote_binary: Option<String>,
    /// The Python interpreter on the hosts. By default, each host looks for the version that this machine uses.
    pub remote_python: Option<String>,
}

/// A connected agent.
#[derive(Debug)]
#[non_exhaustive]
pub struct Agent {
    /// The name of the agent's host.
    pub host: String,
    /// The address at which other hosts can reach the agent's host.
    pub address: IpAddr,
    /// The connection to the agent. The agent exits when the channel is dropped or its heartbeats stop.
    pub channel: Channel,
}

/// Why a cluster cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// `ssh` or a Slurm command cannot be started.
    #[error("cannot run {program}: {source}; {}", if *program == "ssh" {
        "install the OpenSSH client"
    } else {
        "run this on a Slurm login node, or use --on ssh://HOST"
    })]
    Missing {
        /// The program's name.
        program: &'static str,
        /// The cause.
        source: io::Error,
    },
    /// The request exceeds the cluster's capacity, or Slurm or SSH refused it.
    #[error("{0}")]
    Refused(String),
    /// A host cannot be reached, or its agent does not start.
    #[error("cannot start an agent on {host}: {why}")]
    Host {
        /// The host's name.
        host: String,
        /// The cause.
        why: String,
    },
    /// A host has a different build of this program.
    #[error("{host} has a different build ({theirs}) than this machine ({ours}); {advice}")]
    Build {
        /// The host's name.
        host: String,
        /// The host's build.
        theirs: String,
        /// This machine's build.
        ours: String,
        /// A suggested remedy.
        advice: &'static str,
    },
    /// A local I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The first message that an agent sends to the coordinator.
#[derive(Serialize, Deserialize)]
struct Hello {
    host: String,
    /// The agent's local address on its connection to the coordinator.
    own: IpAddr,
    coordinator: IpAddr,
}

impl Cluster {
    /// Creates a configuration with the default settings for `engine`.
    #[must_use]
    pub fn new(engine: Engine) -> Self {
        let slurm_options = Vec::new();
        Self {
            engine,
            hosts: None,
            cpus: None,
            partition: None,
            slurm_options,
            remote_binary: None,
            remote_python: None,
        }
    }

    /// The number of hosts that [`Cluster::connect`] uses.
    #[must_use]
    pub fn host_count(&self) -> u32 {
        self.hosts.unwrap_or(if let Engine::Ssh(hosts) = &self.engine { hosts.len() as u32 } else { 1 })
    }

    /// Starts one agent on each host. Under Slurm, it waits in the job queue without a timeout. Dropping the future
    /// terminates all processes that it has started.
    ///
    /// # Errors
    /// When any agent fails to start. No agents are left running.
    pub async fn connect(&self, binary: &Path) -> Result<(Vec<Agent>, Launchers), ClusterError> {
        let count = self.host_count();
        if !(1..=MAX_HOSTS).contains(&count) {
            return Err(ClusterError::Refused(format!("{count} hosts: a run has 1 to {MAX_HOSTS}")));
        }
        let program = launcher::Program { binary, build: build_of(binary)?, remote: self.remote_binary.as_deref() };
        let (connected, launchers) = match &self.engine {
            Engine::Slurm => srun::connect(self, &program).await?,
            Engine::Ssh(hosts) => {
                let too_many =
                    || ClusterError::Refused(format!("{count} hosts are requested, and {} named", hosts.len()));
                ssh::connect(hosts.get(..count as usize).ok_or_else(too_many)?, &program).await?
            }
        };
        // For an agent on the coordinator's host, use the coordinator's external address instead of loopback.
        let here = connected.iter().map(|(hello, _)| hello.coordinator).find(|address| !address.is_loopback());
        let agent = |(hello, channel): (Hello, Channel)| {
            let address = here.filter(|_| hello.own.is_loopback()).unwrap_or(hello.own);
            Agent { host: hello.host, address, channel }
        };
        Ok((connected.into_iter().map(agent).collect(), launchers))
    }
}

/// Identifies the build of this program: a hash of its executable.
///
/// # Errors
/// When the executable cannot be read.
pub fn build() -> io::Result<&'static str> {
    static BUILD: OnceLock<String> = OnceLock::new();
    if let Some(build) = BUILD.get() {
        return Ok(build);
    }
    let build = hash_of(&std::env::current_exe()?)?;
    Ok(BUILD.get_or_init(|| build))
}

fn build_of(binary: &Path) -> io::Result<String> {
    if binary == std::env::current_exe()? { build().map(String::from) } else { hash_of(binary) }
}

fn hash_of(binary: &Path) -> io::Result<String> {
    let hash =
        || Ok(blake3::Hasher::new().update_reader(std::fs::File::open(binary)?)?.finalize().to_hex()[..32].into());
    hash()
        .map_err(|error: io::Error| io::Error::new(error.kind(), format!("cannot read {}: {error}", binary.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_cannot_inject_ssh_options_or_commands() {
        let hosts = ["me@a:22", "b_1", "[::1]:22"].map(String::from).into();
        assert_eq!("ssh://me@a:22, ssh://b_1/,[::1]:22".parse(), Ok(Engine::Ssh(hosts)));
        for wrong in ["", "a,b", "ssh://", "ssh://a,", "ssh://a,a", "ssh://-oProxyCommand", "ssh://a;b", "ssh://a b"] {
            assert!(wrong.parse::<Engine>().is_err(), "{wrong}");
        }
    }
}
