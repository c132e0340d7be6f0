//! `rumormill run` in the simulator: its report and its determinism.

use std::fs;

use serde_json::{Value, json};

use crate::support::{folder, run};

fn flood(more: &[&str]) -> Value {
    let base = ["run", "flood", "--peers", "10", "--messages", "100 if peerid == 1 else 0", "--json", "--no-record"];
    run(folder().path(), [&base, more].concat()).expect(0).json()
}

#[test]
fn json_report_contains_all_fields() {
    let report = flood(&["--seed", "7"]);
    assert_eq!(report["experiment"], "flood");
    assert_eq!(report["mode"], "sim");
    assert_eq!(report["seed"], 7);
    assert_eq!(report["peers"], 10);
    assert_eq!(report["outcome"], "completed");
    assert_eq!(report["targets"], json!({"messages": {"met": 10, "peers": 10}}));
    assert_eq!(report["run"], Value::Null);
    for field in ["virtual_seconds", "wall_seconds"] {
        assert!(report[field].as_f64().unwrap() > 0.0, "{field} in {report:#}");
    }
    for field in ["events", "peak_memory_bytes"] {
        assert!(report[field].as_u64().unwrap() > 0, "{field} in {report:#}");
    }
    let messages = &report["messages"];
    let count = |field: &str| messages[field].as_u64().unwrap_or_else(|| panic!("{field} in {messages:#}"));
    // Each of 100 messages is delivered to 9 peers. A signed message is at least 64 bytes long.
    assert!(count("delivered") >= 900, "{messages:#}");
    assert!(count("sent") >= count("delivered"), "{messages:#}");
    assert!(count("dropped") <= count("sent"), "{messages:#}");
    assert!(count("bytes") >= 64 * 900, "{messages:#}");
    let digest = report["digest"].as_str().unwrap();
    assert!(digest.len() >= 16 && digest.chars().all(|c| c.is_ascii_hexdigit()), "{digest}");
}

#[test]
fn seed_determines_digest_regardless_of_thread_count() {
    let digest = |more: &[&str]| flood(more)["digest"].as_str().unwrap().to_string();
    let first = digest(&["--seed", "7"]);
    assert_eq!(first, digest(&["--seed", "7"]), "the same run twice");
    assert_eq!(first, digest(&["--seed", "7", "--threads", "1"]), "one thread");
    assert_eq!(first, digest(&["--seed", "7", "--threads", "2"]), "two threads");
    assert_eq!(first, digest(&["--seed", "7", "--threads", "4"]), "four threads");
    assert_ne!(first, digest(&["--seed", "8"]), "another seed");
    assert_eq!(flood(&["--seed", "7"])["events"], flood(&["--seed", "7", "--threads", "2"])["events"]);
}

#[test]
fn parameters_are_set_by_name() {
    let folder = folder();
    let arguments =
        ["run", "flood", "--set", "peers=4", "--set", "messages=2*peerid", "--seed", "3", "--json", "--no-record"];
    let report = run(folder.path(), arguments).expect(0).json();
    assert_eq!(report["peers"], 4);
    assert_eq!(report["targets"], json!({"messages": {"met": 4, "peers": 4}}));
}

#[test]
fn text_output_shows_the_outcome() {
    let output = run(folder().path(), ["run", "flood", "--peers", "5", "--no-record"]).expect(0);
    assert!(output.out.contains("ompleted"), "{output:#?}");
    assert!(output.out.contains("messages"), "{output:#?}");
    assert!(!output.out.contains('\u{1b}'), "colors without a terminal: {output:#?}");
}

#[test]
fn reaching_the_time_limit_fails_the_run() {
    let arguments = ["run", "flood", "--peers", "10", "--time-limit", "1ms", "--json", "--no-record"];
    let report = run(folder().path(), arguments).expect(1).json();
    assert_eq!(report["outcome"], "time-limit");
    assert_ne!(report["targets"]["messages"]["met"], 10);
}

