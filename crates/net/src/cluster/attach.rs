//! The agent's side of the bootstrap: connecting to the coordinator.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::AsFd as _;

use super::launcher::MARK;
use super::{Channel, Hello, srun};
use crate::Identity;

/// The environment variable that overrides the address at which other hosts reach this one.
const ADDRESS: &str = "RUMORMILL_HOST_ADDRESS";

/// Connects an agent started by [`Cluster::connect`](super::Cluster::connect) to its coordinator, and redirects the
/// agent's standard output to standard error.
///
/// # Errors
/// When this process was not started as an agent, or cannot reach the coordinator.
pub async fn attach() -> io::Result<Channel> {
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    // Redirect stdout, so that a protocol's print output cannot corrupt the channel.
    rustix::stdio::dup2_stdout(io::stderr())?;
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    output.write_all(format!("{MARK}{} {host}\n", super::build()?).as_bytes())?;
    let line = read_line(&mut input)?;
    let variable = |name| std::env::var(name).unwrap_or_default();
    let (channel, own, coordinator) = match line.split(' ').collect::<Vec<_>>()[..] {
        ["stdio"] => {
            // `SSH_CONNECTION` holds the client's address and port, then the server's.
            let connection = variable("SSH_CONNECTION");
            let address = |word| connection.split(' ').nth(word).and_then(|it| it.parse().ok());
            let [coordinator, own] = [0, 2].map(|word| address(word).unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)));
            (Channel::new(tokio::fs::File::from(input), tokio::fs::File::from(output)), own, coordinator)
        }
        ["dial", port, seed] => {
            let address = format!("{}:{port}", variable("SLURM_LAUNCH_NODE_IPADDR"));
            let no_address = |_| io::Error::other("SLURM_LAUNCH_NODE_IPADDR is not an IPv4 address");
            let coordinator: SocketAddr = address.parse().map_err(no_address)?;
            let identity = Identity::from_seed(blake3::Hash::from_hex(seed).map_err(io::Error::other)?.as_bytes());
            let route = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
            route.connect(coordinator)?;
            (srun::dial(coordinator, &identity).await?, route.local_addr()?.ip(), coordinator.ip())
        }
        _ => return Err(io::Error::other("an agent is started by --on, not by hand")),
    };
    let own = match variable(ADDRESS).as_str() {
        "" => own,
        address => address.parse().map_err(|_| io::Error::other(format!("{ADDRESS} is not an IP address")))?,
    };
    channel.sender.send(&Hello { host, own: own.to_canonical(), coordinator: coordinator.to_canonical() }).await;
    Ok(channel)
}

/// Reads a short line without buffering, so that no later input is consumed.
fn read_line(input: &mut File) -> io::Result<String> {
    let (mut line, mut byte) = (String::new(), [0]);
    while line.len() < 200 && input.read(&mut byte)? == 1 && byte != *b"\n" {
        line.push(byte[0].into());
    }
    Ok(line)
}
