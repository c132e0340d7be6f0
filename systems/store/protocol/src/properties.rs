//! The store's consistency properties, checked against the histories of its synthetic clients and its replicas.

use rumormill_check::history::{self, SessionHistory, Verdict, causal, linear, session};
use rumormill_core::property::{Property, World};

use super::{Store, Workload, client_history};

type Check = fn(&SessionHistory) -> Verdict;

/// The name, description and checker of each guarantee.
const GUARANTEES: [(&str, &str, Check); 11] = [
    (
        "causal",
        "no session sees an effect before its cause, and concurrent writes are resolved in one way",
        causal::convergence,
    ),
    ("read_your_writes", "a session's reads reflect its earlier writes", session::read_your_writes),
    ("monotonic_reads", "a session's reads reflect everything that it read earlier", session::monotonic_reads),
    ("monotonic_writes", "a write is visible only after its session's earlier writes", session::monotonic_writes),
    (
        "writes_follow_reads",
        "a write is visible only after the writes that its session had read",
        session::writes_follow_reads,
    ),
    ("causal_delivery", "no replica executes an update before its dependencies", history::causal_delivery),
    ("exactly_once", "no replica executes an update twice", history::exactly_once),
    ("forced_order", "all replicas execute forced updates in one order", history::one_order),
    ("linearizable", "immediate calls are linearizable", linear::immediate_linearizability),
    ("nothing_lost", "every acknowledged update is executed at every replica", history::nothing_lost),
    ("convergence", "all replicas end in the same state", history::convergence),
];

/// Returns the properties, which are checked at the end of a run. Histories use the front ends' local clocks, so
/// `linearizable` is meaningful only without clock skew.
pub(super) fn properties<A: Workload>() -> Vec<Property<Store<A>>> {
    let promised = GUARANTEES.map(|(name, about, check)| {
        Property::eventually(name, about, move |world: &World<'_, Store<A>>| {
            let (history, ids_in_trace) = client_history::history(world);
            check(&history).naming(|id| ids_in_trace.get(&id).copied())
        })
    });
    let log_empties = Property::eventually_each(
        "log_empties",
        "a replica's log is empty once every update is stable",
        |peer: &rumormill_core::property::Peer<'_, Store<A>>| match peer.state {
            Store::Replica(replica) if replica.log_len() > 0 => Err(format!("{} updates remain", replica.log_len())),
            _ => Ok(()),
        },
    );
    let answered = Property::eventually("answered", "no client call fails", |world: &World<'_, Store<A>>| {
        client_history::failure(world).map_or(Ok(()), Err)
    });
    promised.into_iter().chain([log_empties, answered]).collect()
}
