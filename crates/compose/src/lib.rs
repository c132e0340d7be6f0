//! Reads a Compose file as the hosts of an experiment.
//!
//! It follows the [Compose specification](https://compose-spec.io), and Docker Compose where that is silent.
//! `docs/reference/compose-keys.md` lists the keys that are read, ignored and refused.
//!
//! Unlike in Compose, unquoted dates and octal escapes in env files stay as written. If any service has an
//! `ipv4_address`, the subnet's broadcast address does not work, and packet captures show `10.0.0.N`.
#![warn(clippy::disallowed_methods)]

mod dependencies;
mod discovery;
mod env_file;
mod environment;
mod error;
mod files;
mod har;
mod host;
mod interpolation;
mod keys;
mod lifecycle;
mod load;
mod merge;
mod mounts;
mod networks;
mod node;
mod notes;
mod obstacles;
mod options;
mod paths;
mod project;
mod scalar;
mod secrets;
mod service;
mod variables;
mod words;
mod yaml;

use std::path::Path;

pub use error::Error;
pub use options::{Options, Setting};
pub use secrets::{Literals, Secret, Secrets, Sources, fill as fill_secrets, masks_of_variables};

/// The services of a Compose file, and its settings for Rumormill.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Stack {
    /// An object for each active service or replica, in the file's order. There are 1 to 200, and the first has all notes.
    pub hosts: Vec<serde_json::Value>,
    /// What the top-level `x-rumormill` has besides [`Options::KEYS`].
    pub settings: Vec<Setting>,
    /// The variables of the environment that the files read, apart from credentials and those of every login.
    pub variables: Vec<String>,
    /// Whether the environment has each variable that the files read. Those that an env file supplies are left out.
    pub is_set: std::collections::BTreeMap<String, bool>,
}

/// Reads the Compose file `file`, with its override file, `.env` and env files.
///
/// Paths in the result are relative to `folder`, unless the file gives absolute ones. `variables` is the environment, which
/// wins over `.env`. The hosts have references in place of secrets, and [`fill_secrets`] puts in their values.
///
/// # Errors
/// When a file is unreadable or invalid, or asks for what is not supported, or an option names no service of the file.
pub fn read(
    file: &Path,
    folder: &Path,
    variables: &dyn Fn(&str) -> Option<String>,
    options: &Options,
) -> Result<Stack, Error> {
    project::read(file, folder, variables, options).map_err(|error| error.in_file(file))
}
