//! `rumormill community`: real nodes of a message board.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::processes::signal;
use crate::support::{CommandOutput, Running, folder, http, rumormill, run, within};

fn spawn(folder: &Path, line: &str) -> Running {
    Running::spawn(rumormill(folder).arg("community").args(line.split(' '))).logged()
}

struct Node<'a> {
    process: Running,
    folder: &'a Path,
    ready: Value,
}

impl<'a> Node<'a> {
    fn start(folder: &'a Path, line: &str) -> Self {
        let mut process = spawn(folder, &format!("{line} --listen 127.0.0.1:0 --step 100ms --json"));
        Self { ready: process.json_line(), process, folder }
    }

    fn get(&self, field: &str) -> &str {
        self.ready[field].as_str().unwrap()
    }

    fn run(&self, words: &[&str]) -> CommandOutput {
        run(self.folder, [&["community"], words, &["--server", self.get("http")]].concat())
    }

    #[track_caller]
    fn json(&self, words: &[&str]) -> Value {
        self.run(&[words, &["--json"]].concat()).expect(0).json()
    }

    #[track_caller]
    fn until(&self, command: &str, holds: impl Fn(&Value) -> bool) {
        assert!(within(Duration::from_secs(60), || holds(&self.json(&[command]))), "{:#}", self.json(&[command]));
    }

    #[track_caller]
    fn until_it_reads(&self, texts: &[&str]) {
        self.until("read", |read| read.as_array().unwrap().iter().map(|entry| &entry["text"]).eq(texts));
    }
}

#[test]
fn revocation_waits_for_initial_sync() {
    let folder = folder();
    let folder = folder.path();
    let alice = Node::start(folder, "create --dir alice");
    let bob = Node::start(folder, &format!("join {} --dir bob", alice.get("join")));
    alice.json(&["grant", bob.get("member")]);
    bob.until("status", |status| status["permissions"] == json!(["permit"]));
    drop(alice);
    let posts = ["one", "two", "three"];
    posts.iter().for_each(|post| drop(bob.json(&["post", post])));

    // Pause Bob, so that Alice cannot catch up before the revocation starts.
    signal(bob.process.id(), "STOP");
    let alice = Node::start(folder, &format!("node --dir alice --peer {}", bob.get("address")));
    let mut revoke = spawn(folder, &format!("revoke {} --json --server {}", bob.get("member"), alice.get("http")));
    std::thread::sleep(Duration::from_millis(500));
    signal(bob.process.id(), "CONT");
    assert!(revoke.wait().unwrap().success());
    bob.until("status", |status| status["permissions"] == json!([]));
    [alice, bob].iter().for_each(|node| node.until_it_reads(&posts));
}

#[test]
fn revocation_without_a_peer_is_refused_and_undoes_no_post() {
    let folder = folder();
    let folder = folder.path();
    let alice = Node::start(folder, "create --dir alice");
    let bob = Node::start(folder, &format!("join {} --dir bob", alice.get("join")));
    let key = bob.get("member").to_string();
    alice.json(&["grant", &key]);
    bob.until("status", |status| status["permissions"] == json!(["permit"]));
    drop(alice);
    let posts = ["one", "two", "three"];
    for post in posts {
        bob.json(&["post", post]);
    }
    drop(bob);

    let alice = Node::start(folder, "node --dir alice");
    alice.run(&["revoke", &key]).expect(1).expect_stderr(&["no peer answers", "--force"]);
    let address = alice.get("http").trim_start_matches("http://");
    assert_eq!(http::request(address, "", "POST", "/v1/settings", Some(&json!({ "open": false }))).status, 409);
    let _bob = Node::start(folder, &format!("node --dir bob --peer {}", alice.get("address")));
    alice.until_it_reads(&posts);
}

