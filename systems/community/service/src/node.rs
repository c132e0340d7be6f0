//! Runs a community member on a UDP socket.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::ops::Deref;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use rumormill_net::node::datagram::{DatagramNode, DatagramSettings};
use rumormill_net::{NodeError, Stopped};
use tokio::sync::mpsc::Receiver;

use crate::ipv8::Ipv8;
use crate::{Application, CommunityPeer, Config, Event, Member};

/// The file that a node creates in its folder at its first start.
const FORMAT_FILE: &str = "format";

/// A larger step of the wall clock may mean that a virtual machine has resumed from a snapshot of its memory.
const CLOCK_STEP_MAX: Duration = Duration::from_secs(5);

/// Readings of both clocks at the same moment.
struct Clocks(Instant, SystemTime);

impl Clocks {
    fn now() -> Self {
        Self(Instant::now(), SystemTime::now())
    }

    /// Reads the clocks again, and returns whether the wall clock has stepped forward meanwhile.
    fn has_stepped(&mut self) -> bool {
        let before = std::mem::replace(self, Self::now());
        self.1 > before.1 + self.0.duration_since(before.0) + CLOCK_STEP_MAX
    }
}

/// A handle to a running community member, which stores its key and its records in its data folder.
pub struct Node<A: Application>(DatagramNode<CommunityPeer<A>>, Arc<Mutex<Clocks>>);

impl<A: Application> Clone for Node<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), Arc::clone(&self.1))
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
        mut config: Config,
        folder: impl AsRef<Path>,
        listen: SocketAddrV4,
    ) -> Result<(Self, Receiver<Event>), NodeError> {
        config.may_be_restored |= folder.as_ref().join(FORMAT_FILE).exists();
        let settings = DatagramSettings::new(folder.as_ref(), listen);
        let started = DatagramNode::start(settings, config, CommunityPeer::new(application), Ipv8::new(own_ip(listen)));
        started.await.map(|(node, events)| (Self(node, Arc::new(Mutex::new(Clocks::now()))), events))
    }

    /// Runs an action as the local member, and returns the result once its writes are durable.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn act<T: Send + 'static>(
        &self,
        action: impl FnOnce(&mut Member<'_, '_>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let clocks = Arc::clone(&self.1);
        let acted = self.0.call(move |peer, cx| {
            if clocks.lock().unwrap_or_else(PoisonError::into_inner).has_stepped() {
                peer.community.suspect_restore(&mut cx.rng);
            }
            peer.act(cx, |_, member| action(member))
        });
        acted.await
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
