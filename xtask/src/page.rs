//! The steps that test the web UI: its unit tests, its committed build and its browser tests.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::command::{PROFILE, Runner, npm, root, target};
use crate::steps::set_full;
use crate::tally::Tally;
use crate::tiers::Selection;

/// The committed build of the web UI, which the lab embeds.
const DIST: &str = "crates/lab-server/dist";

/// Runs the web UI's type check, lints and unit tests.
pub fn check(runner: &mut Runner, tally: &mut Tally) -> Result<bool> {
    runner.read(npm().args(["run", "check"]), |line| tally.read(line))
}

/// Builds the web UI into the target directory and compares it byte for byte with the committed build.
pub fn rebuild(runner: &mut Runner, tally: &mut Tally) -> Result<bool> {
    let fresh = target().join("ui-dist");
    runner.run(npm().args(["run", "build", "--", "--emptyOutDir", "--outDir"]).arg(&fresh))?;
    let committed = files(&root().join(DIST))?;
    let differences = differences(&committed, &files(&fresh)?);
    ensure!(
        differences.is_empty(),
        "{DIST} is out of date; run `npm run build` in ui/ and commit the result:\n{}",
        differences.join("\n")
    );
    runner.print(&format!("{DIST} is up to date: {} files", committed.len()));
    tally.passed += 1;
    Ok(true)
}

/// Runs the browser tests against the binary of the build step. Each test file starts its own lab.
pub fn browser(runner: &mut Runner, tally: &mut Tally, selection: &Selection) -> Result<bool> {
    let files = files(&root().join("ui/test"))?;
    let names: Vec<&str> = files.keys().filter_map(|file| file.strip_suffix(".e2e.mjs")).collect();
    let full = selection.is_full();
    let mut e2e = npm();
    e2e.args(["run", "e2e", "--"]).args(selection.choose("browser", &names, tally)?);
    e2e.env("RUMORMILL_BIN", target().join(PROFILE).join("rumormill"));
    if full {
        let screenshots = target().join("screenshots");
        _ = fs::remove_dir_all(&screenshots); // It may not exist.
        e2e.env("SCREENSHOTS", screenshots);
    }
    runner.read(set_full(&mut e2e, full), |line| tally.read(line))
}

type Files = BTreeMap<String, Vec<u8>>;

/// The files under a directory, keyed by relative path.
fn files(folder: &Path) -> Result<Files> {
    let mut files = Files::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(current) = folders.pop() {
        for entry in fs::read_dir(&current).with_context(|| format!("cannot read {}", current.display()))? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else {
                let name = path.strip_prefix(folder)?.to_string_lossy().into_owned();
                files.insert(name, fs::read(&path)?);
            }
        }
    }
    Ok(files)
}

fn differences(committed: &Files, fresh: &Files) -> Vec<String> {
    let mut differences = Vec::new();
    for (name, bytes) in committed {
        match fresh.get(name) {
            None => differences.push(format!("{name}: no longer built")),
            Some(other) if other != bytes => differences.push(format!("{name}: differs")),
            Some(_) => {}
        }
    }
    differences.extend(fresh.keys().filter(|name| !committed.contains_key(*name)).map(|name| format!("{name}: new")));
    differences
}

#[cfg(test)]
mod tests {
    use super::{Files, differences};

    #[test]
    fn added_removed_and_changed_files_are_reported() {
        let tree = |files: &[(&str, &str)]| -> Files {
            files.iter().map(|(name, text)| ((*name).to_string(), text.as_bytes().to_vec())).collect()
        };
        let committed = tree(&[("a", "1"), ("b", "1"), ("c", "1")]);
        assert!(differences(&committed, &committed).is_empty());
        let fresh = tree(&[("a", "1"), ("b", "2"), ("d", "1")]);
        assert_eq!(differences(&committed, &fresh), ["b: differs", "c: no longer built", "d: new"]);
    }
}
