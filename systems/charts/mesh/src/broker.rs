//! The connection to an AMQP broker, such as RabbitMQ.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use amqprs::channel::{
    BasicConsumeArguments, BasicQosArguments, Channel, ConsumerMessage, ExchangeDeclareArguments, QueueBindArguments,
    QueueDeclareArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::security::SecurityCredentials;
use amqprs::{BasicProperties, FieldTable, FieldValue};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::timeout;

use crate::WAITING_MAX;
use crate::exchange::KEY_MAX;

/// Messages that nobody reads are forgotten after so many milliseconds.
const KEPT_FOR: i32 = 50_000;

/// Who has not answered for so long is away. The system itself would wait for minutes, and longer each time.
const ANSWERS_WITHIN: Duration = Duration::from_secs(5);

/// The header in which a message's stamp travels.
const STAMP: &str = "stamp";

/// The headers of a message with this stamp.
pub(crate) fn headers(stamp: &str) -> FieldTable {
    let mut headers = FieldTable::new();
    if let (Ok(name), Ok(stamp)) = (STAMP.try_into(), stamp.try_into()) {
        headers.insert(name, FieldValue::S(stamp));
    }
    headers
}

/// The stamp of a message with such headers.
pub(crate) fn stamp(properties: &BasicProperties) -> Option<&str> {
    match properties.headers()?.get(&STAMP.try_into().ok()?)? {
        FieldValue::S(stamp) => Some(stamp.as_ref()),
        _ => None,
    }
}

/// One of the three networks of miros-rabbitmq.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Network {
    /// Events from chart to chart.
    Mesh,
    /// What led from state to state.
    Trace,
    /// Everything that states were asked.
    Spy,
}

impl Network {
    /// The exchange that it goes through.
    pub(crate) const fn exchange(self) -> &'static str {
        match self {
            Self::Mesh => "miros.mesh.exchange",
            Self::Trace => "miros.snoop.trace.exchange",
            Self::Spy => "miros.snoop.spy.exchange",
        }
    }

    /// The key that all messages have; on the mesh, each sender has one of its own.
    #[must_use]
    pub const fn key(self) -> &'static str {
        match self {
            Self::Mesh => "#",
            Self::Trace => "snoop.trace",
            Self::Spy => "snoop.spy",
        }
    }
}

/// Why there is no connection to a broker.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BrokerError {
    /// The address cannot be read.
    #[error("{0}; an address looks like amqp://user:password@127.0.0.1:5672")]
    Address(String),
    /// Nobody answers there, or does not let one in.
    #[error("no connection to {broker}: {why}")]
    Connection {
        /// The broker.
        broker: String,
        /// Why not.
        why: String,
    },
}

/// Where a broker is, and as whom to go there.
#[derive(Clone)]
pub struct Broker {
    open: OpenConnectionArguments,
    /// User and password as they stand in an address.
    who: String,
}

impl Broker {
    /// Its host, as other nodes know it.
    #[must_use]
    pub fn host(&self) -> &str {
        self.open.get_host()
    }

    /// The page from which RabbitMQ is managed, where it has one: at the port that it takes unless told otherwise.
    #[must_use]
    pub fn management(&self) -> String {
        let host = self.host();
        if host.contains(':') { format!("http://[{host}]:15672") } else { format!("http://{host}:15672") }
    }

