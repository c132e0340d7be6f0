//! Cached activations, snapshots and shared starts of whole programs save work, and change no result.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rumormill_test_kit::scaled;

use crate::supervised::write;
use crate::support::processes::{assert_all_exit, children, signal};
use crate::support::{CommandOutput, Running, eventually, finish, folder, root, rumormill, run, within};

/// Several seeds for each shared start.
const SEARCH: &str = "explore t.star --json --no-guidance --threads=1 --seeds=1..10";

/// Writes an experiment with `programs/stateful.cc`, whose host often restarts.
fn stateful(folder: &Path, arguments: &str) {
    let mut compiler = Command::new("c++");
    compiler.args(["-Wall", "-Werror", "-pthread"]).arg(root().join("tests/cli/programs/stateful.cc"));
    assert!(compiler.current_dir(folder).status().unwrap().success());
    let faults = "at('300ms', nemesis('300ms', kinds = ['crash'], settle = '100ms'))";
    let protocol = format!("servers([host('a', ['./a.out', {arguments}])]), allow = ['idle']");
    write(folder, 1, &protocol, &format!("at('0s', shared_start('300ms')), {faults}"));
}

fn logged(folder: &Path, level: &str, words: &str) -> CommandOutput {
    let mut command = rumormill(folder);
    finish(
        command.args(words.split(' ')).env("RUMORMILL_LOG", format!("rumormill_supervisor={level}")).spawn().unwrap(),
    )
}

/// Returns each performed activation's key, and its calls with their arguments and results.
fn activations(log: &str) -> Vec<(&str, Vec<&str>)> {
    let (mut all, mut calls) = (Vec::new(), Vec::new());
    for line in log.lines() {
        calls.extend(line.split_once("::guest: ").map(|(_, call)| call));
        all.extend(line.split_once("end of the activation ").map(|(_, key)| (key, std::mem::take(&mut calls))));
    }
    all
}

#[test]
fn every_call_is_the_same_with_and_without_snapshots() {
    let folder = folder();
    stateful(folder.path(), "");
    let cold = logged(folder.path(), "trace", &format!("{SEARCH} --no-snapshots"));
    assert_eq!(cold.code, Some(0), "{}", cold.out);
    assert!(!cold.err.contains("restored"));
    let performed = activations(&cold.err);
    let expected: BTreeMap<_, _> = performed.iter().cloned().collect();
    let laps = cold.err.matches("then wait4").count();
    assert!(laps > 100 && cold.err.matches("then clock_gettime").count() < 10 * laps, "each lap has 100 readings");

    // The smaller budget has room for only some of the starts.
    for &memory in scaled(&["1GiB"][..], &["1GiB", "24MiB"]) {
        let warm = logged(folder.path(), "trace", &format!("{SEARCH} --snapshot-memory={memory}"));
        assert_eq!(warm.out, cold.out);
        let actual = activations(&warm.err);
        for (key, calls) in &actual {
            assert_eq!(Some(calls), expected.get(key), "with {memory}");
        }
        assert!(actual.iter().map(|it| &it.0).collect::<BTreeSet<_>>().into_iter().eq(expected.keys()));
        if memory == "1GiB" {
            assert!(actual.len() < performed.len());
            assert!(warm.err.contains("restored a in") && warm.err.contains("restored a start"));
        }
    }
}

#[test]
fn every_call_is_the_same_with_notifications_and_with_ptrace_stops() {
    let folder = folder();
    stateful(folder.path(), "");
    let [notified, stopped] = ["", "ptrace"].map(|traps| {
        let mut command = rumormill(folder.path());
        command
            .args(SEARCH.split(' '))
            .env("RUMORMILL_TRAPS", traps)
            .env("RUMORMILL_LOG", "rumormill_supervisor=trace");
        finish(command.spawn().unwrap()).expect(0)
    });
    let notifies = |search: &CommandOutput| search.err.contains("its calls are notifications");
    assert!(!notifies(&stopped));
    if !has_notifications() {
        return rumormill_test_kit::skip("Linux is older than 6.7, or allows no io_uring");
    }
    assert!(notifies(&notified));
    assert_eq!(notified.out, stopped.out);
    // Real time decides which activations are repeated.
    let [actual, expected] = [&notified, &stopped].map(|search| BTreeMap::from_iter(activations(&search.err)));
    assert!(expected.values().flatten().count() > 1_000 && actual == expected);
}

fn has_notifications() -> bool {
    let probe = "import ctypes, os, re, sys
version = [int(it) for it in re.findall(r'\\d+', os.uname().release)[:2]]
io_uring_setup = 425
sys.exit(version < [6, 7] or ctypes.CDLL(None).syscall(io_uring_setup, 1, ctypes.create_string_buffer(120)) < 0)";
    Command::new("python3").args(["-c", probe]).status().unwrap().success()
}

