//! Checks that the examples behave as documented.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;

#[path = "../examples/alarm.rs"]
mod alarm;
#[path = "../examples/election.rs"]
mod election;

#[test]
fn each_term_has_at_most_one_leader_and_the_election_converges() {
    let mut terms = 0;
    for seed in 0..200 {
        let members = election::elect(seed).unwrap();
        let mut led = BTreeSet::new();
        for term in members.iter().flat_map(|member| &member.led) {
            assert!(led.insert(*term), "seed {seed}: term {term} has two leaders");
        }
        terms += led.len();
        let now: Vec<_> = members.iter().map(|member| (member.state, member.term)).collect();
        assert!(
            now.len() == election::PEERS as usize && now.iter().all(|(_, term)| *term == now[0].1),
            "{seed}: {now:?}"
        );
        assert_eq!(now.iter().filter(|(state, _)| *state == "leader").count(), 1, "seed {seed}: {now:?}");
    }
    assert!(terms > 400, "the faults caused too few elections: {terms} leaders");
}

#[test]
fn the_alarm_rings_in_the_clocks_current_display_mode() {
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
