//! The register as a tokio program.

use std::time::Duration;

use rumormill_tokio::plan::Peers;
use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, Result, Setup};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use crate::{Defect, outcome_of};

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

async fn serve(defect: Defect) -> Result {
    let stored = std::fs::read_to_string("value").ok();
    let (socket, has_restarted) = (UdpSocket::bind("0.0.0.0:7").await?, stored.is_some());
    let (mut value, mut request) = (stored.filter(|_| defect != Defect::Forgets).unwrap_or("null".into()), [0; 32]);
    assert!(!has_restarted || defect != Defect::Dies, "the server dies");
    if has_restarted && defect == Defect::Storms {
        loop {
            socket.send_to(b"alarm", "client1:9").await?;
            tokio::time::sleep(ms(100)).await;
        }
    }
    loop {
        let (length, client) = socket.recv_from(&mut request).await?;
        let reply = match (defect, has_restarted) {
            (Defect::NothingRuns, _) | (Defect::Hangs, true) => continue,
            (Defect::Errors, true) => "error",
            _ if request[..length] == *b"read" => &value,
            _ => {
                value = String::from_utf8(request[..length].into())?;
                std::fs::write("value", &value)?;
                std::fs::File::open("value")?.sync_all()?;
                &value
            }
        };
        socket.send_to(reply.as_bytes(), client).await?;
    }
}

async fn call(defect: Defect, operation: RegisterOp) -> Result<Option<u64>> {
    if defect == Defect::DeadClient {
        std::future::pending::<()>().await;
    }
    let (socket, mut reply) = (UdpSocket::bind("0.0.0.0:0").await?, [0; 32]);
    let request = if let RegisterOp::Write(value) = operation { value.to_string() } else { "read".into() };
    socket.send_to(request.as_bytes(), "server:7").await?;
    let length = timeout(ms(200), socket.recv(&mut reply)).await??;
    Ok(serde_json::from_slice(&reply[..length])?)
}

/// A setup captures nothing, so the defect is a constant: its index in [`Defect::ALL`].
fn cluster<const DEFECT: usize>(cluster: &mut Cluster) {
    (cluster.seeds, cluster.nemesis, cluster.duration, cluster.recovery_time) = (1..=2, None, ms(600), ms(3_000));
    let server = cluster.host("server", async || serve(Defect::ALL[DEFECT]).await);
    cluster.plan = cluster.plan.clone().with_crash(ms(1_200)..ms(1_300), Peers::Numbers(vec![server]));
    cluster.clients::<Register, _>(1, || (), async |(), operation| call(Defect::ALL[DEFECT], operation).await);
    cluster.property(linearizable::<_, Register>());
}

pub fn search(defect: Defect) -> (i32, String) {
    let setups: [Setup; Defect::ALL.len()] = [
        cluster::<0>,
        cluster::<1>,
        cluster::<2>,
        cluster::<3>,
        cluster::<4>,
        cluster::<5>,
        cluster::<6>,
        cluster::<7>,
    ];
    outcome_of(rumormill_tokio::explore(setups[defect as usize]))
}
