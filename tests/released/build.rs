//! Unpacks the released programs, and declares those in Rust as modules.

use std::error::Error;
use std::fmt::Write;
use std::process::Command;
use std::{env, fs};

const MODULES: [(&str, &str); 6] = [
    ("examples", "examples/src/lib.rs"),
    ("extensions", "examples/extensions/mod.rs"),
    ("find_a_bug", "find_a_bug.rs"),
    ("template", "template/src/lib.rs"),
    ("tokio_service", "tokio/src/lib.rs"),
    ("tokio_template", "tokio/tests/simulation.rs"),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=programs.tar.gz");
    let folder = env::var("OUT_DIR")?;
    if !Command::new("tar").args(["-xzf", "programs.tar.gz", "-C", &folder]).status()?.success() {
        return Err("tar cannot extract programs.tar.gz".into());
    }
    let mut modules = String::new();
    for (name, file) in MODULES {
        writeln!(
            modules,
            "#[allow(warnings, clippy::unwrap_used)]\n#[path = {:?}]\nmod {name};",
            format!("{folder}/{file}")
        )?;
    }
    Ok(fs::write(format!("{folder}/modules.rs"), modules)?)
}
