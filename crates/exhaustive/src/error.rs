//! Why a protocol cannot be checked exhaustively.

use rumormill_sim::subject::RunError;

use crate::Budgets;
use crate::model::PEERS_MAX;
use crate::symmetry::ORDER_MAX;

/// Why an exhaustive check has no verdict. Peers are numbered from 1.
#[derive(Clone, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ExhaustiveError {
    #[error(transparent)]
    Run(#[from] RunError),
    #[error(
        "an exhaustive check must copy and compare states. That needs a Python protocol with handlers, or a Rust \
         protocol that is Clone + Serialize and, as a program, calls serve_and_search. Search seeds instead"
    )]
    OpaqueState,
    /// A state has no key, for this reason.
    #[error("{0}")]
    Unidentified(String),
    #[error("the state of a stateful property cannot be serialized or copied; keep only data in it")]
    OpaqueProperty,
    #[error("an exhaustive check takes at most {PEERS_MAX} peers, not {0}; try 3")]
    TooManyPeers(u32),
    #[error(
        "an exhaustive check reorders and loses single messages, so it cannot model sessions; remove them from the \
         plan, or search seeds instead"
    )]
    Sessions,
    #[error("{budgets}: {why}")]
    Budgets { budgets: Budgets, why: &'static str },
    #[error("Launch::operation drew {0}, which Launch::all_operations lacks; add it there")]
    UnlistedOperation(String),
    #[error("{message} does not survive its codec: {why}")]
    Codec { message: String, why: String },
    #[error(
        "two states of peer {peer} serialize alike, but {difference}. The check would merge them. Serialize every \
         field that matters (no #[serde(skip)]), show every field of a timer in its Debug, and keep handlers \
         deterministic"
    )]
    MergedStates { peer: usize, difference: String },
    #[error(
        "the protocol is nondeterministic: two runs of seed {seed} differ, so its states cannot be enumerated. Take \
         the time and random numbers from the context, and keep no state outside of the peer. A search of seeds shows \
         the first event that differs"
    )]
    Nondeterministic { seed: u64 },
    #[error("the symmetry {group:?} needs two or more peers from 1 to {peers}, each named once")]
    InvalidSymmetry { group: Vec<u32>, peers: u32 },
    #[error("the symmetry allows more than {ORDER_MAX} renumberings; name at most five peers")]
    LargeSymmetry,
    #[error("the peers are not interchangeable: a property tells them apart; remove the symmetry")]
    AsymmetricProperty,
    #[error(
        "the peers are not interchangeable: peer {peer} handles {input} differently once they are renumbered. Ids \
         that are compared by order break a symmetry; remove it, or name other peers"
    )]
    AsymmetricHandler { peer: usize, input: String },
    #[error("the check {0}")]
    Panic(String),
    /// The check ran in the protocol's own process, which has sent this error.
    #[error("{0}")]
    InChild(String),
}
