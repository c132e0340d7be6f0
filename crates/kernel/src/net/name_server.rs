//! The name server of each host, for programs that do not read `/etc/hosts`. It is at the address of Docker's.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};

use super::packet::Body;
use super::{Datagram, Network};

/// Where it listens, for UDP only.
pub const NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11)), 53);

/// The lifetime of Docker's answers, in seconds.
const TIME_TO_LIVE: u32 = 600;

/// The most queries that wait for their answers. Further ones are dropped.
const QUERIES_MAX: usize = 1024;

/// What a name server must learn of the host with some number, before it gives that host's address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum HostQuery {
    /// Whether its names fail to resolve, because it is not running.
    IsAbsent(u32),
    /// Whether it is at its spare address.
    HasMoved(u32),
}

/// Returns the address that a name such as `1.0.0.10.in-addr.arpa` stands for (RFC 1035, section 3.5).
fn reversed_address(name: &str) -> Option<IpAddr> {
    let reversed: Ipv4Addr = name.strip_suffix(".in-addr.arpa")?.parse().ok()?;
    Some(Ipv4Addr::from_bits(reversed.to_bits().swap_bytes()).into())
}

impl Network {
    pub(super) fn accept_query(&mut self, query: Datagram) {
        if self.queries.len() < QUERIES_MAX {
            self.queries.push(query);
        }
    }

    /// Answers the queries so far.
    pub(crate) fn answer_queries(&mut self, ask: &mut dyn FnMut(HostQuery) -> bool) {
        for Datagram { data, from, to, .. } in std::mem::take(&mut self.queries) {
            if let Some(reply) = self.answer_query(&data, ask) {
                self.emit(to, from, Body::Datagram { data: reply.into(), is_connected: false });
                self.deliver_looped(None);
            }
        }
    }

    /// Returns the current addresses with their names, for a name or for an address.
    fn look_up(
        &self,
        asked: &str,
        address: Option<IpAddr>,
        ask: &mut dyn FnMut(HostQuery) -> bool,
    ) -> Vec<(IpAddr, String)> {
        let host_of = |address| self.addresses.host_of(address).filter(|host| (1..=self.hosts).contains(host));
        let asked_host = address.and_then(host_of);
        let mut found = Vec::new();
        for (usual, name) in self.names.iter() {
            let is_named = name.eq_ignore_ascii_case(asked);
            if !is_named && address != Some(*usual) && (asked_host.is_none() || asked_host != host_of(*usual)) {
                continue;
            }
            let current = match host_of(*usual) {
                Some(host) if ask(HostQuery::IsAbsent(host)) => continue,
                Some(host) if self.addresses.has_spares() && ask(HostQuery::HasMoved(host)) => {
                    self.addresses.either(host, usual.is_ipv6(), true)
                }
                _ => *usual,
            };
            if is_named || address == Some(current) {
                found.push((current, name.clone()));
            }
        }
        found
    }

    /// Returns the reply to a query, unless that is unreadable. Like Docker's, it has addresses in a random order.
    fn answer_query(&mut self, query: &[u8], ask: &mut dyn FnMut(HostQuery) -> bool) -> Option<Vec<u8>> {
        let mut reply = Packet::parse(query).ok()?.into_reply();
        let question = reply.questions.first()?.clone();
        let asked = question.qname.to_string().to_ascii_lowercase();
        let address = reversed_address(&asked);
        let known = self.look_up(&asked, address, ask);
        let record = |(known, name): &(IpAddr, String)| match (question.qtype, known, address) {
            (QTYPE::TYPE(TYPE::PTR), _, Some(_)) => Some(RData::PTR(PTR(Name::new_unchecked(name).into_owned()))),
            (QTYPE::TYPE(TYPE::A) | QTYPE::ANY, IpAddr::V4(known), None) => Some(RData::A((*known).into())),
            (QTYPE::TYPE(TYPE::AAAA) | QTYPE::ANY, IpAddr::V6(known), None) => Some(RData::AAAA((*known).into())),
            _ => None,
        };
        let mut records = Vec::from_iter(known.iter().filter_map(record));
        // An address has one name, and its others are aliases.
        if address.is_some() {
            records.truncate(1);
        }
        self.rng.shuffle(&mut records);
        let answer = |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, TIME_TO_LIVE, data);
        reply.answers = records.into_iter().map(answer).collect();
        reply.additional_records.clear();
        reply.set_flags(PacketFlag::RECURSION_AVAILABLE);
        if known.is_empty() {
            *reply.rcode_mut() = RCODE::NameError;
        }
        reply.build_bytes_vec_compressed().ok()
    }
}
