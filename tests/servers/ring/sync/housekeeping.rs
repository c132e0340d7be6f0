//! Tests of the trash, ignore rules, mounts, backups and permissions. Sync must never lose or expose a file.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::process::Command;

use serde_json::json;

use super::{Setup, random};
use crate::support::disk::SmallDisk;
use crate::support::{CommandOutput, run};

impl Setup {
    #[track_caller]
    fn shell(&self, script: &str) {
        assert!(
            Command::new("sh").args(["-ec", script]).current_dir(self.at(".")).status().unwrap().success(),
            "{script}"
        );
    }

    fn trash(&self, arguments: &str) -> CommandOutput {
        run(self.root.path(), format!("ring trash {arguments} --json").split(' '))
    }

    fn trashed(&self, folder: &str) -> Vec<String> {
        let list = self.trash(&format!("list {folder}")).expect(0).json();
        list["files"].as_array().unwrap().iter().map(|file| file["path"].as_str().unwrap().into()).collect()
    }

    fn mode(&self, path: impl AsRef<std::path::Path>) -> u32 {
        fs::metadata(self.at(path)).unwrap().mode() & 0o777
    }
}

#[test]
fn files_deleted_while_untracked_are_downloaded_again() {
    let setup = Setup::new();
    ["videos/1", "videos/2", "linked/3", "text"].iter().for_each(|path| setup.write(format!("a/{path}"), path));
    setup.sync("a b");
    setup.write("a/.ringignore", "videos/");
    setup.shell("mv b/linked elsewhere; ln -s ../elsewhere b/linked");
    setup.sync("a b b");
    setup.shell("rm b/videos/1 b/linked; echo -n unrelated >b/videos/2; : >a/.ringignore");
    setup.sync("a b b a");
    setup.assert_equal("a", "b");
    assert_eq!(setup.texts("a"), ["", "linked/3", "text", "unrelated", "videos/1", "videos/2"]);
    // The files are tracked again, so a deletion now propagates.
    fs::remove_file(setup.at("b/videos/1")).unwrap();
    setup.sync("b a");
    assert!(!setup.at("a/videos/1").exists());
}

#[test]
fn an_unmounted_subdirectory_causes_no_deletions() {
    let setup = Setup::new();
    ["a/photos/1", "a/text"].iter().for_each(|path| setup.write(path, path));
    setup.sync("a b");
    fs::remove_file(setup.at("a/photos/1")).unwrap();
    let mount_point = setup.at("a/photos");
    let disk = SmallDisk::mount(&mount_point, "1m");
    setup.once("a", &[]).expect(0).expect_stderr(&["\"photos\" is skipped", "another file system"]);
    drop(disk);
    setup.sync("a b");
    assert_eq!(setup.texts("b"), ["a/photos/1", "a/text"]);
}

#[test]
fn restoring_inconsistent_backup_loses_no_data() {
    let setup = Setup::new();
    ["a/video.mp4", "a/notes"].iter().for_each(|path| setup.write(path, path));
    setup.sync("a b");
    setup.shell("mkdir backup restored; cp -a b/notes backup/; echo -n newest >b/notes");
    setup.sync("b a");
    setup.shell("cp -a b/.rumormill-sync backup/; tar -C backup -c . | tar -C restored -x");
    setup.sync("restored restored a");
    setup.assert_equal("a", "restored");
    assert_eq!(fs::read_to_string(setup.at("a/notes")).unwrap(), "newest");
    assert_eq!(setup.texts("a"), ["a/notes", "a/video.mp4", "newest"]);
}

#[test]
fn mass_deletion_detection_excludes_ignored_files() {
    let setup = Setup::new();
    (0..30).for_each(|number| setup.write(format!("a/build/{number}"), "built"));
    (0..12).for_each(|number| setup.write(format!("a/text/{number}"), number.to_string()));
    setup.sync("a");
    setup.shell("echo build >a/.ringignore; rm -r a/text");
    assert_eq!(setup.once("a", &[]).expect(1).json()["held_deletions"], 12);
}

