//! The coverage of a search, and the moments from which it continues.
//!
//! Coverage consists of *items*, such as the orders of messages or one function of a peer's state, and each item has
//! many *values*. As in Go-Explore (Ecoffet et al., Nature 590, 2021), the corpus has a *cell* for each value, with a
//! few moments at which runs have reached it. The search goes back to the values that few runs have reached.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_sim::director::{Sample, Turn};
use rumormill_sim::draws::weighted;
use rumormill_sim::peers::Sparse;
use rumormill_sim::shard::coverage::{Hit, magnitude};
use serde::{Deserialize, Serialize};

use crate::Growth;

/// The chance that a new moment replaces a stored one although it is not cheaper.
const REPLACEMENT_CHANCE: f64 = 0.1;

/// The maximum number of distinct values kept for each coverage item.
const CELLS_MAX: usize = 1 << 18;

/// The maximum number of moments kept for one value.
const MOMENTS_MAX: usize = 16;

/// The maximum number of values that are sampled when choosing a rare one.
const CANDIDATES_MAX: u64 = 10;

/// The maximum weight with which an item is chosen. Below that, an item weighs as much as its number of values. The
/// limit keeps large items from crowding out small ones.
const ITEM_WEIGHT_MAX: usize = 32;

/// The maximum weight of the orders of messages, which say less than states do.
const ORDERS_WEIGHT_MAX: usize = 8;

/// The position of the item whose values are the orders of messages.
const ORDERS_ITEM: usize = 0;

/// The number of items into which sites are hashed, by their kind and folder. Each temporary file with a random name
/// looks rare, but such files share a folder, and so one item.
const SITE_ITEMS: u64 = 251;

/// Code is common once all runs have reached it, or else at least this many runs and one run in this many.
const COMMON_RUNS: u64 = 4;

/// A recipe for a run: its seed, and the turns that it has taken.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Path {
    pub(crate) seed: u64,
    pub(crate) turns: Vec<Turn>,
}

impl Path {
    /// Returns the path of a seed's own run.
    pub(super) const fn of_seed(seed: u64) -> Self {
        Self { seed, turns: Vec::new() }
    }
}

/// What a run has reached since its last turn.
#[derive(Serialize, Deserialize)]
pub(crate) struct Reached {
    pub(crate) path: Path,
    pub(crate) peers: u32,
    /// The values of coverage items.
    pub(crate) hits: Vec<Hit>,
    /// The sites that servers have visited.
    pub(crate) visits: Vec<Sample>,
    /// The timeouts that the program has set, in nanoseconds.
    pub(crate) timeouts: Vec<u64>,
    /// The time during which the run has random faults. A branch can begin only then.
    #[serde(rename = "window")]
    pub(crate) fault_window: Range<u64>,
    /// See [`CoverageRecorder::work`](rumormill_sim::shard::coverage::CoverageRecorder::work).
    pub(crate) work: u64,
}

impl Reached {
    pub(super) const fn nothing(path: Path, peers: u32) -> Self {
        Self { path, peers, hits: Vec::new(), visits: Vec::new(), timeouts: Vec::new(), fault_window: 0..0, work: 0 }
    }
}

/// A point of a run at which a peer has reached a value, and from which a branch can begin.
#[derive(Clone)]
pub(crate) struct Moment {
    pub(crate) path: Arc<Path>,
    pub(crate) time: u64,
    pub(crate) peer: u32,
    /// The site that the peer is visiting, if the value is a site.
    pub(crate) visit: Option<Site>,
    /// How complex the run is up to there.
    cost: u64,
}

/// What the corpus knows about one value of an item.
#[derive(Default)]
struct Cell {
    /// The number of runs that have reached this value or, for a site, the number of visits.
    count: u64,
    /// The number of times that the search has gone back to this value.
    chosen: u64,
    /// Moments at which the value was reached, each from a different seed.
    moments: Vec<Moment>,
    /// Whether the value is code that runs no longer report.
    is_common: bool,
}

