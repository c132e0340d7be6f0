//! The wire format of IPv8, for IPv4 and Curve25519 keys.
//!
//! Introductions and punctures use IPv8's own messages, with a [`Summary`] in the extra bytes. A single record is
//! already an IPv8 packet. All other messages are postcard-encoded under ID 200, and go only to members that have sent
//! a summary.

use std::net::{Ipv4Addr, SocketAddrV4};

use rumormill_core::{PeerId, Signature, Wire as _};
use rumormill_net::node::datagram::{Codec, address, peer_id};
use rumormill_net::{Identity, PeerKey};

use crate::record::{header, put_key, take, take_key};
use crate::{
    Application, Authentication, CommunityId, CommunityPeer, Distribution, Dropped, Introduction, MemberKey, Message,
    Summary,
};

const OWN: u8 = 200;
const REQUEST: u8 = 246;
const RESPONSE: u8 = 245;
const PUNCTURE_REQUEST: u8 = 250;
const PUNCTURE: u8 = 249;

/// IDs of IPv8's new-style introductions and punctures, which have typed addresses. Accepted but never sent.
const NEW_REQUEST: u8 = 234;
const NEW_RESPONSE: u8 = 233;
const NEW_PUNCTURE_REQUEST: u8 = 232;
const NEW_PUNCTURE: u8 = 231;

/// Bits of IPv8's flags byte, which encode the connection type and whether an introduction is requested.
const PUBLIC: u8 = 0x80;
const SYMMETRIC: u8 = 0xc0;
const ADVICE: u8 = 0x01;

/// The magic prefix that marks a database summary in the extra bytes of an IPv8 introduction.
const SUMMARY: &[u8] = b"rmc1";

const NO_ADDRESS: PeerId = PeerId(0);

/// Encodes and decodes a node's IPv8 datagrams.
pub struct Ipv8 {
    lan_ip: Ipv4Addr,
}

impl Ipv8 {
    /// Creates the codec for a node with this LAN address.
    #[must_use]
    pub fn new(lan_ip: Ipv4Addr) -> Self {
        Self { lan_ip }
    }
}

impl<A: Application> Codec<CommunityPeer<A>> for Ipv8 {
    fn encode(&mut self, peer: &CommunityPeer<A>, identity: &Identity, to: SocketAddrV4, message: Message) -> Vec<u8> {
        let community = &peer.community;
        let packet = |id, addresses: &[PeerId], tail: &[u8]| {
            let (mut bytes, is_signed) = (header(community.id(), id), id != PUNCTURE_REQUEST);
            is_signed.then(|| put_key(&mut bytes, MemberKey(identity.key().0)));
            bytes.extend(community.time().to_be_bytes());
            addresses.iter().for_each(|peer| bytes.extend(&peer.to_bytes()[2..]));
            bytes.extend(tail);
            is_signed.then(|| bytes.extend(identity.sign(&bytes).0));
            bytes
        };
        let wan = || community.walker().external_address().map(|(wan, _)| wan);
        let introduction = |id, it: &Introduction| {
            let lan = peer_id(SocketAddrV4::new(self.lan_ip, address(it.lan).port()));
            let mut addresses = vec![it.destination, lan, wan().unwrap_or(lan)];
            let mut flags = if it.is_symmetric { SYMMETRIC } else { u8::from(wan() == Some(lan)) * PUBLIC };
            match id {
                REQUEST => flags |= ADVICE,
                _ => addresses.extend(it.introduced.unwrap_or([NO_ADDRESS; 2])),
            }
            let summary =
                it.summary.and_then(|summary| postcard::serialize_with_flavor(&summary, SUMMARY.to_vec()).ok());
            packet(id, &addresses, &[&[flags][..], &it.id.to_be_bytes(), &summary.unwrap_or_default()].concat())
        };
        match message {
            Message::IntroductionRequest(request) => introduction(REQUEST, &request),
            Message::IntroductionResponse(response) => introduction(RESPONSE, &response),
            Message::PunctureRequest { id, walker } => packet(PUNCTURE_REQUEST, &[walker; 2], &id.to_be_bytes()),
            Message::Puncture { id } => {
                packet(PUNCTURE, &[wan().unwrap_or(NO_ADDRESS), peer_id(to)], &id.to_be_bytes())
            }
            Message::Records(records) if records.len() == 1 => records[0].to_vec(),
            other => {
                let mut bytes = header(community.id(), OWN);
                other.encode(&mut bytes);
                bytes
            }
        }
    }

