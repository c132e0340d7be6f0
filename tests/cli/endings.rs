//! How the programs of a host end: by a power cut, a kill, a graceful stop, or by themselves.

use std::fs;
use std::path::Path;

use crate::supervised::{simulate, violation, write};
use crate::support::{finish, folder, mock_program, rumormill, run};

/// Writes an experiment whose only host runs a script. `more` has further arguments of `host`.
fn host(folder: &Path, script: &str, more: &str, faults: &str) {
    write(folder, 1, &format!(r#"servers([host("a", ["sh", "-c", {script:?}], {more})])"#), faults);
}

/// Returns faults that take the host down in these ways, once every two seconds.
fn downs(ways: &[&str]) -> String {
    let down = |(index, way)| format!("at('{}s', {way}(1)), at('{}s', restart(1)), ", 2 * index + 1, 2 * index + 2);
    ways.iter().enumerate().map(down).collect::<String>() + "at('20s', wait())"
}

fn failing_seeds(folder: &Path) -> usize {
    let codes = (1..=6).map(|seed| simulate(folder, seed).code.unwrap());
    codes.inspect(|code| assert!([0, 1].contains(code), "{code}")).filter(|code| *code == 1).count()
}

/// Returns the violation of a script that ends with `cat log; exit 1`, which quotes that file.
fn log_of(folder: &Path) -> String {
    violation(&simulate(folder, 1).expect(1).json()).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn only_a_power_cut_loses_writes_even_those_that_a_kill_has_kept() {
    let folder = folder();
    let script = "if test -e old; then test -s data; else : >old; sync; sleep 0.99; echo a >data; sleep 99; fi";
    let failures = |ways: &[&str]| {
        host(folder.path(), script, "", &downs(ways));
        failing_seeds(folder.path())
    };
    assert_eq!([failures(&["kill", "kill"]), failures(&["shutdown"])], [0, 0]);
    assert!([&["crash"][..], &["kill", "crash"], &["shutdown", "crash"]].into_iter().all(|ways| failures(ways) > 0));
    let lossless = format!(r#"servers([host("a", ["sh", "-c", {script:?}])], power_cuts = False)"#);
    write(folder.path(), 1, &lossless, &downs(&["crash"]));
    assert_eq!(failing_seeds(folder.path()), 0);
}

#[test]
fn a_stop_sends_sigterm_waits_and_then_kills() {
    let folder = folder();
    let log = |way, on_term: &str| {
        let first = format!("trap '{on_term}' TERM; echo up >log; sync; while :; do sleep 1; done");
        host(folder.path(), &format!("test -e log || {{ {first}; }}; cat log; exit 1"), "", &downs(&[way]));
        log_of(folder.path())
    };
    let tidy = "echo term >>log; sleep 5; echo tidy >>log; exit 9";
    assert!(log("shutdown", tidy).ends_with("up term tidy"));
    assert!(log("shutdown", &tidy.replace("sleep 5", "sleep 11")).ends_with("up term"));
    assert!(log("kill", tidy).ends_with("lines: up"));
}

#[test]
fn a_restarted_process_has_another_id() {
    let folder = folder();
    let script = "echo $$ >>log; sync; test $(wc -l <log) = 4 || sleep 99; sort -u log | wc -l; exit 1";
    host(folder.path(), script, "", &downs(&["crash", "kill", "shutdown"]));
    assert!(log_of(folder.path()).ends_with("lines: 4"));
}

#[test]
fn a_crash_signal_in_any_process_fails_the_run_unless_the_host_may_die() {
    let folder = folder();
    for (signal, name) in [("SEGV", "(SIGSEGV)"), ("ABRT", "(SIGABRT)")] {
        let script = format!("sh -c 'kill -{signal} $$' | cat");
        host(folder.path(), &script, "restart = 'always'", &downs(&[]));
        assert!(log_of(folder.path()).contains(name));
        host(folder.path(), &script, "may_die = True", &downs(&[]));
        simulate(folder.path(), 1).expect(0);
    }
    host(folder.path(), "sh -c 'kill -TERM $$' | cat", "", &downs(&[]));
    simulate(folder.path(), 1).expect(0);
}

#[test]
fn without_a_workload_a_parent_may_examine_the_crash_of_its_own_copy() {
    let folder = folder();
    for (wait, code) in [("os.waitpid(child, 0)", 0), ("os.wait()", 1), ("pass", 1)] {
        host(
            folder.path(),
            &format!("python3 -Sc 'import os; child = os.fork() or os.abort(); {wait}'"),
            "",
            &downs(&[]),
        );
        simulate(folder.path(), 1).expect(code);
    }
    for (command, code) in [("sys.executable, '-Sc', 'import os; os.abort()'", 0), ("'sh', '-c', 'kill -ABRT $$'", 1)] {
        let script = format!("import subprocess, sys; subprocess.run([{command}])");
        write(folder.path(), 1, &format!("servers([host('a', ['python3', '-Sc', {script:?}])])"), &downs(&[]));
        simulate(folder.path(), 1).expect(code);
    }
}

#[test]
fn a_program_is_also_found_in_the_folder_of_its_experiment() {
    let folder = folder();
    mock_program(folder.path(), "my-service", "exit 7");
    write(folder.path(), 1, "servers([host('a', ['my-service'])])", "");
    assert!(log_of(folder.path()).ends_with("exited with the code 7"));
}

#[test]
fn a_restart_policy_starts_the_command_again() {
    let folder = folder();
    for (policy, code, is_restarted) in [("on-failure", 3, true), ("on-failure", 0, false), ("always", 0, true)] {
        let script = format!("echo start >>log; test $(wc -l <log) = 3 && kill -ABRT $$; exit {code}");
        host(folder.path(), &script, &format!("restart = {policy:?}"), &downs(&[]));
        simulate(folder.path(), 1).expect(is_restarted.into());
    }
}

#[test]
fn a_client_that_breaks_its_protocol_is_an_error_of_the_harness() {
    let folder = folder();
    for (script, texts) in [
        ("read call; echo oops; exit 1", ["c exited with the code 1", "oops"]),
        ("echo connecting; sleep 999", ["c hangs", "connecting"]),
        ("read call; echo \"{'id': 1, 'type': 'ok'}\"; sleep 999", ["is not JSON", "{'id': 1"]),
    ] {
        let hosts = format!("[host('a', ['sleep', '999']), host('c', ['sh', '-c', {script:?}], client = True)]");
        write(folder.path(), 2, &format!("servers({hosts}, workload = 'set')"), "at('0s', clients(1, '1s'))");
        run(folder.path(), ["explore", "t.star", "--seed=1"]).expect(2).expect_stderr(&texts);
    }
    assert!(!folder.path().join("failures").exists());
}

#[test]
fn a_failure_under_the_strict_model_says_whether_the_default_has_it() {
    let folder = folder();
    let explore = |sync: &str, model: &str| {
        let script =
            format!("test -e /tmp/has-run && exec test -s new; : >/tmp/has-run; sync; echo a >new; {sync} sleep 99");
        host(folder.path(), &script, "", &format!("at('0s', file_system({model:?})), {}", downs(&["crash"])));
        run(folder.path(), ["explore", "t.star", "--seeds=1..8"])
    };
    explore("sync new;", "default").expect(0);
    explore("sync new;", "strict").expect(1).expect_stdout(&["Under the default (ext4, xfs, btrfs) it passes"]);
    explore("", "strict").expect(1).expect_stdout(&["Under the default (ext4, xfs, btrfs) it fails too"]);
}

#[test]
fn a_saved_failure_keeps_its_path_and_says_what_differs_once_it_passes() {
    let folder = folder();
    let path = mock_program(folder.path(), "service", r#"test -n "$PYTHONPATH" || exit 1"#);
    write(folder.path(), 1, "servers([host('a', ['service'])])", &downs(&[]));
    let command = |words: &str, path: &str, more: &[(&str, &str)]| {
        let mut command = rumormill(folder.path());
        command.env_remove("PYTHONPATH").env("PATH", path).envs(more.iter().copied());
        finish(command.args(words.split(' ')).spawn().unwrap())
    };
    command("explore t.star --seed=1", &path, &[]).expect(1);
    let again = "run failures/t-seed-1.star --no-record --json";
    let digest = command(again, &path, &[]).expect(1).json()["digest"].take();
    let longer = command(again, &format!("{path}:/nowhere"), &[]).expect(1);
    assert_eq!((&longer.json()["digest"], &*longer.err), (&digest, ""));

    let texts = ["may be mere timing", "the variable PYTHONPATH was not set"];
    command(again, &path, &[("PYTHONPATH", "lib")]).expect(0).expect_stderr(&texts);
    fs::write(folder.path().join("service"), "#!/bin/sh\n").unwrap();
    let unchecked = format!("{again} --check none");
    command(&unchecked, &path, &[]).expect(0).expect_stderr(&["the command line has chosen the checks"]);
    let fixed = command(again, &path, &[]).expect(0).json();
    assert!(fixed["no_longer_fails"][0].as_str().unwrap().ends_with("service has changed"), "{fixed:#}");
}

#[test]
fn a_saved_failure_that_passes_names_the_overrides() {
    let folder = folder();
    let experiment = r#"experiment(
    title = "t",
    protocol = servers([host("a", ["test", "{fsync}", "=", "yes"])]),
    parameters = [choice("fsync", "no", choices = ["yes", "no"])],
    faults = [at("1s", wait())],
)"#;
    fs::write(folder.path().join("t.star"), experiment).unwrap();
    run(folder.path(), ["explore", "t.star", "--seed=1"]).expect(1);
    let output = run(folder.path(), "run failures/t-seed-1.star --fsync yes --seed 2".split(' ')).expect(0);
    output.expect_stdout(&["set fsync to yes instead of no", "set the seed to 2 instead of 1"]);
}
