//! The property that a peer that declares itself done has met its progress targets.

use std::borrow::Cow;
use std::collections::BTreeMap;

use rumormill_core::property::{Evidence, Monitor};
use rumormill_core::trace::{Event, Kind};

/// Checks at the end of the run that every peer that declared itself done has met its progress targets. It keeps no
/// state apart from each peer's targets and done flag.
#[derive(Clone, Debug, Default)]
pub struct DoneMeansTargetsMet {
    peers: BTreeMap<u32, Peer>,
}

#[derive(Clone, Debug, Default)]
struct Peer {
    is_done: bool,
    targets: BTreeMap<Cow<'static, str>, (u64, u64)>,
}

impl Monitor for DoneMeansTargetsMet {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let peerid = event.id.peerid();
        match event.kind {
            Kind::Done => self.peers.entry(peerid).or_default().is_done = true,
            Kind::Progress => {
                let peer = self.peers.entry(peerid).or_default();
                peer.targets.insert(event.name.clone(), (event.value, event.goal));
            }
            // A new incarnation starts without targets and is not done.
            Kind::Crashed => _ = self.peers.remove(&peerid),
            _ => {}
        }
        Ok(())
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Done | Kind::Progress | Kind::Crashed)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.peers.values().any(|peer| peer.is_done && !peer.targets.is_empty()))
    }

    fn end(&mut self) -> Result<(), String> {
        for (peerid, peer) in self.peers.iter().filter(|(_, peer)| peer.is_done) {
            if let Some((name, (value, goal))) = peer.targets.iter().find(|(_, (value, goal))| value < goal) {
                return Err(format!("peer {peerid} reported done, but its target {name} is at {value} of {goal}"));
            }
        }
        Ok(())
    }
}
