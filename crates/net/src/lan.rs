//! Opt-in service announcement on a local network, by multicast DNS and DNS service discovery (RFC 6762 and 6763).
//!
//! An announcement is only a hint: the peer must still prove the announced key and be admitted.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use mdns_sd::{IfKind, ResolvedService, ServiceDaemon, ServiceEvent, ServiceInfo};
use tokio::task::spawn_blocking;

use crate::Contact;

/// Where multicast DNS is spoken.
const GROUP: (Ipv4Addr, u16) = (Ipv4Addr::new(224, 0, 0, 251), 5353);

/// The property with the contact of a node.
const CONTACT: &str = "contact";

/// Services that are found, at most.
const FOUND_MAX: usize = 16;

/// Others answer within a second, or are asked once more.
const LISTEN_FOR: Duration = Duration::from_millis(2_500);

/// When one has answered, the others do soon.
const LISTEN_ON: Duration = Duration::from_millis(300);

/// A network takes no multicast, so that nobody can be asked there.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot browse the local network of {at}: {why}; specify an address instead")]
pub struct NoMulticast {
    /// This machine's address there.
    pub at: IpAddr,
    /// What the system said.
    pub why: String,
}

/// A node says that it is there, for as long as this lives.
pub struct Presence(ServiceDaemon);

impl Presence {
    /// Says so on the network of the contact's address. A kind of service looks like `_name._udp.local.`
    ///
    /// # Errors
    /// When the network takes no multicast.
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

/// Nodes that say on the network of an address that they are there, at most 16. It takes a second or two.
///
/// # Errors
/// When the network takes no multicast.
pub async fn nodes(service: &'static str, at: IpAddr) -> Result<Vec<Contact>, NoMulticast> {
    let contact = |service: &ResolvedService| service.txt_properties.get_property_val_str(CONTACT)?.parse().ok();
    listen(service, at, move |service| contact(service).into_iter().collect()).await
}

/// Where anybody's services of this kind are, by the same rules.
///
/// # Errors
/// When the network takes no multicast.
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
    let heard = spawn_blocking(move || {
        let daemon = on_network_of(at)?;
        let heard = daemon.browse(service).map_err(failed(at))?;
        let (mut found, mut until) = (Vec::new(), Instant::now() + LISTEN_FOR);
        while found.len() < FOUND_MAX
            && let Ok(event) = heard.recv_deadline(until)
        {
            let ServiceEvent::ServiceResolved(service) = event else { continue };
            let new: Vec<T> = read(&service).into_iter().filter(|one| !found.contains(one)).collect();
            if !new.is_empty() {
                found.extend(new);
                until = until.min(Instant::now() + LISTEN_ON);
            }
        }
        found.truncate(FOUND_MAX);
        let _ = daemon.shutdown();
        Ok(found)
    });
    heard.await.unwrap_or_else(|error| Err(failed(at)(error)))
}

fn on_network_of(at: IpAddr) -> Result<ServiceDaemon, NoMulticast> {
    // The daemon itself would wait for ever where nothing can be sent.
    try_sending(at).map_err(failed(at))?;
    let failed = failed(at);
    let daemon = ServiceDaemon::new().map_err(&failed)?;
    daemon.disable_interface(IfKind::All).map_err(&failed)?;
    daemon.enable_interface(IfKind::Addr(at)).map_err(&failed)?;
    Ok(daemon)
}

/// Sends a message in which nothing is asked.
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
    async fn nodes_find_each_other_on_loopback_and_elsewhere_the_error_is_clear() {
        let here = IpAddr::from([127, 0, 0, 1]);
        let contact: Contact = format!("{}@{here}:7", "ab".repeat(32)).parse().unwrap();
        let service = "_rumormill-test._udp.local.";
        let _presence = Presence::announce(service, &contact).unwrap();
        let (nodes, services) = tokio::join!(nodes(service, here), services(service, here));
        assert_eq!((nodes.unwrap(), services.unwrap()), (vec![contact], vec![contact.address]));

        // An address for documentation: no machine has it.
        let error = super::nodes(service, [192, 0, 2, 1].into()).await.unwrap_err().to_string();
        assert!(
            error.contains("local network of 192.0.2.1") && error.ends_with("specify an address instead"),
            "{error}"
        );
    }
}
