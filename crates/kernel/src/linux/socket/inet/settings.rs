//! What the options of TCP and UDP sockets mean for the network.

use std::net::{IpAddr, Ipv4Addr};

use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, IPPROTO_UDP, SOL_SOCKET};
use rumormill_core::behaviour::Behaviour;

use crate::linux::abi::TcpInfo;
use crate::linux::prelude::*;
use crate::linux::socket::interfaces::{ETHERNET_MTU, LOOPBACK_INDEX};
use crate::linux::socket::{OptionKey, integer};
use crate::net::{Options, Phase, SEGMENT_BYTES, SocketId, Tuning};

/// Linux's limit on the seconds and the count of keepalive probes.
const KEEPALIVE_MAX: u32 = 32_767;

pub fn apply(kernel: &mut Kernel, id: SocketId, key: OptionKey, value: &[u8]) -> Result {
    let number: u32 = abi::parse(value).unwrap_or(0);
    let is_like_linux = kernel.has(Behaviour::LinuxTcp);
    match key {
        (SOL_SOCKET, libc::SO_BINDTODEVICE) => kernel.omit("ignored SO_BINDTODEVICE".into()),
        (IPPROTO_IP, libc::IP_TTL | libc::IP_MULTICAST_TTL)
        | (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS | libc::IPV6_MULTICAST_HOPS) => {
            ensure(u8::try_from(number).is_ok(), EINVAL)?;
        }
        (IPPROTO_TCP, libc::TCP_NODELAY) => {
            kernel.network.tuning(id)?.delays_small_segments = number == 0 && is_like_linux
        }
        (IPPROTO_TCP, libc::TCP_QUICKACK) if is_like_linux => kernel.network.set_quick_acks(id, number != 0),
        _ => {
            set_options(kernel.network.options(id)?, key, value, number)?;
            set_tuning(kernel.network.tuning(id)?, key, value, number)?;
        }
    }
    kernel.network.push(id);
    Ok(())
}

