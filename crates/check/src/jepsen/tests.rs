//! Tests of history parsing and anomaly detection.

mod brute_force;
mod corruption;
mod verdicts;

use super::*;

fn read(text: &str) -> Result<History, String> {
    History::read(text.as_bytes(), None).map_err(|error| error.to_string())
}

/// Reads events written as `process type f value`, separated by `|`.
fn events(text: &str) -> History {
    let line = |event: &str| event.trim().replacen(' ', " :", 2) + "\n";
    read(&text.split('|').map(line).collect::<String>()).unwrap()
}

/// Builds a history of sequential, successful operations, each written as `f value`.
fn sequential(text: &str) -> History {
    let both = |operation: &str| format!("0 invoke {0}|0 ok {0}", operation.trim());
    events(&text.split('|').map(both).collect::<Vec<_>>().join("|"))
}

/// Builds a history in which all transactions are concurrent.
fn concurrent(txns: &[&str]) -> History {
    let all = |kind| txns.iter().zip(0..).map(move |(txn, process)| format!("{process} {kind} txn [{txn}]"));
    events(&all("invoke").chain(all("ok")).collect::<Vec<_>>().join("|"))
}

fn checker(text: &str) -> Checker {
    text.parse().unwrap()
}

fn anomalies(model: &str, history: &History) -> Vec<String> {
    let analysis = checker(model).check(history).unwrap();
    assert!(analysis.is_valid().is_some(), "{analysis:?}");
    analysis.anomalies.into_iter().map(|anomaly| anomaly.name).collect()
}

const VALID: [&str; 0] = [];

