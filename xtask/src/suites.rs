//! The workspace's test binaries, as Cargo describes them without building any.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::command::{Runner, cargo, root};

/// One test binary.
pub struct Suite {
    /// nextest's binary id: `PACKAGE` for a library's unit tests, and `PACKAGE::NAME` for integration tests.
    pub id: String,
    pub package: String,
    /// Its root module, relative to the checkout.
    pub source: PathBuf,
}

impl Suite {
    pub fn all() -> Result<Vec<Self>> {
        let metadata = Runner::default().output(cargo().args(["metadata", "--format-version=1", "--no-deps"]))?;
        let metadata: Value = serde_json::from_str(&metadata)?;
        let mut suites = Vec::new();
        for package in metadata["packages"].as_array().context("Cargo lists no packages")? {
            let targets = package["targets"].as_array().into_iter().flatten();
            for target in targets.filter(|target| target["test"] == true) {
                suites.push(Self::of(package, target).with_context(|| format!("unexpected target {target}"))?);
            }
        }
        Ok(suites)
    }

    fn of(package: &Value, target: &Value) -> Option<Self> {
        let package = package["name"].as_str()?;
        let name = target["name"].as_str()?;
        let id = match target["kind"][0].as_str()? {
            "lib" => package.into(),
            "test" => format!("{package}::{name}"),
            kind => format!("{package}::{kind}/{name}"),
        };
        let source = Path::new(target["src_path"].as_str()?).strip_prefix(root()).ok()?;
        Some(Self { id, package: package.into(), source: source.into() })
    }

    /// Counts the tests in the source of a suite that is not built. Those that one macro generates count as one.
    pub fn written_tests(&self) -> Result<u64> {
        let mut source = root().join(&self.source);
        if source.ends_with("lib.rs") || source.ends_with("main.rs") {
            source.pop();
        }
        test_attributes(&source).with_context(|| format!("cannot read {}", source.display()))
    }
}

fn test_attributes(path: &Path) -> Result<u64> {
    if path.is_dir() {
        return fs::read_dir(path)?.map(|entry| test_attributes(&entry?.path())).sum();
    }
    // The tests in the templates of `rumormill new` belong to the crates that it generates.
    let is_template = path.ancestors().any(|folder| folder.ends_with("src/new") && Some(folder) != path.parent());
    if is_template || path.extension().is_none_or(|extension| extension != "rs") {
        return Ok(0);
    }
    let is_attribute = |line: &&str| line.starts_with("#[test]") || line.starts_with("#[tokio::test");
    Ok(fs::read_to_string(path)?.lines().map(str::trim).filter(is_attribute).count() as u64)
}