#[test]
fn seeds_share_a_start_unless_told_otherwise_and_differ_after_it() {
    let folder = folder();
    let script = "od -An -N8 -tx8 /dev/urandom; sleep 1; od -An -N8 -tx8 /dev/urandom; exit 1";
    for (seeds, is_shared) in [(32, true), (1, false)] {
        let faults = format!("at('0s', shared_start('500ms', seeds = {seeds})), at('2s', wait())");
        write(folder.path(), 1, &format!("servers([host('a', ['sh', '-c', '{script}'])])"), &faults);
        let [first, second, fourth, returning] = [1, 2, 4, 28].map(|seed| {
            let report = crate::supervised::simulate(folder.path(), seed).expect(1).json();
            crate::supervised::violation(&report).lines().skip(1).map(String::from).collect::<Vec<_>>()
        });
        assert_eq!([first[0] == second[0], first[0] == returning[0]], [is_shared; 2]);
        assert!(first[0] != fourth[0] && first[1] != second[1]);
    }
}

#[test]
fn a_shared_start_outlasts_the_writes_of_its_setup_and_of_other_seeds() {
    let folder = folder();
    let fill = |megabytes: u32| format!("dd if=/dev/zero of=scratch bs=1M count={megabytes}");
    let (setup, command) = (format!("{}; rm scratch", fill(20)), format!("sleep 1; {}; sleep 9", fill(12)));
    let host = format!("host('a', ['sh', '-c', '{command}'], setup = ['sh', '-c', '{setup}'])");
    let faults = "at('0s', shared_start('500ms')), at('2s', wait())";
    write(folder.path(), 1, &format!("servers([{host}]), allow = ['idle']"), faults);
    // These seeds have one start. The outcomes of starts get 16 MiB, and so do all others.
    let search = logged(folder.path(), "debug", &SEARCH.replace("..10", "..3 --snapshot-memory=128MiB")).expect(0);
    assert!(search.err.contains("restored a in") && !search.err.contains("ran again"), "{}", search.err);
}

/// Writes an experiment with Maelstrom nodes that lose elements of their set, and are killed at times.
fn forgetful(folder: &Path) {
    let command =
        ["python3".into(), "-S".into(), root().join("examples/maelstrom/node.py"), "g-set".into(), "broken".into()];
    let protocol = format!("maelstrom({command:?}, workload = 'g-set', final_reads_at = 1, think_time = 0.1)");
    write(
        folder,
        2,
        &protocol,
        "at('0s', nemesis('500ms', kinds = ['sigkill'], settle = '0s')), at('0s', clients(1, '500ms'))",
    );
}

#[test]
fn a_failure_is_announced_first_and_shrinks_alike_with_any_memory_and_threads() {
    let folder = folder();
    forgetful(folder.path());
    let results = ["--threads=1 --no-snapshots", "--threads=2", "--threads=1 --snapshot-memory=30MiB"].map(|options| {
        let output = run(folder.path(), format!("explore t.star {options}").split(' ')).expect(1);
        output.expect_stderr(&["violates valid_history", "saved as failures/t-seed-1-unshrunk.star"]).out
    });
    assert!(results.iter().all(|it| *it == results[0]), "{results:#?}");
    // A file with other contents would have got another name.
    assert_eq!(fs::read_dir(folder.path().join("failures")).unwrap().count(), 2);
    run(folder.path(), ["run", "failures/t-seed-1.star", "--json", "--no-record"]).expect(1);
}

#[test]
fn a_search_that_is_killed_while_it_shrinks_leaves_its_failure() {
    let folder = folder();
    forgetful(folder.path());
    let file = "failures/t-seed-1-unshrunk.star";
    let mut search = Running::spawn(rumormill(folder.path()).args(["explore", "t.star", "--no-snapshots"]));
    assert!(within(Duration::from_secs(120), || folder.path().join(file).exists()));
    search.kill();
    run(folder.path(), ["run", file, "--json", "--no-record"]).expect(1).expect_stdout(&["valid_history"]);
}

#[test]
fn a_host_without_snapshots_runs_again_and_the_summary_says_why() {
    let folder = folder();
    stateful(folder.path(), "'stays in vfork'");
    let search = |more: &str| run(folder.path(), SEARCH.replace("..10", more).split(' '));
    search("..3").expect(0).expect_stderr(&["a ran again for lack of a snapshot", "vfork"]);
    stateful(folder.path(), "");
    search("..2 --snapshot-memory=1MiB").expect(0).expect_stderr(&["raise --snapshot-memory"]);
    search("..2 --snapshot-memory=512").expect(2).expect_stderr(&["such as 4GiB"]);
}

#[test]
fn no_snapshot_outlives_an_interrupted_or_killed_search() {
    let folder = folder();
    stateful(folder.path(), "");
    for name in ["INT", "KILL"] {
        let search = rumormill(folder.path()).args(SEARCH.replace("..10", "..2000").split(' ')).spawn().unwrap();
        // A run has three processes at most.
        let processes = eventually(Duration::from_secs(120), || Some(children(search.id())).filter(|it| it.len() > 8));
        signal(search.id(), name);
        finish(search);
        assert_all_exit(&processes.unwrap(), 30);
    }
}
