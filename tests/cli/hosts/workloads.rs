//! The queue and bank workloads, and those that users write in Python.

use std::fs;
use std::path::Path;

use super::{rumormill, write};
use crate::support::{CommandOutput, folder};

/// Runs a client that is its own service. `body` performs a call.
fn simulate(folder: &Path, workload: &str, body: &str) -> CommandOutput {
    let client =
        format!("from rumormill.client import serve\nitems = []\ndef call(f, value):\n    {body}\nserve(call)");
    fs::write(folder.join("client.py"), client).unwrap();
    let servers = format!(r#"[host("c", ["python3", "-S", "client.py"], client = True)], workload = {workload:?}"#);
    write(folder, &servers, r#"at("0s", clients(2, "1s"))"#);
    rumormill(folder, "run t.star --no-record --json")
}

#[test]
fn a_queue_is_drained_at_the_end_which_shows_a_lost_element() {
    let folder = folder();
    let queue = |enqueue: &str| format!("return {enqueue} if f == 'enqueue' else items.pop() if items else None");
    simulate(folder.path(), "queue exactly-once", &queue("items.append(value)")).expect(0);
    let lossy = queue("len(items) == 3 or items.append(value)");
    simulate(folder.path(), "queue", &lossy).expect(1).expect_stdout(&["lost: the queue is empty"]);
    let repeating = queue("items.extend([value, value])");
    simulate(folder.path(), "queue", &repeating).expect(0);
    simulate(folder.path(), "queue exactly-once", &repeating).expect(1).expect_stdout(&["duplicate"]);
}

#[test]
fn a_bank_has_the_accounts_amounts_and_total_of_its_options() {
    let folder = folder();
    let bank = "assert not value or value['from'] + value['to'] == value['amount'] == 1; items.append(value); \
        moved = sum(it['to'] - it['from'] for it in items if it); return {0: -1 - moved, 1: 11 + moved}";
    let simulate = |options| simulate(folder.path(), &format!("bank accounts=2 max-transfer=1 {options}"), bank);
    simulate("total=10 negative-balances").expect(0);
    simulate("total=10").expect(1).expect_stdout(&["negative-value"]);
    simulate("total=9 negative-balances").expect(1).expect_stdout(&["add up to 10, not 9"]);
    simulate("accounts=1").expect(2).expect_stderr(&["needs a number from 2"]);
}

/// Stands in for a bank whose reads lag by a second, and which drops the transfer with this number.
const BANK_CLIENT: &str = r#"
import sys, time
from rumormill.client import serve
transfers = []
def call(f, value):
    if f == "transfer":
        return transfers.append((time.monotonic(), value))
    balances = dict.fromkeys(range(4), 0)
    for number, (at, transfer) in enumerate(transfers, 1):
        if at + 1 < time.monotonic() and number != int(sys.argv[1]):
            balances[transfer["from"]] -= transfer["amount"]
            balances[transfer["to"]] += transfer["amount"]
    return balances
serve(call)
"#;

#[test]
fn a_bank_may_show_a_transfer_late_but_not_lose_it() {
    let folder = folder();
    fs::write(folder.path().join("client.py"), BANK_CLIENT).unwrap();
    let simulate = |dropped: u32| {
        let client = format!(r#"host("c", ["python3", "-S", "client.py", "{dropped}"], client = True)"#);
        write(
            folder.path(),
            &format!(r#"[{client}], workload = "bank negative-balances""#),
            r#"at("0s", clients(1, "1s"))"#,
        );
        rumormill(folder.path(), "run t.star --no-record")
    };
    simulate(0).expect(0);
    simulate(6).expect(1).expect_stdout(&["lost-transfer"]);
}

/// Publishes to a log, of which a read leaves out the end.
const LOG_WORKLOAD: &str = r#"
from rumormill.checks import Log, Read, Write
def operation(id):
    return ("publish", id) if id % 2 else ("read", None)
def check(history):
    writes = [Write(it, it.value, it.result) for it in history if it.f == "publish"]
    Log(writes, [Read(it, it.result) for it in history if it.f == "read" and it.ok]).assert_no_gaps()
"#;

#[test]
fn the_final_reads_of_a_log_show_a_lost_tail() {
    let folder = folder();
    fs::write(folder.path().join("log.py"), LOG_WORKLOAD).unwrap();
    let log = |end| format!("return items.append([len(items), value]) or len(items) - 1 if value else items[:{end}]");
    simulate(folder.path(), "log.py", &log("")).expect(0);
    simulate(folder.path(), "log.py", &log("3")).expect(1).expect_stdout(&["the final read", "at position 3"]);
}

/// Stands in for replicas of a key-value store, and tries them in turn after each update. The last has lost one key.
const FORGETFUL_CLIENT: &str = r#"
import sys, time
from rumormill.client import serve
texts, reads, began = {}, [], time.monotonic()
def call(f, value):
    key, text = value
    if f != "get":
        reads.clear()
        return texts.update({key: text if f == "put" else texts.get(key, "") + text})
    reads.append(key)
    is_lost = time.monotonic() > began + 1.5 and key == 1 and len(reads) % int(sys.argv[1]) == 0
    return [key, "" if is_lost else texts.get(key, "")]
serve(call)
"#;

#[test]
fn the_final_reads_ask_each_of_many_replicas_for_each_key() {
    let folder = folder();
    fs::write(folder.path().join("client.py"), FORGETFUL_CLIENT).unwrap();
    let simulate = |lossy: u32| {
        let client = format!(r#"host("c", ["python3", "-S", "client.py", "{lossy}"], client = True)"#);
        let servers = format!(r#"[hosts(16, ["sleep", "1000"]), {client}], workload = "kv""#);
        write(folder.path(), &servers, r#"at("0s", clients(1, "1s")), at("2s", final_reads())"#);
        rumormill(folder.path(), "run t.star --no-record")
    };
    simulate(1_000).expect(0);
    simulate(16).expect(1).expect_stdout(&["nonlinearizable"]);
}

/// Stands in for three replicas, and tries them in turn after each addition.
const ROAMING_CLIENT: &str = r#"
import sys
from rumormill.client import serve
items, reads = [], []
def call(f, value):
    if f == "add":
        reads.clear()
        return items.append(value)
    reads.append(f)
    return items[1:] if sys.argv[1] == "lossy" and len(reads) % 3 == 0 else items
serve(call)
"#;

#[test]
fn the_final_reads_of_a_cluster_reach_the_one_replica_that_has_lost_an_element() {
    let folder = folder();
    fs::write(folder.path().join("client.py"), ROAMING_CLIENT).unwrap();
    let simulate = |third_replica: &str| {
        let client = format!(r#"host("c", ["python3", "-S", "client.py", "{third_replica}"], client = True)"#);
        let servers = format!(r#"[hosts(3, ["sleep", "1000"]), {client}], workload = "set""#);
        write(folder.path(), &servers, r#"at("0s", clients(1, "300ms"))"#);
        rumormill(folder.path(), "run t.star --no-record")
    };
    simulate("whole").expect(0);
    simulate("lossy").expect(1).expect_stdout(&["a final read lacks"]);
}

/// Stands in for a replica that gets each element this many seconds late.
const LAGGING_CLIENT: &str = r#"
import sys, time
from rumormill.client import serve
arrivals = {}
def call(f, value):
    if f == "add":
        return arrivals.update({value: time.monotonic() + int(sys.argv[1])})
    return [element for element, arrival in arrivals.items() if arrival < time.monotonic()]
serve(call)
"#;

#[test]
fn set_full_has_ten_seconds_to_converge_or_the_pause_before_the_final_reads() {
    let folder = folder();
    fs::write(folder.path().join("client.py"), LAGGING_CLIENT).unwrap();
    let simulate = |lag: u32, entry: &str| {
        let client = format!(r#"host("c", ["python3", "-S", "client.py", "{lag}"], client = True)"#);
        let faults = format!(r#"at("0s", clients(1, "300ms")), {entry}"#);
        write(folder.path(), &format!(r#"[{client}], workload = "set-full""#), &faults);
        rumormill(folder.path(), "run t.star --no-record")
    };
    simulate(9, "").expect(0);
    simulate(11, "").expect(1).expect_stdout(&["a final read lacks"]);
    simulate(11, r#"at("12s", final_reads())"#).expect(0);
}

const TICKETS: &str = r#"
import random
open(__file__ + ".real", "w")

def operation(id):
    print("noise")
    return "take", random.randint(1, 3)

def check_order(history):
    taken = [it for it in history if it.ok]
    assert {it.value for it in history} <= {1, 2, 3}
    for one, other in zip(taken, taken[1:]):
        assert one.end >= other.start or one.result < other.result, f"{other} follows {one}"
"#;

#[test]
fn a_python_file_draws_operations_and_checks_their_history() {
    let folder = folder();
    fs::write(folder.path().join("tickets.py"), TICKETS).unwrap();
    let correct = simulate(folder.path(), "tickets.py", "items.append(value); return sum(items)");
    correct.expect(0).expect_stdout(&["check_order"]);
    simulate(folder.path(), "tickets.py", "items.append(value % 3); return sum(items)").expect(1);
    rumormill(folder.path(), "explore t.star").expect(1).expect_stdout(&["check_order was violated", "take 3 →"]);
    assert!(!folder.path().join("tickets.py.real").exists());
}

#[test]
fn own_operations_mix_with_those_of_a_model() {
    let folder = folder();
    let workload = "model = 'set'\ndef operation(id):\n    return ('compact', None) if id % 5 == 0 else None";
    fs::write(folder.path().join("w.py"), workload).unwrap();
    let set =
        |compact| format!("return items if f == 'read' else items.append(value) if f == 'add' else items.{compact}()");
    simulate(folder.path(), "w.py", &set("sort")).expect(0).expect_stdout(&["compact"]);
    simulate(folder.path(), "w.py", &set("clear")).expect(1).expect_stdout(&["lost"]);
}

#[test]
fn a_mistake_in_a_workload_gives_no_verdict() {
    let folder = folder();
    for (operation, check, error) in [
        ("return 'a', 1", "check(history): history[0].reslut", "line 3, in check"),
        ("return 'a', 1", "check(history): return ['wrong']", "use assert"),
        ("return 'a', 1", "verify(history): pass", "needs operation(id) and check(history)"),
        ("return 'a', 1", "verify(history): pass\nmodel = 'set'", "name it check_verify"),
        ("return 'a'", "check(history): pass", "return a pair"),
        ("return 'a', next(counter)", "check(history): pass", "depends on more than its id"),
        ("return (", "check(history): pass", "SyntaxError"),
    ] {
        let workload = format!("counter = iter(range(9999))\ndef operation(id): {operation}\ndef {check}");
        fs::write(folder.path().join("w.py"), workload).unwrap();
        simulate(folder.path(), "w.py", "pass").expect(2).expect_stderr(&["w.py", error]);
    }
}

const MIXED: &str = r#"
import random
from rumormill.checks import one_of

models = {"red": "set", "blue": "set"}
final_calls = [("red.read", None), ("blue.read", None), ("audit", None)]
think_time = 0.1

def mix():
    return {random.choice(list(models)): 1}

def operation(id, mix):
    return one_of(mix) + ".add", id

def check_mix(history):
    assert len({it.f for it in history if it.f.endswith(".add")}) <= 1
"#;

#[test]
fn each_seed_draws_a_mix_of_models_which_are_checked_apart() {
    let folder = folder();
    fs::write(folder.path().join("mixed.py"), MIXED).unwrap();
    let sets = "return items.append((f[0], value)) if value else [it for color, it in items if color == f[0]";
    simulate(folder.path(), "mixed.py", &format!("{sets}]")).expect(0);
    let explore = |options| rumormill(folder.path(), &format!("explore t.star --seeds 1..6 {options}"));
    explore("--verbose").expect(0).expect_stdout(&["red.add", "blue.add", "audit 12 invoked"]);

    simulate(folder.path(), "mixed.py", &format!("{sets} != 'b']"));
    explore("").expect(1).expect_stdout(&["blue", "lost"]);
    explore("--skip-check blue").expect(0);
    explore("--skip-check bleu").expect(2).expect_stderr(&["unknown property"]);
}
