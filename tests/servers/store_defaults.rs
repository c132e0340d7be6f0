//! By default, a store admits no stranger and keeps every acknowledged write.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rumormill_test_kit::reserve_address;
use serde_json::{Value, json};

use crate::resp::Client;
use crate::store::Store;
use crate::support::http::{Answer, request, send};
use crate::support::processes::signal;
use crate::support::{CommandOutput, Running, folder, rumormill, run, within};

const TIMEOUT: Duration = Duration::from_secs(60);

fn store_command(folder: &Path, line: &str) -> CommandOutput {
    run(folder, format!("store {line}").split(' '))
}

fn manage(folder: &Path, store: &Store, line: &str) -> CommandOutput {
    store_command(folder, &format!("{line} --server {}", store.url()))
}

fn token(dir: &Path) -> Option<String> {
    Some(fs::read_to_string(dir.join("token")).ok()?.trim().into())
}

fn cluster(dir: &Path) -> Value {
    serde_json::from_slice(&fs::read(dir.join("cluster.json")).unwrap()).unwrap()
}

fn ack(dir: &Path) -> Value {
    cluster(dir)["settings"]["ack"].clone()
}

fn write(http: &str, key: &str, timeout_ms: u32) -> Answer {
    send(http, "PUT", &format!("/v1/keys/{key}?timeout_ms={timeout_ms}"), &[], r#"{"value": "yes"}"#)
}

/// Suspends replicas until it is dropped. Unlike a killed replica, a suspended one is not restarted.
struct Suspended(Vec<u32>);

impl Suspended {
    fn new(store: &Store, replicas: &[u64]) -> Self {
        let pids: Vec<u32> = replicas.iter().map(|&number| store.process_of(number)).collect();
        for &pid in &pids {
            signal(pid, "STOP");
        }
        Self(pids)
    }
}

impl Drop for Suspended {
    fn drop(&mut self) {
        for &pid in &self.0 {
            signal(pid, "CONT");
        }
    }
}

/// Runs a server command until its first node is ready.
fn serve(folder: &Path, line: &str) -> Running {
    let mut child = Running::spawn(rumormill(folder).arg("store").args(line.split(' '))).logged().graceful();
    child.json_line();
    child
}

/// Creates a store whose hosts are three loopback addresses. Returns the port of their Redis listeners.
fn init_three_hosts(folder: &Path) -> u16 {
    let [port, http, redis] = [(); 3].map(|()| reserve_address().port());
    let hosts = "--hosts 127.0.11.1,127.0.11.2,127.0.11.3";
    let ports = format!("--port {port} --http-port {http} --redis-port {redis}");
    store_command(folder, &format!("init --dir shop {hosts} {ports}")).expect(0);
    for host in 1..=3 {
        fs::remove_file(folder.join(format!("shop/127.0.11.{host}/token"))).unwrap();
    }
    redis
}

#[test]
fn a_listener_beyond_loopback_needs_a_token_unless_it_is_opened() {
    let folder = folder();
    let (folder, shop) = (folder.path(), folder.path().join("shop"));
    let port = reserve_address().port();
    let ping = || Client::to(&format!("127.0.0.1:{port}")).ask(&["PING"]);
    let redis = format!("0.0.0.0:{port}");
    let mut store = Store::up(folder, &["--dir", "shop", "--replicas", "1", "--redis", &redis, "--open"]);
    assert_eq!((ping(), token(&shop)), ("+PONG".into(), None));
    store.stop();

    // The folder remembers the address, but not `--open`.
    let one_process = "replica --cluster shop/cluster.json --number 1 --front-end 2";
    for line in ["up --dir shop --json", "serve --dir shop", one_process] {
        let _ = fs::remove_file(shop.join("token"));
        let mut server = serve(folder, line);
        assert!(ping().starts_with("-NOAUTH"), "{line}");
        assert_eq!(request(&store.http(0), "", "GET", "/v1/keys", None).status, 401, "{line}");
        assert_eq!(request(&store.http(0), &token(&shop).unwrap(), "GET", "/", None).status, 200, "{line}");
        server.interrupt(TIMEOUT);
    }
    store_command(folder, "up --dir shop --open").expect(2).expect_stderr(&["has a token", "shop/token"]);

    // A process that the supervisor restarts must not lose the token either.
    fs::remove_file(shop.join("token")).unwrap();
    let restarted = store_command(folder, &format!("{one_process} --parent {}", std::process::id()));
    restarted.expect(1).expect_stderr(&[&redis, "no token"]);
}

#[test]
fn init_omits_the_token_only_on_purpose() {
    let folder = folder();
    let init = |more: &str| store_command(folder.path(), &format!("init --hosts 127.0.0.1 --spares 127.0.0.2 {more}"));
    init("--dir closed").expect(0);
    assert!(token(&folder.path().join("closed/127.0.0.2")).is_some());
    init("--dir open --open").expect(0).expect_stdout(&["--dir FOLDER --open"]);
    assert_eq!(token(&folder.path().join("open/127.0.0.1")), None);
    init("--dir both --open --token t").expect(2).expect_stderr(&["a token was given"]);
}

#[test]
fn a_restored_store_needs_a_token_if_its_original_did() {
    const SECRET: &str = "the-token-of-the-original";
    let folder = folder();
    let folder = folder.path();
    let original = Store::up(folder, &["--replicas", "1", "--token", SECRET]);
    manage(folder, &original, "backup backup").expect(0);
    assert!(!String::from_utf8_lossy(&fs::read(folder.join("backup")).unwrap()).contains(SECRET));
    store_command(folder, "restore backup --dir new").expect(0).expect_stderr(&["new/token"]);
    for private in ["backup", "new/token", "new/replica-1/disk"] {
        assert_eq!(folder.join(private).metadata().unwrap().permissions().mode() & 0o077, 0, "{private}");
    }
    let restored = Store::up(folder, &["--dir", "new"]);
    assert!(Client::to(&restored.redis(0)).ask(&["GET", "a"]).starts_with("-NOAUTH"));
    manage(folder, &restored, "status").expect(0);
}

#[test]
fn a_new_store_of_three_replicas_acknowledges_on_two_disks() {
    let folder = folder();
    let (folder, shop) = (folder.path(), folder.path().join("shop"));
    let mut store = Store::up(folder, &["--dir", "shop"]);
    let one_down = Suspended::new(&store, &[3]);
    write(&store.http(0), "a", 30_000).expect(200);
    let two_down = Suspended::new(&store, &[2]);
    let refused = write(&store.http(0), "b", 500).expect(504);
    assert!(
        refused.body.contains("before 2 replicas confirmed") && refused.body.contains("store status"),
        "{refused:?}"
    );
    drop((one_down, two_down));
    manage(folder, &store, "remove 3").expect(0);
    manage(folder, &store, "remove 2").expect(1).expect_stderr(&["a write needs 2 replicas", "add a spare"]);
    write(&store.http(0), "c", 30_000).expect(200);
    manage(folder, &store, "backup backup").expect(0);
    store.stop();
    assert_eq!(ack(&shop), json!({ "Replicas": 1 }));
    store_command(folder, "restore backup --dir small --replicas 1").expect(0);
    assert_eq!(ack(&folder.join("small")), "Fsync");
}

#[test]
fn an_existing_store_keeps_its_level_and_a_restored_one_is_new() {
    let folder = folder();
    let (folder, shop) = (folder.path(), folder.path().join("shop"));
    Store::up(folder, &["--dir", "shop", "--ack", "fsync"]).stop();
    let mut file = cluster(&shop);
    file["settings"] = json!({});
    fs::write(shop.join("cluster.json"), file.to_string()).unwrap();
    let store = Store::up(folder, &["--dir", "shop"]);
    assert_eq!(ack(&shop), "Fsync");
    manage(folder, &store, "backup backup").expect(0);
    store_command(folder, "restore backup --dir new").expect(0);
    assert_eq!(ack(&folder.join("new")), json!({ "Replicas": 1 }));
}

#[test]
fn a_grown_store_can_raise_its_level() {
    let folder = folder();
    let folder = folder.path();
    let mut store = Store::up(folder, &["--dir", "shop", "--replicas", "1", "--spares", "1"]);
    manage(folder, &store, "add 3").expect(0);
    store.stop();
    let store = Store::up(folder, &["--dir", "shop", "--ack", "f+1"]);
    write(&store.http(0), "a", 30_000).expect(200);
    let _down = Suspended::new(&store, &[3]);
    write(&store.http(0), "b", 500).expect(504);
}

#[test]
fn the_sample_takes_a_rating_with_one_replica_and_is_not_evicted_unasked() {
    let folder = folder();
    let folder = folder.path();
    let store = Store::up(folder, &["--sample"]);
    let (_third, second) = (Suspended::new(&store, &[3]), Suspended::new(&store, &[2]));
    run(folder, ["movies", "--server", &store.url(), "--user", "1", "rate", "#1", "4.5"]).expect(0);
    drop(second);
    manage(folder, &store, "evict 3").expect(1).expect_stderr(&["could lose acknowledged", "evict 3 --accept-loss"]);
    assert_eq!(store.rows()[2]["member"], true);
    manage(folder, &store, "evict 3 --accept-loss").expect(0);
}

#[test]
fn both_holders_of_a_write_are_evicted_only_one_after_the_other() {
    let folder = folder();
    let folder = folder.path();
    let store = Store::up(folder, &["--replicas", "5", "--front-ends", "3", "--spares", "1"]);
    let (holder, survivor) = (store.http(0), store.http(2));
    let manage = |line: &str| store_command(folder, &format!("{line} --server {survivor}"));
    let others = Suspended::new(&store, &[3, 4, 5]);
    write(&holder, "kept", 30_000).expect(200);
    let (first, second) = (Suspended::new(&store, &[1]), Suspended::new(&store, &[2]));
    drop(others);
    manage("evict 1").expect(1).expect_stderr(&["no response from replica 1 and replica 2", "store backup"]);
    drop(second);
    manage("add 9").expect(1).expect_stderr(&["cannot catch up without replica 1"]);
    manage("evict 1").expect(0);
    let _second = Suspended::new(&store, &[2]);
    manage("evict 2").expect(0);
    let read = send(&survivor, "GET", "/v1/keys/kept?order=immediate&timeout_ms=30000", &[], "");
    assert_eq!(read.json()["value"], "yes", "{read:?}");

    // An evicted replica that reaches no other one does not know of its eviction, but acknowledges nothing.
    let _others = Suspended::new(&store, &[3, 4, 5]);
    drop(first);
    assert_ne!(write(&holder, "late", 1_000).status, 200);
}

#[test]
fn a_replica_is_not_evicted_while_another_recovers_from_a_lost_disk() {
    let folder = folder();
    let folder = folder.path();
    let store = Store::up(folder, &["--dir", "shop", "--replicas", "5"]);
    write(&store.http(0), "a", 30_000).expect(200);
    let _down = Suspended::new(&store, &[5]);
    let supervisor = store.pid();
    signal(supervisor, "STOP");
    signal(store.process_of(4), "KILL");
    let removed = fs::remove_dir_all(folder.join("shop/replica-4/disk"));
    signal(supervisor, "CONT");
    removed.unwrap();
    assert!(within(TIMEOUT, || store.rows()[3]["fenced"] == true), "{:?}", store.rows());
    manage(folder, &store, "evict 5").expect(1).expect_stderr(&["replica 4 is catching up", "--accept-loss"]);
}

#[test]
fn a_restarted_replica_does_not_deny_an_acknowledged_write() {
    let folder = folder();
    let folder = folder.path();
    let mut store = Store::up(folder, &["--dir", "shop", "--ack", "f+1"]);
    let http = store.http(0);
    write(&http, "kept", 30_000).expect(200);
    store.stop();
    let read = |timeout_ms| send(&http, "GET", &format!("/v1/keys/kept?timeout_ms={timeout_ms}"), &[], "").status;
    let _first = serve(folder, "replica --cluster shop/cluster.json --number 1 --front-end 4");
    assert!(matches!(read(1_000), 503 | 504), "alone, it cannot know which of its updates were acknowledged");
    let _second = serve(folder, "replica --cluster shop/cluster.json --number 2");
    assert_eq!(read(30_000), 200);
}

/// A second use of a folder that has never run continues the first incarnation from an earlier state, as a virtual
/// machine does that is restored with its memory.
#[test]
fn a_replica_that_resumes_an_old_incarnation_catches_up() {
    let folder = folder();
    let folder = folder.path();
    let port = init_three_hosts(folder);
    let ask = |host: u32, words: &[&str]| Client::to(&format!("127.0.11.{host}:{port}")).ask(words);
    assert!(
        Command::new("cp").args(["-Rp", "shop/127.0.11.1", "copy"]).current_dir(folder).status().unwrap().success()
    );
    let mut hosts = [1, 2, 3].map(|host| serve(folder, &format!("serve --dir shop/127.0.11.{host}")));
    assert_eq!(ask(1, &["MSET", "kept", "yes", "deleted", "yes"]), "+OK");
    assert_eq!(ask(1, &["DEL", "deleted"]), ":1");
    hosts[0].interrupt(TIMEOUT);

    let _copy = serve(folder, "serve --dir copy");
    assert!(within(TIMEOUT, || ask(1, &["MGET", "kept", "deleted"]) == "yes,(nil)"));
    assert_eq!(ask(1, &["SET", "later", "yes"]), "+OK");
    assert!(within(TIMEOUT, || ask(3, &["GET", "later"]) == "yes"));
}
