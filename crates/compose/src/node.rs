//! A YAML value with its key and line, and its conversion to the types of the specification.

use std::path::PathBuf;
use std::rc::Rc;

use crate::error::{Error, Result};
use crate::variables::Defaults;

/// The file of a value, with what its texts refer to.
pub(crate) struct Source {
    pub path: PathBuf,
    /// What warnings call it.
    pub name: String,
    /// Where its relative paths start, which for an override file is not its own folder.
    pub folder: PathBuf,
    pub defaults: Rc<Defaults>,
}

#[derive(Clone)]
pub(crate) struct Node {
    /// The key of the value, or of the list that it is in.
    pub key: String,
    pub source: Rc<Source>,
    /// The line of the key, or of the list's item.
    pub line: u32,
    pub value: Value,
    /// Whether YAML takes its text for a number or a Boolean.
    pub is_literal: bool,
    pub tag: Tag,
}

/// Compose's own YAML tags, which say how a value is merged into that of an earlier file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tag {
    None,
    Override,
    Reset,
}

#[derive(Clone)]
pub(crate) enum Value {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(Vec<Node>),
}

impl Node {
    pub(crate) fn error(&self, what: impl Into<String>, advice: impl Into<String>) -> Error {
        Error::new(self.line, what, advice).in_file(&self.source.path)
    }

    /// Another value at the same place.
    pub(crate) fn with_value(&self, value: Value) -> Self {
        let (key, source) = (self.key.clone(), Rc::clone(&self.source));
        Self { key, source, line: self.line, value, is_literal: false, tag: self.tag }
    }

    pub(crate) fn expected(&self, form: &str) -> Error {
        let found = match &self.value {
            Value::Null => "empty".to_owned(),
            Value::Text(text) => format!("\"{text:.80}\""),
            Value::List(_) => "a list".to_owned(),
            Value::Map(_) => "a mapping".to_owned(),
        };
        self.error(format!("{} cannot be {found}", self.key), format!("write {form}"))
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(crate) fn is_map(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    /// The entry of a mapping, unless it is null.
    pub(crate) fn get(&self, key: &str) -> Option<&Node> {
        let Value::Map(entries) = &self.value else { return None };
        entries.iter().find(|entry| entry.key == key && !entry.is_null())
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Value::Map(entries) = &mut self.value else { return None };
        entries.iter_mut().find(|entry| entry.key == key)
    }

    pub(crate) fn remove(&mut self, key: &str) -> Option<Node> {
        let Value::Map(entries) = &mut self.value else { return None };
        Some(entries.remove(entries.iter().position(|entry| entry.key == key)?))
    }

    pub(crate) fn children_mut(&mut self) -> &mut [Node] {
        match &mut self.value {
            Value::List(children) | Value::Map(children) => children,
            _ => &mut [],
        }
    }

    pub(crate) fn to_json(&self) -> serde_json::Value {
        match &self.value {
            Value::Null => serde_json::Value::Null,
            Value::Text(text) => text.parse().ok().filter(|_| self.is_literal).unwrap_or_else(|| text.as_str().into()),
            Value::List(items) => items.iter().map(Node::to_json).collect(),
            Value::Map(entries) => entries.iter().map(|entry| (entry.key.clone(), entry.to_json())).collect(),
        }
    }

    pub(crate) fn count_at(&self, key: &str) -> Result<Option<u32>> {
        self.get(key).map(|node| node.text()?.parse().map_err(|_| node.expected("a whole number"))).transpose()
    }

    pub(crate) fn require(&self, key: &str) -> Result<&Node> {
        self.get(key).ok_or_else(|| self.error(format!("{} has no {key}", self.key), format!("add the key {key}")))
    }

    /// The value itself in a short syntax, and its entry `key` in the long one.
    pub(crate) fn short_or(&self, key: &str) -> Result<&Node> {
        if self.is_map() { self.require(key) } else { Ok(self) }
    }

    pub(crate) fn text(&self) -> Result<&str> {
        match &self.value {
            Value::Text(text) => Ok(text),
            _ => Err(self.expected("a text, in quotes if it contains \": \"")),
        }
    }

    /// The text at `key`. An empty one, as from an unset variable, counts as absent.
    pub(crate) fn text_at(&self, key: &str) -> Result<Option<String>> {
        let text = self.get(key).map(Node::text).transpose()?;
        Ok(text.filter(|text| !text.is_empty()).map(str::to_owned))
    }

    pub(crate) fn flag_at(&self, key: &str) -> Result<Option<bool>> {
        let Some(node) = self.get(key) else { return Ok(None) };
        match node.text()?.to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(Some(true)),
            "false" | "no" | "n" | "off" => Ok(Some(false)),
            _ => Err(node.expected("true or false")),
        }
    }

    pub(crate) fn entries(&self) -> Result<&[Node]> {
        match &self.value {
            Value::Map(entries) => Ok(entries),
            Value::Null => Ok(&[]),
            _ => Err(self.expected("a mapping, with lines of the form \"key: value\"")),
        }
    }

    pub(crate) fn into_entries(self) -> Result<Vec<Node>> {
        self.entries()?;
        Ok(if let Value::Map(entries) = self.value { entries } else { Vec::new() })
    }

    /// The items of a list. Any other value is a list of one.
    pub(crate) fn items(&self) -> &[Node] {
        match &self.value {
            Value::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub(crate) fn items_at(&self, key: &str) -> &[Node] {
        self.get(key).map_or(&[], Node::items)
    }

    pub(crate) fn texts(&self) -> Result<Vec<String>> {
        self.items().iter().map(|item| item.text().map(str::to_owned)).collect()
    }

    pub(crate) fn texts_at(&self, key: &str) -> Result<Vec<String>> {
        self.get(key).map_or(Ok(Vec::new()), Node::texts)
    }

    /// The entries of a mapping that may also be a list of names, each perhaps with a separator and a value.
    pub(crate) fn pairs(&self, separators: &[char]) -> Result<Vec<Node>> {
        if let Value::Map(entries) = &self.value {
            return Ok(entries.clone());
        }
        let pair = |item: &Node| {
            let text = item.text()?;
            let (name, value) = match text.split_once(separators) {
                Some((name, value)) => (name, Value::Text(value.to_owned())),
                None => (text, Value::Null),
            };
            Ok(Node { key: name.to_owned(), value, ..item.clone() })
        };
        self.items().iter().map(pair).collect()
    }

    pub(crate) fn pairs_at(&self, key: &str, separators: &[char]) -> Result<Vec<Node>> {
        self.get(key).map_or(Ok(Vec::new()), |node| node.pairs(separators))
    }
}