impl Cell {
    /// Returns the cell's priority. The lowest is chosen first. A value that was reached once gets three tries before
    /// one that was reached a thousand times gets one.
    fn rank(&self) -> u64 {
        (self.chosen + 1).pow(2) * u64::from(1 + self.count.ilog2())
    }

    /// Adds a moment. If the cell has one of the same seed, or is full, the new moment competes with a stored one.
    fn offer(&mut self, moment: Moment, rng: &mut Rng) {
        let rival = match self.moments.iter().position(|stored| stored.path.seed == moment.path.seed) {
            Some(position) => position,
            None if self.moments.len() == MOMENTS_MAX => rng.below(MOMENTS_MAX as u64) as usize,
            None => {
                self.moments.push(moment);
                return;
            }
        };
        if moment.cost < self.moments[rival].cost || rng.chance(REPLACEMENT_CHANCE) {
            self.moments[rival] = moment;
        }
    }

    /// Chooses the cheaper of two random moments.
    fn choose_moment(&mut self, rng: &mut Rng) -> Option<Moment> {
        self.chosen += 1;
        let first = rng.choose(&self.moments)?;
        let second = rng.choose(&self.moments)?;
        let cheaper = if second.cost < first.cost { second } else { first };
        Some(cheaper.clone())
    }
}

/// The values of one coverage item.
#[derive(Default)]
struct Item {
    /// The cells, in the order in which their values were discovered.
    cells: Vec<Cell>,
    /// The position of each cell, by the key of its value.
    index: Sparse<usize>,
    /// The positions of the cells that have a moment.
    usable: Vec<usize>,
}

impl Item {
    /// Counts a value, and returns the position of its cell. Returns `None` if the value is new and the item is full.
    fn count(&mut self, key: u64, count: u64) -> Option<usize> {
        if self.cells.len() < CELLS_MAX && !self.index.contains_key(&key) {
            self.index.insert(key, self.cells.len());
            self.cells.push(Cell::default());
        }
        let position = *self.index.get(&key)?;
        self.cells[position].count += count;
        Some(position)
    }

    /// Counts a value that a run has reached, offers its moment to its cell, and returns whether the value is new.
    fn add(&mut self, key: u64, count: u64, moment: Option<Moment>, rng: &mut Rng) -> bool {
        let Some(position) = self.count(key, count) else { return false };
        let cell = &mut self.cells[position];
        if let Some(moment) = moment {
            if cell.moments.is_empty() {
                self.usable.push(position);
            }
            cell.offer(moment, rng);
        }
        cell.count == count
    }

    /// Samples a few values, and chooses a moment of the one with the lowest [rank](Cell::rank).
    fn choose_rare(&mut self, rng: &mut Rng) -> Option<Moment> {
        let further_candidates = rng.below(CANDIDATES_MAX);
        let mut rarest = *rng.choose(&self.usable)?;
        for _ in 0..further_candidates {
            let candidate = *rng.choose(&self.usable)?;
            if self.cells[candidate].rank() < self.cells[rarest].rank() {
                rarest = candidate;
            }
        }
        self.cells[rarest].choose_moment(rng)
    }

    /// Marks the values that at least `runs` runs have reached as common, and forgets their moments. Returns the keys
    /// of those that were not common before.
    fn take_common(&mut self, runs: u64) -> Vec<u64> {
        let mut keys = Vec::new();
        for (&key, &position) in self.index.iter() {
            let cell = &mut self.cells[position];
            if cell.count >= runs && !cell.is_common {
                cell.is_common = true;
                cell.moments = Vec::new();
                keys.push(key);
            }
        }
        self.usable.retain(|&position| !self.cells[position].is_common);
        keys
    }

