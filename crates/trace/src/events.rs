//! Reads a run's events in timestamp order, from the start or from a saved position.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::trace::Event;

use crate::batch::{Batch, EventRef};
use crate::run::Segment;
use crate::segment::{Projection, ReadError, SegmentReader};

/// Maximum number of segments merged at once. In a live run, segments overlap in time by about a second. If more
/// segments than this overlap, their events are returned in segment order instead of time order.
const OPEN_MAX: usize = 16;

/// The iterator behind [`Run::events`](crate::Run::events). A corrupt segment yields one error and is then skipped.
pub struct Events {
    segments: Arc<[Segment]>,
    projection: Projection,
    /// Events before this time are skipped.
    since: Instant,
    /// The first segment that has not been opened yet.
    waiting: usize,
    /// The segments being merged. They are few, so a linear search finds the earliest event.
    open: Vec<Cursor>,
    /// The number of events returned since the start of the run.
    count: u64,
    /// An error from seeking to a saved position, which the next read returns.
    error: Option<ReadError>,
}

/// A position between two events of a run, from which reading can resume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventPosition {
    count: u64,
    /// The sort key of the last segment that was opened before this position.
    opened: Option<(Instant, u32)>,
    /// (segment number, events read) for each partly read segment, at most [`OPEN_MAX`].
    open: Vec<(u32, u64)>,
}

impl EventPosition {
    /// Returns the number of events before this position.
    #[must_use]
    pub const fn count(&self) -> u64 {
        self.count
    }
}

impl Events {
    pub(crate) fn new(segments: Arc<[Segment]>) -> Self {
        Self::since(segments, Projection::ALL, Instant::ZERO)
    }

    /// Reads the events from `since` on, decoding only the needed columns.
    pub(crate) fn since(segments: Arc<[Segment]>, projection: Projection, since: Instant) -> Self {
        Self { segments, projection, since, waiting: 0, open: Vec::new(), count: 0, error: None }
    }

    pub(crate) fn from_position(segments: Arc<[Segment]>, position: &EventPosition) -> Self {
        let (mut open, mut error) = (Vec::new(), None);
        for &(number, rows) in &position.open {
            let Some(segment) = segments.iter().find(|segment| segment.number == number) else { continue };
            match Cursor::open(segment, rows, Projection::ALL) {
                Ok(cursor) => open.extend(cursor),
                Err(_) if segment.is_evicted() => {}
                Err(why) => error = Some(why),
            }
        }
        let waiting = segments.partition_point(|segment| Some(segment.key()) <= position.opened);
        Self { waiting, open, count: position.count, error, ..Self::new(segments) }
    }

    /// Returns the current position. Resuming from it yields the same events in the same order, unless a segment with
    /// an earlier start time has been added since.
    #[must_use]
    pub fn place(&self) -> EventPosition {
        let last = self.waiting.checked_sub(1).and_then(|last| self.segments.get(last));
        let open = self.open.iter().map(|cursor| (cursor.number, cursor.before + cursor.next as u64));
        EventPosition { count: self.count, opened: last.map(Segment::key), open: open.collect() }
    }

    /// Returns the number of events before the next one, counted from the start of the run.
    #[must_use]
    pub const fn passed(&self) -> u64 {
        self.count
    }

    /// Returns the time of the next readable event, or `None` at the end.
    #[must_use]
    pub fn peek_time(&mut self) -> Option<Instant> {
        loop {
            if let Ok(index) = self.earliest()? {
                return self.open[index].time();
            }
        }
    }

    /// Reads the next event into `event`, reusing its allocations. Returns `None` at the end.
    ///
    /// # Errors
    /// When a segment cannot be read. Its events are skipped.
    pub fn next_into(&mut self, event: &mut Event) -> Option<Result<(), ReadError>> {
        match self.earliest()? {
            Ok(index) => self.pick(index).map(|found| {
                found.copy_to(event);
                Ok(())
            }),
            Err(error) => Some(Err(error)),
        }
    }

    /// Returns the index of the cursor that has the next event, for [`Events::pick`].
    #[inline]
    pub(crate) fn earliest(&mut self) -> Option<Result<usize, ReadError>> {
        // Nearly always one segment is open, and the next begins later.
        if let ([only], None) = (&self.open[..], &self.error)
            && let Some(time) = only.time()
            && self.segments.get(self.waiting).is_none_or(|next| time < next.info.first)
        {
            return Some(Ok(0));
        }
        self.merge()
    }

