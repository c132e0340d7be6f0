//! The fault timeline, with each fault's peers resolved once for all shards.

use std::sync::{Arc, OnceLock};

use rumormill_core::plan::{Fault, Intercept, Peers};
use rumormill_core::time::nanos;
use serde::{Deserialize, Serialize};

/// A fault and its scheduled time.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// Virtual time in nanoseconds.
    pub at: u64,
    pub fault: Fault,
    /// Whether the final reads have generated it.
    #[serde(skip)]
    pub(crate) is_final: bool,
    seed: u64,
    peers: u32,
    #[serde(skip)]
    sets: OnceLock<Sets>,
}

/// The sets of peers that a fault's selectors resolve to.
#[derive(Debug)]
pub(crate) struct Sets {
    all: Vec<PeerSet>,
    /// For a partition, each peer's group, indexed by peer number. Peers in no group have group 0.
    group: Vec<u16>,
}

/// A bit set of peer numbers.
#[derive(Clone, Debug)]
pub(crate) struct PeerSet(Vec<u64>);

impl ScheduledFault {
    pub(crate) fn new(at: u64, fault: Fault, seed: u64, peers: u32) -> Self {
        Self { at, fault, is_final: false, seed, peers, sets: OnceLock::new() }
    }

    pub(crate) fn of_final_reads(self) -> Self {
        Self { is_final: true, ..self }
    }

    /// Returns the time at which a fault that has its own duration ends, and otherwise its time.
    pub(crate) fn end(&self) -> u64 {
        use Intercept::{DelayNext, DropFor, HoldFor};
        match self.fault {
            Fault::Intercept { action: DelayNext(length) | DropFor(length) | HoldFor(length), .. } => {
                self.at + nanos(length)
            }
            _ => self.at,
        }
    }

    /// Returns the peer set of each of the fault's selectors, in declaration order. They are resolved on first use.
    pub(crate) fn sets(&self) -> &Sets {
        self.sets.get_or_init(|| {
            let set = |peers: &Peers| PeerSet::new(&peers.resolve(self.seed, self.peers), self.peers);
            let all: Vec<PeerSet> = self.fault.peers().into_iter().map(set).collect();
            let group = match &self.fault {
                Fault::Partition { .. } => groups_of(&all, self.peers),
                _ => Vec::new(),
            };
            Sets { all, group }
        })
    }

    /// Returns whether the fault affects peers rather than links.
    pub(crate) fn affects_peers(&self) -> bool {
        !matches!(
            self.fault,
            Fault::Partition { .. }
                | Fault::Cut { .. }
                | Fault::Heal
                | Fault::Link { .. }
                | Fault::Conditions(_)
                | Fault::Set { .. }
                | Fault::Intercept { .. }
                | Fault::DropInFlight
                | Fault::Nat { .. }
                | Fault::FaultPoint { .. }
                | Fault::Strike { .. }
                | Fault::Reseed { .. }
        ) && !self.fault.is_scaffolding()
    }

    /// Returns whether the fault's first peer selector matches this peer.
    pub fn names(&self, number: u32) -> bool {
        self.sets().all.first().is_some_and(|set| set.contains(number))
    }
}

/// Returns the command line that the applied entries of a timeline have last set for a peer.
pub(crate) fn command_of(timeline: &[Arc<ScheduledFault>], happened: &[bool], peer: u32) -> Option<Vec<String>> {
    let commands = timeline.iter().zip(happened).filter_map(|(it, &happened)| match &it.fault {
        Fault::SetCommand { command, .. } if happened && it.names(peer) => Some((it.at, command)),
        _ => None,
    });
    commands.max_by_key(|(at, _)| *at).map(|(_, command)| command.clone())
}

fn groups_of(sets: &[PeerSet], peers: u32) -> Vec<u16> {
    let group = |number| sets.iter().position(|set| set.contains(number)).map_or(0, |at| at as u16 + 1);
    (0..=peers).map(group).collect()
}

impl Sets {
    pub(crate) fn all(&self) -> &[PeerSet] {
        &self.all
    }

    /// Returns whether the partition separates these peers.
    pub(crate) fn separates(&self, one: u32, other: u32) -> bool {
        self.group[one as usize] != self.group[other as usize]
    }
}

impl PeerSet {
    fn new(numbers: &[u32], peers: u32) -> Self {
        let mut words = vec![0; peers as usize / 64 + 1];
        numbers.iter().for_each(|&number| words[number as usize / 64] |= 1 << (number % 64));
        Self(words)
    }

    #[inline]
    pub(crate) fn contains(&self, number: u32) -> bool {
        self.0.get(number as usize / 64).is_some_and(|word| word >> (number % 64) & 1 == 1)
    }
}