    /// Returns the key and the count of each value, in the order of discovery.
    fn covered(&self) -> Vec<(u64, u64)> {
        let mut values = vec![(0, 0); self.cells.len()];
        for (&key, &position) in self.index.iter() {
            values[position] = (key, self.cells[position].count);
        }
        values
    }
}

/// Returns the item at a position, and adds empty items up to there if necessary.
fn item_at(items: &mut Vec<Item>, position: usize) -> &mut Item {
    if items.len() <= position {
        items.resize_with(position + 1, Item::default);
    }
    &mut items[position]
}

/// (value, run count) pairs in discovery order, indexed by cluster size and then by coverage item.
pub(crate) type Covered = BTreeMap<u32, Vec<Vec<(u64, u64)>>>;

/// All that the runs of a search have reached.
#[derive(Default)]
pub(crate) struct Corpus {
    /// Coverage by cluster size, then by [`Hit::item`]. A state common in large clusters can be rare in small ones.
    by_size: BTreeMap<u32, Vec<Item>>,
    /// The sites that servers have visited, in up to [`SITE_ITEMS`] items.
    sites: Vec<Item>,
    /// The timeouts that the program has set, by their [magnitudes](magnitude).
    timeouts: BTreeMap<u64, u64>,
    /// The item whose values are [code](super::CodeGuidance).
    code_item: Option<usize>,
    pub(crate) growth: Growth,
}

impl Corpus {
    pub(crate) fn new(code_item: Option<usize>) -> Self {
        Self { code_item, ..Self::default() }
    }

    /// Adds what a run has reached, and returns its novelty: about the number of new values.
    pub(crate) fn add(&mut self, reached: Reached, rng: &mut Rng) -> u64 {
        let Reached { path, peers, hits, visits, timeouts, fault_window, .. } = reached;
        let path = Arc::new(path);
        let mut new_situations = 0;
        let mut new_code = 0;

        let items = self.by_size.entry(peers).or_default();
        for Hit { item, key, time, peer, cost } in hits {
            let mut moment = None;
            if fault_window.contains(&time) {
                moment = Some(Moment { path: Arc::clone(&path), time, peer, visit: None, cost });
            }
            let is_new = item_at(items, item).add(key, 1, moment, rng);
            if Some(item) == self.code_item {
                new_code += u64::from(is_new);
            } else {
                new_situations += u64::from(is_new);
            }
        }
        for Sample { site, time, peer, key, count } in visits {
            let item = hash(&(site.kind() as u8, site.folder())) % SITE_ITEMS;
            let mut moment = None;
            if fault_window.contains(&time) {
                let cost = path.turns.len() as u64;
                moment = Some(Moment { path: Arc::clone(&path), time, peer, visit: Some(site), cost });
            }
            let is_new = item_at(&mut self.sites, item as usize).add(key, count, moment, rng);
            new_situations += u64::from(is_new);
        }
        for timeout in timeouts {
            self.timeouts.insert(magnitude(timeout), timeout);
        }

        self.growth.add_run(new_situations, new_code);
        // New code counts less, because one new path through a program has dozens of functions.
        new_situations + new_code.isqrt()
    }

    /// Whether the runs report the code that they reach.
    pub(crate) const fn has_code_item(&self) -> bool {
        self.code_item.is_some()
    }

    /// Returns the code that has become [common](COMMON_RUNS) since the last call.
    pub(crate) fn take_common_code(&mut self) -> Vec<u64> {
        let runs = self.growth.runs;
        self.take_code_reached_by(COMMON_RUNS.max(runs / COMMON_RUNS).min(runs))
    }

    /// Marks the code that at least `runs` runs have reached as common, and returns the part that was not so before.
    pub(crate) fn take_code_reached_by(&mut self, runs: u64) -> Vec<u64> {
        let Some(item) = self.code_item else { return Vec::new() };
        let mut code = Vec::new();
        for items in self.by_size.values_mut() {
            for key in item_at(items, item).take_common(runs) {
                code.push(Hit::value_of(item, key));
            }
        }
        code
    }

