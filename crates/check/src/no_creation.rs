//! The no-creation property: every delivered message was sent.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use rumormill_core::PeerId;
use rumormill_core::property::{Evidence, Monitor};
use rumormill_core::trace::{Event, EventId, Kind};

/// The number of most recent sends that are remembered. Deliveries of older messages are not checked.
pub const SENT_MAX: usize = 1 << 20;

/// The maximum number of deliveries buffered until their send event arrives. Evicted deliveries are not checked.
pub const PENDING_MAX: usize = 1 << 16;

/// Checks that every delivered message was sent to this peer, by the claimed sender, and with the same kind.
///
/// The traces of real peers are merged in approximate order, so a delivery may appear before its send. The last events
/// of a killed peer may never appear.
#[derive(Debug, Default)]
pub struct DeliveredWasSent {
    sent: BTreeMap<EventId, Message>,
    /// The keys of `sent`, oldest first.
    order: VecDeque<EventId>,
    /// For each peer: its latest event, its latest evicted send, and its latest crash.
    known: BTreeMap<u32, PeerProgress>,
    pending: BTreeMap<EventId, Message>,
    has_delivery: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Message {
    from: PeerId,
    to: Option<PeerId>,
    name: Cow<'static, str>,
}

#[derive(Clone, Copy, Debug, Default)]
struct PeerProgress {
    up_to: EventId,
    evicted: EventId,
    crashed: EventId,
}

impl Monitor for DeliveredWasSent {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let known = self.known.entry(event.id.peerid()).or_default();
        known.up_to = known.up_to.max(event.id);
        self.has_delivery |= event.kind == Kind::Delivered;
        match event.kind {
            Kind::Sent => self.sent(event),
            Kind::Delivered => self.delivered(event),
            Kind::Crashed => {
                known.crashed = known.crashed.max(event.id);
                // A killed peer may not have flushed its last sends to the trace.
                self.pending.retain(|sent, _| sent.peerid() != event.id.peerid() || *sent > event.id);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self) -> Result<(), String> {
        match self.pending.values().next() {
            Some(message) => Err(format!("{}, but the trace has no matching send", message.arrived())),
            None => Ok(()),
        }
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.has_delivery)
    }
}

impl DeliveredWasSent {
    fn sent(&mut self, event: &Event) -> Result<(), String> {
        let message = Message { from: event.peer, to: event.other, name: event.name.clone() };
        if let Some(arrived) = self.pending.remove(&event.id) {
            arrived.is(&message)?;
        }
        if self.order.len() == SENT_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.sent.remove(&oldest);
            let known = self.known.entry(oldest.peerid()).or_default();
            known.evicted = known.evicted.max(oldest);
        }
        self.order.push_back(event.id);
        self.sent.insert(event.id, message);
        Ok(())
    }

    fn delivered(&mut self, event: &Event) -> Result<(), String> {
        let from = event.other.unwrap_or_default();
        let arrived = Message { from, to: Some(event.peer), name: event.name.clone() };
        // A delivery has no `cause` if the sender's events are not being recorded.
        let Some(cause) = event.cause else { return Ok(()) };
        if let Some(message) = self.sent.get(&cause) {
            return arrived.is(message);
        }
        let known = self.known.get(&cause.peerid()).copied().unwrap_or_default();
        if cause <= known.evicted || cause <= known.crashed {
            return Ok(());
        }
        if cause <= known.up_to {
            return Err(format!("{}, but its cause is not a send", arrived.arrived()));
        }
        if self.pending.len() == PENDING_MAX {
            self.pending.pop_first();
        }
        self.pending.insert(cause, arrived);
        Ok(())
    }
}

impl Message {
    fn is(&self, sent: &Self) -> Result<(), String> {
        if self == sent {
            return Ok(());
        }
        let to = sent.to.map_or_else(|| "an unknown peer".into(), |to| format!("peer {to}"));
        Err(format!(
            "{}, but the message that was sent was a {} from peer {} to {to}",
            self.arrived(),
            sent.name,
            sent.from
        ))
    }

    fn arrived(&self) -> String {
        let to = self.to.unwrap_or_default();
        format!("a {} from peer {} was delivered to peer {to}", self.name, self.from)
    }
}
