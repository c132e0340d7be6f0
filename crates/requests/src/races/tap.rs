//! Follows all TCP connections of a run: it records the tests' requests with their steps, and holds up one step.
//!
//! A *step* is one exchange with a store or another service that a request causes. A step is held by losing its reply,
//! which TCP sends again. A stalled thread would also stop the other requests of a server such as Node.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Duration;
use rumormill_core::facts::{Site, SiteKind};
use rumormill_core::plan::{SiteSet, Strike};
use rumormill_kernel::net::Packet;

use super::statement::{Decoder, Statement, is_http_request};

/// How long a step is held while nothing else happens. That is shorter than the usual timeouts of a store's clients.
pub(super) const HOLD_MAX: Duration = Duration::from_millis(500);

/// The system calls after which another thread may use a file.
const FILE_CALLS: [&str; 3] = [", fcntl", ", flock", ", close"];

/// Which of a scenario's two requests something belongs to: 0 or 1.
pub(super) type Slot = usize;

#[derive(Clone)]
pub(super) struct Step {
    pub slot: Slot,
    /// The host that asks, and the one that answers. For a file, they are the same.
    pub client: u32,
    pub server: u32,
    pub statements: Vec<Statement>,
    pub result: String,
}

/// One request of the tests, as bytes.
#[derive(Clone)]
pub(super) struct Exchange {
    pub ends: Ends,
    pub is_v6: bool,
    pub request: Vec<u8>,
    pub reply: Vec<u8>,
    pub steps: Vec<Step>,
}

/// The host and the port of each end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ends {
    client: (u32, u16),
    pub server: (u32, u16),
}

impl Ends {
    /// Returns them as they are if the client has sent this packet.
    pub fn of(from: u32, to: u32, packet: &Packet) -> Self {
        let (source, destination) = packet.ports();
        Self { client: (from, source), server: (to, destination) }
    }

    pub const fn reversed(self) -> Self {
        Self { client: self.server, server: self.client }
    }
}

/// What the client's latest message on a connection belongs to.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Purpose {
    #[default]
    Background,
    /// The exchange with this index.
    Test(usize),
    Step(Slot),
    /// The connection is one of our own client.
    Own,
    /// The tests are cut off at this request.
    Cut,
}

#[derive(Default)]
struct Connection {
    purpose: Purpose,
    /// What the client has sent since the server last answered.
    unanswered: Vec<u8>,
    decoder: Decoder,
    /// The request whose step it has last carried.
    slot: Option<Slot>,
}

#[derive(Default)]
pub(super) struct Tap {
    connections: BTreeMap<Ends, Connection>,
    /// The host of the tests, while they run.
    tester: Option<u32>,
    /// The number of requests that they may send.
    limit: usize,
    pub exchanges: Vec<Exchange>,
    /// The exchange that has no reply yet.
    open_exchange: Option<usize>,
    /// The beginning of the request at which the tests have been cut off.
    pub cut_request: Option<Vec<u8>>,
    /// The ports from which our own client is about to connect.
    own_ports: BTreeSet<u16>,
    /// The hosts that work for the requests in flight.
    involved: BTreeSet<u32>,
    watch: Option<Watch>,
    held: Option<Ends>,
    /// The connection of the held reply, until that arrives. After the release, it still waits for its retransmission.
    delayed: Option<Ends>,
}

/// Follows the requests of our own client.
#[derive(Default)]
pub(super) struct Watch {
    /// The number of the step to hold, from 1. None is held with 0.
    pub hold: usize,
    /// Whether the accesses of files count as steps.
    pub has_files: bool,
    pub steps: Vec<Step>,
    /// The one request that can go on. If both can, a step belongs to the request that has last used its connection.
    pub running: Option<Slot>,
}

impl Tap {
    /// Begins to record the tests, which may send `limit` requests.
    pub fn start_tests(&mut self, tester: u32, limit: usize) {
        self.tester = Some(tester);
        self.limit = limit;
    }

    pub fn start_watch(&mut self, hold: usize, has_files: bool) {
        self.involved.clear();
        self.delayed = None;
        self.watch = Some(Watch { hold, has_files, steps: Vec::new(), running: Some(0) });
    }

    pub fn end_watch(&mut self) -> Vec<Step> {
        self.watch.take().unwrap_or_default().steps
    }

    /// Whether the step to hold has come.
    pub fn has_held(&self) -> bool {
        self.watch.as_ref().is_some_and(|watch| (1..=watch.steps.len()).contains(&watch.hold))
    }

    pub fn watched_steps(&self) -> usize {
        self.watch.as_ref().map_or(0, |watch| watch.steps.len())
    }

    pub fn set_running(&mut self, running: Option<Slot>) {
        if let Some(watch) = &mut self.watch {
            watch.running = running;
        }
    }

    /// Whether the reply of the held step has yet to arrive.
    pub fn is_reply_delayed(&self) -> bool {
        self.delayed.is_some()
    }

    pub fn release(&mut self) {
        self.held = None;
    }

    /// Marks a packet that our own client is about to send.
    pub fn claim(&mut self, packet: &Packet) {
        if packet.is_connect() {
            self.own_ports.insert(packet.ports().0);
        }
    }

    /// Whether a packet goes to our own client.
    pub fn is_for_own_client(&self, from: u32, to: u32, packet: &Packet) -> bool {
        let connection = self.connections.get(&Ends::of(from, to, packet).reversed());
        connection.is_some_and(|connection| connection.purpose == Purpose::Own)
    }

