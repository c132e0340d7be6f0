//! Reads a Compose file as the hosts of an experiment.
//!
//! It follows the [Compose specification](https://compose-spec.io), and Docker Compose where that is silent.
//! `docs/reference/compose-keys.md` lists the keys that are read, ignored and refused.
//!
//! Unlike in Compose, unquoted dates and octal escapes in env files stay as written. If any service has an
//! `ipv4_address`, the subnet's broadcast address does not work, and packet captures show `10.0.0.N`.

mod dependencies;
mod discovery;
mod env_file;
mod environment;
mod error;
mod files;
mod host;
mod indentation;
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

use secrets::Concealer;

pub use error::Error;
pub use options::{Options, Setting};
pub use secrets::fill as fill_secrets;

/// The services of a Compose file.
#[derive(Clone, Debug, PartialEq)]
pub struct Project {
    /// An object for each active service or replica, in the file's order. There are 1 to 256, and the first has all notes.
    pub hosts: Vec<serde_json::Value>,
}

/// The services of a Compose file, and its settings for Rumormill.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Stack {
    /// See [`Project::hosts`].
    pub hosts: Vec<serde_json::Value>,
    /// What the top-level `x-rumormill` has besides [`Options::KEYS`].
    pub settings: Vec<Setting>,
    /// The variables of the environment that the files read, apart from credentials and those of every login.
    pub variables: Vec<String>,
}

/// Reads the Compose file `file`, with its override file, `.env` and env files.
///
/// Paths in the result are relative to `folder`, unless the file gives absolute ones. `variables` is the environment, which
/// wins over `.env`.
///
/// # Errors
/// When a file is unreadable or invalid, or asks for what is not supported.
pub fn read(file: &Path, folder: &Path, variables: &dyn Fn(&str) -> Option<String>) -> Result<Project, Error> {
    let stack = project::read(file, folder, variables, &Options::default(), Concealer::new(false));
    Ok(Project { hosts: stack.map_err(|error| error.in_file(file))?.hosts })
}

/// Like [`read`], but the hosts have only the names of secrets, and of variables that look like credentials.
/// [`fill_secrets`] puts in their values.
///
/// # Errors
/// As for [`read`].
pub fn read_without_secrets(
    file: &Path,
    folder: &Path,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<Project, Error> {
    Ok(Project { hosts: read_stack(file, folder, variables, &Options::default())?.hosts })
}

/// Like [`read_without_secrets`], with the options of a command line.
///
/// # Errors
/// As for [`read`], and when an option names no service of the file.
pub fn read_stack(
    file: &Path,
    folder: &Path,
    variables: &dyn Fn(&str) -> Option<String>,
    options: &Options,
) -> Result<Stack, Error> {
    project::read(file, folder, variables, options, Concealer::new(true)).map_err(|error| error.in_file(file))
}
