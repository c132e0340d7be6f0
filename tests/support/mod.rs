//! Shared helpers for tests of the real binary: starting it, reading its output and terminating it.
#![allow(dead_code, reason = "each test binary uses a part of this")]

pub mod disk;
pub mod hosts;
pub mod http;
pub mod lab;
pub mod processes;
pub mod project;
mod running;

use std::ffi::OsStr;
use std::io::Read;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

pub use running::Running;
use serde_json::Value;

/// The exit code and output of a finished command.
#[derive(Debug)]
pub struct CommandOutput {
    /// The exit code, or `None` if a signal killed the process.
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl CommandOutput {
    /// Parses standard output as one JSON document.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error} in the output of {self:#?}"))
    }

    /// Asserts the exit code, and prints all output on a mismatch.
    #[track_caller]
    pub fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{self:#?}");
        self
    }

    /// Asserts that standard output contains all of `words`, and no traceback frame from the `rumormill` package.
    #[track_caller]
    pub fn expect_stdout(self, words: &[&str]) {
        assert!(words.iter().all(|word| self.out.contains(word)), "no {words:?} in {self:#?}");
        assert!(!self.out.contains("<rumormill"), "{self:#?}");
    }

    /// Asserts that standard error contains all of `words` and no panic.
    #[track_caller]
    pub fn expect_stderr(self, words: &[&str]) -> Self {
        for word in words {
            assert!(self.err.contains(word), "no {word:?} in {self:#?}");
        }
        assert!(!self.err.contains("panicked"), "{self:#?}");
        self
    }
}

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

/// Returns a command that runs the binary under test in this folder.
pub fn rumormill(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rumormill"));
    command.current_dir(folder).env("NO_COLOR", "1").env_remove("RUST_LOG").env_remove("RUST_BACKTRACE");
    command.env_remove("RUMORMILL_TOKEN");
    // The cache says where a saved failure was last run. With a shared one, a test could replay another test's copy.
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("caches").join(std::process::id().to_string());
    command.env("RUMORMILL_CACHE", cache);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs the binary in this folder, and waits for it.
pub fn run<I: AsRef<OsStr>>(folder: &Path, arguments: impl IntoIterator<Item = I>) -> CommandOutput {
    let mut command = rumormill(folder);
    command.args(arguments);
    finish(command.spawn().unwrap())
}

/// Waits for a child process to exit, and collects its output.
pub fn finish(mut child: Child) -> CommandOutput {
    let read = |mut pipe: Box<dyn Read + Send>| {
        thread::spawn(move || {
            let mut bytes = Vec::new();
            pipe.read_to_end(&mut bytes).unwrap();
            String::from_utf8(bytes).unwrap()
        })
    };
    let out = read(Box::new(child.stdout.take().unwrap()));
    let err = read(Box::new(child.stderr.take().unwrap()));
    // Just below nextest's limit, so that a hung command is reported with its output.
    let limit = Duration::from_secs(rumormill_test_kit::scaled(280, 10_780));
    let ended = eventually(limit, || child.try_wait().unwrap());
    if ended.is_none() {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let (out, err) = (out.join().unwrap(), err.join().unwrap());
    match ended {
        Some(status) => CommandOutput { code: status.code(), out, err },
        None => panic!("still running after {limit:?}\nstdout: {out}\nstderr: {err}"),
    }
}

/// Retries `attempt` until it returns a value or `limit` has passed.
pub fn eventually<T>(limit: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        if let Some(value) = attempt() {
            return Some(value);
        }
        if start.elapsed() > limit {
            return None;
        }
        thread::sleep(Duration::from_millis(20));
    }
}

/// Whether `condition` becomes true before `limit` has passed.
#[must_use]
pub fn within(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    eventually(limit, || condition().then_some(())).is_some()
}

/// Creates an executable shell script in `folder`, and returns a `PATH` on which it comes first.
pub fn mock_program(folder: &Path, name: &str, script: &str) -> String {
    std::fs::write(folder.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
    std::fs::set_permissions(folder.join(name), std::fs::Permissions::from_mode(0o700)).unwrap();
    format!("{}:{}", folder.display(), std::env::var("PATH").unwrap())
}

pub fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

/// The only file or folder in `parent`.
#[track_caller]
pub fn only_entry(parent: &Path) -> PathBuf {
    let folders: Vec<PathBuf> = std::fs::read_dir(parent).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(folders.len(), 1, "{folders:?}");
    folders[0].clone()
}
