//! Summarises a time range with too many events to draw: counts by peer and time, notable events and sampled messages.

use std::ops::ControlFlow;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId, Kind};

use super::each;
use super::messages::{Message, Messages};
use super::spacetime::{AROUND_EVENTS, Rows, Scope};
use crate::Run;
use crate::segment::Projection;

/// Maximum number of sampled messages.
const SAMPLE_MAX: usize = 2_000;

/// Maximum number of notable events, such as crashes and faults. The earliest are kept.
const MARKS_MAX: usize = 1_000;

/// Event counts by peer and time.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Density {
    /// The number of columns into which the time range is divided.
    pub columns: usize,
    /// The event counts, by row and then by column.
    pub rows: Vec<Vec<u32>>,
    /// A sample of the messages sent in the range, selected by a hash of their ids.
    pub messages: Vec<Message>,
    /// The total number of messages that the displayed peers sent to each other in the time range.
    pub messages_of: u64,
    /// The first 1,000 notable events: crashes, restarts, stops, faults and violations.
    pub marks: Vec<Event>,
    /// The total number of notable events.
    pub marks_of: u64,
}

/// Counts the events of a time range by peer (row) and time bucket (column).
pub(super) fn density(run: &Run, scope: Scope, rows: &Rows, row_count: usize, columns: usize, limit: usize) -> Density {
    let mut messages = Messages::new(rows, limit.min(SAMPLE_MAX));
    let mut density = Density {
        columns,
        rows: vec![vec![0; columns]; row_count],
        messages: Vec::new(),
        messages_of: 0,
        marks: Vec::new(),
        marks_of: 0,
    };
    let (mut after, mut marks) = (0, Vec::<EventId>::new());
    each(run, Projection::NAMED, scope.from, |event| {
        if event.time > scope.to {
            after += 1;
            if !messages.is_open() || after > AROUND_EVENTS {
                return ControlFlow::Break(());
            }
            messages.finish(event);
            return ControlFlow::Continue(());
        }
        let row = rows.index_of(event.id.peerid());
        if let Some(row) = row
            && scope.has(event.kind)
        {
            density.rows[row][column(scope, columns, event.time)] += 1;
        }
        if is_mark(event.kind) && (row.is_some() || event.id.peerid() == 0) {
            density.marks_of += 1;
            if marks.len() < MARKS_MAX {
                marks.push(event.id);
            }
        }
        density.messages_of += u64::from(messages.take(event));
        ControlFlow::Continue(())
    });
    density.marks = run.find(&marks);
    density.messages = messages.between(scope.from, scope.to).0;
    density
}

/// Returns the index of the time bucket that contains `time`.
fn column(scope: Scope, columns: usize, time: Instant) -> usize {
    let span = u128::from((scope.to.as_nanos() - scope.from.as_nanos()).max(1));
    let at = u128::from(time.as_nanos() - scope.from.as_nanos());
    ((at * columns as u128 / span) as usize).min(columns - 1)
}

const fn is_mark(kind: Kind) -> bool {
    matches!(kind, Kind::Crashed | Kind::Restarted | Kind::Stopped | Kind::Fault | Kind::Violated)
}
