//! The transport of the networks: AMQP brokers, or direct links between programs.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::{Broker, Brokers, Links, lan};

/// Timeout for resolving a broker's host name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// The transport of the networks. Charts and listeners work the same way on each.
#[derive(Clone)]
#[non_exhaustive]
pub enum Transport {
    /// AMQP brokers, which Python nodes can also use.
    Brokers(Brokers),
    /// Direct links between programs.
    Links(Links),
}

impl Transport {
    /// Returns the sender address for events. It must be the broker's network address: Python nodes identify brokers by
    /// address, and stop communicating if they see an unknown one.
    pub(crate) async fn address(&self) -> IpAddr {
        match self {
            Self::Brokers(brokers) => {
                let broker = brokers.own();
                let asked = timeout(LOOKUP_TIMEOUT, lookup_host((broker.host(), broker.port()))).await;
                let found = asked.ok().and_then(Result::ok).and_then(|mut found| found.find(SocketAddr::is_ipv4));
                let found = found.map(|found| found.ip()).filter(|address| !address.is_loopback());
                found.unwrap_or_else(|| lan::this_address().into())
            }
            Self::Links(links) => links.contact().address.ip(),
        }
    }
}

impl From<Broker> for Transport {
    fn from(broker: Broker) -> Self {
        Self::Brokers(broker.into())
    }
}

impl From<Brokers> for Transport {
    fn from(brokers: Brokers) -> Self {
        Self::Brokers(brokers)
    }
}

impl From<Links> for Transport {
    fn from(links: Links) -> Self {
        Self::Links(links)
    }
}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Brokers(brokers) => f.debug_list().entries(brokers.all()).finish(),
            Self::Links(links) => write!(f, "{}", links.contact()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn sender_address_is_derived_from_broker_host() {
        let carrier = |host: &str| Transport::from(format!("amqp://guest:guest@{host}").parse::<Broker>().unwrap());
        assert_eq!(carrier("192.0.2.7").address().await, IpAddr::from([192, 0, 2, 7]));
        for here in ["127.0.0.1", "localhost"] {
            assert_eq!(carrier(here).address().await, lan::this_address(), "{here}");
        }
    }
}
