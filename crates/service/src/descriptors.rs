//! Limits the file descriptors that clients may use, so that idle connections cannot starve a database.

use std::sync::LazyLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::Semaphore;

/// The number of descriptors reserved for databases, sockets and the runtime.
const RESERVED: u64 = 128;

/// The file descriptor budget for client connections. First use raises the soft limit to the hard limit, if allowed.
static FOR_CLIENTS: LazyLock<usize> = LazyLock::new(|| {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX).min(1 << 20);
    limit.saturating_sub(RESERVED).max(limit / 4) as usize
});

/// Limits the process's HTTP connections to a quarter of the descriptor budget.
pub static HTTP: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(FOR_CLIENTS.div_ceil(4)));

/// Limits the process's non-HTTP client connections.
pub static OTHER: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(*FOR_CLIENTS * 3 / 4));
