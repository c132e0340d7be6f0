//! `rumormill reproduce`: compares our results with a published table or figure.

use std::thread;
use std::time::Duration;

use rumormill_test_kit::is_full;
use serde_json::Value;

use crate::support::processes::signal;
use crate::support::{finish, folder, root, rumormill, run};

#[test]
fn reproductions_are_listed_and_documented() {
    let output = run(folder().path(), ["reproduce"]).expect(0);
    assert!(output.out.contains("lazy-replication") && output.out.contains("TOCS"), "{}", output.out);
    let json = run(folder().path(), ["reproduce", "--json"]).expect(0).json();
    let all = json["reproductions"].as_array().unwrap();
    for one in all {
        for field in ["name", "title", "source", "about"] {
            assert!(one[field].as_str().is_some_and(|text| !text.is_empty()), "no {field} in {one}");
        }
        assert!(one["seconds"].as_u64().is_some_and(|seconds| seconds > 0), "{one}");
    }
    let guide = std::fs::read_to_string(root().join("systems/reproduce.md")).unwrap();
    for one in all {
        let name = one["name"].as_str().unwrap();
        assert!(guide.contains(&format!("rumormill reproduce {name}")), "{name} is not in the guide");
    }
}

#[test]
fn an_unknown_reproduction_or_part_is_rejected() {
    run(folder().path(), ["reproduce", "lazy-replicas"]).expect(2).expect_stderr(&["did you mean lazy-replication?"]);
    run(folder().path(), ["reproduce", "zebra"])
        .expect(2)
        .expect_stderr(&["available: attacks, chord, demers, egoist, kademlia, lazy-replication, nat, swarm, swim"]);
    run(folder().path(), ["reproduce", "swim", "cost"])
        .expect(2)
        .expect_stderr(&["swim has no part \"cost\"", "has only one"]);
    run(folder().path(), ["reproduce", "egoist", "coast"])
        .expect(2)
        .expect_stderr(&["available: cost, social, newcomer"]);
}

#[test]
fn lazy_replication_reproduction_deviates_only_for_ordered_updates() {
    let folder = folder();
    let arguments = ["reproduce", "lazy-replication", "--quick", "--seed", "3", "--json"];
    let output = run(folder.path(), arguments).expect(1);
    assert_eq!(output.err, "");
    let found = output.json();
    assert_eq!((&found["holds"], &found["seed"], &found["quick"]), (&false.into(), &3.into(), &true.into()));
    let expected = ["forced", "immediate"].map(|kind| format!("{kind} update: within 5 % of the formula"));
    assert_eq!(not_reproduced(&found), expected);
    for table in found["tables"].as_array().unwrap() {
        let columns = table["columns"].as_array().unwrap().len();
        let rows = table["rows"].as_array().unwrap();
        assert!(rows.len() > 1 && rows.iter().all(|row| row.as_array().unwrap().len() == columns), "{table:#}");
        assert!(table["claims"].as_array().is_some_and(|claims| !claims.is_empty()), "{table:#}");
    }
    let rows = found["tables"][0]["rows"].as_array().unwrap();
    for operation in ["query", "causal update", "forced update", "immediate update"] {
        assert_eq!(rows.iter().filter(|row| row[0] == operation).count(), 3, "{operation}");
    }
    // Check the claims against the raw numbers, independently of the command's verdict.
    let costs = column(&found, "Messages per operation", "ours");
    let formula = column(&found, "Messages per operation", "formula");
    assert_eq!(costs.len(), formula.len());
    assert!((costs[0] - 2.0).abs() < 0.05, "a query is two messages: {costs:?}");
    // With Raft, an ordered update costs two or three round trips to every other replica.
    for (first_row, rounds) in [(6, 2.0), (12, 3.0)] {
        for (cost, others) in costs[first_row..].iter().zip([2.0, 4.0, 6.0]) {
            assert!((cost / (2.0 + 2.0 * rounds * others) - 1.0).abs() <= 0.05, "{costs:?}");
        }
    }
    let queries = column(&found, "Capacity relative to one replica, counting messages as work", "0 % updates");
    assert!(queries.windows(2).all(|pair| pair[1] > pair[0] + 1.0), "{queries:?}");
    let by_batch = column(&found, "Messages per causal update", "ours");
    assert!(by_batch.windows(2).all(|pair| pair[1] < pair[0]), "{by_batch:?}");
    if is_full() {
        assert_eq!(run(folder.path(), arguments).expect(1).out, output.out);
        let other = run(folder.path(), ["reproduce", "lazy-replication", "--quick", "--seed", "4", "--json"]);
        assert_ne!(other.json()["tables"], found["tables"]);
    }
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is recorded");
}

