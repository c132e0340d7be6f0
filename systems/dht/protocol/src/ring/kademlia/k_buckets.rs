//! Kademlia's routing table: one k-bucket of nodes for each power of two of XOR distance.

use rumormill_core::{PeerId, Rng};
use serde::Serialize;

use crate::ring::{Id, Node};

/// Maximum size of a k-bucket.
pub const BUCKET_MAX: usize = 64;

/// The k-buckets of a node: for each i, up to k nodes at an XOR distance between 2^i and 2^(i+1).
///
/// A node is added only when it sends a message, never on another node's referral. A full bucket evicts no live node,
/// since long-lived nodes tend to stay up (section 2.2). It caches the newest candidate as a replacement for the next
/// node that fails (section 4.1).
#[derive(Clone, Debug, Default, Serialize)]
pub struct Buckets(Vec<Bucket>);

#[derive(Clone, Debug, Serialize)]
struct Bucket {
    power: u16,
    nodes: Vec<Node>,
    spare: Option<Node>,
}

impl Buckets {
    /// Fills each bucket of `me` with a random sample of `nodes`, which must be sorted by identifier.
    pub(in crate::ring) fn begin(&mut self, me: Node, nodes: &[Node], size: usize, rng: &mut Rng) {
        // The nodes that share a prefix with `me` are contiguous, so each bit splits the remaining range in two.
        let (mut low, mut high) = (0, nodes.len());
        for power in (0..crate::ring::BITS).rev() {
            if high - low <= 1 {
                break;
            }
            let is_far = |node: &Node| me.id().xor(node.id()).power() == Some(power);
            let (far, near) = if is_far(&nodes[low]) {
                let middle = low + nodes[low..high].partition_point(is_far);
                (low..middle, middle..high)
            } else {
                let middle = low + nodes[low..high].partition_point(|node| !is_far(node));
                (middle..high, low..middle)
            };
            if !far.is_empty() {
                let met = rng.sample(&nodes[far], size).to_vec();
                self.0.push(Bucket { power: power as u16, nodes: met, spare: None });
            }
            (low, high) = (near.start, near.end);
        }
        self.0.reverse();
    }

    /// Records that `node` sent a message. `size` is the capacity of a bucket.
    pub fn hear(&mut self, me: Node, node: Node, size: usize) {
        let Some(power) = me.id().xor(node.id()).power().map(|power| power as u16) else { return };
        let index = self.0.binary_search_by_key(&power, |bucket| bucket.power);
        let index = index.unwrap_or_else(|index| {
            self.0.insert(index, Bucket { power, nodes: Vec::new(), spare: None });
            index
        });
        let bucket = &mut self.0[index];
        if bucket.nodes.contains(&node) {
            return;
        }
        if bucket.nodes.len() < size {
            bucket.nodes.push(node);
        } else {
            bucket.spare = Some(node);
        }
    }

    /// Removes a failed peer, and fills its slot with the bucket's cached replacement node, if any.
    pub fn forget(&mut self, dead: PeerId) {
        for bucket in &mut self.0 {
            let before = bucket.nodes.len();
            bucket.nodes.retain(|node| node.peer() != dead);
            bucket.spare.take_if(|node| node.peer() == dead);
            if bucket.nodes.len() < before {
                bucket.nodes.extend(bucket.spare.take());
            }
        }
        self.0.retain(|bucket| !bucket.nodes.is_empty());
    }

    /// Returns the `count` nodes nearest to a key, nearest first.
    #[must_use]
    pub fn nearest(&self, me: Node, key: Id, count: usize) -> Vec<Node> {
        debug_assert!(self.0.is_sorted_by(|one, next| one.power < next.power), "the buckets are in order of distance");
        // In order of distance from the key: the key's bucket, all lower buckets together, then each higher bucket.
        let power = me.id().xor(key).power().map_or(0, |power| power as u16);
        let (below, rest) = self.0.split_at(self.0.partition_point(|bucket| bucket.power < power));
        let (same, above) = rest.split_at(usize::from(rest.first().is_some_and(|bucket| bucket.power == power)));
        let mut nearest = Vec::with_capacity(count);
        for group in [same, below].into_iter().chain(above.chunks(1)) {
            let mut nodes: Vec<Node> = group.iter().flat_map(|bucket| &bucket.nodes).copied().collect();
            nodes.sort_unstable_by_key(|node| node.id().xor(key));
            nearest.extend(nodes.into_iter().take(count - nearest.len()));
            if nearest.len() == count {
                break;
            }
        }
        nearest
    }

    /// Returns the indices of the non-empty buckets in ascending order.
    pub fn powers(&self) -> impl DoubleEndedIterator<Item = u32> {
        self.0.iter().map(|bucket| bucket.power.into())
    }

    /// Returns all nodes, nearest bucket first.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        self.0.iter().flat_map(|bucket| &bucket.nodes).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(count: u64) -> Vec<Node> {
        let mut nodes: Vec<Node> = (1..=count).map(|number| Node::new(PeerId(number), 0)).collect();
        nodes.sort_unstable();
        nodes
    }

    #[test]
    fn nearest_node_query_matches_a_full_sort() {
        let all = nodes(300);
        let me = all[77];
        let mut buckets = Buckets::default();
        buckets.begin(me, &all, 300, &mut Rng::new(1));
        assert_eq!(buckets.nodes().count(), 299, "all nodes but itself");
        let mut heard = Buckets::default();
        all.iter().for_each(|&node| heard.hear(me, node, 300));
        assert!(heard.powers().eq(buckets.powers()));
        for key in (0..200_u64).map(|key| Id::of(&key.to_be_bytes())).chain([me.id()]) {
            let mut right: Vec<Node> = all.iter().copied().filter(|node| *node != me).collect();
            right.sort_by_key(|node| node.id().xor(key));
            for count in [1, 20, 299, 400] {
                let right = &right[..count.min(right.len())];
                assert_eq!(buckets.nearest(me, key, count), right);
                assert_eq!(heard.nearest(me, key, count), right);
            }
        }
    }

    #[test]
    fn a_full_bucket_replaces_only_failed_nodes() {
        let all = nodes(200);
        let (me, mut buckets) = (all[0], Buckets::default());
        all.iter().for_each(|&node| buckets.hear(me, node, 2));
        let far = buckets.powers().next_back().unwrap();
        let at_power = |node: &&Node| node.id().xor(me.id()).power() == Some(far);
        let others: Vec<Node> = all.iter().filter(at_power).copied().collect();
        let known = |buckets: &Buckets| buckets.nodes().filter(|node| at_power(&node)).collect::<Vec<_>>();
        assert_eq!(known(&buckets), others[..2]);
        buckets.forget(others[0].peer());
        assert_eq!(known(&buckets), [others[1], *others.last().unwrap()], "the cached node replaces it");
    }
}
