//! Opt-in service announcement on a local network, by multicast DNS and DNS service discovery (RFC 6762 and 6763).
//!
//! An announcement is only a hint: the peer must still authenticate with the announced key and be admitted.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use mdns_sd::{IfKind, ResolvedService, ServiceDaemon, ServiceEvent, ServiceInfo};
use tokio::task::spawn_blocking;

use crate::Contact;

/// The multicast DNS group and port.
const GROUP: (Ipv4Addr, u16) = (Ipv4Addr::new(224, 0, 0, 251), 5353);

/// The TXT property that holds a node's contact.
const CONTACT: &str = "contact";

/// Maximum number of results.
const FOUND_MAX: usize = 16;

/// The browse timeout. Responders answer within a second, and this leaves time for one more query.
const BROWSE_TIMEOUT: Duration = Duration::from_millis(2_500);

/// How long to keep listening after the first response.
const LINGER: Duration = Duration::from_millis(300);

/// The error for a network that does not support multicast.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot browse the local network of {at}: {why}; specify an address instead")]
pub struct NoMulticast {
    /// This machine's address on that network.
    pub at: IpAddr,
    /// The underlying error.
    pub why: String,
}

/// A node's announcement, which lasts until this value is dropped.
pub struct Presence(ServiceDaemon);

impl Presence {
    /// Announces a node on the network of its contact's address. `service` is a type such as `_name._udp.local.`
    ///
    /// # Errors
    /// When the network does not support multicast.
    pub fn announce(service: &str, contact: &Contact) -> Result<Self, NoMulticast> {
        let (name, at) = (contact.key.to_string(), contact.address);
        let failed = failed(at.ip());
        let daemon = on_network_of(at.ip())?;
        let (instance, host) = (&name[..16], format!("rumormill-{}.local.", &name[..16]));
        let properties = [(CONTACT, contact.to_string())];
        let service =
            ServiceInfo::new(service, instance, &host, at.ip(), at.port(), &properties[..]).map_err(&failed)?;
        daemon.register(service).map_err(&failed)?;
        Ok(Self(daemon))
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        let _ = self.0.shutdown();
    }
}

/// Discovers up to 16 nodes on the local network that contains `at`. Takes a second or two.
///
/// # Errors
/// When the network does not support multicast.
pub async fn nodes(service: &'static str, at: IpAddr) -> Result<Vec<Contact>, NoMulticast> {
    let contact = |service: &ResolvedService| service.txt_properties.get_property_val_str(CONTACT)?.parse().ok();
    listen(service, at, move |service| contact(service).into_iter().collect()).await
}

/// Discovers up to 16 addresses for the service type `service` on the local network that contains `at`.
///
/// # Errors
/// When the network does not support multicast.
pub async fn services(service: &'static str, at: IpAddr) -> Result<Vec<SocketAddr>, NoMulticast> {
    let address = |service: &ResolvedService| {
        service.addresses.iter().map(|address| SocketAddr::new(address.to_ip_addr(), service.port)).collect()
    };
    listen(service, at, address).await
}

async fn listen<T: PartialEq + Send + 'static>(
    service: &'static str,
    at: IpAddr,
    read: impl Fn(&ResolvedService) -> Vec<T> + Send + 'static,
) -> Result<Vec<T>, NoMulticast> {
    let responses = spawn_blocking(move || {
        let daemon = on_network_of(at)?;
        let responses = daemon.browse(service).map_err(failed(at))?;
        let (mut found, mut until) = (Vec::new(), Instant::now() + BROWSE_TIMEOUT);
        while found.len() < FOUND_MAX
            && let Ok(event) = responses.recv_deadline(until)
        {
            let ServiceEvent::ServiceResolved(service) = event else { continue };
            let new: Vec<T> = read(&service).into_iter().filter(|one| !found.contains(one)).collect();
            if !new.is_empty() {
                found.extend(new);
                until = until.min(Instant::now() + LINGER);
            }
        }
        found.truncate(FOUND_MAX);
        let _ = daemon.shutdown();
        Ok(found)
    });
    responses.await.unwrap_or_else(|error| Err(failed(at)(error)))
}

fn on_network_of(at: IpAddr) -> Result<ServiceDaemon, NoMulticast> {
    // The daemon would wait indefinitely on an interface that cannot send.
    try_sending(at).map_err(failed(at))?;
    let failed = failed(at);
    let daemon = ServiceDaemon::new().map_err(&failed)?;
    daemon.disable_interface(IfKind::All).map_err(&failed)?;
    daemon.enable_interface(IfKind::Addr(at)).map_err(&failed)?;
    Ok(daemon)
}

/// Sends an empty DNS query.
fn try_sending(at: IpAddr) -> io::Result<()> {
    if at.is_ipv4() {
        UdpSocket::bind((at, 0))?.send_to(&[0; 12], GROUP)?;
    }
    Ok(())
}

fn failed<E: ToString>(at: IpAddr) -> impl Fn(E) -> NoMulticast {
    move |error| NoMulticast { at, why: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn mdns_discovery_succeeds_only_on_a_local_interface() {
        let here = IpAddr::from([127, 0, 0, 1]);
        let contact: Contact = format!("{}@{here}:7", "ab".repeat(32)).parse().unwrap();
        let service = "_rumormill-test._udp.local.";
        let _presence = Presence::announce(service, &contact).unwrap();
        let (nodes, services) = tokio::join!(nodes(service, here), services(service, here));
        assert_eq!((nodes.unwrap(), services.unwrap()), (vec![contact], vec![contact.address]));

        // This address is reserved for documentation (RFC 5737), so no local interface has it.
        let error = super::nodes(service, [192, 0, 2, 1].into()).await.unwrap_err().to_string();
        assert!(
            error.contains("local network of 192.0.2.1") && error.ends_with("specify an address instead"),
            "{error}"
        );
    }
}
