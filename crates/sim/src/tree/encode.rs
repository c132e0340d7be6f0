//! Serializes any value as a tree of bounded size.

use serde::ser::{self, Serialize};

use super::Tree;

/// The maximum number of items shown of one list or map.
pub(super) const ITEMS_MAX: usize = 100;

const NODES_MAX: usize = 4_000;

pub(super) const DEPTH_MAX: usize = 24;

/// The maximum number of characters shown of a string.
const TEXT_MAX: usize = 500;

/// The maximum number of bytes shown of a byte string.
const BYTES_MAX: usize = 64;

/// With its feature `arbitrary_precision`, `serde_json` passes a number as a struct of this name.
const JSON_NUMBER: &str = "$serde_json::private::Number";

/// Converts a value to a tree. If serialization fails, the tree is a leaf with the error.
pub fn tree<T: Serialize + ?Sized>(value: &T) -> Tree {
    let mut seen = Seen::default();
    let encoder = Encoder { seen: &mut seen, depth: 0, is_in_bytes: false };
    value.serialize(encoder).unwrap_or_else(|EncodeError(why)| Tree::leaf(format!("({why})")))
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct EncodeError(String);

impl ser::Error for EncodeError {
    fn custom<T: std::fmt::Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

struct Encoder<'a> {
    seen: &'a mut Seen,
    depth: usize,
    /// Whether the value continues a list of bytes. A byte's leaf is then left empty, since the list becomes one leaf.
    is_in_bytes: bool,
}

/// State shared by all the encoders that build one tree.
#[derive(Default)]
struct Seen {
    nodes: usize,
    /// The last serialized value, if it was a byte.
    byte: Option<u8>,
}

/// A type-erased `Serialize` value, which avoids monomorphizing `Compound::add` for hundreds of types.
trait Show {
    fn show(&self, encoder: Encoder<'_>) -> Result<Tree, EncodeError>;
}

impl<T: Serialize + ?Sized> Show for &T {
    fn show(&self, encoder: Encoder<'_>) -> Result<Tree, EncodeError> {
        self.serialize(encoder)
    }
}

struct Compound<'a> {
    seen: &'a mut Seen,
    /// The number of tree nodes that were created before this value.
    nodes_before: usize,
    depth: usize,
    shape: Shape,
    name: String,
    entries: Vec<(String, Tree)>,
    key: Option<String>,
    /// The elements so far, if all of them are bytes.
    bytes: Option<Vec<u8>>,
    more: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Fields,
    Map,
    List,
}

impl<'a> Encoder<'a> {
    fn leaf(self, text: impl Into<String>) -> Tree {
        *self.seen = Seen { nodes: self.seen.nodes + 1, byte: None };
        Tree::leaf(text)
    }

    fn compound(self, shape: Shape, name: &str) -> Compound<'a> {
        let nodes_before = self.seen.nodes;
        *self.seen = Seen { nodes: nodes_before + 1, byte: None };
        let (seen, depth, name) = (self.seen, self.depth + 1, name.to_string());
        let bytes = (shape == Shape::List && depth < DEPTH_MAX).then(Vec::new);
        Compound { seen, nodes_before, depth, shape, name, entries: Vec::new(), key: None, bytes, more: 0 }
    }
}

impl Compound<'_> {
    /// Adds a child under `name`, or under its index if it has none. Children beyond the size limits are only counted.
    fn add(&mut self, name: Option<&str>, value: &dyn Show) -> Result<(), EncodeError> {
        let is_room = self.entries.len() < ITEMS_MAX && self.seen.nodes < NODES_MAX && self.depth < DEPTH_MAX;
        let tree = if is_room || self.bytes.is_some() {
            value.show(Encoder { seen: self.seen, depth: self.depth, is_in_bytes: self.bytes.is_some() })?
        } else {
            Tree::leaf("…")
        };
        // A list of bytes becomes one leaf, so that a hash is not shown as a list of numbers.
        if let (Some(bytes), Some(byte)) = (&mut self.bytes, self.seen.byte.take()) {
            bytes.push(byte);
            return Ok(());
        }
        for byte in self.bytes.take().unwrap_or_default() {
            self.push(None, Tree::leaf(byte.to_string()), self.entries.len() < ITEMS_MAX);
        }
        self.push(name, tree, is_room && self.entries.len() < ITEMS_MAX);
        Ok(())
    }

    fn push(&mut self, name: Option<&str>, tree: Tree, is_room: bool) {
        if is_room || self.shape == Shape::Fields {
            let index = || if self.shape == Shape::List { String::new() } else { self.entries.len().to_string() };
            self.entries.push((name.map_or_else(index, str::to_string), tree));
        } else {
            self.more += 1;
        }
    }

    fn tree(self) -> Tree {
        match self.shape {
            Shape::Fields if let (JSON_NUMBER, [(_, digits)]) = (&*self.name, &*self.entries) => {
                Tree::leaf(digits.line().trim_matches('"'))
            }
            Shape::Fields => Tree::Struct { name: self.name, fields: self.entries },
            Shape::Map => Tree::Map { entries: self.entries, more: self.more },
            Shape::List => match self.bytes.filter(|bytes| !bytes.is_empty()) {
                Some(bytes) => {
                    self.seen.nodes = self.nodes_before + 1;
                    Tree::leaf(bytes_text(&bytes))
                }
                None => Tree::List { items: self.entries.into_iter().map(|(_, tree)| tree).collect(), more: self.more },
            },
        }
    }
}

