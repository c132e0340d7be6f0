//! The current state of a run's peers.

use std::collections::BTreeMap;

use rumormill_trace::Target;
use smallvec::SmallVec;

use super::chunks::Chunks;
use super::lists::Lists;
use super::positions::Positions;

/// Labels are truncated to this number of characters.
const LABEL_CHARS_MAX: usize = 40;

/// A peer's status. Frames carry the numeric values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum Status {
    /// Not yet booted.
    #[default]
    Waiting = 0,
    /// Running.
    Up = 1,
    /// Crashed.
    Crashed = 2,
    /// Paused by a fault.
    Paused = 3,
    /// Shut down gracefully.
    Stopped = 4,
}

impl Status {
    const ALL: [Self; 5] = [Self::Waiting, Self::Up, Self::Crashed, Self::Paused, Self::Stopped];
}

/// A peer's progress toward one progress target: a named counter that the protocol wants to reach a goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The index of the target's name.
    pub target: u8,
    /// The current value.
    pub current: u64,
    /// The goal; the target is met when `current >= goal`.
    pub goal: u64,
}

impl Progress {
    /// Whether the goal is reached.
    #[must_use]
    pub const fn met(&self) -> bool {
        self.current >= self.goal
    }
}

/// The current state of one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// The peer's status.
    pub status: Status,
    /// Whether the peer has declared itself done and met all its progress targets.
    pub done: bool,
    /// The indices of the peer's communities, in order of first appearance.
    pub communities: SmallVec<u8, 8>,
    /// The peer's progress targets, in the order in which they were first reported.
    pub targets: SmallVec<Progress, 1>,
}

/// The number of peers that report one progress target, and the number that have met it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// Number of peers that have met the target.
    pub met: u32,
    /// Number of peers that report progress toward the target.
    pub peers: u32,
}

/// All peers of a run, numbered from 1. The state is stored in copy-on-write columns, so that a checkpoint of a
/// million peers costs a few bytes per peer.
#[derive(Clone, Debug)]
pub struct Peers {
    /// Each peer's `Status`, combined with flag bits such as [`DONE`].
    states: Chunks<u8>,
    communities: Lists,
    /// A bitmap of peers per community, for constant-time membership tests.
    members: Vec<Chunks<u64>>,
    targets: Lists,
    /// The current value of each peer's first progress target. `goal` holds the corresponding goals.
    current: Chunks<u64>,
    goal: Chunks<u64>,
    /// The (current, goal) values of each peer's second and later progress targets, keyed by (peer, target).
    further: BTreeMap<(u32, u8), (u64, u64)>,
    pids: BTreeMap<u32, u32>,
    labels: Vec<(u32, String)>,
    positions: Positions,
    reach: Vec<Reach>,
    done: u32,
    met: u64,
}

/// The flag for a peer that has declared itself done.
const DECLARED: u8 = 1 << 6;

/// The flag for a peer that has declared itself done and met all its progress targets.
const DONE: u8 = 1 << 7;

const FLAGS: u8 = DECLARED | DONE;

impl From<Reach> for Target {
    fn from(reach: Reach) -> Self {
        Self { met: reach.met.into(), peers: reach.peers.into() }
    }
}

impl Peers {
    /// Creates `peers` peers that have not booted.
    #[must_use]
    pub fn new(peers: u32) -> Self {
        let peers = peers as usize;
        Self {
            states: Chunks::new(peers),
            communities: Lists::new(peers),
            members: Vec::new(),
            targets: Lists::new(peers),
            current: Chunks::new(peers),
            goal: Chunks::new(peers),
            further: BTreeMap::new(),
            pids: BTreeMap::new(),
            labels: Vec::new(),
            positions: Positions::default(),
            reach: Vec::new(),
            done: 0,
            met: 0,
        }
    }

    /// Returns the number of peers.
    #[must_use]
    pub const fn count(&self) -> u32 {
        self.states.len() as u32
    }

    /// Returns a peer's state.
    #[must_use]
    pub fn get(&self, peerid: u32) -> Option<Peer> {
        Some(Peer {
            status: self.status(peerid)?,
            done: self.is_done(peerid),
            communities: self.communities.get(index(peerid)?),
            targets: self.targets(peerid),
        })
    }

    /// Returns a peer's status.
    #[must_use]
    pub fn status(&self, peerid: u32) -> Option<Status> {
        let state = self.states.get(index(peerid)?)?;
        Some(Status::ALL.get(usize::from(state & !FLAGS)).copied().unwrap_or_default())
    }

    /// Whether the peer has declared itself done and met all its progress targets.
    #[must_use]
    pub fn is_done(&self, peerid: u32) -> bool {
        index(peerid).and_then(|index| self.states.get(index)).is_some_and(|state| state & DONE != 0)
    }

