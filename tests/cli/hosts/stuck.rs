//! Searches in which a fault leads a thread into a loop without system calls.

use std::fs;

use super::{Log, compile, rumormill, write};
use crate::support::{CommandOutput, folder};

const LOOP: &str = "while :; do n=$((n + 1)); done";

/// Restarts a host that runs `first` and, in its second life, `second`.
fn search(first: &str, second: &str, seeds: &str) -> CommandOutput {
    let folder = folder();
    let script = format!("if test -e begun; then {second}; else : >begun; {first}; fi; sleep 9");
    let hosts = format!(r#"[host("db", sh("{script}"))], timeout = "500ms""#);
    write(folder.path(), &hosts, r#"at("1s", kill(1)), at("1s", restart(1)), at("2s", wait())"#);
    rumormill(folder.path(), &format!("explore t.star --seeds {seeds}"))
}

#[test]
fn a_search_goes_on_after_a_loop_that_needs_a_fault_and_is_no_pass() {
    let expected = ["inconclusive: 2 of the runs did not end", "seed 1: db has run for 500ms without a system call"];
    search(":", LOOP, "1..2").expect(3).expect_stdout(&expected);
}

#[test]
fn a_loop_that_needs_no_fault_ends_the_search() {
    search(LOOP, ":", "1..100").expect(2).expect_stderr(&["seed 1: db has run for 500ms without a system call"]);
}

#[test]
fn a_loop_is_saved_with_its_strike_and_names_its_function() {
    let folder = folder();
    let code = r#"#include <fcntl.h>
        #include <unistd.h>
        void give_up(void) { for (volatile long laps = 0;; laps++) {} }
        int main() {
            for (int log = creat("log", 0600);; usleep(50000))
                if (write(log, "x", 1) != 1 || fsync(log)) give_up();
        }"#;
    compile(folder.path(), "p", code);
    let hosts = r#"[host("db", ["./p"])], write_errors = True, timeout = "500ms""#;
    write(folder.path(), hosts, r#"at("0s", nemesis("1s", kinds = ["crash"], settle = "20ms"))"#);
    // Not even this makes it a pass.
    let text = fs::read_to_string(folder.path().join("t.star")).unwrap();
    fs::write(folder.path().join("t.star"), text.replace("faults =", r#"allow = ["undecided"], faults ="#)).unwrap();
    let found = rumormill(folder.path(), "explore t.star --seeds 1..16 --json").expect(3).json();
    assert!(found["held"].as_u64().unwrap() > 0, "{found}");
    let replay = rumormill(folder.path(), &format!("run --no-record {}", found["storm"]));
    replay.expect(2).expect_stderr(&["in the function give_up of p"]);
}

#[test]
fn a_loop_that_counts_is_preempted_at_the_same_lap_unless_nothing_ends_it() {
    let folder = folder();
    let code = r#"#include <pthread.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <unistd.h>
        volatile int is_set;
        void *set(void *milliseconds) { usleep(1000 * atoi(milliseconds)); is_set = 1; return 0; }
        int main(int count, char **words) {
            pthread_t thread;
            long laps = 0;
            sleep(1);
            for (int round = 0; round < 12; round++, is_set = 0) {
                pthread_create(&thread, 0, set, words[1]);
                while (!is_set) laps += rand() % 2;
                usleep(50000);
            }
            printf("done\n%ld\n", laps);
        }"#;
    compile(folder.path(), "p", code);
    let hosts = |milliseconds| format!("[host('db', ['./p', '{milliseconds}'])], timeout = '300ms'");
    let [first, second] = [(); 2].map(|()| Log::of(folder.path(), &hosts(5), "at('2s', wait())"));
    first.assert_seconds("done", &[1]);
    assert_eq!(first.0, second.0);
    rumormill(folder.path(), "explore t.star --seeds 1..2").expect(0);

    write(folder.path(), &hosts(100_000), "at('2s', wait())");
    rumormill(folder.path(), "run t.star --no-record").expect(2).expect_stderr(&["without a system call"]);
}

#[test]
fn a_run_waits_for_a_loop_that_began_before_its_end_but_not_for_later_ones() {
    let folder = folder();
    let code = r#"#include <pthread.h>
        #include <stdlib.h>
        #include <unistd.h>
        volatile int is_set;
        void *set(void *milliseconds) { for (;; is_set = 1) usleep(1000 * atoi(milliseconds)); }
        int main(int count, char **words) {
            pthread_t thread;
            usleep(900000);
            pthread_create(&thread, 0, set, words[1]);
            for (volatile long laps = 0;; is_set = 0, getppid())
                while (!is_set) laps++;
        }"#;
    compile(folder.path(), "p", code);
    for end in ["stop = time_limit('1s')", "faults = [at('1s', wait())]"] {
        let search = |milliseconds| {
            let protocol = format!("servers([host('db', ['./p', '{milliseconds}'])], timeout = '200ms')");
            let experiment = format!("experiment(title = 't', protocol = {protocol}, {end})");
            fs::write(folder.path().join("t.star"), experiment).unwrap();
            rumormill(folder.path(), "explore t.star --seeds 1..1")
        };
        search(100_000).expect(2).expect_stderr(&["db has run for 200ms without a system call"]);
        search(300).expect(0);
    }
}
