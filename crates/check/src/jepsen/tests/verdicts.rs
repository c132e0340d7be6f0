//! Tests that well-formed files load, and that ambiguous or vacuous histories are never reported as valid.

use super::super::*;
use super::{checker, events, read, sequential};

/// Returns the verdict, followed by all messages.
fn verdict(checker: &Checker, history: Result<History, String>) -> String {
    let analysis = match history.and_then(|history| checker.check(&history).map_err(|error| error.to_string())) {
        Ok(analysis) => analysis,
        Err(error) => return format!("refused: {error}"),
    };
    let verdict = analysis.is_valid().map_or("undecided", |is_valid| if is_valid { "valid" } else { "invalid" });
    let anomalies = analysis.anomalies.iter().map(|anomaly| format!("{}: {}", anomaly.name, anomaly.text));
    format!("{verdict}: {}", anomalies.chain(analysis.undecided).chain(analysis.notes).collect::<Vec<_>>().join("\n"))
}

/// `expected` has the form `verdict: substring`, where the substring must occur in the messages.
#[track_caller]
fn assert_verdict(checker: &Checker, history: Result<History, String>, expected: &str) {
    let (actual, (start, part)) = (verdict(checker, history), expected.split_once(':').unwrap());
    assert!(actual.starts_with(start) && actual.contains(part.trim()), "expected {expected}, but it is {actual}");
}

/// Formats events `process type f fields`, separated by `|`, as EDN.
fn edn(text: &str) -> String {
    let line = |event: &str| {
        let words: Vec<&str> = event.trim().splitn(4, ' ').collect();
        format!("{{:process {} :type :{} :f :{} {}}}\n", words[0], words[1], words[2], words.get(3).unwrap_or(&""))
    };
    text.split('|').map(line).collect()
}

#[test]
fn misnamed_value_fields_and_ambiguous_keys_are_reported() {
    let write = "0 invoke write :value 1 | 0 ok write :value 1 | 1 invoke read";
    let keyed = "0 invoke write :key 1 :value 1 | 0 ok write | 1 invoke read :key 2 | 1 ok read :value nil";
    for (model, history, expected) in [
        (
            "register",
            "0 invoke write :val 1 | 0 ok write :val 1",
            "refused: no event has the field `value`; if it is called `val`",
        ),
        ("register", &format!("{write} | 1 ok read :result 9"), "refused: line 4: this successful read has no field"),
        ("register", "0 invoke write :arg 1 | 0 ok write | 1 invoke read | 1 ok read :value nil", "refused: `arg`"),
        ("register", "0 invoke write :value nil :v 1 | 0 ok write :value nil", "undecided: every value is nil"),
        ("register", &format!("{write} | 1 ok read"), "invalid: taken as reads of nil: 1, first on line 4"),
        ("register", &format!("{write} :node 1 | 1 ok read :node 1 :value 1"), "valid: ignored fields: `node`"),
        ("register", keyed, "refused: --independent"),
        ("kv", keyed, "valid: independent keys, from the field `key`: 2"),
        ("kv", &keyed.replace(":key 2", ""), "refused: no field `key`"),
        ("kv", &keyed.replace("ok write", "ok write :key 2"), "refused: line 2: this completion's key differs"),
        ("register", "0 invoke read :value [1 nil] | 0 ok read :value [2 nil]", "refused: invoked with the key 1"),
        ("mutex", "0 invoke acquire | 0 ok acquire", "valid:"),
        (
            "list-append serializable",
            "0 ok txn :key 1 :value [[:append 1 1]] | 1 ok txn :key 2 :value [[:r 1 [1]]]",
            "valid: `key`",
        ),
    ] {
        assert_verdict(&checker(model), read(&edn(history)), expected);
    }
    assert_verdict(&Checker { is_independent: true, ..checker("register") }, read(&edn(keyed)), "valid: keys");
}

