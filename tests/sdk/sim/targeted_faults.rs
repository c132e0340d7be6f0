//! Tests faults that target messages, roles and trigger points, and the fault semantics shared with real peers.

use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Intercept, Messages, Peers, Timed, Trigger};
use rumormill_core::trace::Event;
use rumormill_core::{Context, Instant, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat};
use rumormill_sim::{Settings, Simulation};

use crate::beacon::{Beat, peers, run, with};

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn intercept(action: Intercept) -> Fault {
    Fault::Intercept { messages: Messages { from: peers([1]), to: peers([2]), kind: None }, action }
}

/// Returns the heartbeats that peer 2 receives from peer 1, with their arrival times in milliseconds.
fn arrivals<const N: usize>(faults: [(u64, Fault); N]) -> Vec<(u32, u64)> {
    let simulation = run(Settings { time_limit: ms(550), ..with(faults) });
    let heard = simulation.state(2).unwrap().heard.iter().filter(|(_, from, _)| *from == 1);
    heard.map(|(time, _, beat)| (beat.0, time.as_nanos() / 1_000_000)).collect()
}

#[test]
fn intercept_drops_delays_or_duplicates_messages() {
    let next = |action| arrivals([(205, intercept(action))]);
    assert_eq!(next(Intercept::DropNext), [(1, 110), (3, 310), (4, 410), (5, 510)]);
    assert_eq!(next(Intercept::DelayNext(ms(150))), [(1, 110), (3, 310), (2, 360), (4, 410), (5, 510)]);
    assert_eq!(next(Intercept::DuplicateNext(ms(5))), [(1, 110), (2, 210), (2, 215), (3, 310), (4, 410), (5, 510)]);
    assert_eq!(next(Intercept::DropFor(ms(200))), [(1, 110), (4, 410), (5, 510)]);
}

#[test]
fn held_messages_arrive_in_order_when_released() {
    let held = [(1, 110), (2, 350), (3, 350), (4, 410), (5, 510)];
    assert_eq!(arrivals([(150, intercept(Intercept::Hold)), (350, intercept(Intercept::Release))]), held);
    assert_eq!(arrivals([(150, intercept(Intercept::HoldFor(ms(200))))]), held);
    let other_kind = Fault::Intercept { messages: Messages::of_kind("vote"), action: Intercept::Hold };
    assert_eq!(arrivals([(150, other_kind)]), arrivals([]));
}

#[test]
fn a_partition_can_drop_messages_in_flight() {
    let partition = Fault::Partition { groups: vec![peers([1])] };
    let faults = [(205, Fault::DropInFlight), (205, partition), (350, Fault::Heal)];
    assert_eq!(arrivals(faults), [(1, 110), (4, 410), (5, 510)]);
}

#[test]
fn setting_a_clock_back_does_not_move_timers() {
    let simulation = run(with([(150, Fault::Clock { peers: peers([1]), offset_ns: -5_000_000_000, drift_ppm: 0 })]));
    let ticks = &simulation.state(1).unwrap().ticks;
    assert_eq!(ticks[..3], [100, 50, 150].map(|millis| Instant::ZERO + ms(millis)));
}

/// Performs the requested action, then sends a message to all peers, itself included. Peer 2 starts as leader.
#[derive(Default)]
struct Scripted {
    has_record: bool,
    received: u32,
}

impl Protocol for Scripted {
    type Config = ();
    type Message = Beat;
    type Timer = Never;
    type Request = String;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.has_record = cx.stored(b"record").is_some();
        cx.enter(if cx.peer_number(cx.me) == Some(2) { "leader" } else { "follower" });
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Beat) {
        self.received += 1;
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: String) {
        match request.as_str() {
            "persist" => cx.persist(b"record", b""),
            "write behind" => cx.write_behind(b"record".into(), Some(Vec::new())),
            "reach" => cx.reach("the point"),
            "measure" => cx.measure("reached", 1),
            state => cx.enter(state),
        }
        let everyone: Vec<PeerId> = (1..).map_while(|number| cx.peer_id(number)).collect();
        cx.send_all(everyone, &Beat(0));
    }
}

impl Launch for Scripted {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn request(text: &str) -> Option<String> {
        Some(text.into())
    }
}

