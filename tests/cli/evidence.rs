//! Tests that `rumormill explore` reports its coverage and treats a vacuous search as inconclusive.

use serde_json::json;

use crate::python::write;
use crate::support::lab::Lab;
use crate::support::{CommandOutput, folder, run};

const CLIENTS: &str = "faults = [at('0s', clients(2, '1s'))]";

/// A single-peer Python register that lacks an `on_request` handler.
const REGISTER: &str = "workload = 'register'\nvalue = None\ndef on_start(self, cx): cx.done()\n";

const SERVE: &str = "\
def on_request(self, cx, call):
    if call.f == 'write': self.value = call.value
    cx.complete(call, self.value)";

const TIMER: &str = "def on_start(self, cx): cx.set_timer(0.01)\ndef on_timer(self, cx, timer): cx.done()\n";

/// Explores a single-peer Python protocol with the class body `body`. `more` holds extra experiment arguments.
fn explore(body: &str, more: &str, options: &[&str]) -> CommandOutput {
    let folder = folder();
    write(folder.path(), body, more);
    run(folder.path(), [&["explore", "e", "--seeds", "1..3", "--peers", "1"], options].concat())
}

#[test]
fn a_passing_search_reports_its_activity_statistics() {
    let (body, faults) = (format!("{REGISTER}{SERVE}"), "faults = [at('0s', clients(2, '1s')), at('1ms', heal())]");
    let found = explore(&body, faults, &["--json"]).expect(0).json();
    let (summary, activity) = (&found["summary"], &found["summary"]["activity"]);
    let [reads, writes] = ["read", "write"].map(|kind| &activity["operations"][kind]);
    assert!([reads, writes].iter().all(|it| it["succeeded"] == it["invoked"] && it["failed"] == 0), "{found:#}");
    let calls = reads["invoked"].as_u64().unwrap() + writes["invoked"].as_u64().unwrap();
    let handlers = json!({"start": 3, "message": 0, "timer": 0, "request": calls, "stop": 0, "link": 0});
    assert_eq!(activity["handlers"], handlers);
    assert_eq!(activity["virtual_time"], json!({"secs": 4, "nanos": 500_000_000}));
    assert_eq!((&activity["faults"], &found["faults_applied"]), (&json!({"heal": 3}), &json!(3)));
    assert_eq!(found["checked"], json!(["linearizable"]));
    assert_eq!(summary["vacuous"], json!(["delivered_was_sent", "inactive_while_down", "done_means_targets_met"]));
    let lines = ["checked: linearizable\n", "time: 4.5 s", "3 on_start", "operations: read ", ": 3 heal"];
    explore(&body, faults, &["--verbose"]).expect(0).expect_stdout(&lines);
}

#[test]
fn vacuous_search_is_inconclusive_by_default() {
    let register = |handler: &str| format!("{REGISTER}def on_request(self, cx, call):\n    {handler}");
    let early = |start: &str| format!("def on_start(self, cx): {start}; cx.done()");
    let begun = "def on_start(self, cx): cx.begin_operation(1, 'get a'); cx.set_timer(1)\n\
                 def on_timer(self, cx, timer): cx.fail_operation(1, 'timeout'); cx.done()";
    let cases = [
        (register("pass"), CLIENTS, "no-success", "no operation completed successfully"),
        (register("cx.fail(call)"), CLIENTS, "no-success", "failed and 0 got no reply"),
        (
            register("cx.complete(call) if call.f == 'write' else cx.fail(call)"),
            CLIENTS,
            "no-success",
            "successful read",
        ),
        (register("if call.f == 'read': cx.complete(call)"), CLIENTS, "no-success", "successful update"),
        (begun.into(), "faults = []", "no-success", "of 3 invoked, 3 failed"),
        (format!("workload = 'register'\n{TIMER}"), "faults = []", "no-clients", "no client made a call"),
        (early("cx.set_timer(0.01)"), "faults = []", "idle", "ended at 0 s with timers or messages pending"),
        (early("cx.send(1, 'ping')"), "faults = []", "idle", "ended at 0 s with timers or messages pending"),
        (early("cx.set_timer(9)"), "stop = time_limit('1s')", "idle", "no run got beyond on_start"),
        (TIMER.into(), "faults = []", "no-evidence", "anything to check"),
    ];
    for (body, more, gap, cause) in cases {
        let output =
            explore(&body, more, &["--json"]).expect(3).expect_stderr(&[cause, &format!("allow = [\"{gap}\"]")]);
        assert_eq!(output.json()["inconclusive"]["gap"], gap, "{body}");
        explore(&body, &format!("{more}, allow = ['{gap}']"), &[]).expect(0);
    }
    explore(TIMER, "allow = ['idle']", &[]).expect(3);
    explore(TIMER, "allow = ['idel']", &[])
        .expect(2)
        .expect_stderr(&["no gap \"idel\"", "no-clients, no-success, idle"]);
}

