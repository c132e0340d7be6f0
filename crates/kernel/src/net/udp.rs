//! Datagram sockets, with multicast and broadcast: see udp(7) and ip(7).

use std::collections::VecDeque;
use std::net::SocketAddr;

use libc::{EAGAIN, ECONNREFUSED, EDESTADDRREQ, EINVAL, EMSGSIZE, ENETUNREACH, EPIPE};
use rumormill_core::Bytes;

use super::address::{is_broadcast, is_group};
use super::packet::{Body, Marks};
use super::{Kind, NAME_SERVER, Network, Readiness, Socket, SocketId, Wake};
use crate::Errno;

const DATAGRAM_MAX: usize = 65_507;

/// What each datagram takes of the receive buffer besides its data.
const DATAGRAM_OVERHEAD: usize = 768;

#[derive(Clone)]
pub(crate) struct Datagram {
    pub data: Bytes,
    pub from: SocketAddr,
    pub to: SocketAddr,
    pub marks: Marks,
    /// The monotonic time at which it was sent or, once it is in a mailbox, received.
    pub time: u64,
}

#[derive(Clone, Default)]
pub(super) struct Mailbox {
    queue: VecDeque<Datagram>,
    queued_bytes: usize,
    /// The datagram that sends with `MSG_MORE` or `UDP_CORK` are putting together.
    unfinished: Option<Box<Datagram>>,
    pub error: Option<Errno>,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
}

impl Mailbox {
    pub fn unread(&self) -> usize {
        self.queue.front().map_or(0, |datagram| datagram.data.len())
    }

    pub fn readiness(&self) -> Readiness {
        Readiness {
            readable: !self.queue.is_empty() || self.is_read_shut,
            writable: true,
            read_ended: self.is_read_shut,
            hung_up: self.is_read_shut && self.is_write_shut,
            has_error: self.error.is_some(),
        }
    }
}

impl Network {
    fn mailbox(&mut self, id: SocketId) -> Result<&mut Mailbox, Errno> {
        if let Kind::Datagram(mailbox) = &mut self.get(id)?.kind { Ok(mailbox) } else { Err(EINVAL) }
    }

    pub(crate) fn send_datagram(
        &mut self,
        id: SocketId,
        data: &[u8],
        to: Option<SocketAddr>,
        marks: Marks,
    ) -> Result<usize, Errno> {
        let datagram = match self.mailbox(id)?.unfinished.take() {
            Some(start) => Datagram { data: [&start.data, data].concat().into(), ..*start },
            None => {
                let to = to.or(self.get(id)?.remote).ok_or(EDESTADDRREQ)?;
                if !self.is_reachable(to.ip()) && (self.is_offline || !is_group(to.ip())) {
                    return Err(ENETUNREACH);
                }
                let (from, to) = self.route(id, to)?;
                Datagram { data: data.into(), from, to, marks, time: self.now }
            }
        };
        if datagram.data.len() > DATAGRAM_MAX {
            return Err(EMSGSIZE);
        }
        let mailbox = self.mailbox(id)?;
        if let Some(errno) = mailbox.error.take().or(mailbox.is_write_shut.then_some(EPIPE)) {
            return Err(errno);
        }
        if let Some(style) = self.get(id)?.tuning.icmp {
            self.send_icmp(style, datagram)?;
            self.loop_back(id);
        } else if self.get(id)?.tuning.holds_back() {
            self.mailbox(id)?.unfinished = Some(datagram.into());
        } else {
            self.emit_datagram(id, datagram);
            self.loop_back(id);
        }
        Ok(data.len())
    }

    pub(super) fn uncork_datagram(&mut self, id: SocketId) {
        if let Ok(Socket { kind: Kind::Datagram(mailbox), tuning, .. }) = self.get(id)
            && let Some(datagram) = mailbox.unfinished.take_if(|_| !tuning.holds_back())
        {
            self.emit_datagram(id, *datagram);
        }
    }

