//! chitchat over its own UDP transport. Each host sets and deletes its keys, and must not panic.

use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use chitchat::transport::UdpTransport;
use chitchat::{ChitchatConfig, ChitchatId, FailureDetectorConfig, spawn_chitchat};
use rumormill_tokio::{Cluster, Result, choose, sometimes};

const HOSTS: [&str; 4] = ["a", "b", "c", "d"];

async fn node(name: &str) -> Result {
    let address = tokio::net::lookup_host((name, 7946)).await?.next().ok_or("no address")?;
    let generation = SystemTime::UNIX_EPOCH.elapsed()?.as_nanos() as u64;
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(name.to_owned(), generation, address),
        cluster_id: "test".into(),
        gossip_interval: Duration::from_millis(200),
        listen_addr: address,
        seed_nodes: HOSTS.map(|host| format!("{host}:7946")).into(),
        failure_detector_config: FailureDetectorConfig::default(),
        // As short as the faults, so that tombstones are collected while some host has not seen them.
        marked_for_deletion_grace_period: Duration::from_millis(500),
        catchup_callback: Some(Box::new(|| sometimes!(true, "a state is reset"))),
        extra_liveness_predicate: None,
        #[cfg(feature = "latest")]
        protocol_version: chitchat::ProtocolVersion::V1,
    };
    let handle = spawn_chitchat(config, Vec::new(), &UdpTransport).await?;
    for value in 0_u64.. {
        tokio::time::sleep(Duration::from_millis(*choose(&[50, 200, 800]))).await;
        let (key, chitchat) = (choose(&["x", "y", "z"]), handle.chitchat());
        let mut chitchat = chitchat.lock().await;
        if *choose(&[true, false]) {
            chitchat.self_node_state().set(key, value)
        } else {
            chitchat.self_node_state().delete(key)
        }
    }
    Ok(())
}

fn cluster(cluster: &mut Cluster) {
    libraries::options(cluster);
    for name in HOSTS {
        cluster.host(name, async move || node(name).await);
    }
}

fn main() -> ExitCode {
    libraries::main(&[("chitchat", cluster)])
}