#[test]
fn trash_keeps_files_restorable_within_retention_limits() {
    let setup = Setup::new();
    ["private/key", "plan.txt", "stays"].iter().for_each(|path| setup.write(format!("a/{path}"), path));
    setup.sync("a b");
    setup.shell("chmod 700 b/private; rm -r a/private; echo -n second >a/plan.txt");
    setup.sync("a b");
    setup.write("a/plan.txt", "third");
    setup.sync("a b");
    assert_eq!(setup.trashed("b"), ["plan.txt", "private/key", "plan.txt"]);
    let first = setup.trash("list b").json()["files"][0]["time"].take();
    let restored = setup.trash(&format!("restore b plan.txt --at {}", first.as_str().unwrap())).expect(0).json();
    assert_eq!(restored["restored"], json!([{"path": "plan.txt", "to": "plan.restored.txt"}]));
    setup.trash("restore b ./private").expect(0);
    setup.trash("restore b ../a").expect(2).expect_stderr(&["the trash has no", "ring trash list"]);
    setup.trash("list node").expect(2).expect_stderr(&["not a synchronized folder"]);
    setup.sync("b a");
    assert_eq!(setup.texts("a"), ["plan.txt", "private/key", "stays", "third"]);
    assert_eq!(setup.mode("b/private"), 0o700);

    setup.write("b/.rumormill-sync/trash/2020-01-01T00-00-00.000000Z/ancient", "x");
    setup.sync("b");
    assert_eq!(setup.trashed("b"), ["plan.txt"]);
    fs::remove_file(setup.at("a/stays")).unwrap();
    setup.sync("a");
    setup.once("b", &["--trash-size=11"]).expect(0);
    assert_eq!(setup.trashed("b"), ["plan.txt", "stays"]);
    setup.once("b", &["--trash-for=1ms"]).expect(0);
    assert!(setup.trashed("b").is_empty());
}

#[test]
fn a_full_trash_holds_changes_back_and_drops_no_file() {
    let setup = Setup::new();
    for path in ["first", "dir/second", "edited", "too large for it"] {
        setup.write(format!("a/{path}"), path);
    }
    setup.sync("a b");
    setup.shell("rm a/first");
    setup.sync("a b");
    setup.shell("rm -r a/dir a/too*; echo -n edit >a/edited; echo -n new >a/new; echo -n own >b/own");
    setup.sync("a");
    for _ in 0..2 {
        let output = setup.once("b", &["--trash-size=10"]).expect(1);
        let output = output.expect_stderr(&["2 files", "the trash is full", "ring trash empty", "--trash-for 0s"]);
        assert_eq!(output.json()["held_for_trash"], 3);
    }
    assert_eq!(setup.trashed("b"), ["first"]);
    assert_eq!(setup.texts("b"), ["dir/second", "edited", "new", "own", "too large for it"]);
    setup.sync("a");
    assert_eq!(setup.texts("a"), ["edit", "new", "own"]);

    setup.trash("empty b --at 1999").expect(0);
    assert_eq!(setup.trash("empty b").expect(0).json()["files"][0]["path"], "first");
    assert_eq!(setup.once("b", &["--trash-size=10"]).expect(1).json()["held_for_trash"], 2);
    assert_eq!(setup.trashed("b"), ["dir/second"]);
    setup.once("b", &["--trash-size=10", "--trash-for=0s"]).expect(0);
    setup.assert_equal("a", "b");
    assert!(setup.trashed("b").is_empty());
}

#[test]
fn a_full_disk_drops_no_file_from_the_trash() {
    let setup = Setup::new();
    let folder = setup.at("b");
    let disk = SmallDisk::mount(&folder, "1m");
    for number in 1..=3 {
        setup.write(format!("a/{number}"), random(200_000 + 8 * number));
    }
    setup.write("a/.ringignore", "ballast");
    setup.sync("a b");
    setup.shell("rm a/1");
    setup.sync("a b");
    setup.shell("rm a/2");
    setup.sync("a");
    disk.while_full(|| setup.once("b", &[]).expect(1).expect_stderr(&["ring trash empty"]));
    assert!(setup.trashed("b") == ["1"] && setup.at("b/2").exists());

    setup.write("a/3", random(500_000));
    setup.write("a/large", random(600_000));
    setup.write("a/small", "fits");
    setup.sync("a");
    setup.once("b", &[]).expect(1).expect_stderr(&["\"3\", is held back: the disk is nearly full", "do not fit"]);
    assert!(setup.trashed("b") == ["1", "2"] && setup.at("b/small").exists());
    setup.shell("rm a/large");
    setup.trash("empty b").expect(0);
    setup.sync("a b");
    setup.assert_equal("a", "b");
    assert_eq!(setup.trashed("b"), ["3"]);
}

