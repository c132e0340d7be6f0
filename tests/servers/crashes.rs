//! `kill -9` of replicas and front ends under load: no acknowledged write is lost, reads within a session are
//! monotonic, and clients see no error other than a broken connection.

use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

use rumormill_core::Rng;

use crate::history::{Writer, under_load};
use crate::resp::Client;
use crate::store::Store;
use crate::support::processes::{alive, signal};
use crate::support::{eventually, folder, within};

const WRITERS: usize = 4;

/// The number of kills per test, unless `RUMORMILL_KILLS` overrides it.
const KILLS: u32 = 20;

/// Number of kills after which the test waits for the front ends to restart. Without this pause, each process could be
/// killed as soon as it restarts, and the clients would make no progress.
const BURST: u32 = 5;

/// The pause between kills in milliseconds, often shorter than a restart.
const PAUSE_MS: std::ops::Range<u64> = 20..400;

#[test]
fn writes_survive_crashes_with_fsync_acks() {
    survives(&["--ack", "fsync"], 3, 1);
}

#[test]
fn writes_survive_crashes_with_f_plus_1_acks() {
    survives(&["--ack", "f+1", "--separate-front-ends"], 5, 2);
}

fn survives(arguments: &[&str], processes: usize, seed: u64) {
    let folder = folder();
    let store = Store::up(folder.path(), &[&["--front-ends", "2"], arguments].concat());
    let writers = under_load(&store, WRITERS, || kill_some(&store, processes, seed));
    let rounds: u64 = writers.iter().map(Writer::rounds).sum();
    let reconnected: usize = writers.iter().map(Writer::reconnected).sum();
    println!("{arguments:?}: {rounds} rounds, {reconnected} connections lost");
    assert!(reconnected > 0, "no front end died under load");
    for replica in 1..=3 {
        assert_no_write_lost(&store, replica, &[1, 2, 3], &writers);
    }
}

fn kill_some(store: &Store, processes: usize, seed: u64) {
    let kills = std::env::var("RUMORMILL_KILLS").map_or(KILLS, |kills| kills.parse().unwrap());
    let mut random = Rng::new(seed);
    for kill in 0..kills {
        if kill % BURST == 0 {
            let listens = |place| Client::connect(&store.redis(place)).is_ok();
            let back = within(Duration::from_secs(60), || (0..2).all(listens));
            assert!(back, "the front ends are not back after {kill} kills");
        }
        thread::sleep(Duration::from_millis(random.below(PAUSE_MS.end - PAUSE_MS.start) + PAUSE_MS.start));
        let there = eventually(Duration::from_secs(20), || Some(store.processes()).filter(|all| !all.is_empty()));
        let there: Vec<u32> = there.unwrap().into_iter().filter(|&pid| alive(pid)).collect();
        if let Some(&pid) = random.choose(&there) {
            signal(pid, "KILL");
        }
    }
    let back = within(Duration::from_secs(60), || store.processes().len() == processes);
    assert!(back, "not all processes restarted: {:?}", store.processes());
}

/// Asserts that this replica, queried alone, has every acknowledged write.
pub fn assert_no_write_lost(store: &Store, replica: u64, members: &[u64], writers: &[Writer]) {
    store.ask_only(replica, members);
    let mut client = Client::to(&store.redis(0));
    for writer in writers {
        assert_eq!(client.ask(&["SESSION", "SET", writer.token.as_ref().unwrap()]), "+OK");
    }
    for (number, writer) in writers.iter().enumerate() {
        let members = client.ask(&["SMEMBERS", &Writer::set(number)]);
        let members: BTreeSet<String> = members.split(',').map(String::from).collect();
        let lost: Vec<&String> = writer.acknowledged.difference(&members).collect();
        assert!(lost.is_empty(), "replica {replica} lost {} of {}: {lost:?}", lost.len(), writer.acknowledged.len());
    }
}
