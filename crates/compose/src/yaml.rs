//! Parses YAML into a tree of bounded size, with aliases and merge keys resolved.

use std::collections::{BTreeMap, BTreeSet};

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

use crate::error::{Error, Result};
use crate::node::{Node, Value};
use crate::scalar;

/// Deeper values are refused, so that recursion over the tree is safe.
const DEPTH_MAX: usize = 64;
/// A tree that takes more memory, with all copies for anchors and aliases, is refused.
const TREE_BYTES_MAX: usize = 32 << 20;
const MERGE_KEY: &str = "<<";
const ROOT_KEY: &str = "the file";

pub(crate) fn parse(text: &str) -> Result<Node> {
    let mut builder = Builder { parser: Parser::new_from_str(text), anchors: BTreeMap::new(), bytes: 0 };
    let mut root = None;
    while let Some(document) = builder.node(ROOT_KEY, 0)? {
        let line = document.line;
        if !document.is_null() && root.replace(document).is_some() {
            return Err(Error::new(line, "a second YAML document is not supported", crate::keys::FLATTEN));
        }
    }
    root.ok_or_else(|| Error::new(None, "the file is empty", "add the key services"))
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    bytes: usize,
}

impl<'a> Builder<'a> {
    /// The start of the next value and its line, unless the collection or the file ends.
    fn event(&mut self) -> Result<Option<(Event<'a>, u32)>> {
        for parsed in &mut self.parser {
            let (event, span) = parsed.map_err(|error| {
                let advice = "check quotes and indentation, and replace tabs and no-break spaces";
                Error::new(error.marker().line() as u32, format!("invalid YAML: {}", error.info()), advice)
            })?;
            match event {
                Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => {}
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
                event => return Ok(Some((event, span.start.line() as u32))),
            }
        }
        Ok(None)
    }

    fn node(&mut self, key: &str, depth: usize) -> Result<Option<Node>> {
        let Some((event, line)) = self.event()? else { return Ok(None) };
        self.charge(key.len(), depth, line)?;
        let (value, anchor, tag) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                let is_text = style != ScalarStyle::Plain || tag.as_ref().is_some_and(|tag| tag.suffix == "str");
                let value = if is_text { Value::Text(text.into_owned()) } else { scalar::resolve(&text) };
                (value, anchor, tag)
            }
            Event::SequenceStart(anchor, tag) => (self.list(key, depth + 1)?, anchor, tag),
            Event::MappingStart(anchor, tag) => (self.map(depth + 1)?, anchor, tag),
            Event::Alias(anchor) => (self.alias(anchor, depth, line)?.value, 0, None),
            _ => return Ok(None),
        };
        // Compose's own tag `!reset` removes a value that was merged in.
        let is_reset = tag.is_some_and(|tag| tag.suffix == "reset");
        let node = Node { key: key.to_owned(), line, value: if is_reset { Value::Null } else { value } };
        if anchor != 0 {
            self.charge_copy(&node, depth, line)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn alias(&mut self, anchor: usize, depth: usize, line: u32) -> Result<Node> {
        let Some(node) = self.anchors.get(&anchor).cloned() else {
            return Err(Error::new(line, "an alias refers to a key or to a value that contains it", "write it out"));
        };
        self.charge_copy(&node, depth, line)?;
        Ok(node)
    }

    fn list(&mut self, key: &str, depth: usize) -> Result<Value> {
        let items = std::iter::from_fn(|| self.node(key, depth).transpose());
        items.collect::<Result<_>>().map(Value::List)
    }

    fn map(&mut self, depth: usize) -> Result<Value> {
        let mut entries = Vec::new();
        let mut merges = Vec::new();
        let mut keys = BTreeSet::new();
        while let Some((event, line)) = self.event()? {
            let Event::Scalar(key, ..) = event else {
                return Err(Error::new(line, "a key is not a text", "put a value that starts with { in quotes"));
            };
            let Some(node) = self.node(&key, depth)? else { break };
            if key == MERGE_KEY {
                merges.push(node);
            } else if keys.insert(node.key.clone()) {
                entries.push(Node { line, ..node });
            } else {
                return Err(Error::new(line, format!("{key} appears twice"), "remove one of them"));
            }
        }
        // By YAML's rule for merges, the mapping's own keys win, and then those of earlier sources.
        for source in merges.iter().flat_map(Node::items) {
            entries.extend(source.entries()?.iter().filter(|entry| keys.insert(entry.key.clone())).cloned());
        }
        Ok(Value::Map(entries))
    }

    fn charge_copy(&mut self, node: &Node, depth: usize, line: u32) -> Result<()> {
        self.charge(node.key.len(), depth, line)?;
        match &node.value {
            Value::Null => Ok(()),
            Value::Text(text) => self.charge(text.len(), depth, line),
            Value::List(children) | Value::Map(children) => {
                children.iter().try_for_each(|child| self.charge_copy(child, depth + 1, line))
            }
        }
    }

    /// Counts a node against both limits.
    fn charge(&mut self, text_bytes: usize, depth: usize, line: u32) -> Result<()> {
        if depth > DEPTH_MAX {
            return Err(Error::new(line, format!("values are nested more than {DEPTH_MAX} deep"), "flatten them"));
        }
        self.bytes += size_of::<Node>() + text_bytes;
        if self.bytes > TREE_BYTES_MAX {
            let what = format!("the file expands to more than {} MiB", TREE_BYTES_MAX >> 20);
            return Err(Error::new(line, what, "use fewer aliases within anchors"));
        }
        Ok(())
    }
}
