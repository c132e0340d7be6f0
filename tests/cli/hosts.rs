//! How the hosts of `servers(..)` are declared and start, and what a plan can do to them.

mod coverage;
mod debug;
mod fixes;
mod installed_files;
mod instrumentation;
mod mistakes;
mod mutants;
mod network;
mod noise;
mod stress;
mod strikes;
mod stuck;
mod workloads;
mod write_back;

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::support::{CommandOutput, folder, mock_program, run};

fn write(folder: &Path, servers: &str, faults: &str) {
    let shell = "def sh(script):\n    return [\"sh\", \"-c\", script]\n";
    // The plan comes before the hosts that it names.
    let text = format!("{shell}experiment(title = \"t\", faults = [{faults}], protocol = servers({servers}))");
    fs::write(folder.join("t.star"), text).unwrap();
}

/// A search gets one thread, because each thread boots the hosts anew. `snapshots` tests that more give the same result.
fn rumormill(folder: &Path, words: &str) -> CommandOutput {
    let threads = (words.starts_with("explore") && !words.contains("--threads")).then(|| "--threads=1".into());
    run(folder, shlex::split(words).unwrap().into_iter().chain(threads))
}

/// Builds a C program in the folder.
fn compile(folder: &Path, name: &str, source: &str) {
    let file = format!("{name}.c");
    fs::write(folder.join(&file), source).unwrap();
    let status =
        Command::new("cc").args(["-O1", "-fno-inline", "-pthread", &file, "-o", name]).current_dir(folder).status();
    assert!(status.unwrap().success());
}

/// The lines of a run that passes, with their times.
#[derive(Debug)]
struct Log(Vec<(f64, String)>);

impl Log {
    fn of(folder: &Path, servers: &str, faults: &str) -> Self {
        write(folder, servers, faults);
        rumormill(folder, "run t.star").expect(0);
        let logs = rumormill(folder, "logs latest --json").expect(0).json();
        let line = |it: &Value| (it["t"].as_f64().unwrap(), it["text"].as_str().unwrap().to_string());
        Self(logs["lines"].as_array().unwrap().iter().map(line).collect())
    }

    /// Asserts in which whole seconds a line appears.
    #[track_caller]
    fn assert_seconds(&self, line: &str, seconds: &[u32]) {
        let times: Vec<u32> = self.0.iter().filter(|it| it.1 == line).map(|it| it.0 as u32).collect();
        assert_eq!(times, seconds, "{line:?} in {self:#?}");
    }
}

#[test]
fn a_plan_and_later_hosts_wait_for_a_line_a_command_and_a_port() {
    let folder = folder();
    let hosts = r#"[
        host("c", ["python3", "-uc", "import socket, time; print('c'); time.sleep(2); s = socket.create_server(('', 80)); s.accept()"], ready = 80, after = ["b"]),
        host("a", sh("sleep 1; echo now a is up; sleep 99"), ready = "{host} is up"),
        host("b", sh("echo b; sleep 1; touch up; sleep 99"), ready = ["test", "-f", "up"], after = ["a"]),
        host("late", sh("echo late"), ready = 1),
    ]"#;
    let log = Log::of(folder.path(), hosts, r#"at("1s", crash("a")), at("2s", join("late")), at("3s", wait())"#);
    for (line, second) in [("b", 1), ("c", 2), ("a crashes", 5), ("late", 6)] {
        log.assert_seconds(line, &[second]);
    }
    rumormill(folder.path(), "replay latest --experiments t.star").expect(0);
    rumormill(folder.path(), "run t.star --time-limit 6s").expect(2).expect_stderr(&["Raise the time limit of 6 s"]);
}

