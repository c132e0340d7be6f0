//! The addresses of hosts. Host number 1 is `10.0.0.1` and `fd00::1`.
//!
//! A container also has a *spare* address, which follows those of all hosts. Each time that it is recreated, it moves
//! from one of the two to the other.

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
    /// The number of hosts, if they have spare addresses. Otherwise 0.
    spares: u32,
    /// The host that has this table, if it is at its spare address.
    moved: Option<u32>,
    /// Whether a host's TCP segments to itself pass through the simulator, as those to other hosts do.
    pub exposes_loopback: bool,
}

impl Addresses {
    /// A host without a choice gets a free address after the lowest chosen one, so that it is in the same subnet.
    #[must_use]
    pub fn new(chosen: &[Option<Ipv4Addr>]) -> Self {
        let Some(lowest) = chosen.iter().flatten().min() else { return Self::default() };
        let later = (1..).map(|step| Ipv4Addr::from_bits(lowest.to_bits().wrapping_add(step)));
        let mut free = later.filter(|address| !chosen.contains(&Some(*address)));
        let chosen = chosen.iter().filter_map(|choice| choice.or_else(|| free.next())).collect();
        Self { chosen, ..Self::default() }
    }

    /// Like [`Addresses::new`], with a spare address for each host.
    #[must_use]
    pub fn with_spares(chosen: &[Option<Ipv4Addr>]) -> Self {
        let with_spares = [chosen, &vec![None; chosen.len()]].concat();
        Self { spares: chosen.len() as u32, ..Self::new(&with_spares) }
    }

    /// Returns the table for a host that is at its spare address.
    #[must_use]
    pub fn of_moved(self, host: u32) -> Self {
        Self { moved: Some(host), ..self }
    }

    pub(super) fn has_spares(&self) -> bool {
        self.spares > 0
    }

    /// Whether the host that has this table is at its spare address.
    pub(super) fn has_moved(&self) -> bool {
        self.moved.is_some()
    }

    pub(super) fn is_spare(&self, address: IpAddr) -> bool {
        self.position_of(address).is_some_and(|position| (self.spares + 1..=2 * self.spares).contains(&position))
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

    /// Returns a host's IPv4 or IPv6 address. A table knows only of its own host's move.
    #[must_use]
    pub fn of(&self, host: u32, is_v6: bool) -> IpAddr {
        self.either(host, is_v6, self.moved == Some(host))
    }

    /// Returns a host's usual or spare address.
    #[must_use]
    pub fn either(&self, host: u32, is_v6: bool, is_spare: bool) -> IpAddr {
        let position = self.owner(host) + if is_spare { self.spares } else { 0 };
        match self.chosen.get(position.wrapping_sub(1) as usize) {
            Some(&address) if !is_v6 => address.into(),
            _ => address_of(position, is_v6),
        }
    }

    /// Returns the number that a host with this usual or spare address would have.
    #[must_use]
    pub fn host_of(&self, address: IpAddr) -> Option<u32> {
        let position = self.position_of(address)?;
        Some(if self.is_spare(address) { position - self.spares } else { position })
    }

    /// Returns the position of an address, from 1, among the usual ones and then the spare ones.
    fn position_of(&self, address: IpAddr) -> Option<u32> {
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
