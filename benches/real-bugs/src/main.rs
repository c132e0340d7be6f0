//! Searches unmodified published libraries for their known bugs, and checks that the fixed versions raise no such alarm.
//!
//! Usage: `cargo run --release -- [FILTER..] [OPTION..]`, with the options of [`runner`].

mod catalogue;
mod raft;
mod replica;
#[path = "../../bugs/runner.rs"]
mod runner;
#[cfg(test)]
mod tests;
mod versions;

use rumormill_search::Search;
use rumormill_sim::Settings;

use catalogue::{BUGS, LATEST, Library};
use runner::Version;

fn version(label: &str, (name, subject): Library, settings: fn(u64) -> Settings) -> Version<'static> {
    let search = Box::new(move |seeds| Search::of(subject(), seeds, settings));
    Version { name: format!("{label}/{name}"), is_correct: true, symptoms: &[], search }
}

fn main() {
    let mut versions = Vec::new();
    for bug in BUGS {
        let (label, symptoms) = (format!("bug-{}", bug.number), bug.symptoms);
        versions.push(Version { is_correct: false, symptoms, ..version(&label, bug.buggy, bug.settings) });
        versions.extend(bug.fixed.map(|fixed| Version { symptoms, ..version(&label, fixed, bug.settings) }));
    }
    versions.extend(LATEST.map(|(library, settings)| version("latest", library, settings)));
    runner::run(versions);
}
