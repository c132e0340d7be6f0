//! Coverage: the situations that a search should reach, and the abstract states that measure its progress.
//!
//! A protocol declares them in [`Launch::coverage`](crate::Launch::coverage). Unlike a property, none can fail a run. A
//! search reports the assertions that no run satisfied, and branches from runs that reached something rare.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use crate::Protocol;
use crate::property::{Peer, World};
use crate::rng::mix;

/// The name of the item whose values are the functions and edges that programs have reached.
#[doc(hidden)]
pub const CODE: &str = "code";

/// A coverage item: an assertion or an abstract state that a search records.
#[non_exhaustive]
pub struct Coverage<P: Protocol> {
    /// The name in reports.
    pub name: &'static str,
    /// What is recorded.
    pub probe: Probe<P>,
    /// See [`Coverage::after_changes`].
    pub is_after_changes: bool,
}

/// The measurement that a [`Coverage`] records.
pub enum Probe<P: Protocol> {
    /// Whether any peer calls [`Context::reach`](crate::Context::reach) with this item's name.
    Reachable,
    /// Whether the abstraction function reports a value at least once.
    Sometimes(Arc<Abstraction<P>>),
    /// The set of distinct values that the abstraction function reports.
    States(Arc<Abstraction<P>>),
}

/// An abstraction function: maps the activated peer and the global state to abstract states, and emits their hashes.
pub type Abstraction<P> = dyn Fn(&Peer<'_, P>, &World<'_, P>, &mut dyn FnMut(u64)) + Send + Sync;

impl<P: Protocol> Coverage<P> {
    /// Asserts that some run calls [`Context::reach`](crate::Context::reach) with this name.
    #[must_use]
    pub const fn reachable(name: &'static str) -> Self {
        Self { name, probe: Probe::Reachable, is_after_changes: false }
    }

    /// Asserts that a condition holds after some activation of some run.
    #[must_use]
    pub fn sometimes(name: &'static str, holds: impl Fn(&World<'_, P>) -> bool + Send + Sync + 'static) -> Self {
        let probe =
            Probe::Sometimes(Arc::new(move |_, world, report| holds(world).then_some(0).into_iter().for_each(report)));
        Self { probe, ..Self::reachable(name) }
    }

    /// Tracks an abstract state, computed from the activated peer and the global state after each activation. Omit
    /// counters and ids: hundreds of distinct values guide a search far better than tens of thousands.
    #[must_use]
    pub fn states<S: Hash>(
        name: &'static str,
        state: impl Fn(&Peer<'_, P>, &World<'_, P>) -> S + Send + Sync + 'static,
    ) -> Self {
        let probe = Probe::States(Arc::new(move |peer, world, report| report(hash(&state(peer, world)))));
        Self { probe, ..Self::reachable(name) }
    }

    /// Tracks a relation between the activated peer and each other peer, such as which has the longer log. Unlike a
    /// global state, a relation has the same number of possible values at any cluster size.
    #[must_use]
    pub fn pairs<S: Hash>(name: &'static str, relation: impl Fn(&P, &P) -> S + Send + Sync + 'static) -> Self {
        let probe = Probe::States(Arc::new(move |peer, world, report| {
            let others = world.all().filter(|other| other.seat != peer.seat);
            others.for_each(|other| report(hash(&relation(peer.state, other.state))));
        }));
        Self { probe, ..Self::reachable(name) }
    }

    /// Speeds up this item by evaluating it only after activations that wrote to disk or entered a statechart state.
    #[must_use]
    pub fn after_changes(self) -> Self {
        Self { is_after_changes: true, ..self }
    }
}

/// Hashes a value deterministically.
#[inline]
pub fn hash(value: &(impl Hash + ?Sized)) -> u64 {
    struct Fixed(u64);

    impl Hasher for Fixed {
        #[inline]
        fn finish(&self) -> u64 {
            mix(self.0)
        }

        #[inline]
        fn write(&mut self, bytes: &[u8]) {
            let (words, rest) = bytes.as_chunks();
            words.iter().for_each(|word| self.write_u64(u64::from_le_bytes(*word)));
            self.write_u64(rest.iter().fold(1, |word, &byte| word << 8 | u64::from(byte)));
        }

        #[inline]
        fn write_u64(&mut self, word: u64) {
            self.0 = (self.0 ^ word).wrapping_mul(0x9fb2_1c65_1e98_df25).rotate_left(29);
        }
    }

    let mut hasher = Fixed(1);
    value.hash(&mut hasher);
    hasher.finish()
}
