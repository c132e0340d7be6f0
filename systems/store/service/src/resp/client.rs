//! The state of one Redis client.

use std::rc::Rc;
use std::time::Duration;

use rumormill_store_protocol::{MAX_SLOTS, Order, SessionId, Token};

use super::commands::Command;
use super::reply::Version;
use super::server::Server;
use super::transaction::Transaction;
use crate::pending::CallOptions;

/// The timeout of a command, retries included; after it, the outcome is unknown.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A connected Redis client. Each connection has its own session.
pub(super) struct Client {
    pub server: Rc<Server>,
    /// 1-based number of the connection.
    pub id: u64,
    pub name: Vec<u8>,
    pub version: Version,
    /// The client's most recent command.
    pub command: Option<&'static Command>,
    /// Whether the client has sent the access token, or none is required.
    pub is_authenticated: bool,
    /// The open transaction, which holds the commands queued since `MULTI`.
    pub transaction: Option<Box<Transaction>>,
    pub session: SessionId,
    /// The ordering of subsequent commands: causal, forced or immediate.
    pub order: Order,
    /// The tokens received through `SESSION SET`, merged into one. It is sent with the next call to the store.
    pub seen: Token,
    /// The session's token as of the most recently completed call.
    pub token: Token,
}

impl Client {
    /// Registers a new connection with the server.
    pub fn new(server: Rc<Server>, session: SessionId) -> Self {
        let (id, seen, token) = (server.on_connect(), Token::default(), Token::default());
        let (version, order) = (Version::default(), Order::Causal);
        let (is_authenticated, transaction) = (server.token.is_none(), None);
        Self {
            server,
            id,
            name: Vec::new(),
            version,
            command: None,
            is_authenticated,
            transaction,
            session,
            order,
            seen,
            token,
        }
    }

    /// Returns the options for the next call. `Order::Forced` applies only to updates; queries stay causal.
    pub fn options(&mut self, is_update: bool, wait: bool) -> CallOptions {
        let seen = std::mem::take(&mut self.seen).into_seen();
        let order = if self.order == Order::Forced && !is_update { Order::Causal } else { self.order };
        CallOptions { session: self.session, seen, order, wait, timeout: CALL_TIMEOUT }
    }

    pub fn record_token(&mut self, token: &Token) {
        self.token.label.clone_from(&token.label);
        self.token.time = token.time;
    }

    /// Merges another session's token into this session. Returns false if the merged label would have too many entries,
    /// which cannot happen with tokens from a single store.
    #[must_use]
    pub fn merge_token(&mut self, token: &Token) -> bool {
        let merged = [&self.seen, &self.token].map(|own| {
            let mut merged = own.clone();
            merged.label.merge(&token.label);
            merged.time = merged.time.max(token.time);
            merged
        });
        let fits = merged.iter().all(|merged| merged.label.len() <= MAX_SLOTS);
        if fits {
            [self.seen, self.token] = merged;
        }
        fits
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.server.on_disconnect();
    }
}

#[cfg(test)]
mod tests {
    use rumormill_store_protocol::Slot;

    use super::*;

    #[test]
    fn merging_tokens_from_other_stores_fails_at_the_label_size_limit() {
        let mut client = Client::new(Rc::new(Server::new(([127, 0, 0, 1], 6_379).into(), || 0)), SessionId(1));
        let token = |store: u64| {
            let slot = |nth: u64| Slot { replica: rumormill_core::PeerId(1_000 * store + nth), incarnation: 0 };
            Token { label: (1..=60).map(|nth| (slot(nth), 1)).collect(), time: store }
        };
        assert!(client.merge_token(&token(1)) && client.merge_token(&token(2)) && client.merge_token(&token(1)));
        assert!(!client.merge_token(&token(3)));
        assert_eq!((client.seen.label.len(), client.token.label.len(), client.token.time), (120, 120, 2));
    }
}
