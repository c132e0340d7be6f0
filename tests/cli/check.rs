//! Property checking: the verdict that a run reports, and `rumormill check`.

use serde_json::{Value, json};

use crate::support::{folder, run};

#[test]
fn a_violation_is_reported_with_its_property_and_time() {
    let folder = folder();
    let arguments = ["run", "flood-faults", "--anti-entropy", "no", "--seed", "3", "--peers", "10", "--signed=no"];
    let output = run(folder.path(), arguments).expect(1);
    assert!(output.out.contains("eventual_delivery at 60.0 s: peer "), "{}", output.out);
    let report = run(folder.path(), [&arguments[..], &["--json"]].concat()).expect(1).json();
    assert_eq!(report["outcome"], "violated");
    let checks = report["checks"].as_array().unwrap();
    assert!(
        checks.contains(&json!("eventual_delivery")) && checks.contains(&json!("delivered_was_sent")),
        "{checks:?}"
    );
    let violations = report["violations"].as_array().unwrap();
    assert_eq!((violations.len(), &violations[0]["property"]), (1, &json!("eventual_delivery")), "{violations:?}");
    assert_eq!((&violations[0]["at_s"], &violations[0]["event"]), (&json!(60.0), &Value::Null));
    // The replay reproduces the violation.
    let name = report["run"].as_str().unwrap();
    let replayed = run(folder.path(), ["replay", name, "--json"]).expect(0).json();
    assert_eq!((&replayed["same"], &replayed["replayed_outcome"]), (&json!(true), &json!("violated")), "{replayed}");
    // No trace property is violated.
    let checked = run(folder.path(), ["check", name, "--json"]).expect(0).json();
    assert_eq!((&checked["violations"], &checked["outcome"]), (&json!([]), &json!("violated")), "{checked:#}");
    assert!(checked["events"].as_u64().unwrap() > 1_000, "{checked:#}");
}

#[test]
fn checking_properties_does_not_change_the_digest() {
    let report = |more: &[&str]| {
        let arguments = ["run", "flood-faults", "--seed", "2", "--no-record", "--json"];
        run(folder().path(), [&arguments[..], more].concat()).expect(0).json()
    };
    let (checked, unchecked) = (report(&[]), report(&["--check", "none"]));
    assert_eq!((&checked["digest"], &checked["events"]), (&unchecked["digest"], &unchecked["events"]));
    assert_eq!((&unchecked["checks"], checked["checks"].as_array().unwrap().len()), (&json!([]), 7));
    assert_eq!(report(&["--check", "counts_twice"])["checks"], json!(["counts_twice"]));
    assert_eq!(report(&["--check", "all", "--threads", "2"])["digest"], checked["digest"]);
}

#[test]
fn a_recorded_run_is_checked_against_trace_properties() {
    let folder = folder();
    let report = run(folder.path(), ["run", "flood", "--json"]).expect(0).json();
    let name = report["run"].as_str().unwrap();
    let output = run(folder.path(), ["check", name]).expect(0);
    for word in ["delivered_was_sent", "inactive_while_down", "done_means_targets_met", "holds", "events read"] {
        assert!(output.out.contains(word), "no {word:?} in {}", output.out);
    }
    let one = run(folder.path(), ["check", name, "--property", "inactive_while_down", "--json"]).expect(0).json();
    assert_eq!(one["checked"].as_array().unwrap().len(), 1, "{one:#}");
    let of_state = ["check", name, "--property", "eventual_delivery"];
    run(folder.path(), of_state).expect(2).expect_stderr(&["no trace property among eventual_delivery"]);
    let slip = ["check", name, "--property", "inactive_while_dwon"];
    run(folder.path(), slip).expect(2).expect_stderr(&["inactive_while_dwon", "did you mean inactive_while_down?"]);
    run(folder.path(), ["check", "nothing"]).expect(2).expect_stderr(&["nothing"]);
}

#[test]
fn an_incomplete_recording_is_not_passed_silently() {
    let folder = folder();
    let report = run(folder.path(), ["run", "flood", "--json"]).expect(0).json();
    let recorded = folder.path().join(report["run"].as_str().unwrap());
    assert!(!run(folder.path(), ["check", "latest"]).expect(0).err.contains("cut short"));

    let file = recorded.join("run.json");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("\"completed\"", "\"stopped\"")).unwrap();
    run(folder.path(), ["check", "latest"]).expect(0).expect_stderr(&["the run was cut short"]);

    std::fs::remove_file(recorded.join("events-00000.parquet")).unwrap();
    run(folder.path(), ["check", "latest"]).expect(2).expect_stderr(&["events-00000.parquet", "missing"]);
}

#[test]
fn a_property_has_one_name_in_json_however_it_was_selected() {
    for (stored, name) in [
        ("journals_differ", "state_machine_safety"),
        ("committed_for_good", "one_entry_per_index"),
        ("everyone_has_all", "eventual_delivery"),
        ("down_is_silent", "inactive_while_down"),
    ] {
        for wanted in [stored, name] {
            let arguments = ["run", "raft", "--entries", "3", "--no-record", "--json", "--check", wanted];
            assert_eq!(run(folder().path(), arguments).expect(0).json()["checks"], json!([name]), "{wanted}");
        }
    }
}

#[test]
fn unknown_property_is_rejected() {
    let arguments = ["run", "flood", "--check", "evntual_delivery", "--no-record"];
    run(folder().path(), arguments).expect(2).expect_stderr(&["evntual_delivery", "did you mean eventual_delivery?"]);
    let file = folder();
    let text = rumormill_test_kit::FLOOD_EXPERIMENTS[0].1.replace("check = []", "check = [\"unity\"]");
    std::fs::write(file.path().join("mine.star"), text).unwrap();
    run(file.path(), ["run", "mine.star"]).expect(2).expect_stderr(&["mine.star", "unknown property \"unity\""]);
}

#[test]
fn trace_properties_are_checked_for_real_peers() {
    let arguments = ["run", "flood", "--as", "processes", "--peers", "4", "--check", "all", "--json"];
    let folder = folder();
    let report = run(folder.path(), arguments).expect(0).json();
    assert_eq!(report["checks"], json!(["delivered_was_sent", "inactive_while_down", "done_means_targets_met"]));
    assert_eq!(report["violations"], json!([]));
    let name = report["run"].as_str().unwrap();
    let checked = run(folder.path(), ["check", name, "--json"]).expect(0).json();
    assert_eq!(checked["violations"], json!([]), "{checked:#}");
}
