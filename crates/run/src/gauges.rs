//! The latest value of each peer's gauges, for runs that are not recorded.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use rumormill_core::PeerId;
use rumormill_core::trace::{Event, Kind, Sink};

/// The latest gauge values, by name and peer. Clones refer to the same map.
#[derive(Clone, Debug, Default)]
pub(super) struct Gauges(Arc<Mutex<BTreeMap<String, BTreeMap<PeerId, u64>>>>);

impl Gauges {
    /// Returns each gauge's mean over the peers that reported it.
    pub(super) fn means(&self) -> BTreeMap<String, f64> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut means = BTreeMap::new();
        for (name, by_peer) in all.iter() {
            let sum: f64 = by_peer.values().map(|value| *value as f64).sum();
            means.insert(name.clone(), sum / by_peer.len() as f64);
        }
        means
    }
}

impl Sink for Gauges {
    fn event(&mut self, event: &Event) {
        if event.kind != Kind::Measured {
            return;
        }
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match all.get_mut(&*event.name) {
            Some(by_peer) => _ = by_peer.insert(event.peer, event.value),
            None => _ = all.insert(event.name.to_string(), [(event.peer, event.value)].into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Instant;
    use rumormill_core::trace::EventId;

    use super::*;

    #[test]
    fn gauge_mean_uses_the_latest_value_of_each_peer() {
        let gauges = Gauges::default();
        for (peer, kind, value) in
            [(1, Kind::Measured, 9), (1, Kind::Measured, 2), (2, Kind::Measured, 5), (3, Kind::Note, 7)]
        {
            let event = Event::new(EventId::new(peer, 1), Instant::ZERO, PeerId(peer.into()), kind);
            gauges.clone().event(&Event { name: "cost".into(), value, ..event });
        }
        assert_eq!(gauges.means(), [("cost".to_string(), 3.5)].into());
    }
}
