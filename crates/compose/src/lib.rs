//! Reads a Compose file as the hosts of an experiment.
//!
//! It follows the [Compose specification](https://compose-spec.io), and Docker Compose where that is silent.
//! `docs/compose-keys.md` lists the keys that are read, ignored and refused.

mod dependencies;
mod env_file;
mod environment;
mod error;
mod files;
mod host;
mod indentation;
mod interpolation;
mod keys;
mod lifecycle;
mod mounts;
mod networks;
mod node;
mod notes;
mod paths;
mod project;
mod scalar;
mod service;
mod words;
mod yaml;

use std::path::Path;

pub use error::Error;

/// The services of a Compose file.
#[derive(Clone, Debug, PartialEq)]
pub struct Project {
    /// An object for each active service or replica, in the file's order. There are 1 to 256, and the first has all notes.
    pub hosts: Vec<serde_json::Value>,
}

/// Reads the Compose file `file`, with its `.env` and env files.
///
/// Paths in the result are relative to `folder`, unless the file gives absolute ones. `variables` is the environment, which
/// wins over `.env`.
///
/// # Errors
/// When a file is unreadable or invalid, or asks for what is not supported.
pub fn read(file: &Path, folder: &Path, variables: &dyn Fn(&str) -> Option<String>) -> Result<Project, Error> {
    let hosts = project::read(file, folder, variables).map_err(|error| error.in_file(file))?;
    Ok(Project { hosts: hosts.iter().map(|host| serde_json::json!(host)).collect() })
}
