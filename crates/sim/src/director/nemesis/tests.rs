//! The faults of the late tactics against servers, without a simulation.

use std::collections::BTreeSet;

use rumormill_core::facts::Site;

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

const SECOND: u64 = 1_000_000_000;

/// Returns a nemesis of eight seconds for three servers and a client.
fn nemesis(kinds: &[FaultKind], hazards: Hazards, seed: u64) -> ActiveNemesis {
    let mut plan = Nemesis::new(Duration::from_secs(8));
    plan.kinds = kinds.into();
    plan.peers = Peers::Numbers(vec![1, 2, 3]);
    let mut nemesis = ActiveNemesis::new(plan, 0, seed, 4, false).aiming(Some(hazards), seed);
    nemesis.reseed(seed, 0, None);
    nemesis
}

fn faults_of(nemesis: &mut ActiveNemesis) -> Decided {
    let mut faults = Decided::new();
    while let Some(time) = nemesis.due() {
        nemesis.wake(time, &AllUp, &mut faults);
    }
    faults
}

/// Returns the times and servers of all restarts.
fn restarts_of(nemesis: &mut ActiveNemesis) -> Vec<(u64, u32)> {
    let restart = |(time, fault)| match fault {
        Fault::Restart { peers: Peers::Numbers(peers), .. } => Some((time, peers[0])),
        _ => None,
    };
    faults_of(nemesis).into_iter().filter_map(restart).collect()
}

/// Returns the sequences of kinds of faults after `start`, over some seeds.
fn sequences(kinds: &[FaultKind], start: impl Fn(&mut ActiveNemesis, u64)) -> Vec<String> {
    let sequence = |seed| {
        let mut nemesis = nemesis(kinds, Hazards::default(), seed);
        start(&mut nemesis, seed);
        let faults = faults_of(&mut nemesis);
        // A nemesis repeats one fault in five, which mostly prolongs it.
        let mut seen = BTreeSet::from(["wait"]);
        Vec::from_iter(faults.iter().map(|(_, fault)| fault.name()).filter(|name| seen.insert(name))).join(" ")
    };
    Vec::from_iter((0..40).map(sequence).collect::<BTreeSet<_>>())
}

fn strike(aim: Aim) -> impl Fn(&mut ActiveNemesis, u64) {
    move |active, variant| {
        let site = Site::parse("before the function flush").unwrap();
        let point = CrashPoint { aim, peer: 1, site, context: 0, time: 0, armed_at: 0, nemesis: 0, after: None };
        active.follow(&Chosen { point, variant });
    }
}

#[test]
fn a_lone_pause_has_no_other_fault_but_the_cut_that_its_nemesis_allows() {
    let of = |kinds| sequences(kinds, |nemesis, _| nemesis.start_lone(Lone::Pause));
    assert_eq!(of(&FaultKind::ALL), ["pause cut resume heal", "pause partition resume heal", "pause resume"]);
    assert_eq!(of(&[FaultKind::Pause, FaultKind::Crash]), ["pause resume"]);
}

#[test]
fn the_server_of_a_lone_outage_returns_last_and_only_its_recovery_is_struck() {
    let counts = (0..40).map(|seed| {
        let mut nemesis = nemesis(&FaultKind::ALL, Hazards::default(), seed);
        nemesis.start_lone(Lone::Outage);
        let restarts = restarts_of(&mut nemesis);
        let &(back, absent) = restarts.last().unwrap();
        assert!((3 * SECOND..=6 * SECOND).contains(&back) && back - restarts[0].0 <= SECOND, "{restarts:?}");
        for server in 1..=3 {
            assert_eq!(
                nemesis.aims.watched(back, server).contains(&Site::parse("after write /host/state").unwrap()),
                server == absent
            );
        }
        restarts.len()
    });
    assert_eq!(BTreeSet::from_iter(counts), [1, 3].into());
    assert!(!nemesis(&[FaultKind::Pause], Hazards::default(), 0).allows(Lone::Outage));
}

#[test]
fn lone_damage_awaits_a_late_restart_and_needs_a_request() {
    for seed in 0..40 {
        let mut nemesis = nemesis(&FaultKind::ALL, Hazards { damaged_files: true, ..Hazards::default() }, seed);
        nemesis.start_lone(Lone::Damage);
        let [(back, server)] = restarts_of(&mut nemesis)[..] else { panic!("seed {seed} needs one restart") };
        let watches_opens =
            |time| nemesis.aims.watched(time, server).contains(&Site::parse("after open /host/state").unwrap());
        assert!(watches_opens(back) && !watches_opens(4 * SECOND - 1));
    }
    assert!(!nemesis(&FaultKind::ALL, Hazards::default(), 0).allows(Lone::Damage));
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

#[test]
fn a_hasty_send_is_partly_lost_and_its_sender_reboots() {
    assert_eq!(sequences(&FaultKind::ALL, strike(Aim::HastySend)), ["drop crash restart"]);
    for seed in 0..40 {
        let mut nemesis = nemesis(&FaultKind::ALL, Hazards::default(), seed);
        strike(Aim::HastySend)(&mut nemesis, seed);
        let links = faults_of(&mut nemesis).into_iter().filter_map(|(_, fault)| match fault {
            Fault::Intercept { messages, .. } => Some([messages.from, messages.to].map(|it| it.resolve(seed, 4))),
            _ => None,
        });
        let links = Vec::from_iter(links);
        let split = |receiver, other| [[vec![1], vec![other]], [vec![receiver], vec![1, other]]];
        assert!(links == split(2, 3) || links == split(3, 2), "{links:?}");
        assert!(nemesis.ration.unwrap().period.end <= 8 * SECOND);
    }
    let is_surveyed =
        |kinds| nemesis(kinds, Hazards::default(), 0).aims.surveyed(1, 1).any(|it| it.0 == Aim::HastySend);
    assert!(is_surveyed(&FaultKind::ALL) && !is_surveyed(&[FaultKind::Crash, FaultKind::Partition]));
}

#[test]
fn only_the_bridge_of_a_partition_reboots_and_only_after_its_sends() {
    for seed in 0..40 {
        let mut nemesis = nemesis(&FaultKind::ALL, Hazards::default(), seed);
        nemesis.start_lone(Lone::Bridge);
        let Fault::Cut { from, to, both: true } = faults_of(&mut nemesis.clone()).remove(0).1 else { panic!("no cut") };
        let halves = [from, to].map(|half| half.resolve(seed, 4)).concat();
        for (time, server) in (1..20_000).map(|step| step * 1000).zip((1..=3).cycle()) {
            nemesis.aims.visited(time, server, &Site::parse("after send to port 7000").unwrap(), None);
            nemesis.aims.visited(time + 500, server, &Site::parse("after write /host/log").unwrap(), None);
        }
        let restarts = restarts_of(&mut nemesis);
        assert_eq!((halves.len(), restarts.len()), (2, 24));
        assert!(restarts.iter().all(|(time, server)| time % 1000 < 10 && !halves.contains(server)), "{restarts:?}");
    }
    assert!(!nemesis(&[FaultKind::Crash], Hazards::default(), 0).allows(Lone::Bridge));
}
