//! Why a file was refused.

use std::fmt;
use std::path::Path;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// What is wrong with a Compose file or one of its env files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The path of the file.
    pub file: String,
    /// The line, from 1, unless the whole file is at fault.
    pub line: Option<u32>,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub advice: String,
}

impl Error {
    /// An error whose file [`Self::in_file`] has yet to name.
    pub(crate) fn new(line: impl Into<Option<u32>>, what: impl Into<String>, advice: impl Into<String>) -> Self {
        Self { file: String::new(), line: line.into(), what: what.into(), advice: advice.into() }
    }

    /// Names the file, unless the error comes from another that this one refers to.
    pub(crate) fn in_file(mut self, file: &Path) -> Self {
        if self.file.is_empty() {
            self.file = file.display().to_string();
        }
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.line.map(|line| format!(":{line}")).unwrap_or_default();
        write!(formatter, "{}{line}: {} ({})", self.file, self.what, self.advice)
    }
}

impl std::error::Error for Error {}

/// Advises the known name of which `typed` could be a misspelling, or else `otherwise`.
pub(crate) fn suggest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>, otherwise: &str) -> String {
    const COMPARED_CHARACTERS_MAX: usize = 64;
    let typed: String = typed.to_lowercase().chars().take(COMPARED_CHARACTERS_MAX).collect();
    let distances = known.into_iter().map(|name| (strsim::osa_distance(&typed, name), name));
    match distances.filter(|(distance, name)| *distance <= name.len().div_ceil(3)).min() {
        Some((_, name)) => format!("did you mean {name}?"),
        None => otherwise.to_owned(),
    }
}
