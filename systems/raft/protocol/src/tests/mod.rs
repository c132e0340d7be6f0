//! A test harness for small Raft groups with manual message delivery.

mod codec;
mod elections;
mod logs;
mod membership;
mod persistence;
mod rollback;

use std::collections::{BTreeSet, VecDeque};

use rumormill_core::testing::{Effect, EffectOf, TestPeer};

use super::*;

const TIMEOUT: Duration = Duration::from_millis(100);

/// A Raft group whose messages stay queued until [`Group::deliver`].
struct Group {
    peers: Vec<TestPeer<Raft<u64>>>,
    in_flight: VecDeque<(u64, u64, Message<u64>)>,
    /// The indications emitted so far, each with the number of the peer that emitted it.
    indications: Vec<(u64, Indication<u64>)>,
    /// Isolated peers, which neither send nor receive.
    isolated: BTreeSet<u64>,
}

fn member(peer: u64, incarnation: u32) -> Member {
    Member { peer: PeerId(peer), incarnation }
}

impl Group {
    fn new(count: u64) -> Self {
        let peers = (1..=count).map(|peer| {
            let others: Vec<PeerId> = (1..=count).filter(|&other| other != peer).map(PeerId).collect();
            TestPeer::new(Raft::default(), Config::new(TIMEOUT), PeerId(peer), &others)
        });
        let mut group = Self {
            peers: peers.collect(),
            in_flight: VecDeque::new(),
            indications: Vec::new(),
            isolated: BTreeSet::new(),
        };
        (1..=count).for_each(|peer| group.boot(peer));
        group
    }

    fn bootstrapped(count: u64) -> Self {
        let mut group = Self::new(count);
        for peer in 1..=count {
            group.request(peer, Request::Found { members: (1..=count).map(PeerId).collect() });
        }
        group
    }

    /// Bootstraps `count` peers and elects peer 1.
    fn with_leader(count: u64) -> Self {
        let mut group = Self::bootstrapped(count);
        group.elect(1);
        assert_eq!(group.raft(1).role(), Role::Leader);
        group
    }

    fn peer(&mut self, peer: u64) -> &mut TestPeer<Raft<u64>> {
        &mut self.peers[peer as usize - 1]
    }

    fn raft(&self, peer: u64) -> &Raft<u64> {
        &self.peers[peer as usize - 1].state
    }

    fn boot(&mut self, peer: u64) {
        self.peer(peer).state = Raft::default();
        let effects = self.peer(peer).start();
        self.take(peer, effects);
    }

    fn request(&mut self, peer: u64, request: Request<u64>) {
        let effects = self.peer(peer).request(request);
        self.take(peer, effects);
    }

    fn timer(&mut self, peer: u64, timer: Timer) {
        let effects = self.peer(peer).timer(timer);
        self.take(peer, effects);
    }

    fn receive(&mut self, from: u64, to: u64, message: Message<u64>) {
        let effects = self.peer(to).message(PeerId(from), message);
        self.take(to, effects);
    }

    fn take(&mut self, peer: u64, effects: Vec<EffectOf<Raft<u64>>>) {
        for effect in effects {
            match effect {
                Effect::Send { to, message } => self.in_flight.push_back((peer, to.0, message)),
                Effect::Indicate(indication) => self.indications.push((peer, indication)),
                _ => {}
            }
        }
    }

    fn deliver(&mut self) {
        while let Some((from, to, message)) = self.in_flight.pop_front() {
            let exists = to as usize <= self.peers.len();
            if exists && !self.isolated.contains(&from) && !self.isolated.contains(&to) {
                self.receive(from, to, message);
            }
        }
    }

    fn wait(&mut self, span: Duration) {
        self.peers.iter_mut().for_each(|peer| peer.now = peer.now + span);
    }

    /// Advances time past every election timeout, and lets this peer campaign.
    fn elect(&mut self, peer: u64) {
        self.wait(TIMEOUT * 2);
        self.timer(peer, Timer::ElectionTimeout);
        self.deliver();
    }

    fn heartbeat(&mut self, leader: u64) {
        let term = self.raft(leader).term();
        self.timer(leader, Timer::HeartbeatTimeout(term));
        self.deliver();
    }

    fn propose(&mut self, leader: u64, commands: impl IntoIterator<Item = u64>) {
        commands.into_iter().for_each(|command| self.request(leader, Request::Propose(command)));
        self.deliver();
    }

    /// Returns the commands that a peer has reported as committed, as (index, command).
    fn committed(&self, peer: u64) -> Vec<(u64, u64)> {
        let committed = self.indications.iter().filter_map(|(by, indication)| match indication {
            Indication::Committed { index, command } if *by == peer => Some((*index, *command)),
            _ => None,
        });
        committed.collect()
    }

    /// Returns a peer's indications since the last call, and clears those of all peers.
    fn reports(&mut self, peer: u64) -> Vec<Indication<u64>> {
        let indications = std::mem::take(&mut self.indications);
        indications.into_iter().filter(|(by, _)| *by == peer).map(|(_, indication)| indication).collect()
    }
}
