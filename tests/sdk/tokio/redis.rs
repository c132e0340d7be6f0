//! A tokio service that keeps its state in the installed `redis-server`.

use rumormill_tokio::plan::{DiskFate, Fault};
use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, Result, explore};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::manual::service_with_redis;
use crate::{fails, faults, ms, peer};

/// The number of Redis's host.
const REDIS: u32 = 1;

/// A proxy for Redis.
pub mod api {
    use tokio::net::{TcpListener, TcpStream};

    pub async fn serve(address: &str, redis: &'static str) -> rumormill_tokio::Result {
        let listener = TcpListener::bind(address).await?;
        loop {
            let (mut client, _) = listener.accept().await?;
            tokio::spawn(async move {
                let mut redis = TcpStream::connect(redis).await?;
                tokio::io::copy_bidirectional(&mut client, &mut redis).await
            });
        }
    }
}

async fn perform(operation: RegisterOp) -> Result<Option<u64>> {
    let request = match operation {
        RegisterOp::Read => "GET x\r\n".into(),
        RegisterOp::Write(value) => format!("SET x {value}\r\n"),
    };
    let mut stream = TcpStream::connect("api:80").await?;
    stream.write_all(request.as_bytes()).await?;
    let mut lines = BufReader::new(stream).lines();
    match lines.next_line().await?.as_deref() {
        Some("+OK" | "$-1") => Ok(None),
        Some(length) if length.starts_with('$') => Ok(Some(lines.next_line().await?.ok_or("no value")?.parse()?)),
        other => Err(format!("the reply is {other:?}").into()),
    }
}

fn register_with_a_kill(cluster: &mut Cluster) {
    service_with_redis(cluster);
    cluster.clients::<Register, _>(1, || (), async |(), operation| timeout(ms(400), perform(operation)).await?);
    cluster.property(linearizable::<_, Register>());
    let restart = Fault::Restart { peers: peer(REDIS), disk: DiskFate::Kept };
    faults(cluster, [(800, Fault::Kill { peers: peer(REDIS) }), (900, restart)]);
    cluster.duration = ms(800);
    cluster.seeds = 1..=2;
    cluster.guided = false;
}

#[test]
fn a_killed_redis_loses_a_write() {
    fails(&["linearizable was violated", "redis    restarts"], register_with_a_kill);
}

#[test]
fn an_append_only_file_keeps_the_write() {
    let result = explore(|cluster| {
        register_with_a_kill(cluster);
        cluster.args(REDIS, ["--appendonly", "yes", "--appendfsync", "always"]);
    });
    let summary = result.unwrap();
    assert!(summary.crashes > 0, "{summary}");
}
