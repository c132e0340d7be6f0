//! A node's routing state: its predecessor, its successor and the other known members.

use super::contact::Contact;
use super::id::{Id, Key};

/// Maximum number of known members. Further ones are ignored, so some lookups take more hops.
pub(super) const MEMBERS_MAX: usize = 1_024;

/// A node's membership state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The node is a member of a ring, possibly the only member.
    In,
    Joining,
    /// The node is handing off its values, and is still a member.
    Leaving,
    Out,
}

/// A node's routing state. A lone node is its own predecessor and successor.
#[derive(Clone, Debug)]
pub(super) struct Ring {
    pub me: Contact,
    pub phase: Phase,
    pred: Contact,
    succ: Contact,
    /// All other known members, clockwise from this node.
    members: Vec<Contact>,
}

impl Ring {
    pub fn new(me: Contact) -> Self {
        Self { pred: me.clone(), succ: me.clone(), me, phase: Phase::In, members: Vec::new() }
    }

    pub fn pred(&self) -> &Contact {
        &self.pred
    }

    pub fn succ(&self) -> &Contact {
        &self.succ
    }

    pub fn is_alone(&self) -> bool {
        self.succ == self.me && self.pred == self.me
    }

    /// Whether this node owns an identifier.
    pub fn owns(&self, place: Id) -> bool {
        place.is_within(self.pred.id, self.me.id)
    }

    /// Returns the next hop for a key: this node if it is the owner, or else the closest known node before the key,
    /// which knows its own successor exactly.
    pub fn toward(&self, key: &Key) -> &Contact {
        let place = key.place();
        if self.owns(place) {
            return &self.me;
        }
        let mut before = self.members.iter().rev().filter(|node| !place.is_within(self.me.id, node.id));
        before.next().unwrap_or(&self.succ)
    }

    /// Returns the next hop for another node's lookup. If the key is a node's identifier, the lookup advances one
    /// successor at a time, because BitDrizzle measures the ring's size by counting those hops.
    pub fn answer(&self, key: &Key) -> &Contact {
        let place = key.place();
        let is_node = place == self.me.id || self.members.iter().any(|node| node.id == place);
        if is_node && !self.owns(place) { &self.succ } else { self.toward(key) }
    }

    /// Completes a join with `pred` and `succ` as neighbors, but keeps any neighbor that was set during the join.
    pub fn join(&mut self, pred: Contact, succ: Contact) {
        self.phase = Phase::In;
        if self.succ == self.me {
            self.set_succ(succ);
        }
        if self.pred == self.me {
            self.set_pred(pred);
        }
    }

    pub fn known(&self) -> &[Contact] {
        &self.members
    }

    /// Returns the number of other known members.
    pub fn members(&self) -> usize {
        self.members.len()
    }

    /// Sets the predecessor to `node`, and forgets any members in between.
    pub fn set_pred(&mut self, node: Contact) {
        let (from, me) = (node.id, self.me.id);
        self.members.retain(|other| other.id == from || !other.id.is_within(from, me));
        self.meet(&node);
        self.pred = node;
    }

    /// Sets the successor to `node`, and forgets any members in between.
    pub fn set_succ(&mut self, node: Contact) {
        let (me, to) = (self.me.id, node.id);
        self.members.retain(|other| other.id == to || !other.id.is_within(me, to));
        self.meet(&node);
        self.succ = node;
    }

    /// Replaces the other members with the result of a traversal, in clockwise order.
    pub fn set_members(&mut self, members: Vec<Contact>) {
        self.members = members;
        let (pred, succ) = (self.pred.clone(), self.succ.clone());
        // The neighbors may have changed since the traversal.
        self.meet(&succ);
        self.meet(&pred);
    }

    /// Returns the first known node after an identifier, which may be this node.
    pub fn after(&self, place: Id) -> &Contact {
        let found = self.members.iter().find(|node| node.id != place && node.id.is_within(place, self.me.id));
        found.unwrap_or(&self.me)
    }

