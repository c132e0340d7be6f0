//! Adapts a protocol's properties and coverage items to its type-erased form.

use std::sync::Arc;

use super::Dynamic;
use crate::Protocol;
use crate::coverage::{Abstraction, Coverage, Probe};
use crate::property::{Invariant, Peer, Peers, Property, Rule, World, WorldCheck};

/// Converts a property of `P` into the equivalent property of the type-erased protocol.
#[must_use]
pub fn property<P: Protocol + 'static>(property: &Property<P>) -> Property<Dynamic> {
    let over_world =
        |check: Arc<WorldCheck<P>>| Arc::new(move |world: &World<'_, Dynamic>| with_world(world, |world| check(world)));
    let rule = match property.rule.clone() {
        Rule::Each(check) => Rule::Each(Arc::new(move |peer: &Peer<'_, Dynamic>| check(&typed(peer)))),
        Rule::Reported(complaint) => Rule::Reported(Arc::new(move |peer: &Peer<'_, Dynamic>| complaint(&typed(peer)))),
        Rule::Always(check) => Rule::Always(over_world(check)),
        Rule::Eventually(check) => Rule::Eventually(over_world(check)),
        Rule::Trace(monitor) => Rule::Trace(monitor),
        Rule::Incremental(invariant) => Rule::Incremental(Arc::new(TypedInvariant(invariant.fork()))),
    };
    Property { name: property.name, about: property.about, rule }
}

/// Converts a coverage item of `P` into the equivalent item of the type-erased protocol.
#[must_use]
pub fn coverage<P: Protocol + 'static>(coverage: Coverage<P>) -> Coverage<Dynamic> {
    let erase = |abstraction: Arc<Abstraction<P>>| {
        Arc::new(move |peer: &Peer<'_, Dynamic>, world: &World<'_, Dynamic>, report: &mut dyn FnMut(u64)| {
            with_world(world, |world| abstraction(&typed(peer), world, report));
        })
    };
    let probe = match coverage.probe {
        Probe::Reachable => Probe::Reachable,
        Probe::Sometimes(abstraction) => Probe::Sometimes(erase(abstraction)),
        Probe::States(abstraction) => Probe::States(erase(abstraction)),
    };
    Coverage { name: coverage.name, probe, is_after_changes: coverage.is_after_changes }
}

#[inline]
fn typed<'a, P: Protocol + 'static>(peer: &Peer<'a, Dynamic>) -> Peer<'a, P> {
    let &Peer { seat, is_up, state, config, time } = peer;
    Peer { seat, is_up, state: state.downcast_ref(), config: config.downcast_ref::<P>(), time }
}

#[inline]
fn with_world<P: Protocol + 'static, R>(world: &World<'_, Dynamic>, run: impl FnOnce(&World<'_, P>) -> R) -> R {
    run(&World::new(world.time, world.seed, world.config.downcast_ref::<P>(), &TypedPeers(world.peers)))
}

struct TypedInvariant<P>(Box<dyn Invariant<P>>);

impl<P: Protocol + 'static> Invariant<Dynamic> for TypedInvariant<P> {
    fn check(&mut self, peer: &Peer<'_, Dynamic>, world: &World<'_, Dynamic>) -> Result<(), String> {
        with_world(world, |world| self.0.check(&typed(peer), world))
    }

    fn fork(&self) -> Box<dyn Invariant<Dynamic>> {
        Box::new(Self(self.0.fork()))
    }

    fn key(&self) -> Option<Vec<u8>> {
        self.0.key()
    }
}

/// A view of type-erased peers that downcasts them to their concrete type.
struct TypedPeers<'a>(&'a dyn Peers<Dynamic>);

impl<P: Protocol + 'static> Peers<P> for TypedPeers<'_> {
    fn count(&self) -> u32 {
        self.0.count()
    }

    fn peer(&self, peerid: u32) -> (&P, bool) {
        let (state, is_up) = self.0.peer(peerid);
        (state.downcast_ref(), is_up)
    }
}
