//! Usage: `mutate FILE..`. Rewrites the files, so that `rumormill-switch` can turn on each of their mutants.
//!
//! It prints the names of the mutants, in the order of their numbers.

mod operators;

use std::fs;

use anyhow::{Context, Result};

fn main() -> Result<()> {
    let mut count = 0;
    for file in std::env::args().skip(1) {
        let source = fs::read_to_string(&file).with_context(|| format!("cannot read {file}"))?;
        let (rewritten, mutants) = operators::mutate(&source, count).with_context(|| format!("cannot parse {file}"))?;
        fs::write(&file, rewritten).with_context(|| format!("cannot write {file}"))?;
        for operators::Mutant { line, column, change } in &mutants {
            println!("{file}:{line}:{column} {change}");
        }
        count += mutants.len();
    }
    Ok(())
}
