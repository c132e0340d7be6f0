//! Opt-in discovery of a ring's nodes on the local network.

use std::net::IpAddr;

use rumormill_net::lan::{self, NoMulticast, Presence};

use super::Contact;

/// The mDNS service type.
const SERVICE: &str = "_rumormill._udp.local.";

/// Announces a node on the local network by mDNS, until the returned guard is dropped.
///
/// # Errors
/// If the network does not support multicast.
pub fn announce(contact: &Contact) -> Result<Presence, NoMulticast> {
    Presence::announce(SERVICE, contact)
}

/// Discovers the nodes that announce themselves on the network of `at`. This takes a second or two.
///
/// # Errors
/// If the network does not support multicast.
pub async fn find(at: IpAddr) -> Result<Vec<Contact>, NoMulticast> {
    lan::nodes(SERVICE, at).await
}
