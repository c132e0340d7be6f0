//! `rumormill doctor`, on machines with and without each tool.

use std::path::Path;

use serde_json::json;

use crate::support::{CommandOutput, finish, folder, mock_program, rumormill};

/// Runs it with only the programs in `folder`.
fn doctor(folder: &Path, options: &[&str]) -> CommandOutput {
    let mut command = rumormill(folder);
    finish(command.arg("doctor").args(options).env("PATH", folder).env_remove("RUMORMILL_PYTHON").spawn().unwrap())
}

#[test]
fn a_missing_or_old_tool_blocks_only_the_ways_that_need_it() {
    let folder = folder();
    mock_program(folder.path(), "python3", "echo Python 3.9.2");
    let advice = ["Python 3.9.2 is older than 3.10", "RUMORMILL_PYTHON", "cargo was not found", "docker save"];
    doctor(folder.path(), &[]).expect(1).expect_stdout(&advice);
    let report = doctor(folder.path(), &["--json"]).expect(1).json();
    let lacks: Vec<_> = report["ways_in"].as_array().unwrap().iter().map(|way| &way["lacks"]).collect();
    assert_eq!(json!(lacks), json!([["Python"], [], ["Rust"], ["Python"], ["Rust"], ["Python"], [], []]));

    mock_program(folder.path(), "python3", "echo Python 3.10.0");
    mock_program(folder.path(), "cargo", "echo cargo 1.200.0");
    mock_program(folder.path(), "podman", "echo podman version 5.0");
    doctor(folder.path(), &[]).expect(0).expect_stdout(&["podman version 5.0", "gdb was not found"]);
}
