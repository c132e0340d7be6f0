//! Records the coverage of one run: assertions, abstract states, changes of fields, and message orderings at each peer.

pub(crate) mod fields;

use std::sync::Arc;

use rumormill_core::coverage::{Coverage, Probe, hash};
use rumormill_core::property::{Peer, World};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;
use rumormill_core::trace::{Kind, REACHED};
use rumormill_core::{Instant, Protocol, Seat, Wire};

use super::Shard;
use super::buffer::Effect;
use crate::event::{Layout, Simulable};
use crate::monitor::Cells;
use crate::panics::catch;
use crate::peers::Sparse;
use fields::{FieldChanges, ReadFields};

/// The maximum number of distinct values that one run records.
const HITS_MAX: usize = 1 << 16;

/// A shorter timer, in nanoseconds, is no timeout.
const TIMEOUT_MIN: u64 = 5_000_000;

/// The first time that a run reached a given value of a coverage item.
#[derive(Clone, Copy, serde::Serialize, serde::Deserialize)]
pub struct Hit {
    /// The coverage item's 1-based position in the protocol's list, or 0 for message orderings. Changes of fields
    /// come after the list.
    pub item: usize,
    /// A hash of the item and its value.
    pub key: u64,
    /// The virtual time of the activation, in nanoseconds.
    pub time: u64,
    /// The peer that was activated.
    pub peer: u32,
    /// A measure of how complex the run was up to this point. It grows with the numbers of events and faults.
    pub cost: u64,
}

impl Hit {
    fn key_of(item: usize, value: u64) -> u64 {
        value.wrapping_add(mix(item as u64))
    }

    /// The inverse of `Hit::key_of`.
    pub fn value_of(item: usize, key: u64) -> u64 {
        key.wrapping_sub(mix(item as u64))
    }
}

/// Records the coverage values that one run reaches, the timeouts that its peers set, and its work.
pub struct CoverageRecorder<P: Protocol> {
    items: Arc<[Coverage<P>]>,
    /// For each peer, hashes of the last state that it entered and of its last step.
    last: Vec<(u64, u64)>,
    /// The tracker of changes in the fields of the peers' states, if coverage is derived from those.
    pub fields: Option<FieldChanges<P>>,
    /// Returns the work of a peer since its start, if its activations differ much in that. And the last such readings.
    pub(crate) gauge: Option<fn(&P) -> u64>,
    readings: Vec<u64>,
    seen: Sparse<()>,
    /// The first hit of each value, in the order of occurrence.
    pub hits: Vec<Hit>,
    /// One timeout of each [`magnitude`] that the peers have set.
    pub timeouts: Vec<u64>,
    /// A measure of the CPU time, which is the same on every machine.
    pub work: u64,
    /// Whether it records nothing but the work.
    pub is_paused: bool,
}

/// Returns the same number for timeouts that differ by little, such as by a random jitter.
pub const fn magnitude(timeout: u64) -> u64 {
    let shift = (timeout | 4).ilog2() - 2;
    timeout >> shift << shift
}

impl<P: Protocol> CoverageRecorder<P> {
    pub(crate) fn new(items: Arc<[Coverage<P>]>, read_fields: Option<ReadFields<P>>, peers: u32) -> Self {
        let fields = read_fields.map(|read| FieldChanges::new(read, peers));
        Self {
            items,
            last: vec![(0, 0); peers as usize],
            fields,
            gauge: None,
            readings: vec![0; peers as usize],
            seen: Sparse::default(),
            hits: Vec::new(),
            timeouts: Vec::new(),
            work: 0,
            is_paused: false,
        }
    }

    /// Returns a coverage recorder for a branch of this run, with no hits recorded yet.
    pub fn fork(&self) -> Self {
        Self {
            last: self.last.clone(),
            gauge: self.gauge,
            readings: self.readings.clone(),
            fields: self.fields.as_ref().map(FieldChanges::fork),
            ..Self::new(Arc::clone(&self.items), None, 0)
        }
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Records coverage for the current activation. `input` is the kind of the received message, if any.
    pub(super) fn cover(&mut self, time: u64, index: usize, input: &str, wrote: bool) {
        let Some(recorder) = self.coverage.as_deref_mut() else { return };
        let CoverageRecorder { items, last, fields, gauge, readings, seen, hits, timeouts, work, is_paused } = recorder;
        let reading = gauge.map_or(0, |gauge| gauge(&self.cells[index].state));
        *work += 1 + reading.checked_sub(std::mem::replace(&mut readings[index], reading)).unwrap_or(reading);
        let (peerid, cost) = (index as u32 + 1, self.tally.events.saturating_mul(self.faults + 4));
        let mut record = |item: usize, value: u64| {
            let key = Hit::key_of(item, value);
            if !*is_paused && hits.len() < HITS_MAX && seen.insert(key, ()).is_none() {
                hits.push(Hit { item, key, time, peer: peerid, cost });
            }
        };
        let ((state, previous), mut output) = (&mut last[index], "");
        let state_before = *state;
        for effect in &self.effects {
            match effect {
                Effect::Send { message, .. } if output.is_empty() => output = message.former_kind(),
                Effect::SetTimer { after, .. } => {
                    let timeout = nanos(*after);
                    if timeout >= TIMEOUT_MIN && timeouts.iter().all(|known| magnitude(*known) != magnitude(timeout)) {
                        timeouts.push(timeout);
                    }
                }
                Effect::Observe(observed) if observed.kind == Kind::Entered => *state = hash(&observed.name),
                Effect::Observe(observed) if observed.kind == Kind::Note && observed.name == REACHED => {
                    let declared = items.iter().position(|item| item.name == observed.text);
                    declared.into_iter().for_each(|item| record(item + 1, 0));
                }
                _ => {}
            }
        }
        // Identify the step by a hash of the peer's state, input, output and whether it wrote. Skip timers that have no
        // visible effect.
        if wrote || !input.is_empty() || !output.is_empty() {
            let step = hash(&(*state, input, output, wrote));
            record(0, step ^ std::mem::replace(previous, step).rotate_left(1));
        }
        if let Some(fields) = fields {
            let cause = hash(input);
            fields.update(index, &self.cells[index].state, |change| record(items.len() + 1, change ^ cause));
        }
        let has_changed = wrote || *state != state_before;
        let is_due =
            |item: &Coverage<P>| !matches!(item.probe, Probe::Reachable) && (has_changed || !item.is_after_changes);
        if *is_paused || !items.iter().any(is_due) {
            return;
        }
        let (time, seat) = (Instant::from_nanos(time), Seat { peerid, peers: self.shared.peers });
        let peer = Peer { seat, is_up: true, state: &self.cells[index].state, config: &*self.config, time };
        let cells = Cells(&self.cells);
        let world = World::new(time, self.shared.seed, &*self.config, &cells);
        let evaluated = catch(|| {
            for (item, coverage) in items.iter().enumerate().filter(|(_, item)| is_due(item)) {
                if let Probe::Sometimes(abstraction) | Probe::States(abstraction) = &coverage.probe {
                    abstraction(&peer, &world, &mut |value| record(item + 1, value));
                }
            }
        });
        if let Err(complaint) = evaluated {
            self.failure.get_or_insert(complaint.blaming("a function of Launch::coverage"));
        }
    }
}
