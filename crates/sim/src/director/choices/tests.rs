//! Choices without a simulation.

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::plan::{FaultKind, Hazards, Nemesis, Peers};

use super::super::swarm::Action;
use super::*;

const SECOND: u64 = 1_000_000_000;
const WINDOW: Range<u64> = 0..4 * SECOND;

/// Returns one sequence for three peers and a client.
fn sequence(kinds: &[FaultKind], hazards: Option<Hazards>, seed: u64, timeout: Option<u64>) -> Choices {
    let duration = Duration::from_nanos(WINDOW.end);
    let nemesis = Nemesis { kinds: kinds.into(), peers: Peers::Numbers(vec![1, 2, 3]), ..Nemesis::new(duration) };
    let mut choices = Choices::new(Scope::new(&nemesis, 0, seed, 4, hazards).into(), seed, timeout);
    choices.add_sequence(&WINDOW, None);
    choices
}

/// Returns the faults of a run in which no event happens.
fn injections(mut choices: Choices) -> Vec<Injection> {
    let mut injections = Vec::new();
    while let Some(time) = choices.due()
        && WINDOW.contains(&time)
    {
        if let Some(Command::Inject { injection, .. }) = choices.take_command(time) {
            injections.push(injection);
        }
    }
    injections
}

/// Visits a write every millisecond and a rename every second, rotating among the hosts. Returns the strikes.
fn strikes(mut choices: Choices) -> Vec<(u32, Site, Strike)> {
    let sites = ["after write /host/log", "after rename /host/a to /host/b"].map(|text| Site::parse(text).unwrap());
    let mut strikes = Vec::new();
    for tick in 1..4000 {
        let site = &sites[usize::from(tick % 1000 == 0)];
        let event = Event::new(tick * SECOND / 1000, 1 + tick as u32 % 4, hash(site));
        while choices.take_command(event.time).is_some() {}
        let aimed = choices.aim_at(event, site);
        choices.on_visit(event, site, aimed);
        strikes.extend(aimed.map(|aimed| (event.peer, site.clone(), aimed.strike)));
    }
    strikes
}

#[test]
fn only_the_kinds_of_the_nemesis_are_chosen() {
    let actions = |kinds: &[FaultKind]| {
        let faults = (0..100).flat_map(|seed| injections(sequence(kinds, None, seed, None)));
        Vec::from_iter(faults.map(|fault| format!("{:?}", fault.action)).collect::<BTreeSet<_>>()).join(" ")
    };
    assert_eq!(actions(&[FaultKind::Sigkill, FaultKind::Pause]), "Crash Pause Reboot");
    assert_eq!(actions(&[FaultKind::Partition]), "Cut Isolate Split");
    assert_eq!(actions(&[]), "");
}

#[test]
fn durations_lie_just_below_and_just_above_a_timeout() {
    let timeout = SECOND / 100;
    let count = |known, lengths: Range<u64>| {
        let faults = (0..200).flat_map(|seed| injections(sequence(&[FaultKind::Pause], None, seed, known)));
        faults.filter(|fault| fault.action == Action::Pause && lengths.contains(&fault.length)).count()
    };
    for lengths in [timeout * 8 / 10..timeout, timeout..timeout * 13 / 10] {
        assert!(count(Some(timeout), lengths.clone()) > 10);
        assert_eq!(count(None, lengths), 0);
    }
}

#[test]
fn half_the_seeds_of_a_cluster_of_servers_have_only_long_faults() {
    let has_short_fault = |hazards, seed| {
        let faults = injections(sequence(&[FaultKind::Partition], hazards, seed, None));
        faults.iter().any(|fault| fault.length < SECOND)
    };
    let has_outages = |hazards, seed: u64| sequence(&[], hazards, seed, None).scope.has_outages;
    let servers = Some(Hazards::default());
    let (long, others): (Vec<u64>, Vec<u64>) = (0..200).partition(|seed| has_outages(servers, *seed));
    assert!((80..120).contains(&long.len()), "{}", long.len());
    assert!(!long.iter().any(|seed| has_short_fault(servers, *seed)));
    assert!(others.iter().any(|seed| has_short_fault(servers, *seed)));
    assert!(!long.iter().any(|seed| has_outages(None, *seed)));
}

#[test]
fn a_rare_site_gets_far_more_than_its_share_of_strikes_and_a_client_none() {
    let of_seed = |seed| strikes(sequence(&[FaultKind::Crash], Some(Hazards::default()), seed, None));
    let all = Vec::from_iter((0..200).flat_map(of_seed));
    let renames = all.iter().filter(|(_, site, _)| site.name().contains("rename")).count();
    // Three of 4,000 visits are renames.
    assert!(20 * renames > all.len(), "{renames} of {}", all.len());
    assert_eq!(BTreeSet::from_iter(all.iter().map(|(host, ..)| *host)), [1, 2, 3].into());
}

#[test]
fn a_disk_fills_up_only_on_request() {
    let has_full_disks = |disk_errors| {
        let hazards = Some(Hazards { disk_errors, ..Hazards::default() });
        let mut all = (0..100).flat_map(|seed| strikes(sequence(&FaultKind::ALL, hazards, seed, None)));
        all.any(|(.., strike)| matches!(strike, Strike::FillDisk(_)))
    };
    assert_eq!([true, false].map(has_full_disks), [true, false]);
}
