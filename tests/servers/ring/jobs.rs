//! `rumormill ring map`: WebAssembly jobs on a real ring.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use rumormill_core::Rng;
use serde_json::{Value, json};

use super::Node;
use crate::support::processes::signal;
use crate::support::{folder, root, run};

fn word_count() -> String {
    root().join("examples/jobs/word-count.wat").display().to_string()
}

/// Returns text whose words and lines cross the boundaries of a job's 32 KiB pieces. One word is over two pieces long.
fn text() -> String {
    let mut rng = Rng::new(1);
    let mut word = |_| ["a ", "žluťoučký\t", "bb\r\n", "longer-than-the-others ", " "][rng.below(5) as usize];
    let half: String = (0..20_000).map(&mut word).collect();
    format!("{half}{} {half}last", "x".repeat(70_000))
}

fn counts(text: &str) -> Value {
    let mut counts = BTreeMap::<&str, u64>::new();
    text.split_ascii_whitespace().for_each(|word| *counts.entry(word).or_default() += 1);
    counts.into_iter().map(|(key, value)| json!({ "key": key, "value": value })).collect()
}

#[test]
fn map_matches_local_result_despite_node_failures() {
    let (folder, text) = (folder(), text());
    let (folder, job) = (folder.path(), word_count());
    fs::write(folder.join("text"), &text).unwrap();
    for split in ["lines", "words"] {
        let local = run(folder, ["ring", "map", &job, "text", "--local", "--json", "--split", split]).expect(0).json();
        assert_eq!(local["results"], counts(&text));
    }
    // The node that receives the job does not run any of its tasks.
    let asked = Node::start(folder, &[]);
    let mut workers = [(); 2].map(|()| Some(Node::start(folder, &["--allow-jobs", "--join", asked.address()])));
    workers.iter().flatten().chain([&asked]).for_each(|node| node.await_size(3));
    asked.run_json(&["put", "text", "--key", "text"]).expect(0);
    let map = || {
        let result = asked.run_json(&["map", &job, "text"]).expect(0).json();
        assert_eq!((&result["results"], &result["pieces"]), (&counts(&text), &text.len().div_ceil(32_768).into()));
        result["nodes"].as_object().unwrap().clone()
    };
    let nodes = map();
    assert!(!nodes.is_empty() && !nodes.contains_key(asked.address()), "{nodes:?}");

    let slow = workers[0].as_ref().unwrap().child.id();
    signal(slow, "STOP");
    let nodes = std::thread::scope(|scope| {
        let job = scope.spawn(map);
        std::thread::sleep(Duration::from_millis(1500));
        workers[0] = None;
        job.join().unwrap()
    });
    assert_eq!(nodes.len(), 1);
}

#[test]
fn jobs_run_only_on_nodes_that_opt_in() {
    let (folder, job) = (folder(), word_count());
    let folder = folder.path();
    fs::write(folder.join("short"), "b\na \x1b[2J b\nb").unwrap();
    for (options, code) in [(&[][..], 1), (&["--allow-jobs"], 0)] {
        let node = Node::start(folder, options);
        node.run_json(&["put", "short", "--key", "short"]).expect(0);
        let output = run(folder, ["ring", "map", &job, "short", "--server", node.http()]).expect(code);
        if code == 1 {
            output.expect_stderr(&["--allow-jobs"]);
            continue;
        }
        assert_eq!(output.out, "1\t[2J\n1\ta\n3\tb\n");
        node.run_json(&["map", &job, "absent"]).expect(1).expect_stderr(&["absent has no value"]);
        fs::create_dir(folder.join("directory")).unwrap();
        node.run_json(&["put", "directory", "--key", "directory"]).expect(0);
        node.run_json(&["map", &job, "directory"]).expect(1).expect_stderr(&["is a folder"]);
        fs::write(folder.join("loop.wat"), module("", "(loop (br 0))")).unwrap();
        let endless = ["map", "loop.wat", "short", "--split=pieces", "--fuel=10000"];
        node.run_json(&endless).expect(1).expect_stderr(&["ran out of fuel"]);
    }
}

fn module(import: &str, map: &str) -> String {
    format!(
        r#"(module (import "env" "emit" (func $emit (param i32 i32 i64))) {import} (memory (export "memory") 2)
           (func (export "alloc") (param i32) (result i32) (i32.const 0))
           (func $map (export "map") (param i32 i32) {map})
           (func (export "reduce") (param i64 i64) (result i64) (local.get 0)))"#
    )
}

#[test]
fn invalid_or_over_limit_jobs_are_rejected() {
    let folder = folder();
    let map = |job: &[u8], input: &str| {
        fs::write(folder.path().join("job"), job).unwrap();
        fs::write(folder.path().join("input"), input).unwrap();
        run(folder.path(), ["ring", "map", "job", "input", "--local", "--fuel=1000000"])
    };
    let emit = |key, length| format!("(call $emit (i32.const {key}) (i32.const {length}) (i64.const 1))");
    let cases = [
        (module("", "(loop (br 0))"), 1, "ran out of fuel"),
        (module("", "(drop (memory.grow (i32.const 2000)))"), 1, "more than 64 MiB"),
        (module("", "(call $map (local.get 0) (local.get 1))"), 1, "more than 100000 nested calls"),
        (module("", &emit(-1, 2)), 1, "outside of its memory"),
        (module("", &format!("(loop {} (br 0))", emit(0, 100_000))), 1, "more than 16 MiB"),
        (module(r#"(import "wasi_snapshot_preview1" "fd_write" (func))"#, ""), 2, "only env.emit exists"),
        (r#"(module (memory (export "memory") 1))"#.into(), 2, "must export alloc(i32) -> i32"),
        ("(module\n(fun))".into(), 2, "job:2:"),
        ("\0asm\x01\0\0\0\x7f".into(), 2, "invalid WebAssembly"),
        (" ".repeat(5 << 20), 2, "at most 4 MiB"),
    ];
    for (job, code, complaint) in cases {
        map(job.as_bytes(), "text").expect(code).expect_stderr(&[complaint]);
    }
    let small = "(func (param i32) (result i32) (i32.add (i32.mul (local.get 0) (i32.const 70000)) (i32.const 70000)))";
    let deep = "(func $deep (param i32) (if (local.get 0) (then (call $deep (i32.sub (local.get 0) (i32.const 1))))))";
    map(module(&(small.repeat(12_000) + deep), "(call $deep (i32.const 90000))").as_bytes(), "text").expect(0);
    assert_eq!(map(module("", &emit(0, 3)).as_bytes(), "\x1b\t\n").expect(0).out, "1\t\\u001b\\t\\n\n");
    map(module("", "").as_bytes(), &"x".repeat(2 << 20)).expect(1).expect_stderr(&["longer than 1 MiB", "--split"]);
}
