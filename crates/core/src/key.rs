//! Encodes a value as a key: bytes that are equal only if the value serializes to the same data.
//!
//! Postcard would not do. It omits the variant of an untagged enum and the position of a skipped field, and rejects
//! flattened structs.

use std::fmt::Display;

use serde::ser::{self, Serialize};

/// The key of a value.
#[derive(Clone, Debug, Default)]
pub struct Key {
    /// The encoding.
    pub bytes: Vec<u8>,
    /// A struct in the value that is larger than its serialized fields, so that it probably has another.
    pub incomplete: Option<&'static str>,
    /// The type name, size and alignment of the value that is about to be serialized.
    next: (&'static str, usize, usize),
}

/// The error of a `Serialize` implementation.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl ser::Error for Error {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

type Result<T = ()> = std::result::Result<T, Error>;

impl Key {
    /// Returns the key of a value.
    ///
    /// # Errors
    /// When its `Serialize` implementation fails.
    pub fn of<T: Serialize + ?Sized>(value: &T) -> Result<Self> {
        let mut key = Self { bytes: Vec::with_capacity(512), ..Self::default() };
        key.value(value)?;
        key.bytes.shrink_to_fit();
        Ok(key)
    }

    fn value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.next = (std::any::type_name::<T>(), size_of_val(value), align_of_val(value));
        value.serialize(self)
    }

    /// Appends a tag and a number in LEB128.
    fn number(&mut self, tag: u8, mut number: u128) {
        self.bytes.push(tag);
        while number > 127 {
            self.bytes.push(number as u8 | 128);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }

    fn text(&mut self, tag: u8, text: &[u8]) -> Result {
        self.number(tag, text.len() as u128);
        self.bytes.extend(text);
        Ok(())
    }

    /// Opens a container. Names take part, because they alone may distinguish the variants of an untagged enum.
    fn open(&mut self, name: &str, variant: u32) -> Result<Fields<'_>> {
        self.text(b'(', name.as_bytes())?;
        self.number(b'#', variant.into());
        Ok(Fields { key: self, unexplained: None })
    }

    /// Opens a struct. Its size is known unless it is behind a pointer.
    fn open_struct(&mut self, name: &'static str) -> Result<Fields<'_>> {
        let (path, size, alignment) = self.next;
        let is_itself =
            !path.starts_with('&') && path.split('<').next().and_then(|it| it.rsplit(':').next()) == Some(name);
        Ok(Fields { unexplained: is_itself.then_some((name, size, alignment)), ..self.open(name, 0)? })
    }
}

/// The serializer of a container's items.
pub struct Fields<'a> {
    key: &'a mut Key,
    /// For a struct: its name, the bytes that its fields so far do not account for, and its alignment.
    unexplained: Option<(&'static str, usize, usize)>,
}

impl Fields<'_> {
    fn field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result {
        self.key.text(b'.', name.as_bytes())?;
        self.item(value)
    }

    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        // With `serialize_with`, serde passes a wrapper whose size says nothing.
        let is_wrapper =
            size_of_val(value) == size_of::<&u8>() && std::any::type_name::<T>().contains("__SerializeWith");
        let size = if is_wrapper { usize::MAX } else { size_of_val(value) };
        self.unexplained.iter_mut().for_each(|(_, bytes, _)| *bytes = bytes.saturating_sub(size));
        self.key.value(value)
    }

    fn close(self) -> Result {
        let incomplete = self.unexplained.filter(|(_, bytes, alignment)| bytes >= alignment);
        self.key.incomplete = self.key.incomplete.or(incomplete.map(|it| it.0));
        self.key.text(b')', &[])
    }
}

macro_rules! numbers {
    ($($method:ident($type:ty) = $tag:literal, $convert:expr;)*) => {$(
        fn $method(self, value: $type) -> Result {
            self.number($tag, $convert(value) as u128);
            Ok(())
        }
    )*};
}

impl<'a> ser::Serializer for &'a mut Key {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Fields<'a>;
    type SerializeTuple = Fields<'a>;
    type SerializeTupleStruct = Fields<'a>;
    type SerializeTupleVariant = Fields<'a>;
    type SerializeMap = Fields<'a>;
    type SerializeStruct = Fields<'a>;
    type SerializeStructVariant = Fields<'a>;

    numbers! {
        serialize_bool(bool) = 0, u8::from;
        serialize_i8(i8) = 1, i8::cast_unsigned;
        serialize_i16(i16) = 2, i16::cast_unsigned;
        serialize_i32(i32) = 3, i32::cast_unsigned;
        serialize_i64(i64) = 4, i64::cast_unsigned;
        serialize_i128(i128) = 5, i128::cast_unsigned;
        serialize_u8(u8) = 6, u128::from;
        serialize_u16(u16) = 7, u128::from;
        serialize_u32(u32) = 8, u128::from;
        serialize_u64(u64) = 9, u128::from;
        serialize_u128(u128) = 10, u128::from;
        serialize_f32(f32) = 11, f32::to_bits;
        serialize_f64(f64) = 12, f64::to_bits;
        serialize_char(char) = 13, u32::from;
    }

