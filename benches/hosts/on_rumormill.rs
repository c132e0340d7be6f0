//! Searches the program without faults, and prints the number of datagrams. Each host has its own process, coverage
//! is recorded, and one in 16 runs twice.

mod program;

use std::net::SocketAddr;

use rumormill_tokio::plan::Latency;
use tokio::{net::UdpSocket, spawn, time::sleep};

async fn send_to(socket: &UdpSocket, data: &[u8], to: SocketAddr) -> std::io::Result<usize> {
    socket.send_to(data, to).await
}

fn main() -> Result<(), rumormill_tokio::Failure> {
    let summary = rumormill_tokio::explore(|cluster| {
        let [hosts, period, runs] = program::load();
        (cluster.nemesis, cluster.seeds, cluster.threads) = (None, 1..=runs, Some(1));
        (cluster.duration, cluster.plan.network.latency) = (program::DURATION, Latency::Constant(program::LATENCY));
        for me in 1..=hosts as u8 {
            let others =
                Vec::from_iter((1..=hosts as u8).filter(|it| *it != me).map(|it| ([10, 0, 0, it], 1999).into()));
            cluster.host(&format!("host{me}"), async move || Ok(program::host(others.clone(), me == 1, period).await?));
        }
    })?;
    println!("{}", summary.activity.handlers.message);
    Ok(())
}
