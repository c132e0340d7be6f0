//! Membership changes on a running store lose no acknowledged write, and invalid changes are rejected.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::crashes::assert_no_write_lost;
use crate::history::{Writer, under_load};
use crate::resp::Client;
use crate::store::Store;
use crate::support::http::send;
use crate::support::processes::signal;
use crate::support::{CommandOutput, eventually, finish, folder, rumormill, run, within};

/// Runs a `store` subcommand against this store.
fn manage(folder: &Path, store: &Store, words: &[&str]) -> CommandOutput {
    run(folder, [&["store"], words, &["--server", &store.url()]].concat())
}

fn members(store: &Store) -> Vec<u64> {
    let rows = store.rows();
    rows.iter().filter(|row| row["member"] == true).map(|row| row["replica"].as_u64().unwrap()).collect()
}

fn row(store: &Store, number: u64) -> Value {
    store.rows().into_iter().find(|row| row["replica"] == number).unwrap()
}

#[test]
fn replicas_join_and_leave_under_load() {
    const WRITERS: usize = 3;
    let folder = folder();
    let store =
        Store::up(folder.path(), &["--front-ends", "2", "--separate-front-ends", "--spares", "1", "--ack", "f+1"]);
    assert_eq!(members(&store), [1, 2, 3]);
    let writers = under_load(&store, WRITERS, || {
        let pause = || thread::sleep(Duration::from_millis(500));
        pause();
        let output = [manage(folder.path(), &store, &["add", "6"]), manage(folder.path(), &store, &["remove", "1"])];
        pause();
        // A stopped process neither responds nor gets restarted by the supervisor.
        signal(store.process_of(2), "STOP");
        pause();
        let evicted = manage(folder.path(), &store, &["evict", "2"]);
        pause();
        let [added, removed] = output.map(|output| output.expect(0).out);
        assert_eq!(
            (added.as_str(), removed.as_str()),
            ("replica 6 is a member\n", "replica 1 is no longer a member\n")
        );
        assert_eq!(evicted.expect(0).out, "replica 2 is evicted\n");
    });
    assert_eq!(members(&store), [3, 6]);
    let rounds: u64 = writers.iter().map(Writer::rounds).sum();
    println!("{rounds} rounds");
    for replica in [3, 6] {
        assert_no_write_lost(&store, replica, &[3, 6], &writers);
    }
    // When the evicted replica resumes, it learns that it is fenced.
    signal(store.process_of(2), "CONT");
    let back = eventually(Duration::from_secs(30), || Some(row(&store, 2)).filter(|row| row["fenced"] == true));
    assert!(back.is_some(), "{}", row(&store, 2));
    assert_eq!(members(&store), [3, 6]);
    // The evicted replica can then be added again.
    store.ask_only(3, &[3]);
    store.ask_only(6, &[6]);
    manage(folder.path(), &store, &["add", "2"]).expect(0);
    assert_no_write_lost(&store, 2, &[2, 3, 6], &writers);
}

#[test]
fn front_end_survives_replacement_of_all_replicas() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--replicas", "1", "--spares", "1"]);
    assert_eq!(Client::to(&store.redis(0)).ask(&["SET", "kept", "yes"]), "+OK");
    manage(folder.path(), &store, &["add", "3"]).expect(0);
    manage(folder.path(), &store, &["remove", "1"]).expect(0);
    assert_eq!(Client::to(&store.redis(0)).ask(&["GET", "kept"]), "yes");
}

#[test]
fn a_removed_replica_does_not_bootstrap_the_store_again() {
    let folder = folder();
    let arguments = ["--dir", "shop", "--replicas", "1", "--spares", "1"];
    let mut first = Store::up(folder.path(), &arguments);
    assert_eq!(Client::to(&first.redis(0)).ask(&["SET", "kept", "yes"]), "+OK");
    manage(folder.path(), &first, &["add", "3"]).expect(0);
    manage(folder.path(), &first, &["remove", "1"]).expect(0);
    first.stop();
    let second = Store::up(folder.path(), &arguments);
    assert_eq!(Client::to(&second.redis(0)).ask(&["GET", "kept"]), "yes");
}

