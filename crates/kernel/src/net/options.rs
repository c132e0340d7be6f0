//! The options that change how a socket behaves.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Icmp;
use crate::SECOND;

/// The first size of a connection's send buffer, and of its receive buffer.
const STREAM_BUFFER: usize = 128 << 10;

/// Linux sizes a send buffer for its first segments, which on the loopback interface have 64 KiB.
const LOOPBACK_SEND_BUFFER: usize = 2560 << 10;

/// How far they grow: see `tcp_wmem` and `tcp_rmem` in tcp(7).
const SEND_BUFFER_MAX: usize = 4 << 20;
const RECEIVE_BUFFER_MAX: usize = 6 << 20;

/// Linux's `net.core.rmem_default` and `wmem_default`, which apply to all other sockets.
pub(crate) const DEFAULT_BUFFER: usize = 208 << 10;

/// The socket options that change a socket's behaviour. Times are in nanoseconds.
#[derive(Clone, Copy)]
#[allow(missing_docs, reason = "socket(7) and tcp(7) describe them")]
pub struct Options {
    pub reuses_address: bool,
    pub is_v6_only: bool,
    /// `SO_LINGER` with a time of zero.
    pub resets_on_close: bool,
    pub keeps_alive: bool,
    pub keepalive_idle: u64,
    pub keepalive_interval: u64,
    pub keepalive_probes: u32,
    pub user_timeout: u64,
}

impl Options {
    pub(super) const DEFAULT: Self = Self {
        reuses_address: false,
        is_v6_only: false,
        resets_on_close: false,
        keeps_alive: false,
        keepalive_idle: 7200 * SECOND,
        keepalive_interval: 75 * SECOND,
        keepalive_probes: 9,
        user_timeout: 0,
    };
}

/// Further options. They are apart from [`Options`] because programs may build that from its fields.
#[derive(Clone, Default)]
pub(crate) struct Tuning {
    pub send_buffer: usize,
    pub receive_buffer: usize,
    /// Whether each grows with a connection's traffic. Setting its size ends that.
    pub grows_send_buffer: bool,
    pub grows_receive_buffer: bool,
    /// Set if it is no socket of TCP or UDP.
    pub icmp: Option<Icmp>,
    /// The number of bytes from which a connection is readable.
    pub low_water: usize,
    /// Nagle's algorithm (RFC 896), which `TCP_NODELAY` turns off.
    pub delays_small_segments: bool,
    /// Whether acknowledgements are delayed only in an exchange of requests and replies, as by Linux.
    pub has_quick_acks: bool,
    /// Whether a connection has [congestion control](super::congestion). One within a host needs none.
    pub controls_congestion: bool,
    pub is_corked: bool,
    /// Whether the last send had `MSG_MORE`.
    pub expects_more: bool,
    pub reuses_port: bool,
    pub binds_freely: bool,
    pub may_broadcast: bool,
    /// The multicast groups that it has joined, each with the number of interfaces.
    pub groups: BTreeMap<IpAddr, u32>,
    /// Whether it gets nothing from the groups that only other sockets have joined.
    pub ignores_other_groups: bool,
    /// Whether its multicasts do not come back to its own host, and whether they do not leave it.
    pub skips_own_host: bool,
    pub skips_other_hosts: bool,
}

impl Tuning {
    pub(super) fn new(is_stream: bool) -> Self {
        let buffer = if is_stream { STREAM_BUFFER } else { DEFAULT_BUFFER };
        Self { send_buffer: buffer, receive_buffer: buffer, low_water: 1, ..Self::default() }
    }

    pub(super) fn adapt_to_route(&mut self, is_local: bool) {
        self.controls_congestion &= !is_local;
        if is_local && self.grows_send_buffer {
            self.send_buffer = LOOPBACK_SEND_BUFFER;
        }
    }

    /// Linux keeps twice the congestion window with its overhead, and slow start opens that by what is acknowledged.
    pub(super) fn send_buffer_after(&self, acknowledged: u64) -> usize {
        let grown = if self.grows_send_buffer { SEND_BUFFER_MAX.min(4 * acknowledged as usize) } else { 0 };
        self.send_buffer.max(grown)
    }

    /// Linux's "dynamic right-sizing" follows what the program reads, so the buffer of one that does not stays small.
    pub(super) fn receive_buffer_after(&self, read: u64) -> usize {
        let grown = if self.grows_receive_buffer { RECEIVE_BUFFER_MAX.min(2 * read as usize) } else { 0 };
        self.receive_buffer.max(grown)
    }

    pub(super) fn holds_back(&self) -> bool {
        self.is_corked || self.expects_more
    }
}
