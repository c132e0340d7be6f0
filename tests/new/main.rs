//! `rumormill new NAME`: `cargo test` passes in the new crate, and fails once its protocol is broken.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../support/mod.rs"]
mod support;

use std::fs;
use std::path::Path;
use std::process::Command;

use support::{CommandOutput, finish, folder, mock_program, root, rumormill, run};

/// Makes a command use a target directory that persists across test runs, so that the SDK is compiled only once.
fn with_cargo(mut command: Command) -> Command {
    command.env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).join("new"));
    command.env_remove("RUSTC_WORKSPACE_WRAPPER").env("CARGO_PROFILE_DEV_DEBUG", "false");
    command
}

/// Runs `cargo test` as a user would. Returns whether it passed, and its output.
fn cargo_test(folder: &Path) -> (bool, String) {
    let mut cargo = with_cargo(Command::new(env!("CARGO")));
    let output = cargo.current_dir(folder).args(["test", "--offline", "--", "--nocapture"]).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn tests_of_a_generated_crate_catch_an_injected_bug() {
    let folder = folder();
    run(folder.path(), ["new", "hear-say", "--path", root().to_str().unwrap()]).expect(0);
    let new = folder.path().join("hear-say");
    // Pin the dependency versions that are already downloaded.
    fs::copy(root().join("Cargo.lock"), new.join("Cargo.lock")).unwrap();
    assert!(fs::read_to_string(new.join("src/main.rs")).unwrap().contains("<hear_say::Gossip>"));

    let (passed, printed) = cargo_test(&new);
    assert!(passed && printed.contains("100 seeds and ") && printed.contains(" branches passed"), "{printed}");
    assert!(!printed.contains("warning"), "{printed}");

    // `rumormill explore` builds and runs the crate. Drop `--release`, which would compile the SDK again.
    let experiment = new.join("experiments/hear-say.star");
    fs::write(&experiment, fs::read_to_string(&experiment).unwrap().replace("--release", "--offline")).unwrap();
    let explore = || {
        finish(with_cargo(rumormill(&new)).args(["explore", "hear-say", "--peers=5", "--seeds=1..20"]).spawn().unwrap())
    };
    assert_eq!(explore_without_cargo(&new).expect(0).out, explore().expect(0).out);

    // Without retransmission the rumor never reaches a restarted peer.
    let source = fs::read_to_string(new.join("src/lib.rs")).unwrap();
    fs::write(new.join("src/lib.rs"), source.replace("cx.set_timer(Duration::from_millis(200), ());", "")).unwrap();
    let (passed, printed) = cargo_test(&new);
    assert!(!passed && printed.contains("property everyone_hears was violated"), "{printed}");

    assert!(printed.contains("hops: "), "{printed}");
    replay_printed_command(&printed, &["everyone_hears", "hops: "]);

    let exhaustive = ["explore", "hear-say", "--peers=2", "--exhaustive", "--budgets=timeouts=1"];
    let checked = finish(with_cargo(rumormill(&new)).args(exhaustive).spawn().unwrap());
    checked.expect(1).expect_stdout(&["everyone_hears is violated", "A shortest path", "rumormill run failures/"]);

    let printed = explore().expect(1).out;
    let test = printed.lines().find(|line| line.contains("#[test]")).unwrap();
    fs::write(new.join("src/lib.rs"), fs::read_to_string(new.join("src/lib.rs")).unwrap() + test).unwrap();
    assert!(cargo_test(&new).1.contains("test regression ... FAILED"), "{printed}");

    follow_the_guide(&new);

    // Now define the protocol only in a test, with a state that implements neither `Clone` nor `Serialize`.
    fs::remove_dir_all(new.join("experiments")).unwrap();
    fs::create_dir(new.join("tests")).unwrap();
    let opaque = (source.replace("Clone, Debug, Serialize)", "Debug)").replace("hops.is_some()", "hops.is_none()"))
        .replace("Search::new::", "rumormill::sim::testing::check_seeds::")
        .replace(r#".save_to("failures").check()"#, "");
    fs::write(new.join("tests/opaque.rs"), opaque).unwrap();
    fs::write(new.join("src/lib.rs"), source).unwrap();
    replay_printed_command(&cargo_test(&new).1, &["opaque::Gossip", "everyone_hears", "hops: "]);
}

/// Replays the counterexample that a failed test printed, from a different working directory.
fn replay_printed_command(printed: &str, expected: &[&str]) {
    let command = printed.lines().find_map(|line| line.strip_prefix("    rumormill run ")).expect(printed);
    let (file, elsewhere) = (shlex::split(command).unwrap().remove(0), folder());
    let mut replay = with_cargo(rumormill(elsewhere.path()));
    replay.env("CARGO_NET_OFFLINE", "true").args(["replay", &file]);
    finish(replay.spawn().unwrap()).expect(1).expect_stdout(expected);
}

/// Runs `explore` through a mock `ssh`, on a host without a working `cargo`.
fn explore_without_cargo(new: &Path) -> CommandOutput {
    let (local, remote, mut command) = (folder(), folder(), with_cargo(rumormill(new)));
    let remote_path = mock_program(remote.path(), "cargo", "exit 1");
    let ssh = format!("[ $1 = -V ] || PATH='{remote_path}' exec sh -c \"$4\"");
    command.env("PATH", mock_program(local.path(), "ssh", &ssh));
    command.args(["explore", "hear-say", "--peers=5", "--seeds=1..20", "--on=ssh://host.invalid", "--shards=1"]);
    finish(command.args(["--remote-binary", env!("CARGO_BIN_EXE_rumormill")]).spawn().unwrap())
}

/// Follows the guide "Find a bug in your protocol" in a new crate.
fn follow_the_guide(new: &Path) {
    let guide = fs::read_to_string(root().join("docs/test/find-a-bug.md")).unwrap();
    let blocks =
        |language| guide.split("```").filter_map(move |block| block.strip_prefix(language)).collect::<String>();
    let test = |source: &str| {
        fs::write(new.join("src/lib.rs"), source).unwrap();
        cargo_test(new)
    };
    let (passed, printed) = test(&blocks("rust"));
    let is_as_documented = blocks("text").split('…').all(|part| printed.contains(part.trim()));
    assert!(!passed && is_as_documented && !printed.contains("warning"), "{printed}");

    let source = blocks("rust") + printed.lines().find(|line| line.contains("#[test]")).unwrap();
    let (_, printed) = test(&source);
    assert!(printed.contains("0 passed; 2 failed"), "{printed}");

    let diff = blocks("diff");
    let [wrong, right] = ['-', '+'].map(|sign| diff.lines().find_map(|line| line.strip_prefix(sign)).unwrap());
    let (passed, printed) = test(&source.replace(wrong, right));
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