#[test]
fn revocation_undoes_the_posts_of_a_disconnected_member() {
    let folder = folder();
    let folder = folder.path();
    let alice = Node::start(folder, "create --dir alice");
    alice.json(&["post", "welcome"]);
    let bob = Node::start(folder, &format!("join {} --dir bob", alice.get("join")));
    let key = bob.get("member").to_string();
    bob.until_it_reads(&["welcome"]);
    assert!(bob.run(&["post", "early"]).expect(1).err.contains("lacks the permission"));
    alice.json(&["grant", &key]);
    bob.until("status", |status| status["permissions"] == json!(["permit"]));
    bob.json(&["post", "thanks"]);
    alice.until_it_reads(&["welcome", "thanks"]);

    drop(bob);
    alice.json(&["revoke", &key, "--force"]);
    drop(alice);
    let bob = Node::start(folder, "node --dir bob");
    bob.json(&["post", "too late"]);
    let mut follower = spawn(folder, &format!("follow --json --server {}", bob.get("http")));
    let mut next = || {
        let event = follower.json_line();
        (event["text"].as_str().unwrap().to_string(), event["undone"] == true)
    };
    assert_eq!([next(), next(), next()], ["welcome", "thanks", "too late"].map(|text| (text.into(), false)));
    let alice = Node::start(folder, &format!("node --dir alice --peer {}", bob.get("address")));
    assert_eq!(next(), ("too late".into(), true));

    // Carol joins through Bob, who introduces her to Alice.
    let carol = Node::start(folder, &format!("join {}", bob.get("join")));
    carol.until("status", |it| {
        it["candidates"].as_array().unwrap().iter().any(|it| it["member"] == alice.ready["member"])
    });
    alice.json(&["open"]);
    carol.until("status", |status| status["permissions"] == json!(["permit"]));
    let post = carol.json(&["post", "spam"]);
    assert_eq!(next(), ("spam".into(), false));
    alice.until_it_reads(&["welcome", "thanks", "spam"]);
    assert!(bob.run(&["undo", post["id"].as_str().unwrap()]).expect(1).err.contains("lacks the permission"));
    alice.json(&["undo", post["id"].as_str().unwrap()]);
    [&alice, &bob, &carol].iter().for_each(|node| node.until_it_reads(&["welcome", "thanks"]));

    alice.json(&["close"]);
    alice.json(&["grant", carol.get("member"), "--permissions", "undo"]);
    carol.until("status", |status| status["permissions"] == json!(["undo"]));
    for text in ["old status", "new status"] {
        alice.json(&["post", "--type", "status", text]);
    }
    carol.until_it_reads(&["welcome", "thanks", "new status"]);
}

/// Copies a node's folder, except the file by which a node detects a copy. Copying it back thus leaves no sign, like
/// the rollback of a whole disk.
fn copy(folder: &Path, from: &str, to: &str) {
    let script = format!("mkdir -p {to} && tar -C {from} --exclude disk.origin -c . | tar -C {to} -x");
    assert!(Command::new("sh").args(["-c", &script]).current_dir(folder).status().unwrap().success());
}

#[test]
fn a_restored_member_recovers_its_posts_before_it_posts_again() {
    let folder = folder();
    let folder = folder.path();
    let alice = Node::start(folder, "create --dir alice");
    let bob = Node::start(folder, &format!("join {} --dir bob", alice.get("join")));
    alice.json(&["post", "kept"]);
    copy(folder, "alice", "snapshot");
    alice.json(&["post", "lost"]);
    bob.until_it_reads(&["kept", "lost"]);
    drop(alice);
    copy(folder, "snapshot", "alice");

    // Pause Bob, so that Alice cannot catch up before the post starts. Her slow steps outlast the pause.
    signal(bob.process.id(), "STOP");
    let restart = format!("node --dir alice --listen 127.0.0.1:0 --json --peer {}", bob.get("address"));
    let mut alice = spawn(folder, &restart);
    let mut post = spawn(folder, &format!("post new --server {}", alice.json_line()["http"].as_str().unwrap()));
    std::thread::sleep(Duration::from_millis(500));
    signal(bob.process.id(), "CONT");
    assert!(post.wait().unwrap().success());
    bob.until_it_reads(&["kept", "lost", "new"]);
}

#[test]
fn a_member_that_is_restored_while_no_peer_runs_is_not_blacklisted() {
    let folder = folder();
    let folder = folder.path();
    let alice = Node::start(folder, "create --dir alice");
    alice.json(&["post", "kept"]);
    copy(folder, "alice", "snapshot");
    let bob = Node::start(folder, &format!("join {} --dir bob", alice.get("join")));
    alice.json(&["post", "--type", "status", "lost"]);
    bob.until_it_reads(&["kept", "lost"]);
    drop((alice, bob));
    copy(folder, "snapshot", "alice");

    let alice = Node::start(folder, "node --dir alice");
    alice.json(&["post", "new"]);
    let bob = Node::start(folder, &format!("node --dir bob --peer {}", alice.get("address")));
    for node in [&alice, &bob] {
        node.until_it_reads(&["kept", "lost", "new"]);
    }
}

