//! Fault injection into real processes and real traffic.

use std::time::Duration;

use rumormill_core::plan::{Churn, Conditions, DiskFate, Fault, Peers, Timed};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, Outcome, Parameters, PeerId, Value};
use rumormill_net::{LaunchConfig, Supervisor};
use rumormill_test_kit::world::one;
use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{assert_completed, finish, finish_after, flood, launch, of, run, until};

const SECOND: Duration = Duration::from_secs(1);

/// Configures three peers that run the probe protocol, each of which must receive `pongs` pongs.
fn probes(pongs: u64, adjust: impl FnOnce(&mut LaunchConfig)) -> LaunchConfig {
    let parameters = [
        ("pongs", Value::Count(pongs)),
        ("ballast", Value::Count(10)),
        ("lossy", Value::Flag(false)),
        ("oversized", Value::Flag(false)),
    ];
    let parameters = Parameters(parameters.map(|(name, value)| (name.into(), value)).into());
    let mut launch = launch("probe", parameters, 3);
    adjust(&mut launch);
    launch
}

fn at(seconds: f64, fault: Fault) -> Timed {
    Timed { at: Duration::from_secs_f64(seconds), fault }
}

fn moment(seconds: f64) -> Instant {
    Instant::ZERO + Duration::from_secs_f64(seconds)
}

fn by(trace: &[Event], number: u64) -> impl Iterator<Item = &Event> {
    trace.iter().filter(move |event| event.peer == PeerId(number))
}

/// Returns a peer's notes that start with `prefix`, in order and without the prefix.
fn notes<'t>(trace: &'t [Event], number: u64, prefix: &str) -> Vec<&'t str> {
    by(trace, number)
        .filter(|event| event.kind == Kind::Note)
        .filter_map(|note| note.text.strip_prefix(prefix))
        .collect()
}