    /// The port on which it listens.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.open.get_port()
    }

    /// One like this on another host.
    pub(crate) fn at(&self, host: impl fmt::Display) -> Self {
        let mut other = self.clone();
        other.open.host(&host.to_string());
        other
    }

    /// Where one like this is on another host, as miros-rabbitmq writes it.
    pub(crate) fn url(&self, host: impl fmt::Display) -> String {
        let (who, port) = (&self.who, self.port());
        let inner = utf8_percent_encode(self.open.get_virtual_host(), NON_ALPHANUMERIC);
        format!("amqp://{who}@{host}:{port}/{inner}?connection_attempts=3&heartbeat_interval=3600")
    }

    fn failed(&self) -> impl Fn(amqprs::error::Error) -> BrokerError {
        let broker = self.to_string();
        move |error| BrokerError::Connection { broker: broker.clone(), why: error.to_string() }
    }

    /// Connects to it, and sees to it that the network is there.
    pub(crate) async fn open(&self, network: Network) -> Result<(Connection, Channel), BrokerError> {
        let silent =
            |_| BrokerError::Connection { broker: self.to_string(), why: "the broker does not respond".into() };
        let connection = timeout(ANSWERS_WITHIN, Connection::open(&self.open)).await.map_err(silent)?;
        let connection = connection.map_err(self.failed())?;
        let channel = connection.open_channel(None).await.map_err(self.failed())?;
        // Whoever comes first makes it; the others must say the same, or are refused.
        let exchange = ExchangeDeclareArguments::new(network.exchange(), "topic");
        channel.exchange_declare(exchange).await.map_err(self.failed())?;
        Ok((connection, channel))
    }

    /// Hears what is said on a network under keys like this.
    pub(crate) async fn consume(
        &self,
        channel: &Channel,
        network: Network,
        pattern: &str,
    ) -> Result<UnboundedReceiver<ConsumerMessage>, BrokerError> {
        if pattern.len() > KEY_MAX {
            let why = format!("a pattern has at most {KEY_MAX} bytes, and this one has {}", pattern.len());
            return Err(BrokerError::Connection { broker: self.to_string(), why });
        }
        let mut arguments = FieldTable::new();
        if let Ok(name) = "x-message-ttl".try_into() {
            arguments.insert(name, FieldValue::I(KEPT_FOR));
        }
        let queue = QueueDeclareArguments::exclusive_server_named().arguments(arguments).finish();
        let declared = channel.queue_declare(queue).await.map_err(self.failed())?;
        let (queue, ..) = declared.unwrap_or_default();
        let bind = QueueBindArguments::new(&queue, network.exchange(), pattern);
        channel.queue_bind(bind).await.map_err(self.failed())?;
        // The broker keeps the rest until these were read: so there is an end to what waits here.
        channel.basic_qos(BasicQosArguments::new(0, WAITING_MAX as u16, false)).await.map_err(self.failed())?;
        let consume = BasicConsumeArguments::new(&queue, "").manual_ack(true).finish();
        Ok(channel.basic_consume_rx(consume).await.map_err(self.failed())?.1)
    }
}

impl FromStr for Broker {
    type Err = BrokerError;

    fn from_str(text: &str) -> Result<Self, BrokerError> {
        let wrong = |why: String| BrokerError::Address(why);
        let mut open = OpenConnectionArguments::try_from(text).map_err(|error| wrong(error.to_string()))?;
        // What stands for itself elsewhere, as in the host `/`, is written with its number here (RFC 3986, section 2.1).
        let plain = |part: &str| {
            percent_decode_str(part).decode_utf8().map(Into::into).map_err(|error| wrong(error.to_string()))
        };
        let host: String = plain(open.get_virtual_host())?;
        open.virtual_host(if host.is_empty() { "/" } else { &host });
        let authority = text.split_once("://").and_then(|(_, rest)| rest.split(['/', '?', '#']).next());
        let who = authority.and_then(|place| place.rsplit_once('@')).map_or("guest:guest", |(who, _)| who);
        if let Some((user, password)) = who.split_once(':') {
            open.credentials(SecurityCredentials::new_plain(&plain(user)?, &plain(password)?));
        }
        Ok(Self { open, who: who.into() })
    }
}

/// Without the password.
impl fmt::Display for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host(), self.port())
    }
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Broker({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_rabbitmq_writes_them() {
        let read = |text: &str| {
            let broker: Broker = text.parse().unwrap();
            let host = broker.open.get_virtual_host().to_string();
            (broker.to_string(), host)
        };
        let long = "amqp://bob:dobbs%40home@192.168.1.77:5672/%2F?connection_attempts=3&heartbeat_interval=3600";
        assert_eq!(read(long), ("192.168.1.77:5672".into(), "/".into()));
        assert_eq!(long.parse::<Broker>().unwrap().management(), "http://192.168.1.77:15672");
        assert_eq!(read("amqp://guest:guest@localhost"), ("localhost:5672".into(), "/".into()));
        assert_eq!(read("amqp://guest:guest@localhost:1/shop"), ("localhost:1".into(), "shop".into()));
        for text in ["", "localhost", "http://localhost", "amqp://guest:guest@localhost:port"] {
            assert!(matches!(text.parse::<Broker>(), Err(BrokerError::Address(_))), "{text}");
        }
    }
}
