//! The Compose files, images and saved failures of containers of 977f1a26.
//!
//! The image is packed from this machine's programs, so its digest need not be the one that the failure names.

use std::fs;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::support::{CommandOutput, finish, root, rumormill};
use crate::{fields, fixture};

const FAILURES: [&str; 2] = ["failures/compose-seed-1.star", "failures/compose-seed-1.json"];

/// The files of `compose.tar.gz`, with their image and a cache of their own.
struct Ledger(TempDir);

impl Ledger {
    fn new() -> Self {
        let directory = fixture::unpack("compose.tar.gz");
        let mut pack = Command::new("python3");
        pack.arg(root().join("examples/compose/pack.py"));
        pack.arg(directory.path().join("images/shell.tar"));
        pack.args(["--tag=shell:1", "--program=sh", "--program=sleep"]);
        assert!(pack.status().unwrap().success(), "cannot pack the image");
        Self(directory)
    }

    fn run(&self, command_line: &str) -> CommandOutput {
        let mut command = rumormill(self.0.path());
        command.env("RUMORMILL_CACHE", self.0.path().join("cache"));
        command.args(command_line.split(' '));
        finish(command.spawn().unwrap())
    }

    /// A saved failure ignores changes to its Compose file, so the fix is a mounted file.
    fn fix(&self) {
        fs::write(self.0.path().join("app/atomic"), "").unwrap();
    }
}

#[test]
fn a_saved_failure_violates_its_assertion_until_it_is_fixed() {
    let ledger = Ledger::new();
    for file in FAILURES {
        let report = ledger.run(&format!("run {file} --no-record --json")).expect(1).json();
        let violation = &report["violations"][0];
        assert_eq!(violation["property"], "assertions", "{file}: {report:#}");
        assert!(violation.to_string().contains("No money is lost"), "{file}: {report:#}");
    }
    ledger.fix();
    for file in FAILURES {
        ledger.run(&format!("run {file} --no-record")).expect(0);
    }
}

#[test]
fn every_parameter_of_a_compose_file_is_accepted() {
    let limits = "--duration 2s --commands 1 --settle 1s --within 1m";
    let faults = "--crashes --power-cuts --clock-skew --set nemesis=false";
    Ledger::new().run(&format!("run compose.yaml --seed 7 --no-record {limits} {faults}")).expect(0);
}

#[test]
fn every_argument_of_a_host_with_an_image_is_accepted() {
    let ledger = Ledger::new();
    fs::copy(fixture::path("images.star"), ledger.0.path().join("images.star")).unwrap();
    ledger.run("logs images.star by-name").expect(0).expect_stdout(&["mounted in /work"]);
}

#[test]
fn image_json_retains_all_released_fields() {
    let ledger = Ledger::new();
    ledger.run(&format!("run {} --no-record", FAILURES[0])).expect(1);
    assert!(ledger.0.path().join("cache").is_dir(), "RUMORMILL_CACHE was ignored");

    let listed = ledger.run("images --json").expect(0).json();
    assert_has_fields(&listed, "cache:s images[]{ bytes:n digest:s names[]:s }");
    let cleared = ledger.run("images --clear --json").expect(0).json();
    assert_has_fields(&cleared, "cache:s freed_bytes:n");
}

/// `released` has the notation of `json.txt`.
fn assert_has_fields(document: &Value, released: &str) {
    let words: Vec<String> = released.split(' ').map(String::from).collect();
    let mut found = fields::Fields::new();
    fields::of_value(&mut found, "", document);
    assert!(fields::parse(&words).is_subset(&found), "no {released} in {document:#}");
}
