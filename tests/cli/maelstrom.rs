//! Tests `rumormill maelstrom test` with correct and broken nodes for every workload, and with the nemesis.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use serde_json::{Value, json};

use crate::support::{CommandOutput, finish, folder, root, rumormill, run};

fn start(folder: &Path, flags: &str, node: &[&str]) -> std::process::Child {
    let common =
        "maelstrom test --json --seed 1 --node-count 2 --concurrency 2n --rate 200 --time-limit 2 --recovery-time 2";
    let mut command = rumormill(folder);
    command.args(common.split(' ').chain(flags.split(' '))).args(["--bin", "python3", "--"]).args(node);
    command.spawn().unwrap()
}

fn example(folder: &Path, flags: &str, arguments: [&str; 2]) -> std::process::Child {
    let node = root().join("examples/maelstrom/node.py");
    start(folder, flags, &[node.to_str().unwrap(), arguments[0], arguments[1]])
}

fn anomalies(results: &Value) -> Vec<&str> {
    results["anomalies"].as_array().unwrap().iter().map(|anomaly| anomaly["name"].as_str().unwrap()).collect()
}

/// Asserts that the HTML report shows the first anomaly's last operation, with its history index and its node.
fn assert_witness_is_drawn(folder: &Path, results: &Value) {
    let read = |name| fs::read_to_string(folder.join(results["run"].as_str().unwrap()).join(name)).unwrap();
    let last = results["anomalies"][0]["operations"].as_array().unwrap().last().unwrap();
    let (id, process, page) = (&last["id"], last["process"].as_u64().unwrap(), read("report.html"));
    assert!(read("history.edn").contains(&format!(":index {id}, :time {}, :process {process},", last["times"][0])));
    for part in [&*format!("<title>#{id} "), &format!(" → n{}</text>", process % 2), "<g class=\"message c"] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[test]
fn workloads_distinguish_correct_from_broken_nodes() {
    let folder = folder();
    for (workload, anomaly) in [
        ("echo", "wrong-echo"),
        ("unique-ids", "duplicate-id"),
        ("broadcast", "lost"),
        ("g-set", "lost"),
        ("g-counter", "wrong-count"),
        ("pn-counter", "wrong-count"),
        ("lin-kv", "nonlinearizable"),
        ("txn-list-append", "incompatible-order"),
        ("txn-rw-register", "G-single-realtime"),
        ("kafka", "inconsistent-offsets"),
    ] {
        let rate = if workload.starts_with("txn") || workload == "kafka" { 50 } else { 200 };
        let flags = format!("-w {workload} --rate {rate}");
        let [correct, broken] = ["", "broken"].map(|bug| example(folder.path(), &flags, [workload, bug]));
        let (correct, broken) = (finish(correct).expect(0).json(), finish(broken).expect(1).json());
        assert!(correct["checked"].as_u64() > Some(0) && correct["msgs_per_op"].as_f64() >= Some(2.0), "{correct:#}");
        assert!(anomalies(&broken).contains(&anomaly), "{workload}: {broken:#}");
        assert!(folder.path().join(broken["run"].as_str().unwrap()).join("timeline.html").exists());
        assert_witness_is_drawn(folder.path(), &broken);
    }
}

#[test]
fn the_recorded_run_shows_the_injected_faults_and_latency() {
    let folder = folder();
    let flags =
        "-w broadcast --node-count 3 --nemesis partition,pause --nemesis-interval 0.3 --latency 100 --time-limit 3";
    let results = finish(example(folder.path(), flags, ["broadcast", ""])).expect(0).json();
    assert!(results["messages"]["dropped"].as_u64() > Some(0), "{results:#}");
    assert!(results["stable_latencies"]["1"].as_u64() >= Some(100), "{results:#}");
    let recorded = results["run"].as_str().unwrap();
    let csv = run(folder.path(), ["export", recorded, "--format", "csv"]).expect(0).out;
    let sent = ["clients", "servers"].map(|kind| results["messages"][kind].as_u64().unwrap()).iter().sum::<u64>();
    assert_eq!(csv.matches(",sent,").count() as u64, sent);
    assert!(csv.contains(",pause,") && csv.contains(",heal,"));
    let history = fs::read_to_string(folder.path().join(recorded).join("history.edn")).unwrap();
    assert!(history.lines().zip(0..).all(|(line, index)| line.starts_with(&format!("{{:index {index},"))), "{history}");
    for f in ["start-partition", "stop-partition", "pause", "resume"] {
        assert!(history.contains(&format!(":process :nemesis, :type :info, :f :{f},")), "{f}: {history}");
    }
    run(folder.path(), ["check", "--model", "set-full", &format!("{recorded}/history.edn")]).expect(0);
}

#[test]
fn kill_nemesis_affects_nodes_but_not_services() {
    let folder = folder();
    let flags = "--nemesis kill --nemesis-interval 0.7 --time-limit 4 --rate 50 --concurrency 100";
    let stateless = example(folder.path(), &format!("-w txn-list-append --availability total {flags}"), ["txn", ""]);
    let forgetful = example(folder.path(), &format!("-w g-set --node-count 1 {flags}"), ["g-set", ""]);
    assert_eq!(anomalies(&finish(stateless).expect(1).json()), ["unavailable"]);
    assert_eq!(anomalies(&finish(forgetful).expect(1).json()), ["lost"]);
}

/// The code that all Python test nodes start with. It defines `init`, the node's first message, and `me`, its name.
const PRELUDE: &str = "\
import json, sys, time
def send(dest, **body): print(json.dumps(dict(src=me, dest=dest, body=body)))
def reply(m, **body): send(m['src'], **{'type': m['body']['type'] + '_ok', 'in_reply_to': m['body']['msg_id'], **body})
init = json.loads(input())
me, nodes, seen = init['dest'], init['body']['node_ids'], []
";

/// Returns a Python node that handles `init` and `topology`, and runs `code` for every other message. `code` can use
/// the message `m`, its body `b` and its index `n`.
fn script(code: &str) -> String {
    let head = "reply(init)\nfor n, m in enumerate(map(json.loads, sys.stdin)):\n b = m['body']";
    format!("{PRELUDE}{head}\n if b['type'] == 'topology': reply(m); continue\n {}", code.replace('\n', "\n "))
}

/// Runs a short test of a [`script`].
fn scripted(flags: &str, code: &str) -> CommandOutput {
    finish(start(folder().path(), &format!("{SHORT} {flags}"), &["-c", &script(code)]))
}

/// Flags that give every client its first operation immediately, even on a busy machine.
const SHORT: &str = "--time-limit 0.3 --recovery-time 0.1 --concurrency 20 --rate 2000";

/// Flags for tests that need several operations per client.
const ROUNDS: &str = "--time-limit 1.5 --rate 100";

const ECHO: &str = "reply(m, echo=b['echo'])";

fn misbehaving(code: &str) -> CommandOutput {
    scripted("-w echo --node-count 1 --rate 200", code)
}

fn text(results: &Value) -> &str {
    results["anomalies"][0]["text"].as_str().unwrap()
}

#[test]
fn a_misbehaving_node_is_reported_with_the_offending_output() {
    for (code, words) in [
        (&*format!("print('hello'); {ECHO}"), ["line 2 from node n0 is not JSON", "hello"]),
        (&format!("reply(dict(m, src='n7')); {ECHO}"), ["line 2 from node n0 has an unknown dest", "n7"]),
        ("reply(m, type='echo_ok')", ["a reply from node n0 needs a value in the field echo", "echo_ok"]),
        ("1 / 0", ["node n0 ended (exit status: 1)", "ZeroDivisionError"]),
    ] {
        let results = misbehaving(code).expect(1).json();
        assert!(words.iter().all(|word| text(&results).contains(word)), "{results:#}");
    }
}

#[test]
fn a_node_failure_is_reported_with_the_operation_in_flight() {
    let folder = folder();
    for code in ["reply(m)", "1 / 0", &format!("print('hello'); {ECHO}")] {
        let node = start(folder.path(), &format!("{SHORT} -w echo"), &["-c", &script(code)]);
        assert_witness_is_drawn(folder.path(), &finish(node).expect(1).json());
    }
}

#[test]
fn final_reads_detect_missed_broadcasts_on_any_node() {
    let code = "\
if b['type'] == 'read': reply(m, messages=seen); continue
seen.append(b['message'])
if b['type'] == 'broadcast': [send(to, type='gossip', message=b['message']) for to in nodes if to not in (me, 'n2')]; reply(m)";
    for concurrency in [1, 8] {
        let flags = format!("-w broadcast --node-count 4 --concurrency {concurrency} {ROUNDS}");
        let results = scripted(&flags, code).expect(1).json();
        assert!(text(&results).starts_with("the final read of node n2 lacks"), "{results:#}");
    }
}

#[test]
fn a_missing_echo_is_an_anomaly_unless_the_node_was_killed() {
    for code in [11, 13] {
        let results =
            scripted("-w echo", &format!("reply(m, type='error', code={code}) if n == 1 else {ECHO}")).expect(1).json();
        assert_eq!(anomalies(&results), ["missing-echo"]);
    }
    let killed = scripted("-w echo --nemesis kill --time-limit 1 --concurrency 200 --rate 100", ECHO).expect(0).json();
    assert!(killed["operations"]["echo"]["info"].as_u64() > Some(0), "{killed:#}");
}

#[test]
fn a_vacuous_workload_gets_an_undecided_verdict() {
    let refuse = "reply(m, type='error', code=11)";
    let only_n0 = |code: &str| format!("if me == 'n1': {refuse}; continue\n{code}");
    let set = only_n0("if b['type'] == 'add': seen.append(b['element']); reply(m)\nelse: reply(m, value=seen)");
    let counter = only_n0("if b['type'] == 'add': seen.append(b['delta']); reply(m)\nelse: reply(m, value=sum(seen))");
    let log = "\
if b['type'] == 'send': seen.append((b['key'], b['msg'])); reply(m, offset=len(seen))
elif b['type'] == 'poll': reply(m, msgs={k: [(o, v) for o, (key, v) in enumerate(seen, 1) if key == k and o >= at] for k, at in b['offsets'].items()})
else: reply(m, offsets={})";
    let empty_log = format!("if me == 'n1' and b['type'] == 'poll': reply(m, msgs={{}}); continue\n{}", only_n0(log));
    let read_only = format!("reply(m, txn=b['txn']) if all(step[0] == 'r' for step in b['txn']) else {refuse}");
    for (flags, code, why) in [
        ("-w unique-ids", refuse, "no generate succeeded"),
        ("-w unique-ids --rate 0.001", "reply(m, id=1)", "only one id"),
        ("-w g-counter --time-limit 0", "reply(m, value=0)", "no add was invoked"),
        ("-w g-counter", &*format!("{refuse} if b.get('delta') else reply(m, value=0)"), "only additions of 0"),
        (&format!("-w g-set --concurrency 1 {ROUNDS}"), &set, "no final read succeeded on n1"),
        ("-w pn-counter", &counter, "no final read succeeded on n1"),
        (&format!("-w kafka {ROUNDS}"), &only_n0(log), "no final poll succeeded on n1"),
        (&format!("-w kafka {ROUNDS}"), &empty_log, "no poll on n1 returned a message"),
        ("-w txn-list-append", &read_only, "no transaction read what another one wrote"),
        ("-w txn-rw-register", &read_only, "no transaction read what another one wrote"),
        ("-w echo --node-count 1 --nemesis partition", ECHO, "never started a partition; it takes at least two nodes"),
    ] {
        let results = scripted(flags, code).expect(2).json();
        assert!(results["undecided"].as_str().unwrap().contains(why), "{flags}: {results:#}");
    }
}

#[test]
fn a_failed_final_read_is_retried() {
    // Only n0 has a client, so n1's first message is its final read. The nodes share the counter through a file.
    let code = "\
if me == 'n1' and n == 0: reply(m, type='error', code=11)
elif b['type'] == 'add': open('count', 'a').write('1' * b['delta']); reply(m)
else: reply(m, value=open('count', 'a').tell())";
    let results = scripted(&format!("-w g-counter --concurrency 1 --recovery-time 2 {ROUNDS}"), code).expect(0).json();
    assert_eq!(results["operations"]["read"]["fail"], 1);
}

#[test]
fn reporting_a_written_key_as_missing_is_not_linearizable() {
    let results = scripted(
        &format!("-w lin-kv --concurrency 4 {ROUNDS}"),
        "reply(m) if b['type'] == 'write' else reply(m, type='error', code=20)",
    );
    assert_eq!(anomalies(&results.expect(1).json()), ["nonlinearizable"]);
}

#[test]
fn nonstandard_messages_are_tolerated_with_warnings() {
    let code = "\
send('lin-kv', type='delete')
reply(m, type='error', text='timed out') if n == 1 else reply(m, id=n, note='x')";
    let output = scripted(&format!("-w unique-ids --concurrency 1 {ROUNDS}"), code).expect(0);
    let results = output.json();
    assert_eq!(results["operations"]["generate"]["info"], 1);
    assert_eq!(results["warnings"].as_array().unwrap().len(), 3, "{results:#}");
    output.expect_stderr(&[
        "generate_ok has the unknown field \"note\"",
        "the type \"delete\"",
        "no operation succeeded on n1",
    ]);
}

#[test]
fn each_requested_fault_is_injected_and_listed() {
    let (folder, node) = (folder(), script(ECHO));
    let flags = "maelstrom test -w echo --node-count 2 --time-limit 0.4 --nemesis partition,pause --seed 40 --bin python3 -- -c";
    let output = run(folder.path(), flags.split(' ').chain([&*node])).expect(0);
    for step in ["s: start-partition n", "s: stop-partition", "s: pause n", "s: resume n"] {
        assert!(output.out.contains(step), "{}", output.out);
    }
    let results = scripted("-w echo --nemesis partition", ECHO)
        .expect(0)
        .expect_stderr(&["no partition dropped a message"])
        .json();
    assert_eq!(results["nemesis"][0]["value"], json!({ "n0": ["n1"], "n1": ["n0"] }));
}

#[test]
fn inter_node_messages_are_held_until_init_completes() {
    // n0 sends n1 a message at once. n1 calls a service before it acknowledges `init`, and must get that reply first.
    let node = format!(
        "{PRELUDE}\
if me == 'n0': reply(init); send('n1', type='hello')
else:
 time.sleep(0.5); send('lin-tso', type='ts', msg_id=1)
 assert json.loads(input())['body']['type'] == 'ts_ok'
 reply(init)
 assert json.loads(input())['body']['type'] == 'hello'
for m in map(json.loads, sys.stdin): reply(m, echo=m['body']['echo'])"
    );
    let results = finish(start(folder().path(), &format!("-w echo {SHORT}"), &["-c", &node])).expect(0).json();
    assert_eq!(results["messages"]["servers"], 3);
}

#[test]
fn rate_zero_starts_nodes_without_client_requests() {
    let results = scripted("-w lin-kv --rate 0", "1 / 0").expect(0).json();
    assert_eq!((&results["idle"], &results["valid"]), (&json!(true), &Value::Null));
    let exits = format!("{PRELUDE}reply(init)");
    let results = finish(start(folder().path(), "--rate 0 --time-limit 60", &["-c", &exits])).expect(1).json();
    assert_eq!(anomalies(&results), ["node-exited"]);
}

#[test]
fn a_symlinked_binary_and_jepsen_flags_are_accepted() {
    let folder = folder();
    let path = |name| folder.path().join(name);
    fs::create_dir(path("real")).unwrap();
    fs::write(path("real/node.py"), script(ECHO)).unwrap();
    fs::write(path("real/start"), "#!/bin/sh\nexec python3 \"$(dirname \"$0\")/node.py\"\n").unwrap();
    fs::set_permissions(path("real/start"), fs::Permissions::from_mode(0o755)).unwrap();
    symlink("real/start", path("link")).unwrap();
    fs::write(path("names"), "\u{feff}left\r\n\r\n right \n").unwrap();
    let flags = "maelstrom test -w echo --bin link --time-limit 0.2 --json --nodes-file names -n third --no-ssh --username u \
                 --password p --ssh-private-key k --strict-host-key-checking --leave-db-running --logging-json";
    let results = run(folder.path(), flags.split(' ')).expect(0).json();
    let logs = folder.path().join(results["run"].as_str().unwrap()).join("node-logs");
    let mut names: Vec<_> = fs::read_dir(logs).unwrap().map(|log| log.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["left.log", "right.log", "third.log"]);
}

#[test]
fn serve_reports_that_its_port_is_in_use() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let flags = format!("maelstrom serve --no-open --host localhost --port {port}");
    run(folder().path(), flags.split(' ')).expect(2).expect_stderr(&[&format!("port {port} is in use")]);
}

#[test]
fn invalid_arguments_exit_with_maelstroms_code_254() {
    let folder = folder();
    fs::write(folder.path().join("plain"), "").unwrap();
    for (flags, word) in [
        ("-w nothing --bin sh", "txn-list-append"),
        ("--bin ./missing", "there is no file"),
        ("--bin plain", "chmod +x"),
        ("--bin sh --concurrency 0", "--concurrency"),
        ("--bin sh --node-count 100000", "--node-count"),
        ("--bin sh --nodes n1,../n2", "--nodes"),
        ("--bin sh --nodes-file missing", "the file cannot be read"),
        ("--bin sh --nodes-file plain", "name 1 to 200 nodes"),
    ] {
        run(folder.path(), ["maelstrom", "test"].into_iter().chain(flags.split(' ')))
            .expect(254)
            .expect_stderr(&[word]);
    }
}
