//! The admission policy of a closed network: the capability chain that a node presents, and the peers that it admits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::PeerKey;
use crate::capability::{CapabilityChain, CapabilityError, Granted, Right};
use crate::clock::epoch_ns;

/// Maximum number of cached capability chains. At the limit the cache is cleared; it refills as nodes reconnect.
const REMEMBERED_MAX: usize = 8_192;

/// Maximum number of keys that one issuer can revoke.
const REVOKED_MAX: usize = 1_024;

/// A node's capability chain and the revocation list for checking other nodes' chains. Clones share their state.
#[derive(Clone, Debug)]
pub struct AdmissionPolicy {
    own: CapabilityChain,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The revocations, as (issuer, revoked key).
    revoked: BTreeSet<(PeerKey, PeerKey)>,
    /// The capability chain that each admitted node presented, by the node's key.
    admitted: BTreeMap<PeerKey, CapabilityChain>,
}

impl State {
    fn revoked_by(&self, issuer: PeerKey) -> impl Iterator<Item = PeerKey> {
        let all = (issuer, PeerKey([0; 32]))..=(issuer, PeerKey([u8::MAX; 32]));
        self.revoked.range(all).map(|(_, key)| *key)
    }

    fn check(&self, chain: &CapabilityChain, holder: &PeerKey, needs: Right) -> Result<Granted, CapabilityError> {
        // An issuer in a chain may revoke any key after it in that chain.
        let is_revoked =
            |before: &[PeerKey], key: &PeerKey| before.iter().any(|by| self.revoked.contains(&(*by, *key)));
        let granted = chain.check(holder, now(), is_revoked)?;
        if granted.right < needs { Err(CapabilityError::Right { has: granted.right, needs }) } else { Ok(granted) }
    }
}

impl AdmissionPolicy {
    /// Creates the admission policy of a node that holds this chain.
    #[must_use]
    pub fn new(own: CapabilityChain) -> Self {
        Self { own, state: Arc::default() }
    }

    /// Returns the chain that this node presents to others.
    #[must_use]
    pub const fn own(&self) -> &CapabilityChain {
        &self.own
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that `chain` belongs to this network and currently grants `holder` the right `needs` or a higher one.
    ///
    /// # Errors
    /// When the chain is invalid, expired or revoked, or grants insufficient rights.
    pub fn check(&self, chain: &CapabilityChain, holder: &PeerKey, needs: Right) -> Result<Granted, CapabilityError> {
        if chain.network() != self.own.network() {
            return Err(CapabilityError::Network);
        }
        self.state().check(chain, holder, needs)
    }

    /// Checks that this node's own chain has neither expired nor been revoked, without verifying its signatures again.
    ///
    /// # Errors
    /// When the chain has expired or was revoked.
    pub fn check_own(&self) -> Result<(), CapabilityError> {
        let (state, keys) = (self.state(), self.own.keys().collect::<Vec<_>>());
        let is_revoked = |index: usize| keys[..index].iter().any(|by| state.revoked.contains(&(*by, keys[index])));
        if (0..keys.len()).any(is_revoked) {
            return Err(CapabilityError::Revoked);
        }
        if now() >= self.own.until() { Err(CapabilityError::Expired) } else { Ok(()) }
    }

    /// Admits a node that has authenticated as `holder` and presents `chain`. Returns the time until the chain expires.
    pub(crate) fn admit(&self, holder: PeerKey, chain: &[u8]) -> Result<Duration, CapabilityError> {
        let chain = CapabilityChain::decode(chain)?;
        let granted = self.check(&chain, &holder, Right::Write)?;
        let mut state = self.state();
        if state.admitted.len() >= REMEMBERED_MAX {
            state.admitted.clear();
        }
        state.admitted.insert(holder, chain);
        Ok(Duration::from_secs(granted.until.saturating_sub(now())))
    }

    /// Returns the issuers allowed to revoke keys: those in this node's chain or in an admitted node's chain.
    #[must_use]
    pub fn inviters(&self) -> BTreeSet<PeerKey> {
        let state = self.state();
        let chains = state.admitted.values().chain([&self.own]);
        let mut keys: BTreeSet<PeerKey> = chains.flat_map(|chain| chain.keys().rev().skip(1)).collect();
        keys.insert(self.own.network());
        keys
    }

    /// Returns the keys that an issuer is known to have revoked.
    #[must_use]
    pub fn revoked_by(&self, issuer: PeerKey) -> Vec<PeerKey> {
        self.state().revoked_by(issuer).collect()
    }

    /// Records that an issuer has permanently revoked these keys. Returns the admitted keys that lose their access.
    pub fn revoke(&self, by: PeerKey, keys: impl IntoIterator<Item = PeerKey>) -> Vec<PeerKey> {
        let mut state = self.state();
        let capacity = REVOKED_MAX.saturating_sub(state.revoked_by(by).count());
        // Issuers resend their whole revocation list, so only new keys count against the limit.
        keys.into_iter().filter(|&key| state.revoked.insert((by, key))).take(capacity).for_each(drop);
        let out =
            |(key, chain): (&PeerKey, &CapabilityChain)| state.check(chain, key, Right::Write).is_err().then_some(*key);
        let evicted: Vec<PeerKey> = state.admitted.iter().filter_map(out).collect();
        evicted.iter().for_each(|key| _ = state.admitted.remove(key));
        evicted
    }
}

/// Seconds since the Unix epoch.
fn now() -> u64 {
    epoch_ns() / 1_000_000_000
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Identity, Invitation};

