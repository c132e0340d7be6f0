//! The table of socket options: see socket(7), ip(7), ipv6(7), tcp(7) and udp(7).

use libc::{ENOPROTOOPT, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, IPPROTO_UDP, SOL_NETLINK, SOL_SOCKET};

use super::{OptionKey, Socket, integer};
use crate::linux::prelude::*;
use crate::net::{DEFAULT_BUFFER, SEGMENT_BYTES};

/// More than any option has.
const VALUE_BYTES_MAX: usize = 256;

/// How an option is stored. Its family acts on it, unless no program could tell the difference on this network, which has
/// no routers, congestion or limit on the size of a packet.
#[derive(Clone, Copy)]
enum Rule {
    /// With its default.
    Flag(bool),
    Number(i32),
    /// The size of a buffer, which Linux doubles, with its minimum.
    Buffer(usize),
    /// A structure of this size, or a text.
    Bytes(usize),
    Name(&'static str),
    ReadOnly,
    WriteOnly,
    /// A number that reads back, and whose effect is missing.
    Ignored,
    /// It fails as on a kernel without it, or for a process without the privilege.
    Declined(Errno),
    /// Ignored for a process with `NET_ADMIN`, and declined for any other.
    Privileged,
    Refused,
}

macro_rules! options {
    ($($level:ident { $($($name:ident)|+ => $rule:expr,)* })*) => {
        /// Returns an option's name and rule.
        fn row(key: OptionKey) -> Option<(&'static str, Rule)> {
            use Rule::*;
            Some(match key {
                $($($(($level, libc::$name) => (stringify!($name), $rule),)+)*)*
                _ => return None,
            })
        }
    };
}

options! {
    SOL_SOCKET {
        SO_REUSEADDR | SO_REUSEPORT | SO_KEEPALIVE | SO_BROADCAST | SO_PASSCRED | SO_TIMESTAMP | SO_TIMESTAMPNS => Flag(false),
        SO_DEBUG | SO_DONTROUTE | SO_OOBINLINE | SO_NO_CHECK | SO_PASSSEC => Flag(false),
        SO_PRIORITY | SO_INCOMING_CPU | SO_BUSY_POLL => Number(0),
        SO_RCVLOWAT => Number(1),
        SO_RCVBUF => Buffer(2304),
        SO_SNDBUF => Buffer(4608),
        SO_LINGER => Bytes(8),
        SO_RCVTIMEO | SO_SNDTIMEO => Bytes(16),
        SO_BINDTODEVICE => Name(""),
        SO_TYPE | SO_DOMAIN | SO_PROTOCOL | SO_ERROR | SO_ACCEPTCONN | SO_PEERCRED | SO_SNDLOWAT | SO_COOKIE => ReadOnly,
        SO_INCOMING_NAPI_ID => ReadOnly,
        SO_RXQ_OVFL | SO_MAX_PACING_RATE => Ignored,
        SO_RCVBUFFORCE | SO_SNDBUFFORCE | SO_MARK => Privileged,
        SO_ZEROCOPY | SO_TIMESTAMPING | SO_TXTIME | SO_PEERSEC | SO_PEERGROUPS | SO_MEMINFO => Declined(ENOPROTOOPT),
        SO_ATTACH_REUSEPORT_CBPF | SO_ATTACH_REUSEPORT_EBPF | SO_ATTACH_BPF => Declined(ENOPROTOOPT),
        SO_ATTACH_FILTER | SO_PEEK_OFF => Refused,
    }
    IPPROTO_IP {
        IP_PKTINFO | IP_RECVTOS | IP_RECVTTL | IP_FREEBIND | IP_BIND_ADDRESS_NO_PORT | IP_RECVOPTS => Flag(false),
        IP_RETOPTS => Flag(false),
        IP_MULTICAST_LOOP | IP_MULTICAST_ALL => Flag(true),
        IP_TOS | IP_MINTTL => Number(0),
        IP_TTL => Number(64),
        IP_MULTICAST_TTL | IP_MTU_DISCOVER => Number(1),
        IP_MULTICAST_IF => Bytes(4),
        IP_OPTIONS => Bytes(0),
        IP_MTU => ReadOnly,
        IP_ADD_MEMBERSHIP | IP_DROP_MEMBERSHIP | MCAST_JOIN_GROUP | MCAST_LEAVE_GROUP => WriteOnly,
        IP_RECVERR => Flag(false),
        IP_TRANSPARENT => Declined(EPERM),
        IP_ADD_SOURCE_MEMBERSHIP | IP_BLOCK_SOURCE | MCAST_JOIN_SOURCE_GROUP | MCAST_BLOCK_SOURCE => Refused,
        IP_RECVORIGDSTADDR => Refused,
    }
    IPPROTO_IPV6 {
        IPV6_V6ONLY | IPV6_RECVPKTINFO | IPV6_RECVTCLASS | IPV6_RECVHOPLIMIT | IPV6_FREEBIND | IPV6_DONTFRAG => Flag(false),
        IPV6_FLOWINFO_SEND => Flag(false),
        IPV6_MULTICAST_LOOP | IPV6_MULTICAST_ALL => Flag(true),
        IPV6_TCLASS | IPV6_MULTICAST_IF | IPV6_MINHOPCOUNT | IPV6_ADDR_PREFERENCES => Number(0),
        IPV6_UNICAST_HOPS => Number(64),
        IPV6_MULTICAST_HOPS | IPV6_MTU_DISCOVER => Number(1),
        IPV6_MTU => Number(1500),
        IPV6_ADD_MEMBERSHIP | IPV6_DROP_MEMBERSHIP | MCAST_JOIN_GROUP | MCAST_LEAVE_GROUP => WriteOnly,
        IPV6_RECVERR => Flag(false),
        IPV6_TRANSPARENT => Declined(EPERM),
        MCAST_JOIN_SOURCE_GROUP | MCAST_BLOCK_SOURCE | IPV6_RECVORIGDSTADDR | IPV6_ADDRFORM => Refused,
    }
    IPPROTO_TCP {
        TCP_NODELAY | TCP_CORK | TCP_INQ => Flag(false),
        TCP_QUICKACK => Flag(true),
        TCP_USER_TIMEOUT | TCP_FASTOPEN => Number(0),
        TCP_KEEPIDLE => Number(7200),
        TCP_KEEPINTVL => Number(75),
        TCP_KEEPCNT => Number(9),
        TCP_MAXSEG => Number(SEGMENT_BYTES as i32),
        TCP_CONGESTION => Name("cubic"),
        TCP_INFO => ReadOnly,
        TCP_DEFER_ACCEPT | TCP_SYNCNT | TCP_LINGER2 | TCP_WINDOW_CLAMP | TCP_NOTSENT_LOWAT => Ignored,
        TCP_THIN_LINEAR_TIMEOUTS => Ignored,
        TCP_FASTOPEN_CONNECT => Declined(EOPNOTSUPP),
        TCP_ULP => Declined(ENOENT),
        TCP_MD5SIG | TCP_SAVE_SYN => Declined(ENOPROTOOPT),
    }
    IPPROTO_UDP {
        UDP_CORK | UDP_GRO => Flag(false),
        UDP_SEGMENT => Number(0),
    }
    SOL_NETLINK {
        NETLINK_EXT_ACK | NETLINK_NO_ENOBUFS | NETLINK_CAP_ACK => Flag(false),
        NETLINK_ADD_MEMBERSHIP | NETLINK_DROP_MEMBERSHIP => WriteOnly,
        NETLINK_GET_STRICT_CHK | NETLINK_PKTINFO => Declined(ENOPROTOOPT),
    }
}

/// Finds an option that the socket has. `wrong_level` is the error for that of another protocol.
fn find(cx: &mut Context<'_>, socket: Socket, key: OptionKey, wrong_level: Errno) -> Result<(&'static str, Rule)> {
    let (domain, protocol) = socket.family().numbers();
    // The filters of raw sockets only spare a program messages that it must be able to skip anyway.
    if [libc::IPPROTO_ICMP, libc::IPPROTO_ICMPV6].contains(&protocol)
        && [libc::SOL_RAW, libc::IPPROTO_ICMPV6].contains(&key.0)
    {
        return Ok(("ICMP_FILTER", Rule::Bytes(0)));
    }
    let has_level = match (key.0, domain) {
        (SOL_SOCKET, _) | (SOL_NETLINK, libc::AF_NETLINK) | (IPPROTO_IPV6, libc::AF_INET6) => true,
        (level, libc::AF_INET | libc::AF_INET6) => level == IPPROTO_IP || level == protocol,
        _ => false,
    };
    ensure(has_level, if domain == libc::AF_UNIX { EOPNOTSUPP } else { wrong_level })?;
    match row(key) {
        None => cx.decline(&format!("the socket option {} of level {}", key.1, key.0), ENOPROTOOPT),
        Some((name, Rule::Privileged)) if cx.can(Capability::NET_ADMIN) => Ok((name, Rule::Ignored)),
        Some((name, Rule::Privileged)) => cx.decline(name, EPERM),
        Some((name, Rule::Declined(errno))) => cx.decline(name, errno),
        Some((name, Rule::Refused)) => refuse(format!("the socket option {name}")),
        Some(row) => Ok(row),
    }
}

pub fn sys_setsockopt(cx: &mut Context<'_>, fd: Fd, level: i32, name: i32, value: Address, length: i32) -> Result {
    let (socket, file) = cx.socket(fd)?;
    let key = (level, name);
    let (name, rule) = find(cx, socket, key, ENOPROTOOPT)?;
    let given = cx.read_array(value, usize::try_from(length).or(Err(EINVAL))?.min(VALUE_BYTES_MAX))?;
    let number = || match given[..] {
        // ip(7) also takes a single byte.
        [byte] if level == IPPROTO_IP => Ok(byte.into()),
        _ => abi::parse::<i32>(&given),
    };
    let value = match rule {
        Rule::Flag(_) => integer(number()? != 0),
        Rule::Number(default) => integer(if number()? == -1 { default } else { number()? }),
        Rule::Buffer(min) => integer((2 * DEFAULT_BUFFER.min(number()?.cast_unsigned() as usize)).max(min) as i32),
        Rule::Bytes(size) => ensure(given.len() >= size, EINVAL).map(|()| given)?,
        Rule::Name(_) => abi::padded::<{ libc::IFNAMSIZ }>(&given).into(),
        Rule::WriteOnly => given,
        Rule::Ignored => {
            if number()? != 0 {
                cx.ignore(name);
            }
            integer(number()?)
        }
        Rule::ReadOnly | Rule::Privileged | Rule::Declined(_) | Rule::Refused => return Err(ENOPROTOOPT.into()),
    };
    socket.family().apply_option(cx.kernel, key, &value)?;
    cx.kernel.open.sockets.options.entry(file.id).or_default().insert(key, value);
    // A new size or low-water mark can make it ready.
    if matches!(key, (SOL_SOCKET, libc::SO_RCVLOWAT | libc::SO_SNDBUF)) {
        cx.kernel.notify(file.id, file.events(cx));
    }
    Ok(())
}

pub fn sys_getsockopt(
    cx: &mut Context<'_>,
    fd: Fd,
    level: i32,
    name: i32,
    buffer: Address,
    length: Pointer<i32>,
) -> Result {
    let (socket, file) = cx.socket(fd)?;
    let key = (level, name);
    let (_, rule) = find(cx, socket, key, EOPNOTSUPP)?;
    let capacity = usize::try_from(cx.read(length)?).or(Err(EINVAL))?;
    let (domain, protocol) = socket.family().numbers();
    let stored = cx.kernel.open.sockets.options.get(&file.id).and_then(|options| options.get(&key)).cloned();
    let mut value = match (key, rule) {
        (_, Rule::WriteOnly) => return Err(ENOPROTOOPT.into()),
        _ if let Some(value) = socket.family().report_option(cx.kernel, file, key).or(stored) => value,
        ((SOL_SOCKET, libc::SO_TYPE), _) => integer(socket.style),
        ((SOL_SOCKET, libc::SO_DOMAIN), _) => integer(domain),
        ((SOL_SOCKET, libc::SO_PROTOCOL), _) => integer(protocol),
        ((SOL_SOCKET, libc::SO_SNDLOWAT), _) => integer(1),
        ((SOL_SOCKET, libc::SO_COOKIE), _) => bytes_of(&file.id.0).into(),
        ((SOL_SOCKET, libc::SO_PEERCRED), _) => {
            bytes_of(&abi::PeerCredentials { pid: 0, user: u32::MAX, group: u32::MAX }).into()
        }
        (_, Rule::Flag(default)) => integer(default),
        (_, Rule::Number(default)) => integer(default),
        (_, Rule::Buffer(_)) => integer(DEFAULT_BUFFER as i32),
        (_, Rule::Bytes(size)) => vec![0; size],
        (_, Rule::Name(default)) => abi::padded::<{ libc::IFNAMSIZ }>(default.as_bytes()).into(),
        (_, Rule::ReadOnly | Rule::Ignored | Rule::Privileged | Rule::Declined(_) | Rule::Refused) => integer(0),
    };
    value.truncate(capacity);
    cx.write_address(buffer, length, &value)
}

/// Notes that a socket gets none of the errors that it has asked for. glibc's resolver always asks, but a connected socket
/// that does not read its queue of errors sees no difference.
pub fn ignore_error_queue(cx: &mut Context<'_>, file: File) {
    let options = [(libc::IPPROTO_IP, libc::IP_RECVERR), (libc::IPPROTO_IPV6, libc::IPV6_RECVERR)];
    if options.into_iter().any(|key| cx.kernel.has_option(file.id, key)) {
        cx.ignore("IP_RECVERR");
    }
}
