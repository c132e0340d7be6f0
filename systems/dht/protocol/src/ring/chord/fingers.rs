//! The finger table: nodes at exponentially increasing distances, so that each hop halves the remaining distance.
//!
//! Finger i may be any node at a distance between 2^i and 2^(i+1) with little effect on the hop count, so the node with
//! the lowest round-trip time is chosen (proximity neighbor selection: Gummadi, Gummadi, Gribble, Ratnasamy, Shenker
//! and Stoica, SIGCOMM 2003; Dabek, Li, Sit, Robertson, Kaashoek and Morris, NSDI 2004).

use std::time::Duration;

use rumormill_core::PeerId;
use serde::Serialize;

use crate::ring::{BITS, Id, Node};

/// A Chord finger table. Finger i points to a node at least 2^i away. Fingers up to the first successor are omitted.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Fingers(Vec<Finger>);

/// An entry of the finger table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Finger {
    /// The finger's index: its interval starts at a clockwise distance of 2^`power`.
    pub power: u16,
    /// The last measured round-trip time in microseconds, or `u32::MAX` if it has not been measured.
    pub round_trip_us: u32,
    /// The node that the finger points to.
    pub node: Node,
}

impl Fingers {
    /// Fills in the fingers that `me` would have in a converged ring. `circle` lists all nodes in ring order.
    pub(in crate::ring) fn begin(&mut self, me: Node, circle: &[Node]) {
        let next = circle.get(circle.partition_point(|node| *node <= me)).or(circle.first());
        let Some(first) = next.filter(|node| **node != me) else { return };
        for power in first_power(me.id(), first.id()).unwrap_or(BITS)..BITS {
            let start = me.id().plus_power(power);
            let owner = circle.get(circle.partition_point(|node| node.id() < start)).or(circle.first());
            if let Some(&owner) = owner.filter(|owner| **owner != me) {
                self.set(power, owner);
            }
        }
        self.0.shrink_to_fit();
    }

    /// Returns each finger's node, nearest first. A node may occur more than once.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        self.0.iter().map(|finger| finger.node)
    }

    /// Returns the finger whose interval starts at the distance 2^`power`.
    #[must_use]
    pub fn get(&self, power: u32) -> Option<Finger> {
        Some(self.0[self.index(power).ok()?])
    }

    fn index(&self, power: u32) -> Result<usize, usize> {
        self.0.binary_search_by_key(&power, |finger| finger.power.into())
    }

    /// Sets finger `power` to `node`, regardless of latency.
    pub fn set(&mut self, power: u32, node: Node) {
        let finger = Finger { power: power as u16, round_trip_us: u32::MAX, node };
        match self.index(power) {
            Ok(index) if self.0[index].node != node => self.0[index] = finger,
            Ok(_) => {}
            Err(index) => self.0.insert(index, finger),
        }
    }

    /// Records a candidate's round-trip time, and adopts it as finger `power` if it is faster than the current one.
    pub fn offer(&mut self, power: u32, node: Node, round_trip: Duration) {
        let round_trip_us = u32::try_from(round_trip.as_micros()).unwrap_or(u32::MAX - 1);
        let finger = Finger { power: power as u16, round_trip_us, node };
        match self.index(power) {
            Ok(index) if self.0[index].node == node || round_trip_us < self.0[index].round_trip_us => {
                self.0[index] = finger;
            }
            Ok(_) => {}
            Err(index) => self.0.insert(index, finger),
        }
    }

    /// Removes the fingers that point to a failed peer.
    pub fn forget(&mut self, dead: PeerId) {
        self.0.retain(|finger| finger.node.peer() != dead);
    }

    /// Removes the fingers below index `power`, which the first successor makes redundant.
    pub fn begin_at(&mut self, power: u32) {
        self.0.retain(|finger| u32::from(finger.power) >= power);
    }
}

/// Returns the index of the first finger whose interval starts beyond `successor`, if any.
#[must_use]
pub fn first_power(me: Id, successor: Id) -> Option<u32> {
    let next = me.distance(successor).power().map_or(0, |power| power + 1);
    (next < BITS).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finger_table_is_indexed_by_power_of_two() {
        let [one, two] = [1, 2].map(|number| Node::new(PeerId(number), 0));
        let mut fingers = Fingers::default();
        fingers.set(200, one);
        fingers.set(255, one);
        fingers.set(230, two);
        fingers.set(255, two);
        assert_eq!(fingers.nodes().collect::<Vec<_>>(), [one, two, two]);
        let known = |power| fingers.get(power).map(|finger| finger.node);
        assert_eq!((known(200), known(201)), (Some(one), None));
        fingers.begin_at(201);
        assert_eq!(fingers.get(200), None);
        fingers.forget(two.peer());
        assert_eq!(fingers.nodes().count(), 0);
    }

    #[test]
    fn the_lowest_latency_candidate_becomes_the_finger() {
        let [one, two] = [1, 2].map(|number| Node::new(PeerId(number), 0));
        let mut fingers = Fingers::default();
        fingers.set(200, one);
        let ms = Duration::from_millis;
        let mut after = |node, span| {
            fingers.offer(200, node, span);
            fingers.get(200).map(|finger| finger.node)
        };
        assert_eq!(after(two, ms(50)), Some(two), "the first finger is unmeasured");
        assert_eq!(after(one, ms(60)), Some(two));
        assert_eq!(after(two, ms(90)), Some(two), "it became slow");
        assert_eq!(after(one, ms(60)), Some(one));
    }

    #[test]
    fn the_first_finger_starts_beyond_the_successor() {
        let me = Node::new(PeerId(1), 0).id();
        let far = me.plus_power(77);
        assert_eq!(first_power(me, far), Some(78));
        assert!(far.is_between(me, me.plus_power(78)));
        assert_eq!(first_power(me, me.plus_power(255)), None);
    }
}
