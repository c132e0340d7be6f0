//! `explore --exhaustive`, on Python protocols and a built-in one.

use serde_json::json;

use crate::python::write;
use crate::support::{CommandOutput, folder, run};

/// Peer 1 grants a lock to the first peer that asks. It forgets that in a crash, unless `step` is 1.
const LOCK: &str = "\
def on_start(self, cx):
    self.owner, self.holds = cx.stored('owner'), False
    if cx.me > 1: cx.set_timer(cx.random.choice([0.1, 0.2]), 'ask'); cx.set_timer(9, 'give up')
    cx.done()
def on_timer(self, cx, timer):
    if timer == 'ask': cx.send(1, 'ask')
    else: assert not self.holds
def on_message(self, cx, sender, message):
    if message == 'grant':
        self.holds = True
        cx.cancel_timer('give up')
    elif self.owner is None:
        self.owner = sender
        if cx.config['step'] == 1: cx.persist('owner', sender)
        cx.send(sender, 'grant')
@incremental
def one_owner(self, memory):
    return not self.holds or memory.setdefault('holder', self.me) == self.me
held = Coverage.sometimes(staticmethod(lambda peers: any(peer.holds for peer in peers.values())))";

fn lock(folder: &std::path::Path, options: &str) -> CommandOutput {
    check(folder, LOCK, "", options)
}

fn check(folder: &std::path::Path, body: &str, more: &str, options: &str) -> CommandOutput {
    let body = body.replace("    cx.done()", "    self.me = cx.me\n    cx.done()");
    write(folder, &body, &format!("topology = full(), {more}"));
    run(folder, "explore e --exhaustive".split(' ').chain(options.split_whitespace()))
}

#[test]
fn a_python_protocol_is_proved_and_its_bug_is_saved_as_an_ordinary_failure() {
    let folder = folder();
    let proof = lock(folder.path(), "--budgets timeouts=2,crashes=1 --json").expect(0).json();
    assert_eq!((&proof["proved"], &proof["reached"]), (&json!(["one_owner"]), &json!(["held"])), "{proof:#}");
    assert!(proof["limits"] == json!([]) && proof["cross_checks"].as_u64() > Some(0), "{proof:#}");
    let reduced = lock(folder.path(), "--budgets timeouts=2,crashes=1 --json --symmetry 2,3").expect(0).json();
    let [all, orbits] = [proof, reduced].map(|it| it["completed"][0]["states"].as_u64().unwrap());
    assert!(orbits < all && all <= 2 * orbits, "{orbits} of {all}");

    let words =
        ["one_owner is violated", "timeouts=2,crashes=1,duplicates=0,operations=0 has 8 steps", "peer 1  restarts"];
    lock(folder.path(), "--step 2 --budgets timeouts=2,crashes=1").expect(1).expect_stdout(&words);
    let again = run(folder.path(), ["run", "failures/e-seed-1.star", "--json"]).expect(1).json();
    assert_eq!(again["violations"][0]["property"], "one_owner");
    assert_eq!(run(folder.path(), ["replay", "latest", "--json"]).expect(0).json()["replayed"], again["digest"]);
    run(folder.path(), ["run", "failures/e-seed-1.star", "--step=1", "--no-record"]).expect(0);
}

#[test]
fn a_sampled_check_passes_only_if_that_is_allowed_and_is_never_called_a_proof() {
    let (folder, body) = (folder(), LOCK.replace("choice([0.1, 0.2])", "uniform(0.1, 0.2)"));
    let crash = "faults = [at('1s', crash(1)), at('2s', restart(1))]";
    for (allowed, code) in [("", 3), ("'sampled'", 0)] {
        let checked = check(folder.path(), &body, &format!("{crash}, allow = [{allowed}]"), "--budgets timeouts=2");
        assert!(checked.out.starts_with("no violation in ") && !checked.out.contains("proved"), "{}", checked.out);
        checked.expect(code).expect_stdout(&["sampled: a handler that draws", "left out of the plan: crash"]);
    }
}

#[test]
fn a_check_that_proves_nothing_is_inconclusive_and_bad_options_are_refused() {
    let folder = folder();
    lock(folder.path(), "--budgets timeouts=0").expect(3).expect_stdout(&["nothing happens within the budgets"]);
    let limited = lock(folder.path(), "--budgets timeouts=9,crashes=9,duplicates=9 --memory-limit 1MB");
    limited.expect(3).expect_stdout(&["not proved: timeouts=9", "the memory limit"]);
    for (options, why) in [
        ("--budgets timeout=1", "choose from timeouts, crashes"),
        ("--budgets crashes=31", "from 0 to 30"),
        ("--budgets operations=1", "no workload"),
        ("--symmetry 1,2", "not interchangeable"),
        ("--symmetry 2-3", "as in 2,3,4"),
        ("--seeds 1..2", "cannot be used with"),
        ("--peers 17", "at most 16 peers"),
    ] {
        lock(folder.path(), options).expect(2).expect_stderr(&[why]);
    }
    let raft = run(folder.path(), "explore raft --peers 3 --exhaustive --budgets timeouts=1".split(' '));
    raft.expect(3).expect_stdout(&["not checked: one_leader_ever, because it reads the trace"]);
}
