//! The faults of the late tactics against servers, without a simulation.

use std::collections::BTreeSet;

use super::super::CrashPoint;
use super::*;

struct AllUp;

impl RunView for AllUp {
    fn is_up(&self, _: u32) -> bool {
        true
    }

    fn stopping(&self, _: &mut dyn Iterator<Item = u32>) -> usize {
        0
    }

    fn requests(&self) -> Vec<&str> {
        Vec::new()
    }

    fn busy_until(&self, _: u64) -> u64 {
        0
    }

    fn has_active_faults(&self, _: u64) -> bool {
        false
    }

    fn is_calm(&self, _: Range<u64>) -> bool {
        true
    }

    fn is_pending(&self, _: u64, _: u32) -> bool {
        false
    }

    fn operation(&self, _: &mut Rng, _: u64) -> Option<String> {
        None
    }

    fn think_time(&self) -> Option<Duration> {
        None
    }
}

/// Returns the sequences of kinds of faults that three servers and a client get after `start`, over some seeds.
fn sequences(kinds: &[FaultKind], start: impl Fn(&mut ActiveNemesis, u64)) -> Vec<String> {
    let sequence = |seed| {
        let mut plan = Nemesis::new(Duration::from_secs(8));
        plan.kinds = kinds.into();
        plan.peers = Peers::Numbers(vec![1, 2, 3]);
        let mut nemesis = ActiveNemesis::new(plan, 0, seed, 4, false).aiming(Some(Hazards::default()), seed);
        nemesis.reseed(seed, 0, None);
        start(&mut nemesis, seed);
        let mut faults = Decided::new();
        while let Some(time) = nemesis.due() {
            nemesis.wake(time, &AllUp, &mut faults);
        }
        // A nemesis repeats one fault in five, which mostly prolongs it.
        let mut seen = BTreeSet::from(["wait"]);
        Vec::from_iter(faults.iter().map(|(_, fault)| fault.name()).filter(|name| seen.insert(name))).join(" ")
    };
    Vec::from_iter((0..40).map(sequence).collect::<BTreeSet<_>>())
}

fn strike(aim: Aim) -> impl Fn(&mut ActiveNemesis, u64) {
    move |active, variant| {
        let (site, context, time, armed_at, nemesis, after) = Default::default();
        let point = CrashPoint { aim, peer: 1, site, context, time, armed_at, nemesis, after };
        active.follow(&Chosen { point, variant });
    }
}

#[test]
fn a_lone_pause_has_no_other_fault_but_the_cut_that_its_nemesis_allows() {
    let of = |kinds| sequences(kinds, |nemesis, _| nemesis.start_lone_pause());
    assert_eq!(of(&FaultKind::ALL), ["pause cut resume heal", "pause partition resume heal", "pause resume"]);
    assert_eq!(of(&[FaultKind::Pause, FaultKind::Crash]), ["pause resume"]);
}

#[test]
fn clients_are_sometimes_cut_off_from_a_frozen_server() {
    assert_eq!(sequences(&FaultKind::ALL, strike(Aim::Pause)), ["", "cut heal"]);
    assert_eq!(sequences(&[FaultKind::Pause], strike(Aim::Pause)), [""]);
}

#[test]
fn a_restart_sometimes_follows_a_long_stall_of_a_function() {
    assert_eq!(sequences(&FaultKind::ALL, strike(Aim::StallAtFunction)), ["", "crash restart"]);
    assert_eq!(sequences(&[FaultKind::Pause], strike(Aim::StallAtFunction)), [""]);
}
