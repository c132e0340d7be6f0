//! Starts agents with OpenSSH: one connection for each host, with the user's own configuration.

use std::process::{Command, Stdio};
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rumormill_fs::process::Process;

use super::launcher::{Launcher, Launchers, Program};
use super::{Channel, ClusterError, Hello};

/// How long a login may take, including a prompt for a passphrase.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of concurrent logins. By default, a jump host's sshd drops connections beyond ten pending logins.
const LOGINS_AT_ONCE: usize = 8;

pub(super) async fn connect(
    hosts: &[String],
    program: &Program<'_>,
) -> Result<(Vec<(Hello, Channel)>, Launchers), ClusterError> {
    let version = Command::new("ssh").arg("-V").stdin(Stdio::null()).output();
    version.map_err(|source| ClusterError::Missing { program: "ssh", source })?;
    let logins: Vec<_> = hosts.iter().enumerate().map(|(index, host)| login(index, host, program)).collect();
    let mut started: Vec<_> = stream::iter(logins).buffer_unordered(LOGINS_AT_ONCE).try_collect().await?;
    started.sort_by_key(|(index, ..)| *index);
    let (agents, processes) = started.into_iter().map(|(_, agent, process)| (agent, process)).unzip();
    Ok((agents, Launchers { processes, _endpoint: None }))
}

async fn login(
    index: usize,
    host: &str,
    program: &Program<'_>,
) -> Result<(usize, (Hello, Channel), Process), ClusterError> {
    // Keep `ssh` in the terminal's process group so that it can prompt, but ignore SIGINT: the coordinator handles it.
    let mut command = Command::new("/bin/sh");
    command.args(["-c", "trap '' INT; exec ssh -T -- \"$@\"", "ssh"]);
    command.arg(if host.contains(':') { format!("ssh://{host}") } else { host.into() });
    command.arg(format!("sh -c '{}'", program.script()));
    let mut launcher = Launcher::spawn(command, host, |_| {})?;
    launcher.bootstrap(program, 1, LOGIN_TIMEOUT).await?;
    launcher.write_line("stdio").await;
    let mut channel = Channel::new(launcher.stdout, launcher.stdin);
    let hello = channel.receiver.recv::<Hello>().await;
    let hello = hello.map_err(|error| ClusterError::Host { host: host.into(), why: error.to_string() })?;
    Ok((index, (Hello { host: host.into(), ..hello }, channel), launcher.process))
}