    /// Returns the peer's progress targets, in the order in which they were first reported.
    #[must_use]
    pub fn targets(&self, peerid: u32) -> SmallVec<Progress, 1> {
        let Some(index) = index(peerid) else { return SmallVec::new() };
        let numbers = self.targets.get(index);
        let progress = |(order, &target): (usize, &u8)| {
            let (current, goal) = match order {
                0 => (self.current.get(index)?, self.goal.get(index)?),
                _ => *self.further.get(&(peerid, target))?,
            };
            Some(Progress { target, current, goal })
        };
        numbers.iter().enumerate().filter_map(progress).collect()
    }

    /// Returns the peer's process ID, if it runs as a real process.
    #[must_use]
    pub fn pid(&self, peerid: u32) -> Option<u32> {
        self.pids.get(&peerid).copied()
    }

    /// Returns the custom labels as (peer, label), in the order reported.
    #[must_use]
    pub fn labels(&self) -> &[(u32, String)] {
        &self.labels
    }

    /// Returns the layout positions that peers have reported.
    #[must_use]
    pub const fn places(&self) -> &Positions {
        &self.positions
    }

    /// Sets a peer's layout position. Returns whether it changed.
    pub fn set_place(&mut self, peerid: u32, text: &str) -> bool {
        self.is_known(peerid) && self.positions.set(peerid, text)
    }

    /// Returns the peer counts of each progress target, indexed by the target's position in the name table.
    #[must_use]
    pub fn reach(&self) -> &[Reach] {
        &self.reach
    }

    /// Returns the number of peers that [are done](Self::is_done).
    #[must_use]
    pub const fn done(&self) -> u32 {
        self.done
    }

