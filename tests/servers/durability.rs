//! Checks that a real store keeps acknowledged writes through disk damage, backups and client overload.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_test_kit::scaled;

use crate::resp::Client;
use crate::store::Store;
use crate::support::disk::SmallDisk;
use crate::support::processes::alive;
use crate::support::{eventually, folder, run, within};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The members of the Redis set `ledger` whose additions were acknowledged.
#[derive(Default)]
struct Ledger(BTreeSet<String>);

impl Ledger {
    /// Adds set members through every front end, so that every replica originates writes.
    fn write(&mut self, store: &Store) {
        for front_end in 0..store.line["front_ends"].as_array().unwrap().len() {
            let mut client = Client::to(&store.redis(front_end));
            for _ in 0..5 {
                let member = format!("m{}", self.0.len());
                let added = within(TIMEOUT, || client.ask(&["SADD", "ledger", &member]).starts_with(':'));
                assert!(added, "front end {front_end} takes no write");
                self.0.insert(member);
            }
        }
    }

    /// Waits until all replicas have the same contents, and the Redis set has exactly the acknowledged members.
    fn check(&self, folder: &Path, store: &Store, when: &str) {
        let mut last = String::new();
        let converged = eventually(TIMEOUT, || {
            let status = run(folder, ["store", "status", "--json", "--server", &store.url()]).expect(0).json();
            let members = Client::to(&store.redis(0)).ask(&["SMEMBERS", "ledger"]);
            let members: BTreeSet<String> = members.split(',').map(String::from).collect();
            last = format!("{status}\nlost: {:?}", self.0.difference(&members));
            let compared = status["contents"]["digests"].as_array()?.len();
            (status["contents"]["verdict"] == "equal" && compared == 3 && members == self.0).then_some(())
        });
        assert!(converged.is_some(), "{when}: {last}");
    }
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-Rp").args([from, to]).status().unwrap().success());
}

/// Returns the path of a replica's journal, and its contents without trailing zeros.
fn journal(replica: &Path) -> (PathBuf, Vec<u8>) {
    let files = fs::read_dir(replica.join("disk")).unwrap().map(|entry| entry.unwrap().path());
    let path = files.filter(|path| path.extension().is_some_and(|it| it == "jnl")).max().unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes.truncate(bytes.iter().rposition(|&byte| byte != 0).unwrap() + 1);
    (path, bytes)
}

#[test]
fn writes_survive_disk_corruption_on_one_replica() {
    let folder = folder();
    let up = || Store::up(folder.path(), &["--dir", "store", "--ack", "f+1", "--front-ends", "3"]);
    let (mut ledger, mut rng, saved) = (Ledger::default(), Rng::new(28), folder.path().join("saved"));
    let mut store = up();
    for round in 0..scaled(3, 30) {
        let replica = folder.path().join(format!("store/replica-{}", 1 + rng.below(3)));
        ledger.write(&store);
        copy(&replica, &saved);
        ledger.write(&store);
        store.stop();
        let (path, mut bytes) = journal(&replica);
        let place = rng.below(bytes.len() as u64) as usize;
        match round % 3 {
            0 => copy(&saved, &replica),
            1 => fs::write(path, &bytes[..place]).unwrap(),
            _ => {
                bytes[place] ^= 1 << rng.below(8);
                fs::write(path, bytes).unwrap();
            }
        }
        store = up();
        ledger.write(&store);
        ledger.check(folder.path(), &store, &format!("round {round}"));
    }
}

