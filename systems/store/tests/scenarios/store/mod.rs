//! Simulated stores: the properties hold under all faults, and each injected bug violates one.

pub mod cells;
mod durability;
mod incarnations;
mod injected_bug;
mod transactions;
mod world;

use cells::Cells;
use injected_bug::{Buggy, LOSES};
use rumormill_core::plan::{Conditions, Fault, Peers};
use rumormill_core::{Launch, Outcome, Value};
use rumormill_sim::Simulation;
use rumormill_store_protocol::Store;
use rumormill_store_protocol::apps::{Bundle, KeyValue};
use world::{World, check, check_with, millis, seconds};

use rumormill_test_kit::world::one;

/// A time past the bootstrap window, even with clock skew. After it, a replica with an empty disk never bootstraps.
const AFTER_BOOTSTRAP: std::time::Duration = millis(5_000);

/// Returns seeds 1 to `last` under `cargo xtask test --full`, and only the first tenth otherwise.
fn up_to(last: u64) -> std::ops::RangeInclusive<u64> {
    1..=rumormill_test_kit::scaled(last / 10, last)
}

#[test]
fn all_properties_hold_without_faults() {
    check(up_to(20), |_| World::new());
}

#[test]
fn memory_acks_are_safe_without_crashes() {
    check(up_to(50), |_| World::new().with_unreliable_network().with("ack", Value::Text("memory".into())));
}

#[test]
fn properties_hold_under_random_faults() {
    let world = |seed: u64| {
        let world = World::new().with_unreliable_network().with_random_faults(seed);
        let world = if seed.is_multiple_of(2) { world.with("ack", Value::Text("f+1".into())) } else { world };
        if seed.is_multiple_of(3) { world.with("overload", Value::Number(0.2)) } else { world }
    };
    check(up_to(300), world);
}

#[test]
fn properties_hold_under_random_faults_with_disk_loss() {
    let world = |seed| {
        World::new()
            .with_unreliable_network()
            .with_random_faults(seed)
            .with_lost_disk(seed, AFTER_BOOTSTRAP)
            .with("calls", Value::Count(60))
    };
    check(up_to(100), world);
}

/// Asserts that the bug-free scenario passes, and that each bug violates one of its listed properties within 100 seeds.
fn are_caught(bugs: &[(&str, &[&str])], world: impl Fn(u64) -> World + Sync) {
    check(up_to(100), &world);
    for (bug, by) in bugs {
        assert!((1..=100).any(|seed| world(seed).with_bug(bug).violates::<Cells>(seed, by)), "{bug} was not caught");
    }
}

#[test]
fn checker_detects_dependency_and_deduplication_bugs() {
    let bugs: [(_, &[_]); 3] = [
        ("no-prev", &["causal", "causal_delivery", "read_your_writes"]),
        ("no-call-table", &["exactly_once"]),
        ("duplicate-not-merged", &["answered", "log_empties"]),
    ];
    are_caught(&bugs, |_| World::new().with_unreliable_network());
}

/// Messages delayed by seconds arrive after the buggy call table has forgotten their calls.
#[test]
fn checker_detects_undersized_deduplication_window() {
    let slow = Conditions { duplication: 0.3, reordering: 0.3, reordering_by: seconds(3), ..Conditions::default() };
    let world = |_| {
        let mut world = World::new();
        world.plan.network.conditions = slow;
        world
    };
    are_caught(&[("delta-too-short", &["exactly_once"])], world);
}

#[test]
fn checker_detects_incarnation_reuse_after_disk_loss() {
    let world = |seed| World::new().with_unreliable_network().with_lost_disk(seed, millis(900));
    are_caught(&[("reused-incarnation", &["nothing_lost", "convergence", "read_your_writes", "answered"])], world);
}

/// One front end can reach only replica 1, which holds updates that it cannot execute because their dependencies are on
/// the partitioned replica 3. That front end's clients have never seen those updates, so their calls must not block on
/// them, even after replica 1 answers a delayed duplicate of a call.
#[test]
fn checker_detects_replies_labeled_with_replica_timestamp() {
    let late = Conditions { duplication: 0.3, reordering: 0.2, reordering_by: seconds(3), ..Conditions::default() };
    let dead = Conditions { loss: 1.0, ..Conditions::default() };
    let cut = |from: u32, to: &[u32]| Fault::Cut { from: one(from), to: Peers::Numbers(to.into()), both: true };
    let link = |from: u32, to: u32, conditions| Fault::Link { from: one(from), to: one(to), conditions };
    let world = |_| World {
        prompt: Some((4, seconds(3))),
        ..World::new()
            .with("roam_after", Value::Count(0))
            .with("calls", Value::Count(60))
            .with("updates", Value::Number(0.7))
            .at(millis(0), link(4, 1, Some(late)))
            .at(millis(0), cut(4, &[2, 3]))
            .at(millis(0), cut(5, &[1]))
            .at(millis(1_500), cut(3, &[1, 2]))
            // The other front end's clients write at replica 3, and then make dependent writes at replica 2.
            .at(millis(1_550), link(5, 2, Some(dead)))
            .at(millis(2_200), link(5, 2, None))
            .at(millis(2_200), link(5, 3, Some(dead)))
            .at(millis(7_500), Fault::Heal)
    };
    are_caught(&[("answers-replica-timestamp", &["prompt", "answered"])], world);
}

/// A scenario whose clients add members to a few sets and remove them again.
fn with_sets(seed: u64) -> World {
    let world = World::new().with_unreliable_network().with_random_faults(seed).with("updates", Value::Number(0.7));
    world.with("keys", Value::Count(5)).with("calls", Value::Count(60))
}