    fn decode(&mut self, peer: &mut CommunityPeer<A>, from: SocketAddrV4, datagram: &[u8]) -> Option<Message> {
        decode(peer.community.id(), from, datagram).map_err(|why| peer.community.count(why)).ok()
    }

    /// Returns the key, signed bytes and signature of a datagram that may be batch-verified. Only direct (unstored)
    /// records qualify, because they are never relayed, so members need not agree on their validity.
    fn batchable<'a>(&self, datagram: &'a [u8]) -> Option<(PeerKey, &'a [u8], Signature)> {
        let (signed, &signature) = datagram.split_last_chunk().filter(|_| datagram.len() <= Message::MAX_BYTES)?;
        let (&id, mut rest) = signed.get(22..)?.split_first()?;
        let kind = A::TYPES.iter().find(|kind| kind.id == id)?;
        let is_batchable = (kind.authentication, kind.distribution) == (Authentication::Member, Distribution::Direct);
        take_key(&mut rest).filter(|_| is_batchable).map(|key| (PeerKey(key.0), signed, Signature(signature)))
    }
}

/// Decodes a datagram, and verifies the signature of an introduction or a puncture. The protocol verifies records.
///
/// # Errors
/// When the datagram must be dropped.
pub fn decode(community: CommunityId, from: SocketAddrV4, datagram: &[u8]) -> Result<Message, Dropped> {
    let mut rest = datagram;
    let Some([0, 2, named @ .., id]) = take::<23>(&mut rest) else { return Err(Dropped::Malformed) };
    match id {
        _ if rest.len() > Message::MAX_BYTES => Err(Dropped::Oversized),
        _ if named != community.0 => Err(Dropped::Unknown),
        OWN => match Message::decode(rest) {
            Ok(Message::IntroductionRequest(_) | Message::IntroductionResponse(_)) => Err(Dropped::Forged),
            Ok(Message::Puncture { .. } | Message::PunctureRequest { .. }) | Err(_) => Err(Dropped::Malformed),
            Ok(message) => Ok(message),
        },
        PUNCTURE_REQUEST | NEW_PUNCTURE_REQUEST => {
            fields(id, from, MemberKey::default(), rest).ok_or(Dropped::Malformed)
        }
        REQUEST | RESPONSE | PUNCTURE | NEW_REQUEST | NEW_RESPONSE | NEW_PUNCTURE => {
            let member = take_key(&mut rest).ok_or(Dropped::Malformed)?;
            let (rest, &signature) = rest.split_last_chunk().ok_or(Dropped::Malformed)?;
            let message = fields(id, from, member, rest).ok_or(Dropped::Malformed)?;
            let is_authentic = PeerKey(member.0).verify(&datagram[..datagram.len() - 64], &Signature(signature));
            if is_authentic { Ok(message) } else { Err(Dropped::Forged) }
        }
        _ => Ok(Message::Records(vec![datagram.into()])),
    }
}

/// Parses the fields of a peer discovery message, starting at its global time.
fn fields(id: u8, from: SocketAddrV4, member: MemberKey, mut rest: &[u8]) -> Option<Message> {
    take::<8>(&mut rest)?;
    let is_new_style = id <= NEW_REQUEST;
    let mut next = || take_address(&mut rest, is_new_style);
    // Reject loopback addresses from remote peers, and multicast or broadcast addresses from any peer.
    let is_usable = |peer: &PeerId| {
        let (ip, port) = (*address(*peer).ip(), address(*peer).port());
        let is_unicast = !(ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast());
        port != 0 && is_unicast && (from.ip().is_loopback() || !ip.is_loopback())
    };
    if matches!(id, PUNCTURE_REQUEST | NEW_PUNCTURE_REQUEST | PUNCTURE | NEW_PUNCTURE) {
        let (_, walker) = (next()?, next()?);
        return match (id, u16::from_be_bytes(take(&mut rest)?)) {
            (PUNCTURE | NEW_PUNCTURE, id) => Some(Message::Puncture { id }),
            (_, id) => is_usable(&walker).then_some(Message::PunctureRequest { id, walker }),
        };
    }
    let or_none = |peer| Some(peer).filter(is_usable).unwrap_or(NO_ADDRESS);
    let (destination, lan, _) = (next()?, or_none(next()?), next()?);
    let is_response = matches!(id, RESPONSE | NEW_RESPONSE);
    let introduced = match is_response.then(|| next().zip(next())) {
        Some(addresses) => addresses.map(|(lan, wan)| (or_none(lan), or_none(wan)))?,
        None => (NO_ADDRESS, NO_ADDRESS),
    };
    let introduced = match introduced {
        (NO_ADDRESS, NO_ADDRESS) => None,
        // pyipv8 only guesses the external address of a peer on its own network, so use the LAN address.
        (lan, wan) if wan == NO_ADDRESS || address(lan).ip() == from.ip() => Some([lan, lan]),
        (lan, wan) => Some([lan, wan]),
    };
    let (flags, id) = match take(&mut rest)? {
        [high, low, flags] if is_new_style => (if is_response { 0 } else { flags }, [high, low]),
        [flags, high, low] => (flags, [high, low]),
    };
    let summary = rest.strip_prefix(SUMMARY).and_then(|bytes| postcard::from_bytes::<Summary>(bytes).ok());
    let (id, is_symmetric) = (u16::from_be_bytes(id), flags & SYMMETRIC == SYMMETRIC);
    let introduction = Box::new(Introduction { id, member, destination, lan, is_symmetric, introduced, summary });
    Some(if is_response {
        Message::IntroductionResponse(introduction)
    } else {
        Message::IntroductionRequest(introduction)
    })
}

