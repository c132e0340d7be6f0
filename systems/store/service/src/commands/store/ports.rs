//! Reserves ports for a store's processes. A reservation holds even while its process is starting or down.
//!
//! An ephemeral port would not do: once it is released, the operating system may assign it again, to this store or to
//! any program's connection.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

use anyhow::Context as _;

/// The candidate ports. They lie below the ephemeral range, which starts at 32,768 on Linux and 49,152 elsewhere.
const RANGE: Range<u16> = 21_000..32_000;

/// A store's port reservations, released on drop. An even port `p` is reserved by binding UDP port `p + 1`.
pub(super) struct Ports {
    /// The port at which the search starts.
    first: u16,
    claims: Vec<UdpSocket>,
}

impl Ports {
    /// Starts the search at a random port, so that the ports of a stopped store are unlikely to be reassigned.
    pub(super) fn new() -> Self {
        let offset = RandomState::new().hash_one(()) % RANGE.len() as u64;
        Self { first: RANGE.start + offset as u16, claims: Vec::new() }
    }

    /// Returns `wanted`, replacing port 0 with a port that is free for both TCP and UDP.
    pub(super) fn choose(&mut self, wanted: SocketAddr) -> anyhow::Result<SocketAddr> {
        if wanted.port() != 0 {
            return Ok(wanted);
        }
        let free = (self.first..RANGE.end).chain(RANGE.start..self.first).find_map(|port| {
            // Reserve the port first: test-binding a port that another store has reserved could disrupt that store.
            let (claim, address) = (claim(port)?, SocketAddr::new(wanted.ip(), port));
            (TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()).then_some((claim, address))
        });
        let (claim, address) =
            free.with_context(|| format!("no port from {} to {} is free", RANGE.start, RANGE.end))?;
        self.claims.push(claim);
        Ok(address)
    }

    /// Reserves a port that is already assigned to this store.
    pub(super) fn keep(&mut self, address: SocketAddr) {
        self.claims.extend(claim(address.port()));
    }
}

/// Reserves a port. Returns `None` if it is already reserved, odd or outside [`RANGE`].
fn claim(port: u16) -> Option<UdpSocket> {
    let is_chosen = RANGE.contains(&port) && port.is_multiple_of(2);
    is_chosen.then(|| UdpSocket::bind((Ipv4Addr::LOCALHOST, port + 1)).ok())?
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn from(first: u16) -> Ports {
        Ports { first, claims: Vec::new() }
    }

    fn next(ports: &mut Ports) -> SocketAddr {
        ports.choose((Ipv4Addr::LOCALHOST, 0).into()).unwrap()
    }

    #[test]
    fn concurrent_stores_reserve_distinct_ports() {
        let mut stores = [from(RANGE.end - 9), from(RANGE.end - 9)];
        let chosen: BTreeSet<u16> = (0..40).map(|nth| next(&mut stores[nth % 2]).port()).collect();
        assert_eq!(chosen.len(), 40);
        assert!(chosen.iter().all(|port| RANGE.contains(port)), "{chosen:?}");
    }

    #[test]
    fn bound_and_reserved_ports_are_skipped() {
        let mut before = from(26_500);
        let taken = [(); 3].map(|()| next(&mut before));
        drop(before);
        let _used = (TcpListener::bind(taken[0]).unwrap(), UdpSocket::bind(taken[1]).unwrap());
        let mut again = Ports::new();
        again.keep(taken[2]);
        assert!(!taken.contains(&next(&mut from(26_500))));
    }
}
