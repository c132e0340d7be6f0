//! Unrelated folders of one name stay apart, unless `--name` asks to merge them.

use std::{fs, thread};

use super::Setup;
use crate::support::CommandOutput;
use crate::support::http::send;

impl Setup {
    /// Synchronizes `OWNER/notes` once.
    fn notes(&self, owner: &str, options: &[&str]) -> CommandOutput {
        self.ring(&[&["sync", &format!("{owner}/notes"), "--once"], options].concat())
    }

    fn with_notes(owners: &[&str]) -> Self {
        let setup = Self::new();
        for owner in owners {
            setup.write(format!("{owner}/notes/{owner}"), owner);
        }
        setup
    }
}

#[test]
fn a_folder_merges_with_another_of_its_name_only_if_asked() {
    let setup = Setup::with_notes(&["a", "b", "c"]);
    fs::create_dir_all(setup.at("empty/notes")).unwrap();
    setup.notes("a", &[]).expect(0);
    for owner in ["b", "b", "c", "empty"] {
        setup.notes(owner, &[]).expect(2).expect_stderr(&["another folder named \"notes\"", "--name"]);
    }
    setup.ring(&["sync", "b/notes"]).expect(2);
    setup.notes("c", &["--name=other"]).expect(0);
    for owner in ["c", "a"] {
        setup.notes(owner, &[]).expect(0);
        assert_eq!(setup.texts(owner), [owner]);
    }
    assert!(setup.texts("b") == ["b"] && setup.texts("empty").is_empty());

    setup.notes("b", &["--name=notes"]).expect(0);
    setup.copy("b", "copy");
    for owner in ["b", "a", "copy"] {
        setup.notes(owner, &[]).expect(0);
        assert_eq!(setup.texts(owner), ["a", "b"]);
    }
}

#[test]
fn folders_that_take_a_name_at_once_stay_apart() {
    let owners = ["a", "b", "c", "d"];
    let setup = Setup::with_notes(&owners);
    thread::scope(|scope| {
        for owner in owners {
            scope.spawn(|| setup.notes(owner, &[]));
        }
    });
    let mut synchronized = 0;
    for owner in owners {
        synchronized += usize::from(setup.notes(owner, &[]).code == Some(0));
        assert_eq!(setup.texts(owner), [owner]);
    }
    assert_eq!(synchronized, 1);
}

#[test]
fn folders_that_took_a_name_in_a_partition_stay_apart() {
    let setup = Setup::with_notes(&["a", "b"]);
    let first = setup.notes("a", &[]).expect(0).json()["device"].take();
    // Without the list of devices, `b` sees what it would see in a partition.
    setup.ring(&["delete", "sync/notes"]).expect(0);
    setup.notes("b", &[]).expect(0);
    setup.notes("a", &[]).expect(2);
    let address = setup.node.http().trim_start_matches("http://");
    assert_eq!(send(address, "PATCH", "/v1/keys/sync%2Fnotes", &[], first.as_str().unwrap()).status, 204);
    setup.notes("b", &[]).expect(2).expect_stderr(&[first.as_str().unwrap()]);
    assert!(setup.texts("a") == ["a"] && setup.texts("b") == ["b"]);

    setup.notes("b", &["--name=notes"]).expect(0);
    setup.notes("a", &[]).expect(0);
    assert_eq!(setup.texts("a"), ["a", "b"]);
}

#[test]
fn a_synchronized_folder_does_not_merge_with_a_stranger_on_another_ring() {
    let (one, other) = (Setup::with_notes(&["a"]), Setup::with_notes(&["b"]));
    one.notes("a", &[]).expect(0);
    other.notes("b", &[]).expect(0);
    other.notes(one.at("a").to_str().unwrap(), &[]).expect(2);
    assert_eq!(one.texts("a"), ["a"]);
}
