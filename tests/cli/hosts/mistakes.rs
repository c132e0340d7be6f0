//! Mistakes in experiments of servers.

use super::{Log, rumormill, write};
use crate::support::folder;

#[test]
fn a_command_that_outlasts_the_limit_is_an_error() {
    let folder = folder();
    write(folder.path(), "[host('a', ['sleep', '999'])]", "at('1s', run_command('a', ['sleep', '999']))");
    for command in ["run t.star --no-record", "explore t.star --seeds 1..2"] {
        rumormill(folder.path(), command).expect(2).expect_stderr(&["still running at the time limit", "targets_met"]);
    }
}

#[test]
fn a_fault_after_the_limit_is_neither_a_bug_nor_a_pass() {
    let folder = folder();
    write(folder.path(), "[host('a', sh('echo up; sleep 999'), ready = 'up')]", "at('2m', kill(1))");
    for command in ["run t.star --no-record", "explore t.star --seeds 1..2"] {
        rumormill(folder.path(), command).expect(2).expect_stderr(&["after the time limit of 60 s", "targets_met"]);
    }
    for first in ["at('0s', nemesis('1s', kinds = ['pause']))", "at('1s', wait())"] {
        write(folder.path(), "[host('a', ['sleep', '999'])]", &format!("{first}, at('2m', kill(1))"));
        let output = rumormill(folder.path(), "explore t.star --seeds 1..2").expect(2);
        output.expect_stderr(&["after the time limit of 60 s", "targets_met"]);
    }
}

#[test]
fn a_search_that_stops_before_its_fault_is_inconclusive() {
    let folder = folder();
    let text = "experiment(title = 't', protocol = servers([host('a', ['sleep', '1'])]), \
                stop = time_limit('5s'), faults = [at('6s', crash(1))])";
    std::fs::write(folder.path().join("t.star"), text).unwrap();
    rumormill(folder.path(), "explore t.star --seeds 1..2").expect(3).expect_stdout(&["a fault is planned at 6 s"]);
}

#[test]
fn a_run_lasts_until_its_last_fault() {
    let faults = "at('1s', wait()), at('20s', kill(1)), at('30s', restart(1))";
    Log::of(folder().path(), "[host('a', sh('echo up; sleep 999'))]", faults).assert_seconds("up", &[0, 30]);
}

#[test]
fn a_run_that_only_gets_ready_is_inconclusive() {
    let folder = folder();
    write(folder.path(), "[host('a', sh('sleep 1; echo up; sleep 99'), ready = 'up')]", "");
    rumormill(folder.path(), "run t.star --no-record").expect(3).expect_stdout(&["as soon as its hosts were ready"]);
}

#[test]
fn only_a_placeholder_that_is_probably_misspelt_gets_a_warning() {
    let folder = folder();
    write(
        folder.path(),
        "[host('a', ['echo', '{adress}', '{hots}', '{port}', '${hosts}', '{hostname}'])]",
        "at('1s', wait())",
    );
    let output = rumormill(folder.path(), "run t.star").expect(0);
    assert_eq!(output.err.matches("is no placeholder").count(), 3, "{output:#?}");
    output.expect_stderr(&["{adress}", "did you mean {address}?", "did you mean {host}?"]);
    rumormill(folder.path(), "logs latest").expect(0).expect_stdout(&["{adress} {hots} {port}"]);
}