    /// Whether a branch can begin at some state.
    pub(crate) fn has_states(&self) -> bool {
        self.by_size.values().flatten().any(|item| !item.usable.is_empty())
    }

    /// Whether a branch can begin at some visit of a site.
    pub(crate) fn has_sites(&self) -> bool {
        self.sites.iter().any(|item| !item.usable.is_empty())
    }

    /// Chooses a moment at which a cluster of this size has reached a rare state.
    pub(crate) fn choose_state(&mut self, peers: u32, rng: &mut Rng) -> Option<Moment> {
        let items = self.by_size.get_mut(&peers)?;
        let mut weights = Vec::with_capacity(items.len());
        for (position, item) in items.iter().enumerate() {
            let weight_max = if position == ORDERS_ITEM { ORDERS_WEIGHT_MAX } else { ITEM_WEIGHT_MAX };
            weights.push((position, item.usable.len().min(weight_max) as u32));
        }
        let position = weighted(rng, &weights)?;
        items[position].choose_rare(rng)
    }

    /// Chooses a moment at which a server has visited a rare site.
    pub(crate) fn choose_site(&mut self, rng: &mut Rng) -> Option<Moment> {
        let mut weights = Vec::with_capacity(self.sites.len());
        for (position, item) in self.sites.iter().enumerate() {
            // The square root keeps large items from crowding out small ones.
            weights.push((position, item.usable.len().isqrt() as u32));
        }
        let position = weighted(rng, &weights)?;
        self.sites[position].choose_rare(rng)
    }

    /// Chooses one of the timeouts that the program has set, in nanoseconds.
    pub(crate) fn choose_timeout(&self, rng: &mut Rng) -> Option<u64> {
        let index = rng.below(self.timeouts.len().max(1) as u64);
        self.timeouts.values().nth(index as usize).copied()
    }

    /// Returns the cheapest run that has reached each value. Those of the rarest values come first.
    pub(crate) fn rarest_paths(&self) -> Vec<&Path> {
        let items = self.by_size.values().flatten().chain(&self.sites);
        let mut cells: Vec<&Cell> = items.flat_map(|item| &item.cells).collect();
        cells.sort_by_key(|cell| cell.count);
        let mut paths = Vec::new();
        for cell in cells {
            if let Some(cheapest) = cell.moments.iter().min_by_key(|moment| moment.cost) {
                paths.push(&*cheapest.path);
            }
        }
        paths
    }

    /// Returns the counts of all values, for [`Corpus::absorb`].
    pub(crate) fn covered(&self) -> Covered {
        let mut covered = Covered::new();
        for (&peers, items) in &self.by_size {
            covered.insert(peers, items.iter().map(Item::covered).collect());
        }
        covered
    }

    /// Merges the coverage counts of another search. Its moments are not imported.
    pub(crate) fn absorb(&mut self, covered: Covered) {
        for (peers, their_items) in covered {
            let items = self.by_size.entry(peers).or_default();
            for (position, values) in their_items.into_iter().enumerate() {
                for (key, runs) in values {
                    item_at(items, position).count(key, runs);
                }
            }
        }
    }

    /// Returns the number of distinct values seen for a coverage item.
    pub(crate) fn values(&self, item: usize) -> u64 {
        let keys: BTreeSet<_> = self.in_all_sizes(item).flat_map(|item| item.index.keys()).collect();
        keys.len() as u64
    }

    /// Returns the number of runs that satisfied the assertion that is this item.
    pub(crate) fn runs(&self, item: usize) -> u64 {
        self.in_all_sizes(item).flat_map(|item| &item.cells).map(|cell| cell.count).sum()
    }

    /// Returns the coverage of one item for each cluster size.
    fn in_all_sizes(&self, item: usize) -> impl Iterator<Item = &Item> {
        self.by_size.values().filter_map(move |items| items.get(item))
    }
}