#[test]
fn a_hundred_thousand_peers_complete_in_under_400_mb() {
    let arguments =
        ["run", "flood", "--peers", "100000", "--messages", "1 if peerid == 1 else 0", "--json", "--no-record"];
    let report = run(folder().path(), arguments).expect(0).json();
    assert_eq!(report["targets"], json!({"messages": {"met": 100_000, "peers": 100_000}}));
    // An idle peer needs little memory beyond its state.
    assert!(report["peak_memory_bytes"].as_u64().unwrap() < 400_000_000, "{report:#}");
}

#[test]
fn list_shows_built_in_experiments() {
    let list = run(folder().path(), ["list", "--json"]).expect(0).json();
    let experiments = list.as_array().or_else(|| list["experiments"].as_array()).unwrap();
    let names: Vec<&str> = experiments.iter().map(|experiment| experiment["name"].as_str().unwrap()).collect();
    assert!(names.contains(&"flood") && names.contains(&"flood-faults"), "{names:?}");
    let output = run(folder().path(), ["list"]).expect(0);
    assert!(output.out.contains("Flood"), "{}", output.out);
}

#[test]
fn run_prints_experiment_diagnostics() {
    let folder = folder();
    let source = "print('hello')\nexperiment(title = 'T', protocol = 'flood', parameters = [count('peers', 2), expression('messages', '2')], \
                  network = latency(matrix = 'rtt.csv'), faults = [at('1ms', heal()), at('50s', heal())])";
    std::fs::write(folder.path().join("e.star"), source).unwrap();
    std::fs::write(folder.path().join("rtt.csv"), ";Paris;Rome\nParis;0;0\nRome;12,5;0\n").unwrap();
    let output = run(folder.path(), ["run", "e.star"]).expect(0);
    assert!(output.out.contains("1 of 2 never happened"), "{output:#?}");
    assert!(
        output.err.starts_with("hello\nwarning: ") && output.err.contains("between Paris and Rome is 0"),
        "{output:#?}"
    );
    let shown = run(folder.path(), ["show", "latest", "--json"]).expect(0).json();
    assert_eq!(shown["run"]["plan"]["network"]["latency"]["sites"]["names"], serde_json::json!(["Paris", "Rome"]));
}

#[test]
fn random_message_counts_follow_the_seed_and_are_recorded_with_it() {
    let recorded = |seed: &str, messages: &str| {
        let folder = folder();
        run(folder.path(), ["run", "flood", "--signed", "no", "--seed", seed, "--messages", messages]).expect(0);
        run(folder.path(), ["show", "latest", "--json"]).expect(0).json()["run"].take()
    };
    let first = recorded("7", "random.randint(1,5)");
    assert_ne!(recorded("8", "random.randint(1,5)")["parameters"], first["parameters"]);
    assert_eq!(recorded("8", first["values"]["messages"].as_str().unwrap())["parameters"], first["parameters"]);
}

#[test]
fn a_peer_that_crashed_after_meeting_its_target_is_reported_as_down() {
    let folder = folder();
    let source = include_str!("../../systems/flood/service/experiments/flood.star");
    let source = source.replace("targets_met(within = \"60s\")", "time_limit('2s'), faults = [at('1s', crash(3))]");
    fs::write(folder.path().join("e.star"), source).unwrap();
    for command in ["run e.star --no-record", "run e.star", "show latest"] {
        run(folder.path(), command.split(' ')).expect(0).expect_stdout(&["met by 9 of 10 peers; 1 is down"]);
    }
}

#[test]
fn a_folder_a_program_and_a_nemesis_for_processes_each_get_their_next_step() {
    let folder = folder();
    run(folder.path(), ["new", "snake", "--python"]).expect(0);
    for (name, advice) in [
        ("snake", "`cd snake`"),
        ("./snake", "`cd ./snake`"),
        ("snake/experiments", "snake/experiments/snake.star"),
        ("snake/protocol", "snake/protocol.py"),
        ("python3", "new NAME --server"),
    ] {
        run(folder.path(), ["explore", name]).expect(2).expect_stderr(&["unknown experiment", advice]);
    }
    let project = folder.path().join("snake");
    run(&project, ["run", "snake", "--as", "processes"]).expect(2).expect_stderr(&["add --nemesis 0s,"]);
}
