//! Maelstrom's nemesis: at random times, it starts a fault of one kind or ends it.

use rumormill_core::plan::{DiskFate, Fault, Peers};
use rumormill_core::{Duration, Instant, Rng};

use super::{FaultKind, Options};

pub(super) struct Nemesis {
    /// For each kind, the fault that ends it while it is active.
    kinds: Vec<(FaultKind, Option<Fault>)>,
    interval: Duration,
    nodes: u32,
    pub(super) next: Instant,
    rng: Rng,
}

impl Nemesis {
    pub(super) fn new(options: &Options, now: Instant) -> Self {
        let (mut rng, interval) = (Rng::new(!options.seed), options.nemesis_interval);
        let kinds: Vec<_> = options.nemesis.iter().map(|&kind| (kind, None)).collect();
        // The first fault comes within the test, however short that is.
        let first = rng.between(Duration::ZERO, interval.min(options.time_limit / 2));
        let next = if kinds.is_empty() { Instant::MAX } else { now + first };
        Self { kinds, interval, nodes: options.nodes.len() as u32, next, rng }
    }

    /// Returns the faults that are due.
    pub(super) fn poll(&mut self, now: Instant) -> Vec<Fault> {
        if now < self.next {
            return Vec::new();
        }
        self.next = now + self.rng.between(Duration::ZERO, 2 * self.interval);
        let index = self.rng.below(self.kinds.len() as u64) as usize;
        let (kind, recovery) = &mut self.kinds[index];
        if let Some(recovery) = recovery.take() {
            return vec![recovery];
        }
        let mut order: Vec<u32> = (1..=self.nodes).collect();
        self.rng.shuffle(&mut order);
        let (count, some) = (order.len(), |nodes: &[u32]| Peers::Numbers(nodes.into()));
        let sizes =
            [1, (count - 1) / 3, (count - 1) / 2, count / 2 + 1, count, 1 + self.rng.below(count as u64) as usize];
        let choice = self.rng.below(if *kind == FaultKind::Partition { 4 } else { 6 }) as usize;
        let (chosen, rest) = order.split_at(sizes[choice].max(1));
        let peers = some(chosen);
        let (faults, ends) = match kind {
            FaultKind::Kill => {
                (vec![Fault::Crash { peers: peers.clone() }], Fault::Restart { peers, disk: DiskFate::Kept })
            }
            FaultKind::Pause => (vec![Fault::Pause { peers: peers.clone() }], Fault::Resume { peers }),
            // A ring in which each node reaches a different majority.
            FaultKind::Partition if choice == 3 && count > 3 => {
                let reach = (count / 2).div_ceil(2);
                let far = |index: usize| &order[(index + reach + 1).min(count)..(index + count - reach).min(count)];
                let cuts = (0..count).filter(|&index| !far(index).is_empty());
                let cut = |index| Fault::Cut { from: some(&order[index..=index]), to: some(far(index)), both: true };
                (cuts.map(cut).collect(), Fault::Heal)
            }
            FaultKind::Partition if rest.is_empty() => return Vec::new(),
            FaultKind::Partition => (vec![Fault::Cut { from: peers, to: some(rest), both: true }], Fault::Heal),
        };
        *recovery = Some(ends);
        faults
    }

    /// Stops the nemesis, and returns the faults that end the active ones.
    pub(super) fn stop(&mut self) -> Vec<Fault> {
        self.next = Instant::MAX;
        self.kinds.iter_mut().filter_map(|(_, recovery)| recovery.take()).collect()
    }
}
