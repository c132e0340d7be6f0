//! The no-creation property: every delivered message was sent.

use std::collections::{BTreeMap, VecDeque};

use hashbrown::HashTable;
use rumormill_core::PeerId;
use rumormill_core::property::{Evidence, Monitor};
use rumormill_core::rng::mix;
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
    peers: HashTable<Peer>,
    /// The remembered sends of all peers, oldest first.
    order: VecDeque<EventId>,
    pending: BTreeMap<EventId, Message>,
    /// The number of each name of a message.
    names: BTreeMap<String, u32>,
    has_delivery: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Message {
    from: PeerId,
    to: Option<PeerId>,
    name: u32,
}

#[derive(Debug, Default)]
struct Peer {
    number: u32,
    /// Its latest event, its latest evicted send, and its latest crash.
    up_to: EventId,
    evicted: EventId,
    crashed: EventId,
    /// Its remembered sends, in the order of their ids.
    sent: VecDeque<(EventId, Message)>,
}

impl Peer {
    /// Returns where a send is in `sent`, or else where it belongs.
    fn place_of(&self, id: EventId) -> Result<usize, usize> {
        self.sent.binary_search_by_key(&id, |&(id, _)| id)
    }
}

impl Monitor for DeliveredWasSent {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let peer = self.peer_of(event.id);
        peer.up_to = peer.up_to.max(event.id);
        match event.kind {
            Kind::Sent => self.sent(event),
            Kind::Delivered => self.delivered(event),
            Kind::Crashed => {
                peer.crashed = peer.crashed.max(event.id);
                // A killed peer may not have flushed its last sends to the trace.
                self.pending.retain(|sent, _| sent.peerid() != event.id.peerid() || *sent > event.id);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self) -> Result<(), String> {
        match self.pending.values().next() {
            Some(&message) => Err(format!("{}, but the trace has no matching send", self.arrival_of(message))),
            None => Ok(()),
        }
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.has_delivery)
    }
}

impl DeliveredWasSent {
    fn peer_of(&mut self, event: EventId) -> &mut Peer {
        let number = event.peerid();
        let entry = self.peers.entry(mix(number.into()), |peer| peer.number == number, |peer| mix(peer.number.into()));
        entry.or_insert_with(|| Peer { number, ..Peer::default() }).into_mut()
    }

    fn number_of(&mut self, name: &str) -> u32 {
        if let Some(&number) = self.names.get(name) {
            return number;
        }
        let number = self.names.len() as u32;
        self.names.insert(name.into(), number);
        number
    }

    fn sent(&mut self, event: &Event) -> Result<(), String> {
        let message = Message { from: event.peer, to: event.other, name: self.number_of(&event.name) };
        if let Some(arrived) = self.pending.remove(&event.id) {
            self.compare(arrived, message)?;
        }
        if self.order.len() == SENT_MAX {
            self.evict_oldest();
        }
        self.order.push_back(event.id);
        let peer = self.peer_of(event.id);
        match peer.place_of(event.id) {
            Ok(place) => peer.sent[place].1 = message,
            Err(place) => peer.sent.insert(place, (event.id, message)),
        }
        Ok(())
    }

    fn evict_oldest(&mut self) {
        let Some(oldest) = self.order.pop_front() else { return };
        let peer = self.peer_of(oldest);
        peer.evicted = peer.evicted.max(oldest);
        if let Ok(place) = peer.place_of(oldest) {
            peer.sent.remove(place);
        }
        if peer.sent.is_empty() {
            peer.sent = VecDeque::new();
        }
    }

    fn delivered(&mut self, event: &Event) -> Result<(), String> {
        self.has_delivery = true;
        // A delivery has no `cause` if the sender's events are not being recorded.
        let Some(cause) = event.cause else { return Ok(()) };
        let from = event.other.unwrap_or_default();
        let arrived = Message { from, to: Some(event.peer), name: self.number_of(&event.name) };
        let sender = self.peer_of(cause);
        if let Ok(place) = sender.place_of(cause) {
            let (_, sent) = sender.sent[place];
            return self.compare(arrived, sent);
        }
        if cause <= sender.evicted || cause <= sender.crashed {
            return Ok(());
        }
        if cause <= sender.up_to {
            return Err(format!("{}, but its cause is not a send", self.arrival_of(arrived)));
        }
        if self.pending.len() == PENDING_MAX {
            self.pending.pop_first();
        }
        self.pending.insert(cause, arrived);
        Ok(())
    }

    fn compare(&self, arrived: Message, sent: Message) -> Result<(), String> {
        if arrived == sent {
            return Ok(());
        }
        let to = match sent.to {
            Some(to) => format!("peer {to}"),
            None => "an unknown peer".into(),
        };
        let (arrival, name) = (self.arrival_of(arrived), self.name_of(sent));
        Err(format!("{arrival}, but the message that was sent was a {name} from peer {} to {to}", sent.from))
    }

    fn name_of(&self, message: Message) -> &str {
        self.names.iter().find(|&(_, &number)| number == message.name).map_or("", |(name, _)| name)
    }

    fn arrival_of(&self, message: Message) -> String {
        let to = message.to.unwrap_or_default();
        format!("a {} from peer {} was delivered to peer {to}", self.name_of(message), message.from)
    }
}