    fn emit_datagram(&mut self, id: SocketId, Datagram { data, from, to, marks, .. }: Datagram) {
        let Socket { remote, tuning, .. } = &self.sockets[&id];
        let is_connected = remote.is_some();
        let group = Some(to.ip()).filter(|address| is_group(*address));
        let body = match group {
            None if marks == Marks::USUAL => Body::Datagram { data, is_connected },
            _ => Body::MarkedDatagram { data, is_connected, group, marks },
        };
        let Some(group) = group else { return self.emit(from, to, body) };
        let is_confined = group.is_multicast() && (tuning.skips_other_hosts || marks.hop_limit == 0);
        if !group.is_multicast() || !tuning.skips_own_host || tuning.skips_other_hosts {
            self.looped.push_back((from, to, body.clone()));
        }
        // As on a switch that does not track the members of groups, each host gets a copy.
        if !is_confined && !from.ip().is_loopback() {
            let own = self.host;
            for host in (1..=self.hosts).filter(|host| *host != own) {
                self.emit_to(host, from, to, body.clone());
            }
        }
    }

    pub(crate) fn receive_datagram(&mut self, id: SocketId, peeks: bool) -> Result<Datagram, Errno> {
        let mailbox = self.mailbox(id)?;
        if let Some(errno) = mailbox.error.take() {
            return Err(errno);
        }
        if peeks {
            return mailbox.queue.front().cloned().ok_or(EAGAIN);
        }
        let datagram = mailbox.queue.pop_front().ok_or(EAGAIN)?;
        mailbox.queued_bytes -= datagram.data.len() + DATAGRAM_OVERHEAD;
        Ok(datagram)
    }

    /// Hands a datagram to its sockets. Only a connected sender learns that there was none.
    pub(super) fn deliver_datagram(&mut self, datagram: Datagram, is_connected: bool) {
        let Datagram { from, to, .. } = datagram;
        if to == NAME_SERVER && !self.names.is_empty() {
            return self.accept_query(datagram);
        }
        let accepts = |it: &Socket| it.is_udp() && it.listens_at(to) && it.remote.is_none_or(|peer| peer == from);
        if !is_group(to.ip()) {
            match self.choose_receiver(from, accepts) {
                Some(id) => self.enqueue(id, datagram),
                None if is_connected => self.emit(to, from, Body::PortUnreachable),
                None => {}
            }
            return;
        }
        // By default a socket gets the groups that any socket of its host has joined: see `IP_MULTICAST_ALL`.
        let has_joined = |socket: &Socket| is_broadcast(to.ip()) || socket.tuning.groups.contains_key(&to.ip());
        let is_member = self.sockets.values().any(has_joined);
        let wants = |it: &Socket| accepts(it) && (has_joined(it) || is_member && !it.tuning.ignores_other_groups);
        let receivers: Vec<SocketId> = self.sockets.iter().filter(|(_, it)| wants(it)).map(|(id, _)| *id).collect();
        for id in receivers {
            self.enqueue(id, datagram.clone());
        }
    }

    /// Adds a datagram to a mailbox, or drops it if that is full.
    pub(super) fn enqueue(&mut self, id: SocketId, datagram: Datagram) {
        if let Ok(Socket { kind: Kind::Datagram(mailbox), tuning, .. }) = self.get(id)
            && mailbox.queued_bytes < tuning.receive_buffer
        {
            mailbox.queued_bytes += datagram.data.len() + DATAGRAM_OVERHEAD;
            mailbox.queue.push_back(datagram);
            self.wake(id, Wake::Data);
        }
    }

    pub(super) fn report_unreachable(&mut self, from: SocketAddr, to: SocketAddr) {
        let is_sender = |socket: &Socket| socket.is_udp() && socket.listens_at(to) && socket.remote == Some(from);
        if let Some(id) = self.choose_receiver(from, is_sender)
            && let Ok(mailbox) = self.mailbox(id)
        {
            mailbox.error = Some(ECONNREFUSED);
            self.wake(id, Wake::State);
        }
    }
}