#[test]
fn all_formats_and_encodings_give_the_same_history() {
    let edn = "{:process 0, :type :invoke, :f :cas, :value [1 \"é\\n\"]}\n{:process 0 :type :ok :f :cas :value #{2 1}}";
    let json = ["{\"process\":0,\"type\":\"invoke\",\"f\":\"cas\",\"value\":[1,\"é\\n\"]}"]
        .into_iter()
        .chain(["{\"process\":0,\"type\":\"ok\",\"f\":\"cas\",\"value\":[1,2]}"]);
    let json: Vec<_> = json.collect();
    let expected = read(edn).unwrap();
    assert_eq!(expected.operations[0].argument, Datum::list([Datum::Int(1), "é\n".into()]));
    for text in [
        format!("[{edn}] ; the end"),
        format!("\u{feff}(#_ {{}} {})", edn.replace("{:p", "#jepsen.history.Op{:p").replace('\n', "\r\n")),
        json.join("\n"),
        format!("[{}]", json.join(",\n")),
        "INFO [2020-01-01] worker 0 - jepsen.util 0\t:invoke\t:cas\t[1N \"é\\n\"]\n0 :ok :cas (1 2) why\nINFO done"
            .into(),
        expected.to_edn(),
    ] {
        assert_eq!(read(&text).as_ref(), Ok(&expected), "{text}");
    }
    let utf16: Vec<u8> = format!("\u{feff}{edn}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(History::read(&utf16, None), Ok(expected));
}

#[test]
fn input_errors_report_the_line_number() {
    let first = "{:process 0 :type :invoke :f :read}\n";
    for (second, error) in [
        ("{:process 0 :type :ok :f :read", "was the file cut off"),
        ("{:process 0 :type :okay}", "needs a type"),
        ("{:type :ok}", "needs a process"),
        ("{:process \"c1\" :type :ok}", "an integer or nemesis"),
        ("{:process 0 :type :ok :value 1 :value 2}", "`value` twice"),
        ("{:process 1 :type :ok}", "process 1 completes without an invocation"),
        ("{:process 0 :type :ok :f :write}", "must first complete its read of line 1"),
        (first, "must first complete its read of line 1"),
        ("{:process}", "a key without a value"),
        ("{:value \"a}", "no closing quote"),
        (&format!("{{:value {}", "[".repeat(100_000)), "nested more than 64 deep"),
        (&"#a ".repeat(100_000), "nested more than 64 deep"),
    ] {
        let message = read(&format!("{first}{second}")).unwrap_err();
        assert!(message.starts_with("line 2: ") && message.contains(error), "{message}");
    }
    assert!(read("").unwrap_err().contains("no client operation"));
    let wrong_model = Checker::new(Model::Mutex).check(&sequential("read 1")).unwrap_err();
    assert!(wrong_model.to_string().contains("#0 (line 1, process 0): ok read 1: expected acquire"), "{wrong_model}");
}

#[test]
fn a_history_without_invocations_has_no_real_time_order() {
    let history = events("0 ok txn [[:append :x 1]] | 1 ok txn [[:r :x []]]");
    assert_eq!(anomalies("list-append serializable", &history), VALID);
    assert!(Checker::new(Model::ListAppend).check(&history).is_err());
}

#[test]
fn the_witness_of_a_stale_read_has_two_operations() {
    let history = sequential("write 1 | read 1 | write 3 | cas [3 4] | write 2 | read 2 | read 2 | read 1 | write 7");
    let analysis = Checker::new(Model::CasRegister).check(&history).unwrap();
    assert_eq!(analysis.anomalies[0].operations, [6, 7]);
    let page = timeline("<script>", &history, &analysis);
    assert_eq!((page.matches("op ok witness").count(), page.contains("<script>")), (2, false));
}

#[test]
fn operations_are_numbered_by_their_index_field() {
    let text = "{:index 40 :process 0 :type :invoke :f :read :value nil} {:index 47 :process 0 :type :ok :value 1}";
    assert_eq!(read(text).unwrap().operations[0].to_string(), "#40 (line 1, process 0): ok read 1");
}

#[test]
fn partial_linearization_stops_at_first_non_linearizable_operation() {
    let linearize = |model, text| checker(model).linearize(&sequential(text), 0);
    let found = linearize("cas-register", "write 1 | read 1 | cas [1 4] | read 1 | read 9").unwrap();
    assert_eq!(found.order, [(0, "1".into()), (1, "1".into()), (2, "4".into())]);
    assert_eq!((&*found.initial, found.stuck), ("nil", 3));
    assert_eq!(linearize("mutex", "acquire nil | acquire nil").unwrap().order, [(0, "held".into())]);
    assert_eq!(linearize("cas-register", "write 1 | read 1"), None);
}

#[test]
fn register_keys_are_checked_independently() {
    let read = |value| {
        events(&format!("0 invoke write [1 5] | 0 ok write [1 5] | 0 invoke read [2 nil] | 0 ok read [2 {value}]"))
    };
    assert_eq!(anomalies("cas-register", &read("nil")), VALID);
    assert_eq!(anomalies("cas-register", &read("5")), ["nonlinearizable"]);
}

#[test]
fn counter_set_and_bank_anomalies_are_detected() {
    for (model, history, expected) in [
        ("counter", "add 2 | add -5 | read -3", &[][..]),
        ("counter", "add 2 | add -5 | read 2", &["out-of-bounds"]),
        ("set", "add 1 | read [] | add 2 | read [2 1]", &[]),
        ("set", "add 1 | add 2 | read [2]", &["lost"]),
        ("set", "add 2 | read [1 2]", &["unexpected"]),
        ("set-full", "add 1 | read [] | read [1]", &[]),
        ("set-full", "add 1 | add 2 | read [1 2] | read [2]", &["lost"]),
        ("set-full", "read [1] | add 1 | read [1]", &["unexpected"]),
        ("bank", "read {0 5, 1 5} | transfer {} | read {0 2, 1 8}", &[]),
        ("bank", "read {0 5, 1 5} | read {0 2, 1 5}", &["wrong-total"]),
        ("bank", "read {0 5, 1 5} | read {0 -1, 1 11}", &["negative-value"]),
    ] {
        assert_eq!(anomalies(model, &sequential(history)), expected, "{history}");
    }
    for (value, expected) in [(-1, &[][..]), (3, &[]), (4, &["out-of-bounds"])] {
        let history = format!(
            "1 invoke add 3 | 2 invoke add -1 | 3 invoke add 9 | 3 fail add 9 | 0 invoke read nil | 0 ok read {value}"
        );
        assert_eq!(anomalies("counter", &events(&history)), expected);
    }
    assert_eq!(Checker::new(Model::Set).check(&sequential("add 1")).unwrap().is_valid(), None);
    assert_eq!(Checker::new(Model::Mutex).check(&events("0 invoke acquire nil")).unwrap().is_valid(), None);
}

#[test]
fn isolation_level_determines_forbidden_anomalies() {
    let long_fork = ["[:append :x 1]", "[:append :y 1]", "[:r :x [1]] [:r :y []]", "[:r :x []] [:r :y [1]]"];
    let aborted = events("0 invoke txn [[:append :x 1]] | 0 fail txn nil | 1 invoke txn [] | 1 ok txn [[:r :x [1]]]");
    let stale = events("0 invoke txn [] | 0 ok txn [[:append :x 1]] | 1 invoke txn [] | 1 ok txn [[:r :x []]]");
    let write_cycle = ["[:append :x 1] [:append :y 1]", "[:append :x 2] [:append :y 2]", "[:r :x [1 2]] [:r :y [2 1]]"];
    let read_cycle = ["[:append :x 1] [:r :y [1]]", "[:append :y 1] [:r :x [1]]"];
    let lost_update = ["[:r :x []] [:append :x 1]", "[:r :x []] [:append :x 2]"];
    let read_skew = ["[:append :x 1] [:append :y 1]", "[:r :x []] [:r :y [1]]"];
    let write_skew = ["[:r :x []] [:append :y 1]", "[:r :y []] [:append :x 1]"];
    let (uncommitted, committed, snapshot) = ("read-uncommitted", "read-committed", "snapshot-isolation");
    for (name, history, allowed, forbidden) in [
        ("G0", concurrent(&write_cycle), None, uncommitted),
        ("garbage-read", concurrent(&["[:r :x [1]]"]), None, uncommitted),
        ("duplicate-elements", concurrent(&["[:append :x 1]", "[:r :x [1 1]]"]), None, uncommitted),
        (
            "incompatible-order",
            concurrent(&["[:append :x 1] [:r :x [1]]", "[:append :x 2] [:r :x [2]]"]),
            None,
            uncommitted,
        ),
        ("G1a", aborted, Some(uncommitted), committed),
        ("G1b", concurrent(&["[:append :x 1] [:append :x 2]", "[:r :x [1]]"]), Some(uncommitted), committed),
        ("G1c", concurrent(&read_cycle), Some(uncommitted), committed),
        ("lost-update", concurrent(&lost_update), Some(committed), "cursor-stability"),
        ("internal", concurrent(&["[:append :x 1] [:r :x []]"]), Some(committed), snapshot),
        ("G-single", concurrent(&read_skew), Some(committed), snapshot),
        ("G-nonadjacent", concurrent(&long_fork), Some(committed), snapshot),
        ("G2-item", concurrent(&write_skew), Some(snapshot), "serializable"),
        (
            "G-single-process",
            sequential("txn [[:append :x 1]] | txn [[:r :x []]]"),
            Some("serializable"),
            "strong-session-serializable",
        ),
        ("G-single-realtime", stale, Some("strong-session-serializable"), "strict-serializable"),
    ] {
        assert_eq!(anomalies(&format!("list-append {forbidden}"), &history)[0], name);
        allowed
            .iter()
            .for_each(|allowed| assert_eq!(anomalies(&format!("list-append {allowed}"), &history), VALID, "{name}"));
    }
    for (name, txns) in [
        ("G1b", &["[:w :x 1] [:w :x 2]", "[:r :x 1]"][..]),
        ("G1c", &["[:w :x 1] [:r :y 1]", "[:w :y 1] [:r :x 1]"]),
        ("internal", &["[:w :x 1] [:r :x nil]"]),
        ("lost-update", &["[:w :x 1]", "[:r :x 1] [:w :x 2]", "[:r :x 1] [:w :x 3]"]),
        ("G-single", &["[:w :x 1] [:w :y 1]", "[:r :x nil] [:r :y 1]"]),
        ("G2-item", &["[:r :x nil] [:w :y 1]", "[:r :y nil] [:w :x 1]"]),
    ] {
        assert_eq!(anomalies("rw-register", &concurrent(txns))[0], name);
    }
}

#[test]
fn a_cycle_in_every_order_of_blind_writes_is_an_anomaly() {
    // Each reader sees one key of each writer.
    let fractured = ["[:w :x 1] [:w :y 1]", "[:w :x 2] [:w :y 2]", "[:r :x 1] [:r :y 2]"];
    for level in ["strict-serializable", "serializable", "repeatable-read", "snapshot-isolation"] {
        let analysis = checker(&format!("rw-register {level}")).check(&concurrent(&fractured)).unwrap();
        assert_eq!(analysis.anomalies[0].name, "no-version-order", "{level}");
        assert_eq!(analysis.anomalies[0].operations, [0, 1, 2], "{level}");
    }
    assert_eq!(anomalies("rw-register read-committed", &concurrent(&fractured)), VALID);
    let skew = concurrent(&["[:r :x []] [:append :y 1] [:append :z 1]", "[:r :y []] [:append :x 1] [:append :z 2]"]);
    assert_eq!(anomalies("list-append snapshot-isolation", &skew), ["no-version-order"]);
}

#[test]
fn a_final_read_of_a_bank_has_each_acknowledged_transfer_once() {
    let transfer = |process, outcome, from, to, amount| {
        let value = format!("transfer {{:from {from}, :to {to}, :amount {amount}}}");
        format!("{process} invoke {value} | {process} {outcome} {value}")
    };
    let transfers = [transfer(1, "ok", 0, 1, 3), transfer(2, "info", 1, 2, 1), transfer(3, "fail", 0, 2, 2)].join("|");
    for (balances, is_final, expected) in [
        ("{0 2, 1 8, 2 5}", true, &[][..]),
        ("{0 2, 1 7, 2 6}", true, &[]),
        ("{0 5, 1 5, 2 5}", false, &[]),
        ("{0 5, 1 5, 2 5}", true, &["lost-transfer"]),
        ("{0 5, 1 4, 2 6}", true, &["lost-transfer"]),
        ("{0 2, 1 6, 2 7}", true, &["lost-transfer"]),
        ("{0 0, 1 8, 2 7}", true, &["lost-transfer"]),
    ] {
        let read = |balances| format!("0 invoke read nil | 0 ok read {balances}");
        let mut history = events(&[read("{0 5, 1 5, 2 5}"), transfers.clone(), read(balances)].join("|"));
        history.operations.last_mut().unwrap().is_final = is_final;
        assert_eq!(anomalies("bank", &history), expected, "{balances}");
    }
}