    /// Opens and refills the cursors as needed, and then returns the one that has the next event.
    fn merge(&mut self) -> Option<Result<usize, ReadError>> {
        if let Some(error) = self.error.take() {
            return Some(Err(error));
        }
        if let Some(spent) = self.open.iter().position(Cursor::is_exhausted) {
            let more = self.open[spent].refill();
            if !matches!(more, Ok(true)) {
                self.open.remove(spent);
            }
            if let Err(error) = more {
                return Some(Err(error));
            }
        }
        loop {
            let earliest = (0..self.open.len()).min_by_key(|&index| self.open[index].time());
            let is_due = |first| earliest.is_none_or(|index| Some(first) <= self.open[index].time());
            match self.segments.get(self.waiting) {
                Some(segment) if self.open.len() < OPEN_MAX && is_due(segment.info.first) => {
                    self.waiting += 1;
                    match Cursor::open_at(segment, self.since, self.projection) {
                        Ok(cursor) => self.open.extend(cursor),
                        Err(_) if segment.is_evicted() => {}
                        Err(error) => return Some(Err(error)),
                    }
                }
                _ => return earliest.map(Ok),
            }
        }
    }

    /// Returns the index of the segment of the event that [`Events::earliest`] found, and its row there.
    pub(crate) fn location(&self, index: usize) -> (u32, u32) {
        let cursor = &self.open[index];
        let segment = self.segments[..self.waiting].iter().rposition(|segment| segment.number == cursor.number);
        (segment.unwrap_or_default() as u32, (cursor.before + cursor.next as u64) as u32)
    }

    /// Passes at most `count_max` rows of a cursor, up to one that is wanted, and returns how many. It leaves the batch's
    /// last row up to `until`, from which the reader learns how much time has passed.
    #[inline]
    pub(crate) fn pass_unwanted(
        &mut self,
        index: usize,
        until: Instant,
        count_max: u64,
        is_wanted: impl Fn(&Batch, usize) -> bool,
    ) -> u64 {
        let Cursor { batch, next, .. } = &mut self.open[index];
        let first = *next;
        let end = batch.len().saturating_sub(1).min(first + count_max as usize);
        while *next < end && batch.times[*next + 1] <= until.as_nanos() && !is_wanted(batch, *next) {
            *next += 1;
        }
        let passed = (*next - first) as u64;
        self.count += passed;
        passed
    }

    /// Takes the event that [`Events::earliest`] found, without copying its strings.
    #[inline]
    pub(crate) fn pick(&mut self, index: usize) -> Option<EventRef<'_>> {
        self.count += 1;
        self.open.get_mut(index)?.take()
    }
}

impl Iterator for Events {
    type Item = Result<Event, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.earliest()? {
            Ok(index) => self.pick(index).map(|event| Ok(event.to_event())),
            Err(error) => Some(Err(error)),
        }
    }
}

/// A read position in a segment.
struct Cursor {
    number: u32,
    path: PathBuf,
    reader: SegmentReader,
    /// The number of the segment's events before the current batch.
    before: u64,
    batch: Batch,
    next: usize,
}

impl Cursor {
    /// Opens a cursor at the segment's first event at or after `since`. Returns `None` if there is none.
    fn open_at(segment: &Segment, since: Instant, projection: Projection) -> Result<Option<Self>, ReadError> {
        if segment.info.last < since {
            return Ok(None);
        }
        let rows = if segment.info.first < since { rows_before(segment, since)? } else { 0 };
        Self::open(segment, rows, projection)
    }

    /// Opens a cursor after the segment's first `rows` events. Returns `None` if there are no more.
    fn open(segment: &Segment, rows: u64, projection: Projection) -> Result<Option<Self>, ReadError> {
        let path: &Path = &segment.path;
        let mut reader = SegmentReader::open(path, projection)?;
        reader.skip(rows).map_err(|why| ReadError { path: path.into(), why })?;
        let mut cursor =
            Self { number: segment.number, path: path.into(), reader, before: rows, batch: Batch::default(), next: 0 };
        Ok(cursor.refill()?.then_some(cursor))
    }

    /// Reads the next batch, and returns whether it has any events.
    fn refill(&mut self) -> Result<bool, ReadError> {
        self.before += std::mem::take(&mut self.next) as u64;
        self.reader.read(&mut self.batch).map_err(|why| ReadError { path: self.path.clone(), why })?;
        Ok(!self.batch.is_empty())
    }

    fn is_exhausted(&self) -> bool {
        self.next == self.batch.len()
    }

    fn time(&self) -> Option<Instant> {
        self.batch.times.get(self.next).copied().map(Instant::from_nanos)
    }

    #[inline]
    fn take(&mut self) -> Option<EventRef<'_>> {
        self.next += 1;
        self.batch.get(self.next - 1)
    }
}

/// Returns the number of events before `moment`. They form a prefix, because a segment is sorted by time.
fn rows_before(segment: &Segment, moment: Instant) -> Result<u64, ReadError> {
    let times = SegmentReader::open(&segment.path, Projection::TIMES)?;
    times.rows_before(moment).map_err(|why| ReadError { path: segment.path.clone(), why })
}
