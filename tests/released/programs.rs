//! The templates and examples of the last release still compile, the templates' tests pass, and the experiments resolve.
//!
//! `programs.tar.gz` has them as released, and the program of the guide "Find a bug" with its fix. The
//! examples call today's `postcard`.
//! Change a file in it only by an upgrade step of the changelog.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

// The tokio template's test names its service as a crate.
extern crate self as my_service;

use std::fs;
use std::path::Path;

use rumormill::prelude::{ParameterError, Parameters};
use rumormill_experiment::Experiment;
use tokio_service::{Client, serve};

include!(concat!(env!("OUT_DIR"), "/modules.rs"));

/// The function that the examples expect at the root of their crate.
fn bug<B: Copy>(parameters: &Parameters, known: &[(B, &str)]) -> Result<Option<B>, ParameterError> {
    rumormill::core::parameters::choice(parameters, "bug", known)
}

#[test]
fn the_released_experiments_resolve() {
    let mut folders = vec![Path::new(env!("OUT_DIR")).to_owned()];
    let mut resolved = 0;
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "star") {
                let source = fs::read_to_string(&path).unwrap();
                Experiment::read("released", source, Some(path)).unwrap();
                resolved += 1;
            }
        }
    }
    assert!(resolved >= 20, "{resolved}");
}