    fn serialize_str(self, text: &str) -> Result {
        self.text(b's', text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result {
        self.text(b'b', bytes)
    }

    fn serialize_none(self) -> Result {
        self.text(b'n', &[])
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        self.bytes.push(b'?');
        self.value(value)
    }

    fn serialize_unit(self) -> Result {
        self.text(b'u', &[])
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        self.text(b'u', name.as_bytes())
    }

    fn serialize_unit_variant(self, name: &'static str, variant: u32, _: &'static str) -> Result {
        self.open(name, variant)?.close()
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Result {
        self.serialize_newtype_variant(name, 0, "", value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        variant: u32,
        _: &'static str,
        value: &T,
    ) -> Result {
        let fields = self.open(name, variant)?;
        fields.key.value(value).and_then(|()| fields.close())
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Fields<'a>> {
        self.open("[]", 0)
    }

    fn serialize_tuple(self, _: usize) -> Result<Fields<'a>> {
        self.open("()", 0)
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Result<Fields<'a>> {
        self.open_struct(name)
    }

    fn serialize_tuple_variant(self, name: &'static str, index: u32, _: &'static str, _: usize) -> Result<Fields<'a>> {
        self.open(name, index)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Fields<'a>> {
        self.open("{}", 0)
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Fields<'a>> {
        self.open_struct(name)
    }

    fn serialize_struct_variant(self, name: &'static str, index: u32, _: &'static str, _: usize) -> Result<Fields<'a>> {
        self.open(name, index)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! containers {
    ($($trait:ident { $($item:ident)* } { $($field:ident)* })*) => {$(
        impl ser::$trait for Fields<'_> {
            type Ok = ();
            type Error = Error;

            $(fn $item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
                self.item(value)
            })*

            $(fn $field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result {
                self.field(name, value)
            }

            fn skip_field(&mut self, name: &'static str) -> Result {
                self.unexplained = None;
                self.key.text(b'-', name.as_bytes())
            })*

            fn end(self) -> Result {
                self.close()
            }
        }
    )*};
}

containers! {
    SerializeSeq { serialize_element } {}
    SerializeTuple { serialize_element } {}
    SerializeTupleStruct { serialize_field } {}
    SerializeTupleVariant { serialize_field } {}
    SerializeMap { serialize_key serialize_value } {}
    SerializeStruct {} { serialize_field }
    SerializeStructVariant {} { serialize_field }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use serde::Serialize;

    use super::Key;

    #[derive(Default, Serialize)]
    struct Sparse {
        #[serde(skip_serializing_if = "Option::is_none")]
        one: Option<u64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        other: Option<u64>,
    }

    #[derive(Serialize)]
    #[serde(untagged)]
    enum Untagged {
        Small(u8),
        Large(u64),
        Left {
            left: u8,
        },
        Right {
            right: u8,
        },
        Sparse(Sparse),
        Nested(Vec<Vec<u8>>),
        Flat {
            #[serde(flatten)]
            rest: BTreeMap<u8, u8>,
        },
    }

    #[test]
    fn values_that_postcard_confuses_have_different_keys() {
        let values = [
            Untagged::Small(1),
            Untagged::Large(1),
            Untagged::Left { left: 1 },
            Untagged::Right { right: 1 },
            Untagged::Sparse(Sparse { one: Some(1), other: None }),
            Untagged::Sparse(Sparse { one: None, other: Some(1) }),
            Untagged::Nested(vec![vec![1], vec![]]),
            Untagged::Nested(vec![vec![], vec![1]]),
            Untagged::Flat { rest: [(1, 1)].into() },
        ];
        let keys: BTreeSet<_> = values.iter().map(|value| Key::of(value).unwrap().bytes).collect();
        assert_eq!(keys.len(), values.len());
    }

    #[test]
    fn a_struct_with_a_skipped_field_is_named() {
        #[derive(Default, Serialize)]
        struct Inner {
            shown: u8,
            #[serde(skip)]
            _hidden: Vec<u8>,
        }

        #[derive(Default, Serialize)]
        struct Outer<T> {
            flag: bool,
            span: std::time::Duration,
            sparse: Sparse,
            #[serde(serialize_with = "Serialize::serialize")]
            wrapped: Option<T>,
            inner: T,
        }

        #[derive(Default, Serialize)]
        struct Pair(
            u8,
            #[serde(skip)]
            #[expect(dead_code, reason = "only its size matters")]
            Vec<u8>,
        );

        assert_eq!(Key::of(&Outer::<Pair>::default()).unwrap().incomplete, Some("Pair"));
        assert_eq!(Key::of(&Outer::<String>::default()).unwrap().incomplete, None);
        assert_eq!(Key::of(&Outer::<Inner>::default()).unwrap().incomplete, Some("Inner"));
    }
}
