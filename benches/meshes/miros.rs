//! The in-process event throughput of a chart in Python's miros.

use std::path::Path;
use std::process::{Command, Stdio};

const SCRIPT: &str = include_str!("miros.py");

/// Measures and prints the throughput, or reports that miros is not installed.
pub fn print() {
    let default_python = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/miros/bin/python");
    let python = std::env::var_os("RUMORMILL_MIROS").map_or(default_python, Into::into);
    let output = Command::new(python).args(["-c", SCRIPT]).stdin(Stdio::null()).stderr(Stdio::null()).output();
    match output.ok().filter(|output| output.status.success()) {
        Some(output) => {
            println!(
                "miros takes {} events a second within one process",
                String::from_utf8_lossy(&output.stdout).trim()
            )
        }
        None => eprintln!("skipped: there is no Python with miros; `cargo xtask test --ci --only install` installs it"),
    }
}
