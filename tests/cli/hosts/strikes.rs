//! Faults that strike at the sites of programs, in a plan and from a nemesis.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{Log, rumormill, write};
use crate::support::{self, CommandOutput, folder};

/// The searches of the correct and of the broken version.
const UNGUIDED: [&str; 2] = ["--seeds 1..60 --no-guidance", "--seeds 1..200 --no-guidance"];
const ONE_ROUND: [&str; 2] = ["--seeds 1..8"; 2];

fn compile(folder: &Path) {
    fs::write(folder.join("strikes.c"), include_str!("strikes.c")).unwrap();
    let status = Command::new("cc").args(["-pthread", "strikes.c", "-o", "strikes"]).current_dir(folder).status();
    assert!(status.unwrap().success());
}

fn explore(folder: &Path, [name, version]: [&str; 2], faults: &str, search: &str) -> CommandOutput {
    write(folder, &format!(r#"[host("db", ["./strikes", "{name}", "{version}"])]"#), faults);
    rumormill(folder, &format!("explore t.star {search} --json"))
}

/// Finds the bug of a program, and returns the saved plan and the story's renames after replaying it. The correct version must pass.
fn find(name: &str, faults: &str, [passing, failing]: [&str; 2]) -> String {
    let folder = folder();
    compile(folder.path());
    explore(folder.path(), [name, "correct"], faults, passing).expect(0);
    let found = explore(folder.path(), [name, "broken"], faults, failing).expect(1).json();
    let file = found["failure"]["file"].as_str().unwrap();
    rumormill(folder.path(), &format!("run --no-record --json {file}")).expect(1).expect_stdout(&["SIGABRT"]);
    let text = fs::read_to_string(folder.path().join(file)).unwrap();
    text.lines().filter(|line| line.trim_start().starts_with("at(") || line.contains(" removes ")).collect()
}

/// Counts those of a search that passes without these tactics.
fn count_branches(folder: &Path, seeds: &str, without: &str) -> u64 {
    let mut command = support::rumormill(folder);
    command.args(["explore", "t.star", "--seeds", seeds, "--json"]).env("RUMORMILL_SEARCH_WITHOUT", without);
    support::finish(command.spawn().unwrap()).expect(0).json()["summary"]["branches"].as_u64().unwrap()
}

#[test]
fn a_search_kills_a_host_between_two_rare_calls() {
    let plan = find("replace", r#"at("0s", nemesis("1s", kinds = ["sigkill"], settle = "20ms"))"#, ONE_ROUND);
    assert!(plan.contains(r#""after remove /host/state", "freeze""#), "{plan}");
    assert!(plan.contains("db removes state"), "{plan}");
}

#[test]
fn a_seed_whose_aims_find_no_site_still_has_a_crash() {
    let folder = folder();
    let host = r#"[host("db", sh("test ! -e begun && : >begun && sync && sleep 9"))]"#;
    write(folder.path(), host, r#"at("1s", nemesis("1s", kinds = ["crash"], settle = "100ms"))"#);
    let found = rumormill(folder.path(), "explore t.star --seeds 1..12 --keep-going --json").expect(1).json();
    assert_eq!(found["held"], 0, "{found}");
}

#[test]
fn a_server_crashes_again_while_it_catches_up_after_an_outage() {
    let folder = folder();
    compile(folder.path());
    for (version, seeds, code) in [("correct", 16, 0), ("broken", 100, 1)] {
        let hosts = format!(r#"hosts(3, ["./strikes", "catch-up", "{version}"])"#);
        write(folder.path(), &hosts, r#"at("0s", nemesis("50s", settle = "1s"))"#);
        rumormill(folder.path(), &format!("explore t.star --seeds 1..{seeds}")).expect(code);
    }
}

#[test]
fn a_nemesis_stalls_a_thread_between_two_system_calls() {
    if rumormill_test_kit::skips_without_protection_keys() {
        return;
    }
    let plan = find("increment", r#"at("0s", nemesis("1s", kinds = ["pause"], settle = "20ms"))"#, UNGUIDED);
    assert_eq!(plan.matches("strike(").count(), 1, "{plan}");
    assert!(plan.contains("before the function ") && plan.contains(r#" of strikes", "stall""#), "{plan}");
}

#[test]
fn a_sync_hangs_until_the_power_is_cut() {
    let nemesis = r#"at("0s", nemesis("1s", kinds = ["pause", "power_cut"], settle = "20ms"))"#;
    let plan = find("hasty", nemesis, ["--seeds 1..30 --no-guidance", "--seeds 1..60 --no-guidance"]);
    assert!(plan.contains(r#""before fsync /host/log", "stall""#) && plan.contains("crash("), "{plan}");
}

#[test]
fn a_power_cut_after_a_clean_stop_shows_what_a_failed_sync_has_lost() {
    let folder = folder();
    compile(folder.path());
    let faults = r#"at("200ms", strike("db", "before fsync /host/table", "fail")), at("500ms", shutdown("db")),
        at("700ms", crash("db")), at("800ms", restart("db")), at("1s", wait())"#;
    for (version, code) in [("correct", 0), ("broken", 1)] {
        write(folder.path(), &format!(r#"[host("db", ["./strikes", "stop-cleanly", "{version}"])]"#), faults);
        rumormill(folder.path(), "run t.star --no-record").expect(code);
    }
}

#[test]
fn a_nemesis_makes_a_sync_fail() {
    let folder = folder();
    compile(folder.path());
    let search = |version: &str, without: &str| {
        let hosts = format!(r#"[host("db", ["./strikes", "count-rows", "{version}"])], write_errors = True"#);
        write(folder.path(), &hosts, r#"at("0s", nemesis("1s", kinds = ["crash"], settle = "20ms"))"#);
        let mut command = support::rumormill(folder.path());
        command.args(["explore", "t.star", "--seeds", "1..30", "--no-guidance"]);
        command.env("RUMORMILL_SEARCH_WITHOUT", without);
        support::finish(command.spawn().unwrap())
    };
    assert!(!search("correct", "").expect(0).err.contains("RUMORMILL_SEARCH_WITHOUT"));
    search("broken", "").expect(1).expect_stdout(&["the failing disk lost the unsynced writes to /host/table"]);
    search("broken", "failed-sync,full-disk")
        .expect(0)
        .expect_stderr(&["RUMORMILL_SEARCH_WITHOUT is set", "leaves out `failed-sync,full-disk`"]);
    search("broken", "failed-sink").expect(2).expect_stderr(&["RUMORMILL_SEARCH_WITHOUT", "`failed-sync`"]);
}

#[test]
fn a_freeze_before_a_send_holds_the_packet_back() {
    let folder = folder();
    compile(folder.path());
    let hosts = r#"[host("db", ["./strikes", "receive"]), host("sender", ["./strikes", "send"])]"#;
    let before = "before send from port 7000, after connect, clock_nanosleep";
    for (site, action, second) in
        [(before, "freeze", 4), (before, "stall", 4), ("after send from port 7000", "freeze", 1)]
    {
        let faults = format!(r#"at("0s", strike("sender", "{site}", "{action}", during = "3s")), at("9s", wait())"#);
        Log::of(folder.path(), hosts, &faults).assert_seconds("received", &[second]);
    }
}

#[test]
fn all_ephemeral_ports_are_one_site() {
    let hosts =
        r#"[host("a", ["bash", "-c", "sleep 1; echo >/dev/udp/b/7000; echo sent"]), host("b", ["sleep", "9"])]"#;
    let faults = r#"at("0s", strike("a", "after send from port #", "freeze", during = "3s")), at("5s", wait())"#;
    Log::of(folder().path(), hosts, faults).assert_seconds("sent", &[4]);
}

#[test]
fn a_search_has_branches_at_sites_and_accepts_the_former_names_of_tactics() {
    let folder = folder();
    let hosts = r#"[host("db", sh("for i in 1 2 3; do sleep 0.1; echo >log; done"))]"#;
    write(folder.path(), hosts, r#"at("0s", nemesis("400ms", kinds = ["power_cut"], settle = "20ms"))"#);
    let former = "hung-sync,outage,late-points,lone-pause,lone-outage,lone-damage,lone-bridge,hasty-send";
    let [all, without_former, without_sites] =
        ["", former, "crash-points"].map(|left_out| count_branches(folder.path(), "1..8", left_out));
    assert!(all > 0 && without_former == all, "{all} and {without_former} branches");
    assert!(without_sites < all, "{all} and {without_sites} branches");
}

#[test]
fn a_longer_search_splits_the_broadcast_of_a_stamp_that_is_not_yet_stored() {
    let folder = folder();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/tactics/reused_stamp.c");
    assert!(
        Command::new("cc").args(["-pthread", source, "-o", "abd"]).current_dir(&folder).status().unwrap().success()
    );
    let program = r#"["./abd", "broken"], environment = {"HOST_NUMBER": "{host_number}"}"#;
    let hosts = format!(r#"[hosts(3, {program}, ready = 7000), host("c", {program}, client = True)]"#);
    let experiment = format!(
        r#"experiment(title = "t", protocol = servers({hosts}, workload = "register"), network = latency(constant = "5ms"),
        faults = [at("0s", nemesis("800ms", kinds = ["power_cut", "loss"], settle = "20ms")), at("0s", clients(1, "800ms"))])"#
    );
    fs::write(folder.path().join("t.star"), experiment).unwrap();
    let mut command = support::rumormill(folder.path());
    command.args(["explore", "t.star", "--seeds", "1..300", "--steps"]);
    let output = support::finish(command.spawn().unwrap()).expect(1).out;
    let story = output.split_once("What happened").unwrap().1.split_once("\n\n").unwrap().0;
    assert!(output.contains("nonlinearizable") && story.matches(" write ").count() >= 2, "{output}");
}

#[test]
fn a_sync_does_not_cover_a_write_that_follows_its_start() {
    let faults = r#"at("0s", strike("db", "before fsync /host/log", "stall", during = "20ms")),
        at("1s", crash(1)), at("1s", restart(1)), at("2s", wait())"#;
    assert!(find("group", faults, UNGUIDED).contains("crash("));
}

#[test]
fn a_stall_holds_one_thread_and_a_freeze_all_of_them() {
    let host =
        r#"[host("db", sh("(sleep 1; echo other) & sleep 0.1; touch 17.log; mv 17.log 18.log; echo moved; wait"))]"#;
    for (action, moved, other) in [("stall", 3, 1), ("freeze", 3, 3)] {
        let site = "after rename /host/#.log to /host/#.log";
        let faults = format!(r#"at("0s", strike("db", "{site}", "{action}", during = "3s")), at("9s", wait())"#);
        let log = Log::of(folder().path(), host, &faults);
        log.assert_seconds("moved", &[moved]);
        log.assert_seconds("other", &[other]);
    }
}

#[test]
fn a_slow_thread_is_late_only_for_its_time() {
    let host = r#"[host("db", sh("for i in $(seq 500); do echo >>log; done; echo ended"))]"#;
    let faults = r#"at("0s", strike("db", "after create /host/log", "slow", during = "2s")), at("9s", wait())"#;
    Log::of(folder().path(), host, faults).assert_seconds("ended", &[2]);
}

#[test]
fn a_sync_fails_once_and_a_disk_is_full_for_a_while() {
    let host =
        r#"[host("db", sh("for i in 0 1 2 3 4; do echo >>log || echo full; sync log || echo failed; sleep 1; done"))]"#;
    let faults = r#"at("500ms", strike("db", "before fsync /host/log", "fail")),
        at("1500ms", strike("db", "after write /host/log", "fill_disk", during = "1500ms")), at("9s", wait())"#;
    let log = Log::of(folder().path(), host, faults);
    log.assert_seconds("failed", &[1]);
    log.assert_seconds("full", &[3]);
}

#[test]
fn a_sync_with_nothing_to_write_is_no_site() {
    let script = "echo >log; sync; for i in 0 1 2; do sleep 1; sync log || echo failed; echo >>log; done";
    let faults = r#"at("0s", strike("db", "before fsync /host/log", "fail")), at("9s", wait())"#;
    Log::of(folder().path(), &format!(r#"[host("db", sh("{script}"))]"#), faults).assert_seconds("failed", &[2]);
}

#[test]
fn damage_is_durable() {
    let host = r#"[host("db", sh("sleep 1; echo $(cat data)"), setup = sh("sleep 0.1; echo abc >data"))]"#;
    for (action, contents) in [("flip_bit", "acc"), ("truncate", "a")] {
        let faults = format!(
            r#"at("0s", strike("db", "after open /host/data", "{action}", place = 8)),
            at("2s", crash(1)), at("2s", restart(1)), at("9s", wait())"#
        );
        Log::of(folder().path(), host, &faults).assert_seconds(contents, &[1, 3]);
    }
}

#[test]
fn a_nemesis_damages_files_only_on_request() {
    let folder = folder();
    let script = r#"sh("while read line <data && test $line = abc; do sleep 0.2; done; exit 9")"#;
    for (count, option, code) in [(3, "False", 0), (3, "True", 1), (2, "True", 2)] {
        let hosts = format!(r#"hosts({count}, {script}, setup = sh("sleep 0.1; echo abc >data"))"#);
        let nemesis = r#"at("0s", nemesis("1s", kinds = ["pause"], settle = "10ms"))"#;
        write(folder.path(), &format!("{hosts}, damaged_files = {option}"), nemesis);
        rumormill(folder.path(), "explore t.star --seeds 1..8").expect(code);
    }
    let text = fs::read_to_string(folder.path().join("t.star")).unwrap().replace("hosts(2", "hosts(3");
    let text = text.replace("faults =", r#"parameters = [flag("damaged_files", False)], faults ="#);
    fs::write(folder.path().join("t.star"), text).unwrap();
    rumormill(folder.path(), "explore t.star --seeds 1..8").expect(0);
    rumormill(folder.path(), "explore t.star --seeds 1..8 --set damaged_files=true").expect(1);
}

#[test]
fn a_strike_that_cannot_happen_is_refused() {
    let folder = folder();
    for (arguments, why) in [
        (r#""fsync log", "stall", during = "1s""#, "must start with: before fsync, after fsync"),
        (r#""after write /host/log", "fail""#, "must start with: before fsync"),
        (r#""before fsync /host/log", "stall""#, "during = \"1s\""),
    ] {
        write(folder.path(), r#"[host("db", ["true"])]"#, &format!(r#"at("0s", strike("db", {arguments}))"#));
        rumormill(folder.path(), "run t.star").expect(2).expect_stderr(&[why]);
    }
}

#[test]
fn a_stalled_function_may_begin_with_an_emulated_instruction() {
    let folder = folder();
    let code = r#"#include <stdio.h>
        #include <unistd.h>
        __attribute__((noinline)) long ticks(void) { return __builtin_ia32_rdtsc(); }
        int main() { sleep(1); ticks(); ticks(); puts("survived"); }"#;
    fs::write(folder.path().join("p.c"), code).unwrap();
    let flags = ["-O2", "-fcf-protection=none", "p.c", "-o", "p"];
    assert!(Command::new("cc").args(flags).current_dir(folder.path()).status().unwrap().success());
    let faults =
        r#"at("500ms", strike("db", "before the function ticks of p", "stall", during = "2s")), at("9s", wait())"#;
    Log::of(folder.path(), r#"[host("db", ["./p"])]"#, faults).assert_seconds("survived", &[3]);
}
