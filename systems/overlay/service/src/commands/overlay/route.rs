//! The latency of a route through the overlay, compared with the direct path.

use crate::overlay::About;
use rumormill_overlay_protocol::overlay::wiring::{Graph, Metric};
use serde::Serialize;

/// The route from one node to another, with one-way delays in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(super) struct Route {
    /// The delay of the best overlay path, if there is one.
    pub overlay_ms: Option<f64>,
    /// The intermediate nodes of that path.
    pub by: Vec<String>,
    /// The direct delay, or `None` if the destination does not respond.
    pub straight_ms: Option<f64>,
}

impl Route {
    /// Returns the route to the node named `to`, starting at the node that reported the status `about`.
    pub fn of(about: &About, to: &str) -> Self {
        let index_of = |name: &str| about.nodes.iter().position(|node| node.name == name);
        let is_own = |key| key == about.contact.key;
        let own = about.nodes.iter().position(|node| node.contact.is_some_and(|contact| is_own(contact.key)));
        let (Some(from), Some(to)) = (own, index_of(to)) else { return Self::default() };
        let mut graph = Graph::new(about.nodes.len());
        for (node, info) in about.nodes.iter().enumerate() {
            // For the source node's own links, prefer its measured delays: the announced ones may be an epoch old.
            let cost = |to: usize, announced| {
                if node == from { about.nodes[to].delay_ms.unwrap_or(announced) } else { announced }
            };
            let links = info.links.iter().filter_map(|link| Some((index_of(&link.to)?, link.cost_ms)));
            graph.set(node, links.map(|(to, announced)| (to, cost(to, announced))));
        }
        let path = graph.path(Metric::Delay, from, to).unwrap_or_default();
        let cost = graph.costs(Metric::Delay, from, None)[to];
        Self {
            overlay_ms: Some(cost).filter(|cost| cost.is_finite()),
            by: path.iter().skip(1).filter(|&&node| node != to).map(|&node| about.nodes[node].name.clone()).collect(),
            straight_ms: about.nodes[to].delay_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::overlay::{Contact, Link, NodeInfo};
    use rumormill_net::Identity;

    use super::*;

    #[test]
    fn route_reports_both_overlay_and_direct_delay() {
        let contact = |seed| Contact {
            key: Identity::from_seed(&[seed; 32]).key(),
            address: ([127, 0, 0, 1], 7_400 + u16::from(seed)).into(),
        };
        let node = |seed, name: &str, delay_ms, links: &[(&str, f64)]| NodeInfo {
            name: name.into(),
            contact: Some(contact(seed)),
            delay_ms,
            links: links.iter().map(|&(to, cost_ms)| Link { to: to.into(), cost_ms }).collect(),
        };
        let nodes = vec![
            node(1, "here", None, &[("near", 77.0)]),
            node(2, "far", Some(90.0), &[]),
            node(3, "near", Some(10.0), &[("far", 20.5)]),
            node(4, "alone", None, &[("here", 1.0)]),
        ];
        let about = About { pid: 1, contact: contact(1), streams: 0, exposed: Vec::new(), forwards: Vec::new(), nodes };
        let far = Route { overlay_ms: Some(30.5), by: vec!["near".into()], straight_ms: Some(90.0) };
        assert_eq!(Route::of(&about, "far"), far);
        assert_eq!(Route::of(&about, "alone"), Route::default());
        assert_eq!(Route::of(&about, "unknown"), Route::default());
    }
}