#[test]
fn malformed_events_in_a_log_are_rejected() {
    let log = |line: &str| read(&format!("0 :invoke :write 1\n0 :ok :write 1\n{line}\n"));
    for line in [
        "c1 :invoke :read nil",
        "INFO p:1 :ok :read 9",
        "1 invoke read nil",
        "1 :OK :read 9",
        "1 :ok",
        ":ok :read 9",
        "1 :invoke :read nil 1 :ok :read 9",
        "{:process 1, :type :ok, :f :read, :value 9}",
    ] {
        assert_verdict(&checker("register"), log(line), "refused: line 3");
    }
    let other =
        "INFO 3 ok so far\nINFO knossos.linear: :op {:index 3 :f :read :type :ok :value 1}\n:nemesis :info :start #<";
    assert_eq!(log(other).unwrap().event_counts(), EventCounts { read: 3, used: 2, ignored: 1, other_lines: 2 });
}

#[test]
fn out_of_order_indices_and_timestamps_are_detected() {
    let grouped = |field: &str, stamps: [&str; 4], value: &str| {
        let events = ["0 invoke read", &format!("0 ok read :value {value}"), "1 invoke write :value 1", "1 ok write"];
        edn(&events
            .iter()
            .zip(stamps)
            .map(|(event, at)| format!("{event} :{field} {at}"))
            .collect::<Vec<_>>()
            .join("|"))
    };
    let dates = [3, 4, 1, 2].map(|at| format!("\"2020-01-31T12:00:00.{at}Z\""));
    let late = ["3", "4", "1", "2"];
    for (history, expected) in [
        (grouped("index", late, "nil"), "invalid: `index` goes backwards: 1, first on line 3"),
        (grouped("index", late, "1"), "valid: sorted"),
        (grouped("index", ["0", "1", "0", "1"], "nil"), "refused: has the same"),
        (grouped("time", late, "nil"), "undecided: valid in the order of the file, but invalid"),
        (grouped("time", late, "1"), "undecided: invalid in the order of the file, but valid"),
        (grouped("time", ["0.3", "0.4", "0.1", "0.2"], "nil"), "undecided: --order"),
        (grouped("time", dates.each_ref().map(|date| &**date), "nil"), "undecided: --order"),
        (grouped("time", ["1", "3", "2", "4"], "nil"), "valid: `time` goes backwards"),
        (grouped("time", ["3", "4", "1", "3"], "nil"), "valid: `time` goes backwards"),
        (grouped("time", [":a"; 4], "nil"), "valid: no number or date"),
    ] {
        assert_verdict(&checker("register"), read(&history), expected);
    }
    for (order, expected) in [(Order::File, "valid:"), (Order::Time, "invalid:"), (Order::Index, "refused: has none")] {
        let history = History::read(grouped("time", late, "nil").as_bytes(), Some(order));
        assert_verdict(&checker("register"), history.map_err(|error| error.to_string()), expected);
    }
}

#[test]
fn a_vacuous_history_is_not_reported_as_valid() {
    for (model, history, expected) in [
        ("register", "0 invoke write 1 | 0 fail write 1", "undecided: no operation succeeded"),
        ("register", "0 invoke write 1 | 0 ok write 1 | 0 invoke read nil | 0 info read nil", "undecided: no read"),
        ("register", "0 invoke write 1 | 0 ok write 1", "valid: not ruled out: lost writes"),
        ("register", "0 invoke cas [nil 1] | 0 ok cas [nil 1]", "refused: expected read or write"),
        ("cas-register", "0 invoke cas [nil 1] | 0 ok cas false", "refused: a pair"),
        ("counter", "0 invoke add 1 | 0 ok add 1", "valid: not ruled out: lost writes"),
        ("counter", "0 invoke add 1 | 0 ok add 1 | 0 invoke read nil", "undecided: no read"),
        ("bank", "0 invoke read nil | 0 ok read {0 5}", "undecided: --total-amount"),
        (
            "list-append",
            "0 invoke init nil | 0 ok init nil | 0 invoke txn [] | 0 ok txn [[:r 1]]",
            "valid: without steps",
        ),
        ("list-append", "0 invoke txn [] | 0 ok txn []", "undecided: nothing to check"),
        ("list-append", "0 invoke txn [[:r 1 nil]] | 0 ok txn nil", "refused: the steps of its invocation"),
        ("rw-register", "0 invoke txn [[:w 1 1] [:r 1 nil]] | 0 ok txn [[:w 1 1]]", "refused: the steps"),
    ] {
        assert_verdict(&checker(model), Ok(events(history)), expected);
    }
}

