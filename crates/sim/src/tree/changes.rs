//! Formats trees and their differences for an explanation.

use std::fmt;

use rumormill_core::explanation::Change;

use super::Tree;
use crate::recording::text_within;

/// A changed list is shown in full, rather than as a diff, if its text has at most this many characters.
const SHORT: usize = 30;

/// Formats the tree on one line.
impl fmt::Display for Tree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_tuple = self.is_tuple();
        let (name, [open, close], more) = match self {
            Self::Leaf { text } => return f.write_str(text),
            Self::Struct { name, .. } => (name.as_str(), if is_tuple { ["(", ")"] } else { ["{", "}"] }, 0),
            Self::Map { more, .. } => ("", ["{", "}"], *more),
            Self::List { more, .. } => ("", ["[", "]"], *more),
        };
        let items = if let Self::List { items, .. } = self { items.as_slice() } else { &[] };
        let fields = self.fields().iter().map(|(key, tree)| ((!is_tuple).then_some(key), tree));
        write!(f, "{name}{open}")?;
        for (index, (key, tree)) in fields.chain(items.iter().map(|tree| (None, tree))).enumerate() {
            f.write_str(if index > 0 { ", " } else { "" })?;
            key.iter().try_for_each(|key| write!(f, "{key}: "))?;
            tree.fmt(f)?;
        }
        if more > 0 { write!(f, " … {more} more{close}") } else { f.write_str(close) }
    }
}

impl Tree {
    /// Returns the fields of a struct or the entries of a map.
    pub fn fields(&self) -> &[(String, Self)] {
        match self {
            Self::Struct { fields, .. } | Self::Map { entries: fields, .. } => fields,
            _ => &[],
        }
    }

    /// Returns the field of a struct, or the entry of a map, with this name.
    pub fn field(&self, name: &str) -> Option<&Self> {
        self.fields().iter().find(|(known, _)| known == name).map(|(_, tree)| tree)
    }

    fn is_tuple(&self) -> bool {
        matches!(self, Self::Struct { fields, .. } if fields.first().is_some_and(|(name, _)| name == "0"))
    }

    /// Returns the path of `field`, given this tree's `path`. The only field of a newtype adds no segment.
    pub fn path_of(&self, path: &str, field: &str) -> String {
        match path {
            _ if self.is_tuple() && self.fields().len() == 1 => path.into(),
            "" => field.into(),
            _ if field.contains(' ') => format!("{path}.({field})"),
            _ => format!("{path}.{field}"),
        }
    }

    /// Returns whether both trees are maps, or the same struct or variant.
    pub fn has_shape_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Struct { name, .. }, Self::Struct { name: other, .. }) => name == other,
            both => matches!(both, (Self::Map { .. }, Self::Map { .. })),
        }
    }
}

/// Appends the differences between two versions of the field at `path`.
pub fn changes(path: &str, before: Option<&Tree>, after: Option<&Tree>, all: &mut Vec<Change>) {
    let change = |before, after| Change { path: if path.is_empty() { "state" } else { path }.into(), before, after };
    let is_short =
        || before.iter().chain(&after).all(|tree| text_within(&format_args!("{tree}"), SHORT).len() <= SHORT);
    match before.zip(after) {
        _ if before == after => {}
        // Some states, such as a Python peer's, have no fields until the peer starts. List every field as new.
        Some((Tree::Leaf { .. }, new)) if path.is_empty() && !new.fields().is_empty() && !new.is_tuple() => {
            new.fields().iter().for_each(|(name, field)| changes(name, None, Some(field), all));
        }
        Some((old, new)) if old.has_shape_of(new) && !(new.is_tuple() && is_short()) => {
            let removed = old.fields().iter().filter(|(name, _)| new.field(name).is_none());
            for (name, _) in new.fields().iter().chain(removed) {
                changes(&new.path_of(path, name), old.field(name), new.field(name), all);
            }
        }
        Some((Tree::List { items: old, .. }, Tree::List { items: new, .. })) if old != new && !is_short() => {
            let start = old.iter().zip(new).take_while(|(old, new)| old == new).count();
            let (old, new) = (&old[start..], &new[start..]);
            let end = old.iter().rev().zip(new.iter().rev()).take_while(|(old, new)| old == new).count();
            let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);
            if old.len() == new.len() && old.iter().zip(new).all(|(old, new)| old.has_shape_of(new)) {
                for (index, (old, new)) in (start..).zip(old.iter().zip(new)) {
                    changes(format!("{path}.{index}").trim_start_matches('.'), Some(old), Some(new), all);
                }
            } else {
                let text = |items: &[Tree]| items.iter().map(Tree::to_string).reduce(|all, item| all + ", " + &item);
                all.push(Change { path: format!("{path}[{start}..]"), before: text(old), after: text(new) });
            }
        }
        _ => all.push(change(before.map(Tree::to_string), after.map(Tree::to_string))),
    }
}
