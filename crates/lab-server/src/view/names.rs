//! Interns the names seen in a run as small integers.

use std::collections::HashMap;

/// Maximum number of names per table; further names map to [`OTHER`].
pub const NAMES_MAX: usize = 255;

/// The placeholder for all names beyond [`NAMES_MAX`].
pub const OTHER: &str = "other";

/// Names are truncated to this number of characters, so that the web UI can display them.
const NAME_CHARS_MAX: usize = 64;

/// A table of names (such as communities, message kinds or targets), in order of first appearance.
#[derive(Clone, Debug, Default)]
pub struct Names {
    list: Vec<String>,
    numbers: HashMap<String, u8>,
    last: u8,
}

impl Names {
    /// Returns the index of `name`, adding the name if it is new.
    pub fn number(&mut self, name: &str) -> u8 {
        if self.list.get(usize::from(self.last)).is_some_and(|last| last == name) {
            return self.last;
        }
        self.last = match self.numbers.get(name) {
            Some(&number) => number,
            None => self.add(name),
        };
        self.last
    }

    /// Returns the names, by index.
    #[must_use]
    pub fn list(&self) -> &[String] {
        &self.list
    }

    fn add(&mut self, name: &str) -> u8 {
        let name = if self.list.len() < NAMES_MAX { shorten(name) } else { OTHER };
        if let Some(&number) = self.numbers.get(name) {
            return number;
        }
        // The last index is reserved for OTHER, so this fits in a byte.
        let number = self.list.len() as u8;
        self.list.push(name.to_owned());
        self.numbers.insert(name.to_owned(), number);
        number
    }
}

fn shorten(name: &str) -> &str {
    name.char_indices().nth(NAME_CHARS_MAX).map_or(name, |(end, _)| &name[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_indices_are_stable_and_bounded() {
        let mut names = Names::default();
        for round in 0..2 {
            for name in 0..1000 {
                let number = usize::from(names.number(&format!("kind-{name}")));
                assert_eq!(number, name.min(NAMES_MAX), "round {round}");
            }
        }
        assert_eq!(names.list().len(), NAMES_MAX + 1);
        assert_eq!(names.list()[NAMES_MAX], OTHER);
    }

    #[test]
    fn a_long_name_is_truncated_at_a_character_boundary() {
        let mut names = Names::default();
        names.number(&"ü".repeat(1000));
        assert_eq!(names.list()[0].chars().count(), NAME_CHARS_MAX);
    }
}
