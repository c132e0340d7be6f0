//! The fault injector, which emulates latency, loss, duplication, reordering, partitions and cuts on the loopback
//! interface. It decides each message's fate once, at the sender.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, Latency, Network, Peers};
use rumormill_core::{Instant, Rng};

/// The drop reason for a message that crosses a partition or a cut link.
const CUT: &str = "partitioned";

const LOST: &str = "random loss";

/// One process's view of the emulated network.
#[derive(Debug)]
pub(crate) struct FaultInjector {
    seed: u64,
    peers: u32,
    network: Network,
    /// The partition group of each peer, indexed by peer number. `None` if there is no partition.
    partition: Option<Vec<u32>>,
    cuts: Vec<(Set, Set)>,
    /// Per-link conditions as (senders, receivers, conditions). The last match wins, and `None` means the defaults.
    links: Vec<(Set, Set, Option<Conditions>)>,
    rng: Rng,
    /// When each bandwidth-limited link will have drained its queue. Receiver 0 denotes the sender's shared uplink.
    busy_until: BTreeMap<(u32, u32), Instant>,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Decision {
    /// The message is dropped, for this reason.
    Lost(&'static str),
    Delivered(Delivery),
}

/// The timing of a message that is delivered.
#[derive(Debug, PartialEq)]
pub(crate) struct Delivery {
    pub delay: Duration,
    /// Whether later messages on the same link may overtake this one.
    pub overtaken: bool,
    /// The delay of the second copy, if the message is duplicated.
    pub duplicate: Option<Duration>,
}

/// A set of peers, indexed by peer number.
type Set = Vec<bool>;

impl FaultInjector {
    /// Creates an injector without active faults. `salt` gives each process its own random sequence.
    pub fn new(network: Network, seed: u64, peers: u32, salt: u64) -> Self {
        Self {
            seed,
            peers,
            network,
            partition: None,
            cuts: Vec::new(),
            links: Vec::new(),
            rng: Rng::new(seed ^ salt),
            busy_until: BTreeMap::new(),
        }
    }

    /// Applies a network fault, and ignores other faults.
    pub fn apply(&mut self, fault: &Fault) {
        match fault {
            Fault::Partition { groups } => {
                let rest = groups.len() as u32;
                let mut group_of = vec![rest; self.peers as usize + 1];
                // In reverse, so that a peer listed in several groups ends up in the first.
                for (group, peers) in (0..rest).zip(groups).rev() {
                    for peer in peers.resolve(self.seed, self.peers) {
                        group_of[peer as usize] = group;
                    }
                }
                self.partition = Some(group_of);
            }
            Fault::Cut { from, to, both } => {
                let (from, to) = (self.set(from), self.set(to));
                if *both {
                    self.cuts.push((to.clone(), from.clone()));
                }
                self.cuts.push((from, to));
            }
            Fault::Heal => {
                self.partition = None;
                self.cuts.clear();
                self.links.clear();
            }
            Fault::Link { from, to, conditions } => {
                let (from, to) = (self.set(from), self.set(to));
                self.links.retain(|(known_from, known_to, _)| (known_from, known_to) != (&from, &to));
                self.links.push((from, to, *conditions));
            }
            Fault::Conditions(conditions) => self.network.conditions = *conditions,
            _ => {}
        }
    }

    fn set(&self, peers: &Peers) -> Set {
        let mut set = vec![false; self.peers as usize + 1];
        peers.resolve(self.seed, self.peers).into_iter().for_each(|peer| set[peer as usize] = true);
        set
    }

    /// Decides whether a message of `bytes` bytes from peer number `from` to `to` is delivered, and when.
    pub fn decide(&mut self, from: u32, to: u32, bytes: usize, now: Instant) -> Decision {
        let on_link = |(senders, receivers): (&Set, &Set)| senders[from as usize] && receivers[to as usize];
        if self.partition.as_ref().is_some_and(|group_of| group_of[from as usize] != group_of[to as usize]) {
            return Decision::Lost(CUT);
        }
        if self.cuts.iter().any(|(senders, receivers)| on_link((senders, receivers))) {
            return Decision::Lost(CUT);
        }
        let special = self.links.iter().rev().find(|(senders, receivers, _)| on_link((senders, receivers)));
        let conditions = special.and_then(|(_, _, conditions)| *conditions).unwrap_or(self.network.conditions);
        if self.chance(conditions.loss) {
            return Decision::Lost(LOST);
        }
        let line = self.queueing(from, 0, bytes, conditions.upload, now);
        let queued = line + self.queueing(from, to, bytes, conditions.bandwidth, now + line);
        let mut delay = self.latency(from, to) + conditions.delay + queued;
        let overtaken = self.chance(conditions.reordering);
        if overtaken {
            delay += self.rng.between(Duration::ZERO, conditions.reordering_by);
        }
        let duplicate = self.chance(conditions.duplication).then(|| self.latency(from, to) + conditions.delay + queued);
        Decision::Delivered(Delivery { delay, overtaken, duplicate })
    }

    fn chance(&mut self, probability: f64) -> bool {
        probability > 0.0 && self.rng.unit() < probability
    }

    /// Returns a message's queueing delay plus its transmission delay.
    fn queueing(&mut self, from: u32, to: u32, bytes: usize, bandwidth: Option<u64>, now: Instant) -> Duration {
        let Some(bits_per_second) = bandwidth else {
            return Duration::ZERO;
        };
        let own_ns = bytes as u128 * 8 * 1_000_000_000 / u128::from(bits_per_second.max(1));
        let own = Duration::from_nanos(u64::try_from(own_ns).unwrap_or(u64::MAX));
        let busy_until = self.busy_until.entry((from, to)).or_default();
        *busy_until = now.max(*busy_until) + own;
        busy_until.since(now)
    }

    fn latency(&mut self, from: u32, to: u32) -> Duration {
        match &self.network.latency {
            Latency::Constant(span) => *span,
            Latency::Uniform { min, max } => self.rng.between(*min, *max),
            Latency::LogNormal { min, median, sigma } => {
                // The Box-Muller transform (Annals of Mathematical Statistics, 1958).
                let (radius, angle) = (1.0 - self.rng.unit(), self.rng.unit());
                let normal = (-2.0 * radius.ln()).sqrt() * (std::f64::consts::TAU * angle).cos();
                let seconds = median.as_secs_f64() * (sigma * normal).exp();
                *min + Duration::try_from_secs_f64(seconds).unwrap_or(Duration::from_secs(3600))
            }
            Latency::Matrix(matrix) | Latency::Sites { matrix, .. } => {
                let place = cell(from, to, matrix.sites);
                let round_trip = matrix.round_trip_us.get(place).copied().unwrap_or_default();
                Duration::from_nanos(u64::from(round_trip) * 500)
            }
            Latency::Regions(regions) => {
                let place = cell(from, to, regions.names.len() as u32);
                let span = regions.latency.get(place).copied().unwrap_or_default();
                let jitter = (self.rng.unit() * regions.jitter).max(0.0);
                span + Duration::try_from_secs_f64(span.as_secs_f64() * jitter).unwrap_or_default()
            }
            // An unknown latency model adds no delay, rather than a wrong one.
            _ => Duration::ZERO,
        }
    }
}

/// Returns the index into a row-major `sites` by `sites` latency matrix for a message from `from` to `to`.
fn cell(from: u32, to: u32, sites: u32) -> usize {
    let site = |peer: u32| (peer.saturating_sub(1) % sites.max(1)) as usize;
    site(from) * sites as usize + site(to)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::plan::{Matrix, Regions};
    use std::sync::Arc;

    fn injector_with(latency: Latency, conditions: Conditions) -> FaultInjector {
        FaultInjector::new(Network { latency, conditions }, 7, 10, 1)
    }

    fn ideal() -> FaultInjector {
        injector_with(Latency::Constant(Duration::ZERO), Conditions::default())
    }

    fn decide(injector: &mut FaultInjector, from: u32, to: u32) -> Decision {
        injector.decide(from, to, 100, Instant::ZERO)
    }

    fn arrives(injector: &mut FaultInjector, from: u32, to: u32) -> bool {
        matches!(decide(injector, from, to), Decision::Delivered(_))
    }

    #[test]
    fn partition_isolates_groups_until_healed() {
        let mut injector = ideal();
        let groups = vec![Peers::Numbers(vec![1, 2]), Peers::Numbers(vec![2, 3])];
        injector.apply(&Fault::Partition { groups });
        assert!(arrives(&mut injector, 1, 2) && arrives(&mut injector, 4, 9));
        assert_eq!(decide(&mut injector, 2, 3), Decision::Lost(CUT), "2 belongs to the first group");
        assert_eq!(decide(&mut injector, 1, 4), Decision::Lost(CUT));
        injector.apply(&Fault::Heal);
        assert!(arrives(&mut injector, 2, 3) && arrives(&mut injector, 1, 4));
    }

    #[test]
    fn link_cut_blocks_one_or_both_directions() {
        let mut injector = ideal();
        let cut = |both| Fault::Cut { from: Peers::Numbers(vec![1]), to: Peers::Numbers(vec![2]), both };
        injector.apply(&cut(false));
        assert_eq!(decide(&mut injector, 1, 2), Decision::Lost(CUT));
        assert!(arrives(&mut injector, 2, 1));
        injector.apply(&cut(true));
        assert_eq!(decide(&mut injector, 2, 1), Decision::Lost(CUT));
    }

    #[test]
    fn link_conditions_override_the_network_conditions() {
        let lossy = Conditions { loss: 1.0, ..Conditions::default() };
        let mut injector = injector_with(Latency::Constant(Duration::ZERO), lossy);
        let (from, to) = (Peers::Numbers(vec![1]), Peers::All);
        let clear = Some(Conditions::default());
        injector.apply(&Fault::Link { from: from.clone(), to: to.clone(), conditions: clear });
        assert!(arrives(&mut injector, 1, 2));
        assert_eq!(decide(&mut injector, 2, 1), Decision::Lost(LOST));
        injector.apply(&Fault::Link { from, to, conditions: None });
        assert_eq!(decide(&mut injector, 1, 2), Decision::Lost(LOST));
        injector.apply(&Fault::Conditions(Conditions::default()));
        assert!(arrives(&mut injector, 1, 2));
    }

    #[test]
    fn resetting_one_link_overrides_conditions_set_for_all_links() {
        let lossy = Some(Conditions { loss: 1.0, ..Conditions::default() });
        let mut injector = ideal();
        injector.apply(&Fault::Link { from: Peers::All, to: Peers::All, conditions: lossy });
        let (from, to) = (Peers::Numbers(vec![1]), Peers::Numbers(vec![2]));
        injector.apply(&Fault::Link { from, to, conditions: None });
        assert!(arrives(&mut injector, 1, 2));
        assert_eq!(decide(&mut injector, 2, 1), Decision::Lost(LOST));
    }

    #[test]
    fn loss_and_duplication_occur_at_the_configured_rates() {
        let conditions = Conditions { loss: 0.3, duplication: 0.2, ..Conditions::default() };
        let mut injector = injector_with(Latency::Constant(Duration::ZERO), conditions);
        let (mut lost, mut doubled) = (0, 0);
        for _ in 0..20_000 {
            match decide(&mut injector, 1, 2) {
                Decision::Lost(_) => lost += 1,
                Decision::Delivered(delivery) => doubled += u32::from(delivery.duplicate.is_some()),
            }
        }
        assert!((5_700..6_300).contains(&lost), "{lost} of 20000");
        assert!((2_600..3_000).contains(&doubled), "{doubled} of 14000");
    }

    #[test]
    fn messages_queue_on_a_bandwidth_limited_link() {
        let conditions = Conditions { bandwidth: Some(8_000), ..Conditions::default() };
        let mut injector = injector_with(Latency::Constant(Duration::ZERO), conditions);
        for expected_ms in [100, 200, 300] {
            let Decision::Delivered(delivery) = decide(&mut injector, 1, 2) else { panic!("lost") };
            assert_eq!(delivery.delay, Duration::from_millis(expected_ms));
        }
        let Decision::Delivered(delivery) = decide(&mut injector, 2, 1) else { panic!("lost") };
        assert_eq!(delivery.delay, Duration::from_millis(100), "the opposite direction is a separate link");
    }

    #[test]
    fn all_links_of_a_peer_share_its_upload_bandwidth() {
        let conditions = Conditions { upload: Some(8_000), ..Conditions::default() };
        let mut injector = injector_with(Latency::Constant(Duration::ZERO), conditions);
        for (from, to, expected_ms) in [(1, 2, 100), (1, 3, 200), (1, 4, 300), (2, 3, 100)] {
            let Decision::Delivered(delivery) = decide(&mut injector, from, to) else { panic!("lost") };
            assert_eq!(delivery.delay, Duration::from_millis(expected_ms));
        }
    }

    #[test]
    fn sampled_latencies_match_the_configured_model() {
        let matrix = Matrix { sites: 2, round_trip_us: vec![2, 20, 40, 4] };
        let mut injector = injector_with(Latency::Matrix(Arc::new(matrix)), Conditions::default());
        assert_eq!(injector.latency(1, 2), Duration::from_micros(10));
        assert_eq!(injector.latency(2, 3), Duration::from_micros(20));
        assert_eq!(injector.latency(1, 3), Duration::from_micros(1));
        let milliseconds = [1, 80, 80, 1].map(Duration::from_millis).to_vec();
        let regions = Regions { names: vec!["a".into(), "b".into()], latency: milliseconds, jitter: 0.1 };
        let mut injector = injector_with(Latency::Regions(Arc::new(regions)), Conditions::default());
        assert!((80..=88).contains(&injector.latency(1, 2).as_millis()));
        let median = Duration::from_millis(50);
        let model = Latency::LogNormal { min: Duration::from_millis(5), median, sigma: 0.5 };
        let mut injector = injector_with(model, Conditions::default());
        let mut drawn: Vec<Duration> = (0..2_001).map(|_| injector.latency(1, 2)).collect();
        drawn.sort();
        assert!((51..=59).contains(&drawn[1_000].as_millis()), "{:?}", drawn[1_000]);
    }
}
