//! What all runs of an experiment's programs remember together: the outcomes of activations.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use super::cache::{Cache, Key};
use super::divergence::{self, Mark};
use crate::lock;
use crate::machine::activation::{Outcome, Question};
use crate::machine::preemption::KnownLoops;
use crate::tracer::Listings;

/// The outcomes of shared starts get this part of the memory, and so do all others. Apart, one seed's own work cannot
/// evict the start of the next. Some are kept under any budget, since they also reveal nondeterminism.
const OUTCOMES_SHARE: usize = 8;
const OUTCOME_BYTES_MIN: usize = 16 << 20;

pub(crate) struct Memo {
    pub budget: usize,
    /// The number of threads that have snapshots of their own.
    pub supervisors: AtomicUsize,
    entries: Mutex<Entries>,
    pub listings: Listings,
    pub loops: Mutex<KnownLoops>,
    /// Why a snapshot has failed, by the host's name.
    pub obstacles: Mutex<BTreeMap<String, String>>,
}

#[derive(Default)]
struct Entries {
    shared: Cache<Entry>,
    own: Cache<Entry>,
}

impl Entries {
    fn get(&mut self, key: Key) -> Option<&Entry> {
        self.shared.get(key).or_else(|| self.own.get(key))
    }
}

/// What a host does after some inputs.
#[derive(Clone)]
pub(crate) enum Entry {
    /// It asks this. The answer is its next input.
    Asks(Question),
    /// It ends the activation, with this hash of its calls, and a mark of each. A cold run leaves no more than that.
    Ends { calls: u64, marks: Arc<[Mark]>, outcome: Option<Arc<Outcome>> },
}

impl Memo {
    pub fn new(budget: usize) -> Self {
        Self {
            budget,
            supervisors: AtomicUsize::new(0),
            entries: Mutex::default(),
            listings: Listings::default(),
            loops: Mutex::default(),
            obstacles: Mutex::default(),
        }
    }

    /// Returns the memory for the snapshots of one supervisor.
    pub fn snapshot_budget(&self) -> usize {
        (self.budget - 2 * (self.budget / OUTCOMES_SHARE)) / self.supervisors.load(Relaxed).max(1)
    }

    pub fn get(&self, key: Key) -> Option<Entry> {
        lock(&self.entries).get(key).cloned()
    }

    /// Adds what a host has done, or says how that differs from an earlier run.
    pub fn add(&self, key: Key, entry: Entry, is_shared: bool) -> Result<(), String> {
        let bytes = match &entry {
            Entry::Ends { marks, outcome, .. } => size_of_val(&**marks) + outcome.as_ref().map_or(0, |it| it.bytes()),
            Entry::Asks(_) => 0,
        };
        let mut entries = lock(&self.entries);
        let is_new = match (entries.get(key), &entry) {
            (None, _) => true,
            (Some(Entry::Asks(known)), Entry::Asks(question)) if known == question => false,
            (Some(Entry::Ends { calls: known, outcome, .. }), Entry::Ends { calls, .. }) if known == calls => {
                outcome.is_none()
            }
            (Some(earlier), _) => return Err(divergence::describe(earlier, &entry)),
        };
        if is_new {
            let cache = if is_shared { &mut entries.shared } else { &mut entries.own };
            cache.insert(key, entry, bytes, OUTCOME_BYTES_MIN.max(self.budget / OUTCOMES_SHARE));
        }
        Ok(())
    }
}