#[test]
fn parser_accepts_clojure_printed_forms() {
    let printed = r#"#'a.b/c #"\d+\"" #<Foo a->b [<init>> #object[Foo 0x1f "x"] #error {:at [a$b c "d" 1]} #:a{:b 1} 1/2 1.5M
        ##-Inf \( \newline ^{:a 1} [] #inst "2020" "\f\u00e9\ud83d\ude00" #=(a b) #(inc %)"#;
    let values = Datum::parse(&format!("[{printed}]")).unwrap();
    assert_eq!((values.items().unwrap().len(), values.items().unwrap()[13].text()), (16, Some("\u{c}é😀")));
    let history =
        edn(&format!("0 invoke write :value 1 | :nemesis info start :value [{printed}] | 0 ok write :value 1"));
    assert_verdict(&checker("cas-register"), read(&history), "valid:");
    let json = |text| Datum::parse(text).unwrap();
    assert_ne!(json("100000000000000000000001"), json("100000000000000000000002"));
    assert_eq!(json(r#"{"a":[1.0,null]}"#), json(r#"{"a": [10e-1, null]}"#));
}

#[test]
fn transactions_may_omit_process_ids_and_read_values() {
    let skew =
        "{:process 0 :type :ok :value [[:r :a] [:append :b 1]]} {:process 1 :type :ok :value [[:r :b] [:append :a 1]]}";
    assert_verdict(&checker("list-append serializable"), read(skew), "invalid: G2-item");
    let cycle = "{:type :ok :value [[:append :a 1] [:r :b [1]]]} {:type :ok :value [[:append :b 1] [:r :a [1]]]}";
    assert_verdict(&checker("list-append serializable"), read(cycle), "invalid: G1c");
    assert_verdict(&checker("list-append strong-session-serializable"), read(cycle), "refused: no processes");
    let write = "{:type :invoke :f :write :value 1}";
    let stale = format!("{write} {{:type :ok}} {{:type :invoke :f :read}} {{:type :ok :value nil}}");
    assert_verdict(&checker("register"), read(&stale), "invalid: nonlinearizable");
    assert_verdict(&checker("register"), read(&write.repeat(2)), "refused: operations overlap");
}

#[test]
fn initial_value_option_applies_to_each_model() {
    for (model, initial, history, without) in [
        ("cas-register", "0", "read 0 | cas [0 3]", "invalid: --initial"),
        ("cas-register", "0", "cas [0 3] | write 0", "invalid: --initial"),
        ("kv", "a", "append \"b\" | get \"ab\"", "invalid:"),
        ("counter", "5", "add 1 | read 6", "invalid:"),
        ("rw-register", "0", "txn [[:r :x 0] [:w :x 1]]", "invalid: --initial"),
        (
            "multi-register",
            "{\"1\": 5, \"y\": 6}",
            "txn [[:read 1 5] [:read :y 6] [:read :z nil]]",
            "invalid: --initial",
        ),
    ] {
        assert_verdict(&checker(model), Ok(sequential(history)), without);
        let checker = Checker { initial: Datum::parse(initial).unwrap(), ..checker(model) };
        assert_verdict(&checker, Ok(sequential(history)), "valid:");
    }
    assert!(!verdict(&checker("register"), Ok(sequential("write 1 | read 7"))).contains("--initial"));
}

#[test]
fn a_completion_value_overrides_the_invocation_value() {
    for (completion, read, expected) in [
        ("{:v 1}", "{:v 1}", "valid: values of their completions"),
        ("2", "1", "invalid:"),
        (":ok", "1", "valid:"),
        ("nil", "1", "valid:"),
    ] {
        let history =
            events(&format!("0 invoke write 1 | 0 ok write {completion} | 0 invoke read nil | 0 ok read {read}"));
        assert_verdict(&checker("register"), Ok(history), expected);
    }
}

#[test]
fn simple_linearizability_violations_are_found_without_a_search() {
    for (model, history, expected) in [
        ("register", "write 1 | read 7", "invalid: nothing had written"),
        ("register", "write 1 | read 7 | write 7", "invalid: nothing had written"),
        ("register", "write 1 | write 2 | read 1", "invalid: gone before it began"),
        ("multi-register", "txn [[:w :x 1]] | txn [[:r :y 1]]", "invalid: nothing had written"),
        ("kv", "put \"a\" | append \"b\" | get \"abc\"", "invalid: nothing had written"),
        ("kv", "put \"a\" | append \"b\" | get \"ab\"", "undecided: --scale-limits"),
    ] {
        assert_verdict(&Checker { limit_scale: 0, ..checker(model) }, Ok(sequential(history)), expected);
    }
}

#[test]
fn every_final_read_of_a_set_is_checked() {
    for (reads, of_set, of_set_full) in [
        (
            "1 invoke read | 0 invoke read | 0 ok read :value [1] | 1 ok read :value []",
            "invalid: lost",
            "invalid: lost",
        ),
        (
            "1 invoke read | 1 ok read :value [] | 0 invoke read | 0 ok read :value [1]",
            "invalid: lost",
            "invalid: lost",
        ),
        ("1 invoke read | 1 ok read :value [] | 1 invoke read | 1 ok read :value [1]", "invalid: lost", "valid:"),
        (
            "1 invoke read | 1 ok read :value [] | 0 invoke read :final? true | 0 ok read :value [1]",
            "invalid:",
            "valid:",
        ),
        (
            "0 invoke read | 0 ok read :value [1] | 0 invoke add :value 2 | 0 ok add",
            "undecided: final",
            "undecided: final",
        ),
        ("0 invoke read | 0 ok read :value [1] | 1 invoke read | 1 fail read", "valid: not every", "valid: not every"),
        ("0 invoke read | 0 info read", "undecided: no final read", "undecided: no final read"),
    ] {
        let history = read(&edn(&format!("0 invoke add :value 1 | 0 ok add | {reads}")));
        assert_verdict(&checker("set"), history.clone(), of_set);
        assert_verdict(&checker("set-full"), history, of_set_full);
    }
}

#[test]
fn only_set_full_demands_an_unacknowledged_element_once_it_has_been_read() {
    let additions = "0 invoke add :value 1 | 0 ok add | 1 invoke add :value 2 | 1 info add";
    let reads = "0 invoke read | 0 ok read :value [1 2] | 0 invoke read | 0 ok read :value [1]";
    let history = read(&edn(&format!("{additions} | {reads}")));
    assert_verdict(&checker("set"), history.clone(), "valid:");
    assert_verdict(&checker("set-full"), history, "invalid: lost");
}

#[test]
fn version_order_inference_follows_checker_options() {
    let stale = |reader| {
        let txns = [(0, "[:w :k 10]"), (0, "[:w :k 20]"), (reader, "[:r :k 10]")];
        Ok(events(
            &txns.map(|(process, step)| format!("{process} invoke txn [{step}] | {process} ok txn [{step}]")).join("|"),
        ))
    };
    let serializable = checker("rw-register serializable");
    let linearizable = Checker { has_linearizable_keys: true, ..serializable.clone() };
    let sequential_keys = Checker { has_sequential_keys: true, ..serializable.clone() };
    for (checker, reader, expected) in [
        (&checker("rw-register"), 1, "invalid: G-single-realtime"),
        (&checker("rw-register strong-session-serializable"), 0, "invalid: G-single-process"),
        (&checker("rw-register strong-session-serializable"), 1, "valid:"),
        (&serializable, 0, "valid:"),
        (&linearizable, 1, "invalid: cyclic-versions"),
        (&sequential_keys, 0, "invalid: cyclic-versions"),
        (&sequential_keys, 1, "valid:"),
    ] {
        assert_verdict(checker, stale(reader), expected);
    }
    assert_verdict(&linearizable, Ok(sequential("txn [[:w :k 1]] | txn [[:r :k nil]]")), "invalid: cyclic-versions");
    assert_verdict(&serializable, Ok(sequential("txn [[:w :k 10]] | txn [[:r :k 77]]")), "invalid: garbage-read");
    let skew = sequential("txn [[:w :x 1]] | txn [[:r :x 1] [:w :x 2] [:w :y 2]] | txn [[:r :x 1] [:r :y 2]]");
    assert_verdict(&serializable, Ok(skew.clone()), "invalid: G-single");
    assert_verdict(&Checker { has_wfr_keys: false, ..serializable }, Ok(skew), "invalid: no-version-order");
}
