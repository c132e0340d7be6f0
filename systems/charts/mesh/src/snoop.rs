//! Looking at what charts do, on one snoop network or on both at once. What goes wrong is told once, and not again and again.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{Carrier, Heard, Keys, Line, Links, Listener, Network, Portrait, Said, Stamp, WAITING_MAX};

/// So long, nobody minds that no other program has links to this one.
const ALONE_MAX: Duration = Duration::from_secs(3);

/// What somebody who looks is told.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Told {
    /// From now on, all that charts tell is heard.
    Here,
    /// The broker is gone, or cannot be reached. It is tried again and again, and this is not told again before it was there.
    Away(String),
    /// The same of all other programs, where there is no broker.
    Alone,
    /// What somebody says cannot be understood, for this reason; further ones of the kind are not told.
    Refused(String),
    /// A line. Charts in Python have no stamps.
    Line(Line, Option<Stamp>),
    /// A chart shows itself.
    Portrait(Box<Portrait>, Stamp),
}

/// What listeners tell.
enum News {
    Heard(Network, Heard),
    /// Whether other programs have links to this one.
    Others(bool),
}

/// Looks at what charts do until it is dropped.
pub struct Snoop {
    news: Receiver<News>,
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
    pub fn start(carrier: impl Into<Carrier>, networks: &[Network], keys: &Keys) -> Self {
        let (carrier, (tell, news)) = (carrier.into(), channel(WAITING_MAX));
        let mut listeners = JoinSet::new();
        for &network in networks {
            // Lines and portraits have different keys.
            let mut listener = Listener::start(carrier.clone(), network, "#", keys.clone());
            let tell = tell.clone();
            listeners.spawn(async move {
                while let Some(heard) = listener.next().await
                    && tell.send(News::Heard(network, heard)).await.is_ok()
                {}
            });
        }
        let is_alone = matches!(carrier, Carrier::Links(_));
        if let Carrier::Links(links) = carrier {
            listeners.spawn(look_for_others(links, tell));
        }
        let away = networks.iter().copied().collect();
        Self { news, away, is_alone, is_told: false, refused: BTreeSet::new(), _listeners: listeners }
    }

    /// What is told next; none once nothing more can come.
    pub async fn next(&mut self) -> Option<Told> {
        loop {
            let news = self.news.recv().await?;
            if let Some(told) = self.read(news) {
                return Some(told);
            }
        }
    }

    fn read(&mut self, news: News) -> Option<Told> {
        let (network, heard) = match news {
            News::Heard(network, heard) => (network, heard),
            News::Others(are_there) => {
                self.is_alone = !are_there;
                return if are_there { self.here() } else { self.once(Told::Alone) };
            }
        };
        match heard {
            Heard::Here => {
                self.away.remove(&network);
                self.here()
            }
            Heard::Away(error) => {
                self.away.insert(network);
                self.once(Told::Away(error.to_string()))
            }
            Heard::Refused(why) => self.refused.insert(why).then(|| Told::Refused(why.into())),
            Heard::Said(Said::Text(text), stamp) => match (Portrait::read(&text), stamp) {
                (Some(portrait), Some(stamp)) => Some(Told::Portrait(Box::new(portrait), stamp)),
                (_, stamp) => Some(Told::Line(Line::read(network, &text), stamp)),
            },
            Heard::Said(Said::Event { .. }, _) => None,
        }
    }

    /// Tells that something is not heard, unless that is known.
    fn once(&mut self, told: Told) -> Option<Told> {
        (!std::mem::replace(&mut self.is_told, true)).then_some(told)
    }

    /// Tells that all is heard, if it is.
    fn here(&mut self) -> Option<Told> {
        (self.away.is_empty() && !self.is_alone).then(|| {
            self.is_told = false;
            Told::Here
        })
    }
}

/// Tells whether other programs have links to this one.
async fn look_for_others(links: Links, tell: Sender<News>) {
    let mut others = links.others();
    loop {
        let are_there = timeout(ALONE_MAX, others.wait_for(|count| *count > 0)).await.is_ok();
        if tell.send(News::Others(are_there)).await.is_err() {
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
        let gone = || Heard::Away(crate::BrokerError::Address("gone".into()));
        let mut told = |network, heard| snoop.read(News::Heard(network, heard));
        assert!(matches!(told(Network::Trace, gone()), Some(Told::Away(_))));
        assert_eq!([told(Network::Spy, gone()), told(Network::Trace, gone())], [None, None]);
        assert_eq!(told(Network::Trace, Heard::Here), None, "half of it is no use");
        assert_eq!(told(Network::Spy, Heard::Here), Some(Told::Here));
        assert!(matches!(told(Network::Spy, gone()), Some(Told::Away(_))), "it had come back");
        assert!(told(Network::Spy, Heard::Refused("another key")).is_some());
        assert_eq!(told(Network::Trace, Heard::Refused("another key")), None);
    }
}
