//! The result of a command, and its exit code.

use rumormill_experiment::{Problem, Problems};

/// The exit status of a command.
pub enum Exit {
    /// Exit code 0.
    Success,
    /// Exit code 1: the command ran and has reported a failed run or a violated property.
    Failed,
    /// Exit code 130: the user interrupted the command.
    Interrupted,
    /// A command-specific exit code.
    Code(u8),
}

/// The exit code of a check that found no failure, but has too little evidence to count as a pass.
pub(crate) const INCONCLUSIVE: Exit = Exit::Code(3);

/// The error of a command, classified by exit code.
pub enum Failure {
    /// Invalid usage or input: exit code 2.
    Input(anyhow::Error),
    /// The command failed while it ran: exit code 1.
    Run(anyhow::Error),
}

/// The result of a command.
pub type CommandResult = Result<Exit, Failure>;

impl Failure {
    /// Wraps a usage or input error.
    pub fn input(error: impl Into<anyhow::Error>) -> Self {
        Self::Input(error.into())
    }

    /// Wraps a runtime error.
    pub fn run(error: impl Into<anyhow::Error>) -> Self {
        Self::Run(error.into())
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::input(problem)
    }
}

impl From<Problems> for Failure {
    fn from(problems: Problems) -> Self {
        Self::input(problems)
    }
}
