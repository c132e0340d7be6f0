//! Runs a community member on a UDP socket.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::ops::Deref;
use std::path::Path;

use rumormill_net::node::datagram::{DatagramNode, DatagramSettings};
use rumormill_net::{NodeError, Stopped};
use tokio::sync::mpsc::Receiver;

use crate::ipv8::Ipv8;
use crate::{Application, CommunityPeer, Config, Event, Member};

/// A handle to a running community member, which stores its key and its records in its data folder.
pub struct Node<A: Application>(DatagramNode<CommunityPeer<A>>);

impl<A: Application> Clone for Node<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<A: Application> Deref for Node<A> {
    type Target = DatagramNode<CommunityPeer<A>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<A: Application + Send + 'static> Node<A> {
    /// Starts a member on its own thread. Drain or drop the event receiver, because a full channel blocks the member.
    ///
    /// # Errors
    /// When the folder cannot be used or is in use, or the socket cannot be opened.
    pub async fn start(
        application: A,
        config: Config,
        folder: impl AsRef<Path>,
        listen: SocketAddrV4,
    ) -> Result<(Self, Receiver<Event>), NodeError> {
        let settings = DatagramSettings::new(folder.as_ref(), listen);
        let started = DatagramNode::start(settings, config, CommunityPeer::new(application), Ipv8::new(own_ip(listen)));
        started.await.map(|(node, events)| (Self(node), events))
    }

    /// Runs an action as the local member, and returns the result once its writes are durable.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn act<T: Send + 'static>(
        &self,
        action: impl FnOnce(&mut Member<'_, '_>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.0.call(|peer, cx| peer.act(cx, |_, member| action(member))).await
    }
}

/// Returns the IP to advertise: the bound address, or the first non-loopback IPv4 address for a wildcard bind.
pub(crate) fn own_ip(listen: SocketAddrV4) -> Ipv4Addr {
    if !listen.ip().is_unspecified() {
        return *listen.ip();
    }
    let mut all = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
    let external = |interface: if_addrs::Interface| match interface.ip() {
        IpAddr::V4(ip) if !ip.is_loopback() => Some(ip),
        _ => None,
    };
    all.find_map(external).unwrap_or(Ipv4Addr::LOCALHOST)
}
