//! `rumormill chart`: exports the statecharts of protocols and of recorded runs.

use std::fs;

use crate::support::{folder, run};

#[test]
fn a_chart_is_exported_in_every_format() {
    let folder = folder();
    let listed = run(folder.path(), ["chart"]).expect(0);
    assert!(listed.out.contains("election") && listed.out.contains("candidate"), "{listed:#?}");
    let formats = [
        ("mermaid", "follower --> candidate"),
        ("dot", "digraph \"election\""),
        ("svg", "<svg xmlns"),
        ("scxml", "<state id=\"follower\""),
        ("json", "\"initial\": \"follower\""),
    ];
    for (format, words) in formats {
        let output = run(folder.path(), ["chart", "election", "--format", format]).expect(0);
        assert!(output.out.contains(words), "{format}: {output:#?}");
        run(folder.path(), ["chart", "election", "--format", format, "--output", "chart"]).expect(0);
        assert_eq!(fs::read_to_string(folder.path().join("chart")).unwrap(), output.out);
    }
}

#[test]
fn recorded_run_chart_shows_observed_transitions() {
    let folder = folder();
    run(folder.path(), ["run", "election", "--peers", "3", "--record", "runs"]).expect(0);
    let output = run(folder.path(), ["chart", "latest"]).expect(0);
    assert!(output.out.contains("candidate --> leader"), "{output:#?}");
}

#[test]
fn a_missing_chart_is_reported_with_alternatives() {
    let folder = folder();
    run(folder.path(), ["chart", "flood"]).expect(2).expect_stderr(&["flood publishes no chart", "election"]);
    run(folder.path(), ["chart", "nothing"]).expect(2).expect_stderr(&["nothing", "rumormill chart", "rumormill show"]);
    run(folder.path(), ["run", "flood", "--peers", "3", "--messages", "1", "--record", "runs"]).expect(0);
    run(folder.path(), ["chart", "latest"]).expect(2).expect_stderr(&["no states"]);
}
