//! Runs the program on turmoil, and prints the number of datagrams.

mod program;

use std::net::SocketAddr;

use tokio::{spawn, time::sleep};
use turmoil::net::UdpSocket;

async fn send_to(socket: &UdpSocket, data: &[u8], to: SocketAddr) -> std::io::Result<usize> {
    socket.send_to(data, to).await
}

fn main() -> turmoil::Result {
    let [hosts, period, runs] = program::load();
    for seed in 1..=runs {
        let mut builder = turmoil::Builder::new();
        builder.rng_seed(seed).min_message_latency(program::LATENCY).max_message_latency(program::LATENCY);
        let mut sim = builder.simulation_duration(2 * program::DURATION).build();
        let all = Vec::from_iter((1..=hosts).map(|it| SocketAddr::new(sim.lookup(format!("host{it}")), 1999)));
        for (index, me) in all.iter().enumerate() {
            let others = Vec::from_iter(all.iter().copied().filter(|it| it != me));
            sim.host(me.ip(), move || {
                let host = program::host(others.clone(), index == 0, period);
                async { Ok(host.await?) }
            });
        }
        while sim.elapsed() < program::DURATION {
            sim.step()?;
        }
    }
    println!("{:?}", program::RECEIVED);
    Ok(())
}
