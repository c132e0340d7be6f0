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
use super::peer::{OPERATION_TIMEOUT, PAUSE, Peer};
use super::state::Full;

/// How long a write waits for replication to the successor. On timeout it is acknowledged, and replicated later.
const COPY_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum number of concurrent transfers. BitDrizzle's listen backlog is 2, so a third connection would wait 1 s for a
/// SYN retransmission.
const TRANSFERS_MAX: usize = 2;

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// A value, which may be empty.
    Value(String),
    /// The key was deleted.
    Deleted,
    /// The key has no value.
    Missing,
}

impl Found {
    /// Parses the response to a read.
    pub(super) fn answered(key: &Key, answer: String) -> Self {
        match &*answer {
            // A response that hashes to the key is the value, even if it equals `MISSING` or `DELETED`.
            _ if key.is_of(&answer) => Self::Value(answer),
            MISSING => Self::Missing,
            DELETED => Self::Deleted,
            _ => Self::Value(answer),
        }
    }

    /// Formats the response to a read.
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
                    Err(_) if self.cannot_store(&owner, value) => return Err(DrizzleError::Bar(owner.to_string())),
                    Err(_) => sleep(PAUSE).await,
                }
            }
        };
        timeout(OPERATION_TIMEOUT, written).await.unwrap_or_else(|_| Err(DrizzleError::Unanswered(key.clone())))
    }

    /// Deletes a key by writing the protocol's tombstone value, and returns the key's owner.
    pub async fn delete(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.write(key, DELETED).await?;
        self.owner(key).await
    }

    /// Reads a key from its owner, or else from the owner's successor, since BitDrizzle moves no keys on a join.
    pub async fn read(&self, key: &Key) -> Result<Found, DrizzleError> {
        let read = async {
            loop {
                let owner = self.owner(key).await?;
                if owner == self.me() {
                    return Ok(self.serve_read(key).await);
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
                    Ok(next) if next == self.me() => self.read_local(key),
                    Ok(next) if next != owner => self.read_at(&next, key).await,
                    _ => None,
                };
                return Ok(found.unwrap_or(Found::Missing));
            }
        };
        timeout(OPERATION_TIMEOUT, read).await.unwrap_or_else(|_| Err(DrizzleError::Unanswered(key.clone())))
    }

    /// Serves a read, falling back to the successor if this node owns the key but has no value for it.
    pub async fn serve_read(&self, key: &Key) -> Found {
        if let Some(found) = self.read_local(key) {
            return found;
        }
        let succ = self.ring().succ().clone();
        if succ == self.me() || !self.ring().owns(key.place()) {
            return Found::Missing;
        }
        let found = self.read_at(&succ, key).await.unwrap_or(Found::Missing);
        if let Found::Value(value) = &found {
            // If this node's storage is full, the value stays only on the successor.
            let _ = self.with(|state| state.put(key.clone(), value));
        }
        found
    }

    fn read_local(&self, key: &Key) -> Option<Found> {
        self.with(|state| state.get(key)).map(|value| Found::answered(key, value.to_string()))
    }

    /// Reads a key from another node. Returns `None` if it does not respond.
    async fn read_at(&self, node: &Contact, key: &Key) -> Option<Found> {
        match self.ask(node, &Message::Read(key.clone())).await {
            Ok(answer) => Some(Found::answered(key, answer)),
            // An empty value arrives as an empty response, whereas a missing key gets an explicit error response.
            Err(super::exchange::ExchangeError::Silent) if key.is_of("") => Some(Found::Value(String::new())),
            Err(_) => None,
        }
    }

    /// Stores a written value, and replicates it to the successor, or to the owner if that is another node.
    pub async fn keep(&self, key: &Key, value: &str) -> Result<(), Full> {
        let owes = self.with(|state| -> Result<usize, Full> {
            state.put(key.clone(), value)?;
            state.mark_for_replication(key);
            Ok(state.owes())
        })?;
        if owes > 0 && timeout(COPY_TIMEOUT, self.replicate(key)).await != Ok(true) {
            self.wake_stabilization.notify_one();
        }
        Ok(())
    }

    /// Copies an unreplicated key to its owner, or to the successor if this node owns it. Returns true on success.
    async fn replicate(&self, key: &Key) -> bool {
        let me = self.me();
        let succ_if_owner = || self.ring().owns(key.place()).then(|| self.ring().succ().clone());
        let before = succ_if_owner();
        let to = match before.clone() {
            Some(succ) => Ok(succ),
            None => self.owner_from(me.clone(), key).await,
        };
        let Ok(to) = to else { return false };
        if to == me {
            // The ring is changing.
            return false;
        }
        // If a neighbor has joined or left meanwhile, the copy is on the wrong node, and a leave would lose the value.
        let transferred = self.transfer(&to, key).await.filter(|_| succ_if_owner() == before);
        if let Some(value) = &transferred {
            self.with(|state| state.mark_replicated(key, value));
        }
        transferred.is_some()
    }

    /// Makes one attempt to replicate each unreplicated key.
    pub async fn replicate_all(&self) {
        let keys = self.with(|state| state.unreplicated());
        let replicate = async |key| {
            self.replicate(key).await;
        };
        stream::iter(&keys).for_each_concurrent(TRANSFERS_MAX, replicate).await;
    }

    /// Sends a key's value to another node, and returns the value if it was acknowledged.
    async fn transfer(&self, to: &Contact, key: &Key) -> Option<Arc<str>> {
        let value = self.with(|state| state.get(key))?;
        if self.cannot_store(to, &value) {
            return None;
        }
        let message = Message::Write { key: key.clone(), value: value.to_string(), only_keep: true };
        (self.ask(to, &message).await.as_deref() == Ok(WRITTEN)).then_some(value)
    }

    /// Sends values to another node for at most `within`, and returns those that were acknowledged.
    pub async fn transfer_all(&self, to: &Contact, keys: Vec<Key>, within: Duration) -> Vec<(Key, Arc<str>)> {
        let mut transferred = Vec::new();
        let mut all = stream::iter(keys)
            .map(async |key| self.transfer(to, &key).await.map(|value| (key, value)))
            .buffer_unordered(TRANSFERS_MAX);
        let _ = timeout(within, async {
            while let Some(one) = all.next().await {
                transferred.extend(one);
            }
        })
        .await;
        drop(all);
        transferred
    }
}
