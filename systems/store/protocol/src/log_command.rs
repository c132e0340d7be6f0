//! The commands in the log of the replicas' consensus group ([`rumormill_raft_protocol`]).
//!
//! They cover forced updates, immediate updates and membership. Everything else is causal and needs no consensus.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use super::{Application, CallId, Slot, Timestamp};

/// Identifies a barrier, during which all members stop: the term of the primary that runs it, and its number in that
/// term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BarrierId {
    /// The primary's term.
    pub term: u64,
    /// 1-based number of the barrier in that term; 0 precedes the first.
    pub number: u64,
}

/// An update that is ordered among all others of its kind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Ordered<A: Application> {
    /// Its name.
    pub call: CallId,
    /// What it comes after, besides all that was ordered before.
    pub prev: Timestamp,
    /// When it was first sent.
    pub time: u64,
    /// What it does.
    pub update: A::Update,
}

/// A command in the log of the consensus group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum LogCommand<A: Application> {
    /// The next forced update.
    Forced(Box<Ordered<A>>),
    /// Barrier result: all members stopped and reported what they hold.
    #[doc(alias = "Barrier")]
    Round(Box<BarrierResult<A>>),
    /// Barrier abort: no member stays stopped for this barrier or an earlier one.
    #[doc(alias = "AbortBarrier")]
    Over(BarrierId),
    /// From now on this peer is a member.
    Admit(PeerId),
}

/// The result of a barrier.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct BarrierResult<A: Application> {
    /// Barrier that this is the result of.
    #[doc(alias = "barrier")]
    pub round: BarrierId,
    /// What all members together held: all there was.
    pub held: Timestamp,
    /// The latest stamp's time that any of them had heard of.
    pub time: u64,
    /// Immediate updates: after all that was held, before all that comes.
    pub updates: Vec<Ordered<A>>,
    /// Retired incarnations: their update streams no longer grow, and updates of theirs outside `held` are lost.
    #[doc(alias = "retired")]
    pub ended: Vec<Slot>,
    /// From now on this peer is no member.
    pub dismissed: Option<PeerId>,
}

impl<A: Application> LogCommand<A> {
    /// The least time of the calls in it: a floor must not rise beyond, or copies of them might be taken.
    #[must_use]
    pub fn time(&self) -> Option<u64> {
        match self {
            Self::Forced(ordered) => Some(ordered.time),
            Self::Round(minutes) => minutes.updates.iter().map(|update| update.time).min(),
            Self::Over(_) | Self::Admit(_) => None,
        }
    }
}