    /// Takes in a packet, and returns whether it arrives.
    pub fn passes(&mut self, from: u32, to: u32, packet: &mut Packet) -> bool {
        let outward = Ends::of(from, to, packet);
        let inward = outward.reversed();
        if packet.is_connect() && !packet.is_retransmission() {
            let purpose = if self.own_ports.remove(&outward.client.1) { Purpose::Own } else { Purpose::Background };
            self.connections.insert(outward, Connection { purpose, ..Connection::default() });
        } else if let Some(mut connection) = self.connections.remove(&outward) {
            self.follow_client(&mut connection, outward, packet);
            self.connections.insert(outward, connection);
        } else if let Some(mut connection) = self.connections.remove(&inward) {
            if let Some(data) = packet.new_data() {
                self.follow_server(&mut connection, inward, data);
            }
            self.connections.insert(inward, connection);
            if packet.has_data() {
                if self.held == Some(inward) {
                    return false;
                }
                self.delayed.take_if(|delayed| *delayed == inward);
            }
        }
        true
    }

    fn follow_client(&mut self, connection: &mut Connection, ends: Ends, packet: &mut Packet) {
        if let Some(data) = packet.new_data() {
            if connection.unanswered.is_empty() && !matches!(connection.purpose, Purpose::Own | Purpose::Cut) {
                connection.purpose = self.purpose_of(connection, ends, data, packet.is_v6());
            }
            match connection.purpose {
                Purpose::Test(index) => self.exchanges[index].request.extend_from_slice(data),
                Purpose::Step(_) | Purpose::Own => _ = self.involved.insert(ends.server.0),
                Purpose::Background | Purpose::Cut => {}
            }
            connection.unanswered.extend_from_slice(data);
        }
        match connection.purpose {
            // A server with one worker would wait for the lost request for ever.
            Purpose::Cut => packet.turn_into_reset(),
            Purpose::Test(index) if packet.is_close() => self.end_exchange(index),
            _ => {}
        }
    }

    /// Decides what a client's new message belongs to.
    fn purpose_of(&mut self, connection: &mut Connection, ends: Ends, data: &[u8], is_v6: bool) -> Purpose {
        let (client, _) = ends.client;
        let is_in_flight = self.open_exchange.is_some() || self.watch.is_some();
        if is_in_flight && self.involved.contains(&client) {
            let running = self.watch.as_ref().and_then(|watch| watch.running);
            return Purpose::Step(*connection.slot.insert(running.or(connection.slot).unwrap_or(0)));
        }
        if self.tester != Some(client) || !is_http_request(data) {
            return Purpose::Background;
        }
        if self.exchanges.len() == self.limit {
            self.tester = None;
            self.open_exchange = None;
            self.cut_request = Some(data.into());
            return Purpose::Cut;
        }
        let index = self.exchanges.len();
        self.exchanges.push(Exchange { ends, is_v6, request: Vec::new(), reply: Vec::new(), steps: Vec::new() });
        self.open_exchange = Some(index);
        self.involved = [ends.server.0].into();
        Purpose::Test(index)
    }

    fn end_exchange(&mut self, index: usize) {
        self.open_exchange.take_if(|open| *open == index);
    }

    fn follow_server(&mut self, connection: &mut Connection, ends: Ends, data: &[u8]) {
        let sent = std::mem::take(&mut connection.unanswered);
        match connection.purpose {
            Purpose::Own | Purpose::Cut => {}
            Purpose::Test(index) => {
                self.exchanges[index].reply.extend_from_slice(data);
                self.end_exchange(index);
            }
            _ if sent.is_empty() => connection.decoder.greet(data),
            // A later step may use a statement that is prepared here.
            Purpose::Background => _ = connection.decoder.decode(&sent, data),
            Purpose::Step(slot) => {
                let (statements, result) = connection.decoder.decode(&sent, data);
                if self.add_step(Step { slot, client: ends.client.0, server: ends.server.0, statements, result }) {
                    self.held = Some(ends);
                    self.delayed = Some(ends);
                }
            }
        }
    }

    /// Records a step, and returns whether it is the one to hold. Messages without a statement, such as those that open
    /// a pool's next connection, are no steps, since they differ from run to run.
    fn add_step(&mut self, step: Step) -> bool {
        if step.statements.is_empty() {
            return false;
        }
        if let Some(watch) = &mut self.watch {
            watch.steps.push(step);
            return watch.steps.len() == watch.hold;
        }
        if let Some(index) = self.open_exchange {
            self.exchanges[index].steps.push(step);
        }
        false
    }

    pub fn watched_sites(&self, host: u32) -> SiteSet {
        if self.watch.as_ref().is_some_and(|watch| watch.has_files) && self.involved.contains(&host) {
            SiteSet::new(&[SiteKind::Call, SiteKind::Write, SiteKind::Metadata], u64::MAX)
        } else {
            SiteSet::default()
        }
    }

    /// Takes in a host's visit of a watched site, and returns the strike that holds it.
    pub fn visit_site(&mut self, host: u32, site: &Site) -> Option<Strike> {
        let name = site.to_string();
        let statement = match site.kind() {
            SiteKind::Call if FILE_CALLS.iter().any(|call| name.ends_with(call)) => Statement::FileAccess,
            SiteKind::Call => return None,
            _ => Statement::FileChange(name.trim_start_matches("after ").into()),
        };
        let slot = self.watch.as_ref()?.running.unwrap_or(0);
        let step = Step { slot, client: host, server: host, statements: vec![statement], result: String::new() };
        if self.add_step(step) { Some(Strike::Stall(HOLD_MAX)) } else { None }
    }
}
