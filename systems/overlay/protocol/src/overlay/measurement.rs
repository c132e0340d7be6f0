//! Active measurement: delay and bandwidth to other nodes, the cost of reaching all nodes, and audits of the costs that
//! others announce for links to this node.

use std::time::Duration;

use rumormill_core::{Context, PeerId};

use super::map::Map;
use super::wiring::Metric;
use super::{Indication, LinkState, Message, Overlay, Timer, bandwidth};

/// A node fails the audit if the cost it announces for a link to this node differs from the ping by this factor.
const AUDIT_TOLERANCE: f64 = 1.5;

/// Milliseconds of a minute.
const MINUTE_MS: f64 = 60_000.0;

impl Overlay {
    /// Pings these, with a sum of all link states when they are to compare it.
    pub(super) fn ping(&mut self, cx: &mut Context<'_, Self>, peers: Vec<PeerId>, compares: bool) {
        if peers.is_empty() {
            return;
        }
        let round = self.distances.begin(cx.now, peers.clone());
        let sum = compares.then(|| self.states.sum());
        cx.send_all(peers, &Message::Ping { round, sum });
        cx.set_timer(cx.config.answer_within, Timer::Late(round));
    }

    /// Pings all candidate neighbors, or a sample. With coordinates, it pings each once to learn its position.
    pub(super) fn ping_candidates(&mut self, cx: &mut Context<'_, Self>) {
        let knows_places = !cx.config.coordinates || !self.places.is_empty();
        let mut peers = self.others(cx);
        if let Some(probes) = cx.config.probes.filter(|_| knows_places) {
            peers = cx.rng.sample(&peers, probes).into_vec();
        }
        if cx.config.metric == Metric::Bandwidth && !peers.is_empty() {
            if self.widths.ahead.is_empty() {
                cx.set_timer(Duration::ZERO, Timer::Probe);
            }
            self.widths.ahead.clone_from(&peers);
        }
        // Whoever knows nobody's links yet hears of all of them at once.
        self.ping(cx, peers, cx.config.open && self.links.is_empty());
    }

    /// Sees how much the way to somebody carries: one after the other, so that they do not wait for each other.
    pub(super) fn probe(&mut self, cx: &mut Context<'_, Self>) {
        let Some(to) = self.widths.ahead.pop() else { return };
        let pair = self.widths.begin(to);
        for filling in [Vec::new(), vec![0; bandwidth::PADDING]] {
            cx.send(to, Message::Probe { pair, filling });
        }
        if !self.widths.ahead.is_empty() {
            let all = cx.config.probes.unwrap_or(cx.neighbors.len() + self.strangers.len());
            cx.set_timer(cx.config.epoch / (all as u32 + 1), Timer::Probe);
        }
    }

    /// Measures what it costs to reach all others, when that may have changed; `map` is what it knew when it chose its links.
    pub(super) fn judge(&mut self, cx: &mut Context<'_, Self>, map: Option<Map>) {
        if std::mem::replace(&mut self.judged, self.states.sum()) == self.states.sum() {
            return;
        }
        let (mut map, metric) = (map.unwrap_or_else(|| Map::of(self, cx)), cx.config.metric);
        if let Some(own) = self.states.get(cx.me) {
            map.learn(metric, own);
        }
        let mut costs = map.graph.costs(metric, map.me, None);
        costs.swap_remove(map.me);
        let others = costs.len().max(1) as f64;
        costs.retain(|cost| cost.is_finite());
        cx.measure("reached", costs.len() as u64);
        if metric == Metric::Delay {
            // The efficiency of EGOIST, figure 4: who cannot be reached adds nothing.
            let trips: f64 = costs.iter().map(|ms| MINUTE_MS / ms.max(0.001)).sum();
            cx.measure("efficiency_per_min", (trips / others) as u64);
        }
        if !costs.is_empty() {
            let name = match metric {
                Metric::Delay => "cost_us",
                Metric::Load => "load_thousandths",
                Metric::Bandwidth => "bandwidth_kbit",
            };
            let mean = costs.iter().sum::<f64>() / costs.len() as f64;
            cx.measure(name, metric.said(mean).into());
            match metric {
                Metric::Delay => cx.show_role("", format_args!("cost {mean:.0} ms")),
                Metric::Load => cx.show_role("", format_args!("cost {mean:.1}")),
                Metric::Bandwidth => cx.show_role("", format_args!("{:.1} Mbit/s", mean.abs())),
            }
        }
    }

    /// Whoever has a link to this node says what it costs, and this node has measured the same way.
    pub(super) fn audit(&mut self, cx: &mut Context<'_, Self>, state: &LinkState) {
        if let Some(&(_, said)) = state.links.iter().find(|(to, _)| *to == cx.me)
            && cx.config.metric == Metric::Delay
            && let Some(measured) = self.distances.micros(state.node)
        {
            let ratio = f64::from(said.max(1)) / f64::from(measured.max(1));
            if !(1.0 / AUDIT_TOLERANCE..=AUDIT_TOLERANCE).contains(&ratio)
                && self.doubted.insert(state.node, said).is_none()
            {
                cx.indicate(Indication::Doubted { peer: state.node, said, measured });
                cx.measure("suspected_cheaters", self.doubted.len() as u64);
                cx.relate("suspected_cheater", self.doubted.keys().copied());
            }
        }
    }
}