    /// Returns the number of progress targets that are met, summed over all peers.
    #[must_use]
    pub const fn met(&self) -> u64 {
        self.met
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    #[must_use]
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        let members = self.members.iter().enumerate();
        let members = members.map(|(index, bits)| bits.bytes(other.and_then(|other| other.members.get(index))));
        self.states.bytes(other.map(|other| &other.states))
            + self.communities.bytes(other.map(|other| &other.communities))
            + members.sum::<usize>()
            + self.targets.bytes(other.map(|other| &other.targets))
            + self.current.bytes(other.map(|other| &other.current))
            + self.goal.bytes(other.map(|other| &other.goal))
            + self.further.len() * 40
            + self.pids.len() * 16
            + self.labels.len() * 64
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub(super) fn share(&mut self) {
        self.states.share();
        self.communities.share();
        self.members.iter_mut().for_each(Chunks::share);
        self.targets.share();
        self.current.share();
        self.goal.share();
    }

    /// Grows to at least `peers` peers. Used when peers join without being declared in advance.
    pub fn grow(&mut self, peers: u32) {
        let peers = peers as usize;
        self.states.grow(peers);
        self.communities.grow(peers);
        self.targets.grow(peers);
        self.current.grow(peers);
        self.goal.grow(peers);
        self.members.iter_mut().for_each(|bits| bits.grow(peers / 64 + 1));
    }

    /// Sets a peer's label, unless it already has one. Returns whether it was set.
    pub fn set_label(&mut self, peerid: u32, label: &str) -> bool {
        let is_new = self.is_known(peerid) && !self.labels.iter().any(|(known, _)| *known == peerid);
        if is_new {
            self.labels.push((peerid, label.chars().take(LABEL_CHARS_MAX).collect()));
        }
        is_new
    }

    /// Sets a peer's process ID. Returns whether it changed.
    pub fn set_pid(&mut self, peerid: u32, pid: u32) -> bool {
        self.pids.insert(peerid, pid) != Some(pid)
    }

    /// Sets a peer's status. A boot or a crash clears its done flag. Returns whether anything changed.
    pub fn set_status(&mut self, peerid: u32, status: Status) -> bool {
        let Some(known) = self.status(peerid) else { return false };
        let kept = if matches!(status, Status::Up | Status::Crashed) { !DECLARED } else { FLAGS };
        if let Some(state) = self.state_mut(peerid) {
            *state = status as u8 | *state & FLAGS & kept;
        }
        self.recount(peerid) || known != status
    }

    /// Pauses a running peer, or resumes a paused one. Returns whether its status changed.
    pub fn set_paused(&mut self, peerid: u32, paused: bool) -> bool {
        let (from, to) = if paused { (Status::Up, Status::Paused) } else { (Status::Paused, Status::Up) };
        let changed = self.status(peerid) == Some(from);
        if changed && let Some(state) = self.state_mut(peerid) {
            *state = to as u8 | *state & FLAGS;
        }
        changed
    }

    /// Records that the peer declared itself done. Returns whether [`is_done`](Self::is_done) changed.
    pub fn set_done(&mut self, peerid: u32) -> bool {
        if let Some(state) = self.state_mut(peerid) {
            *state |= DECLARED;
        }
        self.recount(peerid)
    }

    /// Recomputes the peer's [`DONE`] flag. Returns whether it changed.
    fn recount(&mut self, peerid: u32) -> bool {
        let Some(state) = index(peerid).and_then(|index| self.states.get(index)) else { return false };
        let is_done = state & DECLARED != 0 && self.targets(peerid).iter().all(Progress::met);
        let has_changed = is_done != (state & DONE != 0);
        if has_changed && let Some(state) = self.state_mut(peerid) {
            *state ^= DONE;
            self.done = if is_done { self.done + 1 } else { self.done - 1 };
        }
        has_changed
    }

    /// Adds the peer to a community. Returns whether it is a new member.
    pub fn join(&mut self, peerid: u32, community: u8) -> bool {
        let joined = index(peerid).is_some_and(|index| self.communities.add(index, community));
        if joined {
            self.note_member(peerid, community);
        }
        joined
    }

    /// Whether the peer has been seen in this community.
    #[must_use]
    pub fn is_member(&self, peerid: u32, community: u8) -> bool {
        let word = self.members.get(usize::from(community)).and_then(|bits| bits.get(peerid as usize / 64));
        word.is_some_and(|word| word >> (peerid % 64) & 1 == 1)
    }

    fn note_member(&mut self, peerid: u32, community: u8) {
        let words = self.states.len() / 64 + 1;
        let community = usize::from(community);
        if self.members.len() <= community {
            self.members.resize_with(community + 1, || Chunks::new(words));
        }
        if let Some(word) = self.members[community].get_mut(peerid as usize / 64) {
            *word |= 1 << (peerid % 64);
        }
    }

    /// Sets a peer's progress toward a target. Returns whether it changed.
    pub fn set_progress(&mut self, peerid: u32, progress: Progress) -> bool {
        if !self.is_known(peerid) {
            return false;
        }
        let known = self.targets(peerid).into_iter().find(|known| known.target == progress.target);
        if known == Some(progress) {
            return false;
        }
        self.put_progress(peerid, progress);
        let target = usize::from(progress.target);
        if self.reach.len() <= target {
            self.reach.resize(target + 1, Reach::default());
        }
        let reach = &mut self.reach[target];
        let was_met = known.is_some_and(|known| known.met());
        reach.peers += u32::from(known.is_none());
        reach.met += u32::from(progress.met());
        reach.met -= u32::from(was_met);
        self.met += u64::from(progress.met());
        self.met -= u64::from(was_met);
        self.recount(peerid);
        true
    }

    fn put_progress(&mut self, peerid: u32, progress: Progress) {
        let Some(index) = index(peerid) else { return };
        let Progress { target, current, goal } = progress;
        self.targets.add(index, target);
        if self.targets.first(index) != Some(target) {
            self.further.insert((peerid, target), (current, goal));
            return;
        }
        for (column, value) in [(&mut self.current, current), (&mut self.goal, goal)] {
            // Do not rewrite unchanged values (goals rarely change), so that their chunks stay shared with clones.
            if column.get(index) != Some(value)
                && let Some(known) = column.get_mut(index)
            {
                *known = value;
            }
        }
    }

    fn is_known(&self, peerid: u32) -> bool {
        (1..=self.count()).contains(&peerid)
    }

    fn state_mut(&mut self, peerid: u32) -> Option<&mut u8> {
        self.states.get_mut(index(peerid)?)
    }
}

/// Converts a 1-based peer number to an index into the per-peer vectors.
fn index(peerid: u32) -> Option<usize> {
    (peerid as usize).checked_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_peers_currently_at_their_goal_count_as_meeting_a_target() {
        let mut peers = Peers::new(2);
        let at = |current| Progress { target: 3, current, goal: 10 };
        assert!(peers.set_progress(1, at(4)));
        assert!(!peers.set_progress(1, at(4)));
        assert!(peers.set_progress(2, at(10)));
        assert!(peers.set_progress(1, at(10)));
        assert_eq!(peers.reach()[3], Reach { met: 2, peers: 2 });
        assert!(peers.set_progress(1, at(0)));
        assert_eq!(peers.reach()[3], Reach { met: 1, peers: 2 });
        assert!(!peers.set_progress(0, at(1)) && !peers.set_progress(3, at(1)), "no such peers");
    }

    #[test]
    fn a_peer_counts_as_done_only_while_its_progress_targets_are_met() {
        let mut peers = Peers::new(1);
        peers.set_done(1);
        let done = [0, 40, 39].map(|current| {
            peers.set_progress(1, Progress { target: 0, current, goal: 40 });
            peers.done()
        });
        assert_eq!(done, [0, 1, 0]);
    }

    #[test]
    fn a_crash_clears_the_done_flag() {
        let mut peers = Peers::new(1);
        peers.set_status(1, Status::Up);
        assert!(peers.set_done(1) && !peers.set_done(1));
        assert!(peers.set_paused(1, true) && peers.set_paused(1, false));
        assert_eq!(peers.done(), 1);
        peers.set_status(1, Status::Crashed);
        assert!(!peers.set_paused(1, true), "a crashed peer does not freeze");
        assert_eq!(peers.done(), 0);
    }
}
