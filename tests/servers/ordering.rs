//! Tests the ordering, freshness and availability of forced and immediate operations.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::json;

use crate::history::StopOnDrop;
use crate::resp::Client;
use crate::store::Store;
use crate::support::http::send;
use crate::support::processes::signal;
use crate::support::{eventually, folder};

/// Settings with which updates cannot spread by gossip during a test.
const SLOW_GOSSIP: [&str; 4] = ["--gossip-every", "5s", "--ack", "fsync"];

fn client(store: &Store, front_end: usize, order: &str) -> Client {
    let mut client = Client::to(&store.redis(front_end));
    assert_eq!(client.ask(&["SESSION", "ORDER", order]), "+OK");
    assert_eq!(client.ask(&["SESSION", "ORDER"]), format!("+{order}"));
    client
}

#[track_caller]
fn increment(client: &mut Client) -> u64 {
    let answer = client.ask(&["INCR", "counter"]);
    answer.strip_prefix(':').and_then(|count| count.parse().ok()).unwrap_or_else(|| panic!("INCR: {answer}"))
}

#[test]
fn forced_increments_are_totally_ordered() {
    const EACH: u64 = 25;
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "2"]);
    let counted: Vec<Vec<u64>> = thread::scope(|scope| {
        let counting = |front_end| {
            let mut client = client(&store, front_end, "forced");
            (0..EACH).map(|_| increment(&mut client)).collect()
        };
        let all: Vec<_> = [0, 1, 0, 1].map(|front_end| scope.spawn(move || counting(front_end))).into();
        all.into_iter().map(|one| one.join().unwrap()).collect()
    });
    // Forced increments are totally ordered, so their results are distinct. Causal ones could return equal values.
    assert!(counted.iter().all(|own| own.is_sorted()), "{counted:?}");
    let all: BTreeSet<u64> = counted.into_iter().flatten().collect();
    assert!(all.into_iter().eq(1..=4 * EACH));
    for front_end in [0, 1] {
        assert_eq!(client(&store, front_end, "immediate").ask(&["GET", "counter"]), (4 * EACH).to_string());
    }
}

#[test]
fn immediate_reads_see_writes_from_every_replica() {
    let folder = folder();
    let store = Store::up(folder.path(), &[&["--front-ends", "3"], &SLOW_GOSSIP[..]].concat());
    let mut writers = [0, 1].map(|front_end| client(&store, front_end, "causal"));
    let mut reader = client(&store, 2, "immediate");
    for nth in 0..40 {
        let value = nth.to_string();
        assert_eq!(writers[nth % 2].ask(&["SET", "news", &value]), "+OK");
        assert_eq!(reader.ask(&["GET", "news"]), value, "round {nth}");
        let body = json!({ "value": format!("{nth} again") });
        assert_eq!(send(&store.http(0), "PUT", "/v1/keys/other", &[], &body.to_string()).status, 200);
        let read = send(&store.http(1), "GET", "/v1/keys/other?order=immediate", &[], "");
        assert!(read.body.contains(&format!("\"{nth} again\"")), "round {nth}: {read:?}");
    }
}

#[test]
fn immediate_increments_are_visible_across_front_ends() {
    let folder = folder();
    let store = Store::up(folder.path(), &[&["--front-ends", "2"], &SLOW_GOSSIP[..]].concat());
    let mut clients = [0, 1].map(|front_end| client(&store, front_end, "immediate"));
    for nth in 1..=30 {
        assert_eq!(increment(&mut clients[nth as usize % 2]), nth);
    }
    let refused = clients[0].ask(&["SESSION", "ORDER", "any"]);
    assert!(refused.starts_with("-ERR SESSION ORDER: 'any' is unknown; use causal"), "{refused}");
    assert_eq!(clients[0].ask(&["SESSION", "ORDER"]), "+immediate", "an invalid order changes nothing");
    let answer = send(&store.http(1), "POST", "/v1/keys/counter/add?order=immediate", &[], r#"{"by": 2}"#);
    assert!(answer.body.contains("32"), "{answer:?}");
}

#[test]
fn forced_updates_continue_after_the_primary_is_killed() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "2", "--separate-front-ends"]);
    let (over, count) = (AtomicBool::new(false), AtomicUsize::new(0));
    let results: Vec<u64> = thread::scope(|scope| {
        let counting = |front_end| {
            let mut client = client(&store, front_end, "forced");
            let mut results = Vec::new();
            while !over.load(Ordering::Relaxed) {
                results.push(increment(&mut client));
                count.fetch_add(1, Ordering::Relaxed);
            }
            results
        };
        let before = || count.load(Ordering::Relaxed);
        let all = [0, 1].map(|front_end| scope.spawn(move || counting(front_end)));
        let ends = StopOnDrop(&over);
        for _ in 0..2 {
            let had = before();
            let goes_on = eventually(Duration::from_secs(60), || (before() >= had + 20).then_some(()));
            goes_on.expect("increments continue");
            signal(primary(&store), "KILL");
        }
        let had = before();
        let goes_on = eventually(Duration::from_secs(60), || (before() >= had + 20).then_some(()));
        drop(ends);
        goes_on.expect("increments continue after the last kill");
        all.into_iter().flat_map(|one| one.join().unwrap()).collect()
    });
    let total = results.len() as u64;
    assert!(results.into_iter().collect::<BTreeSet<u64>>().into_iter().eq(1..=total), "a lost or repeated increment");
    let read = eventually(Duration::from_secs(60), || {
        let read = client(&store, 0, "immediate").ask(&["GET", "counter"]);
        (!read.starts_with('-')).then_some(read)
    });
    assert_eq!(read, Some(total.to_string()));
}

fn primary(store: &Store) -> u32 {
    let found = eventually(Duration::from_secs(60), || {
        let rows = store.rows();
        let primary = rows.iter().find_map(|row| row["primary"].as_u64())?;
        let running = store.processes();
        // Search the running processes, because a restarted replica has a new process id.
        running.into_iter().find(|&pid| number_of(pid) == Some(primary))
    });
    found.expect("there is a primary")
}

/// Returns the `--number` argument of a replica's process.
fn number_of(pid: u32) -> Option<u64> {
    let line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let words: Vec<&[u8]> = line.split(|&byte| byte == 0).collect();
    let front_end = words.iter().position(|word| *word == b"--number")?;
    std::str::from_utf8(words.get(front_end + 1)?).ok()?.parse().ok()
}

#[test]
fn an_immediate_call_needs_all_replicas() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--separate-front-ends"]);
    let path = "/v1/keys/a?order=immediate&timeout_ms=4000";
    assert_eq!(send(&store.http(0), "PUT", path, &[], r#"{"value": "1"}"#).status, 200);
    let primary = store.rows().iter().find_map(|row| row["primary"].as_u64()).expect("there is a primary");
    let other = primary % 3 + 1;
    signal(store.process_of(other), "STOP");
    let refused = send(&store.http(0), "PUT", path, &[], r#"{"value": "2"}"#);
    signal(store.process_of(other), "CONT");
    // If the front end retried at other replicas, the outcome is unknown (504).
    let is_named = refused.status == 503 && refused.body.contains(&format!("the request needs replica {other}"));
    assert!(is_named || refused.status == 504, "{refused:?}");
    let path = path.replace("4000", "30000");
    assert_eq!(send(&store.http(0), "PUT", &path, &[], r#"{"value": "3"}"#).status, 200);
    assert!(send(&store.http(0), "GET", &path, &[], "").body.contains(r#""value":"3""#));
}