    #[test]
    fn an_issuer_can_revoke_only_keys_downstream_of_it_in_the_chain() {
        let [founder, admin, guest] = [1, 2, 3].map(|seed| Identity::from_seed(&[seed; 32]));
        let policy = AdmissionPolicy::new(CapabilityChain::founder(founder.key()));
        let granted = |right| Granted { right, until: now() + 1_000 };
        let invite = |chain: &CapabilityChain, by: &Identity, right, key| {
            Invitation::new(chain, by, granted(right), now()).unwrap().accept(key).unwrap()
        };
        let admins = invite(policy.own(), &founder, Right::Admin, admin.key());
        let guests = invite(&admins, &admin, Right::Write, guest.key());
        assert!(policy.admit(admin.key(), &admins.encode()).unwrap() > Duration::from_secs(900));
        policy.admit(guest.key(), &guests.encode()).unwrap();
        assert!(matches!(policy.admit(founder.key(), &guests.encode()), Err(CapabilityError::Holder)));
        assert!(policy.inviters().contains(&admin.key()) && !policy.inviters().contains(&guest.key()));

        // A guest's revocations have no effect.
        assert_eq!(policy.revoke(guest.key(), [admin.key(), founder.key()]), []);
        assert_eq!(policy.revoke(admin.key(), [guest.key(), founder.key()]), [guest.key()]);
        assert!(matches!(policy.admit(guest.key(), &guests.encode()), Err(CapabilityError::Revoked)));
        // Revocations persist even if the issuer later withholds or loses its list.
        assert_eq!(policy.revoke(admin.key(), []), []);
        assert!(matches!(policy.admit(guest.key(), &guests.encode()), Err(CapabilityError::Revoked)));
        // Revoking the admin also revokes the keys that the admin invited.
        let friend = Identity::from_seed(&[4; 32]).key();
        policy.admit(friend, &invite(&admins, &admin, Right::Write, friend).encode()).unwrap();
        let out: BTreeSet<PeerKey> = policy.revoke(founder.key(), [admin.key()]).into_iter().collect();
        assert_eq!(out, [admin.key(), friend].into());
    }

    #[test]
    fn repeated_revocations_do_not_count_against_the_limit() {
        let key = |number: usize| PeerKey(blake3::hash(&number.to_le_bytes()).into());
        let policy = AdmissionPolicy::new(CapabilityChain::founder(key(0)));
        for count in [600, 601, 2 * REVOKED_MAX] {
            policy.revoke(key(0), (1..=count).map(key));
            assert_eq!(policy.revoked_by(key(0)).len(), count.min(REVOKED_MAX));
        }
    }

    #[test]
    fn admission_rejects_read_only_capabilities_and_other_networks() {
        let [founder, guest, stranger] = [1, 2, 3].map(|seed| Identity::from_seed(&[seed; 32]));
        let policy = AdmissionPolicy::new(CapabilityChain::founder(founder.key()));
        let granted = Granted { right: Right::Read, until: u64::MAX };
        let chain = Invitation::new(policy.own(), &founder, granted, now()).unwrap().accept(guest.key()).unwrap();
        assert!(policy.check(&chain, &guest.key(), Right::Read).is_ok());
        assert!(matches!(policy.admit(guest.key(), &chain.encode()), Err(CapabilityError::Right { .. })));
        let other = CapabilityChain::founder(stranger.key());
        assert!(matches!(policy.admit(stranger.key(), &other.encode()), Err(CapabilityError::Network)));
    }
}
