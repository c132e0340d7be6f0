//! A command that a plan runs on a host.

use crate::plan::Fault;

/// A plan stores it as the request `run ["cp","a","b"] on_failure=ignore`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HostCommand<'a> {
    /// The whole request.
    pub request: &'a str,
    /// The program and its arguments, as a list in JSON.
    pub words: &'a str,
    /// What it means if the command fails.
    pub on_failure: OnFailure,
}

/// What it means if a plan's command fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OnFailure {
    /// The experiment has not done what it says, so there is no verdict.
    Error,
    /// The service has a bug.
    Violation,
    /// Nothing.
    Ignore,
}

impl<'a> HostCommand<'a> {
    /// Reads a plan's request, if that is a command.
    #[must_use]
    pub fn parse(request: &'a str) -> Option<Self> {
        let rest = request.strip_prefix("run ")?;
        let (words, option) = rest.split_at(rest.rfind(']')? + 1);
        let on_failure = match option {
            "" => OnFailure::Error,
            " on_failure=violation" => OnFailure::Violation,
            " on_failure=ignore" => OnFailure::Ignore,
            _ => return None,
        };
        let has_program = words.trim_start().strip_prefix('[')?.trim_start().starts_with('"');
        has_program.then_some(Self { request, words, on_failure })
    }

    /// Returns the command of a plan's entry, if it has one.
    #[must_use]
    pub fn of(entry: &'a Fault) -> Option<Self> {
        if let Fault::Request { text, .. } = entry { Self::parse(text) } else { None }
    }
}

/// The progress target of a host that runs commands of the plan. While it is not met, the run does not complete.
pub const COMMANDS_ENDED: &str = "commands ended";
