//! Observes charts on one or both snoop networks. Each kind of failure is reported only once.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{
    ChartDescriptor, Keys, Line, Links, Listener, ListenerEvent, Message, Network, Stamp, Transport, WAITING_MAX,
};

/// So long, nobody minds that no other program has links to this one.
const ALONE_MAX: Duration = Duration::from_secs(3);

/// An event received by a [`Snoop`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum SnoopEvent {
    /// Connected: all snoop messages are received from now on.
    #[doc(alias = "Connected")]
    Here,
    /// Disconnected: the broker is down or unreachable. The snoop keeps retrying, and reports this again only after a
    /// reconnection.
    #[doc(alias = "Disconnected")]
    Away(String),
    /// The same of all other programs, where there is no broker.
    Alone,
    /// What somebody says cannot be understood, for this reason; further ones of the kind are not told.
    Refused(String),
    /// A line. Charts in Python have no stamps.
    Line(Line, Option<Stamp>),
    /// A chart descriptor.
    #[doc(alias = "Descriptor")]
    Portrait(Box<ChartDescriptor>, Stamp),
}

/// An update from the listener tasks.
#[allow(clippy::large_enum_variant, reason = "almost every update is the large one")]
enum Update {
    /// With the routing key of the latest refused message.
    Heard(Network, ListenerEvent, String),
    /// Whether other programs have links to this one.
    Others(bool),
}

/// Looks at what charts do until it is dropped.
pub struct Snoop {
    news: Receiver<Update>,
    /// Those that are not heard.
    away: BTreeSet<Network>,
    is_alone: bool,
    /// Whether it was told that something is not heard.
    is_told: bool,
    refused: BTreeSet<&'static str>,
    _listeners: JoinSet<()>,
}

impl Snoop {
    /// Begins to look at these networks, of which the mesh is none. Keys of all of them are accepted on each.
    #[must_use]
    pub fn start(transport: impl Into<Transport>, networks: &[Network], keys: &Keys) -> Self {
        let (transport, (tell, news)) = (transport.into(), channel(WAITING_MAX));
        let mut listeners = JoinSet::new();
        for &network in networks {
            // Lines and portraits have different keys.
            let mut listener = Listener::start(transport.clone(), network, "#", keys.clone());
            let tell = tell.clone();
            listeners.spawn(async move {
                while let Some(heard) = listener.next().await
                    && tell.send(Update::Heard(network, heard, listener.refused_key().into())).await.is_ok()
                {
                }
            });
        }
        let is_alone = matches!(transport, Transport::Links(_));
        if let Transport::Links(links) = transport {
            listeners.spawn(look_for_others(links, tell));
        }
        let away = networks.iter().copied().collect();
        Self { news, away, is_alone, is_told: false, refused: BTreeSet::new(), _listeners: listeners }
    }

    /// What is told next; none once nothing more can come.
    pub async fn next(&mut self) -> Option<SnoopEvent> {
        loop {
            let news = self.news.recv().await?;
            if let Some(told) = self.read(news) {
                return Some(told);
            }
        }
    }

    fn read(&mut self, news: Update) -> Option<SnoopEvent> {
        let (network, heard, key) = match news {
            Update::Heard(network, heard, key) => (network, heard, key),
            Update::Others(are_there) => {
                self.is_alone = !are_there;
                return if are_there { self.here() } else { self.once(SnoopEvent::Alone) };
            }
        };
        match heard {
            ListenerEvent::Here => {
                self.away.remove(&network);
                self.here()
            }
            ListenerEvent::Away(error) => {
                self.away.insert(network);
                self.once(SnoopEvent::Away(error.to_string()))
            }
            ListenerEvent::Refused(why) => self
                .refused
                .insert(why)
                .then(|| SnoopEvent::Refused(format!("{why} ({network:?} network, routing key {key:?})"))),
            ListenerEvent::Said(Message::Text(text), stamp) => match (ChartDescriptor::read(&text), stamp) {
                (Some(descriptor), Some(stamp)) => Some(SnoopEvent::Portrait(Box::new(descriptor), stamp)),
                (_, stamp) => Some(SnoopEvent::Line(Line::read(network, &text), stamp)),
            },
            ListenerEvent::Said(Message::Event { .. }, _) => None,
        }
    }

    /// Tells that something is not heard, unless that is known.
    fn once(&mut self, told: SnoopEvent) -> Option<SnoopEvent> {
        (!std::mem::replace(&mut self.is_told, true)).then_some(told)
    }

    /// Tells that all is heard, if it is.
    fn here(&mut self) -> Option<SnoopEvent> {
        (self.away.is_empty() && !self.is_alone).then(|| {
            self.is_told = false;
            SnoopEvent::Here
        })
    }
}

/// Tells whether other programs have links to this one.
async fn look_for_others(links: Links, tell: Sender<Update>) {
    let mut others = links.others();
    loop {
        let are_there = timeout(ALONE_MAX, others.wait_for(|count| *count > 0)).await.is_ok();
        if tell.send(Update::Others(are_there)).await.is_err() {
            return;
        }
        if are_there && others.wait_for(|count| *count == 0).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_wrong_is_told_once() {
        let keys: Keys = Keys::generate().parse().unwrap();
        let nobody: crate::Broker = "amqp://guest:guest@127.0.0.1:1".parse().unwrap();
        let mut snoop = Snoop::start(nobody, &[Network::Trace, Network::Spy], &keys);
        let gone = || ListenerEvent::Away(crate::BrokerError::Address("gone".into()));
        let mut told = |network, heard| snoop.read(Update::Heard(network, heard, "a.b".into()));
        assert!(matches!(told(Network::Trace, gone()), Some(SnoopEvent::Away(_))));
        assert_eq!([told(Network::Spy, gone()), told(Network::Trace, gone())], [None, None]);
        assert_eq!(told(Network::Trace, ListenerEvent::Here), None, "half of it is no use");
        assert_eq!(told(Network::Spy, ListenerEvent::Here), Some(SnoopEvent::Here));
        assert!(matches!(told(Network::Spy, gone()), Some(SnoopEvent::Away(_))), "it had come back");
        let refused = SnoopEvent::Refused("another key (Spy network, routing key \"a.b\")".into());
        assert_eq!(told(Network::Spy, ListenerEvent::Refused("another key")), Some(refused));
        assert_eq!(told(Network::Trace, ListenerEvent::Refused("another key")), None);
    }
}
