//! Derives coverage from a serializable state: which field rose, fell or changed its variant. A change that few runs
//! make, such as a log that shrinks or a counter that a restart sets back, is often the first step of a bug.
//!
//! The state is reduced to a few numbers. An integer stays as it is, an enum or an option becomes its variant, and a
//! collection becomes its length. Its elements are not visited, so the cost hardly depends on the size of the state.

use std::fmt::Error;

use rumormill_core::coverage::hash;
use rumormill_core::rng::mix;
use serde::ser::{self, Serialize};

use crate::catch_panic;

/// Further fields of a state are ignored.
const FIELDS_MAX: usize = 128;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Field {
    /// A hash of the field's position in the state.
    path: u64,
    value: i64,
    /// Whether the value identifies a variant. Otherwise it is a quantity.
    is_variant: bool,
}

/// A [`read`] for the states of one protocol.
pub(crate) type ReadFields<P> = fn(&P, &mut Vec<Field>);

/// The fields of each peer after its last activation. They outlast a crash, so that a restart is compared with them.
pub struct FieldChanges<P> {
    read: ReadFields<P>,
    peers: Vec<Vec<Field>>,
    buffer: Vec<Field>,
}

impl<P> FieldChanges<P> {
    pub(super) fn new(read: ReadFields<P>, peers: u32) -> Self {
        Self { read, peers: vec![Vec::new(); peers as usize], buffer: Vec::new() }
    }

    pub(super) fn fork(&self) -> Self {
        Self { peers: self.peers.clone(), ..Self::new(self.read, 0) }
    }

    /// Reads a peer's state, and reports a hash of each changed field and the direction of its change.
    pub(super) fn update(&mut self, index: usize, state: &P, mut report: impl FnMut(u64)) {
        let (before, after) = (&mut self.peers[index], &mut self.buffer);
        after.clear();
        // A panic in `Serialize` is not the protocol's failure. It only leaves fields out.
        _ = catch_panic(|| (self.read)(state, after));
        // Fields keep their order, although a new variant adds or removes some.
        let mut rest = before.as_slice();
        for new in after.iter() {
            let Some(place) = rest.iter().position(|old| old.path == new.path) else { continue };
            let old = rest[place];
            rest = &rest[place + 1..];
            if old.value != new.value && new.is_variant {
                report(hash(&(new.path, old.value, new.value)));
            } else if old.value != new.value {
                report(hash(&(new.path, old.value < new.value)));
            }
        }
        std::mem::swap(before, after);
    }
}

/// Appends the fields of `state`. If its serialization fails, the remaining fields are missing.
pub(crate) fn read<T: Serialize>(state: &T, fields: &mut Vec<Field>) {
    _ = state.serialize(Reader { fields, path: 0, children: 0 });
}

struct Reader<'a> {
    fields: &'a mut Vec<Field>,
    path: u64,
    /// The number of fields or elements so far.
    children: i64,
}

impl Reader<'_> {
    #[inline]
    fn push(&mut self, value: i64, is_variant: bool) -> Result<(), Error> {
        self.fields.push(Field { path: self.path, value, is_variant });
        if self.fields.len() < FIELDS_MAX { Ok(()) } else { Err(Error) }
    }

    #[inline]
    fn variant(mut self, index: u32) -> Result<Self, Error> {
        self.push(index.into(), true)?;
        Ok(Self { path: self.path ^ mix(u64::from(index) + 1), ..self })
    }

    /// Records the length of a collection. Most know it, so nothing is computed for their elements.
    fn length(mut self, elements: impl Iterator) -> Result<(), Error> {
        let length = match elements.size_hint() {
            (least, Some(most)) if least == most => least,
            _ => elements.count(),
        };
        self.push(length as i64, false)
    }

    fn child<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.children += 1;
        let path = self.path.wrapping_mul(1021).wrapping_add(self.children as u64);
        value.serialize(Reader { fields: self.fields, path, children: 0 })
    }
}

/// Implements each method by recording the quantity that follows `=>`.
macro_rules! quantities {
    ($($method:ident($value:ident: $type:ty) => $quantity:expr;)*) => {
        $(#[inline] fn $method(mut self, $value: $type) -> Result<(), Error> {
            self.push($quantity as i64, false)
        })*
    };
}

