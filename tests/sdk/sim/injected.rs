//! An injected fault has the same effect as a planned fault at the same time.

use std::time::Duration;

use proptest::prelude::*;
use rumormill_core::plan::{Conditions, DiskFate, Fault, Peers, Timed};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, Parameters, Value};
use rumormill_sim::{Report, Settings, SettingsError, Simulation};

use crate::determinism::chaotic;
use crate::gossip::{Gossip, config};

const PEERS: u32 = 24;

type Recorded = Simulation<Gossip, Vec<Event>>;

fn base(seed: u64, threads: u32) -> Settings {
    let known = [("peers".to_string(), Value::Count(PEERS.into())), ("fanout".to_string(), Value::Count(2))];
    let time_limit = Duration::from_secs(2);
    Settings { threads, time_limit, parameters: Parameters(known.into()), ..chaotic(seed, PEERS) }
}

fn new(settings: &Settings) -> Recorded {
    Simulation::recorded(config(settings), settings.clone(), Vec::new()).unwrap()
}

fn fanout(fanout: u64) -> Fault {
    Fault::Set { parameters: Parameters([("fanout".to_string(), Value::Count(fanout))].into()) }
}

fn peers() -> impl Strategy<Value = Peers> {
    prop_oneof![
        Just(Peers::All),
        proptest::collection::vec(1..=PEERS, 1..4).prop_map(Peers::Numbers),
        (0.0..0.5, 0.5..1.0).prop_map(|(from, to)| Peers::Share { from, to }),
        (1_u32..5, 0_u32..3).prop_map(|(count, draw)| Peers::Random { count, draw }),
    ]
}

fn conditions() -> impl Strategy<Value = Conditions> {
    (0.0..0.5, 0_u64..20, proptest::option::of(10_000_u64..200_000)).prop_map(|(loss, delay, bandwidth)| Conditions {
        loss,
        delay: Duration::from_millis(delay),
        bandwidth,
        ..Conditions::default()
    })
}

fn fault() -> impl Strategy<Value = Fault> {
    let disk = prop_oneof![Just(DiskFate::Kept), Just(DiskFate::Lost)];
    prop_oneof![
        proptest::collection::vec(peers(), 1..3).prop_map(|groups| Fault::Partition { groups }),
        (peers(), peers(), any::<bool>()).prop_map(|(from, to, both)| Fault::Cut { from, to, both }),
        Just(Fault::Heal),
        (peers(), peers(), proptest::option::of(conditions())).prop_map(|(from, to, conditions)| Fault::Link {
            from,
            to,
            conditions
        }),
        conditions().prop_map(Fault::Conditions),
        peers().prop_map(|peers| Fault::Crash { peers }),
        (peers(), disk).prop_map(|(peers, disk)| Fault::Restart { peers, disk }),
        peers().prop_map(|peers| Fault::Pause { peers }),
        peers().prop_map(|peers| Fault::Resume { peers }),
        (peers(), 0_u64..3).prop_map(|(peers, by)| Fault::Slow { peers, by: Duration::from_millis(by) }),
        (peers(), -9_i64..9, -500_i32..500).prop_map(|(peers, offset, drift_ppm)| Fault::Clock {
            peers,
            offset_ns: offset * 1_000_000,
            drift_ppm,
        }),
        // Only these two peers can join, because the plan defers only their starts.
        Just(Fault::Join { peers: Peers::Numbers(vec![2, PEERS]) }),
        peers().prop_map(|peers| Fault::Request { peers, text: "ask all".into() }),
        (0_u64..=5).prop_map(fanout),
    ]
}

/// Runs with injected faults. Returns the report, the trace, and settings whose plan includes those faults.
fn run_with_injections(settings: &Settings, faults: &[(u64, Fault)]) -> (Report, Vec<Event>, Settings) {
    let (mut run, mut planned) = (new(settings), settings.clone());
    for (at, fault) in faults {
        run.run_until(Instant::from_nanos(*at));
        match run.inject(fault.clone()) {
            Ok(at) => planned.plan.faults.push(Timed { at, fault: fault.clone() }),
            Err(error) => assert_eq!(error, SettingsError::Ended),
        }
    }
    let report = run.run();
    (report, run.into_sink(), planned)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]
    #[test]
    fn injected_faults_give_the_same_run_as_planned_faults(
        seed in 0_u64..1_000,
        threads in 1_u32..3,
        mut faults in proptest::collection::vec((0_u64..1_500_000_000, fault()), 1..8),
        together in any::<bool>(),
    ) {
        faults.sort_by_key(|(at, _)| *at);
        if together {
            faults.iter_mut().for_each(|(at, _)| *at = *at / 500_000_000 * 500_000_000);
        }
        let (report, events, planned) = run_with_injections(&base(seed, threads), &faults);
        let mut again = new(&Settings { threads: 1, ..planned });
        prop_assert_eq!(again.run(), report);
        let again = again.into_sink();
        let differs = again.iter().zip(&events).find(|(left, right)| left != right);
        prop_assert!(again.len() == events.len() && differs.is_none(), "{:#?}", differs);
    }
}

