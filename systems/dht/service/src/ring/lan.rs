//! Opt-in discovery of a ring's nodes on the local network.

use std::net::IpAddr;

use rumormill_net::lan::{self, NoMulticast, Presence};

use super::Contact;

/// The kind of service.
const SERVICE: &str = "_rumormill._udp.local.";

/// Says that a node is there, for as long as what it returns lives.
///
/// # Errors
/// When the network takes no multicast.
pub fn announce(contact: &Contact) -> Result<Presence, NoMulticast> {
    Presence::announce(SERVICE, contact)
}

/// Nodes on the network of an address that say that they are there. It takes a second or two.
///
/// # Errors
/// When the network takes no multicast.
pub async fn find(at: IpAddr) -> Result<Vec<Contact>, NoMulticast> {
    lan::nodes(SERVICE, at).await
}
