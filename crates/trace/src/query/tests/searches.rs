//! Tests of pattern searches.

use std::time::Duration;

use proptest::prelude::*;
use rumormill_core::PeerId;
use rumormill_core::trace::{Event, EventId, Kind};

use super::super::*;
use super::{generate, recorded, steps};

const PARTS: [&str; 8] =
    ["sent", "delivered push", "push", "dropped peer 3", "\"TEXT 1\"", "sent digest \"text\"", "timer tick", "crashed"];

/// The reference implementation of `PARTS[part]`, which does not use the parser.
fn matches(part: usize, event: &Event) -> bool {
    let is = |kind| event.kind == kind;
    match part {
        0 => is(Kind::Sent),
        1 => is(Kind::Delivered) && event.name == "push",
        2 => event.name == "push",
        3 => is(Kind::Dropped) && event.peer.0 == 3,
        4 => event.text.contains("text 1"),
        5 => is(Kind::Sent) && event.name == "digest" && event.text.contains("text"),
        6 => is(Kind::Timer) && event.name == "tick",
        _ => is(Kind::Crashed),
    }
}

/// Pairs each match of `first` with the earliest match of `second` that follows it.
fn followed(
    events: &[Event],
    first: usize,
    second: usize,
    within: Option<u64>,
    any: bool,
) -> Vec<(EventId, Option<EventId>)> {
    let firsts = events.iter().enumerate().filter(|(_, event)| matches(first, event));
    let pairs = firsts.map(|(index, event)| {
        let follows = |later: &&Event| {
            let same = later.id.peerid() == event.id.peerid();
            let is_after = if same { count(later.id) > count(event.id) } else { any && later.time > event.time };
            is_after
                && within.is_none_or(|within| later.time.as_nanos() - event.time.as_nanos() <= within)
                && matches(second, later)
        };
        (event.id, events[index..].iter().find(follows).map(|later| later.id))
    });
    pairs.collect()
}

fn ids(found: &Found) -> Vec<(EventId, Option<EventId>)> {
    found.results.iter().map(|(first, second)| (first.id, second.as_ref().map(|second| second.id))).collect()
}

