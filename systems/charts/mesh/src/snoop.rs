//! Observes charts on one or both snoop networks. Each kind of failure is reported only once.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{
    ChartDescriptor, Keys, Line, Links, Listener, ListenerEvent, Message, Network, Stamp, Transport, WAITING_MAX,
};

/// How long to wait for a link to another program before reporting that there is none.
const ALONE_MAX: Duration = Duration::from_secs(3);

/// An event received by a [`Snoop`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum SnoopEvent {
    /// Connected: all snoop messages are received from now on.
    Connected,
    /// Disconnected: the broker is down or unreachable. Reported once per outage while the snoop keeps retrying.
    Disconnected(String),
    /// Disconnected, over direct links: no other program is connected.
    Alone,
    /// A message was rejected for this reason. Each reason is reported only once.
    Refused(String),
    /// A trace or spy line. Lines from Python charts have no `Stamp`.
    Line(Line, Option<Stamp>),
    /// A chart descriptor.
    Descriptor(Box<ChartDescriptor>, Stamp),
}

#[allow(clippy::large_enum_variant, reason = "almost every update is the large one")]
enum Update {
    /// A listener's event, with the routing key of the latest refused message.
    Heard(Network, ListenerEvent, String),
    /// Whether other programs have links to this one.
    Others(bool),
}

/// An observer of the snoop networks, which stops when it is dropped.
pub struct Snoop {
    updates: Receiver<Update>,
    disconnected: BTreeSet<Network>,
    is_alone: bool,
    is_reported: bool,
    refused: BTreeSet<&'static str>,
    _listeners: JoinSet<()>,
}

impl Snoop {
    /// Starts observing `networks`, which must not include the mesh. All of them are decrypted with `keys`.
    #[must_use]
    pub fn start(transport: impl Into<Transport>, networks: &[Network], keys: &Keys) -> Self {
        let (transport, (sender, updates)) = (transport.into(), channel(WAITING_MAX));
        let mut listeners = JoinSet::new();
        for &network in networks {
            // Lines and descriptors have different routing keys.
            let mut listener = Listener::start(transport.clone(), network, "#", keys.clone());
            let sender = sender.clone();
            listeners.spawn(async move {
                while let Some(incoming) = listener.next().await
                    && sender.send(Update::Heard(network, incoming, listener.refused_key().into())).await.is_ok()
                {
                }
            });
        }
        let is_alone = matches!(transport, Transport::Links(_));
        if let Transport::Links(links) = transport {
            listeners.spawn(watch_peers(links, sender));
        }
        let disconnected = networks.iter().copied().collect();
        Self { updates, disconnected, is_alone, is_reported: false, refused: BTreeSet::new(), _listeners: listeners }
    }

    /// Returns the next event, or `None` once all listeners have ended.
    pub async fn next(&mut self) -> Option<SnoopEvent> {
        loop {
            let updates = self.updates.recv().await?;
            if let Some(event) = self.read(updates) {
                return Some(event);
            }
        }
    }

    fn read(&mut self, updates: Update) -> Option<SnoopEvent> {
        let (network, incoming, key) = match updates {
            Update::Heard(network, incoming, key) => (network, incoming, key),
            Update::Others(has_peers) => {
                self.is_alone = !has_peers;
                return if has_peers { self.report_connected() } else { self.report_disconnected(SnoopEvent::Alone) };
            }
        };
        match incoming {
            ListenerEvent::Connected => {
                self.disconnected.remove(&network);
                self.report_connected()
            }
            ListenerEvent::Disconnected(error) => {
                self.disconnected.insert(network);
                self.report_disconnected(SnoopEvent::Disconnected(error.to_string()))
            }
            ListenerEvent::Refused(why) => self
                .refused
                .insert(why)
                .then(|| SnoopEvent::Refused(format!("{why} ({network:?} network, routing key {key:?})"))),
            ListenerEvent::Message(Message::Text(text), stamp) => match (ChartDescriptor::read(&text), stamp) {
                (Some(descriptor), Some(stamp)) => Some(SnoopEvent::Descriptor(Box::new(descriptor), stamp)),
                (_, stamp) => Some(SnoopEvent::Line(Line::read(network, &text), stamp)),
            },
            ListenerEvent::Message(Message::Event { .. }, _) => None,
        }
    }

    /// Returns `event`, unless the current disconnection has already been reported.
    fn report_disconnected(&mut self, event: SnoopEvent) -> Option<SnoopEvent> {
        (!std::mem::replace(&mut self.is_reported, true)).then_some(event)
    }

    /// Returns `SnoopEvent::Here` if all networks are now connected.
    fn report_connected(&mut self) -> Option<SnoopEvent> {
        (self.disconnected.is_empty() && !self.is_alone).then(|| {
            self.is_reported = false;
            SnoopEvent::Connected
        })
    }
}

/// Reports whether any other program has a link to this one.
async fn watch_peers(links: Links, sender: Sender<Update>) {
    let mut others = links.others();
    loop {
        let has_peers = timeout(ALONE_MAX, others.wait_for(|count| *count > 0)).await.is_ok();
        if sender.send(Update::Others(has_peers)).await.is_err() {
            return;
        }
        if has_peers && others.wait_for(|count| *count == 0).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn snoop_reports_each_outage_and_rejection_reason_only_once() {
        let keys: Keys = Keys::generate().parse().unwrap();
        let unreachable: crate::Broker = "amqp://guest:guest@127.0.0.1:1".parse().unwrap();
        let mut snoop = Snoop::start(unreachable, &[Network::Trace, Network::Spy], &keys);
        let gone = || ListenerEvent::Disconnected(crate::BrokerError::Address("gone".into()));
        let mut event = |network, incoming| snoop.read(Update::Heard(network, incoming, "a.b".into()));
        assert!(matches!(event(Network::Trace, gone()), Some(SnoopEvent::Disconnected(_))));
        assert_eq!([event(Network::Spy, gone()), event(Network::Trace, gone())], [None, None]);
        assert_eq!(event(Network::Trace, ListenerEvent::Connected), None, "one network is still disconnected");
        assert_eq!(event(Network::Spy, ListenerEvent::Connected), Some(SnoopEvent::Connected));
        assert!(
            matches!(event(Network::Spy, gone()), Some(SnoopEvent::Disconnected(_))),
            "a new outage is reported again"
        );
        let refused = SnoopEvent::Refused("another key (Spy network, routing key \"a.b\")".into());
        assert_eq!(event(Network::Spy, ListenerEvent::Refused("another key")), Some(refused));
        assert_eq!(event(Network::Trace, ListenerEvent::Refused("another key")), None);
    }
}
