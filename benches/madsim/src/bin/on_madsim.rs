//! Runs the program of `benches/hosts` on madsim, and prints the number of datagrams.

#[path = "../../../hosts/program.rs"]
mod program;

use std::net::SocketAddr;

use madsim::{net::UdpSocket, task::spawn, time::sleep};

async fn send_to(socket: &UdpSocket, data: &[u8], to: SocketAddr) -> std::io::Result<()> {
    socket.send_to(to, data).await
}

fn main() {
    let [hosts, period, runs] = program::load();
    let all = Vec::from_iter((1..=hosts as u8).map(|it| SocketAddr::from(([10, 0, 0, it], 1999))));
    for seed in 1..=runs {
        let mut config = madsim::Config::default();
        config.net.send_latency = program::LATENCY..program::LATENCY + std::time::Duration::from_nanos(1);
        let runtime = madsim::runtime::Runtime::with_seed_and_config(seed, config);
        for (index, me) in all.iter().enumerate() {
            let others = Vec::from_iter(all.iter().copied().filter(|it| it != me));
            runtime.create_node().ip(me.ip()).build().spawn(program::host(others, index == 0, period));
        }
        runtime.block_on(async { sleep(program::DURATION).await });
    }
    println!("{:?}", program::RECEIVED);
}