#[test]
fn injected_fault_is_ordered_after_simultaneous_events() {
    let settings = base(3, 1);
    let mut whole = new(&settings);
    whole.run();
    let events = whole.into_sink();
    for event in events.iter().filter(|event| event.kind == Kind::Delivered).step_by(events.len() / 20) {
        let at = event.time.as_nanos();
        let crash = Fault::Crash { peers: Peers::All };
        let (_, with_fault, planned) = run_with_injections(&settings, &[(at, crash)]);
        assert_eq!(planned.plan.faults.last().unwrap().at, Duration::from_nanos(at + 1));
        let before = events.iter().take_while(|other| other.time <= event.time).count();
        assert_eq!(with_fault[..before], events[..before]);
        assert_eq!((with_fault[before].kind, with_fault[before].name.as_ref()), (Kind::Fault, "crash"));
    }
}

#[test]
fn a_scheduled_request_is_handled_only_by_live_peers() {
    let request = || Fault::Request { peers: Peers::Numbers(vec![3, 4, 5]), text: "ask all".into() };
    for threads in [1, 2] {
        let mut settings = Settings { threads, ..Settings::new(1, 8) };
        settings.stop = rumormill_sim::StopRule::TimeLimit;
        settings.time_limit = Duration::from_secs(1);
        let timed = |at, fault| Timed { at: Duration::from_millis(at), fault };
        settings.plan.faults = vec![
            timed(100, Fault::Crash { peers: Peers::Numbers(vec![4]) }),
            timed(150, Fault::Pause { peers: Peers::Numbers(vec![5]) }),
            timed(300, request()),
            timed(400, Fault::Resume { peers: Peers::Numbers(vec![5]) }),
        ];
        let mut run = new(&settings);
        run.run();
        let events = run.into_sink();
        let cause = events.iter().find(|event| event.name == "request").unwrap();
        assert_eq!(cause.text, "peers 3, 4, 5 are asked: ask all");
        let asked: Vec<(u64, u64)> = events
            .iter()
            .filter(|event| event.kind == Kind::Sent && event.cause == Some(cause.id))
            .map(|event| (event.peer.0, event.time.as_nanos() / 1_000_000))
            .collect();
        // Both peers send to seven neighbors: peer 3 immediately, and peer 5 when it resumes.
        assert_eq!(asked, [[(3, 300); 7], [(5, 400); 7]].concat());
    }
}

#[test]
fn a_parameter_change_takes_effect_when_injected() {
    for many in [1, 4] {
        let (_, events, _) = run_with_injections(&base(3, 2), &[(500_000_000, fanout(many))]);
        let asks = |timer: &Event| {
            let of_timer = events.iter().filter(|event| event.kind == Kind::Sent && event.cause == Some(timer.id));
            of_timer.filter(|event| event.name == "ask").count() as u64
        };
        let timers = events.iter().filter(|event| event.kind == Kind::Timer && event.name == "Again");
        let (before, after): (Vec<&Event>, Vec<&Event>) =
            timers.partition(|event| event.time < Instant::from_nanos(500_000_000));
        assert!(before.len() > 20 && before.into_iter().all(|timer| asks(timer) == 2));
        assert!(after.len() > 20 && after.into_iter().all(|timer| asks(timer) == many));
    }
}

#[test]
fn invalid_fault_error_names_the_field() {
    let mut run = new(&base(1, 1));
    run.run_until(Instant::from_nanos(100_000_000));
    let mut refused = |fault| run.inject(fault).unwrap_err().to_string();
    let request = Fault::Request { peers: Peers::All, text: "sing".into() };
    assert_eq!(refused(request.clone()), "fault.text: \"sing\" is not a request of this protocol");
    assert_eq!(refused(fanout(9)), "fault: fanout: more than 5");
    let other = |name: &str| Fault::Set { parameters: Parameters([(name.to_string(), Value::Count(7))].into()) };
    assert_eq!(refused(other("colour")), "fault.parameters.colour: the run has no such parameter");
    assert_eq!(refused(other("peers")), "fault.parameters.peers: the number of peers of a run cannot change");
    let join = Fault::Join { peers: Peers::Numbers(vec![2, 3]) };
    assert!(refused(join).starts_with("fault.peers: peer 3 has already joined"));
    let mut settings = base(1, 1);
    settings.plan.faults.push(Timed { at: Duration::ZERO, fault: request });
    let error = Simulation::<Gossip>::new(config(&settings), settings.clone()).err().unwrap();
    assert_eq!(error.field(), format!("plan.faults[{}].text", settings.plan.faults.len() - 1));
    run.run();
    assert_eq!(run.inject(Fault::Heal), Err(SettingsError::Ended));
}

#[test]
fn snapshot_preserves_queued_requests_and_parameter_changes() {
    let mut settings = base(4, 1);
    let timed = |at, fault| Timed { at: Duration::from_millis(at), fault };
    let asked = Fault::Request { peers: Peers::All, text: "ask all".into() };
    // Some peers are paused at 270 ms, so the request is queued in their backlogs.
    settings.plan.faults.extend([timed(260, fanout(4)), timed(270, asked), timed(600, fanout(1))]);
    let report = new(&settings).run();
    for millis in [100, 280, 450, 700] {
        let mut run = Simulation::<Gossip>::new(config(&settings), settings.clone()).unwrap();
        run.run_until(Instant::from_nanos(millis * 1_000_000));
        let mut loaded = Simulation::<Gossip>::load(config(&settings), &run.save().unwrap(), 2).unwrap();
        assert_eq!(loaded.run(), report, "{millis} ms");
    }
}
