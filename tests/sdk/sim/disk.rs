//! Disk durability across crashes, over many seeds.

use std::time::Duration;

use rumormill_core::plan::{Disk, DiskFate, DiskFault, Fault, Latency, Peers, Timed};
use rumormill_core::{Instant, Topology};
use rumormill_sim::{Settings, Simulation, StopRule};

use crate::ledger::{Ledger, Order};

fn server() -> Peers {
    Peers::Numbers(vec![1])
}

/// Returns settings with one client, and a server that crashes after 50 to 60 ms and restarts.
fn settings(seed: u64, disk: Disk, fate: DiskFate) -> Settings {
    let mut settings = Settings { topology: Topology::Full, stop: StopRule::TimeLimit, ..Settings::new(seed, 2) };
    settings.plan.network.latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(3) };
    settings.plan.disk = disk;
    settings.time_limit = Duration::from_millis(100);
    let at = Duration::from_micros(50_000 + seed * 97 % 10_000);
    settings.plan.faults = vec![
        Timed { at, fault: Fault::Crash { peers: server() } },
        Timed { at: Duration::from_millis(80), fault: Fault::Restart { peers: server(), disk: fate } },
    ];
    settings
}

/// Returns how many acknowledged writes the server lost, and how many unacknowledged writes it kept.
fn lost_and_kept(order: Order, settings: Settings) -> (usize, usize) {
    let mut simulation = Simulation::<Ledger>::new(order, settings).unwrap();
    simulation.run_until(Instant::from_nanos(79_000_000));
    let acknowledged = simulation.state(2).unwrap().entries.clone();
    assert!(acknowledged.len() > 30, "{acknowledged:?}");
    simulation.run_until(Instant::from_nanos(90_000_000));
    let kept = &simulation.state(1).unwrap().entries;
    (acknowledged.difference(kept).count(), kept.difference(&acknowledged).count())
}

fn disk(latency_ms: u64, keeps_unsynced: f64) -> Disk {
    Disk { latency: Duration::from_millis(latency_ms), keeps_unsynced }
}

#[test]
fn acknowledged_writes_are_never_lost() {
    for order in [Order::WriteFirst, Order::AcknowledgeFirst] {
        let mut kept_more = 0;
        for seed in 0..150 {
            for disk in [disk(5, 0.5), disk(0, 0.0), disk(1, 1.0)] {
                let (lost, kept) = lost_and_kept(order, settings(seed, disk, DiskFate::Kept));
                assert_eq!(lost, 0, "seed {seed}, {disk:?}");
                kept_more += kept;
            }
        }
        assert!(kept_more > 100, "writes that were not acknowledged may stay: {kept_more}");
    }
}

#[test]
fn acknowledged_writes_are_lost_without_persistence() {
    let (lost, _) = lost_and_kept(Order::Never, settings(1, disk(1, 0.5), DiskFate::Kept));
    assert!(lost > 30);
}

#[test]
fn losing_the_disk_loses_all_writes() {
    let (lost, kept) = lost_and_kept(Order::WriteFirst, settings(1, disk(1, 0.5), DiskFate::Lost));
    assert!(lost > 30 && kept == 0);
}

#[test]
fn acknowledgements_are_delayed_by_disk_latency() {
    let first = |disk| {
        let mut settings = settings(1, disk, DiskFate::Kept);
        settings.plan.network.latency = Latency::Constant(Duration::from_millis(2));
        let mut simulation = Simulation::<Ledger>::new(Order::WriteFirst, settings).unwrap();
        let mut now = Instant::ZERO;
        while simulation.state(2).unwrap().entries.is_empty() {
            now = now + Duration::from_millis(1);
            assert_eq!(simulation.run_until(now), None);
        }
        now.as_nanos() / 1_000_000
    };
    // Sent at 1 ms, received at 3 ms, acknowledged at 5 ms, and observed within the following 2 ms window.
    assert!((5..=8).contains(&first(disk(0, 0.0))), "{}", first(disk(0, 0.0)));
    assert_eq!(first(disk(20, 0.0)), first(disk(0, 0.0)) + 20);
}

