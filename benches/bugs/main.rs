//! Searches for the bugs that we have injected into protocols.
//!
//! Usage: `cargo xtask bench bugs [FILTER..] [OPTION..]`, with the options of [`runner`] and these:
//!
//! | Option | Meaning |
//! |-|-|
//! | `--save` | write what `--explain` prints to `counterexamples/`, from where the tests replay the slow bugs |
//! | `--deep` | search for the bugs of `benches/deep` instead |
//! | `--exhaustive=S` | instead check each version exhaustively for S seconds |

mod catalogue;
mod runner;

use std::time::{Duration, Instant};

use rumormill_search::{Exhaustive, Verdict};

use catalogue::{counterexample_file, deep_systems, systems};
use runner::{Version, has_flag, option};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Prints what an exhaustive check with the default budgets finds or proves.
fn check_exhaustively(version: &Version<'_>, seconds: f64) {
    let (began, check) = (Instant::now(), Exhaustive::of((version.search)(0..=0)));
    let result = match check.time_budget(Duration::from_secs_f64(seconds)).memory_limit(8 << 30).run() {
        Ok(Verdict { violation: Some(path), unfinished: Some((extent, _)), counterexample, peers, .. }) => {
            let timing = if counterexample.is_some() { "" } else { ", without a real timing" };
            let steps = path.steps.len();
            format!("{peers} peers violate {} in {steps} steps with {}{timing}", path.property, extent.budgets)
        }
        Ok(verdict) if version.is_correct => format!("\n{verdict}"),
        Ok(verdict) => {
            format!("not found with {} peers, in {} sets of budgets", verdict.peers, verdict.completed.len())
        }
        Err(error) => error.to_string(),
    };
    println!("{} after {:.1} s: {result}", version.name, began.elapsed().as_secs_f64());
}

fn main() {
    let systems = if has_flag("--deep") { deep_systems() } else { systems() };
    let mut versions = Vec::new();
    for system in &systems {
        for &bug in system.bugs.iter().chain(&["none"]) {
            let name = format!("{}/{bug}", system.name);
            let search = Box::new(move |seeds| system.search(bug, seeds));
            versions.push(Version { name, is_correct: bug == "none", symptoms: &[], search });
        }
    }
    if let Some(seconds) = option("exhaustive") {
        runner::select(&mut versions);
        for version in &versions {
            check_exhaustively(version, seconds);
        }
        return;
    }
    let saves = has_flag("--save");
    assert!(!saves || has_flag("--explain"), "--save needs --explain");
    for (name, failure) in runner::run(versions) {
        if saves && let Some((system, bug)) = name.split_once('/') {
            let file = counterexample_file(system, bug);
            std::fs::write(&file, &failure.json).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        }
    }
}
