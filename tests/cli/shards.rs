//! Tests of `--shard`, `rumormill merge`, and the `--on` errors that can be triggered without a cluster.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{CommandOutput, finish, folder, rumormill};

fn run(folder: &Path, line: &str) -> CommandOutput {
    crate::support::run(folder, line.split(' '))
}

fn without_wall_time(mut report: Value) -> Value {
    for point in report["points"].as_array_mut().into_iter().flatten() {
        point["measures"]["wall_seconds"].take();
    }
    report
}

#[test]
fn merged_shards_match_an_unsharded_run() {
    for (command, code) in [
        ("explore flood-faults --peers 6 --seeds 3..12 --no-guidance", 0),
        ("explore flood-faults --peers 6 --seeds 1..2", 0),
        ("explore flood-faults --seeds 1..5 --peers 4 --set anti_entropy=false --set nemesis=0s", 1),
        ("explore flood-faults --seeds 1..5 --peers 4 --set anti_entropy=false --set nemesis=0s --keep-going", 1),
        ("run flood --sweep peers=4,6 --seeds 1..4", 0),
    ] {
        let folder = folder();
        let local = without_wall_time(run(folder.path(), &format!("{command} --json")).expect(code).json());
        assert_eq!(local["causes"][0]["count"] == 5, command.contains("keep-going"));
        for shard in [3, 1, 2, 1] {
            assert!(run(folder.path(), &format!("{command} --shard {shard}/3")).code <= Some(code));
        }
        // The folder is passed twice: duplicate shards must count once.
        assert_eq!(without_wall_time(run(folder.path(), "merge . . --json").expect(code).json()), local, "{command}");
    }
}

#[test]
fn merge_detects_missing_damaged_and_mismatched_shards() {
    let folder = folder();
    let run = |line: &str| run(folder.path(), line);
    run("merge .").expect(2).expect_stderr(&["no .shard files"]);
    run("explore flood --seeds 1..4 --shard 1/2").expect(0);
    run("merge .").expect(1).expect_stderr(&["1 of 2 shards have not reported (2)"]);
    run("explore flood --seeds 1..5 --shard 2/2").expect(0);
    run("merge .").expect(2).expect_stderr(&["flood-2-of-2.shard", "another job"]);
    run("explore flood --seeds 1..4 --shard 2/2").expect(0);
    run("merge .").expect(0);
    let file = folder.path().join("flood-2-of-2.shard");
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() - 1]).unwrap();
    run("merge .").expect(2).expect_stderr(&["incomplete or damaged"]);
}

#[test]
fn merge_rejects_shards_of_modified_experiment() {
    let folder = folder();
    for (shard, peers) in [(1, 3), (2, 4)] {
        let text = format!(
            "experiment(title = 't', protocol = 'flood', parameters = [count('peers', {peers}), expression('messages', '1')])"
        );
        fs::write(folder.path().join("e.star"), text).unwrap();
        run(folder.path(), &format!("explore e.star --seeds 1..2 --shard {shard}/2")).expect(0);
    }
    run(folder.path(), "merge .").expect(2).expect_stderr(&["another job"]);
}

#[test]
fn merge_rejects_shards_that_imported_different_modules() {
    let folder = folder();
    let protocol = fs::read_to_string(crate::support::root().join("examples/python/abd.py")).unwrap();
    fs::write(
        folder.path().join("abd.py"),
        protocol.replace(r#"cx.config["write_back"]"#, "True") + "\nimport tuning\n",
    )
    .unwrap();
    let search = |shard: u32, module: &str| {
        fs::write(folder.path().join("tuning.py"), module).unwrap();
        run(folder.path(), &format!("explore abd.py --seeds 1..2 --shard {shard}/2")).expect(0);
    };
    search(1, "DELAY = 1");
    search(2, "DELAY = 2");
    run(folder.path(), "merge .").expect(2).expect_stderr(&["other code", "tuning.py differs"]);
    search(2, "DELAY = 1");
    run(folder.path(), "merge .").expect(0);
}

#[test]
fn missing_slurm_or_ssh_client_is_reported() {
    let folder = folder();
    for (engine, cause) in [("slurm", "Slurm login node"), ("ssh://a,b", "install the OpenSSH client")] {
        for command in ["explore flood", "run flood --as cluster --hosts 2 --no-record"] {
            let mut rumormill = rumormill(folder.path());
            rumormill.env("PATH", folder.path()).args(command.split(' ')).args(["--on", engine]);
            let output = finish(rumormill.spawn().unwrap()).expect(1);
            assert!(format!("{}{}", output.out, output.err).contains(cause), "{output:#?}");
        }
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn contradictory_options_are_refused() {
    let folder = folder();
    for (line, cause) in [
        ("explore flood --shard 0/2", "numbered from 1"),
        ("explore flood --shard 3/2", "numbered from 1"),
        ("explore flood --on kubernetes", "write slurm, or ssh://"),
        ("explore flood --on ssh://a --detach", "need --on slurm"),
        ("run flood --as cluster", "needs --on"),
        ("run flood --as cluster --on slurm", "--hosts 3"),
        ("run flood --on slurm", "one run cannot be divided"),
        ("run flood --peers 2 --as cluster --on slurm --hosts 3", "more than the 2 peers"),
        ("collect .", "not a job's folder"),
    ] {
        let mut rumormill = rumormill(folder.path());
        rumormill.env("PATH", folder.path()).args(line.split(' '));
        finish(rumormill.spawn().unwrap()).expect(2).expect_stderr(&[cause]);
    }
}
