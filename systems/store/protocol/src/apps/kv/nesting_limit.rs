//! Deserializers that reject nested transactions, batches and result lists, which could overflow the stack.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::EnumAccessDeserializer;
use serde::de::{DeserializeSeed, EnumAccess, Error, IntoDeserializer as _, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::{Answer, Query, Update};
use crate::Op;

/// The serde indices of the recursive variants.
const TRANSACTION: u32 = 12;
const BATCH: u32 = 19;
const EACH: u32 = 9;

pub(super) fn steps<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Op<Update, Query>>, D::Error> {
    let steps = Vec::<Op<Except<Update, TRANSACTION>, Except<Query, BATCH>>>::deserialize(deserializer)?;
    let step = |step| match step {
        Op::Update(Except(update)) => Op::Update(update),
        Op::Query(Except(query)) => Op::Query(query),
    };
    Ok(steps.into_iter().map(step).collect())
}

pub(super) fn queries<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Query>, D::Error> {
    Ok(Vec::<Except<_, BATCH>>::deserialize(deserializer)?.into_iter().map(|query| query.0).collect())
}

pub(super) fn answers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Answer>, D::Error> {
    Ok(Vec::<Except<_, EACH>>::deserialize(deserializer)?.into_iter().map(|answer| answer.0).collect())
}

/// Deserializes the enum `T`, but rejects the variant with the index `VARIANT`.
struct Except<T, const VARIANT: u32>(T);

impl<'de, T: Deserialize<'de>, const VARIANT: u32> Deserialize<'de> for Except<T, VARIANT> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // JSON identifies variants by name, and its parser already limits the nesting depth.
        if deserializer.is_human_readable() {
            return T::deserialize(deserializer).map(Self);
        }
        deserializer.deserialize_enum("", &[], Refusing(VARIANT, PhantomData)).map(Self)
    }
}

struct Refusing<T>(u32, PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Refusing<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an operation or an answer")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<T, A::Error> {
        match data.variant()? {
            (index, _) if index == self.0 => Err(Error::custom("transactions and batches cannot be nested")),
            (index, content) => T::deserialize(EnumAccessDeserializer::new(Chosen(index, content))),
        }
    }
}

/// An `EnumAccess` whose variant index has already been read.
struct Chosen<V>(u32, V);

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for Chosen<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
        Ok((seed.deserialize(self.0.into_deserializer())?, self.1))
    }
}
