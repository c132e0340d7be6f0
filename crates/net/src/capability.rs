//! Capability chains, which authorize membership of a closed network.
//!
//! A closed network is identified by its founder's key. A [`CapabilityChain`] is a sequence of grants that starts at
//! that key: each grant is signed by the grantee of the previous one and confers at most the same rights. An inviter
//! therefore needs no approval, and any peer can verify a chain offline. A chain is not secret: its holder must prove
//! possession of the last grantee's private key.
//!
//! An [`Invitation`] is for a peer whose key is not yet known. It holds a fresh private key and a chain for that key,
//! so the invitee can sign a final grant to itself. Any grantee in a chain can be revoked: see [`AdmissionPolicy`].
//!
//! [`AdmissionPolicy`]: crate::AdmissionPolicy

use rumormill_core::Signature;
use serde::{Deserialize, Serialize};

use crate::{Identity, IdentityError, PeerKey};

/// Maximum number of grants in a chain.
pub const MAX_GRANTS: usize = 8;

/// Maximum size of an encoded chain, in bytes.
pub const MAX_CHAIN_BYTES: usize = 32 + 1 + MAX_GRANTS * (32 + 1 + 10 + 1 + 64);

/// The domain separation prefix of the signed bytes, so that a grant's signature is valid in no other context.
const DOMAIN: &[u8] = b"rumormill pass 1\0";

/// A permission in a network. Each variant implies the preceding ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// Permission to read data.
    Read,
    /// Permission to write data, and to run a node that stores data for others.
    Write,
    /// Permission to invite others.
    Admin,
}

/// A signed delegation of a right to a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Grant {
    to: PeerKey,
    right: Right,
    /// The expiry time in seconds since the Unix epoch, exclusive.
    until: u64,
    /// Whether this is a bearer grant: any holder of the grantee's private key may issue one further grant from it.
    is_open: bool,
    /// Signed by the previous grantee, or by the founder if this is the first grant.
    signature: Signature,
}

/// A chain of grants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapabilityChain {
    network: PeerKey,
    grants: Vec<Grant>,
}

/// The permission that a chain confers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Granted {
    /// The holder's right.
    pub right: Right,
    /// The expiry time in seconds since the Unix epoch, exclusive.
    pub until: u64,
}

/// The delegation rights of a key in a capability chain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Issuer {
    /// May delegate its own right or a lower one, including as a bearer grant.
    Admin,
    /// May delegate its own right or a lower one, but not as a bearer grant.
    Bearer,
    /// May not delegate.
    Leaf,
}

/// The reason that a chain or an invitation is rejected.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CapabilityError {
    /// Not an encoded chain or invitation.
    #[error("malformed capability chain")]
    Malformed,
    /// The chain belongs to another network.
    #[error("the capability chain is for another network")]
    Network,
    /// The chain's last grant is not for the key that presents it.
    #[error("the capability chain was issued to another key")]
    Holder,
    /// A grant has an invalid signature, or exceeds its issuer's rights.
    #[error("the capability chain has a grant that its issuer was not allowed to make")]
    Forged,
    /// The chain has expired.
    #[error("the capability chain has expired; request a new invitation")]
    Expired,
    /// A key in the chain has been revoked.
    #[error("the capability chain was revoked")]
    Revoked,
    /// The chain grants a lower right than is required.
    #[error("the capability chain grants {} permission, but this needs {} permission", .has.name(), .needs.name())]
    Right {
        /// The right that the chain grants.
        has: Right,
        /// The required right.
        needs: Right,
    },
    /// The chain already has the maximum number of grants.
    #[error("the capability chain has reached its maximum length, so its holder cannot invite others")]
    Long,
    /// A fresh key could not be generated.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

impl Right {
    /// Returns the right's name in lower case.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }
}

impl CapabilityChain {
    /// Returns the founder's chain, which is empty and grants all rights without expiry.
    #[must_use]
    pub const fn founder(network: PeerKey) -> Self {
        Self { network, grants: Vec::new() }
    }

    /// Returns the founder's key, which identifies the network.
    #[must_use]
    pub const fn network(&self) -> PeerKey {
        self.network
    }