fn set_options(options: &mut Options, key: OptionKey, value: &[u8], number: u32) -> Result {
    let keepalive = || ensure((1..=KEEPALIVE_MAX).contains(&number), EINVAL).map(|()| number);
    match key {
        (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = number != 0,
        (SOL_SOCKET, libc::SO_KEEPALIVE) => options.keeps_alive = number != 0,
        // With a time, `close` returns at once all the same, and the data is delivered in the background.
        (SOL_SOCKET, libc::SO_LINGER) => {
            options.resets_on_close = matches!(abi::parse::<[u32; 2]>(value)?, [1..=u32::MAX, 0])
        }
        (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_v6_only = number != 0,
        (IPPROTO_TCP, libc::TCP_KEEPIDLE) => options.keepalive_idle = u64::from(keepalive()?) * SECOND,
        (IPPROTO_TCP, libc::TCP_KEEPINTVL) => options.keepalive_interval = u64::from(keepalive()?) * SECOND,
        (IPPROTO_TCP, libc::TCP_KEEPCNT) => options.keepalive_probes = keepalive()?,
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout = u64::from(number) * MILLISECOND,
        _ => {}
    }
    Ok(())
}

fn set_tuning(tuning: &mut Tuning, key: OptionKey, value: &[u8], number: u32) -> Result {
    let is_set = number != 0;
    // In a `group_req`, the address follows the interface.
    let requested_group = || super::decode(value.get(size_of::<u64>()..).ok_or(EINVAL)?).map(|it| it.ip());
    match key {
        (SOL_SOCKET, libc::SO_REUSEPORT) => tuning.reuses_port = is_set,
        (SOL_SOCKET, libc::SO_BROADCAST) => tuning.may_broadcast = is_set,
        (SOL_SOCKET, libc::SO_SNDBUF) => (tuning.send_buffer, tuning.grows_send_buffer) = (number as usize, false),
        (SOL_SOCKET, libc::SO_RCVBUF) => {
            (tuning.receive_buffer, tuning.grows_receive_buffer) = (number as usize, false)
        }
        (SOL_SOCKET, libc::SO_RCVLOWAT) => tuning.low_water = number.max(1) as usize,
        (IPPROTO_TCP, libc::TCP_CORK) | (IPPROTO_UDP, libc::UDP_CORK) => {
            tuning.is_corked = is_set;
            tuning.expects_more = false;
        }
        (IPPROTO_IP, libc::IP_FREEBIND) | (IPPROTO_IPV6, libc::IPV6_FREEBIND) => tuning.binds_freely = is_set,
        (IPPROTO_IP, libc::IP_MULTICAST_LOOP) | (IPPROTO_IPV6, libc::IPV6_MULTICAST_LOOP) => {
            tuning.skips_own_host = !is_set
        }
        (IPPROTO_IP, libc::IP_MULTICAST_ALL) | (IPPROTO_IPV6, libc::IPV6_MULTICAST_ALL) => {
            tuning.ignores_other_groups = !is_set
        }
        (IPPROTO_IPV6, libc::IPV6_MULTICAST_IF) => tuning.skips_other_hosts = number == LOOPBACK_INDEX,
        (IPPROTO_IP, libc::IP_MULTICAST_IF) => {
            // The value is an address, an `ip_mreq` or an `ip_mreqn`.
            tuning.skips_other_hosts = match *value.as_chunks::<4>().0 {
                [_, _, index] if u32::from_ne_bytes(index) == LOOPBACK_INDEX => true,
                [address] | [_, address, ..] => Ipv4Addr::from(address).is_loopback(),
                [] => false,
            };
        }
        (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) => join(tuning, abi::parse::<[u8; 4]>(value)?.into())?,
        (IPPROTO_IP, libc::IP_DROP_MEMBERSHIP) => leave(tuning, abi::parse::<[u8; 4]>(value)?.into())?,
        (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP) => join(tuning, abi::parse::<[u8; 16]>(value)?.into())?,
        (IPPROTO_IPV6, libc::IPV6_DROP_MEMBERSHIP) => leave(tuning, abi::parse::<[u8; 16]>(value)?.into())?,
        (IPPROTO_IP | IPPROTO_IPV6, libc::MCAST_JOIN_GROUP) => join(tuning, requested_group()?)?,
        (IPPROTO_IP | IPPROTO_IPV6, libc::MCAST_LEAVE_GROUP) => leave(tuning, requested_group()?)?,
        _ => {}
    }
    Ok(())
}

/// A membership counts for both interfaces, so a program that joins on each in turn gets no error.
fn join(tuning: &mut Tuning, group: IpAddr) -> Result {
    ensure(group.is_multicast(), EINVAL)?;
    *tuning.groups.entry(group).or_default() += 1;
    Ok(())
}

fn leave(tuning: &mut Tuning, group: IpAddr) -> Result {
    *tuning.groups.get_mut(&group).ok_or(libc::EADDRNOTAVAIL)? -= 1;
    tuning.groups.retain(|_, count| *count > 0);
    Ok(())
}

pub fn report(kernel: &mut Kernel, id: SocketId, key: OptionKey) -> Option<Vec<u8>> {
    let network = &mut kernel.network;
    Some(match key {
        (SOL_SOCKET, libc::SO_ERROR) => integer(network.take_error(id)?),
        (SOL_SOCKET, libc::SO_ACCEPTCONN) => integer(network.phase(id) == Phase::Listen),
        (SOL_SOCKET, libc::SO_SNDBUF) => integer(network.tuning(id).ok()?.send_buffer as i32),
        (SOL_SOCKET, libc::SO_RCVBUF) => integer(network.tuning(id).ok()?.receive_buffer as i32),
        (IPPROTO_IP, libc::IP_MTU) => integer(ETHERNET_MTU as i32),
        (IPPROTO_TCP, libc::TCP_INFO) => bytes_of(&tcp_info(network.phase(id))).into(),
        _ => return None,
    })
}

/// Only the state is measured. The rest is typical of a fresh connection, with times in microseconds.
fn tcp_info(phase: Phase) -> TcpInfo {
    TcpInfo {
        state: phase as u8,
        retransmission_timeout: 300_000,
        send_segment: SEGMENT_BYTES as u32,
        receive_segment: SEGMENT_BYTES as u32,
        path_mtu: ETHERNET_MTU,
        round_trip: 1000,
        congestion_window: 10,
        ..Zeroable::zeroed()
    }
}
