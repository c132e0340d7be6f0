//! The address of an AMQP broker, such as RabbitMQ, and the names that miros-rabbitmq uses there.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use amqprs::connection::OpenConnectionArguments;
use amqprs::security::SecurityCredentials;
use amqprs::tls::TlsAdaptor;
use amqprs::{BasicProperties, FieldTable, FieldValue};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use rustls::pki_types::ServerName;

/// The minimum heartbeat timeout, in seconds. amqprs sends heartbeats at half the timeout, rounded down.
const HEARTBEAT_MIN: u16 = 2;

/// The name of the AMQP header that carries a message's causal metadata (`Stamp`).
const STAMP: &str = "stamp";

pub(crate) fn headers(stamp: &str) -> FieldTable {
    let mut headers = FieldTable::new();
    if let (Ok(name), Ok(stamp)) = (STAMP.try_into(), stamp.try_into()) {
        headers.insert(name, FieldValue::S(stamp));
    }
    headers
}

pub(crate) fn stamp(properties: &BasicProperties) -> Option<&str> {
    match properties.headers()?.get(&STAMP.try_into().ok()?)? {
        FieldValue::S(stamp) => Some(stamp.as_ref()),
        _ => None,
    }
}

/// One of the three networks of miros-rabbitmq.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Network {
    /// Carries the events that charts send each other.
    Mesh,
    /// Carries a line for each state transition and the event that triggered it.
    Trace,
    /// Carries a line for each call of a state handler.
    Spy,
}

impl Network {
    /// Returns the name of the network's AMQP exchange.
    pub(crate) const fn exchange(self) -> &'static str {
        match self {
            Self::Mesh => "miros.mesh.exchange",
            Self::Trace => "miros.snoop.trace.exchange",
            Self::Spy => "miros.snoop.spy.exchange",
        }
    }

    /// Returns the routing key of a snoop network. For the mesh, where senders choose their own keys, returns a pattern
    /// that matches every key.
    #[must_use]
    pub const fn key(self) -> &'static str {
        match self {
            Self::Mesh => "#",
            Self::Trace => "snoop.trace",
            Self::Spy => "snoop.spy",
        }
    }
}

/// Why connecting to a broker failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BrokerError {
    /// The address is invalid.
    #[error("{0}; an address looks like amqp://user:password@127.0.0.1:5672")]
    Address(String),
    /// The broker is unreachable, or refused or closed the connection.
    #[error("no connection to {broker}: {why}")]
    Connection {
        /// The broker.
        broker: String,
        /// The cause.
        why: String,
    },
}

/// A broker's address and credentials.
#[derive(Clone)]
pub struct Broker {
    open: Box<OpenConnectionArguments>,
    /// The user and password, as written in the URL.
    userinfo: String,
    is_tls: bool,
    /// A file of CA certificates to trust instead of the public roots.
    authorities: Option<PathBuf>,
    /// Options of Python's AMQP client, which only [`Broker::url`] uses.
    connection_attempts: u16,
    heartbeat_interval: u16,
}

impl Broker {
    /// Returns the host.
    #[must_use]
    pub fn host(&self) -> &str {
        self.open.get_host()
    }

    /// Returns the URL of RabbitMQ's management page at its default port. The broker may not serve one.
    #[must_use]
    pub fn management(&self) -> String {
        let host = self.host();
        if host.contains(':') { format!("http://[{host}]:15672") } else { format!("http://{host}:15672") }
    }

    /// Returns the port.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.open.get_port()
    }

    /// Returns a broker with the same settings on another host.
    pub(crate) fn at(&self, host: impl fmt::Display) -> Self {
        let mut other = self.clone();
        other.open.host(&host.to_string());
        other
    }

    /// Returns the URL of a broker with the same settings on `host`, in miros-rabbitmq's format.
    pub(crate) fn url(&self, host: impl fmt::Display) -> String {
        let (userinfo, port) = (&self.userinfo, self.port());
        let inner = utf8_percent_encode(self.open.get_virtual_host(), NON_ALPHANUMERIC);
        let scheme = if self.is_tls { "amqps" } else { "amqp" };
        let Self { connection_attempts, heartbeat_interval, .. } = self;
        let query = format!("connection_attempts={connection_attempts}&heartbeat_interval={heartbeat_interval}");
        format!("{scheme}://{userinfo}@{host}:{port}/{inner}?{query}")
    }

    pub(crate) fn user(&self) -> &str {
        self.userinfo.split(':').next().unwrap_or_default()
    }

    pub(crate) fn error(&self, why: impl ToString) -> BrokerError {
        BrokerError::Connection { broker: self.to_string(), why: why.to_string() }
    }

    pub(crate) fn arguments(&self) -> Result<OpenConnectionArguments, BrokerError> {
        let mut open = (*self.open).clone();
        if self.is_tls {
            let host = self.host().trim_matches(['[', ']']);
            ServerName::try_from(host).map_err(|error| self.error(error))?;
            let tls = TlsAdaptor::without_client_auth(self.authorities.as_deref(), host.into());
            open.tls_adaptor(tls.map_err(|error| self.error(format!("cacertfile: {error}")))?);
        }
        Ok(open)
    }
}

