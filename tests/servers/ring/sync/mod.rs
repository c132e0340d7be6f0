//! `rumormill ring sync`: folders on a real ring.

mod housekeeping;
mod names;
mod uploads;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_test_kit::is_full;
use serde_json::Value;
use tempfile::TempDir;

use super::Node;
use crate::support::{CommandOutput, Running, eventually, folder, rumormill, within};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A node, and the folders `a` and `b`.
struct Setup {
    node: Node,
    root: TempDir,
}

impl Setup {
    fn new() -> Self {
        let root = folder();
        ["a", "b"].iter().for_each(|name| fs::create_dir(root.path().join(name)).unwrap());
        Self { node: Node::start(root.path(), &["--dir", "node"]), root }
    }

    fn restart_node(&mut self, options: &[&str]) {
        self.node.child.kill();
        self.node = Node::start(self.root.path(), &[&["--dir", "node"], options].concat());
    }

    fn at(&self, path: impl AsRef<Path>) -> PathBuf {
        self.root.path().join(path)
    }

    fn write(&self, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.at(&path).parent().unwrap()).unwrap();
        fs::write(self.at(path), content).unwrap();
    }

    fn ring(&self, arguments: &[&str]) -> CommandOutput {
        self.node.run_json(arguments)
    }

    fn once(&self, folder: &str, options: &[&str]) -> CommandOutput {
        self.ring(&[&["sync", folder, "--name=shared", "--once"], options].concat())
    }

    /// Synchronizes these folders in turn, and returns the last report.
    fn sync(&self, folders: &str) -> Value {
        folders.split(' ').fold(Value::Null, |_, folder| self.once(folder, &[]).expect(0).json())
    }

    fn watch(&self, folder: &str) -> Running {
        let arguments = ["ring", "sync", folder, "--name=shared", "--rescan-every=1h", "--server", self.node.http()];
        Running::spawn(rumormill(self.root.path()).args(arguments))
    }

    /// Maps each path under `folder` to its content, or to `None` for a directory.
    fn contents(&self, folder: &str) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
        let (mut found, mut ahead) = (BTreeMap::new(), vec![self.at(folder)]);
        while let Some(directory) = ahead.pop() {
            for path in fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
                if !path.ends_with(".rumormill-sync") && !path.is_symlink() {
                    found.insert(path.strip_prefix(self.at(folder)).unwrap().into(), fs::read(&path).ok());
                    ahead.push(path);
                }
            }
        }
        found
    }

    fn texts(&self, folder: &str) -> Vec<String> {
        let files = self.contents(folder).into_values().flatten();
        let mut texts: Vec<_> = files.map(|bytes| String::from_utf8(bytes).unwrap()).collect();
        texts.sort();
        texts
    }

    #[track_caller]
    fn assert_equal(&self, one: &str, other: &str) {
        let (one, other) = (self.contents(one), self.contents(other));
        assert!(one == other, "{:?} differ from {:?}", one.keys(), other.keys());
    }

    fn copy(&self, from: &str, to: &str) {
        assert!(Command::new("cp").args(["-a", from, to]).current_dir(self.root.path()).status().unwrap().success());
    }
}

fn random(bytes: usize) -> Vec<u8> {
    let mut rng = Rng::new(bytes as u64);
    (0..bytes / 8).flat_map(|_| rng.next_u64().to_le_bytes()).collect()
}

