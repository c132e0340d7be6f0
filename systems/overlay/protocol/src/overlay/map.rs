//! One node's view of the overlay topology. Nodes are indexed in ring order, which some policies rely on.
//!
//! Experiments order nodes by peer number, so real peers, whose ids are random, form the same ring as simulated ones.
//! With open membership, nodes are ordered by id.

use rumormill_core::{Context, PeerId};
use smallvec::SmallVec;

use super::wiring::{Graph, Metric, View};
use super::{LinkState, Overlay, coordinates::Coordinates};

pub(super) struct Map {
    /// All known nodes, including this one, in ring order.
    pub(super) nodes: Vec<PeerId>,
    /// An index of (ID, position in `nodes`), sorted by ID. Empty if `nodes` is already sorted by ID.
    by_id: Vec<(PeerId, usize)>,
    pub(super) me: usize,
    /// The links of all nodes, including this one.
    pub(super) graph: Graph,
    /// The cost of a direct link to each node.
    direct: Vec<f64>,
    weights: Vec<f64>,
    pub(super) links: Vec<usize>,
}

impl Map {
    /// Builds the view from a node's current state.
    pub(super) fn of(overlay: &Overlay, cx: &Context<'_, Overlay>) -> Self {
        let mut nodes = overlay.others(cx);
        let me = if nodes.len() + 1 == overlay.seat.peers as usize && overlay.discovered.is_empty() {
            overlay.seat.peerid as usize - 1
        } else {
            nodes.sort_unstable();
            nodes.partition_point(|&peer| peer < cx.me)
        };
        nodes.insert(me, cx.me);
        let mut by_id = Vec::new();
        if !nodes.is_sorted() {
            by_id.extend(nodes.iter().enumerate().map(|(node, &peer)| (peer, node)));
            by_id.sort_unstable();
        }
        let count = nodes.len();
        let (graph, direct, weights) = (Graph::new(count), vec![f64::INFINITY; count], vec![1.0; count]);
        let mut map = Self { nodes, by_id, me, graph, direct, weights, links: Vec::new() };
        for state in overlay.states.iter() {
            map.set_links(cx.config.metric, state);
        }
        for (peer, micros) in overlay.distances.iter() {
            if let (Some(node), Some(cost)) = (map.index_of(peer), overlay.cost_at(cx, peer, micros)) {
                map.direct[node] = cost;
            }
        }
        map.links = overlay.links.iter().filter_map(|&link| map.index_of(link)).collect();
        map
    }

    /// Returns the number of nodes that this one could link to.
    pub(super) fn known(&self) -> usize {
        self.direct.iter().filter(|cost| cost.is_finite()).count()
    }

    /// Returns a peer's index. Consecutive IDs, as in simulations, take constant time.
    fn index_of(&self, peer: PeerId) -> Option<usize> {
        let guess = peer.0.wrapping_sub(self.nodes[0].0) as usize;
        if self.nodes.get(guess) == Some(&peer) {
            Some(guess)
        } else if self.by_id.is_empty() {
            self.nodes.binary_search(&peer).ok()
        } else {
            self.by_id.binary_search_by_key(&peer, |(there, _)| *there).ok().map(|position| self.by_id[position].1)
        }
    }

    /// Replaces a node's links with the ones announced in its link state.
    pub(super) fn set_links(&mut self, metric: Metric, state: &LinkState) {
        let Some(node) = self.index_of(state.node) else { return };
        let links =
            state.links.iter().filter_map(|&(to, announced)| Some((self.index_of(to)?, metric.heard(announced))));
        let links: SmallVec<(usize, f64), 4> = links.collect();
        self.graph.set(node, links);
    }

    /// Returns the view of the overlay that is passed to the neighbor selection policy.
    pub(super) fn view(&self, cx: &Context<'_, Overlay>) -> View<'_> {
        View {
            me: self.me,
            graph: &self.graph,
            direct: &self.direct,
            weights: &self.weights,
            links: &self.links,
            degree: cx.config.degree,
            metric: cx.config.metric,
        }
    }

    pub(super) fn ids(&self, nodes: impl IntoIterator<Item = usize>) -> Vec<PeerId> {
        nodes.into_iter().map(|node| self.nodes[node]).collect()
    }

    /// Returns the hops of the best path to `to` that passes through none of `avoided`, ending with `to`. If `to`
    /// itself is in `avoided`, only the direct link to it is excluded.
    pub(super) fn path(&mut self, cx: &Context<'_, Overlay>, to: PeerId, avoided: &[PeerId]) -> Option<Vec<PeerId>> {
        let to = self.index_of(to)?;
        let first = self.graph.links(self.me).iter().copied();
        let first: Vec<(usize, f64)> = first.filter(|&(by, _)| !avoided.contains(&self.nodes[by])).collect();
        self.graph.set(self.me, first);
        let avoided: Vec<usize> = avoided.iter().filter_map(|&node| self.index_of(node)).collect();
        for node in avoided.into_iter().filter(|node| *node != to) {
            self.graph.set(node, []);
        }
        let path = self.graph.path(cx.config.metric, self.me, to)?;
        Some(self.ids(path.into_iter().skip(1)))
    }
}

impl Overlay {
    /// Returns the cost of a direct link to a peer, or `None` if the peer is down or unmeasured.
    pub(super) fn cost(&self, cx: &Context<'_, Self>, peer: PeerId) -> Option<f64> {
        self.cost_at(cx, peer, self.distances.micros(peer))
    }

    /// Returns the cost of a direct link to a peer whose measured delay is `micros`.
    fn cost_at(&self, cx: &Context<'_, Self>, peer: PeerId, micros: Option<u32>) -> Option<f64> {
        let guessed = |there: &Coordinates| self.coordinates.distance(there);
        let delay = if cx.config.coordinates {
            self.peer_coordinates.get(peer).filter(|_| !self.distances.is_down(peer)).map(guessed)
        } else {
            micros.map(|micros| f64::from(micros) / 1_000.0)
        };
        match cx.config.metric {
            Metric::Delay => delay,
            Metric::Load => delay.map(|_| cx.config.load(self.seat)),
            Metric::Bandwidth => {
                delay.and_then(|_| self.bandwidths.kbits(peer)).map(|kbits| Metric::Bandwidth.heard(kbits))
            }
        }
    }
}
