//! The commands in the log of the replicas' consensus group ([`rumormill_raft_protocol`]).
//!
//! They cover forced updates, immediate updates and membership. Everything else is causal and needs no consensus.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use super::{Application, CallId, Slot, Timestamp};

/// Identifies a barrier, during which all members stop accepting calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BarrierId {
    /// The primary's term.
    pub term: u64,
    /// 1-based number of the barrier within its term. 0 denotes the start of the term, before any barrier.
    pub number: u64,
}

/// A forced or immediate update, which the consensus group orders.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Ordered<A: Application> {
    /// Id of the call.
    pub call: CallId,
    /// The update's causal dependencies. It also implicitly depends on all earlier ordered updates.
    pub prev: Timestamp,
    /// Time at which the call was first sent.
    pub time: u64,
    /// The operation.
    pub update: A::Update,
}

/// A command in the log of the consensus group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum LogCommand<A: Application> {
    /// The next forced update.
    Forced(Box<Ordered<A>>),
    /// Barrier result: all members have paused their calls and reported their replica timestamps.
    #[doc(alias = "Barrier")]
    Round(Box<BarrierResult<A>>),
    /// Barrier abort: members that paused their calls for this or an earlier barrier may resume.
    #[doc(alias = "AbortBarrier")]
    Over(BarrierId),
    /// Adds this peer to the store's members.
    Admit(PeerId),
}

/// The result of a barrier.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct BarrierResult<A: Application> {
    /// The barrier's ID.
    #[doc(alias = "barrier")]
    pub round: BarrierId,
    /// The merged replica timestamps of all members, which cover every existing update.
    pub held: Timestamp,
    /// The greatest HLC time that any member had seen.
    pub time: u64,
    /// Immediate updates, ordered after everything in `held` and before all later updates.
    pub updates: Vec<Ordered<A>>,
    /// The incarnations that this barrier retires. Their streams end here, and any updates beyond `held` are lost.
    #[doc(alias = "retired")]
    pub ended: Vec<Slot>,
    /// The member that this barrier removes, if any.
    pub dismissed: Option<PeerId>,
}

impl<A: Application> LogCommand<A> {
    /// Returns the earliest time of the command's calls. The low watermark must not pass it, or duplicates of these
    /// calls could be accepted.
    #[must_use]
    pub fn time(&self) -> Option<u64> {
        match self {
            Self::Forced(ordered) => Some(ordered.time),
            Self::Round(result) => result.updates.iter().map(|update| update.time).min(),
            Self::Over(_) | Self::Admit(_) => None,
        }
    }
}
