//! The excerpts of docs/test/tokio.md that are not the template's.

use std::sync::Arc;
use std::time::Duration;

use rumormill_tokio::{Cluster, Published, explore};
use tokio::sync::Mutex;

use crate::redis::api;
use crate::{fails, faults};

mod my_service {
    use tokio::signal::unix::{SignalKind, signal};

    #[tokio::main]
    pub async fn main() -> rumormill_tokio::Result {
        assert_eq!((std::env::args().count(), &*std::env::var("RUST_LOG")?), (5, "info"));
        let mut stop = signal(SignalKind::terminate())?;
        rumormill_tokio::publish(&true);
        stop.recv().await;
        Ok(())
    }
}

/// The module `redis` runs this.
pub fn service_with_redis(cluster: &mut Cluster) {
    cluster.command("redis", ["redis-server", "--protected-mode", "no"]);
    cluster.host("api", async || api::serve("0.0.0.0:80", "redis:6379").await);
}

fn node_under_shutdowns(cluster: &mut Cluster) {
    let node = cluster.process("node1", my_service::main);
    cluster.args(node, ["--listen", "0.0.0.0:80", "--data", "data"]);
    cluster.env(node, "RUST_LOG", "info");

    use rumormill_tokio::plan::{FaultKind, Nemesis};
    cluster.nemesis = Some(Nemesis { kinds: vec![FaultKind::Shutdown], ..Nemesis::new(Duration::from_secs(5)) });

    // The map has the last state of each running host that has published one. The closure returns a bool or a Result.
    cluster.always("one_leader", |is_leader: &Published<bool>| is_leader.values().filter(|it| **it).count() <= 1);
    cluster.seeds = 1..=3;
    cluster.client("timer", async || {
        tokio::time::sleep(crate::ms(1)).await;
        Ok(())
    });
}

#[test]
fn a_real_main_is_shut_down_and_a_second_leader_is_noticed() {
    assert!(explore(node_under_shutdowns).unwrap().activity.handlers.stop > 0);
    fails(&["one_leader"], |cluster| {
        node_under_shutdowns(cluster);
        cluster.host("node2", async || {
            rumormill_tokio::publish(&true);
            Ok(())
        });
    });
}

#[test]
fn the_lost_update_is_found() {
    async fn increment(total: Arc<Mutex<u64>>) {
        let old = *total.lock().await;
        *total.lock().await = old + 1; // another task can come between the two lines
    }
    fails(&["an update was lost"], |cluster| {
        faults(cluster, []);
        cluster.client("it", async || {
            let total = Arc::new(Mutex::new(0));
            tokio::task::JoinSet::from_iter([&total; 2].map(Arc::clone).map(increment)).join_all().await;
            assert_eq!(*total.lock().await, 2, "an update was lost");
            Ok(())
        });
    });
}
