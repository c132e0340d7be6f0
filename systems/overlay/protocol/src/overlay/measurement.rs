//! Measures delay and bandwidth, reports the node's routing cost, and audits the link costs that others announce.

use std::time::Duration;

use rumormill_core::{Context, PeerId};

use super::map::Map;
use super::wiring::Metric;
use super::{Indication, LinkState, Message, Overlay, Timer, bandwidth};

/// An announced link cost fails the audit if it differs from the measured delay by more than this factor.
const AUDIT_TOLERANCE: f64 = 1.5;

const MINUTE_MS: f64 = 60_000.0;

impl Overlay {
    /// Pings these peers. If `compares` is set, the pings carry the link-state digest for anti-entropy.
    pub(super) fn ping(&mut self, cx: &mut Context<'_, Self>, peers: Vec<PeerId>, compares: bool) {
        if peers.is_empty() {
            return;
        }
        let round = self.distances.begin(cx.now, peers.clone());
        let sum = compares.then(|| self.states.sum());
        cx.send_all(peers, &Message::Ping { round, sum });
        cx.set_timer(cx.config.response_timeout, Timer::Late(round));
    }

    /// Pings the candidate neighbors, or a sample of them. With coordinates enabled, the first round pings them all.
    pub(super) fn ping_candidates(&mut self, cx: &mut Context<'_, Self>) {
        let has_coordinates = !cx.config.coordinates || !self.peer_coordinates.is_empty();
        let mut peers = self.others(cx);
        if let Some(probes) = cx.config.probes.filter(|_| has_coordinates) {
            peers = cx.rng.sample(&peers, probes).into_vec();
        }
        if cx.config.metric == Metric::Bandwidth && !peers.is_empty() {
            if self.bandwidths.to_probe.is_empty() {
                cx.set_timer(Duration::ZERO, Timer::Probe);
            }
            self.bandwidths.to_probe.clone_from(&peers);
        }
        // A node without links receives no flooded updates, so it fetches all link states by anti-entropy.
        self.ping(cx, peers, cx.config.open && self.links.is_empty());
    }

    /// Sends a packet pair to the next unprobed node. Pairs are spread over the epoch so that they do not interfere.
    pub(super) fn probe(&mut self, cx: &mut Context<'_, Self>) {
        let Some(to) = self.bandwidths.to_probe.pop() else { return };
        let pair = self.bandwidths.begin(to);
        for filling in [Vec::new(), vec![0; bandwidth::PADDING]] {
            cx.send(to, Message::Probe { pair, filling });
        }
        if !self.bandwidths.to_probe.is_empty() {
            let all = cx.config.probes.unwrap_or(cx.neighbors.len() + self.discovered.len());
            cx.set_timer(cx.config.epoch / (all as u32 + 1), Timer::Probe);
        }
    }

    /// Reports the mean path cost if any link state has changed. Reuses `map` if a rewiring has just built one.
    pub(super) fn report_cost(&mut self, cx: &mut Context<'_, Self>, map: Option<Map>) {
        if std::mem::replace(&mut self.reported_digest, self.states.sum()) == self.states.sum() {
            return;
        }
        let (mut map, metric) = (map.unwrap_or_else(|| Map::of(self, cx)), cx.config.metric);
        if let Some(own) = self.states.get(cx.me) {
            map.set_links(metric, own);
        }
        let mut costs = map.graph.costs(metric, map.me, None);
        costs.swap_remove(map.me);
        let others = costs.len().max(1) as f64;
        costs.retain(|cost| cost.is_finite());
        cx.measure("reached", costs.len() as u64);
        if metric == Metric::Delay {
            // Efficiency as defined by EGOIST (figure 4). An unreachable node contributes 0.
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

    /// Checks the announced cost of an incoming link against the locally measured delay.
    pub(super) fn audit(&mut self, cx: &mut Context<'_, Self>, state: &LinkState) {
        if let Some(&(_, said)) = state.links.iter().find(|(to, _)| *to == cx.me)
            && cx.config.metric == Metric::Delay
            && let Some(measured) = self.distances.micros(state.node)
        {
            let ratio = f64::from(said.max(1)) / f64::from(measured.max(1));
            if !(1.0 / AUDIT_TOLERANCE..=AUDIT_TOLERANCE).contains(&ratio)
                && self.suspected_cheaters.insert(state.node, said).is_none()
            {
                cx.indicate(Indication::Doubted { peer: state.node, said, measured });
                cx.measure("suspected_cheaters", self.suspected_cheaters.len() as u64);
                cx.relate("suspected_cheater", self.suspected_cheaters.keys().copied());
            }
        }
    }
}
