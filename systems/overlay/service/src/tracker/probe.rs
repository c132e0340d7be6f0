//! Failure detection: periodically probes the nodes that the tracker suspects.

use std::sync::Arc;
use std::time::Duration;

use rumormill_overlay_protocol::tracker::Node;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{interval, timeout};

use super::Shared;
use super::journal::What;

const CONCURRENT_PROBES_MAX: usize = 64;

/// The line that a node must echo.
const PROBE: &[u8] = b"PING\r\n";

/// Periodically probes the nodes that are suspected of failure, until the future is dropped.
pub(super) async fn sweep(shared: Arc<Shared>) {
    let config = *shared.lock().0.config();
    let (mut ticks, permits) = (interval(config.sweep_every), Arc::new(Semaphore::new(CONCURRENT_PROBES_MAX)));
    // Skip the first tick, which fires immediately.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        for node in shared.suspects() {
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
            let shared = Arc::clone(&shared);
            tokio::spawn(async move {
                let mut answered = false;
                for _ in 0..config.probes {
                    answered = answered || is_alive(&node, config.probe_timeout).await;
                }
                shared.apply(What::Probed { node, answered });
                drop(permit);
            });
        }
    }
}

/// Whether a node answers a probe on its echo port.
async fn is_alive(node: &Node, within: Duration) -> bool {
    let begun = tokio::time::Instant::now();
    let echoed = async {
        let (host, port) = node.echo()?;
        let mut stream = TcpStream::connect((host, port)).await.ok()?;
        stream.write_all(PROBE).await.ok()?;
        let mut echo = [0; PROBE.len()];
        stream.read_exact(&mut echo).await.ok()?;
        (echo == PROBE).then_some(())
    };
    let is_alive = matches!(timeout(within, echoed).await, Ok(Some(())));
    if !is_alive {
        // Wait out the timeout even after a refused connection, because the node may be restarting.
        tokio::time::sleep_until(begun + within).await;
    }
    is_alive
}
