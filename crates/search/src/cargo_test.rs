//! Runs a test as a lock-step child process, so that `rumormill` can run a protocol that has no binary of its own.
//!
//! A saved counterexample names its test. `rumormill` runs that test with an extra test filter. The filter matches no
//! test, but tells the test's search to serve its protocol to the parent process instead of searching.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::{Case, CaseError};

/// The prefix of the test filter, whose full form is `rumormill-serve=TYPE/PROPERTY`.
pub(crate) const SERVE: &str = "rumormill-serve=";

/// The test that saved a counterexample.
#[derive(Serialize, Deserialize)]
pub struct CargoTest {
    /// The Cargo package.
    pub package: String,
    /// The test's path, such as `tests::agreement`.
    pub name: String,
    /// Whether the test was built without debug assertions.
    #[serde(default)]
    release: bool,
    /// The package's folder, if the counterexample was saved outside of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<PathBuf>,
}

impl CargoTest {
    /// Returns the test that is running on this thread. `saved_in` is the canonical folder of its counterexample.
    pub(crate) fn running(saved_in: &Path) -> Option<Self> {
        let name = std::thread::current().name().filter(|name| *name != "main")?.into();
        let folder = Path::new(&std::env::var("CARGO_MANIFEST_DIR").ok()?).canonicalize().ok();
        let folder = folder.filter(|folder| !saved_in.starts_with(folder) && folder.to_str().is_some());
        Some(Self { package: std::env::var("CARGO_PKG_NAME").ok()?, name, release: !cfg!(debug_assertions), folder })
    }

    /// Returns `target/PROFILE/failures` if this is a test executable: `target/PROFILE/build/PACKAGE/HASH/out/NAME`.
    pub(crate) fn scratch_folder() -> Option<PathBuf> {
        let executable = std::env::current_exe().ok()?;
        let build = executable.parent().filter(|folder| folder.ends_with("out"))?.ancestors().nth(3)?;
        if build.ends_with("build") { Some(build.with_file_name("failures")) } else { None }
    }

    /// Returns the command that runs this test as a child process serving the protocol of `case`.
    ///
    /// # Errors
    /// When the test's name starts with `-`, so that it would be parsed as an option.
    pub fn command(&self, case: &Case) -> Result<Vec<String>, CaseError> {
        if self.name.starts_with('-') {
            return Err(CaseError::TestName(self.name.clone()));
        }
        let [protocol, property] = [case.protocol.as_deref(), case.property()].map(Option::unwrap_or_default);
        let package = format!("--package={}", self.package);
        let filter = format!("{SERVE}{protocol}/{property}");
        let mut words = vec!["cargo", "test", "--quiet", "--tests", "--no-fail-fast", &package];
        if self.release {
            words.push("--release");
        }
        words.extend(["--", "--exact", "--include-ignored", "--nocapture", &self.name, &filter]);
        Ok(words.into_iter().map(String::from).collect())
    }
}
