//! Tests that each input error gives its cause, location, remedy and exit code, and leaves no partial output.

use std::fs;
use std::net::TcpListener;

use crate::support::disk::SmallDisk;
use crate::support::{CommandOutput, folder, run};

/// Runs `flood` with these arguments, and asserts that it writes no file.
#[track_caller]
fn flood(arguments: &[&str]) -> CommandOutput {
    let folder = folder();
    let output = run(folder.path(), [&["run", "flood"], arguments].concat());
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "something was written by {arguments:?}");
    output
}

#[test]
fn usage_errors_exit_with_code_2() {
    for arguments in [&["run"][..], &["fly"], &["run", "flood", "--seed", "x"], &["run", "flood", "--as", "magic"]] {
        let output = run(folder().path(), arguments).expect(2);
        assert_eq!(output.out, "", "{output:#?}");
        assert!(!output.err.is_empty(), "{arguments:?}");
    }
}

#[test]
fn an_unknown_experiment_gets_a_suggestion() {
    run(folder().path(), ["run", "flod"]).expect(2).expect_stderr(&["flod", "flood", "list"]);
    run(folder().path(), ["run", "nowhere/mine.star"]).expect(2).expect_stderr(&["nowhere/mine.star"]);
}

#[test]
fn error_names_unknown_parameter() {
    flood(&["--set", "mesages=1"]).expect(2).expect_stderr(&["mesages", "messages"]);
    flood(&["--set", "peers"]).expect(2).expect_stderr(&["peers"]);
}

#[test]
fn unknown_flag_suggestions_depend_on_the_subcommand() {
    for (line, advice) in [
        ("run raft --theads 2", "did you mean --threads?"),
        ("run raft --peeds 2", "did you mean peers?"),
        ("run raft --messages 2", "available: peers"),
        ("run raft --set seed=2", "--seed is an option of `run`, not a parameter"),
        ("run raft --time-budget 1s", "--time-budget is an option of `explore`, not of `run`"),
        ("explore raft --as sim", "--as is an option of `run`, not of `explore`"),
        ("explore raft --no-recrod", "available: peers"),
    ] {
        run(folder().path(), line.split(' ')).expect(2).expect_stderr(&[advice]);
    }
}

#[test]
fn operators_from_other_languages_get_a_syntax_hint() {
    let folder = folder();
    let file = |source: &str| {
        fs::write(folder.path().join("e.star"), source).unwrap();
        run(folder.path(), ["run", "e.star"]).expect(2)
    };
    for (source, column, operator, advice) in [
        ("1 if peerid = 1 else 0", 13, "=", "to compare, write =="),
        ("1 if peerid => 1 else 0", 13, "=>", "to compare, write >="),
        ("1 if peerid === 1 else 0", 13, "===", "write =="),
        ("1 if peerid <> 1 else 0", 13, "<>", "write !="),
        ("1 if peerid && 1 else 0", 13, "&&", "write \"and\""),
        ("(peerid||1)", 8, "||", "write \"or\""),
        ("1 if !peerid else 0", 6, "!", "write \"not\""),
        ("peerid != 1 ? 1 : 0", 13, "?", "write: VALUE if CONDITION else OTHER"),
    ] {
        let expected = format!("{column}: unexpected \"{operator}\" ({advice})");
        flood(&["--messages", source]).expect(2).expect_stderr(&[&expected]);
        file(source).expect_stderr(&[&expected]);
    }
    flood(&["--messages", "1 if peerid is 1 else 0"]).expect(2).expect_stderr(&["13: unexpected \"is\" (to compare"]);
    assert!(!file("experiment(parameters = [1, title = 't')").err.contains("to compare"));
}

#[test]
fn out_of_range_peer_counts_are_rejected() {
    flood(&["--peers", "0"]).expect(2).expect_stderr(&["peers", "1"]);
    flood(&["--peers", "1000000000"]).expect(2).expect_stderr(&["peers", "1000000000"]);
    flood(&["--peers", "100000", "--as", "processes"]).expect(2).expect_stderr(&["peers"]);
    flood(&["--peers", "-3"]).expect(2);
    flood(&["--peers", "ten"]).expect(2).expect_stderr(&["ten"]);
}

#[test]
fn an_invalid_expression_is_reported_with_its_position() {
    flood(&["--messages", "100 if peerid =="]).expect(2).expect_stderr(&["messages", "line 1", "column"]);
    flood(&["--messages", "100 if peer == 1 else 0"]).expect(2).expect_stderr(&["messages", "peer", "column"]);
    flood(&["--messages", ""]).expect(2).expect_stderr(&["messages"]);
    flood(&["--messages", "0 - peerid"]).expect(2).expect_stderr(&["messages", "-1"]);
    flood(&["--messages", "1 // (peerid - 3)"]).expect(2).expect_stderr(&["messages"]);
}