#[test]
fn swim_detection_times_match_the_papers() {
    let folder = folder();
    let arguments = ["reproduce", "swim", "--quick", "--seed", "3", "--json"];
    let output = run(folder.path(), [&arguments[..], &["--csv", "swim.csv"]].concat()).expect(0);
    let found = output.json();
    let cells: usize = found["tables"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|table| table["rows"].as_array().unwrap())
        .map(|row| row.as_array().unwrap().len())
        .sum();
    assert_eq!(std::fs::read_to_string(folder.path().join("swim.csv")).unwrap().lines().count(), cells + 1);
    assert_eq!((&found["holds"], output.err.as_str()), (&true.into(), ""), "{found:#}");
    // Check the claims against the raw numbers, independently of the command's verdict.
    let periods = column(&found, "First detection", "ours");
    let errors = column(&found, "First detection", "± error");
    assert!(periods.len() >= 3 && periods.iter().all(|mean| (1.2..2.0).contains(mean)), "{periods:?}");
    assert!(errors.iter().all(|error| (0.01..0.3).contains(error)), "{errors:?}");
    let loads = column(&found, "Messages sent per peer", "ours");
    assert!(loads.iter().all(|load| (1.9..2.4).contains(load)), "{loads:?}");
    let failures = column(&found, "False failure reports", "about healthy peers");
    assert!(failures[0] > 10.0 * failures[4], "{failures:?}");
    if is_full() {
        assert_eq!(run(folder.path(), arguments).expect(0).out, output.out, "a seed decides the output");
    }
}

#[test]
fn chord_load_balance_and_path_length_match_paper() {
    let found = reproduced("chord", "balance");
    let tops = column(&found, "Keys per node", "99th percentile");
    assert!(tops[0] > 3.5 && tops[4] < 2.0, "{tops:?}");
    // The default suite skips this, because the Kademlia test also measures Chord's path length.
    if is_full() {
        let paths = column(&found, "Path length", "ours");
        assert!(
            paths.len() >= 5 && paths.windows(2).all(|pair| (0.3..0.7).contains(&(pair[1] - pair[0]))),
            "{paths:?}"
        );
    }
}

#[test]
fn kademlia_lookups_succeed_despite_colluding_nodes() {
    let found = reproduced("kademlia", "liars");
    let hops = column(&reproduced("kademlia", "hops"), "Hops against", "hops");
    assert!(hops.iter().all(|hops| (0.1..6.0).contains(hops)), "{hops:?}");
    let right = column(&found, "Correct lookups among colluding liars", "8 paths");
    assert!(right[1] >= 0.99, "{right:?}");
}

#[test]
fn egoist_churn_claim_is_reported_as_not_reproduced() {
    let output = run(folder().path(), ["reproduce", "egoist", "churn", "--quick"]).expect(1);
    assert!(output.out.contains("✗ not reproduced: HybridBR overtakes best response"), "{}", output.out);
    assert!(output.out.contains("✓ HybridBR is more efficient than k-Random"), "{}", output.out);
}

