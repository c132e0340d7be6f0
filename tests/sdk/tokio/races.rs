//! Tasks run in each order that a multi-threaded runtime allows, and can lose their turn between two uses of a lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use rumormill_tokio::{Cluster, Result, Setup, explore, explore_seed};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use crate::{fails, faults, threads};

#[path = "../../../benches/server-bugs/tokio/services.rs"]
mod services;

/// Runs eight tasks that each call `increment`, and then expects `total` to be eight.
async fn count<Counter: Default + Send + Sync + 'static, Increment: Future<Output = ()> + Send + 'static>(
    increment: impl Fn(Arc<Counter>) -> Increment,
    total: fn(Counter) -> u64,
) -> Result {
    let counter = Arc::new(Counter::default());
    JoinSet::from_iter((0..8).map(|_| increment(Arc::clone(&counter)))).join_all().await;
    assert_eq!(Arc::into_inner(counter).map(total), Some(8), "an update was lost");
    Ok(())
}

fn script(cluster: &mut Cluster, main: impl AsyncFn() -> Result + Send + Sync + 'static) {
    faults(cluster, []);
    cluster.seeds = 1..=20;
    cluster.client("it", main);
}

#[test]
fn a_lost_update_between_two_uses_of_a_lock_or_an_atomic_is_found() {
    fails(&["an update was lost"], |cluster| {
        let increment = async |counter: Arc<std::sync::Mutex<u64>>| {
            let old = *counter.lock().unwrap();
            *counter.lock().unwrap() = old + 1;
        };
        script(cluster, async move || count(increment, |it| it.into_inner().unwrap()).await);
    });
    fails(&["an update was lost"], |cluster| {
        let increment = async |counter: Arc<AtomicU64>| counter.store(counter.load(SeqCst) + 1, SeqCst);
        script(cluster, async move || count(increment, AtomicU64::into_inner).await);
    });
}

#[test]
fn a_lost_update_in_optimized_code_is_found() {
    fails(&["an update was lost"], |cluster| {
        let increment = async |counter| racy::increment_locked(counter).await.unwrap();
        script(cluster, async move || count(increment, |it| it.into_inner().unwrap()).await);
    });
    fails(&["an update was lost"], |cluster| {
        let increment = async |counter| racy::increment_atomic(counter).await.unwrap();
        script(cluster, async move || count(increment, AtomicU64::into_inner).await);
    });
}

#[test]
fn updates_under_a_lock_or_in_one_instruction_are_not_lost() {
    let summary = explore(|cluster| {
        script(cluster, async || {
            count(async |counter: Arc<Mutex<u64>>| *counter.lock().await += 1, Mutex::into_inner).await?;
            count(async |counter: Arc<AtomicU64>| _ = counter.fetch_add(1, SeqCst), AtomicU64::into_inner).await
        });
    });
    assert_eq!(summary.unwrap().seeds, 20);
}

#[test]
fn a_dependence_on_the_order_of_spawning_is_found() {
    fails(&["out of order"], |cluster| {
        script(cluster, async || {
            let order = JoinSet::from_iter((0..8).map(async |index| index)).join_all().await;
            assert!(order.is_sorted(), "out of order");
            Ok(())
        });
    });
}

#[test]
fn requests_that_arrive_at_different_times_can_meet_in_a_handler() {
    fails(&["two clients got the same number", "two threads are in"], |cluster| {
        faults(cluster, []);
        cluster.host("server", async || {
            let (listener, last) = (TcpListener::bind("0.0.0.0:80").await?, Arc::new(Mutex::new(0)));
            loop {
                let (mut stream, last) = (listener.accept().await?.0, Arc::clone(&last));
                tokio::spawn(async move {
                    let number = *last.lock().await + 1;
                    *last.lock().await = number;
                    stream.write_u64(number).await
                });
            }
        });
        cluster.client("users", async || {
            let ask = async |delay: u64| {
                tokio::time::sleep(crate::ms(100 + delay)).await;
                TcpStream::connect("server:80").await?.read_u64().await
            };
            let (one, other) = tokio::try_join!(ask(0), ask(3))?;
            assert_ne!(one, other, "two clients got the same number");
            Ok(())
        });
    });
}

#[test]
fn a_read_that_overtakes_a_write_on_another_thread_is_found() {
    fails(&["not yet written"], |cluster| threads::read_back(cluster, false));
    explore(|cluster| threads::read_back(cluster, true)).unwrap();
}

#[test]
fn a_race_on_the_count_of_an_arc_is_found() {
    fails(&["gone after the check"], |cluster| threads::weak_upgrade(cluster, false));
    explore(|cluster| threads::weak_upgrade(cluster, true)).unwrap();
}

#[test]
fn a_wait_without_a_loop_is_woken_spuriously() {
    fails(&["woken too early", "last wait has ended spuriously"], |cluster| threads::single_wait(cluster, false));
    explore(|cluster| threads::single_wait(cluster, true)).unwrap();
}

#[test]
fn a_thread_that_counts_while_it_waits_for_another_is_preempted() {
    explore(|cluster| {
        script(cluster, async || {
            let is_ready = Arc::new(AtomicU64::new(0));
            let flag = Arc::clone(&is_ready);
            let waiter = std::thread::spawn(move || (0_u64..).find(|_| flag.load(SeqCst) == 1));
            // The waiter uses up its switch point meanwhile.
            tokio::time::sleep(Duration::from_millis(300)).await;
            is_ready.store(1, SeqCst);
            assert!(waiter.join().is_ok_and(|laps| laps.is_some()));
            Ok(())
        });
        (cluster.seeds, cluster.loop_timeout) = (1..=2, Duration::from_millis(500));
    })
    .unwrap();
}

#[test]
fn a_client_that_hangs_is_named() {
    fails(&["main may wait for a host that hangs", "(peer 1 is it)"], |cluster| {
        script(cluster, std::future::pending);
        cluster.client("other", async || Ok(()));
    });
}

#[test]
fn two_owners_that_each_count_the_other_are_found() {
    fails(&["nobody has closed the session"], |cluster| services::last_owner(cluster, false));
    explore(|cluster| services::last_owner(cluster, true)).unwrap();
}

#[test]
fn a_stress_run_fills_a_cache_with_an_old_value() {
    fails(&["no order of the operations explains", "0 faults"], |cluster| services::stale_fill(cluster, false));
}

#[test]
fn the_correct_services_of_the_benchmark_pass_with_faults_and_under_stress() {
    let setups: [Setup; 3] = [
        |cluster| services::stale_fill(cluster, true),
        |cluster| services::early_reply(cluster, true),
        |cluster| services::wall_clock_lease(cluster, true),
    ];
    for setup in setups {
        for seed in 1..=2 {
            explore_seed(seed, setup).unwrap();
        }
    }
}