/// Returns a predicate that matches the trace note that a peer emits at its first boot.
fn booted(number: u64) -> impl Fn(&Event) -> bool {
    move |event| event.peer == PeerId(number) && event.text == "boot 1"
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partition_blocks_messages_until_healed() {
    let (report, trace) = run(flood(6, 10, |launch| {
        let groups = vec![Peers::Share { from: 0.0, to: 0.5 }];
        launch.plan.faults = vec![at(0.0, Fault::Partition { groups }), at(1.5, Fault::Heal)];
    }))
    .await;
    assert_completed(&report);
    assert!(report.wall > Duration::from_millis(1_500), "{:?}", report.wall);
    let crosses = |event: &&&Event| (event.peer.0 <= 3) != (event.other.unwrap().0 <= 3);
    let early = |event: &&&Event| event.time > moment(0.1) && event.time < moment(1.5);
    assert_eq!(of(&trace, Kind::Delivered).iter().filter(crosses).filter(early).count(), 0);
    assert!(of(&trace, Kind::Delivered).iter().filter(crosses).count() > 0, "nothing crossed after the heal");
    assert!(of(&trace, Kind::Dropped).iter().any(|event| event.text == "partitioned"));
    let faults: Vec<&str> = of(&trace, Kind::Fault).iter().map(|event| event.name.as_ref()).collect();
    assert_eq!(faults, ["partition", "heal"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crashed_peers_restart_with_their_disk_intact_or_wiped() {
    let mut supervisor = Supervisor::start(probes(100, |_| {}), Vec::new()).await.unwrap();
    // A peer emits its boot note only after its boot counter is durable, so it is then safe to crash it.
    let trace = until(&mut supervisor, &[&booted(2), &booted(3)]).await;
    supervisor.inject(Fault::Crash { peers: Peers::Numbers(vec![2, 3]) }).await;
    supervisor.inject(Fault::Restart { peers: one(2), disk: DiskFate::Kept }).await;
    supervisor.inject(Fault::Restart { peers: one(3), disk: DiskFate::Lost }).await;
    let (report, trace) = finish_after(trace, supervisor).await;
    assert_completed(&report);
    assert_eq!(notes(&trace, 1, "boot "), ["1"]);
    assert_eq!(notes(&trace, 2, "boot "), ["1", "2"], "durable data was lost");
    assert_eq!(notes(&trace, 3, "boot "), ["1", "1"], "the disk was not erased");
    for number in [2, 3] {
        let all: Vec<&Event> = by(&trace, number).collect();
        assert!(all.is_sorted_by_key(|event| event.id), "the events of peer {number} are out of order");
        let kinds: Vec<Kind> = by(&trace, number)
            .map(|event| event.kind)
            .filter(|kind| matches!(kind, Kind::Started | Kind::Crashed | Kind::Restarted | Kind::Stopped))
            .collect();
        assert_eq!(kinds, [Kind::Started, Kind::Crashed, Kind::Restarted, Kind::Stopped]);
    }
    assert_eq!(report.pids.len(), 5);
    assert_eq!(report.restarts, 0, "the plan's own restarts are not counted");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_completes_after_a_peer_is_killed() {
    let mut supervisor = Supervisor::start(flood(5, 100, |_| {}), Vec::new()).await.unwrap();
    let processes = supervisor.remote().processes();
    let (victim, peers) = processes[2].clone();
    let number = PeerId(peers[0].into());
    let far = |event: &Event| event.peer == number && event.kind == Kind::Progress && event.value >= 20;
    let trace = until(&mut supervisor, &[&far]).await;
    kill_process(Pid::from_raw(victim as i32).unwrap(), Signal::KILL).unwrap();
    let (report, trace) = finish_after(trace, supervisor).await;
    assert_completed(&report);
    assert_eq!(report.restarts, 1);
    assert_eq!(report.targets["messages"].met, 5);
    let crashed = of(&trace, Kind::Crashed);
    assert_eq!(crashed.len(), 1);
    assert_eq!(crashed[0].peer, number);
    assert_eq!(crashed[0].text, "signal 9");
    let restarted = of(&trace, Kind::Restarted);
    assert!(restarted[0].time >= crashed[0].time + SECOND);
    // The progress that the peer reported before it was killed must survive the restart.
    let again =
        by(&trace, number.0).find(|event| event.kind == Kind::Progress && event.time >= restarted[0].time).unwrap();
    assert!(again.value >= 20, "after the restart it holds {} of {}", again.value, again.goal);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pause_fault_suspends_the_process_until_resume() {
    let supervisor = Supervisor::start(
        probes(60, |launch| {
            launch.plan.faults =
                vec![at(0.3, Fault::Pause { peers: one(2) }), at(1.3, Fault::Resume { peers: one(2) })];
        }),
        Vec::new(),
    )
    .await
    .unwrap();
    let remote = supervisor.remote();
    let (pid, _) = remote.processes().into_iter().find(|(_, peers)| peers == &[2]).unwrap();
    tokio::time::sleep(Duration::from_millis(700)).await;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    assert_eq!(stat.rsplit(')').next().unwrap().trim_start().chars().next(), Some('T'), "{stat}");
    let (report, trace) = finish(supervisor).await;
    assert_completed(&report);
    let frozen = |event: &&Event| event.time > moment(0.5) && event.time < moment(1.3);
    assert_eq!(by(&trace, 2).filter(frozen).count(), 0, "it did something while it was paused");
    assert!(by(&trace, 1).filter(frozen).count() > 0);
    assert!(by(&trace, 2).any(|event| event.time >= moment(1.3)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_are_dropped_and_delayed_as_configured() {
    let (report, trace) = run(probes(60, |launch| {
        let delay = Duration::from_millis(100);
        launch.plan.network.conditions = Conditions { loss: 0.3, delay, ..Conditions::default() };
    }))
    .await;
    assert_completed(&report);
    let (sent, lost) = (of(&trace, Kind::Sent), of(&trace, Kind::Dropped));
    let share = lost.len() as f64 / sent.len() as f64;
    assert!((0.2..0.4).contains(&share), "{share} of {} lost", sent.len());
    assert!(lost.iter().all(|event| event.text == "random loss"));
    for delivered in of(&trace, Kind::Delivered) {
        let sending = sent.iter().find(|event| Some(event.id) == delivered.cause).unwrap();
        let travelled = delivered.time.since(sending.time);
        assert!(travelled >= Duration::from_millis(100), "{travelled:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn datagrams_and_large_messages_are_delivered() {
    for (lossy, ballast) in [(true, 500), (true, 50_000), (false, 90_000)] {
        let (report, trace) = run(probes(20, |launch| {
            launch.parameters.0.insert("lossy".into(), Value::Flag(lossy));
            launch.parameters.0.insert("ballast".into(), Value::Count(ballast));
        }))
        .await;
        assert_completed(&report);
        assert!(of(&trace, Kind::Delivered).iter().any(|event| event.bytes > ballast));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sends_to_unknown_peer_ids_are_dropped_with_a_reason() {
    let request = at(0.1, Fault::Request { peers: one(1), text: "numbers".into() });
    let (_, trace) = run(probes(30, |launch| launch.plan.faults.push(request))).await;
    assert!(by(&trace, 1).any(|event| (event.value, event.text.as_str()) == (7, "[Some(2), None]")));
    assert!(of(&trace, Kind::Dropped).iter().any(|event| event.text.ends_with("use cx.peer_id")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_oversized_message_is_dropped_at_the_sender() {
    let (report, trace) = run(probes(10, |launch| {
        launch.parameters.0.insert("oversized".into(), Value::Flag(true));
    }))
    .await;
    assert_completed(&report);
    let dropped = of(&trace, Kind::Dropped);
    assert_eq!(dropped.len(), 2);
    assert!(dropped.iter().all(|event| event.text == "message too large"));
    assert_eq!(report.bad_frames, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn run_waits_for_a_late_joiner() {
    let (report, trace) = run(flood(4, 20, |launch| {
        launch.plan.faults = vec![at(1.0, Fault::Join { peers: one(4) })];
    }))
    .await;
    assert_completed(&report);
    assert_eq!(report.targets["messages"].met, 4);
    let started = of(&trace, Kind::Started);
    let late = started.iter().find(|event| event.peer == PeerId(4)).unwrap();
    assert!(late.time >= moment(1.0), "{:?}", late.time);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slowdowns_and_clock_skew_take_effect() {
    let (report, trace) = run(probes(20, |launch| {
        launch.until_time_limit = true;
        launch.time_limit = 2 * SECOND;
        launch.plan.faults = vec![
            at(0.0, Fault::Clock { peers: one(2), offset_ns: 3_600_000_000_000, drift_ppm: 0 }),
            at(0.0, Fault::Slow { peers: one(3), by: Duration::from_millis(100) }),
        ];
    }))
    .await;
    assert_completed(&report);
    let seconds = |note: &&str| note.parse::<u64>().unwrap() / 1_000_000_000;
    let clocks = notes(&trace, 2, "clock ");
    assert!(clocks.iter().skip(5).all(|note| (3_600..3_700).contains(&seconds(note))), "{clocks:?}");
    assert!(notes(&trace, 1, "clock ").iter().all(|note| seconds(note) < 100));
    let handled =
        |number| by(&trace, number).filter(|event| matches!(event.kind, Kind::Timer | Kind::Delivered)).count();
    assert!((5..=25).contains(&handled(3)), "{} in two seconds of 100 ms each", handled(3));
    assert!(handled(1) > 100, "{}", handled(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_target_individual_peers_in_a_shared_process() {
    let mut supervisor =
        Supervisor::start(probes(100, |launch| launch.peers_per_process = 3), Vec::new()).await.unwrap();
    let remote = supervisor.remote();
    let trace = until(&mut supervisor, &[&booted(1), &booted(2), &booted(3)]).await;
    remote.inject(Fault::Crash { peers: one(2) }).await;
    remote.inject(Fault::Pause { peers: one(3) }).await;
    remote.request(1, "tea".into()).await;
    tokio::time::sleep(SECOND / 2).await;
    remote.inject(Fault::Restart { peers: one(2), disk: DiskFate::Kept }).await;
    remote.inject(Fault::Resume { peers: one(3) }).await;
    let (report, trace) = finish_after(trace, supervisor).await;
    assert_completed(&report);
    assert_eq!(report.pids.len(), 1, "the process was not restarted");
    let boots = notes(&trace, 2, "boot ");
    assert_eq!(boots, ["1", "2"]);
    let faults = of(&trace, Kind::Fault);
    let fault = |name: &str| faults.iter().find(|event| event.name == name).unwrap().time;
    let (from, to) = (fault("pause"), fault("resume"));
    // Check only part of the pause: under load the command arrives late, and the process's clock may lag.
    let frozen = |event: &&Event| (from + to.since(from) / 2..from + to.since(from) * 7 / 8).contains(&event.time);
    assert_eq!(by(&trace, 3).filter(frozen).count(), 0);
    assert_eq!(notes(&trace, 1, "asked for "), ["tea"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inject_returns_the_time_at_which_the_fault_takes_effect() {
    let mut supervisor = Supervisor::start(probes(100, |_| {}), Vec::new()).await.unwrap();
    let remote = supervisor.remote();
    let trace = until(&mut supervisor, &[&booted(1), &booted(2), &booted(3)]).await;
    let cut = remote.inject(Fault::Cut { from: one(1), to: one(2), both: false }).await.unwrap();
    tokio::time::sleep(SECOND / 2).await;
    let healed = remote.inject(Fault::Heal).await.unwrap();
    let tea = Fault::Request { peers: Peers::Numbers(vec![1, 3]), text: "tea".into() };
    let asked = remote.inject(tea).await.unwrap();
    let (report, trace) = finish_after(trace, supervisor).await;
    assert_completed(&report);
    let faults: Vec<_> = of(&trace, Kind::Fault).iter().map(|event| (event.name.as_ref(), event.time)).collect();
    assert_eq!(faults, [("cut", cut), ("heal", healed), ("request", asked)]);
    let arrived = |from: u64, to: u64| {
        let between = |event: &&&Event| event.time > cut + SECOND / 10 && event.time < healed;
        let delivered = of(&trace, Kind::Delivered);
        let theirs = |event: &&&Event| event.peer.0 == to && event.other == Some(PeerId(from));
        delivered.iter().filter(between).filter(theirs).count()
    };
    assert_eq!(arrived(1, 2), 0, "this direction is cut");
    assert!(arrived(2, 1) > 0, "the opposite direction is not cut");
    assert_eq!([1, 2, 3].map(|number| notes(&trace, number, "asked for ").concat()), ["tea", "", "tea"]);
    assert_eq!(remote.inject(Fault::Heal).await, None, "the run is over");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn protocol_panic_is_reported_as_run_failure() {
    let supervisor = Supervisor::start(probes(1_000, |_| {}), Vec::new()).await.unwrap();
    supervisor.remote().request(2, "a panic".into()).await;
    let (report, _) = finish(supervisor).await;
    assert_eq!(report.outcome, Some(Outcome::Failed));
    let error = report.error.unwrap();
    assert!(error.starts_with("peer 2: its protocol panicked") && error.contains("as asked for"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shutdown_waits_for_stalled_peers_and_records_kills_as_crashes() {
    let mut supervisor = Supervisor::start(probes(1_000_000, |_| {}), Vec::new()).await.unwrap();
    let started = |peer| move |event: &Event| event.kind == Kind::Delivered && event.peer == PeerId(peer);
    let trace = until(&mut supervisor, &[&started(1), &started(2), &started(3)]).await;
    let (remote, pids) = (supervisor.remote(), supervisor.pids());
    for peerid in [1, 2] {
        remote.request(peerid, "a stall".into()).await;
    }
    remote.stop().await;
    let trace = [trace, until(&mut supervisor, &[&|event| event.kind == Kind::Stopped]).await].concat();
    kill_process(Pid::from_raw(pids[1] as i32).unwrap(), Signal::KILL).unwrap();
    let (_, trace) = finish_after(trace, supervisor).await;
    assert!(trace.iter().any(|event| event.peer == PeerId(1) && event.text == "asked for a stall"));
    assert_eq!(of(&trace, Kind::Crashed).iter().map(|event| event.peer).collect::<Vec<_>>(), [PeerId(2)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_completes_after_scheduled_churn() {
    let second = |seconds: f64| Duration::from_secs_f64(seconds);
    let (report, trace) = run(flood(5, 60, |launch| {
        let absences =
            vec![(2, second(0.2), second(0.6)), (3, second(0.4), second(0.9)), (2, second(1.0), second(1.2))];
        launch.plan.churn = Some(Churn::Schedule { absences, disk: DiskFate::Kept });
    }))
    .await;
    assert_completed(&report);
    assert_eq!(of(&trace, Kind::Crashed).len(), 3);
    assert_eq!(of(&trace, Kind::Restarted).len(), 3);
    assert_eq!(report.targets["messages"].met, 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_does_not_wait_for_permanently_crashed_peers() {
    let (report, trace) = run(flood(4, 30, |launch| {
        launch.plan.faults = vec![at(0.2, Fault::Crash { peers: one(4) })];
    }))
    .await;
    assert_completed(&report);
    assert_eq!(report.targets["messages"].met, 3);
    assert_eq!(of(&trace, Kind::Restarted).len(), 0);

    let (report, _) = run(flood(2, 30, |launch| {
        launch.plan.faults = vec![at(0.2, Fault::Crash { peers: Peers::All })];
    }))
    .await;
    assert_eq!(report.outcome, Some(Outcome::Failed));
    assert!(report.error.unwrap().contains("all peers are permanently down"));
}
