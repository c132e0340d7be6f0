//! Runs madsim as a separate program, because all its dependencies must be built with `--cfg madsim`.

use std::path::Path;
use std::process::{Command, Output};

/// Builds the program in `benches/madsim` if necessary, and runs one workload.
pub fn run(load: &str, peers: u32) -> std::io::Result<Output> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("madsim");
    Command::new(env!("CARGO"))
        .args(["run", "--quiet", "--release", "--manifest-path"])
        .arg(folder.join("Cargo.toml"))
        .arg("--target-dir")
        .arg(folder.join("../../target/benches-madsim"))
        .args(["--", load, &peers.to_string()])
        .env("RUSTFLAGS", "--cfg madsim")
        .output()
}
