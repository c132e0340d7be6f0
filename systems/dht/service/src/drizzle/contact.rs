//! A node's address, which determines its identifier on the ring.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use super::id::Id;

pub(super) const HOST_BYTES_MAX: usize = 253;

/// A node, identified by the address of its peer port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// The host that the node advertises. Its exact spelling matters, because it is hashed.
    pub host: Arc<str>,
    /// The port on which the node listens for other nodes.
    pub port: u16,
    /// The node's ring identifier: the hash of its host and port.
    pub id: Id,
}

impl Contact {
    /// Returns the contact of the node at this address.
    #[must_use]
    pub fn new(host: &str, port: u16) -> Self {
        Self { host: host.into(), port, id: Id::of(&format!("{host}{port}")) }
    }

    /// Parses the host and port fields of a message.
    pub(super) fn read(host: &str, port: &str) -> Option<Self> {
        let is_host = (1..=HOST_BYTES_MAX).contains(&host.len())
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:%".contains(&byte));
        // The node's identifier is a hash of the port as text, so accept only the canonical spelling.
        let port = port.parse().ok().filter(|number: &u16| number.to_string() == port)?;
        (is_host && port != 0).then(|| Self::new(host, port))
    }

    /// Parses a response that contains a node's address, `HASH:host:port`. The host may contain colons.
    pub(super) fn answered(text: &str) -> Option<Self> {
        let (_, address) = text.split_once(':')?;
        let (host, port) = address.rsplit_once(':')?;
        Self::read(host, port)
    }

    /// Formats a response that names this node.
    pub(super) fn answer(&self) -> String {
        format!("{}:{}:{}", self.id, self.host, self.port)
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.host.parse::<IpAddr>().map_or(&*self.host == "localhost", |ip| ip.is_loopback())
    }
}

/// BitDrizzle's display format: `host,port,HASH`.
impl fmt::Display for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{},{}", self.host, self.port, self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parsed_contact_derives_its_id_from_its_address() {
        let node = Contact::answered("0000:127.0.0.1:40000").unwrap();
        assert_eq!(node.to_string(), "127.0.0.1,40000,453CD01E55EC344B11101BF96400F33A");
        assert_eq!(Contact::answered(&node.answer()), Some(node));
    }

    #[test]
    fn contact_parsing_validates_host_and_port() {
        assert_eq!(&*Contact::answered("0:::1:7").unwrap().host, "::1");
        for wrong in ["", ":", "a:b", "0:h:", "0:h:70000", "0:h:+7", "0:h:0", "0:h:07", "0::7", "0:h h:7", "0:h|:7"] {
            assert_eq!(Contact::answered(wrong), None, "{wrong:?}");
        }
    }

    #[test]
    fn localhost_counts_as_loopback() {
        let is = ["127.0.0.1", "::1", "localhost", "10.0.0.1", "example.org"]
            .map(|host| Contact::new(host, 1).is_loopback());
        assert_eq!(is, [true, true, true, false, false]);
    }
}
