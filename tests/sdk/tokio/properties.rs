//! Assertions, published states and histories.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use futures_util::FutureExt;
use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, Published, always, explore, fault_point, publish, replay, sometimes};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::{fails, faults, ms, passes};

#[test]
fn the_macros_do_nothing_outside_a_simulation() {
    let evaluations = AtomicU64::new(0);
    always!(evaluations.fetch_add(1, SeqCst) == 9);
    sometimes!(evaluations.fetch_add(1, SeqCst) == 0, "outside");
    assert_eq!((evaluations.into_inner(), fault_point("any")), (0, false));
}

#[test]
fn a_fault_point_leads_to_a_failed_assertion_with_the_log_before_it() {
    let parts = ["assertions", "it: always! failed at", "3 is too many", "WARN retrying attempt=3", "\"retry\" fires"];
    let text = fails(&parts, |cluster| {
        cluster.host("it", async || {
            for attempt in (1..).take_while(|_| fault_point("retry")) {
                tracing::warn!(attempt, "retrying");
                tracing::debug!("too detailed");
                always!(attempt < 3, "{attempt} is too many");
                tokio::time::sleep(ms(10)).await;
            }
            Ok(())
        });
    });
    assert!(!text.contains("too detailed"), "{text}");
}

#[test]
fn the_summary_lists_what_was_never_reached() {
    let summary = explore(|cluster| {
        (cluster.seeds, cluster.guided) = (1..=3, false);
        cluster.client("it", async || {
            tokio::time::sleep(ms(10)).await;
            sometimes!(std::hint::black_box(true), "reached");
            sometimes!(std::hint::black_box(false), "missed");
            Ok(())
        });
    });
    let assertions = summary.unwrap().assertions;
    assert!(assertions.contains(&("reached", 3)) && assertions.contains(&("missed", 0)), "{assertions:?}");
}

/// Two hosts that publish the seconds since their starts.
fn uptimes(cluster: &mut Cluster) {
    for name in ["a", "b"] {
        cluster.host(name, async || {
            for seconds in 0..u64::MAX {
                publish(&seconds);
                tokio::time::sleep(ms(1000)).await;
            }
            Ok(())
        });
    }
}

#[test]
fn published_states_are_checked_across_hosts_and_over_time() {
    fails(&["never_falls", "b  restarts"], |cluster| {
        uptimes(cluster);
        let mut highest = 0;
        cluster.always("never_falls", move |states: &Published<u64>| {
            states.get("b").is_none_or(|now| *now >= std::mem::replace(&mut highest, *now))
        });
    });
    fails(&["same_uptime"], |cluster| {
        uptimes(cluster);
        cluster.eventually("same_uptime", |states: &Published<u64>| states["a"] == states["b"]);
    });
    let silent = |cluster: &mut Cluster| {
        cluster.seeds = 1..=2;
        cluster.client("silent", async || tokio::time::sleep(ms(1)).map(Ok).await);
        cluster.always("vacuous", |_: &Published<u64>| true);
    };
    fails(&["no host has called publish"], silent);
    assert!(rumormill_tokio::explore_seed(1, silent).unwrap_err().to_string().contains("no host has called publish"));
    passes(|cluster| {
        uptimes(cluster);
        cluster.always("young", |states: &Published<u64>| states.values().all(|seconds| *seconds < 100));
    });
    fails(&["that a has published is not of the type"], |cluster| {
        uptimes(cluster);
        cluster.always("typed", |_: &Published<String>| true);
    });
}

/// A register in memory, which a crash empties.
fn register(cluster: &mut Cluster) {
    cluster.duration = ms(3000);
    cluster.host("register", async || {
        let (listener, mut value) = (TcpListener::bind("0.0.0.0:80").await?, 0);
        loop {
            let mut stream = listener.accept().await?.0;
            value = Some(stream.read_u64().await.unwrap_or(0)).filter(|written| *written > 0).unwrap_or(value);
            _ = stream.write_u64(value).await;
        }
    });
    cluster.clients::<Register, _>(
        2,
        || "register:80",
        async |address, operation| {
            let mut stream = TcpStream::connect(address).await?;
            stream.write_u64(if let RegisterOp::Write(value) = operation { value + 1 } else { 0 }).await?;
            Ok(stream.read_u64().await?.checked_sub(1))
        },
    );
    cluster.property(linearizable::<_, Register>());
}

#[test]
fn a_lost_write_is_shrunk_to_that_write_and_the_read_that_misses_it() {
    let text = fails(&["linearizable", "shrunk to 1 fault and 1 operation", "(last exchange of #"], register);
    assert!(!text.contains("peer 1"), "{text}");
    let (before, after) = text.split_once("\n\n").unwrap().1.split_once("register  restarts").unwrap();
    assert!(before.matches("(called at").count() == 1 && before.contains(" write "), "{text}");
    assert!(after.contains(" read: null"), "{text}");
    let file = text.split("rumormill run ").nth(1).unwrap().split(" --watch").next().unwrap().trim_matches('\'');
    assert!(replay(file, register).unwrap_err().to_string().contains("property linearizable was violated"));
    let error =
        replay(file, |cluster| [register, uptimes].iter().for_each(|add| add(cluster))).unwrap_err().to_string();
    assert!(error.contains("the run has 2, but the cluster has 5 hosts"), "{error}");

    let summary = explore(|cluster| {
        register(cluster);
        faults(cluster, []);
        cluster.seeds = 1..=3;
    });
    assert!(summary.unwrap().properties.contains(&"linearizable"));
}

#[test]
fn a_failure_that_needs_no_fault_is_shrunk_to_a_few_calls() {
    let text = fails(&["linearizable"], |cluster| {
        // Each client has a register of its own.
        cluster.clients::<Register, _>(3, std::cell::Cell::default, async |value, operation| {
            if let RegisterOp::Write(new) = operation {
                value.set(Some(new));
            }
            Ok(value.get())
        });
        cluster.host("idle", async || Ok(()));
        cluster.property(linearizable::<_, Register>());
    });
    let file = text.split("rumormill run ").nth(1).unwrap().split(" --watch").next().unwrap().trim_matches('\'');
    let saved: serde_json::Value = serde_json::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
    let faults = saved["plan"]["faults"].to_string();
    assert!(faults.matches("request").count() <= 2 && !faults.contains("crash"), "{faults}");
}
