//! Checks Zave's invariant after each operation of a random schedule, with and without the early Chord papers' bugs.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::{PeerId, Rng};

use super::{Neighbors, Rectified};
use crate::ring::Node;

const WANTED: usize = 3;

/// The number of operations in one random schedule.
const STEPS: usize = 80;

/// A known bug in the original Chord papers.
#[derive(Clone, Copy, Debug, PartialEq)]
enum InjectedBug {
    None,
    /// A node joins with a single successor.
    JoinsWithOne,
    /// A node adopts its successor's predecessor without checking that it is live.
    Trusts,
    /// An unresponsive predecessor is never replaced.
    KeepsPredecessor,
}

/// A deferred step of a ring maintenance operation. Other operations may run before it.
#[derive(Clone, Copy, Debug)]
enum Pending {
    /// The node queries its first successor's predecessor.
    Ask(Node, Node),
    /// The node pings a successor that is missing from its neighbor's list.
    Check(Node, Node),
    /// The node is notified of a possible predecessor.
    Rectify(Node, Node),
}

/// A model of a ring: its members and their pending steps. A query and its response are atomic.
struct Circle {
    members: BTreeMap<Node, Neighbors>,
    pending: VecDeque<Pending>,
    /// The stable base: members that never fail.
    base: Vec<Node>,
    next: u64,
    bug: InjectedBug,
    /// Whether nodes ping a known successor that is missing from a neighbor's list before dropping it.
    verifies_successors: bool,
    rng: Rng,
}

impl Circle {
    /// Creates an ideal ring whose `count` members are the stable base.
    fn new(seed: u64, count: u64, bug: InjectedBug) -> Self {
        // Each seed gives different identifiers.
        let first = seed * 1_000;
        let base: Vec<Node> = (1..=count).map(|number| Node::new(PeerId(first + number), 0)).collect();
        let mut order = base.clone();
        order.sort();
        let mut members = BTreeMap::new();
        for (place, &me) in order.iter().enumerate() {
            let mut one = Neighbors::alone(me, WANTED);
            let others = order[place + 1..].iter().chain(&order[..place]).copied();
            one.set(others.clone());
            if let Some(before) = others.last() {
                one.rectify(before);
            }
            members.insert(me, one);
        }
        Self {
            members,
            pending: VecDeque::new(),
            base,
            next: first + count,
            bug,
            verifies_successors: false,
            rng: Rng::new(seed),
        }
    }

    fn is_live(&self, node: Node) -> bool {
        self.members.contains_key(&node)
    }

    fn random_member(&mut self) -> Node {
        let all: Vec<Node> = self.members.keys().copied().collect();
        *self.rng.choose(&all).unwrap()
    }

    fn step(&mut self) {
        match self.rng.below(10) {
            0 | 1 => self.join(),
            2 => self.fail(),
            3 | 4 if !self.pending.is_empty() => {
                let place = self.rng.below(self.pending.len() as u64) as usize;
                let pending = self.pending.remove(place).unwrap();
                self.run_pending(pending);
            }
            _ => {
                let node = self.random_member();
                self.stabilize(node);
            }
        }
    }

    /// Finds the predecessor of `me` by following live successors from a random member.
    fn before(&mut self, me: Node) -> Option<Node> {
        let mut at = self.random_member();
        for _ in 0..100 {
            let after = self.members[&at].successors();
            if after.first().is_none_or(|first| me.id().is_between(at.id(), first.id())) {
                return Some(at);
            }
            at = *after.iter().find(|node| self.is_live(**node))?;
        }
        None
    }

    fn join(&mut self) {
        self.next += 1;
        let me = Node::new(PeerId(self.next), 0);
        let Some(before) = self.before(me) else { return };
        let mut list = self.members[&before].successors().to_vec();
        if self.bug == InjectedBug::JoinsWithOne {
            list.truncate(1);
        }
        let mut one = Neighbors::alone(me, WANTED);
        assert!(one.join(before, &list), "the lookup found the right predecessor");
        self.members.insert(me, one);
    }

