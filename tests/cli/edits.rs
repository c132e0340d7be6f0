//! What `verify` says of 30 edits of five failing programs: real fixes, half fixes, other timing, renames, configuration.

use std::fs;

use crate::support::project::Project;
use crate::support::{finish, root};

/// What an edit is, its replacements as `(file, old, new)`, and the exit code of `verify` after it.
type Edit<'a> = (&'a str, &'a [(&'a str, &'a str, &'a str)], i32);

const FIXED: i32 = 0;
const FAILS: i32 = 1;
const CANNOT_TELL: i32 = 3;

/// Saves the failure of a search, and verifies it after each edit alone.
fn assert_verdicts(project: &Project, search: &str, edits: [Edit<'_>; 6]) {
    project.run(&format!("explore {search} --threads 1")).expect(1);
    let mut wrong = Vec::new();
    for (what, replacements, code) in edits {
        let originals = Vec::from_iter(replacements.iter().map(|(file, ..)| (file, project.read(file))));
        for (file, old, new) in replacements {
            assert!(project.read(file).contains(old), "{what}: {old}");
            project.write(file, &project.read(file).replace(old, new));
        }
        let verdict = project.run("verify failures --threads 1 --confidence 0.9 --time-budget 3h");
        if verdict.code != Some(code) {
            wrong.push(format!("{what}: {verdict:#?}"));
        }
        for (file, original) in originals {
            project.write(file, &original);
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn of_a_protocol_that_saves_late() {
    let project = Project::empty();
    fs::copy(root().join("tests/cli/programs/tickets.py"), project.path().join("p.py")).unwrap();
    let fix = ("p.py", "IS_DURABLE = False", "IS_DURABLE = True");
    let edits = [
        ("the fix", &[fix][..], FIXED),
        ("the fix, with other timing and names", &[fix, ("p.py", "0.1, ", "0.4, "), ("p.py", "count", "last")], FIXED),
        ("a shorter window", &[("p.py", "0.05", "0.02")], FAILS),
        ("other timing", &[("p.py", "DELAY = 0.0", "DELAY = 0.6")], FAILS),
        ("only the first ticket is durable", &[("p.py", "if IS_DURABLE", "if self.count == 1")], FAILS),
        ("a renamed property", &[("p.py", "tickets_are_unique", "is_unique")], CANNOT_TELL),
    ];
    assert_verdicts(&project, "p.py --peers 2", edits);
}

/// Peer 1 adds up deposits, and counts one twice if it has forgotten that.
const DEPOSITS: &str = r#"
from rumormill import Protocol, always_each

class Deposits(Protocol):
    def on_start(self, cx):
        self.total, self.seen, self.next = 0, [], 0
        cx.set_timer(0.2, "send")

    def on_timer(self, cx, timer):
        if cx.me == 2 and self.next < 6:
            cx.send(1, self.next)
            self.next += 1
        cx.set_timer(0.3, "send")

    def on_message(self, cx, sender, deposit):
        if deposit not in self.seen[len(self.seen) - min(len(self.seen), cx.config["memory"]):]:
            self.total += 1
        self.seen.append(deposit)

    @always_each
    def counts_once(self):
        return self.total == len(set(self.seen))
"#;

const DEPOSITS_EXPERIMENT: &str = r#"experiment(
    title = "deposits",
    protocol = python("p.py"),
    parameters = [count("peers", 2), count("memory", 0)],
    topology = full(),
    network = latency(uniform = ("5ms", "50ms")),
    faults = [at("0s", nemesis("2s", kinds = ["duplicate", "delay"]))],
    stop = time_limit("4s"),
)"#;

#[test]
fn of_a_protocol_with_an_experiment() {
    let project = Project::empty();
    project.write("p.py", DEPOSITS);
    project.write("t.star", DEPOSITS_EXPERIMENT);
    let fix = ("t.star", r#""memory", 0"#, r#""memory", 1000"#);
    let edits = [
        ("a new default", &[fix][..], FIXED),
        ("a renamed parameter", &[fix, ("t.star", "memory", "window"), ("p.py", "memory", "window")], FIXED),
        ("a fix of the code", &[("p.py", r#"cx.config["memory"]"#, "len(self.seen)")], FIXED),
        ("a fix that the experiment turns off", &[("p.py", r#"["memory"]"#, r#"["memory"] * 1000"#)], FAILS),
        ("a fix of the first deposits", &[fix, ("p.py", "if deposit not", "if deposit == 4 or deposit not")], FAILS),
        ("no check", &[("p.py", "@always_each", "")], CANNOT_TELL),
    ];
    assert_verdicts(&project, "t.star", edits);
}

/// A start after a kill finds the lock of the last life.
const LOCKER: &str = r#"
test "$1" = clean && rm -f lock
test -e lock && exit 7
: >lock
sleep 1
rm lock
exec sleep 1000
"#;

#[test]
fn of_a_server_with_a_stale_lock() {
    let project = Project::empty();
    project.script("a.sh", LOCKER);
    let rest = "faults = [at('0s', nemesis('4s', kinds = ['sigkill']))], stop = time_limit('9s')";
    project.experiment("[host('a', ['./a.sh', 'keep'])]", rest);
    let fix = ("t.star", "'keep'", "'clean'");
    let edits = [
        ("another argument", &[fix][..], FIXED),
        ("that, and another name", &[fix, ("t.star", "host('a'", "host('locker'")], FIXED),
        ("a fix of the code", &[("a.sh", "test -e lock && exit 7", "")], FIXED),
        ("a later lock", &[("a.sh", ": >lock", "sleep 1.5; : >lock")], FAILS),
        ("a shorter lock", &[("a.sh", "sleep 1\n", "sleep 0.2\n")], FAILS),
        ("a later lock, and another exit", &[("a.sh", "exit 7\n", "exit 8\nsleep 1.5\n")], CANNOT_TELL),
    ];
    assert_verdicts(&project, "t.star", edits);
}

/// A kill between its two writes loses money.
const TRANSFER: &str = r#"
test -e from || { echo 5 >from; echo 0 >to; }
read from <from; read to <to
always kept test "${from:-5}" = 5 -o "${to:-5}" = 5
echo 0 >from; sleep 1; echo 5 >to
exec sleep 1000
"#;

#[test]
fn of_a_server_with_an_assertion() {
    let project = Project::empty();
    project.script("a.sh", TRANSFER);
    let rest = "faults = [at('0s', nemesis('4s', kinds = ['sigkill']))], stop = time_limit('9s')";
    project.experiment("[host('a', ['./a.sh'])]", rest);
    let fix = ("a.sh", "echo 0 >from; sleep 1; echo 5 >to", "echo 5 >to; sleep 1; echo 0 >from");
    let edits = [
        ("the other order", &[fix][..], FIXED),
        ("that, later", &[fix, ("a.sh", "read from", "sleep 0.3; read from")], FIXED),
        ("a later transfer", &[("a.sh", "echo 0 >from;", "sleep 1.5; echo 0 >from;")], FAILS),
        ("a quicker transfer", &[("a.sh", "sleep 1;", "sleep 0.2;")], FAILS),
        ("another assertion in its place", &[("a.sh", "always kept test", "always starts true")], CANNOT_TELL),
        ("an assertion that is never reached", &[("a.sh", "always kept", "false && always kept")], CANNOT_TELL),
    ];
    assert_verdicts(&project, "t.star", edits);
}

const STACK: &str = r#"
x-rumormill: {outage: 3s, stay: 2s, within: 40s, duration: 3s}
services:
  app:
    image: sh:1
    command: [sh, /app/app.sh]
    environment: {CLEAN_LOCK: "${CLEAN_LOCK:-no}"}
    volumes: ["./app:/app"]
    init: true
    restart: always
    healthcheck: {test: [CMD-SHELL, "read s </tmp/state; test $$s = up"], interval: 2s}
"#;

const APP: &str = r#"echo down >/tmp/state
if [ -e /tmp/lock ] && [ "$CLEAN_LOCK" != yes ]; then exec sleep 1000000; fi
: >/tmp/lock; echo up >/tmp/state
exec sleep 1000000
"#;

fn stack() -> Project {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", STACK);
    project.write("app/app.sh", APP);
    project
}

#[test]
fn of_a_compose_file_whose_row_fails() {
    let project = stack();
    project.write("old/app.sh", APP);
    let fix = ("app/app.sh", r#""$CLEAN_LOCK" != yes"#, "1 = 2");
    let later = ("app/app.sh", ": >/tmp/lock; echo up >/tmp/state", "echo up >/tmp/state; sleep 9; : >/tmp/lock");
    let edits = [
        ("a fix of the code", &[fix][..], FIXED),
        ("a fix of the file", &[("compose.yaml", ":-no", ":-yes")], FIXED),
        ("that, and another name", &[("compose.yaml", ":-no", ":-yes"), ("compose.yaml", "  app:", "  api:")], FIXED),
        ("a fix, but a mount of the old code", &[fix, ("compose.yaml", "./app:", "./old:")], FAILS),
        ("a later lock", &[later], FAILS),
        ("no health check", &[("compose.yaml", "healthcheck:", "x-healthcheck:")], CANNOT_TELL),
    ];
    assert_verdicts(&project, "compose.yaml", edits);
}

#[test]
fn the_check_of_another_service_does_not_stand_in_for_a_lost_one() {
    let project = stack();
    let other = "  db: {image: 'sh:1', command: sleep infinity, healthcheck: {test: 'true', interval: 9s}}\n";
    project.write("compose.yaml", &format!("{STACK}{other}"));
    project.run("explore compose.yaml --threads 1").expect(1);
    project.write("compose.yaml", &format!("{}{other}", STACK.replace("healthcheck:", "x-healthcheck:")));
    // Without time, only the comparison of the files can name the cause.
    project.run("verify failures --time-budget 1ms").expect(CANNOT_TELL).expect_stdout(&["app has lost its health"]);
}

#[test]
fn another_bug_that_ends_most_runs_may_hide_a_failure() {
    let project = Project::empty();
    project.write("p.py", DEPOSITS);
    project.write("t.star", DEPOSITS_EXPERIMENT);
    project.run("explore t.star").expect(1);
    // Only the new search has these faults.
    let faults = r#"faults = [at("100ms", crash(1)), at("150ms", restart(1)), "#;
    project.write("t.star", &DEPOSITS_EXPERIMENT.replace("faults = [", faults).replace(r#", 0)]"#, ", 1000)]"));
    project
        .write("p.py", &DEPOSITS.replace("        self.total, ", "        assert cx.now == 0\n        self.total, "));
    project.run("verify failures").expect(CANNOT_TELL).expect_stdout(&["no_panic", "may hide it"]);
}

#[test]
fn a_variable_counts_as_it_is_today_and_run_repeats_the_past() {
    let project = stack();
    let with = |value: &str, words: &str| {
        finish(project.command().env("CLEAN_LOCK", value).args(words.split(' ')).spawn().unwrap())
    };
    with("never", "explore compose.yaml --threads 1").expect(1);
    with("never", "verify failures").expect(FAILS);
    with("yes", "run failures/compose-seed-1.star --no-record").expect(1);
    project.write("compose.yaml", &STACK.replace(":-no", ":-yes"));
    project.run("verify failures --confidence 0.5").expect(CANNOT_TELL).expect_stdout(&["CLEAN_LOCK was set"]);
}