#[test]
fn damaged_database_is_quarantined_only_if_replicated() {
    let folder = folder();
    let damage = |store: &str| fs::write(folder.path().join(store).join("replica-1/disk/version"), "damaged").unwrap();
    let mut ledger = Ledger::default();
    let up = || Store::up(folder.path(), &["--dir", "three", "--ack", "f+1"]);
    ledger.write(&up());
    damage("three");
    ledger.check(folder.path(), &up(), "after the damage");
    assert_eq!(fs::read(folder.path().join("three/replica-1/disk.damaged-1/version")).unwrap(), b"damaged");

    Ledger::default().write(&Store::up(folder.path(), &["--dir", "one", "--replicas", "1"]));
    damage("one");
    let refused = run(folder.path(), ["store", "up", "--dir", "one"]).expect_stderr(&["is damaged", "store restore"]);
    assert_ne!(refused.code, Some(0));
    assert_eq!(fs::read(folder.path().join("one/replica-1/disk/version")).unwrap(), b"damaged");

    fs::write(folder.path().join("one/replica-1/format"), "9\n").unwrap();
    run(folder.path(), ["store", "up", "--dir", "one"]).expect_stderr(&["has format 9", "upgrade"]);
}

#[test]
fn a_full_disk_loses_no_acknowledged_write() {
    let folder = folder();
    let disk = SmallDisk::mount(folder.path(), "16m");
    let up = || Store::up(disk.0, &["--dir", "store", "--ack", "f+1"]);
    let (mut ledger, mut store) = (Ledger::default(), up());
    ledger.write(&store);
    let (mut client, replica) = (Client::to(&store.redis(0)), store.process_of(1));
    let member = disk.while_full(|| {
        let member = "m".repeat(50_000);
        client.send(&["SADD", "ledger", &member]).unwrap();
        assert!(within(TIMEOUT, || !alive(replica)), "a replica continues");
        store.child.kill();
        member
    });
    let store = up();
    // The large member was not acknowledged, so it may or may not be present.
    ledger.write(&store);
    Client::to(&store.redis(0)).ask(&["SREM", "ledger", &member]);
    ledger.check(disk.0, &store, "after the disk was full");
}

#[test]
fn online_backup_restores_to_working_store() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "3"]);
    let mut ledger = Ledger::default();
    ledger.write(&store);
    run(folder.path(), ["store", "backup", "backup", "--server", &store.url()]).expect(0);
    Client::to(&store.redis(0)).ask(&["SADD", "ledger", "later"]);
    drop(store);

    let restore = |file: &str, dir: &str| run(folder.path(), ["store", "restore", file, "--dir", dir]);
    assert_eq!(restore("backup", "new").expect(0).err, "");
    let given = run(folder.path(), ["store", "restore", "backup", "--dir", "closed", "--token", "0123456789abcdef"]);
    assert_eq!(given.expect(0).err, "");
    assert_eq!(fs::read_to_string(folder.path().join("closed/token")).unwrap().trim(), "0123456789abcdef");
    restore("backup", "new").expect(2).expect_stderr(&["not empty"]);
    let bytes = fs::read(folder.path().join("backup")).unwrap();
    fs::write(folder.path().join("cut"), &bytes[..bytes.len() - 1]).unwrap();
    restore("cut", "other").expect(2).expect_stderr(&["cut", "incomplete or damaged"]);
    assert!(!folder.path().join("other").exists());

    let store = Store::up(folder.path(), &["--dir", "new"]);
    ledger.check(folder.path(), &store, "after the restore");
    ledger.write(&store);
    ledger.check(folder.path(), &store, "after further writes");
}

#[test]
fn connections_beyond_open_file_limit_are_refused() {
    let folder = folder();
    let mut limited = Command::new("sh");
    limited
        .args(["-c", "ulimit -n 256; exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_rumormill")])
        .current_dir(folder.path());
    limited.stdout(Stdio::piped()).stderr(Stdio::piped());
    let store = Store::start(limited, &[]);
    let (processes, mut first) = (store.processes(), Client::to(&store.redis(0)));
    let idle: Vec<TcpStream> = (0..300).map(|_| TcpStream::connect(store.redis(0)).unwrap()).collect();
    assert_eq!(std::io::read_to_string(&idle[299]).unwrap(), "-ERR max number of clients reached\r\n");
    assert_eq!(first.ask(&["SET", "key", "value"]), "+OK");
    assert_eq!(store.processes(), processes);
}
