//! Raft's safety properties (figure 3 of the Raft paper), and liveness: every submitted entry is eventually applied.

use std::collections::BTreeMap;

use rumormill_core::property::{Monitor, Peer, Property, World};
use rumormill_core::trace::{Event, Kind};
use serde::Serialize;

use super::ReplicatedLog;
use crate::Role;

/// Maximum number of terms or log indices that a trace monitor remembers. The oldest are dropped first.
const REMEMBERED_MAX: usize = 100_000;

pub(super) fn properties() -> Vec<Property<ReplicatedLog>> {
    vec![
        Property::stateful("two_leaders_in_a_term", "two peers are leader in the same term", election_safety),
        Property::stateful(
            "logs_differ_before_a_match",
            "two logs agree at an index and differ before it",
            log_matching,
        ),
        Property::stateful(
            "leader_lacks_committed",
            "a leader lacks an entry that was committed before its term",
            leader_completeness,
        ),
        Property::stateful(
            "state_machine_safety",
            "two peers have applied different entries up to the same index",
            state_machine_safety,
        ),
        Property::on_trace("one_leader_ever", "at most one leader is ever elected in a term", || OncePer {
            name: "Elected",
            key: "term: ",
            by_peer: true,
            seen: BTreeMap::new(),
        }),
        Property::on_trace("one_entry_per_index", "at most one entry is ever committed at a log index", || OncePer {
            name: "Committed",
            key: "index: ",
            by_peer: false,
            seen: BTreeMap::new(),
        }),
        Property::<ReplicatedLog>::eventually_each(
            "eventual_delivery",
            "every peer that is up has every entry",
            |peer| {
                let (lines, total) = (peer.state.state_machine.lines, peer.config.total);
                if lines == total { Ok(()) } else { Err(format!("it has {lines} of {total} entries")) }
            },
        ),
    ]
}

type Of<'a> = Peer<'a, ReplicatedLog>;
type All<'a> = World<'a, ReplicatedLog>;

/// Each peer's value at the last property check, so that unchanged peers can be skipped.
#[derive(Clone, Default, Serialize)]
struct Seen<T>(Vec<T>);

impl<T: Copy + Default + PartialEq> Seen<T> {
    /// Stores a peer's value. Returns the previous value if it has changed.
    fn update(&mut self, peer: &Of<'_>, now: T) -> Option<T> {
        self.0.resize(peer.seat.peers as usize, T::default());
        Some(std::mem::replace(&mut self.0[peer.seat.peerid as usize - 1], now)).filter(|before| *before != now)
    }
}

/// Returns the peer's term if the peer is a leader.
fn led_term(peer: &Of<'_>) -> Option<u64> {
    (peer.is_up && peer.state.raft.role() == Role::Leader).then(|| peer.state.raft.term())
}

fn election_safety(seen: &mut Seen<Option<u64>>, peer: &Of<'_>, world: &All<'_>) -> Result<(), String> {
    let Some(term) = seen.update(peer, led_term(peer)).and(led_term(peer)) else { return Ok(()) };
    match world.peers().find(|other| other.seat != peer.seat && led_term(other) == Some(term)) {
        Some(other) => {
            Err(format!("peers {} and {} are both leader in term {term}", other.seat.peerid, peer.seat.peerid))
        }
        None => Ok(()),
    }
}

/// Checks Log Matching by induction: new entries with the same index and term must be equal, and their predecessors
/// must have the same term.
fn log_matching(seen: &mut Seen<(u64, u64)>, peer: &Of<'_>, world: &All<'_>) -> Result<(), String> {
    let log = &peer.state.raft.log;
    let Some((index, term)) = seen.update(peer, (log.last_index(), log.last_term())) else { return Ok(()) };
    let checked = if log.term_at(index) == Some(term) { index } else { log.snapshot_metadata().index };
    for other in world.peers() {
        let theirs = &other.state.raft.log;
        let differs = |&index: &u64| {
            log.entry(index).zip(theirs.entry(index)).is_some_and(|(mine, entry)| {
                mine.term == entry.term && (mine != entry || log.term_at(index - 1) != theirs.term_at(index - 1))
            })
        };
        if let Some(index) = (checked + 1..=log.last_index()).find(differs) {
            let (one, other) = (peer.seat.peerid, other.seat.peerid);
            return Err(format!(
                "peers {one} and {other} have entries of the same term at {index}, but their logs differ up to there"
            ));
        }
    }
    Ok(())
}