    /// Returns the keys in the chain, from the founder's to the holder's.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = PeerKey> {
        std::iter::once(self.network).chain(self.grants.iter().map(|grant| grant.to))
    }

    /// Returns the expiry time in seconds since the Unix epoch.
    pub(crate) fn until(&self) -> u64 {
        self.grants.iter().map(|grant| grant.until).min().unwrap_or(u64::MAX)
    }

    /// Returns a copy of the chain, extended by a grant from `by` to `to`.
    fn and(&self, by: &Identity, to: PeerKey, given: Granted, is_open: bool) -> Result<Self, CapabilityError> {
        if self.grants.len() >= MAX_GRANTS {
            return Err(CapabilityError::Long);
        }
        let Granted { right, until } = given;
        let signature = by.sign(&signed_bytes(&self.network, &to, given, is_open));
        let mut grants = self.grants.clone();
        grants.push(Grant { to, right, until, is_open, signature });
        Ok(Self { network: self.network, grants })
    }

    /// Verifies the chain at Unix time `now` (in seconds) and returns what it grants `holder`. `is_revoked` is called
    /// for each grantee, with the keys that precede it in the chain.
    ///
    /// # Errors
    /// When the chain is forged, revoked or expired, or ends at another key.
    pub fn check(
        &self,
        holder: &PeerKey,
        now: u64,
        is_revoked: impl Fn(&[PeerKey], &PeerKey) -> bool,
    ) -> Result<Granted, CapabilityError> {
        let mut before = vec![self.network];
        let mut given = Granted { right: Right::Admin, until: u64::MAX };
        let mut issuer = Issuer::Admin;
        for Grant { to, right, until, is_open, signature } in &self.grants {
            let by = before[before.len() - 1];
            let new = Granted { right: *right, until: *until };
            let may_issue = issuer == Issuer::Admin || issuer == Issuer::Bearer && !is_open;
            let is_given = may_issue && *right <= given.right;
            if !is_given || !by.verify(&signed_bytes(&self.network, to, new, *is_open), signature) {
                return Err(CapabilityError::Forged);
            }
            if is_revoked(&before, to) {
                return Err(CapabilityError::Revoked);
            }
            given = Granted { right: *right, until: given.until.min(*until) };
            issuer = match right {
                _ if *is_open => Issuer::Bearer,
                Right::Admin => Issuer::Admin,
                Right::Read | Right::Write => Issuer::Leaf,
            };
            before.push(*to);
        }
        match before.last() {
            Some(last) if last != holder => Err(CapabilityError::Holder),
            _ if now >= given.until => Err(CapabilityError::Expired),
            _ => Ok(given),
        }
    }

    /// Encodes the chain.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).unwrap_or_default()
    }

    /// Decodes a chain without verifying it.
    ///
    /// # Errors
    /// When the bytes are not an encoded chain.
    pub fn decode(bytes: &[u8]) -> Result<Self, CapabilityError> {
        if bytes.len() > MAX_CHAIN_BYTES {
            return Err(CapabilityError::Malformed);
        }
        match postcard::take_from_bytes::<Self>(bytes) {
            Ok((chain, [])) if chain.grants.len() <= MAX_GRANTS => Ok(chain),
            _ => Err(CapabilityError::Malformed),
        }
    }
}

/// A bearer capability that an invitee redeems for a chain ending at the invitee's key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    chain: CapabilityChain,
    secret: [u8; 32],
}

impl Invitation {
    /// Creates an invitation from the issuer's own chain.
    ///
    /// # Errors
    /// When the chain is invalid, full or lacks the admin right, or when key generation fails.
    pub fn new(chain: &CapabilityChain, by: &Identity, given: Granted, now: u64) -> Result<Self, CapabilityError> {
        let own = chain.check(&by.key(), now, |_, _| false)?;
        if own.right < Right::Admin {
            return Err(CapabilityError::Right { has: own.right, needs: Right::Admin });
        }
        let guest = Identity::random()?;
        let given = Granted { right: given.right, until: given.until.min(own.until) };
        Ok(Self { chain: chain.and(by, guest.key(), given, true)?, secret: *guest.seed() })
    }

    /// Returns the chain, which ends at the invitation's own key. Revoking that key revokes everyone who redeemed it.
    #[must_use]
    pub const fn chain(&self) -> &CapabilityChain {
        &self.chain
    }

    /// Returns the invitation's own key.
    #[must_use]
    pub fn key(&self) -> PeerKey {
        Identity::from_seed(&self.secret).key()
    }

    /// Redeems the invitation: returns a capability chain for `key` that expires when the invitation does.
    ///
    /// # Errors
    /// When the invitation is not valid, or its chain has no room for another grant.
    pub fn accept(&self, key: PeerKey) -> Result<CapabilityChain, CapabilityError> {
        let guest = Identity::from_seed(&self.secret);
        let given = self.chain.check(&guest.key(), 0, |_, _| false)?;
        self.chain.and(&guest, key, given, false)
    }
}

impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invitation").field("pass", &self.chain).finish_non_exhaustive()
    }
}

fn signed_bytes(network: &PeerKey, to: &PeerKey, Granted { right, until }: Granted, is_open: bool) -> Vec<u8> {
    let what = [right as u8, u8::from(is_open)];
    [DOMAIN, &network.0, &to.0, &what, &until.to_be_bytes()].concat()
}

