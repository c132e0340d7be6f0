//! Aggregates the peers of a very large run into groups, so that the web UI can display all of them.

use super::peers::{Peers, Progress, Status};

/// Runs with more peers than this are shown in groups.
pub const PEERS_SHOWN_MAX: u32 = 20_000;

/// Maximum number of groups per run.
pub const GROUPS_MAX: u32 = 1024;

/// Totals over the peers of one group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// Number of peers.
    pub peers: u32,
    /// Number of peers that are up.
    pub up: u32,
    /// Number of peers that have declared themselves done and met their progress targets.
    pub done: u32,
    /// Number of peers that report at least one progress target and have met all of theirs.
    pub met: u32,
    /// The sum of the current values of all progress targets in the group.
    pub current: u64,
    /// The sum of the goals of all progress targets in the group.
    pub goal: u64,
}

/// Groups of consecutive peers. All but the last have the same size.
#[derive(Clone, Debug)]
pub struct Groups {
    size: u32,
    groups: Vec<Group>,
}

impl Groups {
    /// Creates the groups for `peers` peers (at least one), none of which has booted.
    #[must_use]
    pub fn new(peers: u32) -> Self {
        let size = peers.div_ceil(GROUPS_MAX).max(1);
        let sizes = (0..peers.div_ceil(size)).map(|group| size.min(peers - group * size));
        let groups = sizes.map(|peers| Group { peers, ..Group::default() }).collect();
        Self { size, groups }
    }

    /// Returns the 0-based index of the peer's group.
    #[must_use]
    pub const fn of(&self, peerid: u32) -> u32 {
        peerid.saturating_sub(1) / self.size
    }

    /// Returns the peer numbers in a group.
    #[must_use]
    pub fn members(&self, group: u32) -> std::ops::Range<u32> {
        let peers = self.get(group).map_or(0, |group| group.peers);
        group * self.size + 1..group * self.size + 1 + peers
    }

    /// Returns the first peer of this peer's group, which represents the group as a link endpoint.
    #[must_use]
    pub const fn first_of(&self, peerid: u32) -> u32 {
        self.of(peerid) * self.size + 1
    }

    /// Returns the size of each group but the last.
    #[must_use]
    pub const fn size(&self) -> u32 {
        self.size
    }

    /// Returns the number of groups.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.groups.len() as u32
    }

    /// Returns the group at this index.
    #[must_use]
    pub fn get(&self, group: u32) -> Option<&Group> {
        self.groups.get(group as usize)
    }

    /// Updates a group's sums after a peer's contribution changed from `before` to `after`.
    pub fn change(&mut self, peerid: u32, before: Share, after: Share) {
        let group = self.of(peerid);
        let Some(group) = self.groups.get_mut(group as usize) else { return };
        let count = |sum: u32, before: bool, after: bool| sum + u32::from(after) - u32::from(before);
        group.up = count(group.up, before.up, after.up);
        group.done = count(group.done, before.done, after.done);
        group.met = count(group.met, before.met, after.met);
        // Wrapping arithmetic keeps the updates reversible even if a sum overflows.
        group.current = group.current.wrapping_add(after.current).wrapping_sub(before.current);
        group.goal = group.goal.wrapping_add(after.goal).wrapping_sub(before.goal);
    }
}

/// One peer's contribution to its group's sums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    up: bool,
    done: bool,
    met: bool,
    current: u64,
    goal: u64,
}

impl Share {
    /// Returns the peer's contribution to its group's totals, or `None` if there is no such peer.
    #[must_use]
    pub fn of(peers: &Peers, peerid: u32) -> Option<Self> {
        let status = peers.status(peerid)?;
        let targets = peers.targets(peerid);
        let sum = |of: fn(&Progress) -> u64| targets.iter().map(of).fold(0, u64::wrapping_add);
        Some(Self {
            up: status == Status::Up,
            done: peers.is_done(peerid),
            met: !targets.is_empty() && targets.iter().all(Progress::met),
            current: sum(|progress| progress.current),
            goal: sum(|progress| progress.goal),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_sizes_match_peer_assignment() {
        for peers in [1, 1023, 1024, 1025, 20_001, 1_000_000] {
            let groups = Groups::new(peers);
            assert!(groups.count() <= GROUPS_MAX);
            let mut sizes = vec![0; groups.count() as usize];
            (1..=peers).for_each(|peerid| sizes[groups.of(peerid) as usize] += 1);
            let first = |peerid| groups.first_of(peerid);
            assert!((1..=peers).all(|peerid| groups.of(first(peerid)) == groups.of(peerid) && first(peerid) <= peerid));
            assert!(sizes.iter().zip(&groups.groups).all(|(size, group)| *size == group.peers), "{peers}");
        }
    }
}