#[test]
fn egoist_best_response_has_lower_cost_than_heuristic_policies() {
    let part = if is_full() { &[][..] } else { &["cost"] };
    let found = run(folder().path(), [&["reproduce", "egoist"], part, &["--quick", "--json"]].concat()).json();
    let is_known = |claim: &&str| claim.starts_with("the paper's values") || claim.starts_with("HybridBR overtakes");
    assert!(not_reproduced(&found).iter().all(is_known), "{found:#}");
    let costs = column(&found, "Delay, measured by ping", "ours");
    let paper = column(&found, "Delay, measured by ping", "paper");
    assert!(costs.len() == 8 && paper[0] == 2.92, "{found:#}");
    // The first four rows have two links per node. Their policies are random, regular, closest and full mesh.
    assert!(costs[3] < 1.0 && 1.0 < costs[2] && costs[2] < costs[0] && costs[0] < costs[1], "{costs:?}");
    let folder = folder();
    let part = run(folder.path(), ["reproduce", "egoist", "paths", "--quick", "--json"]).expect(0).json();
    assert_eq!(part["tables"].as_array().unwrap().len(), 1);
}

/// Runs `reproduce --quick`, asserts that the paper's claims hold, and returns the JSON. Runs only `part`, except in
/// the full test suite, which runs all parts.
fn reproduced(name: &str, part: &str) -> Value {
    let folder = folder();
    let part = if is_full() { &[][..] } else { &[part] };
    let arguments = &[&["reproduce", name], part, &["--quick", "--json"]].concat();
    let output = run(folder.path(), arguments);
    assert_eq!((output.json()["holds"].as_bool(), output.err.as_str()), (Some(true), ""), "{}", output.out);
    if is_full() {
        assert_eq!(run(folder.path(), arguments).expect(0).out, output.out);
    }
    output.json()
}

#[test]
fn text_output_has_tables_claims_and_the_source() {
    let output = run(folder().path(), ["reproduce", "chord", "balance", "--quick"]).expect(0);
    for words in ["Keys per node", "99th percentile", "✓ ", "Stoica", " hold"] {
        assert!(output.out.contains(words), "no {words:?} in {}", output.out);
    }
    assert!(!output.out.contains('✗'), "{}", output.out);
}

#[test]
fn ctrl_c_exits_cleanly_with_code_130() {
    let folder = folder();
    let child = rumormill(folder.path()).args(["reproduce", "lazy-replication"]).spawn().unwrap();
    thread::sleep(Duration::from_secs(1));
    signal(child.id(), "INT");
    let output = finish(child).expect(130);
    assert_eq!((output.out.as_str(), output.err.as_str()), ("", ""));
}

/// Returns the numbers in a column of the table whose title starts with `title`.
fn column(found: &Value, title: &str, name: &str) -> Vec<f64> {
    let tables = found["tables"].as_array().unwrap();
    let table = tables.iter().find(|table| table["title"].as_str().unwrap().starts_with(title)).unwrap();
    let columns = table["columns"].as_array().unwrap();
    let place = columns.iter().position(|column| column["name"] == name).unwrap();
    table["rows"].as_array().unwrap().iter().map(|row| row[place].as_f64().unwrap()).collect()
}

fn not_reproduced(found: &Value) -> Vec<&str> {
    let claims = found["tables"].as_array().unwrap().iter().flat_map(|table| table["claims"].as_array().unwrap());
    claims.filter(|claim| claim["holds"] == false).map(|claim| claim["claim"].as_str().unwrap()).collect()
}

#[test]
fn hole_punching_connects_all_but_symmetric_nats() {
    let json = run(folder().path(), ["reproduce", "nat", "--quick", "--json"]).expect(0).json();
    let table = &json["tables"][0];
    assert_eq!((table["rows"].as_array().unwrap().len(), table["claims"].as_array().unwrap().len()), (8, 3));
    assert_eq!(
        table["rows"][3].as_array().unwrap()[..3],
        serde_json::json!(["all port-restricted", 0.0, 100.0]).as_array().unwrap()[..]
    );
}

#[test]
fn the_claims_about_attacks_and_swarms_hold() {
    for name in ["attacks", "swarm"] {
        assert_eq!(
            run(folder().path(), ["reproduce", name, "--quick", "--json"]).expect(0).json()["holds"],
            true,
            "{name}"
        );
    }
}