#[test]
fn membership_survives_a_restart() {
    let folder = folder();
    let arguments = ["--dir", "shop", "--spares", "1"];
    let mut first = Store::up(folder.path(), &arguments);
    assert_eq!(Client::to(&first.redis(0)).ask(&["SET", "kept", "yes"]), "+OK");
    manage(folder.path(), &first, &["add", "5"]).expect(0);
    manage(folder.path(), &first, &["remove", "1"]).expect(0);
    first.stop();
    let second = Store::up(folder.path(), &arguments);
    assert_eq!(Client::to(&second.redis(0)).ask(&["GET", "kept"]), "yes");
    // After the restart, the latest membership is reported only once a primary is elected.
    assert!(within(Duration::from_secs(30), || members(&second) == [2, 3, 5]), "{:?}", second.rows());
    let response: Value = manage(folder.path(), &second, &["status", "--json"]).expect(0).json();
    assert_eq!((&response["replicas"][0]["member"], &response["replicas"][3]["member"]), (&json!(false), &json!(true)));
    let shown = manage(folder.path(), &second, &["status"]).expect(0).out;
    assert!(shown.lines().count() == 5 && shown.contains("spare"), "{shown}");
}

#[test]
fn an_isolated_replica_rejects_calls_after_its_lease_expires() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--lease", "2s", "--separate-front-ends"]);
    let write = |timeout_ms| {
        let path = format!("/v1/keys/a?timeout_ms={timeout_ms}");
        send(&store.http(0), "PUT", &path, &[], r#"{"value": "1"}"#).status
    };
    assert_eq!(write(30_000), 200);
    let others = [1, 2].map(|number| store.process_of(number));
    others.iter().for_each(|&pid| signal(pid, "STOP"));
    thread::sleep(Duration::from_secs(3));
    let refused = write(1_500);
    signal(others[0], "CONT");
    assert!(matches!(refused, 503 | 504), "{refused}");
    assert_eq!(write(30_000), 200);
    // The stopped replica's lease is not renewed, so it can be evicted once the lease expires.
    let start = Instant::now();
    let output = manage(folder.path(), &store, &["evict", "2"]);
    println!("evicted after {:?}", start.elapsed());
    signal(others[1], "CONT");
    output.expect(0);
    assert_eq!((write(30_000), members(&store)), (200, vec![1, 3]));
}

#[test]
fn invalid_membership_changes_are_reported() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--replicas", "1", "--spares", "1"]);
    let manage = |words: &[&str]| manage(folder.path(), &store, words);
    manage(&["add", "9"]).expect(2).expect_stderr(&["no replica 9", "1, 3"]);
    manage(&["add", "2"]).expect(2).expect_stderr(&["no replica 2"]);
    manage(&["remove", "first"]).expect(2).expect_stderr(&["first"]);
    manage(&["remove", "1"]).expect(1).expect_stderr(&["last replica"]);
    // Membership changes are idempotent.
    manage(&["remove", "3"]).expect(0);
    let row = manage(&["add", "1", "--json"]).expect(0).json();
    assert_eq!((&row["replica"], &row["member"], &row["fenced"]), (&json!(1), &json!(true), &json!(false)));
    signal(store.process_of(3), "STOP");
    let output = manage(&["add", "3"]);
    signal(store.process_of(3), "CONT");
    output.expect(1).expect_stderr(&["replica 3"]);
    for (server, code, words) in [
        ("http://127.0.0.1:1", 1, "does not respond"),
        ("https://127.0.0.1:1", 2, "--server"),
        ("no address", 2, "--server"),
        (&store.redis(0), 1, "http://"),
    ] {
        run(folder.path(), ["store", "status", "--server", server]).expect(code).expect_stderr(&[words]);
    }
}

#[test]
fn status_command_discovers_the_only_local_store() {
    let folder = folder();
    let announced = folder.path().join("announced");
    std::fs::create_dir(&announced).unwrap();
    std::fs::set_permissions(&announced, std::fs::Permissions::from_mode(0o700)).unwrap();
    let command = || {
        let mut command = rumormill(folder.path());
        command.env_remove("XDG_RUNTIME_DIR").env("TMPDIR", &announced);
        command
    };
    let status = || finish(command().args(["store", "status"]).spawn().unwrap());
    status().expect(2).expect_stderr(&["no store runs on this machine"]);
    let one = Store::start(command(), &[]);
    assert_eq!(status().expect(0).out.lines().count(), 4);
    let other = Store::start(command(), &[]);
    status().expect(2).expect_stderr(&["2 stores", &one.url(), &other.url()]);
}
