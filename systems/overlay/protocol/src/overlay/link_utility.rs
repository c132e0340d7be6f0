//! Records the utility of each of a node's links in the trace. The lab's UI shows it next to the link.

use std::cell::OnceCell;
use std::fmt;

use rumormill_core::{Context, PeerId};

use super::Overlay;
use super::map::Map;
use super::wiring::{Explanation, Metric, Objective, Reason, UNREACHABLE, explain};

/// The description of one link's utility. It is computed only when formatted, since most runs record no trace.
struct LazyExplanation<'a> {
    map: &'a Map,
    explained: &'a OnceCell<Explanation>,
    explain: &'a dyn Fn() -> Explanation,
    nth: usize,
    number: &'a dyn Fn(PeerId) -> u32,
    metric: Metric,
}

impl Overlay {
    /// Records the utility of each link in the trace.
    pub(super) fn trace_link_utility(&self, cx: &mut Context<'_, Self>, map: &Map) {
        let explained = OnceCell::new();
        let view = map.view(cx);
        let (neighbors, me, metric) = (cx.neighbors, self.seat.peerid, cx.config.metric);
        // Derive a peer's number from its position in `neighbors`, which is sorted by number and omits this node.
        let number = |peer: PeerId| {
            let index = neighbors.iter().position(|neighbor| *neighbor == peer).map_or(0, |index| index as u32 + 1);
            index + u32::from(index >= me)
        };
        let explain = || explain(&view, Objective::Sum);
        let links = view.links.len();
        let (explained, explain, number) = (&explained, &explain, &number);
        for nth in 0..links {
            cx.note(LazyExplanation { map, explained, explain, nth, number, metric });
        }
    }
}

impl fmt::Display for LazyExplanation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Explanation { cost, links } = self.explained.get_or_init(self.explain);
        // The explanation omits links to nodes that have gone down.
        let Some(Reason { to, direct, carries, without, instead }) = links.get(self.nth) else { return Ok(()) };
        // Choose the wording for the metric. For bandwidth, a higher cost is worded as "carries less".
        let (costs, unit, cost_more, more) = match self.metric {
            Metric::Delay => ("costs", " ms", "cost", "more"),
            Metric::Load => ("costs", "", "cost", "more"),
            Metric::Bandwidth => ("carries", " Mbit/s", "carry", "less"),
        };
        let (name, direct) = ((self.number)(self.map.nodes[*to]), direct.abs());
        write!(f, "link to {name}: {costs} {direct:.1}{unit}, first hop for {carries}; ")?;
        if *without < UNREACHABLE / 2.0 {
            write!(f, "without it, paths {cost_more} {:.1}{unit} {more}", without - cost)?;
        } else {
            f.write_str("without it, some nodes are unreachable")?;
        }
        match instead.filter(|(_, with)| *with < UNREACHABLE / 2.0) {
            Some((other, with)) => {
                let other = (self.number)(self.map.nodes[other]);
                write!(f, "; with a link to {other} instead, {:.1}{unit} {more}", with - cost)
            }
            None => Ok(()),
        }
    }
}
