//! The latest gauge readings, per peer.

use std::collections::BTreeMap;

/// Maximum number of (peer, name) gauges tracked per run. Readings of further gauges are counted and dropped.
pub const GAUGES_MAX: usize = 4_096;

/// The latest gauge values, each with the sequence number of its last change.
#[derive(Clone, Debug, Default)]
pub struct Gauges {
    values: BTreeMap<(u32, u8), (Option<u64>, u64)>,
    changes: u64,
    left_out: u64,
}

/// A gauge update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The 1-based sequence number of the change.
    pub number: u64,
    /// The peer.
    pub peerid: u32,
    /// The index of the gauge's name.
    pub name: u8,
    /// The new value; `None` if the peer has not reported one since it booted.
    pub value: Option<u64>,
}

impl Gauges {
    /// Sets a peer's gauge. Returns whether the value changed.
    pub fn set(&mut self, peerid: u32, name: u8, value: u64) -> bool {
        let key = (peerid, name);
        match self.values.get(&key) {
            Some(&(known, _)) if known == Some(value) => return false,
            None if self.values.len() >= GAUGES_MAX => {
                self.leave_out();
                return false;
            }
            _ => {}
        }
        self.changes += 1;
        self.values.insert(key, (Some(value), self.changes));
        true
    }

    /// Counts a reading that was dropped because its gauge is not tracked.
    pub fn leave_out(&mut self) {
        self.left_out += 1;
    }

    /// Clears the values of a peer's previous incarnation.
    pub fn forget(&mut self, peerid: u32) {
        for (value, number) in self.values.range_mut((peerid, 0)..=(peerid, u8::MAX)).map(|(_, known)| known) {
            if value.take().is_some() {
                self.changes += 1;
                *number = self.changes;
            }
        }
    }

    /// Returns the number of changes so far.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns the number of readings that were not tracked because of a limit.
    #[must_use]
    pub const fn left_out(&self) -> u64 {
        self.left_out
    }

    /// Returns the changes after sequence number `changes`, oldest first.
    #[must_use]
    pub fn since(&self, changes: u64) -> Vec<Change> {
        let changed = self.values.iter().filter(|(_, (_, number))| *number > changes);
        let mut changed: Vec<_> =
            changed.map(|(&(peerid, name), &(value, number))| Change { number, peerid, name, value }).collect();
        changed.sort_unstable_by_key(|change| change.number);
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gauges_keep_latest_value_until_peer_restart() {
        let mut gauges = Gauges::default();
        assert!(gauges.set(2, 0, 5) && gauges.set(1, 0, 7) && gauges.set(2, 1, 0));
        assert!(!gauges.set(2, 0, 5), "unchanged");
        assert!(gauges.set(2, 0, 6));
        let rows = |since| gauges.since(since).iter().map(|c| (c.peerid, c.name, c.value)).collect::<Vec<_>>();
        assert_eq!(rows(0), [(1, 0, Some(7)), (2, 1, Some(0)), (2, 0, Some(6))]);
        assert_eq!(rows(3), [(2, 0, Some(6))]);
        let known = gauges.changes();
        gauges.forget(2);
        gauges.forget(3);
        let rows: Vec<_> = gauges.since(known).iter().map(|c| (c.peerid, c.name, c.value)).collect();
        assert_eq!(rows, [(2, 0, None), (2, 1, None)]);
        assert!(gauges.set(2, 0, 6), "the same value in a new incarnation is a change");
        gauges.forget(9);
        assert_eq!(gauges.since(gauges.changes()), []);
    }

    #[test]
    fn excess_gauges_are_counted_but_not_stored() {
        let mut gauges = Gauges::default();
        let changed = (1..=GAUGES_MAX as u32 + 3).filter(|&peerid| gauges.set(peerid, 0, 1)).count();
        assert_eq!(changed, GAUGES_MAX);
        assert_eq!((gauges.since(0).len(), gauges.left_out()), (GAUGES_MAX, 3));
        assert!(gauges.set(1, 0, 2), "tracked gauges are still updated");
    }
}
