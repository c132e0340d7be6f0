//! Time series in bounded memory: the width of the time buckets (columns) doubles whenever the run outgrows them.

use rumormill_core::Instant;

/// Maximum number of stored time buckets. At the limit, adjacent buckets are merged, which halves their number.
pub(super) const COLUMNS_MAX: usize = 2_400;

/// The initial width of a time bucket.
const STEP_NS: u64 = 1_000;

/// How adjacent time buckets are merged.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fold {
    /// Counts are added.
    Sum,
    /// The latest reading wins. A time bucket without a reading is NaN.
    Last,
}

#[derive(Clone, Debug)]
pub(super) struct Track {
    fold: Fold,
    /// One value for each time bucket. Counts below 2⁵³ are exact.
    cells: Vec<f64>,
}

/// An index into `Tracks`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TrackId(usize);

/// All time series of a run. They share the same time buckets.
#[derive(Clone, Debug)]
pub(super) struct Tracks {
    step_ns: u64,
    all: Vec<Track>,
}

impl Default for Tracks {
    fn default() -> Self {
        Self { step_ns: STEP_NS, all: Vec::new() }
    }
}

impl Tracks {
    pub(super) fn open(&mut self, fold: Fold) -> TrackId {
        self.all.push(Track { fold, cells: Vec::new() });
        TrackId(self.all.len() - 1)
    }

    pub(super) fn step_ns(&self) -> u64 {
        self.step_ns
    }

    /// Returns the index of the bucket that contains `time`, first widening all buckets if it is out of range.
    pub(super) fn column(&mut self, time: Instant) -> usize {
        while time.as_nanos() / self.step_ns >= COLUMNS_MAX as u64 {
            self.step_ns *= 2;
            self.all.iter_mut().for_each(|track| track.cells = track.folded(2));
        }
        (time.as_nanos() / self.step_ns) as usize
    }

    pub(super) fn add(&mut self, track: TrackId, column: usize, amount: f64) {
        *self.cell(track, column, 0.0) += amount;
    }

    pub(super) fn set(&mut self, track: TrackId, column: usize, reading: f64) {
        *self.cell(track, column, f64::NAN) = reading;
    }

    fn cell(&mut self, track: TrackId, column: usize, empty: f64) -> &mut f64 {
        let cells = &mut self.all[track.0].cells;
        if cells.len() <= column {
            cells.resize(column + 1, empty);
        }
        &mut cells[column]
    }

    /// Returns exactly `count` values of a time series, each merged from `factor` stored time buckets.
    pub(super) fn columns(&self, track: TrackId, factor: usize, count: usize) -> Vec<f64> {
        let track = &self.all[track.0];
        let mut columns = track.folded(factor);
        columns.resize(count, if track.fold == Fold::Sum { 0.0 } else { f64::NAN });
        columns
    }
}

impl Track {
    fn folded(&self, factor: usize) -> Vec<f64> {
        let fold = |cells: &[f64]| match self.fold {
            Fold::Sum => cells.iter().sum(),
            Fold::Last => cells.iter().rev().copied().find(|cell| !cell.is_nan()).unwrap_or(f64::NAN),
        };
        self.cells.chunks(factor).map(fold).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn merging_buckets_preserves_all_counts(times in prop::collection::vec(0..=u64::MAX, 1..200), factor in 1..9_usize) {
            let mut tracks = Tracks::default();
            let (count, reading) = (tracks.open(Fold::Sum), tracks.open(Fold::Last));
            let mut times = times;
            times.sort_unstable();
            for (&time, value) in times.iter().zip(0_u32..) {
                let column = tracks.column(Instant::from_nanos(time));
                tracks.add(count, column, 1.0);
                tracks.set(reading, column, f64::from(value));
            }
            let width = tracks.step_ns() as u128 * factor as u128;
            let columns = COLUMNS_MAX.div_ceil(factor);
            let (counts, readings) = (tracks.columns(count, factor, columns), tracks.columns(reading, factor, columns));
            for column in 0..columns {
                let inside = |&&time: &&u64| (u128::from(time) / width) as usize == column;
                prop_assert_eq!(counts[column], times.iter().filter(inside).count() as f64);
                let last = times.iter().rposition(|time| inside(&time));
                prop_assert_eq!(last.map_or(f64::NAN, |index| index as f64).to_bits(), readings[column].to_bits());
            }
        }
    }
}
