//! Fuzzes IPv8's wire format and the community's records. Inputs are re-signed to get past signature checks.

use std::net::{Ipv4Addr, SocketAddrV4};

use rumormill::community::record::Draft;
use rumormill::community::sync::{Index, Query, Session};
use rumormill::community::workload::Workload;
use rumormill::community::{
    Application, CommunityId, CommunityPeer, Config, Master, Message, Missing, Permission, ipv8,
};
use rumormill_core::testing::{Effect, TestHost, TestPeer};
use rumormill_core::{Host as _, PeerId, Rng, Wire as _};
use rumormill_net::Identity;
use rumormill_net::node::datagram::Codec as _;

const SENDER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 1);

#[derive(Default)]
struct Passive;

impl Application for Passive {
    const TYPES: &'static [rumormill::community::MessageType] = Workload::TYPES;
}

type Peer = TestPeer<CommunityPeer<Passive>>;

fn member(number: u64) -> Peer {
    let config = Config::new(Passive::TYPES, Master::Peer(1)).expect("the types are valid");
    let mut peer = TestPeer::new(CommunityPeer::default(), config, PeerId(number), &[]);
    peer.start();
    peer
}

/// Delivers the input as a datagram to a member that has some records.
///
/// # Panics
/// When decoding or handling panics, or when a restart changes the member's active records.
pub fn community(datagram: &[u8]) {
    let mut peer = member(2);
    let id: CommunityId = peer.state.community.id();
    peer.message(PeerId(1), Message::Records(history().0.iter().map(|bytes| bytes[..].into()).collect()));
    // Sign the mutated packet again, so that it passes verification.
    let signed = &datagram[..datagram.len().saturating_sub(64)];
    let signatures = [TestHost::default().sign(PeerId(1), signed), Identity::from_seed(&[1; 32]).sign(signed)];
    for datagram in signatures.map(|signature| [signed, &signature.0].concat()).into_iter().chain([datagram.into()]) {
        if let Ok(message) = ipv8::decode(id, SENDER, &datagram) {
            assert_eq!(Message::decode(&encoded(&message)).ok().as_ref().unwrap_or(&message), &message);
            if let Message::SyncRequest { query, .. } = &message {
                query.answer(peer.state.community.database().index(), |_| 200);
            }
            peer.message(PeerId(1), message);
        }
    }
    peer.timer(());
    let before = std::mem::take(&mut peer.state).community.database().index().fingerprint();
    peer.start();
    assert_eq!(peer.state.community.database().index().fingerprint(), before);
}

fn encoded(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}

/// Returns encoded records of every kind, and the community's master member, which created them.
fn history() -> (Vec<Vec<u8>>, Peer) {
    let (mut master, mut records) = (member(1), Vec::new());
    master.activate(|peer, cx| {
        peer.act(cx, |_, member| {
            let own = member.community.key();
            records.extend((1..=6).filter_map(|kind| member.publish(kind, b"text").ok()));
            records.extend(member.authorize(own, 1, &Permission::ALL));
            records.extend(member.revoke(own, 2, &[Permission::Undo]));
            records.extend(member.set_public(1, true));
            records.extend(member.undo(&records[0].clone()));
            records.extend(member.request_signature(3, b"deal", PeerId(2), rumormill::community::MemberKey([2; 32])));
        });
    });
    (records.iter().map(|record| record.bytes().into()).collect(), master)
}

/// Returns the seed corpus: datagrams of every kind.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let ((mut datagrams, mut master), mut other) = (history(), member(2));
    let (id, key, index) = (master.state.community.id(), master.state.community.key(), Index::default());
    let twin = Draft { kind: &Passive::TYPES[3], members: &[key], time: 1, sequence: 0, payload: b"twin" };
    let twin = twin.sign(id, |bytes| master.host.sign(master.me, bytes));
    let sent = |effect| if let Effect::Send { message, .. } = effect { Some(message) } else { None };
    let mut messages: Vec<Message> = other.timer(()).into_iter().filter_map(sent).collect();
    messages.extend(master.message(other.me, messages[0].clone()).into_iter().filter_map(sent));
    // On receiving a conflicting record signed with its own key, the master replies with a proof of the conflict.
    messages.extend(master.message(other.me, Message::Records(vec![twin[..].into()])).into_iter().filter_map(sent));
    let queries =
        Session::new(1).next_query(&index).into_iter().chain([(0, Query::bloom(&index, 9, &mut Rng::new(1)))]);
    messages.extend(queries.map(|(id, query)| Message::SyncRequest { cookie: 1, id, query: query.into() }));
    messages.extend([
        Message::PunctureRequest { id: 1, walker: PeerId(0x7f00_0001_0002) },
        Message::Puncture { id: 1 },
        Message::Missing { cookie: 1, what: Missing::Sequence(key, 1, [1, 9]) },
        Message::Member(key),
        Message::Records(datagrams[..2].iter().map(|bytes| bytes[..].into()).collect()),
    ]);
    let (mut codec, identity) = (ipv8::Ipv8::new(Ipv4Addr::LOCALHOST), Identity::from_seed(&[1; 32]));
    datagrams.extend(messages.into_iter().map(|message| codec.encode(&master.state, &identity, SENDER, message)));
    datagrams
}
