//! Two registers on three servers, which both tools run. Each client writes at one server, and then reads at the next.

use std::fmt::Debug;
use std::hash::Hash;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The servers are the nodes from 0, and the clients follow.
pub const SERVERS: u8 = 3;

/// The value of a register that was never written.
pub const EMPTY: char = '\0';

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Message<M> {
    Put(u64, char),
    Get(u64),
    PutOk(u64),
    GetOk(u64, char),
    Internal(M),
}

use Message::{Get, GetOk, Internal, Put, PutOk};

pub type Outbox<M> = Vec<(u8, Message<M>)>;

pub trait Server: Copy + Debug + Default + Eq + Hash + Serialize + Send + Sync + 'static {
    type Internal: Copy + Debug + Ord + Hash + Serialize + DeserializeOwned + Send + Sync;

    fn handle(&mut self, me: u8, from: u8, message: Message<Self::Internal>, out: &mut Outbox<Self::Internal>);
}

fn tell_others<M: Copy>(me: u8, message: M, out: &mut Outbox<M>) {
    out.extend((0..SERVERS).filter(|server| *server != me).map(|server| (server, Internal(message))));
}

/// A request's id, its client and its value.
type Write = (u64, u8, char);

/// A counter, and a server as the tie-breaker.
type Version = (u8, u8);

/// Single-decree Paxos. A server proposes the first write it receives, and serves reads once a value is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Paxos {
    promised: Version,
    accepted: Option<(Version, Write)>,
    proposal: Option<Write>,
    promises: [Option<Option<(Version, Write)>>; SERVERS as usize],
    votes: [bool; SERVERS as usize],
    is_decided: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Phase {
    Prepare(Version),
    Promise(Version, Option<(Version, Write)>),
    Accept(Version, Write),
    Accepted(Version),
    Decided(Version, Write),
}

impl Server for Paxos {
    type Internal = Phase;

    fn handle(&mut self, me: u8, from: u8, message: Message<Phase>, out: &mut Outbox<Phase>) {
        match (message, self.proposal, self.accepted) {
            (Get(id), _, Some((_, write))) if self.is_decided => out.push((from, GetOk(id, write.2))),
            _ if self.is_decided => {}
            (Put(id, value), None, _) => {
                (self.promised, self.proposal) = ((self.promised.0 + 1, me), Some((id, from, value)));
                self.promises[usize::from(me)] = Some(self.accepted);
                tell_others(me, Phase::Prepare(self.promised), out);
            }
            (Internal(Phase::Prepare(ballot)), ..) if ballot > self.promised => {
                self.promised = ballot;
                out.push((from, Internal(Phase::Promise(ballot, self.accepted))));
            }
            (Internal(Phase::Promise(ballot, accepted)), Some(own), _) if ballot == self.promised => {
                self.promises[usize::from(from)] = Some(accepted);
                if self.promises.iter().flatten().count() == 2 {
                    let write = self.promises.iter().flatten().flatten().max().map_or(own, |highest| highest.1);
                    (self.proposal, self.accepted, self.votes[usize::from(me)]) =
                        (Some(write), Some((ballot, write)), true);
                    tell_others(me, Phase::Accept(ballot, write), out);
                }
            }
            (Internal(Phase::Accept(ballot, write)), ..) if ballot >= self.promised => {
                (self.promised, self.accepted) = (ballot, Some((ballot, write)));
                out.push((from, Internal(Phase::Accepted(ballot))));
            }
            (Internal(Phase::Accepted(ballot)), Some(write), _) if ballot == self.promised => {
                (self.votes[usize::from(from)], self.is_decided) = (true, true);
                tell_others(me, Phase::Decided(ballot, write), out);
                out.push((write.1, PutOk(write.0)));
            }
            (Internal(Phase::Decided(ballot, write)), ..) => {
                (self.promised, self.accepted, self.is_decided) = (ballot, Some((ballot, write)), true);
            }
            _ => {}
        }
    }
}

/// The ABD register. A server coordinates one operation at a time, and with one other server it has a majority.
/// A read writes back only to the server that has answered its query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Abd {
    copy: (Version, char),
    pending: Option<Pending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
struct Pending {
    id: u64,
    client: u8,
    written: Option<char>,
    /// The value that is being stored, once the query is over.
    storing: Option<char>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Quorum {
    Query(u64),
    Found(u64, (Version, char)),
    Store(u64, (Version, char)),
    Stored(u64),
}

impl Server for Abd {
    type Internal = Quorum;

    fn handle(&mut self, me: u8, from: u8, message: Message<Quorum>, out: &mut Outbox<Quorum>) {
        match (message, &mut self.pending) {
            (Put(id, _) | Get(id), None) => {
                let written = if let Put(_, value) = message { Some(value) } else { None };
                self.pending = Some(Pending { id, client: from, written, storing: None });
                tell_others(me, Quorum::Query(id), out);
            }
            (Internal(Quorum::Query(id)), _) => out.push((from, Internal(Quorum::Found(id, self.copy)))),
            (Internal(Quorum::Found(id, found)), Some(pending)) if pending.id == id && pending.storing.is_none() => {
                let newest = self.copy.max(found);
                self.copy = pending.written.map_or(newest, |value| ((newest.0.0 + 1, me), value));
                pending.storing = Some(self.copy.1);
                match pending.written {
                    Some(_) => tell_others(me, Quorum::Store(id, self.copy), out),
                    None => out.push((from, Internal(Quorum::Store(id, self.copy)))),
                }
            }
            (Internal(Quorum::Store(id, new)), _) => {
                self.copy = self.copy.max(new);
                out.push((from, Internal(Quorum::Stored(id))));
            }
            (Internal(Quorum::Stored(stored)), &mut Some(Pending { id, client, written, storing: Some(value) }))
                if id == stored =>
            {
                self.pending = None;
                out.push((client, if written.is_some() { PutOk(id) } else { GetOk(id, value) }));
            }
            _ => {}
        }
    }
}
