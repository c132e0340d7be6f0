//! The coordinates that peers report for a protocol-defined layout.

use std::collections::BTreeMap;

/// The peers' coordinates, each from 0 to 1, with the sequence number of the update that set them.
#[derive(Clone, Debug, Default)]
pub struct Positions {
    at: BTreeMap<u32, (f32, f32, u64)>,
    moves: u64,
}

impl Positions {
    /// Sets a peer's position from two space-separated numbers. Returns whether it changed.
    pub fn set(&mut self, peerid: u32, text: &str) -> bool {
        let share = |number: &str| number.parse::<f32>().ok().filter(|share| (0.0..=1.0).contains(share));
        let Some((x, y)) = text.split_once(' ').and_then(|(x, y)| Some((share(x)?, share(y)?))) else { return false };
        if self.at.get(&peerid).is_some_and(|&(old_x, old_y, _)| (old_x, old_y) == (x, y)) {
            return false;
        }
        self.moves += 1;
        self.at.insert(peerid, (x, y, self.moves));
        true
    }

    /// Returns the number of position changes so far.
    #[must_use]
    pub const fn moves(&self) -> u64 {
        self.moves
    }

    /// Returns the changes after sequence number `moves`, oldest first, as (sequence number, peer, x, y).
    #[must_use]
    pub fn since(&self, moves: u64) -> Vec<(u64, u32, f32, f32)> {
        let changed = self.at.iter().filter(|(_, (_, _, number))| *number > moves);
        let mut changed: Vec<_> = changed.map(|(&peerid, &(x, y, number))| (number, peerid, x, y)).collect();
        changed.sort_unstable_by_key(|&(number, ..)| number);
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_and_unchanged_positions_are_ignored() {
        let mut positions = Positions::default();
        assert!(positions.set(3, "0.25 0.5") && positions.set(1, "0 1"));
        for ignored in ["0.25 0.5", "2 0", "NaN 0", "0.5", "0.5 0.5 0.5", ""] {
            assert!(!positions.set(3, ignored), "{ignored}");
        }
        assert_eq!(positions.since(0), [(1, 3, 0.25, 0.5), (2, 1, 0.0, 1.0)]);
        assert!(positions.set(3, "0.75 0.5"));
        assert_eq!(positions.since(0), [(2, 1, 0.0, 1.0), (3, 3, 0.75, 0.5)]);
        assert_eq!((positions.since(2).len(), positions.moves()), (1, 3));
    }
}
