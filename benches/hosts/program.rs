//! The program that every simulator runs. The including crate supplies `UdpSocket`, `sleep` and `spawn`.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::{UdpSocket, sleep, spawn};

pub const DURATION: Duration = Duration::from_secs(10);
pub const LATENCY: Duration = Duration::from_millis(5);

/// The datagrams that this process has received.
pub static RECEIVED: AtomicU64 = AtomicU64::new(0);

/// Returns the numbers of hosts, of milliseconds between heartbeats and of runs, from the environment.
pub fn load() -> [u64; 3] {
    ["HOSTS", "PERIOD", "RUNS"].map(|name| std::env::var(name).ok().and_then(|it| it.parse().ok()).expect(name))
}

/// Sends a heartbeat to all others after each period. With a period of 0, hosts return each datagram instead.
pub async fn host(others: Vec<SocketAddr>, is_first: bool, period: u64) -> std::io::Result<()> {
    let socket = UdpSocket::bind(SocketAddr::from(([0, 0, 0, 0], 1999))).await?;
    let ((tick, mut ticks), mut data) = (tokio::sync::mpsc::unbounded_channel(), [0; 16]);
    spawn(async move {
        if period == 0 && !is_first {
            return;
        }
        loop {
            sleep(Duration::from_millis(period.max(1))).await;
            if tick.send(()).is_err() || period == 0 {
                break;
            }
        }
    });
    loop {
        tokio::select! {
            Some(()) = ticks.recv() => for other in &others {
                super::send_to(&socket, b"heartbeat", *other).await?;
            },
            received = socket.recv_from(&mut data) => {
                let (length, from) = received?;
                RECEIVED.fetch_add(1, Ordering::Relaxed);
                if period == 0 {
                    super::send_to(&socket, &data[..length], from).await?;
                }
            }
        }
    }
}
