//! The lists of interfaces, addresses and routes by rtnetlink(7). They never change, so no group gets a message.

use std::collections::VecDeque;

use libc::{AF_INET, AF_INET6, AF_NETLINK, NETLINK_ROUTE};

use super::interfaces::{self, Interface, PREFIX_V4};
use super::{Domain, Family, Incoming, Outgoing};
use crate::linux::abi::{AddressMessage, LinkMessage, NetlinkAddress, NetlinkHeader, RouteMessage};
use crate::linux::prelude::*;

const ALIGNMENT: usize = 4;
const HEADER_BYTES: usize = size_of::<NetlinkHeader>();
const KERNEL_PORT: u32 = 0;
const REPLIES_MAX: usize = 256;

pub struct Netlink;

#[derive(Clone)]
pub struct Endpoint {
    port: u32,
    replies: VecDeque<Vec<u8>>,
}

pub fn create(cx: &mut Context<'_>, style: i32, protocol: i32) -> Result<File> {
    ensure([libc::SOCK_RAW, libc::SOCK_DGRAM].contains(&style), libc::ESOCKTNOSUPPORT)?;
    if protocol != NETLINK_ROUTE {
        return cx.decline("netlink protocols other than NETLINK_ROUTE", libc::EPROTONOSUPPORT);
    }
    let file = cx.kernel.create_socket(Domain::Netlink, style);
    // netlink(7): a process's first socket has its id.
    let is_first = cx.kernel.open.sockets.netlink.values().all(|other| other.port != cx.pid);
    let port = if is_first { cx.pid } else { !(file.id.0 as u32) };
    cx.kernel.open.sockets.netlink.insert(file.id, Endpoint { port, replies: VecDeque::new() });
    Ok(file)
}

fn address(port: u32) -> Vec<u8> {
    bytes_of(&NetlinkAddress { family: AF_NETLINK as u16, port, ..Zeroable::zeroed() }).into()
}

/// Returns a structure that is followed by attributes, each of which has its length and its type.
fn with_attributes(fixed: &[u8], attributes: &[(u16, &[u8])]) -> Vec<u8> {
    let mut body = fixed.to_vec();
    for (kind, value) in attributes {
        body.extend(bytes_of(&[(size_of::<[u16; 2]>() + value.len()) as u16, *kind]));
        body.extend(*value);
        body.resize(body.len().next_multiple_of(ALIGNMENT), 0);
    }
    body
}

fn label(interface: &Interface) -> Vec<u8> {
    format!("{}\0", interface.name).into()
}

fn link(it: &Interface) -> Vec<u8> {
    const OPERATIONAL: u8 = 6;
    let fixed =
        LinkMessage { family: 0, hardware: it.hardware, index: it.index, flags: it.flags.cast_unsigned(), changed: 0 };
    let attributes: [(u16, &[u8]); _] = [
        (libc::IFLA_IFNAME, &label(it)),
        (libc::IFLA_MTU, bytes_of(&it.mtu)),
        (libc::IFLA_OPERSTATE, &[OPERATIONAL]),
        (libc::IFLA_ADDRESS, &it.hardware_address),
        (libc::IFLA_BROADCAST, &[if it.broadcast.is_some() { 0xff } else { 0 }; 6]),
    ];
    with_attributes(bytes_of(&fixed), &attributes)
}

fn address_of(it: &Interface, family: i32) -> Vec<u8> {
    let fixed = AddressMessage {
        family: family as u8,
        prefix_length: if family == AF_INET { PREFIX_V4 } else { it.prefix_v6 },
        flags: libc::IFA_F_PERMANENT as u8,
        scope: if it.v4.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE },
        index: it.index,
    };
    if family == AF_INET6 {
        return with_attributes(bytes_of(&fixed), &[(libc::IFA_ADDRESS, &it.v6.octets())]);
    }
    let mut body =
        with_attributes(bytes_of(&fixed), &[(libc::IFA_ADDRESS, &it.v4.octets()), (libc::IFA_LOCAL, &it.v4.octets())]);
    if let Some(broadcast) = it.broadcast {
        body = with_attributes(&body, &[(libc::IFA_BROADCAST, &broadcast.octets())]);
    }
    with_attributes(&body, &[(libc::IFA_LABEL, &label(it))])
}

/// The default route, by which programs choose the address that they advertise.
fn route(it: &Interface) -> Vec<u8> {
    let fixed = RouteMessage {
        family: AF_INET as u8,
        table: libc::RT_TABLE_MAIN,
        protocol: libc::RTPROT_BOOT,
        scope: libc::RT_SCOPE_LINK,
        kind: libc::RTN_UNICAST,
        ..Zeroable::zeroed()
    };
    with_attributes(bytes_of(&fixed), &[(libc::RTA_PREFSRC, &it.v4.octets()), (libc::RTA_OIF, bytes_of(&it.index))])
}

