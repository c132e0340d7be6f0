//! Finds two HTTP requests of a hand-written workload whose statements interleave, for the explanation of its failure.
//!
//! No packet says which request a statement belongs to. A service computes in almost no virtual time, so it belongs to
//! the request that has last got something to work on, unless another one has a transaction open on that connection.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use rumormill_kernel::net::Packet;
use rumormill_sim::subject::Passage;
use rumormill_supervisor::{Deployment, Supervised};

use super::footprint::Footprint;
use super::message::{Request, is_id_in_path, words};
use super::statement::{Decoder, is_http_request};
use super::tap::{Ends, Step};
use super::view::View;

/// A request that a service has received.
struct Served {
    host: u32,
    bytes: Vec<u8>,
    status: Option<u16>,
    /// The index of the passage that has last given it something to work on. It is `None` while it waits for a store,
    /// and after its reply.
    ready_since: Option<usize>,
    /// Its steps, each with the index of the store's answer.
    steps: Vec<(usize, Step)>,
}

#[derive(Default)]
struct Connection {
    decoder: Decoder,
    /// What the client has sent since the server last answered.
    unanswered: Vec<u8>,
    /// The request that the client has sent on it, and the one for which it has sent its last message.
    carried: Option<usize>,
    owner: Option<usize>,
    is_in_transaction: bool,
}

#[derive(Default)]
struct Listener {
    connections: BTreeMap<Ends, Connection>,
    requests: Vec<Served>,
}

/// Returns the lines that show the likeliest such pair, or none.
#[must_use]
pub fn interleaving(deployment: &Deployment, passages: &[Passage]) -> Vec<String> {
    let mut listener = Listener::default();
    for (index, passage) in passages.iter().enumerate() {
        if let Some(packet) = passage.message.downcast_ref::<Supervised>().packet() {
            listener.follow(index, passage, packet);
        }
    }
    let Some(pair) = likeliest_pair(&listener.requests) else { return Vec::new() };
    let [Some(first), Some(second)] = pair.map(Served::request) else { return Vec::new() };
    let mut steps = Vec::new();
    for (slot, served) in pair.into_iter().enumerate() {
        steps.extend(served.steps.iter().map(|(index, step)| (*index, Step { slot, ..step.clone() })));
    }
    steps.sort_by_key(|(index, _)| *index);
    let steps = Vec::from_iter(steps.into_iter().map(|(_, step)| step));

    let mut lines =
        vec![format!("These requests overlap at {}, and use the same data:", deployment.name_of(pair[0].host))];
    lines.extend(View(deployment).side_by_side([(&first, pair[0].status), (&second, pair[1].status)], &steps));
    lines
}

impl Listener {
    fn follow(&mut self, index: usize, passage: &Passage, packet: &Packet) {
        let outward = Ends::of(passage.from, passage.to, packet);
        if packet.is_connect() && !packet.is_retransmission() && !passage.is_arrival {
            self.connections.insert(outward, Connection::default());
        }
        let Some(data) = packet.new_data() else { return };
        if let Some(mut connection) = self.connections.remove(&outward) {
            if passage.is_arrival {
                self.reach_server(&mut connection, index, passage.to, data);
            } else {
                self.leave_client(&mut connection, passage.from, data);
            }
            self.connections.insert(outward, connection);
        } else if let Some(mut connection) = self.connections.remove(&outward.reversed()) {
            if !passage.is_arrival {
                self.leave_server(&mut connection, index, passage, data);
            } else if let Some(owner) = connection.owner.filter(|owner| self.requests[*owner].status.is_none()) {
                self.requests[owner].ready_since = Some(index);
            }
            self.connections.insert(outward.reversed(), connection);
        }
    }

    fn leave_client(&mut self, connection: &mut Connection, client: u32, data: &[u8]) {
        if connection.unanswered.is_empty() && !connection.is_in_transaction {
            let ready =
                self.requests.iter().enumerate().filter(|(_, it)| it.host == client && it.ready_since.is_some());
            connection.owner = ready.max_by_key(|(_, served)| served.ready_since).map(|(owner, _)| owner);
        }
        if let Some(owner) = connection.owner {
            self.requests[owner].ready_since = None;
        }
        connection.unanswered.extend_from_slice(data);
    }

    fn reach_server(&mut self, connection: &mut Connection, index: usize, host: u32, data: &[u8]) {
        if connection.carried.is_none() && is_http_request(data) {
            connection.carried = Some(self.requests.len());
            self.requests.push(Served { host, bytes: Vec::new(), status: None, ready_since: None, steps: Vec::new() });
        }
        if let Some(carried) = connection.carried {
            self.requests[carried].bytes.extend_from_slice(data);
            self.requests[carried].ready_since = Some(index);
        }
    }

    fn leave_server(&mut self, connection: &mut Connection, index: usize, passage: &Passage, data: &[u8]) {
        if let Some(carried) = connection.carried.take() {
            self.requests[carried].status = status_in(data);
            self.requests[carried].ready_since = None;
        }
        let sent = std::mem::take(&mut connection.unanswered);
        if sent.is_empty() {
            connection.decoder.greet(data);
            return;
        }
        let (statements, result) = connection.decoder.decode(&sent, data);
        let footprint = Footprint::of(&statements);
        let has_ended = footprint.commits || footprint.rolls_back;
        connection.is_in_transaction = (connection.is_in_transaction || footprint.begins) && !has_ended;
        if let Some(owner) = connection.owner
            && footprint.touches_data()
        {
            let step = Step { slot: 0, client: passage.to, server: passage.from, statements, result };
            self.requests[owner].steps.push((index, step));
        }
    }
}

/// Returns the status of a reply, of which `data` may be only the beginning.
fn status_in(data: &[u8]) -> Option<u16> {
    str::from_utf8(data.get(9..12)?).ok()?.parse().ok()
}

impl Served {
    fn request(&self) -> Option<Request> {
        Request::parse(SocketAddr::from(([0; 4], 0)), &self.bytes)
    }

    /// Returns what it reads and writes, as far as its statements are understood.
    fn footprint(&self) -> Footprint {
        let mut footprint = Footprint::default();
        for (_, step) in &self.steps {
            footprint.add(&Footprint::of(&step.statements));
        }
        Footprint { is_unknown: false, ..footprint }
    }

    /// Returns the words of its statements that may name an object.
    fn ids(&self) -> BTreeSet<String> {
        let texts = self.steps.iter().flat_map(|(_, step)| &step.statements).map(|statement| statement.text());
        let text = Vec::from_iter(texts).join(" ");
        words(&text).filter(|word| is_id_in_path(word)).map(String::from).collect()
    }
}

/// Returns a request that is interrupted by another one which writes its data. Of several, it is the last pair of those
/// whose statements have the most ids in common.
fn likeliest_pair(requests: &[Served]) -> Option<[&Served; 2]> {
    let footprints = Vec::from_iter(requests.iter().map(Served::footprint));
    let mut best = None;
    for (first, held) in requests.iter().enumerate() {
        let [(start, _), .., (end, _)] = held.steps[..] else { continue };
        for (second, other) in requests.iter().enumerate() {
            let interrupts = first != second && other.steps.iter().any(|(index, _)| (start..end).contains(index));
            if interrupts && footprints[second].affects(&footprints[first]) {
                let shared = held.ids().intersection(&other.ids()).count();
                best = best.max(Some((shared, end, first, second)));
            }
        }
    }
    let (.., first, second) = best?;
    let mut pair = [&requests[first], &requests[second]];
    pair.sort_by_key(|served| served.steps[0].0);
    Some(pair)
}