#[test]
fn successes_before_the_first_restart_are_no_pass() {
    let start = "def on_start(self, cx): self.is_old = cx.stored('old', False); cx.persist('old', True); cx.done()";
    let serve = SERVE.replace("call):", "call):\n    if self.is_old: return");
    let body = format!("workload = 'register'\nvalue = None\n{start}\n{serve}");
    let faults = "at('0s', clients(2, '2s')), at('500ms', kill(1)), at('600ms', restart(1))";
    let counted = "runs with successes after their last fault: 0 of 3";
    explore(&body, &format!("faults = [{faults}]"), &["--verbose"])
        .expect(3)
        .expect_stdout(&[counted, "Add final_reads()"]);
    let faults = format!("faults = [{faults}, at('0s', final_reads())]");
    explore(&body, &faults, &[]).expect(1).expect_stdout(&["the service never recovered"]);
    explore(&body, &format!("{faults}, allow = ['no-recovery']"), &["--verbose"]).expect(0).expect_stdout(&[counted]);
}

#[test]
fn a_slow_recovery_passes_within_the_time_allowed() {
    let start = "def on_start(self, cx): self.value = cx.stored('value', None); self.started = cx.now; cx.done()";
    let serve = "def on_request(self, cx, call):
    if self.started > 0 and cx.now < self.started + 20: return
    if call.f == 'write': self.value = call.value; cx.persist('value', call.value)
    cx.complete(call, self.value)";
    let body = format!("workload = 'register'\n{start}\n{serve}");
    let faults = "at('0s', clients(2, '400ms')), at('1s', crash(1)), at('2s', restart(1))";
    let within = |time| explore(&body, &format!("faults = [{faults}, at('0s', final_reads({time}))]"), &["--verbose"]);
    within("").expect(0).expect_stdout(&["after their last fault: 3 of 3"]);
    within("within = '10s'").expect(1);
}

/// Explores three peers of which each counts by itself, unless this condition makes it ignore a call.
fn explore_counters(ignores: &str, faults: &str) -> CommandOutput {
    let (folder, start) = (folder(), "self.is_old = cx.stored('old', False); cx.persist('old', True); cx.done()");
    let body = format!(
        "@staticmethod\ndef operation(random, unique): return ('count', None)\n\
         @always_each\ndef is_sane(self): return self.is_old in (False, True)\n\
         def on_start(self, cx): {start}\ndef on_request(self, cx, call):\n    if not ({ignores}): cx.complete(call)"
    );
    let faults = format!("faults = [at('0s', clients(3, '2s', timeout = '20ms')), at('0s', final_reads()), {faults}]");
    write(folder.path(), &body, &faults);
    run(folder.path(), ["explore", "e", "--seeds", "1..3", "--time-budget", "5s"])
}

#[test]
fn each_peer_must_recover_unless_only_a_leader_answers() {
    let restart = "at('1s', crash(2)), at('1100ms', restart(2))";
    explore_counters("self.is_old", restart).expect(1).expect_stdout(&["no call succeeded at peer"]);
    explore_counters("cx.me != (2 if cx.now < 1 else 3)", restart).expect(0);
}

#[test]
fn restarts_before_the_first_success_are_no_pass() {
    let restart = "at('1s', crash(2)), at('1100ms', restart(2))";
    explore_counters("cx.now < 1.5", restart).expect(3).expect_stdout(&["the restarts could lose nothing"]);
}

#[test]
fn a_single_run_reports_what_it_did_not_exercise() {
    let folder = folder();
    let faults = "faults = [at('0s', clients(1, '1s')), at('0s', crash(role('leeder')))]";
    write(folder.path(), &format!("{REGISTER}{SERVE}"), faults);
    let output = run(folder.path(), ["run", "e", "--peers", "1", "--no-record"]).expect(0);
    assert!(!output.out.contains("all hold"), "{output:#?}");
    output.expect_stdout(&["no evidence for", "invoked", "never happened", "leeder"]);
}

#[test]
fn inconclusive_results_are_reported_by_sharded_searches_and_by_the_lab() {
    let folder = folder();
    write(folder.path(), &format!("{REGISTER}def on_request(self, cx, call): pass"), CLIENTS);
    for shard in ["1/2", "2/2"] {
        run(folder.path(), ["explore", "e", "--seeds", "1..4", "--shard", shard]).expect(0);
    }
    let merged = run(folder.path(), ["merge", "e-1-of-2.shard", "e-2-of-2.shard", "--verbose"]).expect(3);
    merged.expect_stdout(&["12 on_start", "inconclusive: no operation completed"]);
    let lab = Lab::start(folder.path(), &[]);
    let job = lab.job("explore", &json!({"experiment": "e", "seeds": [1, 2]}));
    assert_eq!(job["verdict"], "inconclusive");
    assert!(job["lines"].to_string().contains("inconclusive: no operation completed"), "{job:#}");
}

