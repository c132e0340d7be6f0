//! `rumormill check --model`: verdicts, exit codes and the timeline.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{finish, folder, root, run};

/// Checks the histories that a folder's `expected.csv` lists, and returns their number.
fn check_verdicts(histories: &Path) -> usize {
    let (folder, expected) = (folder(), fs::read_to_string(histories.join("expected.csv")).unwrap());
    for row in expected.lines().skip(1) {
        let [file, model, valid] = row.split(',').collect::<Vec<_>>()[..] else { panic!("{row}") };
        // Elle accepts this history, but we reject it because it reads a value that was never written.
        let valid = if file == "elle-cli/elle-rw-register.edn" { "false" } else { valid };
        let path = histories.join(file);
        let arguments = ["check", "--json", path.to_str().unwrap(), "--model"].into_iter().chain(model.split(' '));
        let output = run(folder.path(), arguments).expect((valid == "false").into()).json();
        assert_eq!(output["valid"].to_string(), valid, "{row}");
        let witness = output["anomalies"][0]["operations"].as_array().map_or(0, Vec::len);
        // Mutex witnesses are exempt from the size limit, because blocked acquisitions can make them very long.
        assert!(valid == "true" || model == "mutex" || (1..=12).contains(&witness), "{row}: {witness} operations");
    }
    expected.lines().count() - 1
}

#[test]
fn sample_histories_match_expected_verdicts() {
    assert!(check_verdicts(&root().join("tests/cli/histories")) >= 20);
}

#[test]
fn public_histories_match_expected_verdicts() {
    let histories = root().join("../shared/data/histories");
    if !histories.join("expected.csv").exists() {
        return rumormill_test_kit::skip("there is no ../shared/data/histories");
    }
    assert!(check_verdicts(&histories) >= 51);
}

#[test]
fn exit_code_reflects_verdict() {
    let folder = folder();
    let check = |model: &str, text: &str| {
        fs::write(folder.path().join("h.log"), text).unwrap();
        run(folder.path(), ["check", "--model", model, "h.log"])
    };
    let write = "0 :invoke :write \"<b>\"\n0 :ok :write \"<b>\"\n";
    let output = check("cas-register", &format!("starting\n:nemesis :info :stop nil\n{write}")).expect(0);
    let events = "events: 3 read, 2 used, 1 ignored (nemesis); 1 line without an event skipped\n";
    assert!(output.out.starts_with(events) && output.out.ends_with("\nvalid: 1 operation\n"), "{output:#?}");
    let renamed = r#"{"process":0,"type":"invoke","f":"write","val":1}"#;
    check("cas-register", renamed).expect(2).expect_stderr(&["no event has the field `value`", "`val`"]);
    let output = check("cas-register", &format!("{write}1 :invoke :read nil\n1 :ok :read nil\n")).expect(1);
    assert!(output.out.contains("#2 (line 3, process 1): ok read nil"), "{output:#?}");
    let page = fs::read_to_string(folder.path().join("h-timeline.html")).unwrap();
    assert!(page.contains("write &quot;&lt;b&gt;&quot;") && !page.contains("http"), "{page}");
    check("cas-register", &format!("{write}3 :ok :read 1\n")).expect(2).expect_stderr(&[
        "h.log",
        "line 3",
        "process 3",
    ]);
    check("list-append", write).expect(2).expect_stderr(&["line 1", "is this the right model?"]);
    check("stack", write).expect(2).expect_stderr(&["stack", "set-full"]);
    assert!(check("set", "0 :invoke :add 1\n0 :ok :add 1\n").expect(3).out.contains("undecided"));
    run(folder.path(), ["check", "h.log"]).expect(2).expect_stderr(&["--model"]);
}

#[test]
fn write_skew_verdict_depends_on_consistency_model() {
    let folder = folder();
    let write_skew = "0 :ok :txn [[:r :x []] [:append :y 1]]\n1 :ok :txn [[:r :y []] [:append :x 1]]\n";
    fs::write(folder.path().join("h.log"), write_skew).unwrap();
    let check = |models| run(folder.path(), ["check", "-m", "list-append", "--consistency-models", models, "h.log"]);
    check("snapshot-isolation").expect(0);
    assert!(check("read-committed , serializable").expect(1).out.starts_with("G2-item: a cycle: #0 read key \"x\""));
    check("serialisable").expect(2).expect_stderr(&["serializable"]);
}

#[test]
fn options_incompatible_with_model_are_rejected() {
    let check =
        |arguments: &str| run(folder().path(), ["check", "h.edn", "-m"].into_iter().chain(arguments.split(' ')));
    check("set --initial 0").expect(2).expect_stderr(&["--initial"]);
    check("counter --initial a").expect(2).expect_stderr(&["integer"]);
    check("register --initial [1").expect(2).expect_stderr(&["--initial"]);
    check("list-append --sequential-keys").expect(2).expect_stderr(&["rw-register"]);
}

#[test]
fn every_test_in_a_jepsen_store_directory_is_checked() {
    let folder = folder();
    let history = |value| format!("0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n0 :ok :read {value}\n");
    for (file, text) in [
        ("store/a/1/history.txt", history(1)),
        ("store/a/1/jepsen.log", history(2)),
        ("store/a/1/independent/0/history.edn", history(2)),
        ("store/a/2/history.txt", history(2)),
        ("store/b/2/jepsen.log", history(2)),
        ("store/c/3/test.jepsen", String::new()),
    ] {
        let path = folder.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    std::os::unix::fs::symlink("a/1", folder.path().join("store/latest")).unwrap();
    let check =
        |arguments: &str| run(folder.path(), ["check", "-m", "register"].into_iter().chain(arguments.split(' ')));
    assert!(check("store").expect(1).out.ends_with("histories: 1 valid, 2 invalid, 0 undecided, 1 refused\n"));
    let output = check("store --json").expect(1).json();
    assert_eq!((&output["valid"], &output["histories"][0]["events"]["used"]), (&false.into(), &4.into()));
    assert_ne!(output["histories"][1]["timeline"], output["histories"][2]["timeline"]);
    check("store/latest store/a/1/history.txt").expect(0);
    check("store/latest store/c").expect(2).expect_stderr(&["store/c/3/history.edn"]);
    check("store --html a.html").expect(2).expect_stderr(&["--html"]);
    fs::create_dir(folder.path().join("empty")).unwrap();
    check("empty").expect(2).expect_stderr(&["history.edn"]);
}

#[test]
fn history_too_large_for_memory_limit_is_rejected() {
    let folder = folder();
    fs::write(folder.path().join("h.json"), format!(r#"[{{"type":"ok","value":[{}0]}}]"#, "[],".repeat(1 << 20)))
        .unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", "ulimit -d 400000 && exec \"$0\" check -m set h.json", env!("CARGO_BIN_EXE_rumormill")]);
    let child = shell.current_dir(folder.path()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    finish(child).expect(2).expect_stderr(&["memory", "--scale-limits"]);
}
