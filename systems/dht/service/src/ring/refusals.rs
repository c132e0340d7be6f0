//! Detects when peers refuse this node's connections. The node then gives up joining, or stops serving requests.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_net::Refusal;
use tokio::time::sleep;

use super::{Contact, Node, RingError};

/// How often a joining node checks whether its contacts have refused the connection.
const POLL_EVERY: Duration = Duration::from_millis(100);

impl Node {
    /// Returns the number of connection attempts refused since startup, by reason.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn refusals(&self) -> Result<BTreeMap<Refusal, u64>, RingError> {
        Ok(self.net().status().await?.refused)
    }

    /// Returns the first refusal from any of `contacts`, and whether all of them refused this node.
    pub(super) async fn join_refusal(&self, contacts: &[Contact]) -> Option<(RingError, bool)> {
        let links = self.net().status().await.ok()?.links;
        let refusal = |contact: &Contact| links.iter().find(|link| link.peer == contact.key.id())?.refusal;
        let (by, why) = contacts.iter().find_map(|contact| Some((contact.address, refusal(contact)?)))?;
        Some((RingError::JoinRefused { by, why }, contacts.iter().all(|contact| refusal(contact).is_some())))
    }

    /// Waits until all `contacts` have refused this node's connection. Never returns if `contacts` is empty.
    pub(super) async fn refused_by_all(&self, contacts: &[Contact]) -> RingError {
        loop {
            match self.join_refusal(contacts).await {
                Some((error, true)) => return error,
                _ => sleep(POLL_EVERY).await,
            }
        }
    }

    /// Fails if this node is no longer admitted to its closed ring. It would otherwise presume the others dead, and
    /// acknowledge writes that no other node receives.
    ///
    /// A revoked node may be unable to read the revocation list, so it relies on its peers' refusals. It considers
    /// itself revoked if an issuer in its capability chain refuses it, or at least half of the responding peers do.
    pub(super) async fn check_admitted(&self) -> Result<(), RingError> {
        let Some(admission) = self.admission() else { return Ok(()) };
        let (chain, me) = (admission.own(), self.contact().key);
        if chain.network() == me {
            return Ok(());
        }
        admission.check_own().map_err(|error| RingError::Expelled((&error).into()))?;
        let links = self.net().status().await?.links;
        let refusing: Vec<_> = links.iter().filter(|link| link.refusal == Some(Refusal::Revoked)).collect();
        let accepting = links.iter().filter(|link| link.connected && link.refusal.is_none()).count();
        let is_issuer = |peer| chain.keys().any(|key| key.id() == peer);
        if refusing.len() >= accepting.max(1) || refusing.iter().any(|link| is_issuer(link.peer)) {
            return Err(RingError::Expelled(Refusal::Revoked));
        }
        Ok(())
    }
}
