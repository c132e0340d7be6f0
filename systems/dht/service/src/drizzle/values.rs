//! Routes reads and writes to a key's owner, and moves values to the nodes that should store them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream;
use tokio::time::{sleep, timeout};

use super::contact::Contact;
use super::error::DrizzleError;
use super::id::Key;
use super::message::{DELETED, MISSING, Message, VALUE_BYTES_MAX, WRITTEN};
use super::peer::{DONE_WITHIN, PAUSE, Peer};
use super::state::Full;

/// How long a write waits for the copy on the next node. Without one it is answered all the same; the copy follows.
const COPY_WITHIN: Duration = Duration::from_secs(1);

/// Values that are on their way at once, at most: BitDrizzle lets no more than two connections wait, and for a further
/// one the system tries again after a second.
const BRINGING_MAX: usize = 2;

/// What lies under a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// This value; it may be empty.
    Value(String),
    /// Nothing any more.
    Deleted,
    /// Nothing that anybody knows of.
    Missing,
}

impl Found {
    /// What a node's answer says.
    pub(super) fn answered(key: &Key, answer: String) -> Self {
        match &*answer {
            // Each of these words can also be a value, under its own key.
            _ if key.is_of(&answer) => Self::Value(answer),
            MISSING => Self::Missing,
            DELETED => Self::Deleted,
            _ => Self::Value(answer),
        }
    }

    /// How a node answers it.
    pub(super) fn answer(self) -> String {
        match self {
            Self::Value(value) => value,
            Self::Deleted => DELETED.into(),
            Self::Missing => MISSING.into(),
        }
    }
}

impl Peer {
    /// Writes a value to the node that owns the key.
    pub async fn write(&self, key: &Key, value: &str) -> Result<(), DrizzleError> {
        if value.len() > VALUE_BYTES_MAX {
            return Err(DrizzleError::TooLong(value.len()));
        }
        let message = Message::Write { key: key.clone(), value: value.into(), only_keep: false };
        let written = async {
            loop {
                let owner = self.owner(key).await?;
                let answer = if owner == self.me() {
                    self.keep(key, value).await.map(|()| WRITTEN.into()).or_else(|Full| Ok(String::new()))
                } else {
                    self.ask(&owner, &message).await
                };
                match answer {
                    Ok(answer) if answer == WRITTEN => return Ok(()),
                    Ok(_) => return Err(DrizzleError::Full(owner)),
                    Err(_) if self.lacks_bars(&owner, value) => return Err(DrizzleError::Bar(owner.to_string())),
                    Err(_) => sleep(PAUSE).await,
                }
            }
        };
        timeout(DONE_WITHIN, written).await.unwrap_or_else(|_| Err(DrizzleError::Unanswered(key.clone())))
    }

    /// Deletes the value of a key, as this wire has it: by writing a word that says so. Returns the key's owner.
    pub async fn delete(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.write(key, DELETED).await?;
        self.owner(key).await
    }

    /// Reads the value of a key. BitDrizzle moves nothing when nodes come: what the owner lacks may lie with the next.
    pub async fn read(&self, key: &Key) -> Result<Found, DrizzleError> {
        let read = async {
            loop {
                let owner = self.owner(key).await?;
                if owner == self.me() {
                    return Ok(self.look(key).await);
                }
                match self.read_at(&owner, key).await {
                    Some(Found::Missing) => {}
                    Some(found) => return Ok(found),
                    None => {
                        sleep(PAUSE).await;
                        continue;
                    }
                }
                let next = self.ask_node(&owner, &Message::Lookup(owner.id.next().into())).await;
                let found = match next {
                    Ok(next) if next == self.me() => self.kept(key),
                    Ok(next) if next != owner => self.read_at(&next, key).await,
                    _ => None,
                };
                return Ok(found.unwrap_or(Found::Missing));
            }
        };
        timeout(DONE_WITHIN, read).await.unwrap_or_else(|_| Err(DrizzleError::Unanswered(key.clone())))
    }

    /// What this node answers when it is asked for a key. The owner of a key that lacks it asks the next node.
    pub async fn look(&self, key: &Key) -> Found {
        if let Some(found) = self.kept(key) {
            return found;
        }
        let succ = self.ring().succ().clone();
        if succ == self.me() || !self.ring().owns(key.place()) {
            return Found::Missing;
        }
        let found = self.read_at(&succ, key).await.unwrap_or(Found::Missing);
        if let Found::Value(value) = &found {
            // When there is no room, it stays where it is.
            let _ = self.with(|state| state.put(key.clone(), value));
        }
        found
    }

    /// What lies on this node itself.
    fn kept(&self, key: &Key) -> Option<Found> {
        self.with(|state| state.get(key)).map(|value| Found::answered(key, value.to_string()))
    }

    /// What another node has under a key; nothing when it does not answer.
    async fn read_at(&self, node: &Contact, key: &Key) -> Option<Found> {
        match self.ask(node, &Message::Read(key.clone())).await {
            Ok(answer) => Some(Found::answered(key, answer)),
            // An empty value looks like no answer; that a node has none, it says in words.
            Err(super::exchange::ExchangeError::Silent) if key.is_of("") => Some(Found::Value(String::new())),
            Err(_) => None,
        }
    }

    /// Keeps a value that somebody writes, and brings a copy to the next node; or to the owner, when that is another.
    pub async fn keep(&self, key: &Key, value: &str) -> Result<(), Full> {
        let owes = self.with(|state| -> Result<usize, Full> {
            state.put(key.clone(), value)?;
            state.owe(key);
            Ok(state.owes())
        })?;
        if owes > 0 && timeout(COPY_WITHIN, self.bring(key)).await != Ok(true) {
            self.doubt.notify_one();
        }
        Ok(())
    }

    /// Brings a value that is owed to where it belongs. Returns whether it is there.
    async fn bring(&self, key: &Key) -> bool {
        let (me, succ) = (self.me(), self.ring().succ().clone());
        let to = if self.ring().owns(key.place()) { Ok(succ) } else { self.owner_from(me.clone(), key).await };
        let Ok(to) = to else { return false };
        if to == me {
            // The ring is just changing.
            return false;
        }
        let given = self.give(&to, key).await;
        if let Some(value) = &given {
            self.with(|state| state.brought(key, value));
        }
        given.is_some()
    }

    /// Brings all that is owed, once.
    pub async fn bring_all(&self) {
        let keys = self.with(|state| state.owed());
        let bring = async |key| {
            self.bring(key).await;
        };
        stream::iter(&keys).for_each_concurrent(BRINGING_MAX, bring).await;
    }

    /// Gives another node a value to keep; returns what it was given.
    async fn give(&self, to: &Contact, key: &Key) -> Option<Arc<str>> {
        let value = self.with(|state| state.get(key))?;
        if self.lacks_bars(to, &value) {
            return None;
        }
        let message = Message::Write { key: key.clone(), value: value.to_string(), only_keep: true };
        (self.ask(to, &message).await.as_deref() == Ok(WRITTEN)).then_some(value)
    }

    /// Gives another node values to keep, for so long; returns those that it has.
    pub async fn give_all(&self, to: &Contact, keys: Vec<Key>, within: Duration) -> Vec<(Key, Arc<str>)> {
        let mut given = Vec::new();
        let mut all = stream::iter(keys)
            .map(async |key| self.give(to, &key).await.map(|value| (key, value)))
            .buffer_unordered(BRINGING_MAX);
        let _ = timeout(within, async {
            while let Some(one) = all.next().await {
                given.extend(one);
            }
        })
        .await;
        drop(all);
        given
    }
}
