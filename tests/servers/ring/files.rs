//! `ring put` and `ring get` do not damage local files, and stored content is immutable.

use std::fs::{self, Permissions};
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _, symlink};
use std::process::Command;

use super::Node;
use crate::support::folder;
use crate::support::http::request;

#[test]
fn get_preserves_output_file_type_and_mode() {
    let folder = folder();
    let path = |name: &str| folder.path().join(name);
    let node = Node::start(folder.path(), &[]);
    let get = |name: &str| node.run(&["get", "key", "-o", name]).expect(0);
    fs::write(path("in"), "value").unwrap();
    node.run(&["put", "in", "--key", "key"]).expect(0);

    fs::write(path("secret"), "old").unwrap();
    fs::write(path("secret.part"), "unrelated").unwrap();
    fs::set_permissions(path("secret"), Permissions::from_mode(0o600)).unwrap();
    symlink("secret", path("link")).unwrap();
    get("link");
    assert!(path("link").is_symlink());
    assert_eq!(["secret", "secret.part"].map(|name| fs::read_to_string(path(name)).unwrap()), ["value", "unrelated"]);
    assert_eq!(path("secret").metadata().unwrap().permissions().mode() & 0o777, 0o600);

    let long = "n".repeat(255);
    get(&long);
    assert_eq!(fs::read(path(&long)).unwrap(), b"value");

    assert!(Command::new("mkfifo").arg(path("fifo")).status().unwrap().success());
    std::thread::scope(|scope| {
        let read = scope.spawn(|| fs::read(path("fifo")).unwrap());
        get("fifo");
        assert_eq!(read.join().unwrap(), b"value");
    });
    assert!(path("fifo").metadata().unwrap().file_type().is_fifo());
}

#[test]
fn get_does_not_replace_device_file() {
    let folder = folder();
    let null = folder.path().join("null");
    let copied = Command::new("cp").args(["-R", "/dev/null"]).arg(&null).status().unwrap();
    assert!(copied.success(), "creating a device needs root");
    fs::write(&null, "").expect("the temporary folder must allow devices");
    let node = Node::start(folder.path(), &[]);
    fs::write(folder.path().join("in"), "value").unwrap();
    node.run(&["put", "in", "--key", "key"]).expect(0);
    node.run(&["get", "key", "-o", "null"]).expect(0);
    assert!(null.metadata().unwrap().file_type().is_char_device());
}

#[test]
fn put_uploads_nothing_of_a_folder_that_it_cannot_store_whole() {
    let folder = folder();
    let node = Node::start(folder.path(), &[]);
    let odd = folder.path().join("tree/sub/odd");
    fs::create_dir_all(odd.parent().unwrap()).unwrap();
    fs::write(folder.path().join("tree/a"), "a").unwrap();
    let is_refused = |why: &str| {
        for command in ["put", "share"] {
            node.run(&[command, "tree"]).expect(2).expect_stderr(&["tree/sub/odd", why]);
        }
        fs::remove_file(&odd).unwrap();
    };
    symlink("../a", &odd).unwrap();
    is_refused("symbolic link; move it");
    assert!(Command::new("mkfifo").arg(&odd).status().unwrap().success());
    is_refused("special file; move it");

    // Root could read the file, so the command runs without the capabilities that allow that.
    fs::write(&odd, "secret").unwrap();
    fs::set_permissions(&odd, Permissions::from_mode(0o000)).unwrap();
    let mut put = Command::new("setpriv");
    put.args(["--bounding-set=-dac_override,-dac_read_search", env!("CARGO_BIN_EXE_rumormill")]);
    let put = put.args(["ring", "put", "tree", "--server", node.http()]).current_dir(folder.path()).output().unwrap();
    assert!(String::from_utf8_lossy(&put.stderr).contains("cannot read tree/sub/odd; make it readable"), "{put:?}");
    assert_eq!(request(node.address(), "", "GET", "/v1/ring", None).json()["keys"], 0);
}

#[test]
fn symlinks_and_key_changes_do_not_corrupt_a_stored_folder() {
    let folder = folder();
    let path = |name: &str| folder.path().join(name);
    let node = Node::start(folder.path(), &[]);
    fs::create_dir(path("tree")).unwrap();
    let files = [("empty", String::new()), ("short", "short".into()), ("long", "long".repeat(50_000))];
    files.iter().for_each(|(name, text)| fs::write(path("tree").join(name), text).unwrap());
    fs::write(path("other"), "other").unwrap();
    node.run(&["put", "tree", "--key", "tree"]).expect(0);

    for (name, _) in &files {
        let hash = node.run(&["put", &format!("tree/{name}")]).expect(0).out.trim().to_string();
        node.run(&["put", "other", "--key", &hash]).expect(1).expect_stderr(&["is the hash of other content"]);
        node.run(&["delete", &hash]).expect(0);
        node.run(&["delete", &hash]).expect(1).expect_stderr(&["was already deleted"]);
    }
    node.run(&["get", "tree", "-o", "copy"]).expect(0);
    for (name, text) in &files {
        assert_eq!(fs::read_to_string(path("copy").join(name)).unwrap(), *text);
    }

    // `get` must not follow a symlink inside the output folder, because it could point anywhere.
    fs::remove_file(path("copy/short")).unwrap();
    symlink("../other", path("copy/short")).unwrap();
    node.run(&["get", "tree", "-o", "copy"]).expect(2).expect_stderr(&["copy/short exists and is not a regular file"]);
    assert_eq!(fs::read(path("other")).unwrap(), b"other");
}

#[test]
fn folder_with_many_files_round_trips() {
    let folder = folder();
    let node = Node::start(folder.path(), &[]);
    // These are more blocks than fit in a batch, and one file is too large for any.
    let files = (0..1100).map(|number| (format!("{}/{number}", number % 3), number.to_string().repeat(number % 130)));
    let files: Vec<_> = files.chain([("1/large".into(), "x".repeat(300_000))]).collect();
    for (name, text) in &files {
        let path = folder.path().join("in").join(name);
        fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(path, text)).unwrap();
    }
    let [first, again] = [(); 2].map(|()| node.run_json(&["put", "in", "--key", "many"]).expect(0).json());
    assert_eq!(first["files"], files.len());
    assert!(first["found"].as_u64() < Some(20), "{first}");
    assert_eq!(again["found"], again["pieces"]);
    node.run_json(&["get", "many", "-o", "out"]).expect(0);
    assert!(
        files.iter().all(|(name, text)| fs::read_to_string(folder.path().join("out").join(name)).unwrap() == *text)
    );
}