#[test]
fn starts_from_one_backup_use_different_global_times() {
    let folder = folder();
    let folder = folder.path();
    drop(Node::start(folder, "create --dir backup"));
    let times = ["one", "two", "three"].map(|name| {
        copy(folder, "backup", name);
        Node::start(folder, &format!("node --dir {name}")).json(&["post", name])["time"].take()
    });
    assert!(times[0] != times[1] || times[0] != times[2], "{times:?}");
}

/// Advances the wall clock by an hour while the file `resumed` exists.
const CLOCK_STEP: &str = r#"
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME && access("resumed", F_OK) == 0) time->tv_sec += 3600;
    return result;
}"#;

#[test]
fn a_member_skips_global_times_when_its_machine_resumes() {
    let folder = folder();
    let folder = folder.path();
    fs::write(folder.join("step.c"), CLOCK_STEP).unwrap();
    let built = Command::new("cc").args(["-shared", "-fPIC", "step.c", "-o", "step.so"]).current_dir(folder).status();
    assert!(built.unwrap().success());
    let create = "community create --listen 127.0.0.1:0 --step 100ms --json".split(' ');
    let mut process = Running::spawn(rumormill(folder).args(create).env("LD_PRELOAD", folder.join("step.so"))).logged();
    let alice = Node { ready: process.json_line(), process, folder };
    let post = || alice.json(&["post", "text"])["time"].as_u64().unwrap();
    assert_eq!([post(), post()], [1, 2]);
    fs::write(folder.join("resumed"), "").unwrap();
    let skipped = post();
    assert!(skipped > 2_500 && post() == skipped + 1, "{skipped}");
}

#[test]
fn read_lists_all_posts_with_control_characters_escaped() {
    let folder = folder();
    let alice = Node::start(folder.path(), "create");
    let address = alice.get("http").trim_start_matches("http://");
    let texts: Vec<String> = (0..1_005).map(|number| format!("{number}\n\x1b[31m")).collect();
    for text in &texts {
        assert_eq!(http::request(address, "", "POST", "/v1/messages", Some(&json!({ "text": text }))).status, 200);
    }
    let bob = Node::start(folder.path(), &format!("join {}", alice.get("join")));
    bob.until_it_reads(&texts.iter().map(String::as_str).collect::<Vec<_>>());
    let listed = bob.run(&["read"]).expect(0).out;
    assert!(listed.lines().count() == texts.len() && !listed.contains('\x1b'));
}

#[test]
fn invalid_input_is_reported_and_has_no_effect() {
    let folder = folder();
    std::fs::write(folder.path().join("secret"), "a-token-of-the-test").unwrap();
    let alice = Node::start(folder.path(), "create --dir alice --token-file secret");
    assert!(alice.run(&["post", "x"]).expect(1).err.contains("no token"));
    let refused = |words: &[&str], why: &str| {
        let output = alice.run(&[words, &["--token-file", "secret"]].concat());
        assert!(output.code != Some(0) && output.err.contains(why), "{output:?}");
    };
    refused(&["post", &"x".repeat(1025)], "the limit is 1024");
    refused(&["grant", "bob"], "64 hexadecimal digits");
    refused(&["revoke", alice.get("member")], "the master always");
    refused(&["undo", "1-abc"], "no active post");
    assert_eq!(alice.json(&["read", "--all", "--token-file", "secret"]), json!([]));

    let other = format!("{}@127.0.0.1:1", "ab".repeat(32));
    for (line, why) in [
        ("node --dir alice --listen 127.0.0.1:0", "is in use by process"),
        ("node --dir nobody", "has no community.json"),
        ("join abc@127.0.0.1:1", "names no community"),
        (&format!("join {}", alice.get("community")), "COMMUNITY@HOST:PORT"),
        (&format!("join {other} --dir alice"), "is a member of the community"),
        (&format!("create --listen {}", alice.get("address")), "cannot listen"),
    ] {
        run(folder.path(), ["community"].into_iter().chain(line.split(' '))).expect_stderr(&[why]);
    }
}
