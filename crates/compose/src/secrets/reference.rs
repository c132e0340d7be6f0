//! What stands in place of a secret, and says where to find it.
//!
//! | Reference | Value |
//! |-|-|
//! | `{secret:NAME}` | a variable of the environment |
//! | `{secret:NAME@FILE}` | a variable of an env file |
//! | `{secret:NAME#2}`, `{secret:NAME#2@FILE}` | the second credential in such a variable, such as a URL's password |
//! | `{secret:NAME@written:FILE}` | one of the [literals](super::literals) of a Compose file or an experiment file |

pub(crate) const OPENING: &str = "{secret:";

/// Precedes the path of an env file in the format `raw`.
pub(crate) const RAW: &str = "raw:";

/// Separates env files that are read together.
pub(crate) const BETWEEN_FILES: &str = "|";

/// Precedes the path of a file that has a literal.
pub(super) const WRITTEN: &str = "written:";

/// The parts of what stands between [`OPENING`] and the closing brace.
#[derive(Clone, Copy)]
pub(super) struct Reference<'a> {
    pub name: &'a str,
    /// Which credential of the variable, from 1. `None` is its whole value.
    pub number: Option<usize>,
    pub file: Option<&'a str>,
}

impl<'a> Reference<'a> {
    pub(super) fn parse(text: &'a str) -> Self {
        let (name, file) = match text.split_once('@') {
            Some((name, file)) => (name, Some(file)),
            None => (text, None),
        };
        match name.split_once('#') {
            Some((name, number)) => Self { name, number: number.parse().ok(), file },
            None => Self { name, number: None, file },
        }
    }

    /// The file of a literal.
    pub(super) fn written_in(self) -> Option<&'a str> {
        self.file?.strip_prefix(WRITTEN)
    }

    pub(super) fn without_braces(self) -> String {
        let number = self.number.map(|number| format!("#{number}")).unwrap_or_default();
        let file = self.file.map(|file| format!("@{file}")).unwrap_or_default();
        format!("{}{number}{file}", self.name)
    }

    pub(super) fn in_braces(self) -> String {
        format!("{OPENING}{}}}", self.without_braces())
    }
}
