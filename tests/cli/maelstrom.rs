//! `rumormill maelstrom test`: every workload with a correct and a broken node, the nemesis, and nodes that misbehave.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{Said, finish, folder, root, rumormill, run};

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

#[test]
fn correct_nodes_pass_and_broken_ones_show_their_anomaly() {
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
    }
}

#[test]
fn the_nemesis_and_latency_act_and_everything_is_recorded() {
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
    run(folder.path(), ["check", "--model", "set-full", &format!("{recorded}/history.edn")]).expect(0);
}

#[test]
fn a_kill_loses_memory_and_availability_but_not_the_services() {
    let folder = folder();
    let flags = "--nemesis kill --nemesis-interval 0.7 --time-limit 4 --rate 50 --concurrency 100";
    let stateless = example(folder.path(), &format!("-w txn-list-append --availability total {flags}"), ["txn", ""]);
    let forgetful = example(folder.path(), &format!("-w g-set --node-count 1 {flags}"), ["g-set", ""]);
    assert_eq!(anomalies(&finish(stateless).expect(1).json()), ["unavailable"]);
    assert_eq!(anomalies(&finish(forgetful).expect(1).json()), ["lost"]);
}

/// Tests a node that answers `init`, and then runs `code` for each request `m`.
fn misbehaving(code: &str) -> Said {
    let program = format!(
        "import json, sys\n\
         def reply(m, **body): print(json.dumps(dict(src=m['dest'], dest=m['src'], body=dict(in_reply_to=m['body']['msg_id'], **body))))\n\
         reply(json.loads(input()), type='init_ok')\n\
         for m in map(json.loads, sys.stdin): {code}"
    );
    finish(start(folder().path(), "-w echo --node-count 1 --time-limit 0.3", &["-c", &program]))
}

#[test]
fn a_node_that_misbehaves_is_named_with_its_line() {
    let echo = "reply(m, type='echo_ok', echo=m['body']['echo'])";
    for (code, words) in [
        (&*format!("print('hello'); {echo}"), ["line 2 from node n0 is not JSON", "hello"]),
        (&format!("reply(dict(m, src='n7')); {echo}"), ["line 2 from node n0 has an unknown dest", "n7"]),
        ("reply(m, type='echo_ok')", ["a reply from node n0 needs a value in the field echo", "echo_ok"]),
        ("1 / 0", ["node n0 ended (exit status: 1)", "ZeroDivisionError"]),
    ] {
        let results = misbehaving(code).expect(1).json();
        let text = results["anomalies"][0]["text"].as_str().unwrap();
        assert!(words.iter().all(|word| text.contains(word)), "{text}");
    }
    assert_eq!(misbehaving("reply(m, type='error', code=11)").expect(2).json()["undecided"], "no echo succeeded");
}

#[test]
fn bad_arguments_exit_as_in_maelstrom() {
    let folder = folder();
    fs::write(folder.path().join("plain"), "").unwrap();
    for (flags, word) in [
        ("-w nothing --bin sh", "txn-list-append"),
        ("--bin ./missing", "there is no file"),
        ("--bin plain", "chmod +x"),
        ("--bin sh --concurrency 0", "--concurrency"),
        ("--bin sh --node-count 100000", "--node-count"),
        ("--bin sh --nodes n1,../n2", "--nodes"),
    ] {
        run(folder.path(), ["maelstrom", "test"].into_iter().chain(flags.split(' '))).expect(254).complains(&[word]);
    }
}
