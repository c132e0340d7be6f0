//! Maelstrom's nemesis, which alternately starts and stops each kind of fault at random times.

use rumormill_core::plan::{DiskFate, Fault, Peers};
use rumormill_core::{Duration, Instant, Rng};

use super::{FaultKind, Options};

/// The start or the end of a fault.
#[derive(Clone, Debug)]
pub(super) struct Action {
    pub(super) kind: FaultKind,
    pub(super) is_start: bool,
    /// The indexes of the affected nodes. For a partition: one of its sides, or all nodes for a majorities ring.
    pub(super) targets: Vec<usize>,
    pub(super) faults: Vec<Fault>,
}

/// The schedule of one kind of fault.
struct Schedule {
    kind: FaultKind,
    next: Instant,
    /// The action that ends the active fault, if any.
    recovery: Option<Action>,
    /// One RNG per fault kind, so that a seed gives the same faults regardless of the order in which kinds become due.
    rng: Rng,
}

#[derive(Default)]
pub(super) struct Nemesis {
    schedules: Vec<Schedule>,
    interval: Duration,
    nodes: usize,
}

impl Nemesis {
    pub(super) fn new(options: &Options, now: Instant) -> Self {
        let interval = options.nemesis_interval;
        let nodes = options.nodes.len();
        let schedule = |&kind: &FaultKind| {
            let mut rng = Rng::new(!options.seed ^ ((kind as u64) << 32));
            // Schedule the first fault of each kind early enough to occur even in a short test.
            let next = now + rng.between(Duration::ZERO, interval.min(options.time_limit / 2));
            Schedule { kind, next, recovery: None, rng }
        };
        let possible = options.nemesis.iter().filter(|&&kind| kind != FaultKind::Partition || nodes > 1);
        Self { schedules: possible.map(schedule).collect(), interval, nodes }
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.schedules.iter().map(|schedule| schedule.next).min()
    }

    /// Returns the actions that are due.
    pub(super) fn poll(&mut self, now: Instant) -> Vec<Action> {
        let act = |schedule: &mut Schedule| {
            schedule.next = now + schedule.rng.between(Duration::ZERO, 2 * self.interval);
            schedule.recovery.take().unwrap_or_else(|| schedule.start(self.nodes))
        };
        self.schedules.iter_mut().filter(|schedule| schedule.next <= now).map(act).collect()
    }

    /// Stops the nemesis, and returns the actions that end the active faults.
    pub(super) fn stop(&mut self) -> Vec<Action> {
        self.schedules.drain(..).filter_map(|schedule| schedule.recovery).collect()
    }
}

impl Schedule {
    /// Draws a fault for a cluster of `count` nodes, choosing its targets as Jepsen does.
    fn start(&mut self, count: usize) -> Action {
        let kind = self.kind;
        let mut order = (0..count).collect::<Vec<_>>();
        self.rng.shuffle(&mut order);
        let any = 1 + self.rng.below(count as u64) as usize;
        let sizes: &[usize] = match kind {
            // A size of `count` selects Jepsen's majorities-ring partition, which needs at least four nodes.
            FaultKind::Partition => &[1, (count - 1) / 3, count / 2, if count > 3 { count } else { 1 }],
            _ => &[1, (count - 1) / 3, (count - 1) / 2, count / 2 + 1, count, any],
        };
        let (chosen, rest) = order.split_at(sizes[self.rng.below(sizes.len() as u64) as usize].max(1));
        let some = |nodes: &[usize]| Peers::Numbers(nodes.iter().map(|&node| node as u32 + 1).collect());
        let cut = |from: &[usize], to: &[usize]| Fault::Cut { from: some(from), to: some(to), both: true };
        let peers = some(chosen);
        let (faults, recovery) = match kind {
            FaultKind::Kill => {
                (vec![Fault::Crash { peers: peers.clone() }], Fault::Restart { peers, disk: DiskFate::Kept })
            }
            FaultKind::Pause => (vec![Fault::Pause { peers: peers.clone() }], Fault::Resume { peers }),
            // Majorities ring: each node can reach a majority, but no two nodes reach the same one.
            FaultKind::Partition if rest.is_empty() => {
                let reach = (count / 2).div_ceil(2);
                let far = |index: usize| &order[(index + reach + 1).min(count)..(index + count - reach).min(count)];
                let cuts = (0..count).filter(|&index| !far(index).is_empty());
                (cuts.map(|index| cut(&order[index..=index], far(index))).collect(), Fault::Heal)
            }
            FaultKind::Partition => (vec![cut(chosen, rest)], Fault::Heal),
        };
        self.recovery = Some(Action { kind, is_start: false, targets: chosen.into(), faults: vec![recovery] });
        Action { kind, is_start: true, targets: chosen.into(), faults }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_sides_are_nonempty_and_disjoint() {
        for (count, seed) in (2..10).flat_map(|count| (0..100).map(move |seed| (count, seed))) {
            let kind = FaultKind::Partition;
            let rng = Rng::new(seed);
            let faults = Schedule { kind, next: Instant::ZERO, recovery: None, rng }.start(count).faults;
            let separates = |fault: &Fault| {
                let Fault::Cut { from, to, .. } = fault else { return false };
                let [from, to] = [from, to].map(|side| side.resolve(0, count as u32));
                !from.is_empty() && !to.is_empty() && from.iter().all(|node| !to.contains(node))
            };
            assert!(!faults.is_empty() && faults.iter().all(separates), "{count} nodes, seed {seed}: {faults:?}");
        }
    }
}
