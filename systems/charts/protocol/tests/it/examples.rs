//! Checks that the examples behave as documented.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rumormill_charts::Actor;
use rumormill_core::property::Property;
use rumormill_search::{Search, Subject};

#[path = "../../examples/alarm.rs"]
mod alarm;
#[path = "../../examples/election.rs"]
mod election;

#[test]
fn election_is_safe_and_live_under_faults() {
    static TERMS_BY_SEED: Mutex<BTreeMap<u64, usize>> = Mutex::new(BTreeMap::new());
    let mut properties = election::Member::properties();
    properties.push(Property::eventually("elected", "some term had a leader", |world| {
        let terms = election::machines(world).map(|machine| machine.data().led.len()).sum();
        TERMS_BY_SEED.lock().unwrap().insert(world.seed, terms);
        terms > 0
    }));
    let seeds = rumormill_test_kit::scaled(40, 200);
    Search::of(Subject::new(properties), 1..=seeds, election::settings).check().unwrap();
    let terms: usize = TERMS_BY_SEED.lock().unwrap().values().sum();
    assert!(terms as u64 > 2 * seeds, "the faults caused too few elections: {terms} leaders");
}

#[test]
fn alarm_example_rings_in_the_selected_display_mode() {
    let lines = alarm::days().unwrap();
    assert_eq!(lines[..2], ["14:30: it rings", "2:30 pm: it rings"]);
    assert_eq!(
        lines[2..],
        [
            "[clock] e->start_at() top->24 hours",
            "[clock] e->BUTTON() 24 hours->12 hours",
            "[clock] e->BUTTON() 12 hours->24 hours",
            "[alarm] e->start_at() top->off",
            "[alarm] e->ON() off->on",
            "[alarm] e->OFF() on->off",
        ]
    );
}
