//! Represents a state as a tree for display, and diffs two trees.

mod changes;
mod debug;
mod encode;

use serde::{Deserialize, Serialize};

pub use changes::changes;
pub use encode::{bytes_text, tree};

/// A structured view of a value. Long lists, maps and strings are truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Tree {
    /// A struct or an enum variant. Tuple fields are named by index.
    Struct {
        /// The name of the type or variant.
        name: String,
        /// The fields in declaration order.
        fields: Vec<(String, Tree)>,
    },
    /// A map.
    Map {
        /// The map's entries up to the size limit, with each key formatted as text.
        entries: Vec<(String, Tree)>,
        /// The number of omitted entries.
        more: u64,
    },
    /// A sequence.
    List {
        /// The first items.
        items: Vec<Tree>,
        /// The number of omitted items.
        more: u64,
    },
    /// Any other value.
    Leaf {
        /// The value as human-readable text.
        text: String,
    },
}

/// The maximum number of paths that [`Tree::differs_from`] returns.
const PATHS_MAX: usize = 500;

impl Tree {
    /// Creates a leaf.
    #[must_use]
    pub fn leaf(text: impl Into<String>) -> Self {
        Self::Leaf { text: text.into() }
    }

    /// Returns the dot-separated paths at which this tree differs from `before`. A segment is a field name, a map key
    /// or a 0-based index. A subtree that was added, removed or changed its kind is reported as one path.
    #[must_use]
    pub fn differs_from(&self, before: &Self) -> Vec<String> {
        let mut paths = Vec::new();
        differ(before, self, &mut Vec::new(), &mut paths);
        paths
    }

    /// Formats the tree on one line, for use as a map key.
    pub(super) fn line(&self) -> String {
        let named = |(name, tree): &(String, Self)| format!("{name}: {}", tree.line());
        let joined = |texts: Vec<String>| texts.join(", ");
        match self {
            Self::Leaf { text } => text.clone(),
            Self::Struct { fields, .. } if fields.iter().all(|(name, _)| name.parse::<u32>().is_ok()) => {
                joined(fields.iter().map(|(_, tree)| tree.line()).collect())
            }
            Self::Struct { fields, .. } => joined(fields.iter().map(named).collect()),
            Self::Map { entries, .. } => joined(entries.iter().map(named).collect()),
            Self::List { items, .. } => joined(items.iter().map(Self::line).collect()),
        }
    }
}

fn differ(before: &Tree, after: &Tree, path: &mut Vec<String>, paths: &mut Vec<String>) {
    if before == after || paths.len() >= PATHS_MAX {
        return;
    }
    match (before, after) {
        (Tree::Struct { name: old, fields: before }, Tree::Struct { name, fields: after }) if old == name => {
            differ_by_name(before, after, path, paths);
        }
        (Tree::Map { entries: before, more: old }, Tree::Map { entries: after, more }) => {
            differ_by_name(before, after, path, paths);
            if old != more {
                paths.push(path.join("."));
            }
        }
        (Tree::List { items: before, more: old }, Tree::List { items: after, more }) => {
            for place in 0..before.len().max(after.len()) {
                path.push(place.to_string());
                differ_if_both(before.get(place), after.get(place), path, paths);
                path.pop();
            }
            if old != more {
                paths.push(path.join("."));
            }
        }
        _ => paths.push(path.join(".")),
    }
}

fn differ_by_name(
    before: &[(String, Tree)],
    after: &[(String, Tree)],
    path: &mut Vec<String>,
    paths: &mut Vec<String>,
) {
    let find = |all: &'_ [(String, Tree)], name: &str| all.iter().position(|(other, _)| other == name);
    for (name, tree) in after {
        path.push(name.clone());
        differ_if_both(find(before, name).map(|place| &before[place].1), Some(tree), path, paths);
        path.pop();
    }
    for (name, _) in before.iter().filter(|(name, _)| find(after, name).is_none()) {
        path.push(name.clone());
        paths.push(path.join("."));
        path.pop();
    }
}

fn differ_if_both(before: Option<&Tree>, after: Option<&Tree>, path: &mut Vec<String>, paths: &mut Vec<String>) {
    match (before, after) {
        (Some(before), Some(after)) => differ(before, after, path, paths),
        _ => paths.push(path.join(".")),
    }
}
