//! The property that a crashed peer does nothing until it restarts.

use std::collections::BTreeMap;

use rumormill_core::property::{Evidence, Monitor};
use rumormill_core::trace::{Event, EventId, Kind};

/// Checks that a crashed peer does nothing until it restarts. Stores one event id for each peer that is down.
///
/// A killed process's last events may arrive after the crash event. They are accepted because their IDs are lower.
#[derive(Debug, Default)]
pub struct NobodyActsWhileDown {
    crashed: BTreeMap<u32, EventId>,
    has_crash: bool,
}

impl Monitor for NobodyActsWhileDown {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let peerid = event.id.peerid();
        match event.kind {
            Kind::Crashed | Kind::Stopped => _ = self.crashed.insert(peerid, event.id),
            Kind::Started | Kind::Restarted => _ = self.crashed.remove(&peerid),
            // These events are not actions of the peer, so they may occur while it is down.
            Kind::Dropped | Kind::Measured | Kind::Fault | Kind::Violated => {}
            kind => {
                if self.crashed.get(&peerid).is_some_and(|&crashed| event.id > crashed) {
                    return Err(format!(
                        "peer {peerid} is down, but its trace has the event {} {}",
                        kind.name(),
                        event.name
                    ));
                }
            }
        }
        self.has_crash |= !self.crashed.is_empty();
        Ok(())
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.has_crash)
    }
}