#[test]
fn a_host_that_never_gets_ready_is_an_error_with_the_end_of_its_log() {
    let folder = folder();
    for (arguments, why) in [
        (r#"sh("seq 500; echo no licence; sleep 99"), ready = 80"#, "db does not listen at port 80"),
        (r#"sh("echo no licence; sleep 99"), ready = "up""#, "no line with \"up\""),
        (r#"sh("echo no licence; sleep 99"), ready = ["false"]"#, "no success with `false`"),
        (r#"sh("echo no licence; exit 3"), ready = 80"#, "db never got ready: it exited with the code 3"),
        (r#"sh("echo no licence"), ready = 80"#, "no process left"),
        (r#"["true"], setup = sh("printf 'no %s' licence; exit 4")"#, "db could not be set up"),
    ] {
        write(folder.path(), &format!(r#"[host("db", {arguments})]"#), "");
        for command in ["run t.star", "explore t.star"] {
            rumormill(folder.path(), command).expect(2).expect_stderr(&[why, "no licence"]);
        }
        rumormill(folder.path(), "logs latest").expect(0).expect_stdout(&["| no licence"]);
    }
}

#[test]
fn a_setup_is_durable_and_runs_again_only_on_an_empty_disk_or_from_scratch() {
    let host = r#"[host("db", sh("cat data/x; sleep 99"),
        setup = sh("set -e; echo set-up; mkdir data; sync; sleep 1; echo kept >data/x; (sleep 0.1; rm data/x) &"))]"#;
    let faults = r#"
        at("200ms", crash(1)), at("1s", restart(1)),
        at("2s", crash(1)), at("2s", restart(1, disk = "lost")),
        at("2500ms", kill(1)), at("3s", restart(1)), at("5s", wait())"#;
    let log = Log::of(folder().path(), host, faults);
    log.assert_seconds("set-up", &[0, 3, 4]);
    log.assert_seconds("kept", &[1, 2, 5]);
}

#[test]
fn equal_hosts_get_their_own_copies_of_a_folder_and_the_addresses_of_others() {
    let folder = folder();
    let real = folder.path().join("app");
    fs::create_dir_all(real.join("empty")).unwrap();
    fs::write(real.join("blob"), b"\xff\0{host}").unwrap();
    mock_program(
        &real,
        "start",
        "test -d app/empty && echo $1 $(cat app/conf) $(od -An -tx1 -N3 app/blob); echo >app/blob",
    );
    let hosts = r#"hosts(2, ["app/start", "{host}-{host_number}"], files = {"app": copy_of("app"), "app/conf": "{address:n2}"})"#;
    let log = Log::of(folder.path(), hosts, r#"at("1s", wait())"#);
    log.assert_seconds("n1-1 10.0.0.2 ff 00 7b", &[0]);
    log.assert_seconds("n2-2 10.0.0.2 ff 00 7b", &[0]);
    assert_eq!(fs::read(real.join("blob")).unwrap(), b"\xff\0{host}");
}

#[test]
fn a_plan_runs_commands_sends_signals_and_replaces_a_command_for_good() {
    let host = r#"[host("db", sh("trap 'cat conf' HUP; echo old; while :; do sleep 99 & wait; done"))]"#;
    let faults = r#"
        at("1s", run_command("db", sh("echo reloaded >conf; exit 1"), on_failure = "ignore")),
        at("2s", signal("db", "hup")),
        at("3s", signal("db", "SIGTERM")),
        at("4s", restart("db", command = sh("echo new {host}; sleep 99"))),
        at("5s", crash("db")), at("6s", restart("db", disk = "lost")),
        at("7s", crash("db")), at("8s", restart("db", command = sh("echo newest; sleep 99"))),
        at("9s", run_command("db", sh("sleep 3; echo awaited"))), at("10s", wait())"#;
    let log = Log::of(folder().path(), host, faults);
    log.assert_seconds("reloaded", &[2]);
    log.assert_seconds("old", &[0, 3]);
    log.assert_seconds("new db", &[4, 6]);
    log.assert_seconds("newest", &[8]);
    log.assert_seconds("awaited", &[12]);
}

#[test]
fn a_failed_check_is_shrunk_with_the_commands_that_it_needs_and_saved_with_names() {
    let folder = folder();
    let faults = r#"
        at("1s", run_command("db", ["touch", "backup"])), at("1500ms", pause("db")), at("1600ms", resume("db")),
        at("2s", crash("db")), at("3s", restart("db")),
        at("4s", run_command("db", ["ls", "backup"], on_failure = "violation"))"#;
    write(folder.path(), r#"[host("db", ["sleep", "99"])]"#, faults);
    rumormill(folder.path(), "explore t.star")
        .expect(1)
        .expect_stdout(&["db ran `ls backup`, which exited with the code 2"]);
    let files = fs::read_dir(folder.path().join("failures")).unwrap().map(|entry| entry.unwrap().path());
    let saved = fs::read_to_string(files.max().unwrap()).unwrap();
    let plan = saved.split_once("faults = [").unwrap().1;
    assert!(plan.contains("touch") && plan.contains(r#"crash(peers("db"))"#) && !plan.contains("pause"), "{saved}");
}

#[test]
fn a_command_that_never_succeeds_is_no_pass() {
    let folder = folder();
    for time in ["500ms", "1500ms"] {
        let faults =
            format!(r#"at("1s", crash(1)), at("2s", restart(1)), at("{time}", run_command([1, 2], ["sleep", "1"]))"#);
        write(folder.path(), r#"hosts(2, ["sleep", "99"])"#, &faults);
        for command in ["run t.star", "explore t.star --seeds 1..2"] {
            rumormill(folder.path(), command).expect(3).expect_stdout(&["a command never succeeded: at n1"]);
        }
    }
}

#[test]
fn a_search_that_only_starts_its_hosts_is_no_pass() {
    let folder = folder();
    write(folder.path(), r#"[host("db", sh("sleep 1; echo up; sleep 1; exit 1"), ready = "up")]"#, "");
    rumormill(folder.path(), "explore t.star --seeds 1..2")
        .expect(3)
        .expect_stdout(&["as soon as its hosts were ready"]);
}

#[test]
fn faults_wait_for_a_client_that_is_still_connecting() {
    let hosts = r#"[host("db", ["sleep", "99"], setup = ["true"]), host("c", sh("sleep 2; cat"), client = True)], workload = "set""#;
    Log::of(folder().path(), hosts, r#"at("0s", crash("db"))"#).assert_seconds("db crashes", &[2]);
}

#[test]
fn mistakes_in_hosts_and_their_plan_are_named() {
    let folder = folder();
    fs::File::create(folder.path().join("huge")).unwrap().set_len(1 << 30).unwrap();
    for (arguments, fault, error) in [
        ("", r#"crash("bd")"#, "there is no host \"bd\"; choose from db"),
        ("", r#"signal("db", "STOP")"#, "use pause()"),
        ("", r#"run_command("db", ["nowhere"], on_failure = "ignore")"#, "nowhere is no executable file"),
        ("", r#"restart("db", command = ["nowhere"])"#, "nowhere is no executable file"),
        ("", r#"run_command("db", ["false"])"#, "exited with the code 1. If it may fail"),
        ("ready = 70000", "wait()", "ready must be a port"),
        (r#"after = ["db"]"#, "wait()", "`after` has a cycle"),
        (r#"after = ["web"]"#, "wait()", "no host has that name"),
        (r#"environment = {"A": "{address:web}"}"#, "wait()", "{address:web} names no host"),
        (r#"files = {"a": copy_of("missing")}"#, "wait()", "missing cannot be copied"),
        (r#"files = {"a": copy_of("huge")}"#, "wait()", "at most 256 MiB"),
    ] {
        write(
            folder.path(),
            &format!(r#"[host("db", ["sleep", "99"], {arguments})]"#),
            &format!(r#"at("1s", {fault})"#),
        );
        rumormill(folder.path(), "run t.star").expect(2).expect_stderr(&[error]);
    }
}

#[test]
fn a_new_project_passes_and_loses_a_write_without_its_syncs() {
    let folder = folder();
    rumormill(folder.path(), "new my-db --server").expect(0);
    let project = folder.path().join("my-db");
    rumormill(&project, "explore my-db --seeds 1..2 --no-guidance").expect(0).expect_stdout(&["valid_history"]);
    rumormill(&project, "explore my-db --fsync no").expect(1).expect_stdout(&["lost", " data/"]);
}

#[test]
fn a_host_that_may_abort_is_still_blamed_for_another_crash() {
    let folder = folder();
    for (signal, may_abort, code) in [("ABRT", "True", 0), ("ABRT", "False", 1), ("SEGV", "True", 1)] {
        let host = format!(r#"[host("db", sh("kill -{signal} $$"), restart = "on-failure", may_abort = {may_abort})]"#);
        write(folder.path(), &host, r#"at("1s", wait())"#);
        rumormill(folder.path(), "run t.star --no-record").expect(code);
    }
}
