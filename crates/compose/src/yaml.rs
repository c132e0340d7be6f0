//! Parses YAML into a tree of bounded size, with aliases and merge keys resolved.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use granit_parser::{Event, Parser, ScalarStyle, StrInput};

use crate::error::{Error, Result};
use crate::node::{Node, Source, Tag, Value};
use crate::scalar;

/// Deeper values are refused, so that recursion over the tree is safe.
const DEPTH_MAX: usize = 64;
/// A project that takes more memory, with all copies for anchors, aliases and `extends`, is refused.
const TREE_BYTES_MAX: usize = 32 << 20;
const MERGE_KEY: &str = "<<";
const ROOT_KEY: &str = "the file";

/// Returns the documents that are not empty.
pub(crate) fn parse(text: &str, source: Rc<Source>, budget: &mut Budget) -> Result<Vec<Node>> {
    let mut builder = Builder { parser: Parser::new_from_str(text), anchors: BTreeMap::new(), source, budget };
    let mut documents = Vec::new();
    while let Some(document) = builder.node(ROOT_KEY, 0)? {
        documents.extend(Some(document).filter(|document| !document.is_null()));
    }
    Ok(documents)
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    source: Rc<Source>,
    budget: &'a mut Budget,
}

impl<'a> Builder<'a> {
    /// The start of the next value and its line, unless the collection or the file ends.
    fn event(&mut self) -> Result<Option<(Event<'a>, u32)>> {
        for parsed in &mut self.parser {
            let (event, span) = parsed.map_err(|error| {
                let advice = "check quotes, aliases and indentation, and replace tabs and no-break spaces";
                Error::new(error.marker().line() as u32, format!("invalid YAML: {}", error.info()), advice)
            })?;
            match event {
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } | Event::StreamEnd { .. } => break,
                event => return Ok(Some((event, span.start.line() as u32))),
            }
        }
        Ok(None)
    }

    fn node(&mut self, key: &str, depth: usize) -> Result<Option<Node>> {
        let Some((event, line)) = self.event()? else { return Ok(None) };
        self.budget.charge(key.len(), depth, line)?;
        let mut is_literal = false;
        let (value, anchor, tag) = match event {
            Event::Scalar { value: text, style, anchor_id, tag, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let is_text = !is_plain || tag.as_ref().is_some_and(|tag| tag.suffix() == "str");
                is_literal = !is_text && scalar::is_literal(&text);
                let value = if is_text { Value::Text(text.into_owned()) } else { scalar::resolve(&text) };
                (value, anchor_id, tag)
            }
            Event::SequenceStart { anchor_id, tag, .. } => (self.list(key, depth + 1)?, anchor_id, tag),
            Event::MappingStart { anchor_id, tag, .. } => (self.map(depth + 1)?, anchor_id, tag),
            Event::Alias { anchor_id, .. } => {
                return Ok(Some(Node { key: key.into(), line, ..self.alias(anchor_id, depth, line)? }));
            }
            _ => return Ok(None),
        };
        let (tag, value) = match tag.as_ref().map(|tag| tag.suffix()) {
            Some("reset") => (Tag::Reset, Value::Null),
            Some("override") => (Tag::Override, value),
            _ => (Tag::None, value),
        };
        let node = Node { key: key.to_owned(), source: Rc::clone(&self.source), line, value, is_literal, tag };
        if anchor != 0 {
            self.budget.charge_copy(&node, depth, line)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn alias(&mut self, anchor: usize, depth: usize, line: u32) -> Result<Node> {
        let Some(node) = self.anchors.get(&anchor).cloned() else {
            return Err(Error::new(line, "an alias refers to a value that contains it", "write it out"));
        };
        self.budget.charge_copy(&node, depth, line)?;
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
            let key = self.key(event, line)?;
            let Some(node) = self.node(&key, depth)? else { break };
            if key == MERGE_KEY {
                merges.push(node);
            } else if keys.insert(node.key.clone()) {
                entries.push(Node { line, ..node });
            } else {
                return Err(Error::new(line, format!("{key} appears twice"), "remove one of them"));
            }
        }
        // By YAML's rule for merges, the mapping's own keys win, and then those of earlier sources. But Compose removes
        // a key with `!reset` first, so that it only takes away what an earlier file has.
        let resets = entries.iter().enumerate().filter(|(_, entry)| entry.tag == Tag::Reset);
        let mut resets = BTreeMap::from_iter(resets.map(|(index, entry)| (entry.key.clone(), index)));
        for source in merges.iter().flat_map(Node::items) {
            for entry in source.entries()? {
                if let Some(index) = resets.remove(&entry.key) {
                    entries[index] = Node { tag: Tag::Override, ..entry.clone() };
                } else if keys.insert(entry.key.clone()) {
                    entries.push(entry.clone());
                }
            }
        }
        Ok(Value::Map(entries))
    }

    fn key(&mut self, event: Event<'_>, line: u32) -> Result<String> {
        match event {
            Event::Scalar { value: text, anchor_id: 0, .. } => Ok(text.into_owned()),
            Event::Scalar { value: text, anchor_id: anchor, .. } => {
                let (key, source) = (text.to_string(), Rc::clone(&self.source));
                let value = Value::Text(key.clone());
                self.anchors.insert(anchor, Node { key, source, line, value, is_literal: false, tag: Tag::None });
                Ok(text.into_owned())
            }
            Event::Alias { anchor_id, .. } => Ok(self.alias(anchor_id, 0, line)?.text()?.to_owned()),
            _ => Err(Error::new(line, "a key is not a text", "put a value that starts with { in quotes")),
        }
    }
}

/// The memory that the trees of a project have taken.
#[derive(Default)]
pub(crate) struct Budget {
    bytes: usize,
}

impl Budget {
    pub(crate) fn charge_copy(&mut self, node: &Node, depth: usize, line: u32) -> Result<()> {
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
            let what = format!("the project expands to more than {} MiB", TREE_BYTES_MAX >> 20);
            return Err(Error::new(line, what, "use fewer aliases within anchors, or extend smaller services"));
        }
        Ok(())
    }
}
