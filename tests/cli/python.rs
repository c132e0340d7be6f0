//! Python protocols: determinism, search, failures of each kind, the inspector, and real processes.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{CommandOutput, folder, only_entry, root, run};

/// Writes experiment `e`, whose Python protocol has the class body `body`. `more` holds extra experiment arguments.
pub fn write(folder: &Path, body: &str, more: &str) {
    let body: String = body.lines().flat_map(|line| ["    ", line, "\n"]).collect();
    let head = "import os, random, sys, time\nfrom rumormill import *\nclass P(Protocol):\n";
    fs::create_dir_all(folder.join("experiments")).unwrap();
    fs::write(folder.join("experiments/p.py"), format!("{head}{body}")).unwrap();
    let parameters = "[count('peers', 3), count('step', 1), span('every', '10ms')]";
    let experiment = format!(
        "experiment(title = 't', protocol = python('p.py', timeout = '3s'), parameters = {parameters}, {more})"
    );
    fs::write(folder.join("experiments/e.star"), experiment).unwrap();
}

/// Explores a protocol in which each peer sends one message. `handler` is the body of `on_message`.
fn explore(handler: &str) -> CommandOutput {
    let folder = folder();
    let start = "def on_start(self, cx): cx.send(1, 'ping'); cx.set_timer(1)\ndef on_timer(self, cx, _): cx.done()";
    write(folder.path(), &format!("{start}\ndef on_message(self, cx, sender, message):\n    {handler}"), "");
    run(folder.path(), ["explore", "e", "--seeds", "1..3"])
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn the_hosts_of_a_bare_asyncio_file_have_their_own_globals() {
    let folder = folder();
    let source = "import asyncio\nfrom rumormill.asyncio import Host\nSTARTED = []\n\nclass Node(Host):\n    \
        async def main(self):\n        STARTED.append(self.me)\n        await asyncio.sleep(1)\n        \
        assert len(STARTED) > 1, 'alone'\n";
    std::fs::write(folder.path().join("hosts.py"), source).unwrap();
    run(folder.path(), ["explore", "hosts.py", "--nemesis=0s"]).expect(1);
    // Earlier releases needed the option.
    run(folder.path(), ["run", "hosts.py", "--nemesis=0s", "--isolate", "--record=isolated"]).expect(1);
    let replay = run(folder.path(), ["replay", "latest", "--runs=isolated", "--experiments=hosts.py"]);
    replay.expect(0).expect_stdout(&["identical"]);
    for file in ["failures/hosts-seed-1.star", "failures/hosts-seed-1.json"] {
        let replay = run(folder.path(), ["run", file]).expect(1);
        assert!(format!("{replay:?}").contains("alone"), "{replay:#?}");
    }
}

/// Writes a Python file, and explores it without an experiment file and without faults.
fn explore_bare(folder: &Path, source: &str) -> CommandOutput {
    fs::write(folder.join("bare.py"), source).unwrap();
    run(folder, ["explore", "bare.py", "--seeds=1..2", "--nemesis=0s"])
}

#[test]
fn a_bare_protocol_must_finish_if_its_loaded_class_calls_done() {
    let folder = folder();
    let base = "from rumormill import Protocol\n\
        class Round:\n    def done(self): return True\n\
        class Base(Protocol):\n    \
            def on_start(self, cx): cx.send(1, 'ping')\n    \
            def on_message(self, cx, sender, message): Round().done()\n    \
            def on_timer(self, cx, timer): cx.done()\n";
    fs::write(folder.path().join("base.py"), base).unwrap();
    for (body, must_finish) in [
        ("pass", true),
        ("def on_timer(self, cx, timer): super().on_timer(cx, timer)", true),
        ("def on_timer(self, cx, timer): base.Round().done()", false),
    ] {
        // No timer is ever set, so no peer is ever done.
        let explored = explore_bare(folder.path(), &format!("import base\nclass P(base.Base):\n    {body}\n"));
        if must_finish {
            explored.expect(1).expect_stdout(&["did not finish"]);
        } else {
            explored.expect(0);
        }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_host_that_must_return_fails_if_it_hangs() {
    let folder = folder();
    let head = "import asyncio\nfrom rumormill.asyncio import Host\n\
        class App(Host):\n    must_return = True\n    async def main(self):\n        await asyncio.sleep(20)\n";
    explore_bare(folder.path(), head).expect(0);
    let hanging = format!("{head}        await asyncio.Event().wait()\n");
    explore_bare(folder.path(), &hanging).expect(1).expect_stdout(&["did not finish"]);
    let experiment = "experiment(title = 't', protocol = python('bare.py'), parameters = [count('peers', 1)])";
    fs::write(folder.path().join("t.star"), experiment).unwrap();
    run(folder.path(), ["explore", "t.star", "--seeds=1..2"]).expect(1).expect_stdout(&["did not finish"]);
}

#[test]
fn abd_write_back_bug_yields_replayable_counterexample() {
    let (folder, examples) = (folder(), root().join("examples/python"));
    assert!(fs::read_to_string(examples.join("abd.py")).unwrap().lines().count() < 100);
    let command =
        |line: &str| run(folder.path(), line.split(' ').chain(["--json", "--experiments", examples.to_str().unwrap()]));
    assert_eq!(command("explore abd --seeds 1..20").expect(0).json()["checked"][0], "linearizable");
    let failure = command("explore abd --write-back no --seeds 1..5000").expect(1).json()["failure"].take();
    assert_eq!((&failure["violation"]["property"], &failure["minimal"]), (&json!("linearizable"), &json!(true)));
    assert!(failure["faults"].as_u64() < failure["was"]["faults"].as_u64(), "{failure:#}");
    let again = command(&format!("run {}", failure["file"].as_str().unwrap())).expect(1).json();
    assert_eq!(again["violations"][0]["text"], failure["violation"]["text"]);
    let report = fs::read_to_string(folder.path().join(again["run"].as_str().unwrap()).join("report.html")).unwrap();
    assert!(report.contains("cannot be linearized") && report.contains("class=\"point\""), "{report}");
    assert_eq!(command("replay latest").expect(0).json()["replayed"], again["digest"]);
}

#[test]
fn exception_is_reported_with_traceback_and_seed() {
    let words = [
        "FAILED: peer 1 raised KeyError: 'pong' (seed 1;",
        "no_panic",
        "p.py\", line 7, in on_message",
        "KeyError: 'pong'",
        "It printed: oh",
        "e-seed-1.star",
    ];
    explore("print('oh'); {}['pong']").expect(1).expect_stdout(&words);
    explore("cx.send(1, [1j])").expect(1).expect_stdout(&["line 7", "type complex cannot be sent"]);
    explore("cx.set_timer(-1)").expect(1).expect_stdout(&["line 7", "a timer needs"]);
    explore("sys.exit(3)").expect(1).expect_stdout(&["line 7", "SystemExit: 3"]);
}

#[test]
fn hanging_or_exiting_handler_fails_the_search() {
    explore("while True: pass").expect(1).expect_stdout(&[
        "(seed 1;",
        "did not reply in time",
        "line 7, in on_message",
    ]);
    explore("sys.stderr.write('last words'); os._exit(9)").expect(1).expect_stdout(&[
        "(seed 1;",
        "exit status: 9",
        "last words",
    ]);
}

#[test]
fn determinism_check_flags_only_real_nondeterminism() {
    let send = |value| format!("if message == 'ping': cx.send(2, ['pong', {value}])");
    explore(&send("list({'a', 'b', 'c', 'd'}), print('x'), os.write(1, b'{'), os.system('cat')"))
        .expect(0)
        .expect_stdout(&["3 seeds"]);
    for value in ["time.time()", "random.random()"] {
        explore(&send(value)).expect(1).expect_stdout(&["deterministic", "pong"]);
    }
}

#[test]
fn a_startup_failure_is_reported_with_its_cause() {
    let folder = folder();
    for (body, words) in [
        ("import nowhere", &["No module named 'nowhere'", "p.py\", line 4"][..]),
        ("def (", &["SyntaxError"]),
        ("workload = 'registers'", &["unknown model", "list-append"]),
    ] {
        write(folder.path(), body, "");
        run(folder.path(), ["run", "e"]).expect(2).expect_stderr(words);
    }
    write(folder.path(), "pass", "faults = [at('0s', clients(1, '1s'))]");
    run(folder.path(), ["run", "e"]).expect(2).expect_stderr(&["clients need"]);
    let without = crate::support::rumormill(folder.path()).args(["run", "e"]).env("RUMORMILL_PYTHON", "pithon").spawn();
    crate::support::finish(without.unwrap()).expect(2).expect_stderr(&["cannot start pithon"]);
}

#[test]
fn violations_are_reported_for_every_property_scope() {
    let folder = folder();
    let body = "\
def on_start(self, cx): self.me = cx.me; cx.done()
@always_each
def small(self): return self.me < 3
@eventually_each
def silent(self): self.me > 0
@always
@staticmethod
def few(peers): assert len(peers) < 2, f'{sorted(peers)} are up'; return True
@eventually
@staticmethod
def total(peers):
    'the numbers add up to 7'
    total = sum(peer.me for peer in peers.values())
    return total == 7";
    write(folder.path(), body, "");
    for (name, text) in [
        ("small", "`self.me < 3` is false at p.py:6, where self.me = 3"),
        ("silent", "peer 1: silent returned None; return True or False"),
        ("few", "[1, 2] are up"),
        ("total", "expected \"the numbers add up to 7\", but `total == 7` is false at p.py:17, where total = 6"),
    ] {
        let report = run(folder.path(), ["run", "e", "--check", name, "--json"]).expect(1).json();
        assert_eq!(report["violations"][0]["text"], text);
    }
}

#[test]
fn violation_without_a_message_shows_its_condition_and_values() {
    let folder = folder();
    for (check, text) in [
        ("for p in peers.values(): assert p.me < 3", "`p.me < 3` is false at p.py:8, where p = peer 3, p.me = 3"),
        ("if len(peers) > 2: return False", "`len(peers) > 2` is true at p.py:8"),
        ("n = 9; return all([n < 2 for n in peers])", "`all([n < 2 for n in peers])` is false at p.py:8"),
        ("todo = [1, 0]; assert todo.pop(), ''", "`todo.pop()` is false at p.py:8, where todo = [1]"),
        ("peers[1].me += 1; return peers[1].me > 2", "holds returned False"),
    ] {
        let head = "def on_start(self, cx): self.me = cx.me; cx.done()\n@eventually\n@staticmethod\ndef holds(peers):";
        write(folder.path(), &format!("{head}\n    {check}"), "");
        let report = run(folder.path(), ["run", "e", "--no-record", "--json"]).expect(1).json();
        assert_eq!(report["violations"][0]["text"], text);
    }
}

#[test]
fn traceback_is_printed_once_with_its_lines() {
    let output = explore("assert message == 'pong'").expect(1);
    assert_eq!(output.out.matches("Traceback").count(), 1, "{}", output.out);
    output.expect_stdout(&[
        ": Traceback (most recent call last):\n  File",
        "\n  AssertionError: `message == 'pong'` is false at p.py:7, where message = \"ping\"\n",
    ]);
}

#[test]
fn explanation_shows_python_values() {
    let values = "self.v = {(10, None), (9, True)}; self.call = Call(1, 'read'); raise ValueError";
    explore(values).expect(1).expect_stdout(&["[(9, True), (10, None)]", "call = Call{id: 1, f:"]);
}

#[test]
fn seed_flag_selects_one_seed_unless_a_parameter_shadows_it() {
    let folder = folder();
    write(folder.path(), "def on_start(self, cx): raise ValueError(cx.config.get('seed'))", "");
    let explore = || run(folder.path(), ["explore", "e", "--seed", "5"]).expect(1);
    explore().expect_stdout(&["(seed 5;", "ValueError: None"]);
    let file = folder.path().join("experiments/e.star");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("'step'", "'seed'")).unwrap();
    explore().expect_stdout(&["(seed 1;", "ValueError: 5"]);
}

/// A protocol that uses timers, randomness, the disk and its parameters.
const COUNTER: &str = "\
def on_start(self, cx):
    self.count, self.heard = cx.stored('cöunt', 0), set()
    print('starts at', self.count)
    cx.set_timer(cx.config['every'])
def on_timer(self, cx, _):
    self.count += cx.config['step']
    cx.persist('cöunt', self.count, wait=cx.random.random() < 0.5)
    cx.send(cx.random.choice(cx.neighbors), {'type': 'count', 'count': self.count})
    cx.progress('count', self.count, 20)
    if self.count < 20: cx.set_timer(cx.config['every'])
    else: cx.done()
def on_message(self, cx, sender, message):
    self.heard.add(sender)
    if cx.random.random() < 0.3: cx.send(cx.me, 'self')
@always
@staticmethod
def watched(peers): return True";

#[test]
fn batching_does_not_change_a_run() {
    let folder = folder();
    let faults = "[at('55ms', crash(share(0, 0.2))), at('100ms', restart(share(0, 0.2))), at('30ms', pause(3)), at('90ms', resume(3))]";
    write(folder.path(), COUNTER, &format!("network = latency(constant = '5ms'), faults = {faults}"));
    // The `watched` property is a global invariant, which disables batching.
    let [batched, single] = ["none", "watched"].map(|check| {
        run(folder.path(), ["run", "e", "--peers", "60", "--check", check, "--json"]).expect(0).json()["digest"].take()
    });
    assert!(batched.is_string() && batched == single);
    let csv = run(folder.path(), ["export", "latest", "--format", "csv"]).expect(0).out;
    assert!(csv.contains("starts at 5") || csv.contains("starts at 4"), "the disk does not survive");
}

#[test]
fn a_python_protocol_runs_as_real_processes() {
    let folder = folder();
    write(folder.path(), COUNTER, "");
    let report = run(folder.path(), ["run", "e", "--as", "processes", "--every", "50ms", "--json"]).expect(0).json();
    assert_eq!(report["targets"], json!({"count": {"met": 3, "peers": 3}}));
    assert!(report["messages"]["delivered"].as_u64() > Some(10), "{report:#}");
}

#[test]
fn the_lab_rewinds_branches_and_saves_a_python_run() {
    let folder = folder();
    write(folder.path(), COUNTER, "");
    let lab = Lab::start(folder.path(), &[]);
    let finished = |run: &str| lab.until(run, |run| run["state"] == "ended");
    let first = lab.launch(&json!({ "experiment": "e" }));
    let digest = finished(&first)["digest"].take();
    let count = |run: &str, at| {
        let seen: Value = lab.get(&format!("/api/runs/{run}/state?peer=2&t={at}")).json();
        assert_eq!(seen["state"]["entries"][0][0], "count", "{seen:#}");
        seen["state"]["entries"][0][1]["text"].clone()
    };
    assert_eq!([0.105, 0.035, 0.155].map(|at| count(&first, at)), ["10", "3", "15"]);
    assert_eq!(lab.post(&format!("/api/runs/{first}/save"), &json!({ "name": "saved" })).status, 201);
    assert_eq!(run(folder.path(), ["run", "saved", "--no-record", "--json"]).expect(0).json()["digest"], digest);
    let branch = lab
        .post(&format!("/api/runs/{first}/branch"), &json!({ "at_s": 0.055, "values": { "step": 5 }, "speed": "max" }));
    let branch = branch.json()["run"].as_str().unwrap_or_else(|| panic!("{}", branch.body)).to_string();
    finished(&branch);
    assert_eq!(count(&branch, 0.075), "15");

    let program = folder.path().join("experiments/p.py");
    fs::write(&program, fs::read_to_string(&program).unwrap() + "\nEDITED = True\n").unwrap();
    let refusal = lab.get(&format!("/api/runs/{first}/state?peer=2&t=0.1")).expect(409).body;
    assert!(refusal.contains("p.py has changed"), "{refusal}");
    fs::write(&program, fs::read_to_string(&program).unwrap().replace("self.count < 20", "self.count < 9")).unwrap();
    let recording = finished(&first)["folder"].take();
    let replay = run(folder.path(), ["replay", recording.as_str().unwrap()]).out;
    assert!(replay.contains("The first difference:\nrecorded    0.0") && !replay.contains("joined"), "{replay}");
}

#[test]
fn recorded_runs_and_lab_requests_cannot_start_arbitrary_programs() {
    let (author, reader) = (folder(), folder());
    write(author.path(), &format!("open('started', 'w')\n{COUNTER}"), "");
    let (program, marker) = (author.path().join("experiments/p.py"), author.path().join("experiments/started"));
    let file = author.path().join("experiments/e.star");
    let absolute = format!("'{}', folder = '{}'", program.display(), marker.parent().unwrap().display());
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("'p.py'", &absolute)).unwrap();
    run(author.path(), ["run", "e"]).expect(0);
    fs::remove_file(&marker).unwrap();
    fs::rename(author.path().join("runs"), reader.path().join("runs")).unwrap();

    run(reader.path(), ["replay", "latest"]).expect(2).expect_stderr(&["a recorded run cannot start", "--experiments"]);
    let (lab, recorded) = (Lab::start(reader.path(), &[]), only_entry(&reader.path().join("runs")));
    let runs = format!("/api/runs/{}", recorded.file_name().unwrap().display());
    let answers = [
        lab.get(&format!("{runs}/state?peer=1&t=0.05")),
        lab.post(&format!("{runs}/save"), &json!({ "name": "saved" })),
        lab.post(&format!("{runs}/branch"), &json!({ "at_s": 0.05 })),
        lab.post("/api/runs", &json!({ "experiment": file })),
    ];
    for answer in answers {
        assert!((400..500).contains(&answer.status) && answer.status != 404, "{}", answer.body);
    }
    assert!(!marker.exists());
}

#[test]
fn a_file_without_an_experiment_must_answer_again_after_its_restarts() {
    const REGISTER: &str = "
from rumormill import Protocol
class Register(Protocol):
    workload = 'register'
    def on_start(self, cx):
        self.value = cx.stored('value', None)
        self.is_stuck = STICKS and self.value is not None
    def on_request(self, cx, call):
        if cx.me != 1 or self.is_stuck:
            return cx.fail(call)
        if call.f == 'write':
            self.value = call.value
            cx.persist('value', self.value)
        cx.complete(call, self.value)
";
    let folder = folder();
    let explore = |sticks: &str| {
        fs::write(folder.path().join("p.py"), REGISTER.replace("STICKS", sticks)).unwrap();
        run(folder.path(), ["explore", "p.py", "--seeds=1..20", "--no-guidance"])
    };
    explore("False").expect(0);
    explore("True").expect(1).expect_stdout(&["recovers"]);
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn a_host_that_takes_calls_needs_a_workload() {
    const HOST: &str = "
from rumormill.asyncio import Host
class Server(Host):
    async def main(self): pass
    async def call(self, f, value): raise ValueError
";
    let folder = folder();
    fs::write(folder.path().join("p.py"), HOST).unwrap();
    run(folder.path(), ["explore", "p.py"]).expect(2).expect_stderr(&["clients need a Host", "workload"]);
}

#[test]
fn the_next_steps_of_a_new_project_find_a_bug_and_then_pass() {
    let folder = folder();
    let printed = run(folder.path(), ["new", "snake", "--python", "--in", "my work"]).expect(0).out;
    let steps: Vec<_> = printed.lines().filter_map(|line| shlex::split(line.strip_prefix("    ")?)).collect();
    let [cd, with_bug, with_fix] = &steps[..] else { panic!("{printed}") };
    let project = folder.path().join(&cd[1]);
    run(&project, &with_bug[1..]).expect(1).expect_stdout(&["everyone_hears", "peer 2 crashes"]);
    run(&project, &with_fix[1..]).expect(0).expect_stdout(&["everyone_hears"]);
}