#[test]
fn checker_detects_set_removal_bugs() {
    check_with::<KeyValue>(up_to(60), &with_sets);
    // The bugs must be visible to clients, so ignore the properties that only compare the replicas' states.
    let by = ["causal", "read_your_writes", "monotonic_reads", "exactly_once"];
    let clients_see = || (1..=60).any(|seed| with_sets(seed).violates::<Buggy>(seed, &by));
    assert!(clients_see(), "a late removal that overrides newer additions");
    LOSES.store(true, std::sync::atomic::Ordering::Relaxed);
    assert!(clients_see(), "a removal that is lost");
}

/// Real servers run the `Bundle` application.
#[test]
fn properties_hold_for_production_application() {
    check_with::<Bundle>(up_to(40), &|seed| World::new().with_unreliable_network().with_random_faults(seed));
}

/// Enables forced and immediate calls, with timeouts that outlast the faults, since these calls need a majority of the
/// replicas or all of them.
fn strict(world: World) -> World {
    world
        .with("forced", Value::Number(0.3))
        .with("immediate", Value::Number(0.2))
        .with("delta", Value::Span(seconds(20)))
        .with("council_timeout", Value::Span(millis(400)))
}

#[test]
fn misordered_forced_updates_are_caught() {
    are_caught(&[("callers-time", &["forced_order"])], |_| strict(World::new().with_unreliable_network()));
}

#[test]
fn forced_and_immediate_ordering_holds_without_faults() {
    check(up_to(50), |_| strict(World::new()));
}

#[test]
fn forced_and_immediate_ordering_survives_random_faults() {
    let world = |seed: u64| {
        let world = strict(World::new().with_unreliable_network().with_random_faults(seed));
        let world = if seed.is_multiple_of(2) { world.with("ack", Value::Text("f+1".into())) } else { world };
        if seed.is_multiple_of(3) { world.with("overload", Value::Number(0.2)) } else { world }
    };
    check(up_to(300), world);
}

#[test]
fn forced_and_immediate_ordering_survives_disk_loss() {
    let world = |seed| {
        let world =
            World::new().with_unreliable_network().with_random_faults(seed).with_lost_disk(seed, AFTER_BOOTSTRAP);
        strict(world).with("calls", Value::Count(60))
    };
    check(up_to(300), world);
}

/// Adds two spare replicas, and schedules these membership changes.
fn changing(world: World, changes: &str) -> World {
    world
        .with("peers", Value::Count(7))
        .with("replicas", Value::Count(3))
        .with("spares", Value::Count(2))
        .with("calls", Value::Count(100))
        .with("changes", Value::Text(changes.into()))
}

#[test]
fn members_join_and_leave_under_load() {
    let world = |_| {
        changing(
            strict(World::new().with_unreliable_network()),
            "add 6 at 2s, remove 1 at 4s, add 7 at 6s, remove 3 at 7s",
        )
    };
    check(up_to(60), world);
}

/// A removed replica discards its state and can be added again.
#[test]
fn a_removed_replica_can_rejoin() {
    let world = |_| {
        changing(
            strict(World::new().with_unreliable_network()),
            "remove 1 at 2s, add 6 at 3s, add 1 at 4s, remove 6 at 6s, remove 1 at 7s, add 1 at 8s",
        )
    };
    check(up_to(150), world);
}

/// With acknowledgement level `f+1`, evicting a dead replica loses no update.
#[test]
fn dead_member_can_be_evicted_and_replaced() {
    let world = |seed: u64| {
        let dead = 1 + (seed % 3) as u32;
        changing(strict(World::new().with_unreliable_network()), &format!("evict {dead} at 5s, add 6 at 6s"))
            .with("ack", Value::Text("f+1".into()))
            .at(seconds(4), Fault::Crash { peers: one(dead) })
    };
    check(up_to(60), world);
}

/// Runs a key-value store and submits `calls` to a front end as manual requests, one per second.
fn typed(world: World, calls: &[&str]) -> Simulation<Store<KeyValue>> {
    let mut simulation = world.simulation(1);
    simulation.run_for(millis(10));
    for call in calls {
        simulation.request(4, <Store<KeyValue> as Launch>::request(call).unwrap());
        simulation.run_for(seconds(1));
    }
    let report = simulation.run();
    assert_eq!((report.outcome, report.violations.len()), (Outcome::Completed, 0), "{:?}", report.violations);
    simulation
}

/// Returns whether each manual call succeeded.
fn succeeded(simulation: &Simulation<Store<KeyValue>>) -> Vec<bool> {
    let Some(Store::FrontEnd(front)) = simulation.state(4) else { panic!("a front end") };
    let typed = front.history().iter().filter(|entry| !entry.is_of_client());
    typed.map(|entry| entry.end.as_ref().unwrap().result.is_ok()).collect()
}

/// Manual calls time out sooner than those of the synthetic load, and their failures are reported to the user.
#[test]
fn failed_manual_call_is_not_a_violation() {
    let away = Fault::Cut { from: one(4), to: Peers::Numbers(vec![1, 2, 3]), both: true };
    let world = World::new().at(millis(0), away).at(seconds(6), Fault::Heal);
    assert_eq!(succeeded(&typed(world, &["set x 5"])), [false]);
}

/// Manual calls may overwrite a counter or increment a string, which synthetic clients never do.
#[test]
fn manual_removals_and_overwrites_are_not_violations() {
    let world = World::new().with("calls", Value::Count(100));
    let calls =
        ["sadd set:4 here", "srem set:4 here", "set counter:3 1000", "forced set text:0 7", "forced incr text:0"];
    assert_eq!(succeeded(&typed(world, &calls)), [true; 5]);
}