#[test]
fn an_expression_can_neither_open_files_nor_exhaust_resources() {
    for expression in
        ["10 ** 10 ** 9", "\"a\" * 10 ** 12", "[0] * 10 ** 12", "(lambda f: f(f))(lambda f: f(f))", "open(\"x\")"]
    {
        flood(&["--messages", expression]).expect(2).expect_stderr(&["messages"]);
    }
    let deep = format!("{}1{}", "(".repeat(5_000), ")".repeat(5_000));
    flood(&["--messages", &deep]).expect(2).expect_stderr(&["messages"]);
}

#[test]
fn an_invalid_experiment_file_is_reported_with_its_location() {
    let folder = folder();
    let broken = folder.path().join("broken.star");
    for (text, words) in [
        ("experiment(\n    title = ,\n)", &["broken.star", "2:"][..]),
        (
            "experiment(title = \"x\", protocol = \"flood\", parameters = [count(\"peers\", 3)], colour = 3)",
            &["broken.star", "colour"],
        ),
        (
            "experiment(title = \"x\", protocol = \"flod\", parameters = [count(\"peers\", 3)])",
            &["broken.star", "flod"],
        ),
        ("experiment(title = \"x\", protocol = \"flood\")", &["broken.star", "parameters"]),
        ("x = 1", &["broken.star", "experiment"]),
        ("", &["broken.star", "experiment"]),
        ("load(\"other.star\", \"x\")", &["broken.star"]),
    ] {
        fs::write(&broken, text).unwrap();
        run(folder.path(), ["run", broken.to_str().unwrap()]).expect(2).expect_stderr(words);
    }
    fs::write(&broken, [0xff, 0xfe, 0x00]).unwrap();
    run(folder.path(), ["run", broken.to_str().unwrap()]).expect(2).expect_stderr(&["broken.star"]);
}

#[test]
fn list_includes_broken_experiments() {
    let folder = folder();
    fs::create_dir(folder.path().join("experiments")).unwrap();
    fs::write(folder.path().join("experiments/broken.star"), "experiment(").unwrap();
    let output = run(folder.path(), ["list"]);
    let all = format!("{}{}", output.out, output.err);
    assert!(all.contains("broken") && all.contains("flood"), "{output:#?}");
}

/// A file in place of the folder makes the write fail even for root.
#[test]
fn an_unwritable_record_folder_is_reported_without_partial_output() {
    let folder = folder();
    fs::write(folder.path().join("file"), "").unwrap();
    let output = run(folder.path(), ["run", "flood", "--record", "file/runs"]);
    assert!(matches!(output.code, Some(1 | 2)), "{output:#?}");
    output.expect_stderr(&["file/runs"]);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "something was half-written");
}

#[test]
fn a_port_in_use_is_reported_with_a_remedy() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let port = taken.local_addr().unwrap().port().to_string();
    run(folder().path(), ["lab", "--no-open", "--listen", &address]).expect(2).expect_stderr(&[&port, "--listen"]);
}

#[test]
fn the_lab_refuses_non_loopback_addresses() {
    run(folder().path(), ["lab", "--no-open", "--listen", "0.0.0.0:0"])
        .expect(2)
        .expect_stderr(&["0.0.0.0", "127.0.0.1"]);
}

#[test]
fn a_missing_run_is_named_in_the_error() {
    for command in ["show", "replay"] {
        run(folder().path(), [command, "nothing"]).expect(2).expect_stderr(&["nothing"]);
    }
    run(folder().path(), ["export", "nothing", "--format", "csv"]).expect(2).expect_stderr(&["nothing"]);
    run(folder().path(), ["new", "2bad"]).expect(2).expect_stderr(&["2bad"]);
}

#[test]
fn a_full_disk_ends_the_recording_with_an_error() {
    let folder = folder();
    let disk = SmallDisk::mount(folder.path(), "1m");
    fs::write(disk.0.join("ballast"), vec![7; 960_000]).unwrap();
    let arguments = ["run", "flood", "--peers", "60", "--messages", "5", "--record", "runs", "--json"];
    let output = run(disk.0, arguments).expect(1);
    output.expect_stderr(&["space"]);
    for file in crate::record::segments(disk.0) {
        assert!(!file.file_name().unwrap().to_string_lossy().contains("tmp"), "half-written: {}", file.display());
    }
}
