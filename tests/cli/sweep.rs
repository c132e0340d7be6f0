//! `rumormill run --sweep`: several seeds for each value of one parameter.

use std::fs;

use serde_json::Value;

use crate::support::{folder, run};

#[test]
fn a_sweep_runs_every_parameter_value_with_every_seed() {
    let folder = folder();
    let sweep = ["run", "flood", "--sweep", "peers=5,10,20", "--seeds", "1..4", "--csv", "runs.csv"];
    let output = run(folder.path(), [&sweep[..], &["--json"]].concat()).expect(0).json();
    assert_eq!(
        (&output["experiment"], &output["parameter"], &output["as"]),
        (&"flood".into(), &"peers".into(), &"sim".into())
    );
    let points = output["points"].as_array().unwrap();
    assert_eq!(points.iter().map(|point| point["value"].as_str().unwrap()).collect::<Vec<_>>(), ["5", "10", "20"]);
    for point in points {
        assert_eq!((&point["done"], &point["outcomes"]["completed"]), (&4.into(), &4.into()), "{point:#}");
        let measure = |name: &str| &point["measures"][name];
        for name in output["measures"].as_array().unwrap() {
            let measure = measure(name.as_str().unwrap());
            assert_eq!(measure["values"].as_array().unwrap().len(), 4, "{name}");
            let [min, p50, mean, max] = ["min", "p50", "mean", "max"].map(|field| measure[field].as_f64().unwrap());
            assert!(min <= p50 && p50 <= max && min <= mean && mean <= max, "{name}: {measure}");
        }
        // The sweep's values for seed 3 equal those of a standalone run.
        let peers = point["value"].as_str().unwrap();
        let arguments = ["run", "flood", "--peers", peers, "--seed", "3", "--no-record", "--json"];
        let alone = run(folder.path(), arguments).expect(0).json();
        assert_eq!(measure("messages_sent")["values"][2].as_f64(), alone["messages"]["sent"].as_f64());
        assert_eq!(measure("virtual_seconds")["values"][2], alone["virtual_seconds"]);
    }
    let table = fs::read_to_string(folder.path().join("runs.csv")).unwrap();
    assert_eq!(table.lines().count(), 1 + 12, "{table}");
    assert!(table.starts_with("peers,seed,outcome,bytes,"), "{table}");
    assert!(!folder.path().join("runs").exists(), "nothing is recorded");
}

#[test]
fn text_output_of_a_sweep_is_a_table() {
    let output = run(folder().path(), ["run", "flood", "--sweep", "peers=4..12:4", "--seeds", "1..2"]).expect(0);
    for word in ["peers", "completed", "2 of 2", " ± ", "seeds 1 to 2"] {
        assert!(output.out.contains(word), "no {word:?} in {}", output.out);
    }
    assert_eq!(output.out.lines().count(), 5, "a title, a header and three points: {}", output.out);
}

#[test]
fn a_sweep_lists_its_failing_seeds() {
    let arguments = ["run", "flood-faults", "--sweep", "anti_entropy=yes,no", "--seeds", "1..3"];
    let output = run(folder().path(), arguments).expect(1);
    assert!(output.out.contains("anti_entropy = no: 3 violated (seed 1, 2, 3)"), "{}", output.out);
    assert!(output.out.contains("\n  seed 1: "), "{}", output.out);
    let json = run(folder().path(), [&arguments[..], &["--json"]].concat()).expect(1).json();
    assert_eq!(json["points"][0]["failing"], Value::Array(Vec::new()));
    assert_eq!(json["points"][1]["failing"], serde_json::json!([1, 2, 3]));
    assert!(json["points"][1]["measures"]["virtual_seconds"].is_null(), "no run completed");
}

#[test]
fn invalid_sweeps_are_rejected() {
    for (arguments, words) in [
        (&["--sweep", "peers=10,0"][..], &["at peers = 0", "between 1"][..]),
        (&["--sweep", "pears=10"], &["pears", "no such parameter", "did you mean"]),
        (&["--sweep", "peers"], &["has no \"=\""]),
        (&["--sweep", "peers=9..1"], &["is empty"]),
        (&["--sweep", "peers=1..999", "--seeds", "1..999"], &["the limit of 20000 runs"]),
        (&["--seeds", "1..3"], &["--sweep"]),
    ] {
        run(folder().path(), [&["run", "flood"], arguments].concat()).expect(2).expect_stderr(words);
    }
}

#[test]
fn a_sweep_runs_as_real_processes() {
    let arguments = ["run", "flood", "--as", "processes", "--sweep", "peers=2,3", "--seeds", "1..2", "--json"];
    let output = run(folder().path(), arguments).expect(0).json();
    assert_eq!(output["as"], "processes");
    for point in output["points"].as_array().unwrap() {
        assert_eq!((&point["done"], &point["outcomes"]["completed"]), (&2.into(), &2.into()), "{point:#}");
        assert!(point["measures"]["messages_delivered"]["min"].as_f64().unwrap() > 0.0, "{point:#}");
    }
}
