//! Access to the files in `fixtures/`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::support::{folder, root};

pub fn path(name: &str) -> PathBuf {
    root().join("tests/compat/fixtures").join(name)
}

/// The content of a text fixture, without the final line break.
pub fn text(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap().trim_end().into()
}

/// Splits a fixture into rows of words, skipping comments and blank lines. An indented line continues its row.
pub fn rows(name: &str) -> Vec<Vec<String>> {
    let text = text(name).replace("\n ", " ");
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let rows: Vec<_> = lines.map(|line| line.split_whitespace().map(String::from).collect()).collect();
    assert!(!rows.is_empty(), "{name} is empty");
    rows
}

/// Extracts an archive into a temporary directory, which the test may modify.
pub fn unpack(name: &str) -> TempDir {
    let directory = folder();
    unpack_into(name, directory.path());
    directory
}

pub fn unpack_into(name: &str, directory: &Path) {
    let status = Command::new("tar").arg("-xzf").arg(path(name)).current_dir(directory).status().unwrap();
    assert!(status.success(), "tar cannot extract {name}");
}
