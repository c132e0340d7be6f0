//! A node's state, without I/O: its routing state, its values and its replication backlog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::contact::Contact;
use super::id::{Id, Key};
use super::ring::{Phase, Ring};

/// The approximate memory overhead per stored value, in bytes.
const ENTRY_BYTES: usize = 128;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// A node's routing state and values.
///
/// Each value is stored on its key's owner and on the owner's successor. When a change of the ring breaks this, the
/// key is marked as `unreplicated` until the node has replicated it.
#[derive(Debug)]
pub(super) struct State {
    ring: Ring,
    values: BTreeMap<Key, Arc<str>>,
    unreplicated: BTreeSet<Key>,
    /// The keys that neither this node nor its predecessor owned at the end of the last stabilization round.
    surplus: BTreeSet<Key>,
    bytes: usize,
    bytes_max: usize,
}

impl State {
    /// Creates a lone node with a storage limit of about `bytes_max` bytes.
    pub fn new(me: Contact, bytes_max: usize) -> Self {
        let (unreplicated, surplus) = (BTreeSet::new(), BTreeSet::new());
        Self { ring: Ring::new(me), values: BTreeMap::new(), unreplicated, surplus, bytes: 0, bytes_max }
    }

    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Changes the routing state, and marks a key as unreplicated if the nodes that should store it have changed.
    pub fn change(&mut self, change: impl FnOnce(&mut Ring)) {
        let (me, pred, succ) = (self.ring.me.id, self.ring.pred().id, self.ring.succ().id);
        change(&mut self.ring);
        if self.ring.is_alone() {
            self.unreplicated.clear();
            return;
        }
        let is_new_succ = self.ring.succ().id != succ;
        if !is_new_succ && self.ring.pred().id == pred {
            return;
        }
        let moved = self.values.keys().filter(|key| {
            let (was, is) = (key.place().is_within(pred, me), self.ring.owns(key.place()));
            was != is || is && is_new_succ
        });
        self.unreplicated.extend(moved.cloned());
    }

    pub fn forget(&mut self, node: &Contact) {
        self.ring.forget(node);
    }

    /// Stores a value. The last write wins.
    pub fn put(&mut self, key: Key, value: &str) -> Result<(), Full> {
        let cost = |key: &Key, value: &str| key.to_string().len() + value.len() + ENTRY_BYTES;
        let before = self.values.get(&key).map_or(0, |value| cost(&key, value));
        let bytes = self.bytes - before + cost(&key, value);
        if bytes > self.bytes_max {
            return Err(Full);
        }
        self.bytes = bytes;
        self.surplus.remove(&key);
        self.values.insert(key, value.into());
        Ok(())
    }

    pub fn get(&self, key: &Key) -> Option<Arc<str>> {
        self.values.get(key).cloned()
    }

    /// Returns all values in key order.
    pub fn values(&self) -> impl Iterator<Item = (&Key, &str)> {
        self.values.iter().map(|(key, value)| (key, &**value))
    }

    pub fn mark_for_replication(&mut self, key: &Key) {
        if !self.ring.is_alone() && self.values.contains_key(key) {
            self.unreplicated.insert(key.clone());
        }
    }

    /// Records that a value was replicated. If the value has changed meanwhile, the key stays unreplicated.
    pub fn mark_replicated(&mut self, key: &Key, value: &Arc<str>) {
        if self.values.get(key).is_some_and(|now| Arc::ptr_eq(now, value)) {
            self.unreplicated.remove(key);
        }
    }

    /// Returns the keys that await replication.
    pub fn unreplicated(&self) -> Vec<Key> {
        self.unreplicated.iter().cloned().collect()
    }

    pub fn owes(&self) -> usize {
        self.unreplicated.len()
    }

    /// Returns the stored keys that the node `new` will own once it becomes this node's predecessor.
    pub fn keys_of(&self, new: Id) -> Vec<Key> {
        let pred = self.ring.pred().id;
        self.values.keys().filter(|key| key.place().is_within(pred, new)).cloned().collect()
    }

    /// Drops the replicated values that neither this node nor its predecessor owns. Each is first kept for one more
    /// stabilization round, because the last round may have included a leaving node whose keys are being copied here.
    pub fn drop_surplus(&mut self) {
        let before = std::mem::take(&mut self.surplus);
        let Some(second) = self.ring.second_pred().map(|node| node.id) else { return };
        let (me, unreplicated, surplus) = (self.ring.me.id, &self.unreplicated, &mut self.surplus);
        let bytes = &mut self.bytes;
        self.values.retain(|key, value| {
            if key.place().is_within(second, me) || unreplicated.contains(key) {
                return true;
            }
            if !before.contains(key) {
                surplus.insert(key.clone());
                return true;
            }
            *bytes -= key.to_string().len() + value.len() + ENTRY_BYTES;
            false
        });
    }

