//! Iterates over a run's events in reverse order.

use rumormill_core::Instant;
use rumormill_core::trace::EventId;

use crate::Run;
use crate::batch::Batch;
use crate::run::Segment;
use crate::segment::{Projection, SegmentReader};

/// Maximum number of events buffered while merging segments, whose time ranges overlap by seconds in a live run. If the
/// overlap contains more events than this, they are returned in segment order instead of time order.
const WAITING_MAX: usize = 4 << 20;

/// An event's time, location, id and cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    pub(super) time: Instant,
    /// The index of the event's segment in the run, and its row in that segment.
    pub(super) location: (u32, u32),
    pub(super) id: EventId,
    pub(super) cause: Option<EventId>,
}

pub(super) struct Backwards<'a> {
    until: Instant,
    /// The unread segments, sorted by the time of their last event.
    waiting: Vec<(u32, &'a Segment)>,
    /// The buffered events, in time order.
    steps: Vec<Step>,
}

impl<'a> Backwards<'a> {
    /// Starts at the last event at or before `until`.
    pub(super) fn new(run: &'a Run, until: Instant) -> Self {
        let segments = (0..).zip(run.segments()).filter(|(_, segment)| segment.info.first <= until);
        let mut waiting: Vec<(u32, &Segment)> = segments.collect();
        waiting.sort_by_key(|(_, segment)| segment.info.last);
        Self { until, waiting, steps: Vec::new() }
    }

    /// Buffers a segment's events, stopping at the first corrupt batch.
    fn read(&mut self, segment_index: u32, segment: &Segment) {
        let Ok(mut reader) = SegmentReader::open(&segment.path, Projection::CAUSES) else { return };
        let (mut batch, mut row) = (Batch::default(), 0);
        while reader.read(&mut batch).is_ok() && !batch.is_empty() {
            for event in batch.iter() {
                if event.time <= self.until {
                    let step =
                        Step { time: event.time, location: (segment_index, row), id: event.id, cause: event.cause };
                    self.steps.push(step);
                }
                row += 1;
            }
        }
        self.steps.sort();
    }
}

impl Iterator for Backwards<'_> {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        while let Some(&(segment_index, segment)) = self.waiting.last() {
            let has_room = self.steps.len() < WAITING_MAX;
            if self.steps.last().is_some_and(|step| !has_room || step.time > segment.info.last) {
                break;
            }
            self.waiting.pop();
            self.read(segment_index, segment);
        }
        self.steps.pop()
    }
}
