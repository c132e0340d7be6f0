//! Revocation lists of a closed ring.
//!
//! Each inviter keeps a signed list of its revoked keys on the ring, which no other node can change. A node polls the
//! list of every inviter in its own or its peers' capability chains. A revoked key stays revoked, even if the list
//! becomes unreadable.

use std::time::Duration;

use rumormill_dht_protocol::dht::{Content, VALUE_MAX, Value, signed_key};
use rumormill_dht_protocol::ring::Id;
use rumormill_net::{PeerKey, Right};
use tokio::time::sleep;

use super::{Node, RingError};

/// The name of the signed value in which each inviter stores its revocation list.
const NAME: &[u8] = b"revoked";

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum number of keys on one revocation list.
const KEYS_MAX: usize = VALUE_MAX / 32;

impl Node {
    /// Revokes an invitation or a node: no node admits this key any more, nor any key that it has invited. Other nodes
    /// learn of it within about ten seconds.
    ///
    /// # Errors
    /// If this node may not invite others, or as [`Node::put`].
    pub async fn revoke(&self, key: PeerKey) -> Result<(), RingError> {
        let admission = self.admission().ok_or(RingError::IsOpen)?;
        let me = self.contact().key;
        admission.check(admission.own(), &me, Right::Admin)?;
        // The stored list may have been lost, or withheld by a revoked node, so merge it with the local one.
        let mut revocation = admission.revoke(me, self.revoked_by(me).await?);
        let mut keys = admission.revoked_by(me);
        if !keys.contains(&key) {
            keys.push(key);
        }
        if keys.len() > KEYS_MAX {
            return Err(RingError::Pass(format!("a node can revoke at most {KEYS_MAX} keys; bootstrap a new ring")));
        }
        let bytes: Vec<u8> = keys.iter().flat_map(|key| key.0).collect();
        self.sign(Id::of(NAME), Some(Value::Bytes(bytes.into()))).await?;
        revocation.extend(admission.revoke(me, [key]));
        self.disconnect(revocation).await
    }

    /// Reads an inviter's revocation list.
    async fn revoked_by(&self, who: PeerKey) -> Result<Vec<PeerKey>, RingError> {
        let Content::Values { values, .. } = self.get(signed_key(&who.0, Id::of(NAME))).await? else {
            return Ok(Vec::new());
        };
        let Some(Value::Bytes(bytes)) = values.first() else { return Ok(Vec::new()) };
        Ok(bytes.as_chunks().0.iter().map(|key| PeerKey(*key)).collect())
    }

    async fn disconnect(&self, keys: Vec<PeerKey>) -> Result<(), RingError> {
        for key in keys {
            tracing::info!(%key, "revoked");
            self.expel(key).await?;
        }
        Ok(())
    }
}

/// Polls the revocation lists for as long as the node runs.
pub(super) async fn watch(node: super::node::WeakNode) {
    let mut was_admitted = true;
    while let Some(node) = node.get() {
        let Some(admission) = node.admission() else { return };
        let admitted = node.check_admitted().await;
        if let (true, Err(error @ RingError::Expelled(_))) = (was_admitted, &admitted) {
            tracing::error!("{error}");
        }
        was_admitted = admitted.is_ok();
        for who in admission.inviters() {
            match node.revoked_by(who).await {
                Ok(keys) => drop(node.disconnect(admission.revoke(who, keys)).await),
                Err(error) => tracing::debug!(%who, %error, "cannot read the revocation list"),
            }
        }
        drop(node);
        sleep(POLL_INTERVAL).await;
    }
}
