//! The names that peers have [given themselves](crate::Context::show_name), and their use in descriptions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::plan::words::REQUEST;

/// The maximum number of names. Further peers keep their numbers.
const NAMES_MAX: usize = 1_000;

/// The names of a run's peers. In JSON, an object from peer numbers to names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Names(BTreeMap<u64, String>);

impl Names {
    /// Records the text of a peer's [`LABEL`](crate::trace::LABEL) note.
    pub fn insert(&mut self, peer: impl Into<u64>, name: &str) {
        let peer = peer.into();
        if !name.is_empty() && (self.0.len() < NAMES_MAX || self.0.contains_key(&peer)) {
            self.0.insert(peer, name.replace(char::is_control, " "));
        }
    }

    /// Returns a peer's name, if it has one.
    #[must_use]
    pub fn get(&self, peer: impl Into<u64>) -> Option<&str> {
        self.0.get(&peer.into()).map(String::as_str)
    }

    /// Iterates over the peers that have names, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &str)> {
        self.0.iter().map(|(peer, name)| (*peer, name.as_str()))
    }

    /// Returns what to call a peer: `db`, or `peer 3` if it has no name, or `db (peer 3)` if it shares its name.
    #[must_use]
    pub fn of(&self, peer: impl Into<u64>) -> String {
        let peer = peer.into();
        match self.get(peer) {
            None => format!("peer {peer}"),
            Some(name) if self.iter().any(|other| other.0 != peer && other.1 == name) => {
                format!("{name} (peer {peer})")
            }
            Some(name) => name.into(),
        }
    }

    /// Replaces `peer 1` and `peers 1, 2` in the description of a fault. What the user wrote stays as it is: a request,
    /// a parameter's value, and anything in double quotes or backticks.
    #[must_use]
    pub fn in_fault(&self, text: &str) -> String {
        let (mut named, mut rest) = (String::new(), text);
        while let Some(first) = rest.chars().next() {
            if let Some((list, after)) = self.leading_peers(rest) {
                named += &list;
                rest = after;
                continue;
            }
            let kept = match first {
                _ if rest.starts_with(REQUEST) || rest.starts_with(" is now ") => rest.len(),
                '"' | '`' => quoted_length(rest, first),
                _ => first.len_utf8(),
            };
            named += &rest[..kept];
            rest = &rest[kept..];
        }
        named
    }

    /// Returns a violation's text, followed by the names of the peers that it gives by number. The text may be the user's
    /// or a program's, so it is not changed.
    #[must_use]
    pub fn in_violation(&self, text: &str) -> String {
        let peers = super::named_peers(text).into_iter().filter(|peer| text.contains(&format!("peer {peer}")));
        let legend = Vec::from_iter(peers.filter_map(|peer| Some(format!("peer {peer} is {}", self.get(peer)?))));
        // Several lines are a program's output, whose peers are not the simulator's.
        if legend.is_empty() || text.contains('\n') { text.into() } else { format!("{text} ({})", legend.join(", ")) }
    }

    /// If the text begins with peers of which one has a name, returns their names and the rest of the text.
    fn leading_peers<'a>(&self, text: &'a str) -> Option<(String, &'a str)> {
        let list = text.strip_prefix("peers ");
        let (first, mut rest) = leading_number(list.or_else(|| text.strip_prefix("peer "))?)?;
        let mut peers = vec![first];
        while let Some((peer, after)) = list.and(rest.strip_prefix(", ")).and_then(leading_number) {
            peers.push(peer);
            rest = after;
        }
        let has_name = peers.iter().any(|peer| self.0.contains_key(peer));
        has_name.then(|| (Vec::from_iter(peers.iter().map(|&peer| self.of(peer))).join(", "), rest))
    }
}

fn leading_number(text: &str) -> Option<(u64, &str)> {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    Some((text[..text.len() - rest.len()].parse().ok()?, rest))
}

/// Returns the length in bytes of the quotation with which the text begins.
fn quoted_length(text: &str, quote: char) -> usize {
    let mut letters = text.char_indices().skip(1);
    while let Some((index, letter)) = letters.next() {
        if letter == quote {
            return index + 1;
        } else if letter == '\\' {
            letters.next();
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_simulators_own_words_get_names() {
        let names = Names([(1, "a".into()), (2, "b".into()), (3, "w".into()), (4, "w".into())].into());
        for (text, expected) in [
            ("partition: peer 2 | peers 1, 9 | peers 10, 11", "partition: b | a, peer 9 | peers 10, 11"),
            ("peer 1 is asked: greet peer 2", "a is asked: greet peer 2"),
            (r#"the fault point "é\" peer 1" fires at peer 3"#, r#"the fault point "é\" peer 1" fires at w (peer 3)"#),
            ("leader is now peer 1", "leader is now peer 1"),
        ] {
            assert_eq!(names.in_fault(text), expected);
        }
        assert_eq!(names.in_violation("peer 2 and node 1 lead"), "peer 2 and node 1 lead (peer 2 is b)");
    }
}