impl ser::Serializer for Reader<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    quantities! {
        serialize_bool(value: bool) => value;
        serialize_i8(value: i8) => value;
        serialize_i16(value: i16) => value;
        serialize_i32(value: i32) => value;
        serialize_i64(value: i64) => value;
        serialize_i128(value: i128) => value;
        serialize_u8(value: u8) => value;
        serialize_u16(value: u16) => value;
        serialize_u32(value: u32) => value;
        serialize_u64(value: u64) => value;
        serialize_u128(value: u128) => value;
        serialize_f32(value: f32) => value;
        serialize_f64(value: f64) => value;
        serialize_char(value: char) => value;
        serialize_str(value: &str) => value.len();
        serialize_bytes(value: &[u8]) => value.len();
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    #[inline]
    fn serialize_none(self) -> Result<(), Error> {
        self.variant(0).map(drop)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Error> {
        self.variant(1)?.child(value)
    }

    fn serialize_unit(self) -> Result<(), Error> {
        Ok(())
    }

    fn serialize_unit_struct(self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    #[inline]
    fn serialize_unit_variant(self, _: &str, index: u32, _: &str) -> Result<(), Error> {
        self.variant(index).map(drop)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<(), Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        index: u32,
        _: &str,
        value: &T,
    ) -> Result<(), Error> {
        self.variant(index)?.child(value)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn collect_seq<I: IntoIterator>(self, elements: I) -> Result<(), Error> {
        self.length(elements.into_iter())
    }

    fn collect_map<K, V, I: IntoIterator<Item = (K, V)>>(self, entries: I) -> Result<(), Error> {
        self.length(entries.into_iter())
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    #[inline]
    fn serialize_tuple_variant(self, _: &str, index: u32, _: &str, _: usize) -> Result<Self, Error> {
        self.variant(index)
    }

    #[inline]
    fn serialize_struct_variant(self, _: &str, index: u32, _: &str, _: usize) -> Result<Self, Error> {
        self.variant(index)
    }
}

impl ser::SerializeSeq for Reader<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, _: &T) -> Result<(), Error> {
        self.children += 1;
        Ok(())
    }

    #[inline]
    fn end(mut self) -> Result<(), Error> {
        self.push(self.children, false)
    }
}

impl ser::SerializeMap for Reader<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        ser::SerializeSeq::serialize_element(self, key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, _: &T) -> Result<(), Error> {
        Ok(())
    }

    #[inline]
    fn end(self) -> Result<(), Error> {
        ser::SerializeSeq::end(self)
    }
}

/// Implements each trait by visiting every field.
macro_rules! structs {
    ($($trait:ident::$method:ident($($name:ty)?);)*) => {
        $(impl ser::$trait for Reader<'_> {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<(), Error> {
                self.child(value)
            }

            fn end(self) -> Result<(), Error> {
                Ok(())
            }
        })*
    };
}

structs! {
    SerializeTuple::serialize_element();
    SerializeTupleStruct::serialize_field();
    SerializeTupleVariant::serialize_field();
    SerializeStruct::serialize_field(&str);
    SerializeStructVariant::serialize_field(&str);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Serialize)]
    struct State {
        leader: Option<u32>,
        term: u64,
        log: Vec<u8>,
    }

    fn changes(before: &State, after: &State) -> Vec<u64> {
        let (mut fields, mut changes) = (FieldChanges::new(read, 1), Vec::new());
        fields.update(0, before, |_| panic!("the first state has nothing to differ from"));
        fields.update(0, after, |change| changes.push(change));
        changes
    }

    #[test]
    fn a_change_is_identified_by_its_field_and_direction() {
        let state = |leader, term, log: &[u8]| State { leader, term, log: log.into() };
        let base = state(None, 5, &[1]);
        let others = [state(Some(1), 5, &[1]), state(None, 6, &[1]), state(None, 4, &[1]), state(None, 5, &[])];
        let all: std::collections::BTreeSet<u64> = others.iter().flat_map(|other| changes(&base, other)).collect();
        assert_eq!(all.len(), others.len());
        assert_eq!(changes(&base, &state(None, 6, &[1])), changes(&base, &state(None, 99, &[2])));
    }
}
