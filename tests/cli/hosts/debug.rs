//! `rumormill debug`.

use std::fs;
use std::process::Command;

use rumormill_test_kit::HOW_TO_INSTALL;
use serde_json::json;
use tempfile::TempDir;

use super::{rumormill, write};
use crate::support::{self, finish, folder, root};

/// Returns a folder whose experiment runs `crashing.c` below a shell.
fn crashing() -> TempDir {
    let folder = folder();
    let mut compiler = Command::new("cc");
    compiler.args(["-g", "-pthread", "-o", "server"]).arg(root().join("tests/cli/programs/crashing.c"));
    assert!(compiler.current_dir(folder.path()).status().unwrap().success());
    write(folder.path(), r#"[host("db", sh("{folder}/server; exit 1"))]"#, r#"at("5s", wait())"#);
    folder
}

#[test]
fn a_host_shows_its_state_files_and_calls_and_runs_a_command() {
    let folder = crashing();
    rumormill(folder.path(), "run t.star").expect(1);
    let debug = |words: &str| rumormill(folder.path(), &format!("debug latest {words}"));

    let removal = debug("db --at 1.5 -- sh -c 'head -1 log; rm log; echo oops >&2; exit 7'");
    assert_eq!(removal.expect(7).expect_stderr(&["oops"]).out, "synced\n");
    let state = debug("db --at 1500ms --json").expect(0).json();
    let log = json!({ "path": "/host/log", "size": 16, "durable_size": 7, "unsynced": [{ "start": 7, "end": 16 }] });
    assert!(state["files"].as_array().unwrap().contains(&log), "{state:#}");
    debug("db --at 1.5s").expect(0).expect_stdout(&["accept, clock_nanosleep", "LISTEN", "0.0.0.0:80", "7..16"]);

    debug("db --files out").expect(0);
    let [seen, durable] =
        ["seen", "durable"].map(|it| fs::read_to_string(folder.path().join("out").join(it).join("host/log")).unwrap());
    assert_eq!([&*seen, &*durable], ["synced\n\x1bpending\n", "synced\n"]);
    debug("db --files out").expect(2).expect_stderr(&["out is not empty"]);

    let calls = debug("db --strace").expect(0);
    assert!(!calls.err.contains("differs"), "{calls:#?}");
    calls.expect_stdout(&[
        r#"openat(AT_FDCWD, "log", O_WRONLY|O_CREAT, 0644) = 3"#,
        r#"write(3</host/log>, "\33pending\n", 9) = 9"#,
        r#", "\177ELF\2"#,
        "<... fsync resumed>) = 0",
        r#"unlink("missing") = -1 ENOENT (No such file or directory)"#,
        "sin_port=htons(80)",
        "+++ killed by SIGSEGV +++",
    ]);
    let window = debug("db --strace --from 1s --at 1.5s").expect(0).out;
    assert!(window.lines().count() == 2 && window.contains("{tv_sec=1, tv_nsec=0}"), "{window}");
    debug("web").expect(2).expect_stderr(&["no host \"web\"; choose one of db"]);
}

#[test]
fn gdb_opens_the_thread_that_crashed_or_the_server_at_a_moment() {
    let folder = crashing();
    rumormill(folder.path(), "run t.star").expect(1);
    let mut without = support::rumormill(folder.path());
    without.args(["debug", "latest", "db", "--gdb"]).env("PATH", "");
    finish(without.spawn().unwrap()).expect(2).expect_stderr(&["gdb is not on PATH", "install"]);
    Command::new("gdb").arg("--version").output().expect(HOW_TO_INSTALL);
    let gdb = |options: &str, command: &str| {
        rumormill(folder.path(), &format!("debug t.star db --gdb {options} -- -batch -ex '{command}' -ex 'p seconds'"))
    };
    gdb("", "bt").expect(0).expect_stdout(&["SIGSEGV", "in tick (nowhere=0x0)", "crashing.c:11", "$1 = 2"]);
    gdb("--at 1.5s", "thread apply all bt").expect(0).expect_stdout(&["in main ()", "in tick", "LWP 1002", "$1 = 1"]);
    gdb("--at 1.5s --pid 5", "bt").expect(2).expect_stderr(&["choose one of 1000, 1001"]);
}
