//! A client that reconnects after crashes, records its acknowledged writes, and checks that its reads are monotonic.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::resp::Client;
use crate::store::Store;

/// How long a client waits for a front end to restart.
const LIMIT: Duration = Duration::from_secs(60);

/// Sets a stop flag on drop, so that load threads end even if the test panics.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `faults` while `count` writers use the store's two front ends, and returns the writers.
pub fn under_load(store: &Store, count: usize, faults: impl FnOnce()) -> Vec<Writer> {
    let addresses = vec![store.redis(0), store.redis(1)];
    let mut writers: Vec<_> = (0..count).map(|number| Writer::new(number, count, addresses.clone())).collect();
    let over = AtomicBool::new(false);
    thread::scope(|scope| {
        let _stop = StopOnDrop(&over);
        for writer in &mut writers {
            scope.spawn(|| {
                while !over.load(Ordering::Relaxed) {
                    writer.round();
                }
                // Once the faults have stopped, every writer must be able to complete another round.
                writer.round();
            });
        }
        faults();
    });
    writers
}

/// A client with a record of its acknowledged writes and its reads.
pub struct Writer {
    number: usize,
    addresses: Vec<String>,
    client: Option<Client>,
    /// Counts connection attempts, to choose front ends round-robin.
    connections: usize,
    /// The session token after the last completed round of writes and reads.
    pub token: Option<String>,
    /// The members whose addition to this writer's set was acknowledged.
    pub acknowledged: BTreeSet<String>,
    /// The latest value read from each writer's counter.
    seen: Vec<u64>,
    rounds: u64,
}

impl Writer {
    /// Creates writer `number` of `count`, numbered from 0.
    fn new(number: usize, count: usize, addresses: Vec<String>) -> Self {
        Self {
            number,
            addresses,
            client: None,
            connections: number,
            token: None,
            acknowledged: BTreeSet::new(),
            seen: vec![0; count],
            rounds: 0,
        }
    }

    pub fn set(number: usize) -> String {
        format!("promised:{number}")
    }

    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// The number of connection attempts after the first.
    pub fn reconnected(&self) -> usize {
        self.connections - self.number - 1
    }

    /// Retries until one round of operations completes: add a unique set member, write this writer's counter, and read
    /// all counters. Panics if read-your-writes or monotonic reads are violated.
    fn round(&mut self) {
        let start = Instant::now();
        while let Err(error) = self.attempt() {
            assert!(start.elapsed() < LIMIT, "writer {}: {error}", self.number);
            self.client = None;
            thread::sleep(Duration::from_millis(10));
        }
        self.rounds += 1;
    }

    /// Tries one round of writes and reads. Fails if the connection breaks, which only a front-end crash may cause.
    fn attempt(&mut self) -> io::Result<()> {
        if self.client.is_none() {
            let mut client = Client::connect(&self.addresses[self.connections % self.addresses.len()]);
            self.connections += 1;
            if let (Ok(client), Some(token)) = (&mut client, &self.token) {
                assert_eq!(client.try_ask(&["SESSION", "SET", token])?, "+OK");
            }
            self.client = Some(client?);
        }
        let (number, wanted) = (self.number, self.rounds + 1);
        let (set, member, value) = (Self::set(number), format!("{number}-{wanted}"), wanted.to_string());
        let client = self.client.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        client.send(&["SADD", &set, &member])?;
        client.send(&["SET", &format!("number:{number}"), &value])?;
        for other in 0..self.seen.len() {
            client.send(&["GET", &format!("number:{other}")])?;
        }
        client.send(&["SESSION", "GET"])?;

        let added = client.read()?;
        // The reply is 0 if an earlier attempt already added the member.
        assert!(added == ":1" || added == ":0", "writer {number} adds {member}: {added}");
        self.acknowledged.insert(member);
        assert_eq!(client.read()?, "+OK", "writer {number} writes {value}");
        let mut seen = Vec::new();
        for other in 0..self.seen.len() {
            let read = client.read()?;
            seen.push(if read == "(nil)" {
                0
            } else {
                read.parse().unwrap_or_else(|_| panic!("number:{other}: {read}"))
            });
        }
        let token = client.read()?;
        assert_eq!(seen[number], wanted, "writer {number} does not read its own write");
        for (other, (&now, &before)) in seen.iter().zip(&self.seen).enumerate() {
            assert!(now >= before, "writer {number} saw {before} of writer {other}, and then {now}");
        }
        (self.seen, self.token) = (seen, Some(token));
        Ok(())
    }
}
