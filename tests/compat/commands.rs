//! Every command, flag, positional argument, possible value and environment variable of a release is still accepted.
//!
//! The tests ask the binary to parse command lines, so a name that has become a hidden alias passes.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use crate::fixture;
use crate::server::Server;
use crate::support::{finish, folder, rumormill, run};

/// Expands a row into command lines. A word `a|b|c` contributes its nth alternative to the nth command line, or its
/// first alternative if it has too few.
fn alternatives(row: &[String]) -> Vec<Vec<&str>> {
    let words: Vec<Vec<&str>> = row.iter().map(|word| word.split('|').collect()).collect();
    let count = words.iter().map(Vec::len).max().unwrap();
    (0..count).map(|n| words.iter().map(|word| *word.get(n).unwrap_or(&word[0])).collect()).collect()
}

/// Parses a command line without running it: the parser checks every word and value before it reaches `--help`.
fn parse(directory: &Path, words: &[&str]) -> Result<(), String> {
    let output = run(directory, words.iter().chain(&["--help"]));
    if output.code == Some(0) && output.out.contains("Usage: rumormill") { Ok(()) } else { Err(output.err) }
}

/// Whether `flag` is built into `run` or `explore`. These commands treat unknown flags as experiment parameters, so a
/// built-in flag is recognized by the error for a missing or unexpected value.
fn is_own_flag(directory: &Path, command: &str, flag: &str, takes_value: bool) -> bool {
    let (word, error) =
        if takes_value { (flag.into(), "a value is required") } else { (format!("{flag}=x"), "unexpected value") };
    run(directory, [command, &word]).err.contains(error)
}

#[test]
fn released_command_lines_still_parse() {
    let directory = folder();
    let mut rejected = Vec::new();
    for row in fixture::rows("commands.txt") {
        for words in alternatives(&row) {
            rejected.extend(parse(directory.path(), &words).err().map(|error| format!("{}\n{error}", words.join(" "))));
        }
    }
    assert!(rejected.is_empty(), "\n{}", rejected.join("\n"));
    for flag in ["--version", "-V"] {
        assert!(run(directory.path(), [flag]).expect(0).out.starts_with("rumormill "));
    }
    for words in [&["-h"][..], &["help"], &["help", "store", "up"], &["ring", "help", "put"]] {
        assert!(run(directory.path(), words).expect(0).out.contains("Usage: rumormill"));
    }
}

#[test]
fn unknown_commands_and_flags_are_rejected() {
    let directory = folder();
    for line in ["no-such-command", "store no-such-command", "list --no-such-flag", "list extra", "run flood --as x"] {
        assert!(parse(directory.path(), &line.split(' ').collect::<Vec<_>>()).is_err(), "{line}");
    }
    for takes_value in [true, false] {
        assert!(!is_own_flag(directory.path(), "run", "--no-such-flag", takes_value));
    }
}

#[test]
fn run_and_explore_flags_are_not_mistaken_for_parameters() {
    let directory = folder();
    let rows = fixture::rows("commands.txt");
    let mut flags = BTreeSet::new();
    for row in rows.iter().filter(|row| row[0] == "run" || row[0] == "explore") {
        for (index, flag) in row.iter().enumerate().filter(|(_, word)| word.starts_with("--")) {
            flags.insert((&row[0], flag, row.get(index + 1).is_some_and(|next| !next.starts_with("--"))));
        }
    }
    assert!(!flags.is_empty());
    flags.retain(|(command, flag, takes_value)| !is_own_flag(directory.path(), command, flag, *takes_value));
    assert!(flags.is_empty(), "no longer flags: {flags:?}");
}

#[test]
fn every_experiment_parameter_and_choice_is_accepted() {
    let directory = folder();
    let start =
        |words: &[&str]| run(directory.path(), [&["run"], words, &["--time-limit=1ms", "--no-record"]].concat());
    for row in fixture::rows("parameters.txt") {
        for words in alternatives(&row) {
            // Exit code 1 means that the run reached its time limit; 2 would mean rejected input.
            let output = start(&words);
            assert!(matches!(output.code, Some(0 | 1)), "{}\n{output:#?}", words.join(" "));
        }
    }
    start(&["flood", "--no-such-parameter", "1"]).expect(2);
    start(&["flood", "--signed", "no-such-choice"]).expect(2);
}

