//! The outcomes of runs, and the rejection of invalid settings.

use std::time::Duration;

use rumormill_core::plan::{DiskFate, Fault, Peers, Timed};
use rumormill_core::{
    Context, Instant, Launch, Never, Outcome, ParameterError, Parameters, PeerId, Protocol, Seat, Wire,
};
use rumormill_sim::{Settings, SettingsError, Simulation, StopRule};
use serde::{Deserialize, Serialize};

use crate::beacon::{Beacon, peers, settings};
use crate::determinism::run;

fn at(millis: u64, fault: Fault) -> Timed {
    Timed { at: Duration::from_millis(millis), fault }
}

#[test]
fn a_run_completes_when_its_last_peer_is_done() {
    let report = run(Settings::new(1, 20));
    assert_eq!((report.outcome, report.done, report.failure), (Outcome::Completed, 20, None));
    assert_eq!((report.targets["heard"].met, report.targets["heard"].peers), (20, 20));
    assert!(!report.virtual_time.subsec_nanos().is_multiple_of(65_536), "the exact time, not the end of a window");
}

#[test]
fn a_run_does_not_wait_for_permanently_crashed_peers() {
    let mut settings = Settings::new(1, 20);
    // Peer 3 crashes only after it has gossiped its own number.
    settings.plan.faults = vec![at(900, Fault::Crash { peers: peers([3]) })];
    settings.plan.faults.push(at(500, Fault::Partition { groups: vec![peers([7])] }));
    settings.plan.faults.push(at(1_500, Fault::Heal));
    let report = run(settings);
    assert_eq!((report.outcome, report.done, report.up), (Outcome::Completed, 19, 19));
    assert_eq!((report.targets["heard"].met, report.targets["heard"].peers), (19, 20));
}

#[test]
fn a_run_waits_for_peers_that_restart_or_join_later() {
    let mut settings = Settings::new(1, 20);
    let restart = Fault::Restart { peers: peers([3]), disk: DiskFate::Lost };
    settings.plan.faults = vec![at(100, Fault::Crash { peers: peers([3]) }), at(9_000, restart)];
    let report = run(settings.clone());
    assert_eq!((report.outcome, report.done), (Outcome::Completed, 20));
    assert!(report.virtual_time > Duration::from_secs(9));
    settings.plan.faults = vec![at(9_000, Fault::Join { peers: peers([3]) })];
    let report = run(settings);
    assert_eq!((report.outcome, report.done), (Outcome::Completed, 20));
    assert!(report.virtual_time > Duration::from_secs(9));
}

#[test]
fn a_run_fails_when_all_peers_are_permanently_down() {
    let mut settings = Settings::new(1, 20);
    settings.plan.faults = vec![at(100, Fault::Crash { peers: Peers::All })];
    let report = run(settings);
    assert_eq!(report.outcome, Outcome::Failed);
    assert_eq!(report.failure.unwrap(), "all peers are permanently down");
}

#[test]
fn stop_rule_determines_outcome_at_time_limit() {
    let mut settings = Settings { time_limit: Duration::from_millis(123), ..Settings::new(1, 20) };
    let report = run(settings.clone());
    assert_eq!((report.outcome, report.virtual_time), (Outcome::TimeLimit, Duration::from_millis(123)));
    settings.stop = StopRule::TimeLimit;
    let report = run(settings);
    assert_eq!((report.outcome, report.virtual_time), (Outcome::Completed, Duration::from_millis(123)));
}

#[test]
fn the_time_limit_is_inclusive() {
    let ticks = |limit: u64| {
        let settings = Settings { time_limit: Duration::from_nanos(limit), ..settings() };
        crate::beacon::run(settings).state(1).unwrap().ticks.len()
    };
    assert_eq!((ticks(200_000_000), ticks(199_999_999), ticks(0)), (2, 1, 0));
}

#[test]
fn an_unfinished_run_is_reported_as_stopped() {
    let mut simulation = Simulation::<Beacon>::new((), settings()).unwrap();
    assert_eq!(simulation.run_for(Duration::from_millis(300)), None);
    let (report, status) = (simulation.report(), simulation.status());
    assert_eq!(report.outcome, Outcome::Stopped);
    assert_eq!(report.virtual_time, status.now.since(Instant::ZERO));
    assert_eq!((status.peers, status.up, status.expected, status.done), (4, 4, 4, 0));
    assert!(status.events > 20 && status.messages == report.messages);
}

#[test]
fn invalid_settings_are_rejected() {
    let refused = |settings| Simulation::<Beacon>::new((), settings).err().unwrap();
    assert_eq!(refused(Settings::new(1, 0)), SettingsError::Peers { peers: 0 });
    assert_eq!(refused(Settings::new(1, u32::MAX)).field(), "peers");
}

/// A protocol with a lossy codec and a panicking handler. A request selects the message to send.
#[derive(Clone, Debug, Default)]
struct Faulty;

#[derive(Clone, Debug, Serialize)]
struct Lopsided(u8);

impl<'de> Deserialize<'de> for Lopsided {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        u8::deserialize(deserializer).map(|number| Self(number / 2))
    }
}

impl Wire for Lopsided {}

impl Protocol for Faulty {
    type Config = ();
    type Message = Lopsided;
    type Timer = Never;
    type Request = u8;
    type Indication = Never;

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, Lopsided(number): Lopsided) {
        assert!(number != 200, "a bug in the protocol");
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, number: u8) {
        cx.send(PeerId(4), Lopsided(number));
        cx.send(PeerId(0), Lopsided(number));
        cx.send(PeerId(u64::MAX), Lopsided(number));
    }
}

impl Launch for Faulty {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self
    }
}

fn faulty(check_codec: bool, threads: u32, number: u8) -> rumormill_sim::Report {
    let settings = Settings { check_codec, threads, ..settings() };
    let mut simulation = Simulation::<Faulty>::new((), settings).unwrap();
    simulation.run_for(Duration::from_millis(50));
    simulation.request(1, number);
    simulation.run()
}

#[test]
fn messages_to_unknown_peers_are_dropped() {
    let report = faulty(false, 2, 10);
    assert_eq!((report.outcome, report.messages.dropped, report.messages.delivered), (Outcome::Completed, 2, 1));
}

#[test]
fn codec_round_trip_mismatch_fails_the_run() {
    let report = faulty(true, 1, 10);
    assert_eq!(report.outcome, Outcome::Failed);
    assert_eq!(report.failure.unwrap(), "Lopsided(10) does not survive its codec: decodes to Lopsided(5)");
}

#[test]
#[should_panic(expected = "a bug in the protocol")]
fn a_panic_in_a_handler_propagates() {
    faulty(false, 1, 200);
}

#[test]
#[should_panic(expected = "a scoped thread panicked")]
fn a_panic_on_another_thread_propagates_without_a_deadlock() {
    faulty(false, 4, 200);
}
