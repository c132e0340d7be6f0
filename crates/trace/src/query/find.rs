//! Looks up events by id.

use std::collections::HashMap;
use std::sync::Arc;

use rumormill_core::trace::{Event, EventId};

use super::count;
use crate::Run;
use crate::batch::Batch;
use crate::hash::FastSet;
use crate::run::Segment;
use crate::segment::{Projection, SegmentReader};

/// Maximum number of ids in one lookup.
pub const FIND_MAX: usize = 1000;

/// A min/max index of a segment's event sequence numbers, for each hash bucket of peers. Sequence numbers grow with
/// time, so most lookups match only one segment.
#[derive(Debug)]
pub(crate) struct SegmentIndex([(u64, u64); BUCKETS]);

/// The number of buckets in a segment index. At 16 bytes each, an index takes 4 KiB.
const BUCKETS: usize = 256;

impl SegmentIndex {
    fn of(ids: &[EventId]) -> Self {
        let mut buckets = [(u64::MAX, 0); BUCKETS];
        for &id in ids {
            let (least, most) = &mut buckets[id.peerid() as usize % BUCKETS];
            (*least, *most) = ((*least).min(count(id)), (*most).max(count(id)));
        }
        Self(buckets)
    }

    fn may_have(&self, id: EventId) -> bool {
        let (least, most) = self.0[id.peerid() as usize % BUCKETS];
        (least..=most).contains(&count(id))
    }
}

impl Segment {
    /// Returns the segment's event ids in row order, stopping at the first corrupt batch.
    fn ids(&self) -> Vec<EventId> {
        let mut ids = Vec::new();
        let Ok(mut reader) = SegmentReader::open(&self.path, Projection::IDS) else { return ids };
        let mut batch = Batch::default();
        while reader.read(&mut batch).is_ok() && !batch.is_empty() {
            ids.extend(batch.ids.iter().copied().map(EventId));
        }
        ids
    }
}

impl Run {
    /// Looks up events by id and returns them in the order of `ids`. Only the first [`FIND_MAX`] ids are used.
    #[must_use]
    pub fn find(&self, ids: &[EventId]) -> Vec<Event> {
        let ids = &ids[..ids.len().min(FIND_MAX)];
        let mut missing: FastSet<EventId> = ids.iter().copied().collect();
        let mut locations = Vec::new();
        // Most lookups are for recent events.
        for (position, segment) in self.segments().iter().enumerate().rev() {
            if missing.is_empty() {
                break;
            }
            if segment
                .segment_index
                .get()
                .is_some_and(|segment_index| !missing.iter().any(|&id| segment_index.may_have(id)))
            {
                continue;
            }
            let rows = segment.ids();
            segment.segment_index.get_or_init(|| Arc::new(SegmentIndex::of(&rows)));
            let found = (0..).zip(rows).filter(|(_, id)| missing.remove(id));
            locations.extend(found.map(|(row, _)| (position as u32, row)));
        }
        let mut events = self.read_at(&locations);
        events.sort_by_cached_key(|event| ids.iter().position(|&id| id == event.id));
        events
    }

    /// Returns the events at these locations (segment and row), in the same order. Unreadable ones are left out.
    pub(super) fn read_at(&self, locations: &[(u32, u32)]) -> Vec<Event> {
        let mut sorted = locations.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        let mut events = HashMap::with_capacity(sorted.len());
        for rows in sorted.chunk_by(|left, right| left.0 == right.0) {
            let Some(segment) = self.segments().get(rows[0].0 as usize) else { continue };
            let Ok(mut reader) = SegmentReader::open(&segment.path, Projection::ALL) else { continue };
            let (mut batch, mut passed) = (Batch::default(), 0);
            for &location in rows {
                let read = reader.skip(u64::from(location.1 - passed)).and_then(|()| reader.read_some(&mut batch, 1));
                passed = location.1 + 1;
                if read.is_err() {
                    break;
                }
                events.extend(batch.iter().map(|event| (location, event.to_event())));
            }
        }
        locations.iter().filter_map(|location| events.remove(location)).collect()
    }
}
