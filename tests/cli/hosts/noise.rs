//! Shrinking and explaining a failure whose plan has many faults that do not matter.

use super::{rumormill, write};
use crate::support::folder;

/// It ignores a failed sync. After a restart without its data, it works for a while and then gives up.
const CARELESS: &str = r#"[host("db", sh("""
    test -e saved || { echo 1 >data; sync data; : >saved; sync .; exit; }
    for i in $(seq 40); do echo >>log; done
    grep -q 1 data"""))]"#;

fn loss_among_stalls() -> String {
    let stall = |at| format!(r#"at("{at}ms", strike("db", "after write /host/log", "stall", during = "2ms")),"#);
    let stalls = String::from_iter((1000..1030).map(stall));
    let loss = r#"at("0s", strike("db", "before fsync /host/data", "fail")), at("1s", crash(1)), at("1s", restart(1))"#;
    format!(r#"{loss}, {stalls} at("3s", wait())"#)
}

#[test]
fn a_story_tells_a_failed_sync_and_a_crash_before_later_stalls() {
    let folder = folder();
    write(folder.path(), CARELESS, &loss_among_stalls());
    let output = rumormill(folder.path(), "run t.star --no-record --steps").expect(1).out;
    let story = output.split_once("What happened").unwrap().1.split_once("Left out:").unwrap().0;
    assert!(story.contains("fails once before fsync data") && story.contains("db loses power"), "{story}");
    assert!(output.contains("Cause: at 1.000 s, db loses power."), "{output}");
}

#[test]
fn shrinking_removes_the_stalls_but_not_the_failed_sync() {
    let folder = folder();
    write(folder.path(), CARELESS, &loss_among_stalls());
    let found = rumormill(folder.path(), "explore t.star --seed 1 --json").expect(1).json();
    assert_eq!(found["failure"]["now"]["faults"], 3, "{found}");
}

#[test]
fn shrinking_keeps_the_exit_code_and_the_highest_latency() {
    let folder = folder();
    let host = r#"[host("db", sh("test -e begun && exit 3; : >begun; sleep 2; exit 4"))]"#;
    write(folder.path(), host, r#"at("1s", kill(1)), at("1s", restart(1)), at("3s", wait())"#);
    let file = folder.path().join("t.star");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(file, text.replace("faults =", r#"network = latency(uniform = ("1ms", "2ms")), faults ="#)).unwrap();
    let found = rumormill(folder.path(), "explore t.star --seed 1 --json").expect(1).json();
    let saved = std::fs::read_to_string(folder.path().join(found["failure"]["file"].as_str().unwrap())).unwrap();
    assert!(saved.contains("exited with the code 3") && saved.contains(r#"constant = "2ms""#), "{saved}");
}

#[test]
fn a_story_tells_the_step_that_a_kill_interrupts_and_all_lines_of_a_quiet_server() {
    let folder = folder();
    let script = "test -e half && exit 3; sleep 1; echo merging; : >half; rm half; sleep 9";
    let restart = |at| format!(r#"at("{at}00ms", kill(1)), at("{at}00ms", restart(1)),"#);
    let restarts = String::from_iter((1..5).map(restart));
    let stall = r#"at("1s", strike("db", "after create /host/half", "stall", during = "2s"))"#;
    let faults = format!(r#"{restarts} {stall}, {} at("5s", wait())"#, restart(20));
    write(folder.path(), &format!(r#"[host("db", sh("{script}"))]"#), &faults);
    let output = rumormill(folder.path(), "run t.star --no-record --steps").expect(1).out;
    let story = output.split_once("What happened").unwrap().1.split_once("Left out:").unwrap().0;
    assert!(story.contains("after create half") && story.contains("db logs: merging"), "{story}");
}

/// Returns the story of a run that fails.
fn story_of(hosts: &str, faults: &str) -> String {
    let folder = folder();
    write(folder.path(), hosts, faults);
    let output = rumormill(folder.path(), "run t.star --no-record --steps").expect(1).out;
    output.split_once("What happened").unwrap().1.split_once("\n\n").unwrap().0.into()
}

#[test]
fn a_story_without_faults_begins_with_its_race() {
    let hosts = r#"[
        host("db", ["perl", "-MSocket", "-e", """
            socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(7000, INADDR_ANY));
            recv(S, $first, 9, 0); recv(S, $second, 9, 0); exit($first > $second)"""]),
        host("a", ["bash", "-c", "sleep 1; echo 2 >/dev/udp/db/7000"]),
        host("b", ["bash", "-c", "sleep 2; echo 1 >/dev/udp/db/7000"]),
    ]"#;
    let story = story_of(hosts, r#"at("3s", wait())"#);
    assert!(story.contains("db gets `2") && story.contains("db gets `1"), "{story}");
}

#[test]
fn a_story_does_not_quote_damage_as_the_output_of_its_server() {
    let host = r#"[host("db", sh("sleep 1; echo abc >data; sleep 1; grep -q abc data"))]"#;
    let faults = r#"at("1500ms", strike("db", "after open /host/data", "truncate", place = 8)), at("3s", wait())"#;
    let story = story_of(host, faults);
    assert!(story.contains("db the failing disk lost all from byte 1 of /host/data"), "{story}");
}

#[test]
fn the_decisive_kill_is_marked_and_comes_with_the_request_that_it_has_interrupted() {
    let hosts = r#"[
        host("db", ["perl", "-MSocket", "-e", """
            exit 1 if -s "log" == 60;
            socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(7000, INADDR_ANY));
            open(LOG, ">log"); syswrite(LOG, "x") while recv(S, $request, 9, 0)"""]),
        host("a", ["bash", "-c", "sleep 1; for i in {1..60}; do echo job$i >/dev/udp/db/7000; done; sleep 9"]),
    ]"#;
    let folder = folder();
    write(folder.path(), hosts, r#"at("2s", kill("db")), at("2s", restart("db")), at("3s", wait())"#);
    let output = rumormill(folder.path(), "run t.star --no-record --steps").expect(1).out;
    let (story, steps) = output.split_once("most notable").unwrap();
    let last_request = story.lines().take_while(|line| !line.ends_with("db is killed")).last().unwrap();
    assert!(last_request.contains("db gets `job") && last_request.contains("at 59 of /host/log"), "{story}");
    assert!(steps.contains("at 59 of /host/log"), "{steps}");
    assert!(steps.lines().any(|line| line.starts_with('>') && line.ends_with("db is killed")), "{steps}");
}