/// Parses an address. An IPv6 address is treated as absent.
fn take_address(bytes: &mut &[u8], has_type: bool) -> Option<PeerId> {
    match if has_type { take(bytes)? } else { [1] } {
        [1] => take(bytes).map(|[a, b, c, d, e, f]| PeerId::from_bytes([0, 0, a, b, c, d, e, f])),
        [3] => take::<18>(bytes).map(|_| NO_ADDRESS),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::board::Board;
    use crate::sync::Fingerprint;

    fn at(text: &str) -> PeerId {
        peer_id(text.parse().unwrap())
    }

    fn response(introduced: &str) -> Message {
        Message::IntroductionResponse(Box::new(Introduction {
            id: 0x1234,
            member: MemberKey(Identity::from_seed(&[1; 32]).key().0),
            destination: at("192.0.2.1:1"),
            lan: at("10.0.0.2:2"),
            is_symmetric: true,
            introduced: Some([at(introduced); 2]),
            summary: Some(Summary { time: 5, fingerprint: Fingerprint([6; 16]), cookie: 7 }),
        }))
    }

    fn encoded(message: Message) -> Vec<u8> {
        let (peer, to) = (CommunityPeer::new(Board), address(at("192.0.2.1:1")));
        Ipv8::new([10, 0, 0, 2].into()).encode(&peer, &Identity::from_seed(&[1; 32]), to, message)
    }

    fn decoded(datagram: &[u8]) -> Result<Message, Dropped> {
        decode(CommunityId::default(), address(at("192.0.2.2:2")), datagram)
    }

    #[test]
    fn messages_round_trip() {
        let walker = at("192.0.2.3:3");
        let records = Message::Records(vec!["one".into(), "two".into()]);
        for message in
            [response("192.0.2.3:3"), Message::PunctureRequest { id: 9, walker }, Message::Puncture { id: 9 }, records]
        {
            assert_eq!(decoded(&encoded(message.clone())), Ok(message));
        }
    }

    #[test]
    fn modified_or_unsigned_introductions_are_rejected() {
        let datagram = encoded(response("192.0.2.3:3"));
        for offset in 0..datagram.len() {
            let mut changed = datagram.clone();
            changed[offset] ^= 2;
            assert!(!matches!(decoded(&changed), Ok(Message::IntroductionResponse(_))), "byte {offset}");
            assert!(decoded(&datagram[..offset]).is_err(), "{offset} bytes");
        }
        let mut unsigned = header(CommunityId::default(), OWN);
        response("192.0.2.3:3").encode(&mut unsigned);
        assert_eq!(decoded(&unsigned), Err(Dropped::Forged));
        assert_eq!(decoded(&[&datagram[..], &[0; 3000]].concat()), Err(Dropped::Oversized));
    }

    #[test]
    fn a_remote_peer_cannot_introduce_loopback_or_broadcast_addresses() {
        for introduced in ["127.0.0.1:53", "255.255.255.255:9", "224.0.0.1:9", "192.0.2.3:0"] {
            let Ok(Message::IntroductionResponse(response)) = decoded(&encoded(response(introduced))) else { panic!() };
            assert_eq!(response.introduced, None, "{introduced}");
            assert!(decoded(&encoded(Message::PunctureRequest { id: 1, walker: at(introduced) })).is_err());
        }
    }
}