#[test]
fn every_reproduction_and_part_is_listed() {
    let listed = run(folder().path(), ["reproduce", "--json"]).expect(0).json();
    for row in fixture::rows("reproductions.txt") {
        let found = listed["reproductions"].as_array().unwrap().iter().find(|one| one["name"] == row[0]);
        let parts = found.unwrap_or_else(|| panic!("no reproduction {}", row[0]))["parts"].as_array().unwrap();
        for part in &row[1..] {
            assert!(parts.iter().any(|listed| listed == part), "{} has no part {part}", row[0]);
        }
    }
}

#[test]
fn snoop_reads_keys_from_the_environment() {
    const TRACE: &str = "SNOOP_TRACE_ENCRYPTION_KEY";
    const SPY: &str = "SNOOP_SPY_ENCRYPTION_KEY";
    const MESH: &str = "MESH_ENCRYPTION_KEY";
    let (directory, listener) = (folder(), TcpListener::bind("127.0.0.1:0").unwrap());
    let broker = format!("amqp://guest:guest@{}", listener.local_addr().unwrap());
    for (network, variable) in [("trace", TRACE), ("spy", SPY), ("trace", MESH), ("spy", MESH)] {
        let mut command = rumormill(directory.path());
        command.env_remove(TRACE).env_remove(SPY).env_remove(MESH).env(variable, "not-a-key");
        let child = command.args(["snoop", network, "--broker", &broker]).spawn().unwrap();
        // The error for an invalid key begins with the name of the environment variable that held it.
        finish(child).expect(2).expect_stderr(&[&format!("{variable}: ")]);
    }
}

#[test]
fn rumormill_log_sets_the_log_filter() {
    let directory = folder();
    let log = |filter| {
        let mut command = rumormill(directory.path());
        command.env("RUMORMILL_LOG", filter).args(["run", "flood", "--as=processes", "--peers=2", "--no-record"]);
        finish(command.spawn().unwrap()).expect(0).err
    };
    assert!(log("debug").contains("DEBUG"));
    assert!(!log("warn").contains("DEBUG"));
}

#[test]
fn token_python_and_host_address_are_read_from_the_environment() {
    let directory = folder();
    let protocol = fixture::path("protocol.star");
    let with = |variable: &str, value: &str, words: &[&str]| {
        let mut command = rumormill(directory.path());
        let mut child = command.env(variable, value).args(words).stdin(Stdio::piped()).spawn().unwrap();
        // `agent` reads its channel name from stdin. Ignore errors, since the other commands may have exited.
        let _ = child.stdin.take().unwrap().write_all(b"stdio\n");
        finish(child)
    };
    with("RUMORMILL_TOKEN", "not a token", &["ring", "restore", "f", "--dir=d"]).expect_stderr(&["RUMORMILL_TOKEN"]);
    with("RUMORMILL_PYTHON", "no-such-python", &["run", protocol.to_str().unwrap()]).expect_stderr(&["no-such-python"]);
    with("RUMORMILL_HOST_ADDRESS", "no address", &["agent"]).expect_stderr(&["RUMORMILL_HOST_ADDRESS"]);
}

#[test]
fn a_launched_program_gets_five_arguments_and_a_scratch_directory() {
    let directory = folder();
    let experiment = r#"experiment(
        title = "Launched",
        protocol = program(["sh", "-c", 'test -d "$RUMORMILL_SCRATCH" && echo "$@" > arguments', "sh"]),
        parameters = [count("peers", 1), expression("messages", "3")],
    )"#;
    fs::write(directory.path().join("launched.star"), experiment).unwrap();
    // The run fails because the program exits without reporting any event.
    run(directory.path(), ["run", "launched.star", "--no-record"]).expect(1);
    let arguments = fs::read_to_string(directory.path().join("arguments")).unwrap();
    assert!(arguments.trim().strip_prefix("1 1 3 3 ").is_some_and(|port| port.parse::<u16>().is_ok()), "{arguments}");
}

#[test]
fn services_announce_themselves_in_xdg_runtime_dir() {
    let directory = folder();
    let _tracker = Server::start(directory.path(), "tracker --listen 127.0.0.1:0 --json");
    assert_eq!(fs::read_dir(directory.path().join("rumormill/services")).unwrap().count(), 1);
}
