//! Helpers for commands that run a server in the foreground, such as `ring node` and `overlay node`.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;

use crate::interrupt::Interrupt;
use crate::temp_dir::Folder;
use crate::{Failure, parent};

/// Number of attempts to bind to port 0. The TCP port that the OS picks may already be in use for UDP.
const ANY_PORT_TRIES: usize = 32;

/// Ties this process's lifetime to `parent`, and opens the node's data folder: `dir`, or else a temporary one.
pub fn prepare(parent: Option<u32>, dir: Option<&Path>, system: &str) -> Result<Folder, Failure> {
    if let Some(pid) = parent {
        parent::tie_to(pid).map_err(Failure::run)?;
    }
    Folder::of(dir, system).map_err(Failure::run)
}

/// Creates a single-threaded Tokio runtime.
pub fn runtime() -> Result<Runtime, Failure> {
    Builder::new_current_thread().enable_all().build().map_err(Failure::run)
}

/// Installs the Ctrl-C and SIGTERM handler. The returned `Notify` fires on the first signal.
#[must_use]
pub fn shutdown_signal() -> Arc<Notify> {
    let signal = Arc::new(Notify::new());
    let sender = Arc::clone(&signal);
    Interrupt::listen().tell(move || sender.notify_one());
    signal
}

/// Returns the addresses to try binding, in order: `--listen` if given, otherwise `default_ports` on loopback.
/// An unspecified address such as 0.0.0.0 is an error without `--advertise`.
pub fn listen_addresses(
    listen: Option<SocketAddr>,
    advertise: Option<SocketAddr>,
    default_ports: impl Iterator<Item = u16>,
) -> Result<Vec<SocketAddr>, Failure> {
    match listen {
        Some(listen) if listen.ip().is_unspecified() && advertise.is_none() => {
            let why =
                "is not an address that other nodes can dial; use this machine's reachable address, or set --advertise";
            Err(Failure::Input(anyhow!("{listen} {why}")))
        }
        Some(listen) if listen.port() == 0 => Ok(vec![listen; ANY_PORT_TRIES]),
        Some(listen) => Ok(vec![listen]),
        None => Ok(default_ports.map(loopback).collect()),
    }
}

/// Returns the address `127.0.0.1:port`.
#[must_use]
pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}