impl FromStr for Broker {
    type Err = BrokerError;

    fn from_str(text: &str) -> Result<Self, BrokerError> {
        let wrong = |why: String| BrokerError::Address(why);
        let authority = text.split_once("://").and_then(|(_, rest)| rest.split(['/', '?', '#']).next());
        // Reject a password with unescaped delimiters: part of it could be parsed as the port and leak into output.
        if authority.is_some_and(|authority| authority.matches('@').count() != text.matches('@').count()) {
            return Err(wrong("write /, ?, # and @ in a password as %2F, %3F, %23 and %40".into()));
        }
        let (address, query) = text.split_once('?').unwrap_or((text, ""));
        let mut open = OpenConnectionArguments::try_from(address).map_err(|error| wrong(error.to_string()))?;
        // Reserved characters are percent-encoded, as in the virtual host `/` (RFC 3986, section 2.1).
        let plain = |part: &str| {
            percent_decode_str(part).decode_utf8().map(Into::into).map_err(|error| wrong(error.to_string()))
        };
        let host: String = plain(open.get_virtual_host())?;
        open.virtual_host(if host.is_empty() { "/" } else { &host });
        if host.len() > 255 {
            return Err(wrong("a virtual host has at most 255 bytes".into()));
        }
        let mut authorities = None;
        // The defaults of miros-rabbitmq.
        let mut connection_attempts = 3;
        let mut heartbeat_interval = 3_600;
        for (name, value) in query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, ""))) {
            match (name, value.parse::<u16>()) {
                ("heartbeat", Ok(0)) => _ = open.heartbeat(0),
                ("heartbeat", Ok(seconds)) => _ = open.heartbeat(seconds.max(HEARTBEAT_MIN)),
                ("heartbeat", Err(_)) => {
                    return Err(wrong("heartbeat needs 0 to 65535 seconds, as in ?heartbeat=60".into()));
                }
                ("connection_attempts", Ok(count)) => connection_attempts = count,
                ("heartbeat_interval", Ok(seconds)) => heartbeat_interval = seconds,
                ("cacertfile", _) => authorities = Some(plain(value).map(|path: String| PathBuf::from(path))?),
                _ => {}
            }
        }
        let userinfo = authority.and_then(|part| part.rsplit_once('@')).map_or("guest:guest", |(userinfo, _)| userinfo);
        if let Some((user, password)) = userinfo.split_once(':') {
            open.credentials(SecurityCredentials::new_plain(&plain(user)?, &plain(password)?));
        }
        Ok(Self {
            open: Box::new(open),
            userinfo: userinfo.into(),
            is_tls: text.get(..6).is_some_and(|it| it.eq_ignore_ascii_case("amqps:")),
            authorities,
            connection_attempts,
            heartbeat_interval,
        })
    }
}

/// Omits the credentials.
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
    fn amqp_urls_are_parsed() {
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
        assert_eq!(read("amqps://bob:x@localhost?a&b="), ("localhost:5671".into(), "/".into()));
        assert_eq!("amqp://localhost?heartbeat=1".parse::<Broker>().unwrap().open.get_heartbeat(), 2);
        for text in [
            "",
            "amqp://localhost?heartbeat",
            "amqp://bob:12/ab@localhost",
            "localhost",
            "http://localhost",
            "amqp://guest:guest@localhost:port",
        ] {
            assert!(matches!(text.parse::<Broker>(), Err(BrokerError::Address(_))), "{text}");
        }
    }
}
