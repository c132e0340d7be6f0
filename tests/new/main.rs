//! `rumormill new NAME`: the new crate's tests find its bug, and pass with the fix.
//!
//! Each edit of the crate costs a build, so the steps that need no edit come first.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../support/mod.rs"]
mod support;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rumormill_test_kit::scaled;
use support::{CommandOutput, finish, folder, mock_program, root, rumormill, run};

const SHORT_SEARCH: [&str; 4] = ["explore", "hear-say", "--peers=5", "--seeds=1..3"];

/// Makes a command use a target directory that persists across test runs, so that the SDK is compiled only once.
fn with_cargo(mut command: Command) -> Command {
    command.env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).join("new"));
    command.env_remove("RUSTC_WORKSPACE_WRAPPER").env("CARGO_PROFILE_DEV_DEBUG", "false");
    command
}

/// Runs `cargo test` as a user would, with arguments that include `--`. Returns whether it passed, and its output.
fn cargo_test(folder: &Path, arguments: &str) -> (bool, String) {
    let mut cargo = with_cargo(Command::new(env!("CARGO")));
    cargo.current_dir(folder).args(["test", "--offline"]).args(arguments.split(' '));
    let output = cargo.arg("--nocapture").output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// Creates the crate `hear-say` in a folder, and returns its path.
fn generate(folder: &Path) -> PathBuf {
    let created = run(folder, ["new", "hear-say", "--path", root().to_str().unwrap()]);
    created.expect(0).expect_stdout(&["    cargo test -- --ignored\n    cargo test\n"]);
    let new = folder.join("hear-say");
    // Pin the dependency versions that are already downloaded.
    fs::copy(root().join("Cargo.lock"), new.join("Cargo.lock")).unwrap();
    new
}

#[test]
fn tests_of_a_generated_crate_catch_an_injected_bug() {
    let folder = folder();
    let new = generate(folder.path());
    assert!(fs::read_to_string(new.join("src/main.rs")).unwrap().contains("<hear_say::Gossip>"));

    let (passed, printed) = cargo_test(&new, "-- --ignored");
    assert!(!passed && printed.contains("property everyone_hears was violated"), "{printed}");
    assert!(printed.contains("hops: "), "{printed}");
    replay_printed_command(&new, &printed, &["everyone_hears", "hops: "]);

    let (passed, printed) = cargo_test(&new, "--");
    assert!(passed && printed.contains("100 seeds and ") && printed.contains(" branches passed"), "{printed}");
    assert!(!printed.contains("warning"), "{printed}");
}

#[test]
fn a_generated_crate_follows_the_command_line_and_the_guide() {
    let folder = folder();
    let new = generate(folder.path());
    let regression = explore_from_the_command_line(&new);
    fs::remove_dir_all(new.join("experiments")).unwrap();
    let source = fs::read_to_string(new.join("src/lib.rs")).unwrap();
    replay_an_opaque_protocol(&new, &source);

    fs::write(new.join("src/lib.rs"), source + &regression).unwrap();
    let (_, printed) = cargo_test(&new, "-- regression");
    assert!(printed.contains("test regression ... FAILED") && printed.contains("everyone_hears"), "{printed}");

    follow_the_guide(&new);
}

/// Lets `rumormill explore` build and run the crate. Returns the regression test that it prints for the bug.
fn explore_from_the_command_line(new: &Path) -> String {
    // Drop `--release`, which would compile the SDK again.
    let experiment = new.join("experiments/hear-say.star");
    fs::write(&experiment, fs::read_to_string(&experiment).unwrap().replace("--release", "--offline")).unwrap();
    let run = |words: &[&str]| finish(with_cargo(rumormill(new)).args(words).spawn().unwrap());
    assert_eq!(explore_without_cargo(new).expect(0).out, run(&SHORT_SEARCH).expect(0).out);

    let checked = run(&["explore", "hear-say", "--retransmit=no", "--peers=2", "--exhaustive", "--budgets=timeouts=1"]);
    checked.expect(1).expect_stdout(&["everyone_hears is violated", "A shortest path", "rumormill run failures/"]);

    let printed = run(&["explore", "hear-say", "--retransmit=no", "--peers=5"]).expect(1).out;
    printed.lines().find(|line| line.contains("#[test]")).expect(&printed).into()
}

/// Defines the protocol only in a test, with a state that implements neither `Clone` nor `Serialize`.
fn replay_an_opaque_protocol(new: &Path, source: &str) {
    let opaque = (source.replace("Clone, Debug, Serialize)", "Debug)"))
        .replace("Search::new::", "rumormill::sim::testing::check_seeds::")
        .replace(r#".save_to("failures").check()"#, "");
    fs::create_dir(new.join("tests")).unwrap();
    fs::write(new.join("tests/opaque.rs"), opaque).unwrap();
    let (_, printed) = cargo_test(new, "--test opaque -- --ignored");
    replay_printed_command(new, &printed, &["opaque::Gossip", "everyone_hears", "hops: "]);
    fs::remove_dir_all(new.join("tests")).unwrap();
}

/// Replays the counterexample that a failed test printed, from a subfolder of its crate.
fn replay_printed_command(new: &Path, printed: &str, expected: &[&str]) {
    let command = printed.lines().find_map(|line| line.strip_prefix("    rumormill run ")).expect(printed);
    let file = shlex::split(command).unwrap().remove(0);
    let mut replay = with_cargo(rumormill(&new.join("src")));
    replay.env("CARGO_NET_OFFLINE", "true").args(["replay", &file]);
    finish(replay.spawn().unwrap()).expect(1).expect_stdout(expected);
}

/// Runs `explore` through a mock `ssh`, on a host without a working `cargo`.
fn explore_without_cargo(new: &Path) -> CommandOutput {
    let (local, remote, mut command) = (folder(), folder(), with_cargo(rumormill(new)));
    let remote_path = mock_program(remote.path(), "cargo", "exit 1");
    let ssh = format!("[ $1 = -V ] || PATH='{remote_path}' exec sh -c \"$4\"");
    command.env("PATH", mock_program(local.path(), "ssh", &ssh));
    command.args(SHORT_SEARCH).args(["--on=ssh://host.invalid", "--shards=1"]);
    finish(command.args(["--remote-binary", env!("CARGO_BIN_EXE_rumormill")]).spawn().unwrap())
}

/// Follows the guide "Find a bug in your protocol" in a new crate.
fn follow_the_guide(new: &Path) {
    let guide = fs::read_to_string(root().join("docs/test/find-a-bug.md")).unwrap();
    let blocks =
        |language| guide.split("```").filter_map(move |block| block.strip_prefix(language)).collect::<String>();
    let test = |source: &str| {
        fs::write(new.join("src/lib.rs"), source).unwrap();
        // One thread runs the tests by name, so the search saves its failure before the regression test reads it.
        cargo_test(new, "-- --test-threads=1")
    };
    let documented = blocks("text");
    let source = blocks("rust") + documented.lines().find(|line| line.contains("#[test]")).unwrap();
    let (passed, printed) = test(&source);
    let is_as_documented = documented.split('…').all(|part| printed.contains(part.trim()));
    assert!(!passed && is_as_documented && !printed.contains("warning"), "{printed}");
    assert!(printed.contains("0 passed; 2 failed"), "{printed}");

    let diff = blocks("diff");
    let [wrong, right] = ['-', '+'].map(|sign| diff.lines().find_map(|line| line.strip_prefix(sign)).unwrap());
    // The shorter range still has the seed that failed.
    let seeds = format!("1..={}", scaled(20, 200));
    let (passed, printed) = test(&source.replace(wrong, right).replace("1..=200", &seeds));
    assert!(passed && printed.contains("2 passed"), "{printed}");
}

#[test]
fn a_new_crate_can_depend_on_a_git_revision() {
    let folder = folder();
    run(folder.path(), ["new", "mine", "--git", "https://a.example/r.git", "--rev", "0123abcd"]).expect(0);
    let manifest = fs::read_to_string(folder.path().join("mine/Cargo.toml")).unwrap();
    let dependency = r#"rumormill = { git = "https://a.example/r.git", rev = "0123abcd", default-features = false }"#;
    assert!(manifest.contains(dependency), "{manifest}");
}

#[test]
fn failed_new_command_writes_no_files() {
    let folder = folder();
    fs::create_dir(folder.path().join("mine")).unwrap();
    run(folder.path(), ["new", "mine"]).expect(2).expect_stderr(&["mine", "exists"]);
    run(folder.path(), ["new", "My Crate"]).expect(2).expect_stderr(&["My Crate"]);
    run(folder.path(), ["new", "other", "--path", "/nowhere"]).expect(2).expect_stderr(&["/nowhere"]);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}
