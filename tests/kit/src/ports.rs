//! Ports for servers whose address must be known before they start.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};

/// The first reservable port. The range lies below the ephemeral ports and those that stores and BitDrizzle nodes use.
const FIRST: u16 = 10_000;
const PAIRS: u32 = 500;

/// Reserves a loopback address that is free for both TCP and UDP until this process exits.
///
/// Binding port 0 and closing the socket is racy: the system may reassign the port before the server binds it.
/// Instead, the next higher UDP port stays bound as a lock against other tests.
#[must_use]
pub fn reserve_address() -> SocketAddr {
    let reserve = |port: u16| {
        let lock = UdpSocket::bind((Ipv4Addr::LOCALHOST, port + 1)).ok()?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let is_free = TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok();
        is_free.then(|| {
            std::mem::forget(lock);
            address
        })
    };
    // Each process starts at a different offset, to avoid ports that the previous test's server is still closing.
    let pairs = (0..PAIRS).map(|nth| (std::process::id() * 7 + nth) % PAIRS);
    pairs.map(|pair| FIRST + 2 * pair as u16).find_map(reserve).expect("a free port from 10000 to 10999")
}
