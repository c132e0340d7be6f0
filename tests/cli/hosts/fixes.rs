//! What the screen says of a failure of hosts, and how `verify` follows that failure through a change of the code.

use std::fs;
use std::path::Path;

use super::{compile, rumormill, write};
use crate::fixes::screen_of;
use crate::support::{self, folder};

fn install_accounts(folder: &Path, version: &str) {
    compile(folder, "server", &format!("#define VERSION {version}\n{}", include_str!("accounts.c")));
}

fn search_for_deadlock(folder: &Path, seeds: &str) -> String {
    fs::write(folder.join("accounts.py"), include_str!("accounts.py")).unwrap();
    let hosts = r#"[host("db", ["./server"], ready = 7000),
        hosts(["c1", "c2", "c3"], ["python3", "accounts.py"], client = True)], workload = "bank accounts=2 total=100""#;
    // A stress run would deadlock without any stall, and these tests are about stalls.
    let faults = r#"at("0s", nemesis("1s", kinds = ["pause"])), at("0s", clients(3, "1s")),
        at("0s", final_reads(within = "10s")), at("0s", stress("never"))"#;
    write(folder, hosts, faults);
    install_accounts(folder, "BROKEN");
    let mut search = support::rumormill(folder);
    search.args(["explore", "t.star", "--threads=1", "--seeds", seeds]);
    // A stall at a function would not move with a log line, and only some processors allow it.
    search.env("RUMORMILL_SEARCH_WITHOUT", "stall-at-function");
    screen_of(support::finish(search.spawn().unwrap()))
}

#[test]
fn a_deadlock_shows_its_last_log_lines_and_outlasts_a_log_line_that_moves_its_site() {
    let folder = folder();
    let install = |version: &str| install_accounts(folder.path(), version);
    let screen = search_for_deadlock(folder.path(), "1..100");
    let words = Vec::from_iter(screen.split_whitespace()).join(" ");
    for part in ["db stopped answering", "threads wait for a lock", "logs: has locked 0", "logs: has locked 1"] {
        assert!(words.contains(part), "{part}: {screen}");
    }
    install("LOGGING");
    rumormill(folder.path(), "verify failures").expect(1).expect_stdout(&["still fails"]);
    install("CORRECT");
    rumormill(folder.path(), "verify failures --time-budget 10m").expect(0).expect_stdout(&["fixed"]);
}

#[test]
fn a_race_with_a_timer_shows_its_messages_and_outlasts_another_period() {
    let folder = folder();
    let node = include_str!("outbox.py");
    let install = |code: &str| fs::write(folder.path().join("node.py"), code).unwrap();
    install(node);
    let search =
        "maelstrom explore -w broadcast --node-count 2 --rate 50 --time-limit 2 --threads 1 --bin python3 -- node.py";
    let screen = screen_of(rumormill(folder.path(), search));
    for part in ["lost an acknowledged write", r#""batch""#, r#""taken""#, "Share it:"] {
        assert!(screen.contains(part), "{part}: {screen}");
    }
    install(&node.replace("PERIOD = 0.1", "PERIOD = 0.117"));
    rumormill(folder.path(), "verify failures").expect(1).expect_stdout(&["still fails"]);
    install(&node.replace("KEEPS_THE_REST = False", "KEEPS_THE_REST = True"));
    rumormill(folder.path(), "verify failures --time-budget 10m").expect(0).expect_stdout(&["fixed"]);
}

/// The seeds are those of a failure that is found with shorter stalls.
#[test]
fn shrinking_lengthens_a_stall_until_the_race_needs_no_luck() {
    let folder = folder();
    let screen = search_for_deadlock(folder.path(), "101..200");
    assert!(screen.contains("shrunk to 1 fault") && screen.contains("stalls for 250 ms"), "{screen}");
}
