//! The membership table, and the trust policy that decides which peers may connect.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use rumormill_core::PeerId;

use crate::{AdmissionPolicy, PeerKey};

/// The membership table, indexed by peer number and by id. In a supervised run all keys are generated in advance, so
/// the table includes peers that join later. On a standalone node, members can be added and removed.
#[derive(Debug, Default)]
pub struct Members(RwLock<Table>);

#[derive(Debug, Default)]
struct Table {
    keys: BTreeMap<u32, (PeerId, PeerKey)>,
    numbers: BTreeMap<PeerId, u32>,
}

impl Members {
    /// Creates a membership table from these keys. Members are numbered from 1, in the given order.
    #[must_use]
    pub fn new(keys: Vec<PeerKey>) -> Self {
        let members = Self::default();
        for (number, key) in (1..).zip(keys) {
            members.admit(number, key);
        }
        members
    }

    /// Adds `key` as member `number`. If another key had that number, removes and returns it.
    pub fn admit(&self, number: u32, key: PeerKey) -> Option<PeerKey> {
        let mut table = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let id = key.id();
        if let Some(before) = table.numbers.insert(id, number).filter(|before| *before != number) {
            table.keys.remove(&before);
        }
        let (former, former_key) = table.keys.insert(number, (id, key)).filter(|(former, _)| *former != id)?;
        table.numbers.remove(&former);
        Some(former_key)
    }

    /// Removes a member. Returns `false` if `key` was not a member.
    pub fn expel(&self, key: &PeerKey) -> bool {
        let mut table = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let number = table.numbers.remove(&key.id());
        number.is_some_and(|number| table.keys.remove(&number).is_some())
    }

    fn table(&self) -> RwLockReadGuard<'_, Table> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of members.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.table().keys.len() as u32
    }

    /// Returns the highest member number, or 0 if there are no members.
    #[must_use]
    pub fn highest(&self) -> u32 {
        self.table().keys.keys().next_back().copied().unwrap_or(0)
    }

    /// Returns the ids of all members, ordered by number.
    #[must_use]
    pub fn ids(&self) -> Vec<PeerId> {
        self.table().keys.values().map(|&(id, _)| id).collect()
    }

    /// Returns the id of peer number `peerid`, counted from 1.
    #[must_use]
    pub fn id(&self, peerid: u32) -> Option<PeerId> {
        self.table().keys.get(&peerid).map(|&(id, _)| id)
    }

    /// Returns the number of the peer with this id, counted from 1.
    #[must_use]
    pub fn number(&self, id: PeerId) -> Option<u32> {
        self.table().numbers.get(&id).copied()
    }

    /// Returns the key of the peer with this id.
    #[must_use]
    pub fn key(&self, id: PeerId) -> Option<PeerKey> {
        let table = self.table();
        let number = table.numbers.get(&id)?;
        table.keys.get(number).map(|&(_, key)| key)
    }
}

/// Which keys may connect to a peer. All others are refused during the handshake.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Trust {
    /// Any key.
    Anyone,
    /// The keys on an allow list.
    Listed(Arc<BTreeSet<PeerKey>>),
    /// Any key with a valid capability chain.
    Invited(AdmissionPolicy),
    /// The members and their tracker.
    Members {
        /// The membership table.
        members: Arc<Members>,
        /// The tracker's key, if there is a tracker.
        tracker: Option<PeerKey>,
    },
}

impl Trust {
    /// Returns the admission policy, if the network is closed.
    #[must_use]
    pub const fn admission_policy(&self) -> Option<&AdmissionPolicy> {
        if let Self::Invited(policy) = self { Some(policy) } else { None }
    }

    /// Whether `key` may complete the TLS handshake.
    #[must_use]
    pub fn allows(&self, key: &PeerKey) -> bool {
        match self {
            Self::Listed(keys) => keys.contains(key),
            // The capability chain is checked after the handshake has authenticated the key.
            Self::Anyone | Self::Invited(_) => true,
            Self::Members { members, tracker } => Some(*key) == *tracker || members.key(key.id()) == Some(*key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Identity;

    #[test]
    fn members_are_found_by_number_and_by_id() {
        let keys: Vec<PeerKey> = (1..=3).map(|seed| Identity::from_seed(&[seed; 32]).key()).collect();
        let members = Members::new(keys.clone());
        assert_eq!(members.id(0), None);
        assert_eq!(members.id(4), None);
        for (number, key) in (1..).zip(&keys) {
            assert_eq!(members.id(number), Some(key.id()));
            assert_eq!(members.number(key.id()), Some(number));
            assert_eq!(members.key(key.id()), Some(*key));
        }
    }

    #[test]
    fn an_allow_list_refuses_unlisted_keys() {
        let [member, tracker, stranger] = [1, 2, 3].map(|seed| Identity::from_seed(&[seed; 32]).key());
        let trust = Trust::Members { members: Arc::new(Members::new(vec![member])), tracker: Some(tracker) };
        assert!(trust.allows(&member) && trust.allows(&tracker) && !trust.allows(&stranger));
        assert!(Trust::Anyone.allows(&stranger));
        let trust = Trust::Listed(Arc::new([member].into()));
        assert!(trust.allows(&member) && !trust.allows(&stranger));
    }

    #[test]
    fn members_can_be_added_replaced_and_removed() {
        let [one, two, three] = [1, 2, 3].map(|seed| Identity::from_seed(&[seed; 32]).key());
        let members = Members::new(vec![one, two]);
        assert_eq!(members.admit(7, three), None);
        assert_eq!((members.count(), members.highest(), members.ids()), (3, 7, vec![one.id(), two.id(), three.id()]));
        assert_eq!(members.admit(2, three), Some(two), "admitting a new key must evict the number's previous one");
        assert_eq!((members.id(7), members.number(two.id()), members.key(three.id())), (None, None, Some(three)));
        assert!(members.expel(&one) && !members.expel(&one) && !members.expel(&two));
        assert_eq!(members.ids(), [three.id()]);
    }
}