#[test]
fn paths_excluded_by_either_ignore_file_are_not_uploaded() {
    let setup = Setup::new();
    setup.shell("echo of-a >a/.ringignore; echo of-b >b/.ringignore; mkdir c; echo secret | tee a/of-a b/of-a b/of-b");
    setup.sync("a b a b c c");
    let names: Vec<_> = setup.contents("c").into_keys().collect();
    assert!(
        names.len() == 2 && names.iter().all(|name| name.to_str().unwrap().starts_with(".ringignore")),
        "{names:?}"
    );
    setup.shell("rm c/.ringignore*");
    setup.once("c", &["--confirm-deletions"]).expect(0);
    setup.sync("c");
    assert!(setup.contents("c").is_empty(), "the ring has a secret that only the rules kept from c");
}

#[test]
fn conflicts_and_moves_preserve_restrictive_permissions() {
    let setup = Setup::new();
    setup.shell("mkdir a/private; echo 1 >a/secret; echo 2 >a/private/key; echo 3 >a/private/out; echo 4 >a/public");
    setup.shell("chmod 600 a/secret a/private/key; chmod 700 a/private; chmod 644 a/public a/private/out");
    setup.sync("a b");
    setup
        .shell("echo a >a/secret; echo b >b/secret; mv b/private/out b/; mv b/private b/moved; echo edit >b/moved/key");
    setup.shell("mv b/public b/renamed; echo new >b/new");
    let copy = setup.sync("b a")["conflicts"][0].take();
    let paths = ["secret", copy.as_str().unwrap(), "moved", "moved/key", "out"];
    assert_eq!(paths.map(|path| setup.mode(format!("a/{path}"))), [0o600, 0o600, 0o700, 0o600, 0o600]);
    assert_eq!(setup.mode("a/renamed"), setup.mode("a/new") & 0o744);
}

#[test]
fn a_node_data_directory_is_never_synchronized() {
    let setup = Setup::new();
    let _inside = crate::ring::Node::start(&setup.at("a"), &["--dir", "node"]);
    setup.write("a/file", "text");
    setup.once("a", &[]).expect(0).expect_stderr(&["\"node\" is skipped", "private key"]);
    setup.once("node", &[]).expect(1).expect_stderr(&["private key"]);
    setup.sync("b");
    assert!(setup.contents("b").keys().eq(["file"]));
}

#[test]
fn sync_detects_mmap_writes() {
    let setup = Setup::new();
    setup.write("a/db", [0; 4096]);
    fs::set_permissions(setup.at("a/db"), fs::Permissions::from_mode(0o644)).unwrap();
    // The second write hits a memory page that is still dirty, unless sync has flushed it to disk.
    let script = "import mmap, subprocess, sys, time\n\
                  with open('a/db', 'r+b') as file, mmap.mmap(file.fileno(), 0) as memory:\n \
                  memory[:5] = b'first'; time.sleep(0.05); subprocess.run(sys.argv[1:], check=True); memory[:5] = b'final'";
    let sync = [
        env!("CARGO_BIN_EXE_rumormill"),
        "ring",
        "sync",
        "a",
        "--name=shared",
        "--once",
        "--server",
        setup.node.http(),
    ];
    assert!(
        Command::new("python3").args(["-c", script]).args(sync).current_dir(setup.at(".")).status().unwrap().success()
    );
    setup.sync("a b");
    assert!(fs::read(setup.at("b/db")).unwrap().starts_with(b"final"));
}
