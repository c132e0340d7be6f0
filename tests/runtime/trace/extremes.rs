//! Tests with extreme numbers. Events can come from other programs and from files, so any value can occur.

use proptest::prelude::*;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};
use rumormill_trace::{Format, Meter, Run, SpacetimeQuery, Summary, Violation, compare, export, report};

use crate::recording::{event, record};

#[test]
fn byte_counts_saturate() {
    let runs = tempfile::tempdir().unwrap();
    let events = [1, 2].map(|count| Event { bytes: u64::MAX - 1, ..event(1, count, count) });
    let summary = Summary::of(&Run::at(&record(runs.path(), &events)).unwrap());
    assert_eq!((summary.messages["rumor"].bytes, summary.top_links[0].bytes), (u64::MAX, u64::MAX));
}

/// Draws from a small set of values, so that the same peers, links and causes recur across events.
fn extreme() -> impl Strategy<Value = u64> {
    prop::sample::select(vec![0, 1, 2, u32::MAX.into(), EventId::new(1, 1).0, i64::MAX as u64, u64::MAX])
}

prop_compose! {
    fn extreme_event()(
        [id, time, peer, other, cause, value, goal, bytes] in prop::array::uniform(extreme()),
        kind in prop::sample::select([&Kind::ALL[..], &[Kind::Sent, Kind::Delivered].repeat(4)].concat()),
    ) -> Event {
        // Peer numbers stay small, because queries allocate an array up to the highest one.
        let [id, cause] = [id, cause].map(|id| EventId(id % EventId::new(4, 0).0));
        Event {
            id, peer: PeerId(peer % 4), other: Some(PeerId(other % 4)), cause: Some(cause),
            kind, value, goal, bytes, ..event(1, 1, time.min(i64::MAX as u64))
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn trace_readers_tolerate_extreme_numeric_values(events in prop::collection::vec(extreme_event(), 1..100)) {
        let runs = tempfile::tempdir().unwrap();
        let run = Run::at(&record(runs.path(), &events)).unwrap();
        prop_assert_eq!(Summary::of(&run).events, events.len() as u64);
        for format in Format::ALL {
            export(&run, format, &mut std::io::sink()).unwrap();
        }
        let id = events[0].id;
        let violation = Violation { property: "p".into(), at_s: 1e10, event: Some(id), peer: 1, text: String::new() };
        let _ = (report(&run), Meter::of(&run).metrics(100, None).to_csv(), compare(&run, &run), run.charts(None));
        let _ = (run.cone(id), run.explain(&violation), run.link_times(1, 2, Instant::MAX));
        let _ = [1, 1000].map(|limit| run.spacetime(&SpacetimeQuery { limit, ..SpacetimeQuery::default() }));
    }
}
