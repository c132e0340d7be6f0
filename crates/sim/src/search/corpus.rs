//! The coverage of a search, and the points from which it branches.
//!
//! As in Go-Explore (Ecoffet et al., Nature 590, 2021), the corpus stores a few paths to each coverage value, and the
//! search revisits the values that few runs have reached.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use crate::director::Style;
use crate::peers::Sparse;
use crate::shard::coverage::Hit;

/// The chance that a branch point replaces one that is no dearer.
const REPLACEMENT_CHANCE: f64 = 0.1;

/// The maximum number of distinct values kept for each coverage item.
const CELLS_MAX: usize = 1 << 18;

/// The maximum number of paths kept for one coverage value.
const PATHS_MAX: usize = 16;

/// The maximum number of coverage values that are sampled when choosing a rare one.
const CANDIDATES_MAX: u64 = 12;

/// When ranking coverage values by rarity, each past use of a value as a branch point counts as this many runs.
const CHOICE_WEIGHT: u64 = 16;

/// A recipe for reproducing a run: its seed, and the points at which its fault generator (the director) was reseeded.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Path {
    pub(crate) seed: u64,
    pub(crate) peers: u32,
    pub(crate) reseedings: Vec<Reseeding>,
}

/// A reseeding of the director after all events up to `time`.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Reseeding {
    pub(crate) time: u64,
    pub(crate) seed: u64,
    /// The peer that was activated just before the reseeding. The first new faults favor it.
    pub(crate) focus: Option<u32>,
    pub(crate) style: Style,
}

struct Cell {
    /// The number of runs that reached this coverage value.
    runs: u64,
    /// The number of times that this coverage value was chosen as a branch point.
    chosen: u64,
    /// Paths that reach this coverage value while the nemesis is still active. Each is from a different seed.
    paths: Vec<(Arc<Path>, Hit)>,
}

#[derive(Default)]
struct Item {
    cells: Vec<Cell>,
    index: Sparse<usize>,
}

/// (value, run count) pairs in discovery order, indexed by cluster size and then by coverage item.
pub(crate) type Covered = BTreeMap<u32, Vec<Vec<(u64, u64)>>>;

impl Item {
    /// Returns the cell for a coverage value, creating it unless `CELLS_MAX` has been reached.
    fn cell(&mut self, key: u64) -> Option<&mut Cell> {
        if self.cells.len() < CELLS_MAX && !self.index.contains_key(&key) {
            self.index.insert(key, self.cells.len());
            self.cells.push(Cell { runs: 0, chosen: 0, paths: Vec::new() });
        }
        self.index.get(&key).map(|&position| &mut self.cells[position])
    }

    fn covered(&self) -> Vec<(u64, u64)> {
        let mut values = vec![(0, 0); self.cells.len()];
        self.index.iter().for_each(|(&key, &position)| values[position] = (key, self.cells[position].runs));
        values
    }
}

#[derive(Default)]
pub(crate) struct Corpus {
    /// Coverage by cluster size, then by [`Hit::item`]. A state common in large clusters can be rare in small ones.
    sizes: BTreeMap<u32, Vec<Item>>,
}

impl Corpus {
    /// Adds a run's coverage. Hits whose time is within `window` become candidate branch points.
    pub(crate) fn add(&mut self, path: &Arc<Path>, hits: &[Hit], window: &Range<u64>, rng: &mut Rng) {
        let items = self.sizes.entry(path.peers).or_default();
        for hit in hits {
            items.resize_with(items.len().max(hit.item + 1), Item::default);
            let Some(cell) = items[hit.item].cell(hit.key) else { continue };
            cell.runs += 1;
            if !window.contains(&hit.time) {
                continue;
            }
            let mut position = cell.paths.iter().position(|(known, _)| known.seed == path.seed);
            if position.is_none() && cell.paths.len() == PATHS_MAX {
                position = Some(rng.below(PATHS_MAX as u64) as usize);
            }
            match position.map(|position| &mut cell.paths[position]) {
                None => cell.paths.push((Arc::clone(path), *hit)),
                Some(kept) if hit.cost < kept.1.cost || rng.chance(REPLACEMENT_CHANCE) => {
                    *kept = (Arc::clone(path), *hit)
                }
                Some(_) => {}
            }
        }
    }

    /// Chooses a branch point for this cluster size: the rarest in a sample of one random coverage item's values.
    pub(crate) fn choose(&mut self, peers: u32, rng: &mut Rng) -> Option<(Arc<Path>, Hit)> {
        let items = self.sizes.get_mut(&peers)?;
        // Weight each coverage item by its number of distinct values, capped lower for message orderings (item 0).
        let weight = |position: usize, item: &Item| (item.cells.len() as u64).min(if position == 0 { 1 } else { 32 });
        let mut draw = rng.below((0..).zip(&*items).map(|(position, item)| weight(position, item)).sum::<u64>().max(1));
        let mut items = (0..).zip(items);
        let (_, item) = items
            .find(|(position, item)| draw.checked_sub(weight(*position, item)).map(|rest| draw = rest).is_none())?;
        let candidates = (0..=rng.below(CANDIDATES_MAX)).map(|_| rng.below(item.cells.len() as u64) as usize);
        let usable = candidates.filter(|&position| !item.cells[position].paths.is_empty());
        let position =
            usable.min_by_key(|&position| item.cells[position].runs + CHOICE_WEIGHT * item.cells[position].chosen)?;
        item.cells[position].chosen += 1;
        (0..2).filter_map(|_| rng.choose(&item.cells[position].paths)).min_by_key(|(_, hit)| hit.cost).cloned()
    }

    pub(crate) fn covered(&self) -> Covered {
        self.sizes.iter().map(|(&peers, items)| (peers, items.iter().map(Item::covered).collect())).collect()
    }

    /// Merges the coverage counts of another search. Its branch points are not imported.
    pub(crate) fn absorb(&mut self, covered: Covered) {
        for (peers, theirs) in covered {
            let items = self.sizes.entry(peers).or_default();
            items.resize_with(items.len().max(theirs.len()), Item::default);
            for (item, values) in items.iter_mut().zip(theirs) {
                values
                    .into_iter()
                    .for_each(|(key, runs)| item.cell(key).into_iter().for_each(|cell| cell.runs += runs));
            }
        }
    }

    /// The number of distinct values seen for a coverage item.
    pub(crate) fn values(&self, item: usize) -> u64 {
        self.item(item).flat_map(|item| item.index.keys()).collect::<BTreeSet<_>>().len() as u64
    }

    /// The number of runs that satisfied an assertion.
    pub(crate) fn runs(&self, item: usize) -> u64 {
        self.item(item).flat_map(|item| &item.cells).map(|cell| cell.runs).sum()
    }

    fn item(&self, item: usize) -> impl Iterator<Item = &Item> {
        self.sizes.values().filter_map(move |items| items.get(item))
    }
}
