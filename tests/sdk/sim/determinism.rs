//! The same seed gives the same run.

use std::time::Duration;

use rumormill_core::plan::{Churn, Conditions, DiskFate, Fault, Peers, Timed};
use rumormill_core::trace::Event;
use rumormill_core::{Instant, Outcome};
use rumormill_sim::{Report, Settings, Simulation};

use crate::gossip::{Gossip, config};

/// Settings with bad link conditions, churn, and many kinds of faults.
pub fn chaotic(seed: u64, peers: u32) -> Settings {
    let mut settings = Settings::new(seed, peers);
    let millis = Duration::from_millis;
    settings.plan.network.conditions = Conditions {
        loss: 0.1,
        duplication: 0.05,
        reordering: 0.1,
        reordering_by: millis(30),
        delay: millis(1),
        bandwidth: Some(200_000),
        upload: Some(2_000_000),
    };
    let half = || Peers::Share { from: 0.0, to: 0.5 };
    let some = |draw| Peers::Random { count: 3, draw };
    let all = [
        (200, Fault::Partition { groups: vec![half()] }),
        (250, Fault::Pause { peers: some(1) }),
        (300, Fault::Clock { peers: some(2), offset_ns: -50_000_000, drift_ppm: 100_000 }),
        (350, Fault::Slow { peers: some(3), by: millis(2) }),
        (400, Fault::Crash { peers: some(4) }),
        (500, Fault::Heal),
        (550, Fault::Resume { peers: some(1) }),
        (600, Fault::Restart { peers: some(4), disk: DiskFate::Kept }),
        (700, Fault::Cut { from: half(), to: some(5), both: false }),
        (800, Fault::Join { peers: Peers::Numbers(vec![2, peers]) }),
        (900, Fault::Slow { peers: some(3), by: Duration::ZERO }),
        (1_000, Fault::Heal),
    ];
    settings.plan.faults = all.into_iter().map(|(at, fault)| Timed { at: millis(at), fault }).collect();
    settings.plan.churn = Some(Churn::Exponential {
        mean_up: millis(800),
        mean_down: millis(300),
        peers: Peers::Share { from: 0.5, to: 0.7 },
        disk: DiskFate::Kept,
        until: Duration::from_secs(2),
    });
    settings
}

pub fn run(settings: Settings) -> Report {
    Simulation::<Gossip>::new(config(&settings), settings).unwrap().run()
}

pub fn run_recorded(settings: Settings) -> (Report, Vec<Event>) {
    let mut simulation = Simulation::<Gossip, _>::recorded(config(&settings), settings, Vec::new()).unwrap();
    (simulation.run(), simulation.into_sink())
}

#[test]
fn the_digest_of_a_fixed_seed_matches_its_known_value() {
    let report = run(chaotic(7, 40));
    assert_eq!(report.outcome, Outcome::Completed, "{report:?}");
    assert_eq!((report.targets["heard"].met, report.up, report.done), (40, 40, 40));
    assert_eq!(report.digest.to_string(), "7f9033d63b6c252ea879bc4811274924");
}

#[test]
fn different_seeds_give_different_digests() {
    assert_ne!(run(chaotic(7, 40)).digest, run(chaotic(8, 40)).digest);
}

#[test]
fn threads_and_recording_do_not_affect_a_run() {
    for seed in rumormill_test_kit::seeds(0..6) {
        let alone = run(chaotic(seed, 40));
        let (recorded, events) = run_recorded(chaotic(seed, 40));
        assert_eq!(alone, recorded, "seed {seed}");
        for threads in [2, 3, 4] {
            let settings = Settings { threads, ..chaotic(seed, 40) };
            assert_eq!(alone, run(settings.clone()), "seed {seed}, {threads} threads");
            let (recorded, others) = run_recorded(settings);
            assert_eq!(alone, recorded, "seed {seed}, {threads} threads, recorded");
            assert_eq!(events, others, "seed {seed}, {threads} threads");
        }
    }
}

#[test]
fn advancing_in_small_steps_does_not_affect_a_run() {
    for threads in [1, 3] {
        let settings = Settings { threads, ..chaotic(3, 30) };
        let mut paced = Simulation::<Gossip>::new(config(&settings), settings.clone()).unwrap();
        let mut until = Instant::ZERO;
        while paced.run_until(until).is_none() {
            assert_eq!(paced.now(), until);
            until = until + Duration::from_micros(7_300);
        }
        assert_eq!(paced.report(), run(settings));
    }
}

#[test]
fn deliveries_and_drops_do_not_exceed_sends_and_duplicates() {
    let report = run(chaotic(5, 40));
    let messages = report.messages;
    assert!(messages.dropped > 0 && messages.duplicated > 0, "{messages:?}");
    assert!(messages.delivered + messages.dropped <= messages.sent + messages.duplicated, "{messages:?}");
}

#[test]
fn the_codec_check_does_not_change_the_digest() {
    let settings = Settings { check_codec: true, ..chaotic(7, 40) };
    assert_eq!(run(settings).digest, run(chaotic(7, 40)).digest);
}