/// Returns the type and the bodies of the replies to a request.
fn answer(cx: &mut Context<'_>, kind: u16, is_dump: bool, request: &[u8]) -> Result<(u16, Vec<Vec<u8>>)> {
    let [_, ethernet] = &interfaces::all(cx.kernel);
    let all = &Vec::from_iter(interfaces::visible(cx.kernel));
    let families = match request.first().copied().map(i32::from) {
        Some(family @ (AF_INET | AF_INET6)) => vec![family],
        _ => vec![AF_INET, AF_INET6],
    };
    Ok(match kind {
        libc::RTM_GETLINK if is_dump => (libc::RTM_NEWLINK, all.iter().map(link).collect()),
        libc::RTM_GETLINK => {
            let index = abi::parse::<LinkMessage>(request)?.index;
            let is_named = |it: &Interface| request.windows(it.name.len() + 1).any(|bytes| bytes == label(it));
            (libc::RTM_NEWLINK, vec![link(all.iter().find(|it| it.index == index || is_named(it)).ok_or(ENODEV)?)])
        }
        libc::RTM_GETADDR if is_dump => (
            libc::RTM_NEWADDR,
            families.iter().flat_map(|family| all.iter().map(|it| address_of(it, *family))).collect(),
        ),
        libc::RTM_GETROUTE if families.contains(&AF_INET) => (libc::RTM_NEWROUTE, vec![route(ethernet)]),
        libc::RTM_GETROUTE if is_dump => (libc::RTM_NEWROUTE, Vec::new()),
        _ => return cx.decline("netlink requests other than for links, addresses and routes", EOPNOTSUPP),
    })
}

fn reply(cx: &mut Context<'_>, file: File, request: NetlinkHeader, body: &[u8]) {
    let port = cx.kernel.open.sockets.netlink[file.id].port;
    let has_flag = |flag: i32| i32::from(request.flags) & flag != 0;
    let is_dump = has_flag(libc::NLM_F_DUMP);
    let message = |kind: u16, body: &[u8]| {
        let flags = if is_dump { libc::NLM_F_MULTI as u16 } else { 0 };
        let length = (HEADER_BYTES + body.len()) as u32;
        [bytes_of(&NetlinkHeader { length, kind, flags, sequence: request.sequence, port }), body].concat()
    };
    let status = |errno: Errno| message(libc::NLMSG_ERROR as u16, &[bytes_of(&-errno), bytes_of(&request)].concat());
    let answer = answer(cx, request.kind, is_dump, body);
    let replies = &mut cx.kernel.open.sockets.netlink[file.id].replies;
    match answer {
        Ok((kind, bodies)) => {
            replies.extend((!bodies.is_empty()).then(|| bodies.iter().flat_map(|body| message(kind, body)).collect()));
            if is_dump {
                replies.push_back(message(libc::NLMSG_DONE as u16, bytes_of(&0)));
            } else if has_flag(libc::NLM_F_ACK) {
                replies.push_back(status(0));
            }
        }
        Err(error) => replies.push_back(status(error.errno())),
    }
}

impl Family for Netlink {
    fn numbers(&self) -> (i32, i32) {
        (AF_NETLINK, NETLINK_ROUTE)
    }

    fn bind(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result {
        if let NetlinkAddress { port: port @ 1.., .. } = abi::parse(address)? {
            cx.kernel.open.sockets.netlink[file.id].port = port;
        }
        Ok(())
    }

    fn connect(&self, _: &mut Context<'_>, _: File, address: &[u8]) -> Result {
        ensure(abi::parse::<NetlinkAddress>(address)?.port == KERNEL_PORT, EPERM)
    }

    fn local_address(&self, kernel: &mut Kernel, file: File) -> Result<Vec<u8>> {
        Ok(address(kernel.open.sockets.netlink[file.id].port))
    }

    fn peer_address(&self, _: &mut Kernel, _: File) -> Result<Vec<u8>> {
        Ok(address(KERNEL_PORT))
    }

    fn send(&self, cx: &mut Context<'_>, file: File, message: Outgoing<'_>) -> Result<usize> {
        ensure(cx.kernel.open.sockets.netlink[file.id].replies.len() < REPLIES_MAX, libc::ENOBUFS)?;
        let mut rest = message.data;
        while let Ok(header) = abi::parse::<NetlinkHeader>(rest)
            && let Some(body) = rest.get(HEADER_BYTES..header.length as usize)
        {
            reply(cx, file, header, body);
            rest = rest.get((header.length as usize).next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        cx.kernel.notify(file.id, Events::READABLE);
        Ok(message.data.len())
    }

    fn receive(&self, cx: &mut Context<'_>, file: File, _: usize, peeks: bool) -> Result<Incoming> {
        let replies = &mut cx.kernel.open.sockets.netlink[file.id].replies;
        match if peeks { replies.front().cloned() } else { replies.pop_front() } {
            Some(data) => Ok(Incoming { data, from: address(KERNEL_PORT), ..Incoming::default() }),
            None => cx.block_receiver(file),
        }
    }

    fn events(&self, kernel: &Kernel, file: File) -> Events {
        Events::WRITABLE | Events::READABLE.when(!kernel.open.sockets.netlink[file.id].replies.is_empty())
    }

    fn unread(&self, _: &Kernel, _: File) -> Result<usize> {
        Err(libc::ENOTTY.into())
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.sockets.netlink.remove(&file.id);
    }
}
