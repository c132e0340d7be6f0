//! Persistent state besides the log: the member's identity, its current term and its vote.

use rumormill_core::Context;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Raft;
use super::log::Log;
use super::message::{Command, Member};

const ID: &[u8] = b"id";

const VOTE: &[u8] = b"vote";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Id {
    pub incarnation: u32,
    /// Whether this member was removed from the group. It then sends no join requests.
    pub removed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Vote {
    /// The highest term seen.
    pub term: u64,
    /// The candidate that this member voted for in the current term.
    pub candidate: Option<Member>,
}

/// A member's complete persistent state.
pub(super) struct Stored<C> {
    pub id: Id,
    pub vote: Vote,
    pub log: Log<C>,
}

/// The state on disk is corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Unreadable;

impl<C: Command> Stored<C> {
    /// Loads the state, or returns `None` if the disk has none.
    pub fn load(cx: &mut Context<'_, Raft<C>>) -> Result<Option<Self>, Unreadable> {
        let Some(id) = cx.stored(ID) else { return Ok(None) };
        let vote = cx.stored(VOTE).map_or(Ok(Vote::default()), |bytes| decode(&bytes))?;
        Ok(Some(Self { id: decode(&id)?, vote, log: Log::load(cx)? }))
    }

    /// Quarantines all persistent state without deleting it.
    pub fn set_aside(cx: &mut Context<'_, Raft<C>>) {
        Log::keys(cx).iter().map(Vec::as_slice).chain([VOTE, ID]).for_each(|key| cx.set_aside(key));
    }

    pub fn wipe(cx: &mut Context<'_, Raft<C>>) {
        Log::keys(cx).iter().for_each(|key| cx.forget(key));
        cx.forget(VOTE);
        cx.forget(ID);
    }
}

impl Id {
    pub fn save<C: Command>(self, cx: &mut Context<'_, Raft<C>>) {
        cx.persist(ID, &encode(&self));
    }
}

impl Vote {
    pub fn save<C: Command>(self, cx: &mut Context<'_, Raft<C>>) {
        cx.persist(VOTE, &encode(&self));
    }
}

pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    match postcard::to_vec(value) {
        Ok(bytes) => bytes,
        // Postcard fails only on a sequence of unknown length, a programming error that any test would catch.
        Err(error) => unreachable!("a value of unknown length: {error}"),
    }
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Unreadable> {
    postcard::from_bytes(bytes).map_err(|_| Unreadable)
}
