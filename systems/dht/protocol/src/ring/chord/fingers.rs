//! The finger table: nodes at exponentially increasing distances, so that each hop halves the remaining distance.
//!
//! Finger i may be any node at a distance between 2^i and 2^(i+1) with little effect on the hop count, so the node with
//! the lowest round-trip time is chosen (proximity neighbor selection: Gummadi, Gummadi, Gribble, Ratnasamy, Shenker
//! and Stoica, SIGCOMM 2003; Dabek, Li, Sit, Robertson, Kaashoek and Morris, NSDI 2004).

use std::time::Duration;

use rumormill_core::PeerId;
use serde::Serialize;

use crate::ring::{BITS, Id, Node};

/// The fingers of a node: for each power of two that is beyond its first successor, a node so far away or further.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Fingers(Vec<Finger>);

/// A finger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Finger {
    /// Its range begins 2^`power` away.
    pub power: u16,
    /// Microseconds that its last answer took, when it was measured; else the most that there are.
    pub round_trip_us: u32,
    /// Who it is.
    pub node: Node,
}

impl Fingers {
    /// Begins with all of them, for who is `me` in an ideal ring of these nodes, in the order of the circle.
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

    /// All of them, the nearest first. One node may be several.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        self.0.iter().map(|finger| finger.node)
    }

    /// The finger of a power, if there is one.
    #[must_use]
    pub fn get(&self, power: u32) -> Option<Finger> {
        Some(self.0[self.place(power).ok()?])
    }

    fn place(&self, power: u32) -> Result<usize, usize> {
        self.0.binary_search_by_key(&power, |finger| finger.power.into())
    }

    /// This node is the finger of a power, however long it takes to answer.
    pub fn set(&mut self, power: u32, node: Node) {
        let finger = Finger { power: power as u16, round_trip_us: u32::MAX, node };
        match self.place(power) {
            Ok(place) if self.0[place].node != node => self.0[place] = finger,
            Ok(_) => {}
            Err(place) => self.0.insert(place, finger),
        }
    }

    /// A node in the range of a power answered within this time: it is the finger when it was, or when it is faster.
    pub fn offer(&mut self, power: u32, node: Node, round_trip: Duration) {
        let round_trip_us = u32::try_from(round_trip.as_micros()).unwrap_or(u32::MAX - 1);
        let finger = Finger { power: power as u16, round_trip_us, node };
        match self.place(power) {
            Ok(place) if self.0[place].node == node || round_trip_us < self.0[place].round_trip_us => {
                self.0[place] = finger;
            }
            Ok(_) => {}
            Err(place) => self.0.insert(place, finger),
        }
    }

    /// A peer does not answer any more.
    pub fn forget(&mut self, dead: PeerId) {
        self.0.retain(|finger| finger.node.peer() != dead);
    }

    /// Fingers below this power are no longer of use: they are no farther than the first successor.
    pub fn begin_at(&mut self, power: u32) {
        self.0.retain(|finger| u32::from(finger.power) >= power);
    }
}

/// The least power of two that is beyond the first successor; none when no power is.
#[must_use]
pub fn first_power(me: Id, successor: Id) -> Option<u32> {
    let next = me.distance(successor).power().map_or(0, |power| power + 1);
    (next < BITS).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingers_are_by_power() {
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
    fn who_answers_sooner_is_the_finger() {
        let [one, two] = [1, 2].map(|number| Node::new(PeerId(number), 0));
        let mut fingers = Fingers::default();
        fingers.set(200, one);
        let ms = Duration::from_millis;
        let mut after = |node, span| {
            fingers.offer(200, node, span);
            fingers.get(200).map(|finger| finger.node)
        };
        assert_eq!(after(two, ms(50)), Some(two), "nobody knows how long the first one takes");
        assert_eq!(after(one, ms(60)), Some(two));
        assert_eq!(after(two, ms(90)), Some(two), "it became slow");
        assert_eq!(after(one, ms(60)), Some(one));
    }

    #[test]
    fn the_first_power_is_beyond_the_successor() {
        let me = Node::new(PeerId(1), 0).id();
        let far = me.plus_power(77);
        assert_eq!(first_power(me, far), Some(78));
        assert!(far.is_between(me, me.plus_power(78)));
        assert_eq!(first_power(me, me.plus_power(255)), None);
    }
}
