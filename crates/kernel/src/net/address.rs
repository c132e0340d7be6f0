//! The addresses of hosts. Host number 1 is `10.0.0.1` and `fd00::1`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

const FIRST_V4: u32 = 10 << 24;
const FIRST_V6: u128 = 0xfd << 120;

/// The addresses of all hosts.
#[derive(Clone, Default, Hash)]
pub struct Addresses {
    /// Those of IPv4, if some hosts have chosen theirs.
    chosen: Arc<[Ipv4Addr]>,
    /// See [`Addresses::shared`].
    owners: Arc<[u32]>,
}

impl Addresses {
    /// A host without a choice gets a free address after the lowest chosen one, so that it is in the same subnet.
    #[must_use]
    pub fn new(chosen: &[Option<Ipv4Addr>]) -> Self {
        let Some(lowest) = chosen.iter().flatten().min() else { return Self::default() };
        let later = (1..).map(|step| Ipv4Addr::from_bits(lowest.to_bits().wrapping_add(step)));
        let mut free = later.filter(|address| !chosen.contains(&Some(*address)));
        let chosen = chosen.iter().filter_map(|choice| choice.or_else(|| free.next())).collect();
        Self { chosen, owners: Arc::default() }
    }

    /// Lets hosts share their addresses, with that of loopback. `owners` has, for each host, the one whose addresses it
    /// uses. Packets go to an owner, and the caller passes them on to the member that has their [port](super::Port).
    #[must_use]
    pub fn shared(self, owners: Arc<[u32]>) -> Self {
        Self { owners, ..self }
    }

    pub(super) fn owner(&self, host: u32) -> u32 {
        self.owners.get(host.wrapping_sub(1) as usize).copied().unwrap_or(host)
    }

    /// Returns the other hosts that have the addresses of this one.
    pub fn sharers(&self, host: u32) -> impl Iterator<Item = u32> {
        (1..=self.owners.len() as u32).filter(move |other| *other != host && self.owner(*other) == self.owner(host))
    }

    /// Returns a host's IPv4 or IPv6 address.
    #[must_use]
    pub fn of(&self, host: u32, is_v6: bool) -> IpAddr {
        let host = self.owner(host);
        let chosen = self.chosen.get(host.wrapping_sub(1) as usize).filter(|_| !is_v6);
        chosen.map_or_else(|| address_of(host, is_v6), |address| (*address).into())
    }

    /// Returns the number that a host with this address would have.
    pub(super) fn host_of(&self, address: IpAddr) -> Option<u32> {
        match address {
            IpAddr::V4(address) if self.chosen.is_empty() => u32::from(address).checked_sub(FIRST_V4),
            IpAddr::V4(address) => self.chosen.iter().position(|it| *it == address).map(|index| index as u32 + 1),
            IpAddr::V6(address) => u128::from(address).checked_sub(FIRST_V6)?.try_into().ok(),
        }
    }
}

/// Returns a host's default IPv4 or IPv6 address.
#[must_use]
pub fn address_of(host: u32, is_v6: bool) -> IpAddr {
    if is_v6 { Ipv6Addr::from(FIRST_V6 + u128::from(host)).into() } else { Ipv4Addr::from(FIRST_V4 + host).into() }
}

pub(super) fn loopback(is_v6: bool) -> IpAddr {
    if is_v6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() }
}

pub(super) fn unspecified(is_v6: bool) -> IpAddr {
    if is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

/// The broadcast addresses of the hosts' network, `10.0.0.0/8`, and of the loopback network.
pub(crate) const BROADCAST: Ipv4Addr = Ipv4Addr::new(10, 255, 255, 255);
const LOOPBACK_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);

pub(super) fn is_broadcast(address: IpAddr) -> bool {
    [Ipv4Addr::BROADCAST, BROADCAST, LOOPBACK_BROADCAST].map(IpAddr::V4).contains(&address)
}

/// Whether an address stands for any number of hosts.
pub(super) fn is_group(address: IpAddr) -> bool {
    address.is_multicast() || is_broadcast(address)
}
