//! Each life of each host is a process of its own.

use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use rumormill_tokio::plan::{DiskFate, Fault};
use rumormill_tokio::{Cluster, Published, explore, publish};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use crate::{fails, faults, ms, passes, peer};

fn restart() -> Fault {
    Fault::Restart { peers: peer(1), disk: DiskFate::Kept }
}

/// Two hosts that count their starts in a static, of which the first crashes once.
fn counting_starts(cluster: &mut Cluster) {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    faults(cluster, [(1000, Fault::Crash { peers: peer(1) }), (2000, restart())]);
    cluster.seeds = 1..=2;
    for name in ["a", "b"] {
        cluster.host(name, async || {
            publish(&STARTS.fetch_add(1, SeqCst));
            sleep(ms(1)).await;
            Ok(())
        });
    }
}

#[test]
fn a_static_belongs_to_one_life_of_one_host() {
    let summary = explore(|cluster| {
        counting_starts(cluster);
        cluster.always("fresh", |states: &Published<u64>| states.values().all(|starts| *starts == 0));
    });
    let summary = summary.unwrap();
    assert_eq!((summary.crashes, summary.warnings, summary.hidden_races), (2, Vec::new(), None));
}

#[test]
fn a_main_can_set_up_globals_at_each_start_and_has_its_own_arguments_and_variables() {
    #[tokio::main]
    async fn main() -> rumormill_tokio::Result {
        static NAME: OnceLock<String> = OnceLock::new();
        tracing::subscriber::set_global_default(tracing::subscriber::NoSubscriber::new())?;
        NAME.set(std::env::var("NODE").unwrap_or_default())?;
        sleep(ms(100)).await;
        publish(&format!("{:?} {:?}", NAME.get(), Vec::from_iter(std::env::args())));
        Ok(())
    }
    passes(|cluster| {
        faults(cluster, [(1000, Fault::Crash { peers: peer(1) }), (2000, restart())]);
        let [a, _] = ["a", "b"].map(|name| cluster.process(name, main));
        cluster.env(a, "NODE", "first");
        cluster.args(a, ["--port", "", "8 0", "x"]);
        cluster.eventually("own", |states: &Published<String>| {
            states["a"] == r#"Some("first") ["a", "--port", "", "8 0", "x"]"# && states["b"] == r#"Some("") ["b"]"#
        });
    });
}

#[test]
fn all_hosts_get_one_result_of_the_setup_which_sees_the_tests_folder_and_variables() {
    passes(|cluster| {
        faults(cluster, []);
        assert!(std::fs::read_to_string("Cargo.toml").unwrap().contains(&std::env::var("CARGO_PKG_NAME").unwrap()));
        let key = RandomState::new().hash_one(());
        for name in ["a", "b"] {
            cluster.client(name, async move || {
                assert!(std::env::var("CARGO_PKG_NAME").is_err() && !std::fs::exists("Cargo.toml")?);
                publish(&[key, RandomState::new().hash_one(())]);
                Ok(())
            });
        }
        cluster.eventually("keys", |it: &Published<[u64; 2]>| it["a"][0] == it["b"][0] && it["a"][1] != it["b"][1]);
    });
}

#[test]
fn a_setup_that_keeps_a_socket_runs_in_each_host_and_nothing_real_is_reached() {
    const ESCAPE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/made-by-a-process");
    let summary = explore(|cluster| {
        faults(cluster, []);
        cluster.seeds = 1..=1;
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        cluster.client("it", async move || {
            // The test's own listener, which is real, never accepts.
            let _stream = std::net::TcpStream::connect(listener.local_addr()?)?;
            listener.accept()?;
            assert!(std::process::Command::new("mkdir").args(["-p", ESCAPE]).status()?.success());
            Ok(_ = std::fs::read_dir(ESCAPE)?)
        });
    });
    assert!(summary.unwrap().to_string().contains("it has an open file"));
    assert!(!std::fs::exists(ESCAPE).unwrap());
}

#[test]
fn a_shutdown_sends_sigterm_and_a_host_ends_when_its_main_returns() {
    fails(&["it panicked", "the shutdown is broken"], |cluster| {
        faults(cluster, [(1000, Fault::Shutdown { peers: peer(1) }), (2000, restart())]);
        cluster.host("it", async || {
            signal(SignalKind::terminate())?.recv().await;
            panic!("the shutdown is broken")
        });
    });
    passes(|cluster| {
        faults(cluster, [(1000, Fault::Shutdown { peers: peer(1) }), (3000, restart())]);
        cluster.host("it", async || {
            signal(SignalKind::terminate())?.recv().await;
            tokio::spawn(async {
                sleep(ms(1000)).await;
                panic!("a task has outlived its process")
            });
            Ok(())
        });
    });
}

#[test]
fn a_script_that_takes_no_time_passes_but_a_server_that_nothing_calls_is_inconclusive() {
    let summary = explore(|cluster| {
        faults(cluster, []);
        cluster.seeds = 1..=2;
        cluster.client("it", async || Ok(()));
    });
    assert_eq!(summary.unwrap().seeds, 2);
    fails(&["inconclusive", "Add Cluster::client", "cluster.allow.push(Gap::Idle)"], |cluster| {
        faults(cluster, []);
        cluster.seeds = 1..=2;
        cluster.process("it", || Ok(()));
    });
}

#[test]
#[should_panic = "no host has the number 2"]
fn arguments_for_a_missing_host_are_refused() {
    _ = explore(|cluster| {
        cluster.process("it", || Ok(()));
        cluster.args(2, ["--help"]);
    });
}