/// Collects the results of all pages of a search.
fn page_by_page(run: &Run, mut query: SearchQuery) -> Vec<(EventId, Option<EventId>)> {
    let mut all = Vec::new();
    loop {
        let found = run.search(&query);
        assert!(found.results.len() <= query.limit);
        all.extend(ids(&found));
        query.after = found.next;
        if !found.more {
            return all;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn a_search_finds_every_matching_event(
        steps in steps(), segments in 1_usize..4, part in 0..PARTS.len(), limit in 1_usize..20, from in 0_u64..300,
    ) {
        let (_runs, run, events) = recorded(&generate(&steps, 1), segments);
        let mut query = SearchQuery::new(Pattern::parse(PARTS[part], &Default::default()).unwrap());
        (query.limit, query.from) = (limit, Some(Instant::from_nanos(from)));
        let expected = events.iter().filter(|event| matches(part, event) && event.time.as_nanos() >= from);
        let expected: Vec<_> = expected.map(|event| (event.id, None)).collect();
        prop_assert_eq!(page_by_page(&run, query), expected);
    }

    #[test]
    fn a_search_counts_the_events_that_it_passes(steps in steps(), segments in 1_usize..4, to in 0_u64..300) {
        let (_runs, run, events) = recorded(&generate(&steps, 1), segments);
        let mut query = SearchQuery::new(Pattern::parse("dropped peer 3", &Default::default()).unwrap());
        query.to = Some(Instant::from_nanos(to));
        let expected = events.iter().filter(|event| event.time.as_nanos() <= to).count();
        prop_assert_eq!(run.search(&query).scanned, expected as u64);
    }

    #[test]
    fn followed_and_not_followed_patterns_match_the_model(
        steps in steps(), segments in 1_usize..4, first in 0..PARTS.len(), second in 0..PARTS.len(),
        within in prop::option::of(0_u64..200), any: bool, is_absent: bool, limit in 1_usize..30,
    ) {
        let (_runs, run, events) = recorded(&generate(&steps, 1), segments);
        let pattern = Pattern {
            second: Some(Follow {
                part: Pattern::parse(PARTS[second], &Default::default()).unwrap().first,
                is_absent,
                within: within.map(Duration::from_nanos),
                on_any_peer: any,
            }),
            ..Pattern::parse(PARTS[first], &Default::default()).unwrap()
        };
        let mut expected = followed(&events, first, second, within, any);
        expected.retain(|(_, second)| second.is_none() == is_absent);
        prop_assert_eq!(Pattern::parse(&pattern.to_string(), &Default::default()).unwrap(), pattern.clone());
        let query = SearchQuery { limit, ..SearchQuery::new(pattern) };
        prop_assert_eq!(page_by_page(&run, query), expected);
    }

    #[test]
    fn a_search_by_cause_finds_the_directly_caused_events(steps in steps(), chosen: prop::sample::Index) {
        let (_runs, run, events) = recorded(&generate(&steps, 1), 1);
        prop_assume!(!events.is_empty());
        let cause = Some(events[chosen.index(events.len())].id);
        let query = SearchQuery { cause, ..SearchQuery::new(Pattern::of(Part::default())) };
        let expected: Vec<_> = events.iter().filter(|event| event.cause == cause).map(|event| (event.id, None)).collect();
        prop_assert_eq!(ids(&run.search(&query)), expected);
    }
}

#[test]
fn a_number_in_a_search_matches_whole_peer_numbers_in_related_events() {
    let knows = |peer: u32, count, text: &str| {
        let mut event = Event::new(EventId::new(peer, count), Instant::ZERO, PeerId(peer.into()), Kind::Related);
        (event.name, event.text) = ("finger".into(), text.into());
        event
    };
    let (_runs, run, _) = recorded(&[knows(1, 1, "17 3 40"), knows(2, 1, "170 13"), knows(3, 1, "")], 1);
    let found =
        |search: &str| ids(&run.search(&SearchQuery::new(Pattern::parse(search, &Default::default()).unwrap()))).len();
    assert_eq!((found("related finger \"17\""), found("related \"3\""), found("related finger \"7\"")), (1, 1, 0));
}

#[test]
fn a_stored_violation_is_found_by_the_current_name_of_its_property() {
    let named = |count, kind| {
        let mut event = Event::new(EventId::new(1, count), Instant::from_nanos(count), PeerId(1), kind);
        event.name = "journals_differ".into();
        event
    };
    let (_runs, run, _) = recorded(&[named(1, Kind::Note), named(2, Kind::Violated)], 1);
    let found =
        |search: &str| ids(&run.search(&SearchQuery::new(Pattern::parse(search, &Default::default()).unwrap()))).len();
    assert_eq!((found("violated journals_differ"), found("violated state_machine_safety")), (0, 1));
    assert_eq!(found("note state_machine_safety"), 0);
}

#[test]
fn a_search_knows_hosts_by_name_and_deliveries_by_their_message() {
    let event = |peer: u32, nanos, kind, text: &str| {
        let mut event = Event::new(EventId::new(peer, nanos), Instant::from_nanos(nanos), PeerId(peer.into()), kind);
        (event.name, event.text) = ("Data".into(), text.into());
        event
    };
    let mut events =
        [event(2, 1, Kind::Sent, "SADD set 6"), event(1, 5, Kind::Delivered, ""), event(1, 6, Kind::Delivered, "")];
    events[1].cause = Some(events[0].id);
    let (_runs, run, _) = recorded(&events, 1);
    let mut hosts = rumormill_core::explanation::Names::default();
    hosts.insert(1_u32, "redis");
    let found = |search: &str| {
        let mut query = SearchQuery::new(Pattern::parse(search, &hosts).unwrap());
        query.from = Some(Instant::from_nanos(3));
        ids(&run.search(&query))
    };
    assert_eq!(found("delivered \"SADD\""), [(events[1].id, None)]);
    assert_eq!(found("delivered data peer redis").len(), 2);
    let unknown = Pattern::parse("crashed peer db", &hosts).unwrap_err();
    assert_eq!(unknown.why, "expected a peer number or redis, not \"db\"");
}
