//! Finds and reads the project's files.

use std::fs;
use std::path::{Path, PathBuf};

pub fn root() -> &'static Path {
    // This file is built as part of crates/rumormill.
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

/// Folders with build output, installed packages or recordings.
const NOT_OURS: [&str; 6] = ["target", "node_modules", ".git", "dist", "runs", "corpus"];

/// Returns the files below `folder` whose names end with one of `endings`, sorted and relative to the checkout.
pub fn files(folder: &str, endings: &[&str]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        let Ok(entries) = fs::read_dir(&folder) else { continue };
        for path in entries.map(|entry| entry.unwrap().path()) {
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if path.is_symlink() {
                continue; // its target is listed separately
            }
            if path.is_dir() {
                if !NOT_OURS.contains(&name.as_str()) {
                    folders.push(path);
                }
            } else if endings.iter().any(|ending| name.ends_with(ending)) {
                files.push(path.strip_prefix(root()).unwrap().to_path_buf());
            }
        }
    }
    files.sort();
    files
}

pub fn text(file: &Path) -> String {
    fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Returns the numbered lines of a Rust file, without comments and without the trailing test module.
pub fn product_code(text: &str) -> Vec<(usize, &str)> {
    let mut code = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if line.trim() == "#[cfg(test)]" && text.lines().nth(index + 1).is_some_and(|next| next.ends_with('{')) {
            break;
        }
        let line = line.split("//").next().unwrap_or_default();
        if !line.trim().is_empty() {
            code.push((index + 1, line));
        }
    }
    code
}
