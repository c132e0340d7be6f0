//! How an image asks to be run.

use std::time::Duration;

/// The defaults of a container. What the image does not state is empty.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Config {
    /// The program and its first arguments.
    pub entrypoint: Vec<String>,
    /// The remaining arguments, or the whole command if there is no entry point.
    pub command: Vec<String>,
    /// Variables, each as `NAME=value`.
    pub environment: Vec<String>,
    /// The folder in which the program starts.
    pub working_dir: String,
    /// `USER` or `USER:GROUP`, by name or by number.
    pub user: String,
    /// The folders whose data outlives a container, sorted.
    pub volumes: Vec<String>,
    /// The signal that asks the program to stop, such as `SIGINT`.
    pub stop_signal: String,
    /// How to tell that the program works.
    pub health_check: Option<HealthCheck>,
}

/// A command that exits with 0 if its container works.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct HealthCheck {
    /// The program and its arguments. `CMD-SHELL` is already replaced by a call of the shell.
    pub command: Vec<String>,
    /// The time between two checks.
    pub interval: Option<Duration>,
    /// The time after which a check has failed.
    pub timeout: Option<Duration>,
}

/// Which failures of a [`HealthCheck`] do not count.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct HealthTolerance {
    /// The number of failures in a row that make a container unhealthy.
    pub retries: Option<u32>,
    /// The time that a container has for its start.
    pub start_period: Option<Duration>,
    /// The time between two checks in that period.
    pub start_interval: Option<Duration>,
}
