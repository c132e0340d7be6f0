//! Tests `rumormill logs`.

use std::path::Path;

use crate::supervised::write;
use crate::support::{folder, run};

/// Records a run in which `db` runs `script`, and `web` prints a line.
fn record(folder: &Path, script: &str, faults: &str) {
    let hosts = format!(r#"servers([host("db", ["sh", "-c", {script:?}]), host("web", ["echo", "hello"])])"#);
    write(folder, 2, &hosts, faults);
    run(folder, ["run", "t.star"]).expect(0);
}

#[test]
fn output_is_escaped_and_merged_with_the_faults() {
    let folder = folder();
    record(
        folder.path(),
        r"printf '\033[31mpeer\033[2J 2\n'; sleep 9",
        r#"at("1s", crash(1)), at("2s", restart(1)), at("3s", wait())"#,
    );
    let recorded = run(folder.path(), ["logs", "latest", "db"]).expect(0).out;
    let rows: Vec<&str> = recorded.lines().map(|row| row.split_once(" s  ").unwrap().1).collect();
    let printed = r"db    | peer\u001b[2J 2";
    assert_eq!(rows, [printed, "fault ! db crashes", "fault ! db restarts from disk", printed]);
    assert!(recorded.contains("1.000000 s  fault"), "{recorded}");
    assert_eq!(run(folder.path(), ["logs", "t.star", "1"]).expect(0).out, recorded);
    run(folder.path(), ["logs", "latest"]).expect(0).expect_stdout(&["web   | hello"]);
    run(folder.path(), ["logs", "latest", "bd"]).expect(2).expect_stderr(&["no host \"bd\"", "db, web"]);
}

#[test]
fn many_lines_and_long_ones_are_whole() {
    let folder = folder();
    record(folder.path(), "seq -s … 4000; seq 70000; seq -s … 4000", r#"at("1s", wait())"#);
    let numbers = |last: u32| Vec::from_iter((1..=last).map(|number| number.to_string()));
    let long = vec![numbers(4_000).join("…")];
    let logs = run(folder.path(), ["logs", "latest", "--json"]).expect(0).json();
    let lines = logs["lines"].as_array().unwrap().iter().filter(|line| line["host"] == "db");
    let texts: Vec<&str> = lines.map(|line| line["text"].as_str().unwrap()).collect();
    assert!(texts == [long.clone(), numbers(70_000), long].concat(), "{} lines", texts.len());
}

#[test]
fn a_host_that_never_gets_ready_has_its_log_and_a_warning() {
    let folder = folder();
    write(
        folder.path(),
        1,
        r#"servers([host("db", ["sh", "-c", "seq 3; sleep 999"], ready = 80)])"#,
        r#"at("1s", wait())"#,
    );
    let logs = run(folder.path(), ["logs", "t.star"]).expect(0);
    logs.expect_stderr(&["db does not listen at port 80"]).expect_stdout(&["db | 3"]);
}