#[derive(Clone, Default, Serialize)]
struct Commits {
    seen: Seen<(Option<u64>, u64)>,
    /// The highest committed entry observed in each term, as (index, entry's term, observing peer, observer's term).
    highest: Vec<(u64, u64, u32, u64)>,
}

/// Checks Leader Completeness. By Log Matching, it suffices to check the highest committed entry.
fn leader_completeness(commits: &mut Commits, peer: &Of<'_>, world: &All<'_>) -> Result<(), String> {
    let raft = &peer.state.raft;
    let Some((led, _)) = commits.seen.update(peer, (led_term(peer), raft.commit())) else { return Ok(()) };
    // Skip single-member groups: they commit before the write is durable, so a crash can undo a commit that no other
    // peer has observed.
    let is_higher = commits.highest.last().is_none_or(|(index, ..)| raft.commit() > *index) && raft.members().len() > 1;
    if let Some(term) = raft.term_at(raft.commit()).filter(|_| is_higher) {
        commits.highest.pop_if(|(.., known_in)| *known_in == raft.term());
        commits.highest.push((raft.commit(), term, peer.seat.peerid, raft.term()));
    } else if led == led_term(peer) {
        return Ok(());
    }
    for (leader, led) in world.peers().filter_map(|leader| Some((leader, led_term(&leader)?))) {
        let Some(&(index, term, witness, _)) = commits.highest.iter().rfind(|(.., known_in)| *known_in <= led) else {
            continue;
        };
        if index >= leader.state.raft.compacted().index && leader.state.raft.term_at(index) != Some(term) {
            let leader = leader.seat.peerid;
            return Err(format!(
                "peer {leader} is leader in term {led} without entry {index}, which peer {witness} knew to be committed"
            ));
        }
    }
    Ok(())
}

fn state_machine_safety(seen: &mut Seen<u64>, peer: &Of<'_>, world: &All<'_>) -> Result<(), String> {
    let Some(_) = seen.update(peer, peer.state.state_machine.index) else { return Ok(()) };
    for other in world.peers() {
        let index = peer.state.state_machine.index.min(other.state.state_machine.index);
        if peer.state.hash_at(index).zip(other.state.hash_at(index)).is_some_and(|(mine, theirs)| mine != theirs) {
            let (one, other) = (peer.seat.peerid, other.seat.peerid);
            return Err(format!("peers {one} and {other} have applied different entries up to {index}"));
        }
    }
    Ok(())
}

/// A trace monitor that groups the indications named `name` by the term or index that follows `key` in their text.
/// Within a group, all must come from the same peer if `by_peer` is set, and otherwise must have the same text.
#[derive(Clone)]
struct OncePer {
    name: &'static str,
    key: &'static str,
    by_peer: bool,
    seen: BTreeMap<u64, String>,
}

impl Monitor for OncePer {
    fn reads(&self, kind: Kind) -> bool {
        kind == Kind::Indicated
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }

    fn event(&mut self, event: &Event) -> Result<(), String> {
        if event.kind != Kind::Indicated || event.name != self.name {
            return Ok(());
        }
        let digits = event.text.split(self.key).nth(1).unwrap_or_default();
        let digits = digits.split(|char: char| !char.is_ascii_digit()).next().unwrap_or_default();
        let Ok(number) = digits.parse() else { return Ok(()) };
        let now = if self.by_peer { format!("peer {}", event.peer.0) } else { event.text.clone() };
        if self.seen.len() == REMEMBERED_MAX {
            self.seen.pop_first();
        }
        match self.seen.insert(number, now.clone()) {
            Some(before) if before != now => Err(format!("{}{number}: first {before}, then {now}", self.key)),
            _ => Ok(()),
        }
    }
}