    /// Returns the predecessor's predecessor, if it is known.
    pub fn second_pred(&self) -> Option<&Contact> {
        let [.., second, last] = &self.members[..] else { return None };
        (*last == self.pred).then_some(second)
    }

    /// Removes an unresponsive node from the routing table, unless it is the predecessor or the successor.
    pub fn forget(&mut self, node: &Contact) {
        if *node != self.succ && *node != self.pred {
            self.members.retain(|other| other != node);
        }
    }

    fn meet(&mut self, node: &Contact) {
        if *node == self.me || self.members.contains(node) || self.members.len() == MEMBERS_MAX {
            return;
        }
        let me = self.me.id;
        let at = self.members.partition_point(|other| other.id.is_within(me, node.id));
        self.members.insert(at, node.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rings(count: u16) -> Vec<Ring> {
        let mut nodes: Vec<Contact> = (0..count).map(|nth| Contact::new("127.0.0.1", 40_000 + nth)).collect();
        nodes.sort_by_key(|node| node.id);
        let rings = (0..nodes.len()).map(|nth| {
            let mut ring = Ring::new(nodes[nth].clone());
            let others: Vec<Contact> = nodes.iter().cycle().skip(nth + 1).take(nodes.len() - 1).cloned().collect();
            if let [first, .., last] = &others[..] {
                ring.set_pred(last.clone());
                ring.set_succ(first.clone());
            }
            ring.set_members(others);
            ring
        });
        rings.collect()
    }

    /// Returns the nodes that a lookup visits when it follows next hops as BitDrizzle does.
    fn path(rings: &[Ring], from: &Contact, key: &Key) -> Vec<Contact> {
        let mut path = vec![from.clone()];
        while path.len() <= rings.len() {
            let last = &path[path.len() - 1];
            let next = rings.iter().find(|ring| ring.me == *last).unwrap().answer(key);
            if next == last {
                return path;
            }
            path.push(next.clone());
        }
        panic!("the lookup does not terminate: {path:?}");
    }

    #[test]
    fn a_lookup_visits_at_most_three_nodes() {
        let rings = rings(24);
        for nth in 0..200 {
            let key = Key::of(&nth.to_string());
            let owner = rings.iter().map(|ring| &ring.me).find(|node| node.id >= key.place()).unwrap_or(&rings[0].me);
            let path = path(&rings, &rings[nth % 24].me, &key);
            assert_eq!(path.last(), Some(owner));
            assert!(path.len() <= 3, "{path:?}");
        }
    }

    #[test]
    fn lookup_of_a_node_id_walks_the_ring_one_successor_at_a_time() {
        let rings = rings(24);
        for ring in &rings {
            assert_eq!(path(&rings, ring.succ(), &ring.pred().id.into()).len(), 23);
        }
    }

    #[test]
    fn a_lone_node_owns_every_key() {
        let ring = &rings(1)[0];
        assert!(ring.is_alone() && ring.owns(ring.me.id) && ring.owns(Id::of("x")));
        assert_eq!(ring.answer(&Key::of("x")), &ring.me);
        assert_eq!(ring.after(ring.me.id), &ring.me);
    }

    #[test]
    fn setting_a_ring_neighbor_removes_the_members_that_it_skips() {
        let mut ring = rings(5).remove(2);
        let [first, second, third, fourth] = &ring.members.clone()[..] else { panic!("four others") };
        assert_eq!(ring.second_pred(), Some(third));
        ring.set_succ(second.clone());
        assert_eq!(ring.after(ring.me.id), second);
        ring.set_pred(third.clone());
        assert_eq!(ring.members, [second.clone(), third.clone()]);
        ring.set_succ(first.clone());
        ring.set_pred(fourth.clone());
        assert_eq!(ring.members.len(), 4);
    }
}
