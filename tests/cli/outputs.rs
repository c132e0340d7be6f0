//! What commands do with the places that they write to.

use std::fs;
use std::os::unix::fs::{FileTypeExt, symlink};
use std::process::Command;

use crate::support::{folder, root, run};

#[test]
fn a_link_and_a_fifo_are_written_through() {
    let folder = folder();
    let [link, fifo] = ["link", "fifo"].map(|name| folder.path().join(name));
    symlink("target", &link).unwrap();
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let sweep = |output| run(folder.path(), ["run", "flood", "--sweep", "peers=2,3", "--csv", output]).expect(0);

    sweep("link");
    assert!(link.is_symlink() && fs::read_to_string(folder.path().join("target")).unwrap().contains("peers"));
    let received = std::thread::scope(|scope| {
        let reader = scope.spawn(|| fs::read_to_string(&fifo).unwrap());
        sweep("fifo");
        reader.join().unwrap()
    });
    assert!(fifo.metadata().unwrap().file_type().is_fifo() && received.contains("peers"), "{received}");
}

#[test]
fn each_output_is_written_through_a_link_and_to_a_device() {
    let folder = folder();
    let [link, target, device] = ["link", "target", "device"].map(|name| folder.path().join(name));
    symlink(&target, &link).unwrap();
    // A null device of the test's own.
    assert!(Command::new("mknod").arg(&device).args(["c", "1", "3"]).status().unwrap().success());
    fs::copy(root().join("tests/cli/histories/stale-read.edn"), folder.path().join("history.edn")).unwrap();
    run(folder.path(), ["run", "flood", "--peers=2"]).expect(0);
    for (command, code) in [
        ("check --model rw-register history.edn --html", 1),
        ("export latest --format csv --output", 0),
        ("run flood --sweep peers=2,3 --csv", 0),
        ("chart election --output", 0),
    ] {
        for output in ["link", "device"] {
            run(folder.path(), command.split(' ').chain([output])).expect(code);
        }
        assert!(link.is_symlink() && !fs::read(&target).unwrap().is_empty(), "{command}");
        assert!(device.metadata().unwrap().file_type().is_char_device(), "{command}");
        fs::remove_file(&target).unwrap();
    }
}

#[test]
fn a_finding_is_printed_although_it_cannot_be_saved() {
    let folder = folder();
    fs::write(folder.path().join("failures"), "").unwrap();
    let output = run(folder.path(), ["explore", "flood-faults", "--peers=6", "--anti-entropy=no"]).expect(1);
    output.expect_stderr(&["the failure is not saved", "--failures"]).expect_stdout(&["eventual_delivery"]);
}

#[test]
fn a_title_stays_text() {
    let folder = folder();
    let source = r#"experiment(title = "a\x1b[31mb", protocol = "flood", parameters = [count("peers", 2), expression("messages", "1", variables = ["peerid"])])"#;
    fs::write(folder.path().join("t.star"), source).unwrap();
    for command in [["run", "t.star"], ["show", "latest"]] {
        run(folder.path(), command).expect(0).expect_stdout(&[r"a\u001b[31mb"]);
    }
}
