//! Tests that the ten examples and folder sync pass under a nemesis, and that their injected bugs are found.

use rumormill_test_kit::{is_full, scaled};
use serde_json::Value;

use crate::support::{folder, run};

/// Asserts that a search over `seeds` seeds passes. Different seeds run different variants of the experiment.
fn holds(name: &str, seeds: u32) {
    let seeds = format!("1..{}", scaled(seeds, 10 * seeds));
    let output = run(folder().path(), ["explore", name, "--seeds", &seeds]).expect(0);
    assert!(output.out.contains("Checked: ") && !output.out.contains("Never reached"), "{}", output.out);
}

/// Checks that a search finds the injected bug as a violation of `property`.
fn finds(name: &str, bug: &str, property: &str) {
    let bug = format!("bug={bug}");
    let output = run(folder().path(), ["explore", name, "--seeds", "1..500", "--set", &bug]).expect(1);
    assert!(output.out.contains(&format!("{property} was violated")), "{}", output.out);
}

macro_rules! examples {
    ($($test:ident: $name:literal, $seeds:literal, $bug:literal, $property:literal, $options:literal;)*) => {$(
        mod $test {
            use super::*;

            #[test]
            fn search_fails_only_with_injected_bug() {
                holds($name, $seeds);
                finds($name, $bug, $property);
            }

            #[test]
            fn runs_in_simulation_and_as_processes() {
                run(folder().path(), ["run", $name, "--no-record"]).expect(0);
                let options = if is_full() { "" } else { $options };
                let arguments = ["run", $name, "--as=processes"].into_iter().chain(options.split_whitespace());
                run(folder().path(), arguments).expect(0);
            }
        }
    )*};
}

examples! {
    topology: "topology", 4, "counts-to-infinity", "tree_spans_the_overlay", "--peers=3";
    super_peers: "super-peers", 10, "resets-cursors", "delivered_once_in_order", "--peers=4 --gateways=2";
    autoscale: "autoscale", 6, "no-hysteresis", "no_flapping", "--peers=3";
    small_world: "small-world", 24, "ignores-dead-ends", "every_hop_gets_closer", "--peers=6";
    rumor: "rumor", 12, "reinfects", "rumor_dies_out", "--peers=3 --k=1";
    plumtree: "plumtree", 6, "never-grafts", "all_delivered", "--peers=4 --crashes=1 --broadcasts=25";
    clock_sync: "clock-sync", 12, "ignores-delay", "error_is_bounded", "--peers=3 --duration=1s";
    total_order: "total-order", 12, "no-tie-break", "one_order", "--peers=3";
    snapshot: "snapshot", 12, "ignores-channels", "snapshots_are_consistent", "--peers=3";
    transactions: "transactions", 12, "forgets-decision", "money_is_conserved", "--peers=3";
}

#[test]
fn folder_sync_search_fails_only_with_injected_bugs() {
    holds("folder-sync", 12);
    finds("folder-sync", "overwrites", "no_edit_is_lost");
    for bug in ["bug=skips-flush", "bug=trusts-timestamps"] {
        run(folder().path(), ["explore", "folder-sync", "--seeds", "1..500", "--set", bug]).expect(1);
    }
}

#[test]
fn injected_folder_sync_housekeeping_bugs_are_found() {
    for (event, bug, property) in [
        ("ignore", "trusts-absence", "no_edit_is_lost"),
        ("mount", "trusts-absence", "no_edit_is_lost"),
        ("restore", "trusts-copies", "no_edit_is_lost"),
        ("lost-content", "never-repairs", "folders_converge"),
        ("none", "skips-verification", "uploads_are_readable"),
        ("none", "overwrites-devices", "devices_are_listed"),
    ] {
        let arguments = ["explore", "folder-sync", "--seeds=1..500", "--nemesis=0s", "--event", event, "--bug", bug];
        let output = run(folder().path(), arguments).expect(1);
        assert!(output.out.contains(&format!("{property} was violated")), "{event}, {bug}: {}", output.out);
    }
}

/// Returns the mean of a metric for each value of a swept parameter.
fn swept(arguments: &str, measure: &str) -> Vec<f64> {
    let json = run(folder().path(), format!("run {arguments} --seeds=1..1 --json").split(' ')).expect(0).json();
    let mean = |point: &Value| point["measures"][measure]["mean"].as_f64().unwrap_or_else(|| panic!("{point:#}"));
    json["points"].as_array().unwrap().iter().map(mean).collect()
}

#[test]
fn overlay_diameters_match_theory() {
    let arguments = "topology --peers=9 --crash-root=false --switch-to=none --sweep shape=ring,chord,grid,tree,star";
    assert_eq!(swept(arguments, "diameter"), [4.0, 2.0, 4.0, 5.0, 2.0]);
}

#[test]
fn steep_small_world_exponent_lengthens_greedy_routes() {
    let hops = swept("small-world --peers=400 --routes=1 --sweep exponent=2,6", "hops per 100 routes");
    assert!(hops[0] < 0.75 * hops[1], "{hops:?}");
}

#[test]
fn rumor_mongering_traffic_matches_demers_paper() {
    let part = if is_full() { &[][..] } else { &["push"] };
    let json = run(folder().path(), [&["reproduce", "demers"], part, &["--quick", "--json"]].concat()).expect(0).json();
    let traffic: Vec<f64> =
        json["tables"][0]["rows"].as_array().unwrap().iter().map(|row| row[4].as_f64().unwrap()).collect();
    assert!((1.6..1.8).contains(&traffic[0]) && (6.4..7.0).contains(&traffic[4]), "{traffic:?}");
}

#[test]
fn each_policy_and_metric_of_the_overlay_connects_its_peers() {
    let policies = ["policy=min-max", "policy=variable", "policy=coverage"];
    for option in policies.into_iter().chain(["metric=load", "metric=bandwidth", "sample=5", "measure=coordinates"]) {
        let line = format!("run overlay --peers=8 --crashes=0 --seed=7 --{option} --check=all --no-record");
        run(folder().path(), line.split(' ')).expect(0).expect_stdout(&["7 checked, 6 hold"]);
    }
}

#[test]
fn the_overlay_raft_and_the_ring_answer_their_requests() {
    let folder = folder();
    let command = |line: &str| run(folder.path(), shlex::split(line).unwrap());
    let indicated = |name: &str| {
        let table = command("export latest --format csv").expect(0).out;
        table.lines().filter(|row| row.contains(",indicated,") && row.split(',').nth(7) == Some(name)).count()
    };
    command("run overlay --peers=8 --crashes=0 --seconds=30 --seed=7 --cheaters=2 --packets=3 --disjoint-paths=2")
        .expect(0);
    let packets = indicated("Got");
    assert!(packets > 0 && indicated("Doubted") > 0);
    command("branch latest --at 25s --request '1: explain' --request '1: send 7 hello'").expect(0);
    assert!(indicated("Explained") == 1 && indicated("Got") > packets);

    command("run raft --entries=10 --crashes=0 --lose-disk=false --seed=7").expect(0);
    let changes = indicated("Members");
    command("branch latest --at 1500ms --time-limit 3s --request '*: read' --request '*: remove 3'");
    assert!(indicated("Read") > 0 && indicated("Members") > changes);

    command("run ring --peers=10 --lookups=5 --routing=recursive --no-record").expect(0);
}
