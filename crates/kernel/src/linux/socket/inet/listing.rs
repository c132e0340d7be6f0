//! The tables of proc_net(5), in which `ss`, `lsof` and `netstat` look for a port's process.

use std::net::{IpAddr, SocketAddr};

use super::{Domain, mapped};
use crate::linux::prelude::*;
use crate::linux::socket::Socket;
use crate::net::Phase;

const HEADING: &str =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";

impl Kernel {
    /// Returns `/proc/net/tcp` or `tcp6`. It has only sockets with a descriptor, and zeros for timers and owners.
    pub(in crate::linux) fn list_tcp(&self, is_v6: bool) -> String {
        let is_listed = |file: FileId| match self.file(file).kind {
            Kind::Socket(Socket { domain: Domain::Inet(inet), .. }) => {
                inet.is_stream && inet.is_v6 == is_v6 && self.network.phase(inet.id) != Phase::Closed
            }
            _ => false,
        };
        let sockets = self.open.sockets.inet_files.iter().filter(|(_, file)| is_listed(**file));
        let lines = sockets.enumerate().map(|(slot, (&id, file))| {
            let [local, remote] = self.network.ends(id).map(|end| hexadecimal(end, is_v6));
            let phase = self.network.phase(id) as u8;
            let queues =
                format!("{:08X}:{:08X}", self.network.unacknowledged(id), self.network.unread(id).unwrap_or(0));
            format!("{slot:4}: {local} {remote} {phase:02X} {queues} 00:00000000 00000000 0 0 {} 1 0\n", file.0)
        });
        std::iter::once(HEADING.to_owned()).chain(lines).collect()
    }
}

/// Linux prints an address as 32-bit words in the processor's byte order.
fn hexadecimal(end: Option<SocketAddr>, is_v6: bool) -> String {
    let octets = match end.map(|end| end.ip()) {
        Some(IpAddr::V4(ip)) if !is_v6 => ip.octets().to_vec(),
        Some(ip) => mapped(ip).octets().to_vec(),
        None => vec![0; if is_v6 { 16 } else { 4 }],
    };
    let digits: Vec<_> = octets.chunks(4).flat_map(|word| word.iter().rev()).map(|it| format!("{it:02X}")).collect();
    format!("{}:{:04X}", digits.concat(), end.map_or(0, |end| end.port()))
}
