//! Queries on a recorded run: causal cones, the messages between peers in a time range, and searches.
//!
//! Each query scans the segments and reads only the columns and pages that it needs. Its memory is proportional to the
//! result and the number of peers, never to the number of events. Unreadable segments are skipped: see
//! [`Run::damage`](crate::Run::damage).

mod chart;
mod cone;
mod density;
mod find;
mod link;
mod messages;
mod pattern;
mod peers;
mod reverse_scan;
mod row_order;
mod search;
mod spacetime;
#[cfg(test)]
mod tests;

use std::ops::ControlFlow;

use rumormill_core::Instant;
use rumormill_core::trace::EventId;

pub use chart::{Charts, ChartsSoFar, SeenChart, SeenState, SeenTransition};
pub use cone::{Cone, Frontier, PATH_MAX};
pub use density::Density;
pub use find::FIND_MAX;
pub(crate) use find::SegmentIndex;
pub use link::{LINK_TIMES_MAX, LinkLatency, LinkTimes};
pub use messages::Message;
pub use pattern::{Follow, PATTERN_BYTES_MAX, Part, Pattern, PatternError};
pub use search::{Found, RESULTS_MAX, SCANNED_MAX, SearchQuery};
pub use spacetime::{COLUMNS_MAX, EVENTS_SHOWN_MAX, Picture, ROWS_MAX, Spacetime, SpacetimeQuery};

use crate::Run;
use crate::batch::EventRef;
use crate::events::Events;
use crate::segment::Projection;

/// Visits the events from `since` on in time order, until `visit` breaks.
fn each(run: &Run, projection: Projection, since: Instant, visit: impl FnMut(&EventRef<'_>) -> ControlFlow<()>) {
    each_of(run.events_since(projection, since), visit);
}

fn each_of(mut events: Events, mut visit: impl FnMut(&EventRef<'_>) -> ControlFlow<()>) {
    while let Some(index) = events.earliest() {
        let Ok(index) = index else { continue };
        if events.pick(index).is_some_and(|event| visit(&event).is_break()) {
            return;
        }
    }
}

/// Returns the event's sequence number at its peer.
const fn count(id: EventId) -> u64 {
    id.0 & ((1 << EventId::COUNT_BITS) - 1)
}