    /// Resets the state to that of a node that stores no values and belongs to no ring.
    pub fn leave(&mut self) {
        let me = self.ring.me.clone();
        *self = Self::new(me, self.bytes_max);
        self.ring.phase = Phase::Out;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> State {
        let mut state = State::new(Contact::new("127.0.0.1", 1), 1 << 20);
        for nth in 0..100 {
            let value = nth.to_string();
            state.put(Key::of(&value), &value).unwrap();
        }
        state
    }

    #[test]
    fn a_lone_node_has_nothing_to_replicate() {
        let mut state = state();
        state.mark_for_replication(&Key::of("1"));
        assert_eq!(state.owes(), 0);
    }

    #[test]
    fn a_new_neighbor_marks_the_affected_keys_for_replication() {
        let mut state = state();
        let [pred, succ] = [2, 3].map(|port| Contact::new("127.0.0.1", port));
        state.change(|ring| {
            ring.set_pred(pred.clone());
            ring.set_succ(pred.clone());
        });
        assert_eq!(state.owes(), 100, "in a ring of two, both store every key");
        for key in state.unreplicated() {
            let value = state.get(&key).unwrap();
            state.mark_replicated(&key, &value);
        }
        assert_eq!(state.owes(), 0);
        state.change(|ring| ring.set_succ(succ));
        let own = state.values().filter(|(key, _)| state.ring().owns(key.place())).count();
        assert!((1..100).contains(&own));
        assert_eq!(state.owes(), own);
    }

    #[test]
    fn a_key_overwritten_during_replication_must_be_replicated_again() {
        let mut state = state();
        state.change(|ring| ring.set_succ(Contact::new("127.0.0.1", 2)));
        let key = Key::typed("one").unwrap();
        state.put(key.clone(), "old").unwrap();
        state.mark_for_replication(&key);
        let (old, owes) = (state.get(&key).unwrap(), state.owes());
        state.put(key.clone(), "new").unwrap();
        state.mark_replicated(&key, &old);
        assert_eq!(state.owes(), owes);
    }

    #[test]
    fn writes_beyond_the_storage_limit_are_refused() {
        let mut state = State::new(Contact::new("127.0.0.1", 1), 1_000);
        let [a, b] = ["a", "b"].map(|name| Key::typed(name).unwrap());
        assert_eq!(state.put(a.clone(), &"x".repeat(800)), Ok(()));
        assert_eq!(state.put(b.clone(), &"x".repeat(800)), Err(Full));
        assert_eq!((state.put(a, ""), state.put(b, &"x".repeat(700))), (Ok(()), Ok(())));
    }

    #[test]
    fn surplus_replicas_are_dropped_after_two_stabilization_rounds() {
        let mut state = state();
        let mut others: Vec<Contact> = (2..12).map(|port| Contact::new("127.0.0.1", port)).collect();
        others.sort_by_key(|node| (node.id < state.ring().me.id, node.id));
        state.change(|ring| {
            ring.set_pred(others[9].clone());
            ring.set_succ(others[0].clone());
            ring.set_members(others.clone());
        });
        state.drop_surplus();
        assert_eq!(state.values().count(), 100, "all await replication");
        state.unreplicated.clear();
        state.drop_surplus();
        assert_eq!(state.values().count(), 100, "they stay for another round");
        let again = state.values().find(|(key, _)| !key.place().is_within(others[8].id, state.ring().me.id));
        let (key, value) = again.map(|(key, value)| (key.clone(), value.to_string())).unwrap();
        state.put(key.clone(), &value).unwrap();
        state.drop_surplus();
        assert_eq!(state.get(&key).as_deref(), Some(&*value), "it was written again");
        state.drop_surplus();
        let (second, me) = (others[8].id, state.ring().me.id);
        assert!(state.values().all(|(key, _)| key.place().is_within(second, me)));
        assert!((1..100).contains(&state.values().count()));
        let bytes: usize = state.values().map(|(key, value)| key.to_string().len() + value.len() + ENTRY_BYTES).sum();
        assert_eq!(state.bytes, bytes);
    }
}
