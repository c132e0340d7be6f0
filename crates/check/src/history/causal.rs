//! Causal consistency, checked by bad patterns (Bouajjani, Enea, Guerraoui, Hamza, "On Verifying Causal Consistency",
//! POPL 2017).
//!
//! If no value is written twice to a key, a history satisfies a model exactly when it contains none of a few patterns.
//! The causal order is the transitive closure of session order and reads-from. Causal consistency ([`consistency`]) is
//! violated by a cycle in that order, by a read of a value that was never written, and by a read of a value that was
//! overwritten in the read's causal past. Causal convergence ([`convergence`]), in which all sessions agree on the
//! winner of concurrent writes, is also violated by a cycle with the conflict order. Causal memory ([`memory`]), in
//! which no session revises an order that it has observed, is also violated by contradictions in the order that one
//! session's reads imply.
//!
//! A set is modelled as one key per member. A set read takes each key's value from the latest updates in the read's
//! causal past. If only one update can explain the result, the checker infers a reads-from edge from that update.
//!
//! An operation that never returned is included only if its value was read. If a read has several possible sources, the
//! checker guesses one; if the guess yields a bad pattern, the verdict is undecided.

mod ambiguous_reads;
mod convergence;
pub(super) mod explain;
mod memory;
pub(super) mod relation;
mod sets;

pub(super) use self::ambiguous_reads::{resolve, undecided};
use self::relation::{NoOrder, Relation};
pub(super) use self::sets::before;
use super::index::{Index, Node, Source};
use super::{SessionHistory, Verdict};

/// Checks causal consistency: a session observes a write only after it has observed the write's causal past. The bad
/// patterns are CyclicCO, ThinAirRead, WriteCOInitRead and WriteCORead.
#[must_use]
pub fn consistency(history: &SessionHistory) -> Verdict {
    check(history, |_| Ok(()))
}

/// Checks causal convergence: the history is causally consistent, and all sessions agree on an order of concurrent
/// writes. The additional bad pattern is CyclicCF.
#[must_use]
pub fn convergence(history: &SessionHistory) -> Verdict {
    check(history, convergence::find)
}

/// Checks causal memory: the history is causally consistent, and no session sees concurrent writes first in one order
/// and then in another. The additional bad patterns are WriteHBInitRead and CyclicHB.
#[must_use]
pub fn memory(history: &SessionHistory) -> Verdict {
    check(history, memory::find)
}

/// Searches for the bad patterns of causal consistency, then runs the additional check `further`.
fn check(history: &SessionHistory, further: impl Fn(&Relation<'_, '_>) -> Result<(), Verdict>) -> Verdict {
    let index = match Index::new(history) {
        Ok(index) => index,
        Err(malformed) => return malformed.into(),
    };
    let checked = index.len();
    // Check the unambiguous reads first, so that a reported violation never depends on a guessed reads-from edge.
    let found = patterns(&index).and_then(|()| further(&order(&index)?));
    let found = found.and_then(|()| {
        let resolved = ambiguous_reads::resolve(&index)?;
        if resolved.guessed == 0 {
            return if index.ambiguous.is_empty() { Ok(()) } else { further(&order(&resolved.index)?) };
        }
        let fits = patterns(&resolved.index).and_then(|()| further(&order(&resolved.index)?));
        fits.map_err(|_| ambiguous_reads::undecided(resolved.guessed))
    });
    found.err().unwrap_or(Verdict::Holds { checked })
}

/// Computes the causal order. Set reads imply further edges, which are added until a fixpoint is reached.
pub(super) fn order<'i, 'a>(index: &'i Index<'a>) -> Result<Relation<'i, 'a>, Verdict> {
    let mut edges = Vec::new();
    loop {
        let order = Relation::new(index, &edges).map_err(|why| match why {
            NoOrder::Cycle(cycle) => explain::cycle(index, "CyclicCO", &cycle),
            NoOrder::TooLarge => too_large(index),
        })?;
        let shown = sets::shown(&order);
        if shown.is_empty() {
            return Ok(order);
        }
        edges.extend(shown);
    }
}

/// Searches for the bad patterns of causal consistency.
fn patterns(index: &Index<'_>) -> Result<(), Verdict> {
    if let Some(read) = index.nodes().find(|&node| index.source[node as usize] == Source::NeverWritten) {
        return Err(explain::thin_air(index, read));
    }
    let order = order(index)?;
    sets::find(&order)?;
    index.nodes().try_for_each(|read| match overwritten(&order, read, index.source[read as usize]) {
        Some(write) => Err(explain::stale(&order, index.source[read as usize], write, read)),
        None => Ok(()),
    })
}

/// Returns a write in the read's causal past that overwrites the value it read (`source`), if there is one.
fn overwritten(order: &Relation<'_, '_>, read: Node, source: Source) -> Option<Node> {
    match source {
        Source::Initial => order.last_writes(read).next(),
        Source::Write(old) => order.last_writes(read).find(|&write| write != old && order.is_before(old, write)),
        _ => None,
    }
}

pub(super) fn too_large(index: &Index<'_>) -> Verdict {
    let (operations, chains) = (index.len(), index.chains.len());
    let why = format!("{operations} operations in {chains} sessions are too many; check a part of the history");
    Verdict::Undecided { why }
}