    /// Crashes a random member, unless it is in the stable base or is another member's last live successor.
    fn fail(&mut self) {
        let node = self.random_member();
        let is_needed = |other: &Neighbors| {
            other.me() != node && !other.successors().iter().any(|&next| next != node && self.is_live(next))
        };
        if !self.base.contains(&node) && !self.members.values().any(is_needed) {
            self.members.remove(&node);
        }
    }

    /// The first step of stabilize: queries the first successor.
    fn stabilize(&mut self, node: Node) {
        let Some(first) = self.members[&node].first() else { return };
        let asked = self.members.get(&first).cloned();
        let Some(asked) = asked else { return self.members.get_mut(&node).unwrap().forget(first) };
        self.hear(node, first, asked.successors());
        let me = self.members.get_mut(&node).unwrap();
        match asked.predecessor().filter(|&candidate| me.is_better(candidate)) {
            Some(candidate) if self.bug == InjectedBug::Trusts => {
                let list: Vec<Node> = std::iter::once(candidate).chain(me.successors().iter().copied()).collect();
                me.set(list);
                self.pending.push_back(Pending::Rectify(candidate, node));
            }
            Some(candidate) => self.pending.push_back(Pending::Ask(node, candidate)),
            None => self.pending.push_back(Pending::Rectify(first, node)),
        }
    }

    fn hear(&mut self, node: Node, successor: Node, list: &[Node]) {
        let me = self.members.get_mut(&node).unwrap();
        if self.verifies_successors {
            let missing = me.hear_and_doubt(successor, list);
            self.pending.extend(missing.into_iter().map(|missing| Pending::Check(node, missing)));
        } else {
            me.hear(successor, list);
        }
    }

    fn run_pending(&mut self, pending: Pending) {
        match pending {
            Pending::Check(node, missing) => {
                let is_dead = !self.is_live(missing);
                if let Some(me) = self.members.get_mut(&node).filter(|_| is_dead) {
                    me.forget(missing);
                }
            }
            Pending::Ask(node, candidate) => {
                let asked = self.members.get(&candidate).cloned();
                if !self.is_live(node) {
                    return;
                }
                if let Some(asked) = asked {
                    self.hear(node, candidate, asked.successors());
                }
                let first = self.members[&node].first();
                self.pending.extend(first.map(|first| Pending::Rectify(first, node)));
            }
            Pending::Rectify(node, candidate) => {
                let Some(me) = self.members.get_mut(&node) else { return };
                if let Rectified::Ask(present) = me.rectify(candidate)
                    && self.bug != InjectedBug::KeepsPredecessor
                    && !self.members.contains_key(&present)
                {
                    let me = self.members.get_mut(&node).unwrap();
                    me.forget(present);
                    me.rectify(candidate);
                }
            }
        }
    }

    /// Zave's invariant: each member has a live successor, and enough members are principals (no list skips them).
    fn invariant(&self) -> Result<(), String> {
        for (node, one) in &self.members {
            if !one.successors().is_empty() && !one.successors().iter().any(|&next| self.is_live(next)) {
                return Err(format!("{node:?} has no live successor: {:?}", one.successors()));
            }
        }
        let is_skipped = |node: Node| {
            self.members.values().any(|one| {
                let list: Vec<Node> = std::iter::once(one.me()).chain(one.successors().iter().copied()).collect();
                list.windows(2).any(|pair| node.id().is_between(pair[0].id(), pair[1].id()))
            })
        };
        let principals = self.members.keys().filter(|node| !is_skipped(**node)).count();
        if principals <= WANTED {
            return Err(format!("only {principals} of {} members are principals", self.members.len()));
        }
        Ok(())
    }

    /// Checks that the ring becomes ideal once churn stops.
    fn becomes_ideal(&mut self) -> Result<(), String> {
        for _ in 0..4 * self.members.len() + 10 {
            for node in self.members.keys().copied().collect::<Vec<_>>() {
                self.stabilize(node);
                while let Some(pending) = self.pending.pop_front() {
                    self.run_pending(pending);
                }
            }
        }
        let order: Vec<Node> = self.members.keys().copied().collect();
        for (place, node) in order.iter().enumerate() {
            let others: Vec<Node> = order[place + 1..].iter().chain(&order[..place]).copied().collect();
            let one = &self.members[node];
            let right = &others[..WANTED.min(others.len())];
            if one.successors() != right || one.predecessor() != others.last().copied() {
                return Err(format!("the final state is {one:?}, but the actual successors are {others:?}"));
            }
        }
        Ok(())
    }
}