/// Formats bytes as a quoted string if they are printable UTF-8, and in hexadecimal otherwise.
#[must_use]
pub fn bytes_text(bytes: &[u8]) -> String {
    let is_plain = |letter: char| !letter.is_control() || letter == '\n' || letter == '\t';
    match std::str::from_utf8(bytes) {
        Ok(text) if text.chars().all(is_plain) && !text.is_empty() => quoted(text),
        _ => {
            let digits = bytes.iter().take(BYTES_MAX).flat_map(|byte| [byte >> 4, byte & 15]);
            let hex: String = digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect();
            let rest = if bytes.len() > BYTES_MAX { format!("… ({} bytes)", bytes.len()) } else { String::new() };
            if hex.is_empty() { "no bytes".into() } else { format!("{hex}{rest}") }
        }
    }
}

fn quoted(text: &str) -> String {
    match text.char_indices().nth(TEXT_MAX) {
        None => format!("{text:?}"),
        Some((end, _)) => format!("{:?}…", &text[..end]),
    }
}

macro_rules! leaves {
    ($($method:ident: $type:ty),*) => {
        $(fn $method(self, value: $type) -> Result<Tree, EncodeError> {
            Ok(self.leaf(value.to_string()))
        })*
    };
}

impl<'a> ser::Serializer for Encoder<'a> {
    type Ok = Tree;
    type Error = EncodeError;
    type SerializeSeq = Compound<'a>;
    type SerializeTuple = Compound<'a>;
    type SerializeTupleStruct = Compound<'a>;
    type SerializeTupleVariant = Compound<'a>;
    type SerializeMap = Compound<'a>;
    type SerializeStruct = Compound<'a>;
    type SerializeStructVariant = Compound<'a>;

    leaves!(
        serialize_bool: bool, serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64,
        serialize_i128: i128, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64,
        serialize_u128: u128, serialize_f32: f32, serialize_f64: f64
    );

    fn serialize_u8(self, value: u8) -> Result<Tree, EncodeError> {
        *self.seen = Seen { nodes: self.seen.nodes + 1, byte: Some(value) };
        Ok(Tree::leaf(if self.is_in_bytes { String::new() } else { value.to_string() }))
    }

    fn serialize_char(self, value: char) -> Result<Tree, EncodeError> {
        Ok(self.leaf(format!("{value:?}")))
    }

    fn serialize_str(self, value: &str) -> Result<Tree, EncodeError> {
        Ok(self.leaf(quoted(value)))
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<Tree, EncodeError> {
        Ok(self.leaf(bytes_text(value)))
    }

    fn serialize_none(self) -> Result<Tree, EncodeError> {
        Ok(self.leaf("none"))
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<Tree, EncodeError> {
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<Tree, EncodeError> {
        Ok(self.leaf("()"))
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<Tree, EncodeError> {
        Ok(self.leaf(name))
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result<Tree, EncodeError> {
        Ok(self.leaf(variant))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Result<Tree, EncodeError> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<Tree, EncodeError> {
        let mut compound = self.compound(Shape::Fields, variant);
        compound.add(None, &value)?;
        Ok(compound.tree())
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::List, ""))
    }

    fn serialize_tuple(self, _: usize) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::List, ""))
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::Fields, name))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::Fields, variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::Map, ""))
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::Fields, name))
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Compound<'a>, EncodeError> {
        Ok(self.compound(Shape::Fields, variant))
    }
}

macro_rules! by_place {
    ($($compound:ident: $method:ident),*) => {
        $(impl ser::$compound for Compound<'_> {
            type Ok = Tree;
            type Error = EncodeError;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), EncodeError> {
                self.add(None, &value)
            }

            fn end(self) -> Result<Tree, EncodeError> {
                Ok(self.tree())
            }
        })*
    };
}

by_place!(
    SerializeSeq: serialize_element,
    SerializeTuple: serialize_element,
    SerializeTupleStruct: serialize_field,
    SerializeTupleVariant: serialize_field
);

macro_rules! by_name {
    ($($compound:ident),*) => {
        $(impl ser::$compound for Compound<'_> {
            type Ok = Tree;
            type Error = EncodeError;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), EncodeError> {
                self.add(Some(name), &value)
            }

            fn end(self) -> Result<Tree, EncodeError> {
                Ok(self.tree())
            }
        })*
    };
}

by_name!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Compound<'_> {
    type Ok = Tree;
    type Error = EncodeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), EncodeError> {
        if self.entries.len() < ITEMS_MAX {
            let tree = key.serialize(Encoder { seen: self.seen, depth: self.depth, is_in_bytes: false })?;
            self.key = Some(tree.line());
        }
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), EncodeError> {
        let key = self.key.take().unwrap_or_default();
        self.add(Some(&key), &value)
    }

    fn end(self) -> Result<Tree, EncodeError> {
        Ok(self.tree())
    }
}

#[cfg(test)]
mod tests {
    use super::tree;

    #[test]
    fn a_number_of_json_is_a_leaf() {
        assert_eq!(tree(&serde_json::json!([3, "4", -0.5])).to_string(), r#"[3, "4", -0.5]"#);
    }

    #[test]
    fn a_list_becomes_one_leaf_only_if_all_its_items_are_bytes() {
        assert_eq!(tree(&[1_u8, 255]).to_string(), "01ff");
        assert_eq!(tree(&(1_u8, 2_u8, "x", 3_u8)).to_string(), r#"[1, 2, "x", 3]"#);
        assert_eq!(tree(&(7_u8, [1_u8, 2], [Some(4_u8), None])).to_string(), "[7, 0102, [4, none]]");
    }
}
