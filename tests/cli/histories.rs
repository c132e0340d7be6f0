//! `rumormill check --model`: verdicts, exit codes and the timeline.

use std::fs;

use crate::support::{folder, root, run};

#[test]
fn public_histories_get_their_known_verdicts() {
    let histories = root().join("../shared/data/histories");
    let Ok(expected) = fs::read_to_string(histories.join("expected.csv")) else {
        return rumormill_test_kit::skip("there is no ../shared/data/histories");
    };
    let (folder, rows) = (folder(), expected.lines().skip(1));
    assert!(rows.clone().count() >= 51);
    for row in rows {
        let [file, model, valid] = row.split(',').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let said = run(folder.path(), ["check", "--model", model, "--json", histories.join(file).to_str().unwrap()]);
        let said = said.expect((valid == "false").into()).json();
        assert_eq!(said["valid"].to_string(), valid, "{row}");
        let witness = said["anomalies"][0]["operations"].as_array().map_or(0, Vec::len);
        // In the lock's history, blocked acquisitions carry a surplus from the start to the end.
        assert!(valid == "true" || model == "mutex" || (1..=12).contains(&witness), "{row}: {witness} operations");
    }
}

#[test]
fn each_verdict_has_its_exit_code() {
    let folder = folder();
    let check = |model: &str, text: &str| {
        fs::write(folder.path().join("h.log"), text).unwrap();
        run(folder.path(), ["check", "--model", model, "h.log"])
    };
    let write = "0 :invoke :write \"<b>\"\n0 :ok :write \"<b>\"\n";
    assert_eq!(check("cas-register", write).expect(0).out, "valid: 1 operation\n");
    let said = check("cas-register", &format!("{write}1 :invoke :read nil\n1 :ok :read nil\n")).expect(1);
    assert!(said.out.contains("op 2 (line 3, process 1): ok read nil"), "{said:#?}");
    let page = fs::read_to_string(folder.path().join("h-timeline.html")).unwrap();
    assert!(page.contains("write &quot;&lt;b&gt;&quot;") && !page.contains("http"), "{page}");
    check("cas-register", &format!("{write}3 :ok :read 1\n")).expect(2).complains(&["h.log", "line 3", "process 3"]);
    check("list-append", write).expect(2).complains(&["line 1", "is this the right model?"]);
    check("queue", write).expect(2).complains(&["queue", "set-full"]);
    assert!(check("set", "0 :invoke :add 1\n0 :ok :add 1\n").expect(3).out.contains("undecided"));
    run(folder.path(), ["check", "h.log"]).expect(2).complains(&["--model"]);
}

#[test]
fn consistency_models_decide_which_anomalies_count() {
    let folder = folder();
    let write_skew = "0 :ok :txn [[:r :x []] [:append :y 1]]\n1 :ok :txn [[:r :y []] [:append :x 1]]\n";
    fs::write(folder.path().join("h.log"), write_skew).unwrap();
    let check = |models| run(folder.path(), ["check", "-m", "list-append", "--consistency-models", models, "h.log"]);
    check("snapshot-isolation").expect(0);
    assert!(check("read-committed , serializable").expect(1).out.starts_with("G2-item: a cycle: op 0 read key \"x\""));
    check("serialisable").expect(2).complains(&["serializable"]);
}
