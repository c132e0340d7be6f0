//! The address of a service, restricted to this machine.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A service's HTTP address: a loopback IP address and a nonzero port.
///
/// The lab sends requests to client-supplied addresses, so this type rules out all other hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ServiceAddress(SocketAddr);

/// Why a string or socket address is not a valid service address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ServiceAddressError {
    /// The input is not an IP address with a nonzero port.
    #[error(
        "\"{text}\" is not a service address; use the one that the service prints at startup, such as \
         http://127.0.0.1:40123"
    )]
    Malformed {
        /// The input, possibly truncated.
        text: String,
    },
    /// The address is not loopback.
    #[error(
        "{address} is not on this machine, and the lab contacts only local services; forward it with ssh -L \
         {}:{address} and use 127.0.0.1:{}",
        address.port(),
        address.port()
    )]
    NotLoopback {
        /// The address.
        address: SocketAddr,
    },
}

/// Maximum number of characters of malformed input quoted in an error.
const TEXT_SHOWN_MAX: usize = 80;

impl ServiceAddress {
    /// Returns the loopback address that reaches this listener, or `None` if it does not listen on loopback.
    #[must_use]
    pub fn of_listener(listening: SocketAddr) -> Option<Self> {
        let loopback: IpAddr =
            if listening.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
        let ip = if listening.ip().is_unspecified() { loopback } else { listening.ip() };
        SocketAddr::new(ip, listening.port()).try_into().ok()
    }
}

impl TryFrom<SocketAddr> for ServiceAddress {
    type Error = ServiceAddressError;

    fn try_from(address: SocketAddr) -> Result<Self, ServiceAddressError> {
        // Drop the IPv6 scope ID, which would appear in the formatted address.
        let address = SocketAddr::new(address.ip(), address.port());
        if address.port() == 0 {
            return Err(ServiceAddressError::Malformed { text: address.to_string() });
        }
        if !address.ip().is_loopback() {
            return Err(ServiceAddressError::NotLoopback { address });
        }
        Ok(Self(address))
    }
}

impl FromStr for ServiceAddress {
    type Err = ServiceAddressError;

    /// Parses `http://127.0.0.1:40123`, `127.0.0.1:40123`, `[::1]:40123` or `localhost:40123`.
    fn from_str(text: &str) -> Result<Self, ServiceAddressError> {
        let text = text.trim();
        let authority = text.strip_prefix("http://").unwrap_or(text).trim_end_matches('/');
        let local = authority.strip_prefix("localhost:").and_then(|port| port.parse().ok());
        let local = local.map(|port: u16| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
        let address = local.or_else(|| authority.parse().ok());
        let malformed = || ServiceAddressError::Malformed { text: text.chars().take(TEXT_SHOWN_MAX).collect() };
        address.ok_or_else(malformed)?.try_into()
    }
}

impl fmt::Display for ServiceAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl TryFrom<String> for ServiceAddress {
    type Error = ServiceAddressError;

    fn try_from(text: String) -> Result<Self, ServiceAddressError> {
        text.parse()
    }
}

impl From<ServiceAddress> for String {
    fn from(address: ServiceAddress) -> Self {
        address.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, ServiceAddressError> {
        text.parse::<ServiceAddress>().map(|address| address.to_string())
    }

    #[test]
    fn loopback_addresses_parse_in_several_forms() {
        for text in ["http://127.0.0.1:40123", "127.0.0.1:40123", " http://127.0.0.1:40123/ ", "http://localhost:40123"]
        {
            assert_eq!(read(text), Ok("127.0.0.1:40123".into()), "{text}");
        }
        assert_eq!(read("http://[::1]:80"), Ok("[::1]:80".into()));
        assert_eq!(read("127.5.6.7:80"), Ok("127.5.6.7:80".into()));
    }

    #[test]
    fn a_wildcard_listener_maps_to_loopback() {
        let here = |text: &str| ServiceAddress::of_listener(text.parse().unwrap()).map(|address| address.to_string());
        assert_eq!(here("0.0.0.0:80"), Some("127.0.0.1:80".into()));
        assert_eq!(here("[::]:80"), Some("[::1]:80".into()));
        assert_eq!(here("127.5.6.7:80"), Some("127.5.6.7:80".into()));
        assert_eq!(here("10.0.0.1:80"), None);
    }

    #[test]
    fn non_loopback_addresses_are_refused() {
        for text in ["10.0.0.1:80", "0.0.0.0:80", "http://169.254.169.254:80", "[::]:80", "[::ffff:127.0.0.1]:80"] {
            assert!(matches!(read(text), Err(ServiceAddressError::NotLoopback { .. })), "{text}");
        }
    }

    #[test]
    fn malformed_addresses_and_urls_are_refused() {
        for text in [
            "",
            "127.0.0.1",
            "127.0.0.1:0",
            "https://127.0.0.1:80",
            "file:///etc/passwd",
            "evil.example:80",
            "localhost.evil.example:80",
            "127.0.0.1:80/v1/keys/a",
            "127.0.0.1:80?x",
            "127.0.0.1:80#x",
            "user@127.0.0.1:80",
            "127.0.0.1:80\r\nHost: x",
            "127.0.0.1:99999",
            "http://http://127.0.0.1:80",
        ] {
            assert!(matches!(read(text), Err(ServiceAddressError::Malformed { .. })), "{text}");
        }
    }
}
