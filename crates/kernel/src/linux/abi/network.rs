//! The structures of sockets and interfaces. Each names its C type, whose man page describes the fields.

use bytemuck::Pod;

use super::Buffer;
use crate::linux::prelude::*;

/// `sockaddr_in`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct AddressV4 {
    pub family: u16,
    pub port: [u8; 2],
    pub address: [u8; 4],
    pub padding: [u8; 8],
}

/// `sockaddr_in6`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct AddressV6 {
    pub family: u16,
    pub port: [u8; 2],
    pub flow: u32,
    pub address: [u8; 16],
    pub scope: u32,
}

/// `sockaddr_nl`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct NetlinkAddress {
    pub family: u16,
    pub padding: u16,
    pub port: u32,
    pub groups: u32,
}

/// `msghdr`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct MessageHeader {
    pub name: Address,
    pub name_length: u32,
    pub padding: u32,
    pub buffers: Pointer<Buffer>,
    pub buffer_count: usize,
    pub control: Address,
    pub control_length: usize,
    pub flags: u32,
    pub end_padding: u32,
}

/// `mmsghdr`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct CountedMessage {
    pub header: MessageHeader,
    pub length: u32,
    pub padding: u32,
}

/// `cmsghdr`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct ControlHeader {
    pub length: usize,
    pub level: i32,
    pub kind: i32,
}

/// `ucred`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct PeerCredentials {
    pub pid: u32,
    pub user: u32,
    pub group: u32,
}

/// `tcp_info`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct TcpInfo {
    pub state: u8,
    pub counters: [u8; 7],
    pub retransmission_timeout: u32,
    pub ack_timeout: u32,
    pub send_segment: u32,
    pub receive_segment: u32,
    pub packets_and_times: [u32; 9],
    pub path_mtu: u32,
    pub receive_threshold: u32,
    pub round_trip: u32,
    pub round_trip_variance: u32,
    pub send_threshold: u32,
    pub congestion_window: u32,
    pub rest: [u32; 37],
}

/// `ifreq`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct InterfaceRequest {
    pub name: [u8; 16],
    pub value: [u8; 24],
}

/// `ifconf`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct InterfaceList {
    pub length: u32,
    pub padding: u32,
    pub requests: Pointer<InterfaceRequest>,
}

/// `nlmsghdr`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct NetlinkHeader {
    pub length: u32,
    pub kind: u16,
    pub flags: u16,
    pub sequence: u32,
    pub port: u32,
}

/// `ifinfomsg`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct LinkMessage {
    pub family: u16,
    pub hardware: u16,
    pub index: u32,
    pub flags: u32,
    pub changed: u32,
}

/// `ifaddrmsg`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct AddressMessage {
    pub family: u8,
    pub prefix_length: u8,
    pub flags: u8,
    pub scope: u8,
    pub index: u32,
}

/// `rtmsg`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct RouteMessage {
    pub family: u8,
    pub prefix_length: u8,
    pub source_length: u8,
    pub service: u8,
    pub table: u8,
    pub protocol: u8,
    pub scope: u8,
    pub kind: u8,
    pub flags: u32,
}
