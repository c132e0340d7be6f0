//! Time, randomness and threads repeat with their seed, and no run sees what another has left.

use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Barrier, Mutex, mpsc};
use std::thread;
use std::time::{Instant, SystemTime};

use futures_util::FutureExt;
use rumormill_tokio::plan::Fault;
use rumormill_tokio::{Cluster, Result, explore, explore_seed};

use crate::{assert_about, fails, faults, ms, passes, peer};

/// Sends a value to host 1, which makes it a part of the digest.
fn reveal(value: impl std::fmt::Debug) -> Result {
    Ok(_ = std::net::UdpSocket::bind("0.0.0.0:0")?.send_to(format!("{value:?}").as_bytes(), "10.0.0.1:9")?)
}

/// Reveals the values of one source of nondeterminism, or of all if `SOURCE` is 0.
fn source<const SOURCE: u8>(cluster: &mut Cluster) {
    faults(cluster, []);
    cluster.host("sink", async || Ok(()));
    cluster.client("source", async || {
        let mut values = Vec::new();
        for _ in 0..20 {
            let ready = |value: u8| std::future::ready(value).fuse();
            if matches!(SOURCE, 0 | 1) {
                values.push(tokio::select! { one = ready(1) => one, two = ready(2) => two });
            }
            if matches!(SOURCE, 0 | 2) {
                values.extend(HashSet::from([1, 2, 3]));
            }
            if SOURCE == 0 {
                values.push(futures_util::select! { one = ready(1) => one, two = ready(2) => two });
            }
        }
        if matches!(SOURCE, 0 | 3) {
            let order = Arc::new(Mutex::new(Vec::new()));
            let push = |number: u8, order: Arc<Mutex<Vec<u8>>>| move || order.lock().unwrap().push(number);
            futures_util::future::try_join_all((0..8).map(|it| tokio::task::spawn_blocking(push(it, order.clone()))))
                .await?;
            values.extend(order.lock().unwrap().iter());
        }
        // The socket's port is random too, so the tests of single sources compare these notes instead.
        if SOURCE != 0 {
            return Err(format!("{values:?}").into());
        }
        let task = tokio::spawn(async { tokio::task::id() }).await?;
        reveal((values, task, thread::current().id(), Instant::now(), SystemTime::now(), std::process::id()))
    });
}

#[test]
fn a_seed_repeats_its_digest_in_another_process() {
    // A real runtime advances the process-wide counters with which tokio seeds itself.
    let digests = || {
        drop(tokio::runtime::Runtime::new().unwrap());
        [1, 2].map(|seed| explore_seed(seed, source::<0>).unwrap().digest)
    };
    assert_eq!(digests(), digests());
}

#[test]
fn select_hash_order_and_thread_order_vary_with_the_seed() {
    for setup in [source::<1>, source::<2>, source::<3>] {
        let values =
            |seed| explore_seed(seed, setup).unwrap_err().to_string().split(['[', ']']).nth(1).unwrap().to_string();
        let orders: BTreeSet<_> = (1..=16).map(values).collect();
        assert!(orders.len() > 2, "{orders:?}");
    }
}

#[test]
fn each_run_and_each_branch_starts_from_fresh_statics() {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let setup = |cluster: &mut Cluster| {
        cluster.seeds = 1..=70;
        cluster.host("sink", async || Ok(()));
        cluster.client("counter", async || {
            for count in 0..10 {
                assert_eq!(STARTS.fetch_add(1, SeqCst), count);
                reveal(count)?;
                tokio::time::sleep(ms(500)).await;
            }
            Ok(())
        });
    };
    assert!(explore(setup).unwrap().branches > 50);
}

#[test]
fn a_jump_of_the_clock_moves_the_system_time_but_not_instants() {
    passes(|cluster| {
        let jump =
            |seconds: i64, drift_ppm| Fault::Clock { peers: peer(1), offset_ns: seconds * 1_000_000_000, drift_ppm };
        faults(cluster, [(2500, jump(-2, 0)), (4500, jump(3600, 0)), (6500, jump(0, 100_000)), (7500, jump(0, 0))]);
        cluster.client("clock", async || {
            let (instant, time) = (Instant::now(), SystemTime::now());
            let instants = [1000, 2000, 3000, 4000, 5000, 6000, 7050, 8050];
            let times = [1000, 2000, 1000, 2000, 3_605_000, 3_606_000, 7050, 7900];
            for (expected_instant, expected_time) in instants.into_iter().zip(times) {
                thread::sleep(ms(expected_instant).saturating_sub(instant.elapsed()));
                assert_about(instant.elapsed(), expected_instant);
                assert_about(time.elapsed()?, expected_time);
            }
            Ok(())
        });
    });
}

#[test]
fn threads_wait_for_each_other_in_virtual_time() {
    #[tokio::main]
    async fn main() -> Result {
        thread_local!(static MINE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) });
        let (start, barrier, (sender, receiver)) = (Instant::now(), Barrier::new(3), mpsc::channel());
        thread::scope(|scope| {
            for (number, barrier, sender) in [3, 1, 2].map(|number| (number, &barrier, sender.clone())) {
                scope.spawn(move || {
                    MINE.set(number);
                    barrier.wait();
                    thread::sleep(ms(number * 1000));
                    sender.send(MINE.get()).unwrap();
                });
            }
        });
        assert_eq!(Vec::from_iter(receiver.try_iter()), [1, 2, 3]);
        assert_about(start.elapsed(), 3000);
        assert!(receiver.recv_timeout(ms(500)).is_err());
        assert_about(start.elapsed(), 3500);
        let worker = tokio::spawn(tokio::time::sleep(ms(500)).map(|()| thread::current().id())).await?;
        assert_ne!(worker, thread::current().id());
        while start.elapsed() < ms(5000) {}
        rumormill_tokio::publish(&true);
        Ok(())
    }
    let summary = explore(|cluster| {
        faults(cluster, []);
        cluster.seeds = 1..=5;
        cluster.process("threads", main);
        cluster.eventually("finishes", |states| states.get("threads") == Some(&true));
    });
    assert_eq!(summary.unwrap().seeds, 5);
}

#[test]
fn a_race_between_two_threads_is_found() {
    fails(&["no_error", "an update was lost"], |cluster| {
        faults(cluster, []);
        cluster.client("racer", async || {
            tokio::fs::write("count", "").await?;
            let append = async || tokio::fs::write("count", tokio::fs::read_to_string("count").await? + "x").await;
            thread::scope(|scope| {
                let runtime = || tokio::runtime::Builder::new_current_thread().build()?.block_on(append());
                [scope.spawn(runtime), scope.spawn(runtime)].map(|thread| thread.join().unwrap().unwrap())
            });
            assert_eq!(std::fs::read("count")?, b"xx", "an update was lost");
            Ok(())
        });
    });
}