#[test]
fn bidirectional_sync_survives_garbage_collection() {
    let setup = Setup::new();
    let longest = "n".repeat(255);
    let names = ["empty", "with space/ž\n.txt", "-rf", &longest].map(OsStr::new);
    for (number, name) in names.into_iter().chain([OsStr::from_bytes(b"latin-1 \xe9")]).enumerate() {
        setup.write(Path::new("a").join(name), random(number * 32_768 / 2));
    }
    setup.write("a/run", "#!/bin/sh");
    fs::set_permissions(setup.at("a/run"), fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir_all(setup.at("a/nothing/inside")).unwrap();
    setup.sync("a");
    setup.ring(&["gc"]).expect(0);
    setup.sync("b");
    setup.assert_equal("a", "b");
    let [original, copy] = ["a/run", "b/run"].map(|path| fs::metadata(setup.at(path)).unwrap());
    assert_eq!((copy.mode() & 0o100, copy.modified().unwrap()), (0o100, original.modified().unwrap()));

    fs::set_permissions(setup.at("a/empty"), fs::Permissions::from_mode(0o600)).unwrap();
    setup.write("b/empty", "no longer");
    fs::remove_file(setup.at("b/run")).unwrap();
    setup.write("b/run/now a directory", "x");
    fs::remove_dir_all(setup.at("b/nothing")).unwrap();
    setup.write("b/nothing", "now a file");
    fs::rename(setup.at("b").join("n".repeat(255)), setup.at("b/moved")).unwrap();
    fs::remove_file(setup.at("b/-rf")).unwrap();
    let (sent, expected) = (setup.sync("b"), setup.contents("b"));
    let received = setup.sync("a");
    assert!(setup.contents("a") == expected && received["conflicts"] == serde_json::json!([]), "{received}");
    assert!(sent["bytes_sent"].as_u64() < Some(4096), "a moved file is not sent again: {sent}");
    assert_eq!(fs::metadata(setup.at("a/empty")).unwrap().mode() & 0o777, 0o600);
    assert!(setup.ring(&["gc"]).expect(0).json()["bytes"].as_u64() > Some(32_768));
    let idle = setup.sync("b a b");
    assert_eq!([&idle["local_changes"], &idle["remote_changes"], &idle["bytes_sent"]], [0, 0, 0]);
}

#[test]
fn concurrent_edits_all_survive() {
    let setup = Setup::new();
    ["a/notes.txt", "a/edited", "a/directory/old", "a/kept"].iter().for_each(|path| setup.write(path, "old"));
    setup.sync("a b");
    setup.write("a/notes.txt", "notes of a");
    setup.write("b/notes.txt", "notes of b");
    setup.write("a/edited", "edit against deletion");
    fs::remove_file(setup.at("b/edited")).unwrap();
    setup.write("a/directory/new", "new in a deleted directory");
    fs::remove_dir_all(setup.at("b/directory")).unwrap();
    setup.write("a/clash", "file against directory");
    setup.write("b/clash/inside", "directory against file");
    ["a/same", "b/same"].iter().for_each(|path| setup.write(path, "same"));
    let conflicts = setup.sync("a b")["conflicts"].clone();
    assert!(conflicts[1].as_str().unwrap().starts_with("notes.conflict-") && conflicts[2].is_null(), "{conflicts}");
    setup.sync("a");
    setup.assert_equal("a", "b");
    let expected = "directory against file,edit against deletion,file against directory,new in a deleted directory,\
                    notes of a,notes of b,old,same";
    assert_eq!(setup.texts("a").join(","), expected);
}

#[test]
fn a_copied_or_rolled_back_folder_loses_no_edit() {
    let setup = Setup::new();
    setup.write("a/file", "first");
    let device = setup.sync("a")["device"].clone();
    setup.copy("a", "copy");
    setup.write("a/file", "in the original");
    setup.sync("a");
    setup.write("copy/file", "in the copy");
    assert_ne!(setup.sync("copy")["device"], device);
    assert_eq!(setup.texts("copy"), ["in the copy", "in the original"]);

    setup.sync("a");
    let state = fs::read(setup.at("a/.rumormill-sync/state")).unwrap();
    setup.write("a/later", "before the rollback");
    setup.sync("a");
    setup.write("a/.rumormill-sync/state", &state);
    setup.write("a/later", "after the rollback");
    assert_ne!(setup.sync("a")["device"], device);
    assert_eq!(setup.texts("a")[..2], ["after the rollback", "before the rollback"]);

    setup.write("a/.rumormill-sync/state", &state[..state.len() - 1]);
    setup.once("a", &[]).expect(2).expect_stderr(&["state is damaged", "deletes no file"]);
}

#[test]
fn emptied_or_unmounted_folder_does_not_propagate_deletions() {
    let setup = Setup::new();
    (0..12).for_each(|number| setup.write(format!("a/files/{number}"), number.to_string()));
    setup.write("a/.hidden", "stays");
    setup.sync("a b");
    let all = setup.contents("a");
    fs::remove_dir_all(setup.at("a/files")).unwrap();
    assert_eq!(setup.once("a", &[]).expect(1).expect_stderr(&["--confirm-deletions"]).json()["held_deletions"], 12);
    // The mass deletion stays blocked even after so many files are added that the missing ones become a minority.
    (0..30).for_each(|number| setup.write(format!("a/more/{number}"), "more"));
    (0..2).for_each(|_| drop(setup.once("a", &[]).expect(1)));
    setup.sync("b");
    assert_eq!(setup.texts("b").len(), 43);
    setup.once("a", &["--restore-deleted"]).expect(0);
    setup.assert_equal("a", "b");
    fs::remove_dir_all(setup.at("a/more")).unwrap();
    setup.once("a", &["--confirm-deletions"]).expect(0);
    setup.sync("b");
    assert!(setup.contents("b") == all);

    let mut running = setup.watch("a");
    setup.write("b/proof", "that it runs");
    setup.sync("b");
    eventually(TIMEOUT, || setup.at("a/proof").exists().then_some(())).unwrap();
    setup.once("a", &[]).expect(2).expect_stderr(&["another `rumormill ring sync`"]);
    fs::rename(setup.at("a"), setup.at("unmounted")).unwrap();
    fs::create_dir(setup.at("a")).unwrap();
    assert_eq!(running.exits_within(TIMEOUT).code(), Some(1));
    setup.sync("a b");
    setup.assert_equal("a", "unmounted");
    setup.assert_equal("b", "unmounted");
    setup.once("absent", &[]).expect(2).expect_stderr(&["absent is not a folder"]);
}

#[test]
fn sync_skips_ignored_paths_and_symlinks() {
    let setup = Setup::new();
    ["a/build/out", "a/x.log", "a/keep.log", "a/link/through"].iter().for_each(|path| setup.write(path, "of a"));
    setup.write("a/.ringignore", "\u{feff}build/\r\n*.log\r\n!keep.log\r\n");
    fs::create_dir(setup.at("outside")).unwrap();
    symlink("../outside", setup.at("b/link")).unwrap();
    setup.sync("a");
    setup.once("b", &[]).expect(0).expect_stderr(&["\"link\" is skipped", "symbolic link"]);
    assert!(setup.contents("b").keys().eq([".ringignore", "keep.log"]) && setup.contents("outside").is_empty());

    // A file that becomes ignored is not deleted elsewhere.
    setup.write("a/.ringignore", "*.log\rbuild");
    // `b` needs two syncs: one to download the new ignore rules, and one to apply them.
    setup.sync("a b b");
    assert!(setup.contents("b").keys().eq([".ringignore", "keep.log"]));
    setup.write("a/.ringignore", "fine\n{unclosed");
    setup.once("a", &[]).expect(1).expect_stderr(&[".ringignore, line 2"]);
}

#[test]
fn transfers_are_incremental_and_resumable() {
    let setup = Setup::new();
    let mut content = random(if is_full() { 100_000_000 } else { 8_000_000 });
    setup.write("a/large", &content);
    setup.sync("a");

    let running = setup.watch("b");
    let part = || fs::read_dir(setup.at("b/.rumormill-sync/parts")).ok()?.next()?.ok()?.metadata().ok();
    let has_started = || (setup.at("b/large").exists() || part().is_some_and(|part| part.len() > 0)).then_some(());
    eventually(TIMEOUT, has_started).unwrap();
    drop(running);
    assert!(fs::read(setup.at("b/large")).ok().is_none_or(|whole| whole == content));
    let has = part().map_or(0, |part| part.len());
    assert!(setup.sync("b")["bytes_received"].as_u64() < Some(content.len() as u64 - has + 500_000));
    setup.assert_equal("a", "b");

    content.insert(1_000_000, b'!');
    setup.write("a/large", &content);
    let (sent, received) = (setup.sync("a")["bytes_sent"].clone(), setup.sync("b")["bytes_received"].clone());
    assert!([&sent, &received].iter().all(|bytes| bytes.as_u64() < Some(4 * 32_768)), "{sent}, {received}");
    assert!(fs::read(setup.at("b/large")).unwrap() == content);
}

#[test]
fn watchers_keep_syncing_after_a_node_restart() {
    let mut setup = Setup::new();
    let _running = [setup.watch("a"), setup.watch("b")];
    let arrives = |setup: &Setup, text: &str, from: &str, to: &str| {
        setup.write(format!("{from}/new/directory/file"), text);
        assert!(within(TIMEOUT, || setup.texts(to) == [text]), "{text}");
    };
    arrives(&setup, "one", "a", "b");
    arrives(&setup, "two", "b", "a");
    setup.restart_node(&[]);
    arrives(&setup, "three", "a", "b");
}

#[test]
fn a_rescan_finds_a_change_that_causes_no_event() {
    let setup = Setup::new();
    setup.write("a/file", "first");
    // inotify(7) reports a write only to the directory through which the file was opened.
    fs::hard_link(setup.at("a/file"), setup.at("outside")).unwrap();
    let arguments = ["ring", "sync", "a", "--name=shared", "--rescan-every=1s", "--server", setup.node.http()];
    let log = fs::File::create(setup.at("log")).unwrap();
    // No other device runs yet, because whatever it published would cause a scan too.
    let _device = Running::spawn(rumormill(setup.root.path()).args(arguments).stdout(log));
    let changes = || fs::read_to_string(setup.at("log")).unwrap().matches("sent 1 change").count();
    assert!(within(TIMEOUT, || changes() == 1));

    let mut outside = fs::File::options().append(true).open(setup.at("outside")).unwrap();
    outside.write_all(b" second").unwrap();
    // The default interval of a minute must not suffice.
    assert!(within(TIMEOUT / 2, || changes() == 2), "no rescan has found the change");
    setup.sync("b");
    assert_eq!(setup.texts("b"), ["first second"]);
}
