//! Durability across shutdowns and disk faults: rollback, truncation, corruption and a full disk.

use rumormill_core::plan::{DiskFate, DiskFault, Fault, Peers};
use rumormill_core::{Outcome, Rng, Value};
use rumormill_test_kit::scaled;
use rumormill_test_kit::world::one;

use super::cells::Cells;
use super::world::{World, check, millis};

/// Returns a scenario with about ten seconds of load, including forced updates.
fn busy(ack: &str) -> World {
    let world = World::new().with("ack", Value::Text(ack.into())).with("calls", Value::Count(60));
    let world = world.with("delta", Value::Span(millis(20_000))).with("council_timeout", Value::Span(millis(400)));
    world.with("forced", Value::Number(0.1)).with("think", Value::Span(millis(120)))
}

/// Returns a scenario in which one replica suffers a disk fault and restarts.
fn damaged(seed: u64) -> World {
    let mut rng = Rng::new(seed ^ 0xda3a);
    let peers = one(1 + rng.below(3) as u32);
    let disk = |fault| Fault::Disk { peers: peers.clone(), fault };
    let fault = match seed % 5 {
        0 => DiskFault::LoseTail { commits: 1 + rng.below(16) as u32 },
        1 => DiskFault::Corrupt,
        2 => DiskFault::Fill,
        kind => DiskFault::RollBack { detected: kind == 3 },
    };
    let copied = millis(500 + rng.below(2_000));
    let hit = copied + millis(1_500 + rng.below(2_000));
    let back = hit + millis(100 + rng.below(1_000));
    let world = if seed.is_multiple_of(2) { busy("f+1").with_unreliable_network() } else { busy("f+1") };
    let world = world.at(copied, disk(DiskFault::Copy)).at(hit, disk(fault)).at(back, disk(DiskFault::Free));
    world.at(back, Fault::Restart { peers, disk: DiskFate::Kept })
}

#[test]
fn f_plus_1_acks_tolerate_any_single_disk_fault() {
    check(1..=scaled(10, 200), damaged);
}

#[test]
fn checker_detects_incarnation_reuse_after_disk_rollback() {
    let world = |seed| damaged(5 * seed + 3).with_bug("reused-incarnation");
    assert!((1..=100).any(|seed| world(seed).simulation::<Cells>(seed).run().outcome != Outcome::Completed));
}

#[test]
fn a_graceful_shutdown_loses_no_updates_with_memory_acks() {
    let world = |seed: u64, stop: fn(Peers) -> Fault| {
        let (all, at) = (Peers::Numbers(vec![1, 2, 3]), millis(2_000 + seed * 37 % 1_000));
        busy("memory")
            .at(at, stop(all.clone()))
            .at(at + millis(500), Fault::Restart { peers: all, disk: DiskFate::Kept })
    };
    check(1..=scaled(5, 50), |seed| world(seed, |peers| Fault::Shutdown { peers }));
    assert!(
        (1..=20).any(|seed| world(seed, |peers| Fault::Crash { peers }).violates::<Cells>(seed, &["nothing_lost"]))
    );
}

/// Updates made after the latest disk backup are lost, but the replicas must agree on the rest.
#[test]
fn replicas_converge_after_independent_disk_rollbacks() {
    for seed in 1..=scaled(6, 60) {
        let mut rng = Rng::new(seed);
        let mut world = busy("f+1");
        for replica in 1..=3 {
            let disk = |fault| Fault::Disk { peers: one(replica), fault };
            world = world.at(millis(1_500 + rng.below(3_000)), disk(DiskFault::Copy));
            world = world.at(millis(5_000), disk(DiskFault::RollBack { detected: true }));
            world = world
                .at(millis(5_100 + rng.below(1_000)), Fault::Restart { peers: one(replica), disk: DiskFate::Kept });
        }
        let values = world.values_at_the_end::<Cells>(seed);
        assert!(values[0] != Cells::default() && values.iter().all(|value| *value == values[0]), "seed {seed}");
    }
}