/// Runs one random schedule, and returns the first violation.
fn run_schedule(seed: u64, bug: InjectedBug, verifies_successors: bool) -> Result<(), String> {
    let mut circle = Circle { verifies_successors, ..Circle::new(seed, WANTED as u64 + 1, bug) };
    for step in 0..STEPS {
        circle.step();
        circle.invariant().map_err(|why| format!("seed {seed}, step {step}: {why}"))?;
    }
    circle.becomes_ideal().map_err(|why| format!("seed {seed}: {why}"))
}

#[test]
fn chord_invariant_holds_under_random_schedules() {
    for seed in 1..=rumormill_test_kit::scaled(150, 1_500) {
        assert_eq!(run_schedule(seed, InjectedBug::None, false), Ok(()));
    }
    for seed in 1..=rumormill_test_kit::scaled(50, 500) {
        assert_eq!(run_schedule(seed, InjectedBug::None, true), Ok(()), "with verified successors");
    }
}

/// Zave's proof needs more permanent members than a successor list has entries, so it does not cover this case.
#[test]
fn a_ring_bootstrapped_from_one_node_converges() {
    for seed in rumormill_test_kit::seeds(1..=5_000) {
        let mut circle = Circle::new(seed, 1, InjectedBug::None);
        (0..STEPS).for_each(|_| circle.step());
        assert_eq!(circle.becomes_ideal(), Ok(()), "seed {seed}");
    }
}

#[test]
fn random_schedules_expose_the_original_chord_bugs() {
    for bug in [InjectedBug::JoinsWithOne, InjectedBug::Trusts, InjectedBug::KeepsPredecessor] {
        assert!((1..=10_000).any(|seed| run_schedule(seed, bug, false).is_err()), "{bug:?} is not found");
    }
}

#[test]
fn stabilization_keeps_omitted_successors_until_declared_dead() {
    let mut nodes: Vec<Node> = (1..=6).map(|number| Node::new(PeerId(number), 0)).collect();
    nodes.sort();
    let [me, first, second, third, friend, last] = nodes[..] else { unreachable!() };
    let mut one = Neighbors::alone(me, WANTED);
    one.hear(first, &[second, third]);
    // The first successor lists only colluding nodes.
    assert_eq!(one.hear_and_doubt(first, &[friend, last])[..], [second, third]);
    assert_eq!(one.successors(), [first, second, third]);
    one.forget(second);
    assert_eq!(one.hear_and_doubt(first, &[friend, last])[..], [third]);
    assert_eq!(one.successors(), [first, third, friend]);
    assert_eq!(one.hear_and_doubt(first, &[third, friend])[..], []);
}

#[test]
fn joining_after_the_wrong_predecessor_fails() {
    let mut nodes = [1, 2, 3].map(|number| Node::new(PeerId(number), 0));
    nodes.sort();
    let mut one = Neighbors::alone(nodes[2], WANTED);
    assert!(!one.join(nodes[0], &[nodes[1]]));
    assert_eq!(one.first(), None);
    assert!(one.join(nodes[1], &[nodes[0]]));
    assert_eq!(one.successors(), [nodes[0]]);
}

#[test]
fn joining_a_single_node_forms_a_two_node_ring() {
    let nodes = [1, 2].map(|number| Node::new(PeerId(number), 0));
    let [mut first, mut second] = nodes.map(|node| Neighbors::alone(node, WANTED));
    assert!(first.owns(nodes[1].id()), "a lone node owns every key");
    assert!(second.join(nodes[0], first.successors()));
    assert_eq!(first.rectify(nodes[1]), Rectified::Accepted);
    assert_eq!((first.first(), first.predecessor()), (Some(nodes[1]), Some(nodes[1])));
    assert_eq!(second.rectify(nodes[0]), Rectified::Accepted);
    assert!(first.owns(nodes[0].id()) && !first.owns(nodes[1].id()) && second.owns(nodes[1].id()));
}
