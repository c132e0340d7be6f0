//! Reads a Compose file as the hosts of an experiment.
//!
//! It follows the [Compose specification](https://compose-spec.io), and Docker Compose where that is silent.
//! `docs/reference/compose-keys.md` lists the keys that are read, ignored and refused.
//!
//! Unlike in Compose, unquoted dates and octal escapes in env files stay as written. If any service has an
//! `ipv4_address`, the subnet's broadcast address does not work, and packet captures show `10.0.0.N`.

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
mod secrets;
mod service;
mod words;
mod yaml;

use std::path::Path;

use interpolation::Lookup;
use secrets::Concealer;

pub use error::Error;
pub use secrets::fill as fill_secrets;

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
    read_with(file, folder, variables, Concealer::new(false))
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
    read_with(file, folder, variables, Concealer::new(true))
}

fn read_with(file: &Path, folder: &Path, variables: Lookup, concealer: Concealer) -> Result<Project, Error> {
    let hosts = project::read(file, folder, variables, concealer).map_err(|error| error.in_file(file))?;
    Ok(Project { hosts: hosts.iter().map(|host| serde_json::json!(host)).collect() })
}
