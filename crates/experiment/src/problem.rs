//! User-facing errors in an experiment or its parameter values, with their location.

use std::fmt;

use serde::{Deserialize, Serialize};

// The released `Problem` can get no field for its kind, so this file both writes and reads these words.
const NO_SUCH_PARAMETER: &str = " has no such parameter";
const DID_YOU_MEAN: &str = "did you mean ";

/// A user-facing error, with its location and a suggested fix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The parameter or option concerned, such as `messages`; `None` if the error concerns the file or the run.
    pub field: Option<String>,
    /// The experiment file concerned.
    pub file: Option<String>,
    /// The 1-based line in the file or in the field's text.
    pub line: Option<u32>,
    /// The 1-based column, in characters.
    pub column: Option<u32>,
    /// The error message.
    pub message: String,
    /// A suggested fix, if it is not obvious.
    pub next: Option<String>,
}

impl Problem {
    /// Creates a problem without a location.
    #[must_use]
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), ..Self::default() }
    }

    /// Creates a problem with the message of an error.
    #[must_use]
    pub fn of(error: impl std::error::Error) -> Self {
        Self::new(error.to_string())
    }

    /// Creates a problem that refers to a parameter or option.
    #[must_use]
    pub fn field(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { field: Some(field.into()), ..Self::new(message) }
    }

    /// Creates the problem that an experiment has no parameter of this name, but only the `known` ones.
    pub(crate) fn unknown_parameter(name: &str, experiment: &str, known: &[&str]) -> Self {
        let next = match did_you_mean(name, known.iter().copied()) {
            Some(meant) => format!("{DID_YOU_MEAN}{meant}?"),
            None => format!("available: {}", known.join(", ")),
        };
        Self::field(name, format!("{experiment}{NO_SUCH_PARAMETER}")).next(next)
    }

    /// Whether its field is a parameter that the experiment lacks.
    #[doc(hidden)]
    #[must_use]
    pub fn is_unknown_parameter(&self) -> bool {
        self.message.ends_with(NO_SUCH_PARAMETER)
    }

    /// Returns the parameter that it then suggests.
    #[doc(hidden)]
    #[must_use]
    pub fn meant_parameter(&self) -> Option<&str> {
        self.next.as_deref()?.strip_prefix(DID_YOU_MEAN)?.strip_suffix('?')
    }

    /// Sets the line and column.
    #[must_use]
    pub fn at(self, line: u32, column: u32) -> Self {
        Self { line: Some(line), column: Some(column), ..self }
    }

    /// Sets the suggested fix.
    #[must_use]
    pub fn next(self, next: impl Into<String>) -> Self {
        Self { next: Some(next.into()), ..self }
    }

    /// Sets the file.
    #[must_use]
    pub fn in_file(self, file: impl Into<String>) -> Self {
        Self { file: Some(file.into()), ..self }
    }
}

/// Formats as `messages: line 1, column 14: expected ... (for example: ...)`, or as `flood.star:3:5: ...` for a file.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(file) = &self.file {
            write!(f, "{file}:")?;
            if let Some(line) = self.line {
                write!(f, "{line}:")?;
                self.column.iter().try_for_each(|column| write!(f, "{column}:"))?;
            }
            write!(f, " ")?;
        }
        if let Some(field) = &self.field {
            write!(f, "{field}: ")?;
        }
        if let (None, Some(line), Some(column)) = (&self.file, self.line, self.column) {
            write!(f, "line {line}, column {column}: ")?;
        }
        write!(f, "{}", self.message)?;
        match &self.next {
            Some(next) => write!(f, " ({next})"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Problem {}

/// A non-empty list of problems.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Problems(pub Vec<Problem>);

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self(vec![problem])
    }
}

/// Formats one problem per line.
impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, problem) in self.0.iter().enumerate() {
            write!(f, "{}{problem}", if index == 0 { "" } else { "\n" })?;
        }
        Ok(())
    }
}

impl std::error::Error for Problems {}

/// Returns the known name with the smallest edit distance to `typed`, if it is close enough to be a typo.
#[must_use]
pub fn did_you_mean<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // The cost of a comparison grows with the length of what was typed.
    const COMPARED_CHARACTERS_MAX: usize = 64;
    let typed: String = typed.chars().take(COMPARED_CHARACTERS_MAX).collect();
    known
        .into_iter()
        .map(|name| (strsim::levenshtein(&typed, name), name))
        .filter(|&(distance, name)| distance <= 1 + name.len() / 3)
        .min()
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_displays_its_location_message_and_fix() {
        let problem = Problem::field("messages", "expected an expression after \"==\"").at(1, 14);
        let problem = problem.next("for example: 100 if peerid == 1 else 0");
        let expected = "messages: line 1, column 14: expected an expression after \"==\" \
                    (for example: 100 if peerid == 1 else 0)";
        assert_eq!(problem.to_string(), expected);
        assert_eq!(Problem::new("broken").at(3, 5).in_file("a.star").to_string(), "a.star:3:5: broken");
    }

    #[test]
    fn did_you_mean_suggests_closest_name() {
        assert_eq!(did_you_mean("flod", ["flood", "flood-faults", "ring"]), Some("flood"));
        assert_eq!(did_you_mean("flood-fautls", ["flood", "flood-faults", "ring"]), Some("flood-faults"));
        assert_eq!(did_you_mean("zebra", ["flood", "ring"]), None);
    }
}
