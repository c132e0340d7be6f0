//! Helpers that the tests of several crates share.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod openapi;
mod ports;
pub mod world;

use std::io::Write as _;
use std::path::PathBuf;

pub use openapi::assert_openapi;
pub use ports::reserve_address;

/// Flood experiments for the tests of the workbench crates, which have no built-in experiments of their own.
pub const FLOOD_EXPERIMENTS: &[(&str, &str)] = &[
    ("flood", include_str!("../experiments/flood.star")),
    ("flood-faults", include_str!("../experiments/flood-faults.star")),
];

/// What to tell someone whose test lacks a tool.
pub const HOW_TO_INSTALL: &str = "`cargo xtask test --full --only install` installs the tools of all tests";

/// Cargo's target directory, into which `cargo xtask test` installs tools.
#[must_use]
pub fn target_folder() -> PathBuf {
    profile_folder().parent().unwrap().into()
}

/// The folder of the running test's profile, which has the binaries and `examples`.
#[must_use]
pub fn profile_folder() -> PathBuf {
    // A test's executable is TARGET/PROFILE/build/PACKAGE/HASH/out/NAME.
    std::env::current_exe().unwrap().ancestors().nth(5).unwrap().into()
}

/// Returns a path in [`target_folder`], and fails the calling test if nothing is installed there.
#[must_use]
#[track_caller]
pub fn installed(path: &str) -> PathBuf {
    let path = target_folder().join(path);
    assert!(path.exists(), "{} is missing; {HOW_TO_INSTALL}", path.display());
    path
}

/// Returns whether the processor lacks protection keys, and then marks the calling test as skipped.
#[must_use]
pub fn skips_without_protection_keys() -> bool {
    let features = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let lacks_them = !features.split_whitespace().any(|feature| feature == "ospke");
    if lacks_them {
        skip("the processor has no protection keys");
    }
    lacks_them
}

/// Marks the calling test as skipped in the `cargo xtask test` report. The caller should then return.
///
/// This is only for what no package has: other people's files, and a processor's features. A test whose tool is missing
/// fails.
pub fn skip(reason: &str) {
    let line = format!("{}\t{reason}\n", std::thread::current().name().unwrap_or("unnamed test"));
    eprint!("skipped: {line}");
    if let Some(path) = std::env::var_os("RUMORMILL_SKIPPED") {
        let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path).unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}

/// Whether the tests run under `cargo xtask test --full`.
#[must_use]
pub fn is_full() -> bool {
    std::env::var_os("RUMORMILL_FULL").is_some()
}

/// Returns `full` under `cargo xtask test --full`, and `usual` otherwise.
#[must_use]
pub fn scaled<T>(usual: T, full: T) -> T {
    if is_full() { full } else { usual }
}

/// The first eighth of these seeds, or all of them under `cargo xtask test --full`.
pub fn seeds(all: impl Iterator<Item = u64> + Clone) -> impl Iterator<Item = u64> + Clone {
    let count = all.clone().count();
    all.take(scaled(count.div_ceil(8), count))
}