#[test]
fn a_peer_crashes_when_its_disk_queue_overflows() {
    let mut settings = settings(1, disk(400_000, 0.0), DiskFate::Kept);
    settings.plan.faults.clear();
    settings.time_limit = Duration::from_secs(40);
    let mut simulation = Simulation::<Ledger>::new(Order::WriteFirst, settings).unwrap();
    simulation.run_until(Instant::from_nanos(30_000_000_000));
    assert!(simulation.is_up(1), "a write and an acknowledgement each millisecond: 60,000 of 65,536");
    simulation.run();
    assert!(!simulation.is_up(1));
    assert!(simulation.state(2).unwrap().entries.is_empty());
}

/// Like [`settings`], but replaces the server's crash with these disk faults, each at a time in milliseconds.
fn with_faults(faults: &[(u64, DiskFault)]) -> Settings {
    let mut settings = settings(1, disk(0, 0.0), DiskFate::Kept);
    let timed = |&(at, fault)| Timed { at: Duration::from_millis(at), fault: Fault::Disk { peers: server(), fault } };
    settings.plan.faults.splice(..1, faults.iter().map(timed));
    settings
}

#[test]
fn rollback_discards_the_writes_made_after_the_disk_was_copied() {
    let faults = [(30, DiskFault::Copy), (50, DiskFault::RollBack { detected: true })];
    let (lost, kept) = lost_and_kept(Order::WriteFirst, with_faults(&faults));
    assert!((18..=22).contains(&lost) && kept == 0, "one write each millisecond: {lost}, {kept}");
}

#[test]
fn tail_loss_fault_discards_exactly_the_last_commits() {
    for commits in [1, 7, 16] {
        assert_eq!(
            lost_and_kept(Order::WriteFirst, with_faults(&[(50, DiskFault::LoseTail { commits })])),
            (commits as usize, 0)
        );
    }
    let refused =
        Simulation::<Ledger>::new(Order::WriteFirst, with_faults(&[(50, DiskFault::LoseTail { commits: 17 })]));
    assert!(refused.err().unwrap().to_string().contains("17 is not between 1 and 16"));
}

#[test]
fn corruption_makes_exactly_one_record_unreadable() {
    assert_eq!(lost_and_kept(Order::WriteFirst, with_faults(&[(50, DiskFault::Corrupt)])), (1, 0));
}

#[test]
fn a_full_disk_crashes_the_peer_before_it_acknowledges_the_write() {
    let settings = with_faults(&[(50, DiskFault::Fill), (79, DiskFault::Free)]);
    let mut simulation = Simulation::<Ledger>::new(Order::AcknowledgeFirst, settings.clone()).unwrap();
    simulation.run_until(Instant::from_nanos(60_000_000));
    assert!(!simulation.is_up(1));
    assert_eq!(lost_and_kept(Order::AcknowledgeFirst, settings), (0, 0));
}

#[test]
fn a_shutdown_and_a_kill_lose_no_pending_write() {
    let kept = |fault: Fault| {
        let mut settings = settings(1, disk(10, 0.0), DiskFate::Kept);
        settings.plan.faults[0].fault = fault;
        let mut simulation = Simulation::<Ledger>::new(Order::WriteFirst, settings).unwrap();
        simulation.run_until(Instant::from_nanos(90_000_000));
        simulation.state(1).unwrap().entries.len()
    };
    let more = kept(Fault::Shutdown { peers: server() }) - kept(Fault::Crash { peers: server() });
    assert!((8..=12).contains(&more), "the writes of 10 ms: {more}");
    assert_eq!(kept(Fault::Kill { peers: server() }), kept(Fault::Shutdown { peers: server() }));
}

#[test]
fn a_snapshot_preserves_the_disk_rollback_point() {
    let faults = [(30, DiskFault::Copy), (50, DiskFault::RollBack { detected: true })];
    let mut simulation = Simulation::<Ledger>::new(Order::WriteFirst, with_faults(&faults)).unwrap();
    simulation.run_until(Instant::from_nanos(40_000_000));
    let mut loaded = Simulation::<Ledger>::load(Order::WriteFirst, &simulation.save().unwrap(), 1).unwrap();
    assert_eq!(loaded.run().digest, simulation.run().digest);
    assert!(loaded.state(1).unwrap().entries.len() > 20);
}