/// Fuzz target: checks that a decoded chain survives a round trip, and that verifying it does not panic.
///
/// # Panics
/// When either check fails.
pub(crate) fn fuzz_chain(bytes: &[u8]) {
    if let Ok(chain) = CapabilityChain::decode(bytes) {
        assert_eq!(
            CapabilityChain::decode(&chain.encode()).ok().as_ref(),
            Some(&chain),
            "a decoded capability chain must round-trip"
        );
        let _ = chain.check(&chain.network(), 0, |_, _| false);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn identity(seed: u8) -> Identity {
        Identity::from_seed(&[seed; 32])
    }

    fn given(right: Right, until: u64) -> Granted {
        Granted { right, until }
    }

    fn none_revoked(_: &[PeerKey], _: &PeerKey) -> bool {
        false
    }

    #[test]
    fn invitation_grants_access_until_expiry() {
        let (founder, guest) = (identity(1), identity(2));
        let chain = CapabilityChain::founder(founder.key());
        assert_eq!(chain.check(&founder.key(), 9, none_revoked).unwrap(), given(Right::Admin, u64::MAX));
        assert!(matches!(chain.check(&guest.key(), 9, none_revoked), Err(CapabilityError::Holder)));

        let invitation = Invitation::new(&chain, &founder, given(Right::Write, 100), 9).unwrap();
        let chain = invitation.accept(guest.key()).unwrap();
        assert_eq!(chain.check(&guest.key(), 99, none_revoked).unwrap(), given(Right::Write, 100));
        assert!(matches!(chain.check(&guest.key(), 100, none_revoked), Err(CapabilityError::Expired)));
        assert!(matches!(chain.check(&identity(3).key(), 9, none_revoked), Err(CapabilityError::Holder)));
        let more = Invitation::new(&chain, &guest, given(Right::Read, 100), 9);
        assert!(matches!(more, Err(CapabilityError::Right { has: Right::Write, needs: Right::Admin })));
    }

    #[test]
    fn an_invitation_inherits_its_issuers_expiry_and_can_be_revoked() {
        let (founder, admin, guest) = (identity(1), identity(2), identity(3));
        let chain = CapabilityChain::founder(founder.key());
        let invitation = Invitation::new(&chain, &founder, given(Right::Admin, 100), 9).unwrap();
        let chain = invitation.accept(admin.key()).unwrap();
        let invitation = Invitation::new(&chain, &admin, given(Right::Write, u64::MAX), 9).unwrap();
        let last = invitation.accept(guest.key()).unwrap();
        assert_eq!(last.check(&guest.key(), 9, none_revoked).unwrap(), given(Right::Write, 100));
        // Revoking an invitation revokes every key that it admitted.
        let is_revoked = |before: &[PeerKey], key: &PeerKey| *key == invitation.key() && before.contains(&admin.key());
        assert!(matches!(last.check(&guest.key(), 9, is_revoked), Err(CapabilityError::Revoked)));
        assert!(chain.check(&admin.key(), 9, is_revoked).is_ok());
    }

    #[test]
    fn forged_and_escalated_grants_are_rejected() {
        let (founder, guest, friend) = (identity(1), identity(2), identity(3));
        let own = CapabilityChain::founder(founder.key());
        let invitation = Invitation::new(&own, &founder, given(Right::Write, 100), 9).unwrap();
        let chain = invitation.accept(guest.key()).unwrap();
        let inviter = Identity::from_seed(&invitation.secret);
        let forged = [
            chain.and(&guest, friend.key(), given(Right::Write, 100), false),
            invitation.chain.and(&inviter, guest.key(), given(Right::Admin, 100), false),
            invitation.chain.and(&inviter, friend.key(), given(Right::Write, 100), true),
            own.and(&guest, guest.key(), given(Right::Write, 100), false),
        ];
        for chain in forged.map(Result::unwrap) {
            let holder = chain.keys().last().unwrap();
            assert!(matches!(chain.check(&holder, 9, none_revoked), Err(CapabilityError::Forged)), "{chain:?}");
        }
        let mut later = chain.clone();
        later.grants[1].until = 1_000;
        assert!(matches!(later.check(&guest.key(), 9, none_revoked), Err(CapabilityError::Forged)));
    }

    proptest! {
        #[test]
        fn capability_chain_round_trips_and_rejects_truncation(bytes: Vec<u8>, cut in 0_usize..200) {
            fuzz_chain(&bytes);
            let chain = CapabilityChain::founder(identity(1).key()).and(&identity(1), identity(2).key(), given(Right::Read, 7), false);
            let chain = chain.unwrap();
            let bytes = chain.encode();
            prop_assert_eq!(CapabilityChain::decode(&bytes).unwrap(), chain);
            prop_assert!(CapabilityChain::decode(&bytes[..cut.min(bytes.len() - 1)]).is_err());
        }
    }
}
