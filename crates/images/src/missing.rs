//! The error for a name that no image has. Errors travel as texts, so it has one spelling and one parser.

use std::fmt;

const BEFORE_FOLDER: &str = "not found in ";
const BEFORE_COMMAND: &str = "; pull or build it, and save it with `mkdir -p images && ";
const BEFORE_SIGHTING: &str = "\n  ";

/// An image that has yet to be pulled or built.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Missing {
    /// Where its archive would be.
    pub folder: String,
    /// The `docker save` that puts it there.
    pub command: String,
    /// What was found instead.
    pub seen: Vec<String>,
}

impl Missing {
    /// Recognizes it in an error of `Cache::open`.
    pub fn parse(error: &str) -> Option<Self> {
        let (folder, rest) = error.split_once(BEFORE_FOLDER)?.1.split_once(BEFORE_COMMAND)?;
        let (command, seen) = rest.split_once('`')?;
        let seen = seen.split(BEFORE_SIGHTING).skip(1).map(String::from).collect();
        Some(Self { folder: folder.into(), command: command.into(), seen })
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{BEFORE_FOLDER}{}{BEFORE_COMMAND}{}`", self.folder, self.command)?;
        self.seen.iter().try_for_each(|line| write!(formatter, "{BEFORE_SIGHTING}{line}"))
    }
}
