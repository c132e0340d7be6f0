//! Merges a value into an earlier one, by the section "Merge and override" of the specification.
//!
//! Mounts with one target, and the like, stay twice in their list. The code that reads the list keeps the last.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Result;
use crate::node::{Node, Tag, Value};

/// A place in a file at which some keys have rules of their own.
#[derive(Clone, Copy)]
pub(crate) enum Level {
    Top,
    Services,
    Service,
    HealthCheck,
    Other,
}

impl Level {
    fn at(self, key: &str) -> Self {
        match (self, key) {
            (Self::Top, "services") => Self::Services,
            (Self::Services, _) => Self::Service,
            (Self::Service, "healthcheck") => Self::HealthCheck,
            _ => Self::Other,
        }
    }
}

/// Merges two mappings. The result has the place of `later`.
pub(crate) fn mappings(earlier: Node, later: Node, level: Level) -> Result<Node> {
    let mut entries = earlier.into_entries()?;
    let indexes = BTreeMap::from_iter(entries.iter().enumerate().map(|(index, entry)| (entry.key.clone(), index)));
    let place = later.with_value(Value::Null);
    for entry in later.into_entries()? {
        match indexes.get(&entry.key) {
            Some(&index) => {
                let earlier = std::mem::replace(&mut entries[index], place.clone());
                entries[index] = values(earlier, entry, level)?;
            }
            None => entries.push(entry),
        }
    }
    Ok(Node { value: Value::Map(entries), ..place })
}

/// Merges two entries of a mapping at `level`.
fn values(earlier: Node, later: Node, level: Level) -> Result<Node> {
    match (level, later.key.as_str()) {
        _ if later.tag != Tag::None || earlier.is_null() => Ok(later),
        (Level::Service, "command" | "entrypoint") | (Level::HealthCheck, "test") => Ok(later),
        _ if later.is_null() => Ok(earlier),
        (Level::Service, "environment") => environments(&earlier, &later),
        (Level::Service, "depends_on") => mappings(conditions(&earlier)?, conditions(&later)?, Level::Other),
        (Level::Service, "networks") => mappings(as_mapping(&earlier)?, as_mapping(&later)?, Level::Other),
        (Level::Service, "extra_hosts") => extra_hosts(&earlier, &later),
        (Level::Service, "env_file" | "tmpfs") => Ok(lists(&earlier, &later)),
        (_, key) => match (&earlier.value, &later.value) {
            (Value::Map(_), Value::Map(_)) => {
                let level = level.at(key);
                mappings(earlier, later, level)
            }
            (Value::List(_), Value::List(_)) => Ok(lists(&earlier, &later)),
            _ => Ok(later),
        },
    }
}

fn as_mapping(names: &Node) -> Result<Node> {
    Ok(names.with_value(Value::Map(names.pairs(&[])?)))
}

/// A name without a value also replaces an earlier one, since it asks for the shell's variable.
fn environments(earlier: &Node, later: &Node) -> Result<Node> {
    let mut entries = later.pairs(&['='])?;
    // Compose's `!reset` finds no name in a list.
    entries.retain(|entry| entry.tag != Tag::Reset || earlier.is_map());
    let replaced = BTreeSet::from_iter(entries.iter().map(|entry| entry.key.clone()));
    entries.splice(..0, earlier.pairs(&['='])?.into_iter().filter(|entry| !replaced.contains(&entry.key)));
    Ok(later.with_value(Value::Map(entries)))
}

/// A name in a list has Compose's defaults, which replace an earlier condition.
fn conditions(dependencies: &Node) -> Result<Node> {
    let mut mapping = as_mapping(dependencies)?;
    for entry in mapping.children_mut().iter_mut().filter(|_| !dependencies.is_map()) {
        let defaults = [("condition", "service_started"), ("required", "true")];
        let default =
            |(key, text): (&str, &str)| Node { key: key.into(), ..entry.with_value(Value::Text(text.into())) };
        entry.value = Value::Map(defaults.map(default).into());
    }
    Ok(mapping)
}

/// A name can have several addresses, so only `!reset` and `!override` remove an entry.
fn extra_hosts(earlier: &Node, later: &Node) -> Result<Node> {
    let mut entries = later.pairs(&['=', ':'])?;
    let tagged = entries.iter().filter(|entry| entry.tag != Tag::None);
    let removed = BTreeSet::from_iter(tagged.map(|entry| entry.key.clone()));
    entries.splice(..0, earlier.pairs(&['=', ':'])?.into_iter().filter(|entry| !removed.contains(&entry.key)));
    Ok(later.with_value(Value::Map(entries)))
}

/// Appends the items. A text that both have keeps its first position, but takes the later place, where paths start.
fn lists(earlier: &Node, later: &Node) -> Node {
    let mut items = earlier.items().to_vec();
    let texts = earlier.items().iter().enumerate().filter_map(|(index, item)| Some((item.text().ok()?, index)));
    let indexes = BTreeMap::from_iter(texts);
    for item in later.items() {
        let is_same = |index: &&usize| items[**index].source.folder == item.source.folder;
        match item.text().ok().and_then(|text| indexes.get(text)).filter(is_same) {
            // Of two mounts at one target, the last counts.
            Some(&index) if later.key != "volumes" => items[index] = item.clone(),
            _ => items.push(item.clone()),
        }
    }
    later.with_value(Value::List(items))
}

/// Removes the tags once they have had their effect, and with them the values of `!reset`.
pub(crate) fn settle(node: &mut Node) {
    node.tag = Tag::None;
    if let Value::List(children) | Value::Map(children) = &mut node.value {
        children.retain(|child| child.tag != Tag::Reset);
        for child in children {
            settle(child);
        }
    }
}
