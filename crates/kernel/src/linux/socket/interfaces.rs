//! A host's two network interfaces, and the ioctls of netdevice(7).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use libc::{IFF_BROADCAST, IFF_LOOPBACK, IFF_LOWER_UP, IFF_MULTICAST, IFF_RUNNING, IFF_UP};

use super::{inet, integer};
use crate::linux::abi::{InterfaceList, InterfaceRequest};
use crate::linux::prelude::*;
use crate::net::BROADCAST;

pub const LOOPBACK_INDEX: u32 = 1;
pub const ETHERNET_MTU: u32 = 1500;

/// Both networks of version 4 have this prefix.
pub const PREFIX_V4: u8 = 8;

const QUEUE_LENGTH: i32 = 1000;
const SIOCATMARK: u64 = 0x8905;

pub struct Interface {
    pub index: u32,
    pub name: &'static str,
    pub flags: i32,
    pub mtu: u32,
    pub hardware: u16,
    pub hardware_address: [u8; 6],
    pub v4: Ipv4Addr,
    pub broadcast: Option<Ipv4Addr>,
    pub v6: Ipv6Addr,
    pub prefix_v6: u8,
}

pub fn all(kernel: &Kernel) -> [Interface; 2] {
    let [IpAddr::V4(v4), IpAddr::V6(v6)] =
        [false, true].map(|is_v6| kernel.network.addresses.of(kernel.machine.number, is_v6))
    else {
        unreachable!("a host has an address of each version");
    };
    let [a, b, c, d] = v4.octets();
    let loopback = Interface {
        index: LOOPBACK_INDEX,
        name: "lo",
        flags: IFF_UP | IFF_RUNNING | IFF_LOWER_UP | IFF_LOOPBACK,
        mtu: 65_536,
        hardware: libc::ARPHRD_LOOPBACK,
        hardware_address: [0; 6],
        v4: Ipv4Addr::LOCALHOST,
        broadcast: None,
        v6: Ipv6Addr::LOCALHOST,
        prefix_v6: 128,
    };
    let ethernet = Interface {
        index: LOOPBACK_INDEX + 1,
        name: "eth0",
        flags: IFF_UP | IFF_RUNNING | IFF_LOWER_UP | IFF_BROADCAST | IFF_MULTICAST,
        mtu: ETHERNET_MTU,
        hardware: libc::ARPHRD_ETHER,
        // The first byte marks a locally administered address.
        hardware_address: [2, 0, a, b, c, d],
        v4,
        broadcast: Some(BROADCAST),
        v6,
        prefix_v6: 64,
    };
    [loopback, ethernet]
}

/// Returns those that programs can see.
pub fn visible(kernel: &Kernel) -> impl Iterator<Item = Interface> {
    all(kernel).into_iter().filter(|it| it.index == LOOPBACK_INDEX || !kernel.network.is_offline)
}

/// Returns `/proc/net/if_inet6`.
pub fn list_v6(kernel: &Kernel) -> String {
    let line = |Interface { v6, index, prefix_v6, name, .. }| {
        let scope = if v6.is_loopback() { "10" } else { "00" };
        format!("{:032x} {index:02x} {prefix_v6:02x} {scope} 80 {name:>8}\n", v6.to_bits())
    };
    visible(kernel).map(line).collect()
}

/// Returns `/sys/class/net/eth0/address`.
pub fn hardware_address(kernel: &Kernel) -> String {
    let [_, ethernet] = all(kernel);
    ethernet.hardware_address.map(|byte| format!("{byte:02x}")).join(":") + "\n"
}

fn socket_address(address: Ipv4Addr) -> Vec<u8> {
    inet::encode((address, 0).into(), false)
}

impl Interface {
    fn answer(&self, value: &[u8]) -> InterfaceRequest {
        InterfaceRequest { name: abi::padded(self.name.as_bytes()), value: abi::padded(value) }
    }
}

pub fn ioctl(cx: &mut Context<'_>, request: u64, argument: Pointer<InterfaceRequest>) -> Result {
    let value: fn(&Interface) -> Vec<u8> = match request {
        libc::SIOCGIFCONF => return list(cx, argument.cast()),
        // There is never urgent data.
        SIOCATMARK => return cx.write(argument.cast(), 0),
        libc::SIOCGIFINDEX | libc::SIOCGIFNAME => |it| bytes_of(&it.index).into(),
        libc::SIOCGIFFLAGS => |it| bytes_of(&(it.flags as u16)).into(),
        libc::SIOCGIFMTU => |it| bytes_of(&it.mtu).into(),
        libc::SIOCGIFMETRIC | libc::SIOCGIFMAP => |_| integer(0),
        libc::SIOCGIFTXQLEN => |_| integer(QUEUE_LENGTH),
        libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => |it| socket_address(it.v4),
        libc::SIOCGIFBRDADDR => |it| socket_address(it.broadcast.unwrap_or(Ipv4Addr::UNSPECIFIED)),
        libc::SIOCGIFNETMASK => |_| socket_address(Ipv4Addr::from_bits(!(u32::MAX >> PREFIX_V4))),
        libc::SIOCGIFHWADDR => |it| [bytes_of(&it.hardware), &it.hardware_address].concat(),
        _ => return cx.decline("the ioctls that configure or inspect a network device", EOPNOTSUPP),
    };
    let asked = cx.read(argument)?;
    let is_meant = |it: &Interface| match request {
        libc::SIOCGIFNAME => asked.value.starts_with(bytes_of(&it.index)),
        _ => abi::unpadded(&asked.name) == it.name.as_bytes(),
    };
    let interface = visible(cx.kernel).find(is_meant).ok_or(ENODEV)?;
    cx.write(argument, interface.answer(&value(&interface)))
}

/// Without a buffer, the caller asks only for the size.
fn list(cx: &mut Context<'_>, pointer: Pointer<InterfaceList>) -> Result {
    let list = cx.read(pointer)?;
    let mut entries = Vec::from_iter(visible(cx.kernel).map(|it| it.answer(&socket_address(it.v4))));
    if !list.requests.is_null() {
        entries.truncate(list.length as usize / size_of::<InterfaceRequest>());
        cx.write_array(list.requests, &entries)?;
    }
    cx.write(pointer, InterfaceList { length: size_of_val(&*entries) as u32, ..list })
}
