//! The address of a statechart network: a broker, or programs connected by direct links.

use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};
use std::str::FromStr;
use std::time::Duration;

use rumormill_mesh::{Broker, BrokerError, Contact, Keys, Links, Network, Snoop, Transport, own_address};
use tempfile::TempDir;

use rumormill_cli::temp_dir;

/// How long a management page may take to accept a connection.
const MANAGEMENT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(super) enum Address {
    Broker(Box<Broker>),
    /// Bootstrap contacts for a network of direct links.
    Programs(Vec<Contact>),
}

/// The text is not a valid network address.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddressError {
    #[error(transparent)]
    Broker(#[from] BrokerError),
    // The input is not echoed, because it may contain a password.
    #[error(
        "expected a broker's address, such as amqp://guest:guest@127.0.0.1:5672, or the KEY@HOST:PORT that a program \
         prints"
    )]
    Neither,
}

impl Address {
    /// Starts snooping at this address. The caller must keep the temporary directory while the snoop runs.
    pub(super) async fn snoop(&self, networks: &[Network], keys: &Keys) -> Result<(Snoop, Option<TempDir>), io::Error> {
        let (transport, folder) = match self {
            Self::Broker(broker) => (Transport::from(Broker::clone(broker)), None),
            Self::Programs(programs) => {
                let folder = temp_dir::folder("snoop")?;
                let first = programs.first().map_or(([127, 0, 0, 1], 0).into(), |first| first.address);
                let here = SocketAddr::new(own_address(first), 0);
                let links = Links::open(folder.path(), here, programs).await.map_err(io::Error::other)?;
                (links.into(), Some(folder))
            }
        };
        Ok((Snoop::start(transport, networks, keys), folder))
    }

    /// Returns the URL of the broker's management page, if its port is open: RabbitMQ's plugin is off by default.
    /// Blocks while it connects.
    pub(super) fn management(&self) -> Option<String> {
        let Self::Broker(broker) = self else { return None };
        let page = broker.management();
        let mut addresses = page.strip_prefix("http://")?.to_socket_addrs().ok()?;
        let is_open = addresses.any(|address| TcpStream::connect_timeout(&address, MANAGEMENT_TIMEOUT).is_ok());
        is_open.then_some(page)
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.contains("://") {
            return Ok(Self::Broker(Box::new(text.parse()?)));
        }
        text.parse().map(|program| Self::Programs(vec![program])).map_err(|_| AddressError::Neither)
    }
}

/// Omits passwords.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broker(broker) => write!(f, "{broker}"),
            Self::Programs(programs) => {
                let all: Vec<String> = programs.iter().map(ToString::to_string).collect();
                f.write_str(&all.join(" "))
            }
        }
    }
}
