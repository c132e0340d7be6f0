//! Tests of a ring node's memory use, garbage collection and storage quota.

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_dht_protocol::content::Kind;
use rumormill_dht_service::ring::{self, Settings, Value, key_of};
use rumormill_test_kit::{is_full, scaled};

use super::Node;
use super::durability::{TIMEOUT, await_ring, restart};
use crate::support::{eventually, folder, run, within};

fn write_random(path: &Path, seed: u64, bytes: u64) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    let (mut file, mut rng) = (BufWriter::new(File::create(path).unwrap()), Rng::new(seed));
    (0..bytes / 8).for_each(|_| file.write_all(&rng.next_u64().to_le_bytes()).unwrap());
}

fn are_equal(folder: &Path, names: [&str; 2]) -> bool {
    Command::new("diff").arg("-r").args(names).current_dir(folder).status().unwrap().success()
}

/// Collects garbage once the ring has stabilized, and returns the number of bytes removed.
fn collect(node: &Node, options: &[&str]) -> u64 {
    let attempt = || {
        let output = node.run(&[&["gc", "--json"], options].concat());
        assert!(output.code == Some(0) || output.err.contains("try again"), "{output:?}");
        (output.code == Some(0)).then(|| output.json()["bytes"].as_u64().unwrap())
    };
    eventually(TIMEOUT, attempt).unwrap()
}

#[test]
fn values_stay_on_disk_until_garbage_collected() {
    let folder = folder();
    let (path, size) = (folder.path(), scaled(12_000_000, 1_000_000_000));
    let node = restart(path, 0).ready();
    for (seed, name) in [(1, "one"), (2, "two")] {
        write_random(&path.join(name), seed, size);
        node.run(&["put", name, "--key", name]).expect(0);
    }
    node.run(&["get", "one", "-o", "copy"]).expect(0);
    assert!(are_equal(path, ["one", "copy"]));

    node.run(&["delete", "one"]).expect(0);
    assert!((size..size + size / 100).contains(&collect(&node, &[])));
    let kilobytes = |text: &str| text.split_whitespace().next().unwrap().parse::<u64>().unwrap() * 1024;
    let used = || {
        let du = Command::new("du").args(["-sk", "0/disk/keyspaces"]).current_dir(path).output().unwrap();
        kilobytes(&String::from_utf8(du.stdout).unwrap())
    };
    assert!(within(TIMEOUT, || used() < size * 3 / 2), "{} bytes remain", used());
    if is_full() {
        let status = fs::read_to_string(format!("/proc/{}/status", node.child.id())).unwrap();
        let peak = kilobytes(status.split_once("VmHWM:").unwrap().1);
        println!("peak memory {peak}, disk {}", used());
        assert!(peak < 200_000_000);
    }

    drop(node);
    restart(path, 0).ready().run(&["get", "two", "-o", "copy"]).expect(0);
    assert!(are_equal(path, ["two", "copy"]));
}

#[test]
fn gc_keeps_referenced_blocks_even_when_nodes_are_offline() {
    let folder = folder();
    let path = folder.path();
    let mut nodes = vec![Node::start(path, &["--dir", "0", "--replication-factor", "2"])];
    for number in ["1", "2", "3"] {
        nodes.push(Node::start(path, &["--dir", number, "--replication-factor", "2", "--join", nodes[0].address()]));
    }
    await_ring(&nodes);
    for (name, seed, bytes) in
        [("a/shared", 1, 80_000), ("a/sub/own", 2, 80_000), ("a/short", 3, 8), ("b/sub/shared", 1, 80_000)]
    {
        write_random(&path.join(name), seed, bytes);
    }
    // The long names make the directory listing span several blocks.
    (0..120).for_each(|nth| write_random(&path.join(format!("b/{nth:0250}")), 3 + nth % 3, 8));
    nodes[0].run(&["put", "a", "--key", "a"]).expect(0);
    let b = nodes[1].run(&["put", "b", "--sign", "b", "--json"]).expect(0).json();
    assert_eq!(collect(&nodes[2], &[]), 0);

    nodes[0].run(&["delete", "a"]).expect(0);
    let removed = collect(&nodes[2], &[]);
    assert!((2 * 80_000..3 * 81_000).contains(&removed), "{removed} bytes, and not the copies of a/sub/own");
    nodes[3].run(&["get", b["key"].as_str().unwrap(), "-o", "copy"]).expect(0);
    assert!(are_equal(path, ["b", "copy"]));

    nodes.truncate(2);
    await_ring(&nodes);
    let refused = || nodes[0].run(&["gc"]).expect(1).err.contains("lacks 2 of its former nodes").then_some(());
    assert!(eventually(TIMEOUT, refused).is_some());
    assert!(!nodes[0].run(&["gc", "--forget-absent"]).err.contains("former nodes"));
}

#[tokio::test]
async fn gc_waits_for_in_flight_upload() {
    let folder = folder();
    let node = ring::Node::start(Settings::new(folder.path(), ([127, 0, 0, 1], 0).into())).await.unwrap();
    let write = async |byte: u8| {
        let mut writing = node.writing(Kind::File);
        writing.push(&[byte; 10_000]).await.unwrap();
        writing.finish().await.unwrap().root
    };
    let (garbage, upload) = (write(1).await, node.begin_upload());
    let root = write(2).await;
    let finish = async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        node.put(key_of("key"), Value::Content { root, length: 10_000 }).await.unwrap();
        drop(upload);
    };
    assert_eq!(tokio::join!(node.collect_garbage(false), finish).0.unwrap().blocks, 1);
    assert!(node.reading(root, 0).await.unwrap().is_some() && node.reading(garbage, 0).await.unwrap().is_none());
}

#[test]
fn quota_blocks_writes_until_space_is_freed() {
    let folder = folder();
    let path = folder.path();
    run(path, ["ring", "node", "--quota", "much"]).expect(2).expect_stderr(&["--quota", "much"]);
    drop(Node::start(path, &["--dir", "0", "--quota", "1MB"]));
    let node = restart(path, 0).ready();
    for (name, seed, bytes) in [("one", 1, 600_000), ("two", 2, 600_000), ("huge", 3, 20_000_000)] {
        write_random(&path.join(name), seed, bytes);
    }
    node.run(&["put", "one", "--key", "one"]).expect(0);
    for name in ["huge", "two"] {
        node.run(&["put", name]).expect(1).expect_stderr(&["reached its storage quota"]);
    }
    node.run(&["get", "one", "-o", "copy"]).expect(0);
    node.run(&["delete", "one"]).expect(0);
    assert!(collect(&node, &[]) > 950_000);
    node.run(&["put", "two"]).expect(0);
}