#[test]
fn coroutines_generators_and_always_truthy_properties_are_rejected() {
    let check = |body: &str| format!("{TIMER}@always_each\n{body}");
    let cases = [
        ("async def on_request(self, cx, call): pass".into(), "p.py:4: on_request is a coroutine"),
        ("def on_start(self, cx): yield".into(), "on_start is a generator"),
        ("async def on_timer(self, cx, timer): yield".into(), "on_timer is a coroutine"),
        ("def on_start(self, cx): self.greet(cx)\nasync def greet(self, cx): pass".into(), "p.py:4: greet is a coroutine"),
        ("def on_start(self, cx): return self.greet()\nasync def greet(self): pass".into(), "on_start returned a coroutine"),
        (
            "def on_start(self, cx): cx.send(1, 0)\ndef on_message(self, cx, sender, _): return (cx.done() for _ in 'a')".into(),
            "on_message returned a generator",
        ),
        (check("async def holds(self): return False"), "holds is a coroutine"),
        (format!("{TIMER}@always\n@staticmethod\ndef holds(peers): yield False"), "holds is a generator"),
        (check("def holds(self): return (False for _ in 'a')"), "holds returned a generator"),
        (check("def holds(self): return False, 'why'"), "holds returned a tuple, which is always true"),
        (check("def holds(self): return self.on_timer"), "holds returned a method, which is always true"),
    ];
    for (body, cause) in cases {
        explore(&body, "", &[]).expect(2).expect_stderr(&[cause]);
    }
}

#[test]
fn a_misspelled_handler_gets_a_suggestion() {
    let output = explore(&format!("{REGISTER}def on_call(self, cx, call): pass"), CLIENTS, &[]).expect(2);
    let output =
        output.expect_stderr(&["p.py:7: on_call is not a handler", "did you mean on_request?", "on_request(self, cx"]);
    assert!(!output.err.contains("Launch") && output.err.matches("on_call").count() == 1, "{output:#?}");
    let warnings = |member: &str| explore(&format!("{TIMER}{member}"), "", &["--check", "none"]).expect(3).err;
    for (member, meant) in [
        ("def on_mesage(self, cx, sender, message): pass", "on_message"),
        ("def receive(self, cx, sender, body): pass", "on_message"),
        ("def onStop(self, cx): pass", "on_stop"),
        ("worklaod = 'register'", "workload"),
    ] {
        assert!(warnings(member).contains(&format!("did you mean {meant}?")), "{member}");
    }
    for call in ["self.on_vote(*args)", "getattr(self, 'on_' + 'vote')"] {
        let output = warnings(&format!("def on_vote(self, cx, peer, _): pass\ndef on_link(self, *args): {call}"));
        assert!(!output.contains("did you mean"), "{output}");
    }
}

#[test]
fn time_limit_error_names_unfinished_peers() {
    let folder = folder();
    let stop = "stop = targets_met(within = '1s')";
    write(folder.path(), "pass", stop);
    run(folder.path(), ["explore", "e"]).expect(1).expect_stdout(&["time limit", "no peer called done", "time_limit("]);
    write(folder.path(), "def on_start(self, cx):\n    if cx.me != 2: cx.done()", stop);
    run(folder.path(), ["run", "e"]).expect(1).expect_stderr(&["peer 2 did not call done"]);
    // A real peer may not have started before the time limit, so the message may name other peers.
    run(folder.path(), ["run", "e", "--as", "processes"]).expect(1).expect_stderr(&["call cx.done() when"]);
    write(folder.path(), "def on_start(self, cx): cx.progress('work', 0, 1)", stop);
    assert!(run(folder.path(), ["run", "e", "--json"]).expect(1).json()["error"].is_null(), "the target is the cause");
}

#[test]
fn a_pass_of_many_peers_names_the_invariants_that_were_sampled() {
    let folder = folder();
    let body = "def on_start(self, cx): cx.set_timer(1)\ndef on_timer(self, cx, _): cx.done()\n\
        @always\n@staticmethod\ndef calm(peers): return True\n@always_each\ndef each(self): return True";
    write(folder.path(), body, "");
    for (peers, is_sampled) in [("3", false), ("257", true)] {
        let passed = run(folder.path(), ["explore", "e", "--seeds", "1..1", "--peers", peers]).expect(0).out;
        let words = Vec::from_iter(passed.split_whitespace()).join(" ");
        let untried = words.split_once("Not tried:").unwrap().1;
        assert_eq!(untried.contains("; calm after every step (sampled above 256 peers)"), is_sampled, "{passed}");
    }
}
