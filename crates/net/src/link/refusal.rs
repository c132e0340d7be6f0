//! Refused connections: the reasons, their QUIC error codes, and their logging and counting.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use quinn::{Connection, ConnectionError, TransportErrorCode};
use rustls::AlertDescription;
use tokio::time::Instant;

use crate::{CapabilityError, PeerKey};

/// Minimum interval between two log entries for one reason, because refused peers keep redialling.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// Why one peer refuses a connection with another. The values are QUIC application error codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The network is closed, and the peer has no capability chain.
    #[error("not invited: the network is closed, and joining it needs an invitation")]
    NotInvited = 16,
    /// The peer's capability chain has expired.
    #[error("expired: the invitation is no longer valid, and joining needs a new one")]
    Expired = 17,
    /// A key in the peer's capability chain was revoked.
    #[error("revoked: the key or its invitation was revoked, and joining needs a new invitation and a new key")]
    Revoked = 18,
    /// The peer's capability chain is forged or belongs to another network.
    #[error("invalid invitation: it is for another network, or is not correctly signed")]
    Invalid = 19,
    /// The peer's capability chain does not allow running a node.
    #[error("read-only invitation: a node needs one with write permission")]
    ReadOnly = 20,
    /// The peer's key is not on the allow list or among the members.
    #[error("not allowed: the key is not on the allow list")]
    NotListed = 21,
    /// The dialled peer's key differs from the expected one.
    #[error("wrong key: the node at that address has another key than the one that was given")]
    WrongKey = 22,
}

impl Refusal {
    const NAMES: [(Self, &str); 7] = [
        (Self::NotInvited, "not_invited"),
        (Self::Expired, "expired"),
        (Self::Revoked, "revoked"),
        (Self::Invalid, "invalid_invitation"),
        (Self::ReadOnly, "read_only"),
        (Self::NotListed, "not_allowed"),
        (Self::WrongKey, "wrong_key"),
    ];

    /// Returns the name used in JSON and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(refusal, _)| *refusal == self).map_or("", |(_, name)| name)
    }

    pub(super) fn close(self, connection: &Connection) {
        connection.close((self as u32).into(), self.name().as_bytes());
    }

    /// Extracts the refusal reason from a local or remote connection error, including TLS handshake failures.
    pub(super) fn of(error: &ConnectionError) -> Option<Self> {
        let code = match error {
            ConnectionError::ApplicationClosed(closed) => {
                let mut all = Self::NAMES.iter().map(|(refusal, _)| *refusal);
                return all.find(|refusal| closed.error_code == (*refusal as u32).into());
            }
            ConnectionError::ConnectionClosed(closed) => closed.error_code,
            ConnectionError::TransportError(error) => error.code,
            _ => return None,
        };
        let alerts =
            [(AlertDescription::AccessDenied, Self::NotListed), (AlertDescription::BadCertificate, Self::WrongKey)];
        alerts.into_iter().find(|(alert, _)| code == TransportErrorCode::crypto((*alert).into())).map(|(_, it)| it)
    }
}

impl From<&CapabilityError> for Refusal {
    fn from(error: &CapabilityError) -> Self {
        match error {
            CapabilityError::Expired => Self::Expired,
            CapabilityError::Revoked => Self::Revoked,
            CapabilityError::Right { .. } => Self::ReadOnly,
            _ => Self::Invalid,
        }
    }
}

/// For each reason, the number of refused incoming connections and the time of the last log entry.
#[derive(Default)]
pub(super) struct RefusalLog(RefCell<BTreeMap<Refusal, (u64, Option<Instant>)>>);

impl RefusalLog {
    pub fn record(&self, refusal: Refusal, from: SocketAddr, key: Option<PeerKey>) {
        let mut all = self.0.borrow_mut();
        let (count, logged) = all.entry(refusal).or_default();
        *count += 1;
        if logged.is_none_or(|at| at.elapsed() > LOG_EVERY) {
            *logged = Some(Instant::now());
            let key = key.map(|key| format!("{key}@")).unwrap_or_default();
            tracing::warn!("refused {key}{from} ({count} such attempts so far): {refusal}");
        }
    }

    pub fn counts(&self) -> BTreeMap<Refusal, u64> {
        self.0.borrow().iter().map(|(refusal, (count, _))| (*refusal, *count)).collect()
    }
}