/// Runs the `Scripted` protocol with these faults, and checks that its concrete plan reproduces the run.
fn script<const N: usize>(faults: [(u64, Fault); N]) -> Simulation<Scripted> {
    let mut settings = with(faults);
    settings.plan.disk.keeps_unsynced = 0.0;
    let mut simulation = Simulation::new((), settings.clone()).unwrap();
    let (digest, plan) = (simulation.run().digest, simulation.concrete_plan());
    assert!(!plan.is_adaptive(), "{plan:?}");
    assert_eq!(Simulation::<Scripted>::new((), Settings { plan, ..settings }).unwrap().run().digest, digest);
    simulation
}

fn ask(peer: u32, text: &str) -> Fault {
    Fault::Request { peers: peers([peer]), text: text.into() }
}

fn restart() -> Fault {
    Fault::Restart { peers: Peers::All, disk: DiskFate::Kept }
}

fn crash_when(trigger: Trigger, nth: u32) -> Fault {
    let faults = vec![Timed { at: Duration::ZERO, fault: Fault::Crash { peers: Peers::Triggering } }];
    Fault::When { trigger, peers: Peers::All, nth, faults }
}

fn down(simulation: &Simulation<Scripted>) -> Vec<u32> {
    (1..=4).filter(|peer| !simulation.is_up(*peer)).collect()
}

/// Returns whether peer 1's disk write survived, and whether peer 3 received peer 1's message.
fn kept_and_acknowledged(simulation: &Simulation<Scripted>) -> (bool, bool) {
    (simulation.state(1).unwrap().has_record, simulation.state(3).unwrap().received > 0)
}

#[test]
fn a_fault_that_targets_a_role_selects_its_peers_when_applied() {
    let crash = Fault::Crash { peers: Peers::Role("leader".into()) };
    assert_eq!(down(&script([(100, crash.clone())])), [2]);
    assert_eq!(down(&script([(50, ask(4, "leader")), (100, crash)])), [2, 4]);
    assert!(down(&script([(100, Fault::Crash { peers: Peers::Role("candidate".into()) })])).is_empty());
}

#[test]
fn trigger_fires_only_on_nth_occurrence() {
    for (trigger, text) in [(Trigger::Reached("the point".into()), "reach"), (Trigger::Entered("busy".into()), "busy")]
    {
        let simulation =
            script([(1, crash_when(trigger, 2)), (10, ask(1, text)), (20, ask(3, text)), (30, ask(4, text))]);
        assert_eq!(down(&simulation), [3]);
    }
}

#[test]
fn a_metric_is_not_a_point_in_the_code() {
    // The trace names such points "reached". A metric has no text, and only a recorded run observes it.
    let settings = with([(1, crash_when(Trigger::Reached(String::new()), 1)), (10, ask(1, "measure"))]);
    let mut simulation = Simulation::<Scripted, Vec<Event>>::recorded((), settings, Vec::new()).unwrap();
    simulation.run();
    assert!(simulation.is_up(1));
}

#[test]
fn write_durability_depends_on_crash_point() {
    let at = |trigger| {
        kept_and_acknowledged(&script([(1, crash_when(trigger, 1)), (10, ask(1, "persist")), (99, restart())]))
    };
    assert_eq!(at(Trigger::AfterWrite), (false, false));
    assert_eq!(at(Trigger::BeforeSend(None)), (true, false));
}

#[test]
fn write_behind_can_lose_acknowledged_writes_on_crash() {
    let crash_at = |time, text| {
        kept_and_acknowledged(&script([
            (10, ask(1, text)),
            (time, Fault::Crash { peers: peers([1]) }),
            (99, restart()),
        ]))
    };
    assert_eq!(crash_at(15, "write behind"), (false, true));
    assert_eq!(crash_at(50, "write behind"), (true, true));
    assert_eq!(crash_at(15, "persist"), (true, true));
}

#[test]
fn loopback_messages_are_never_lost() {
    let lossy = Fault::Conditions(Conditions { loss: 1.0, ..Conditions::default() });
    let held = Fault::Intercept { messages: Messages::ALL, action: Intercept::Hold };
    for fault in [lossy, held] {
        let simulation = script([(1, fault), (10, ask(1, "busy"))]);
        assert_eq!([1, 2].map(|peer| simulation.state(peer).unwrap().received), [1, 0]);
    }
}
