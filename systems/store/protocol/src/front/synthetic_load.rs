//! Synthetic clients. Each makes one call at a time, and may migrate to another front end with its session token.
//!
//! A client models an external user: its front end may crash, but the client remembers what it has seen and returns
//! with its token. Its state is therefore stored on the disk of its current front end.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rumormill_check::history::OperationId;
use rumormill_core::{Context, PeerId, Rng};
use serde::{Deserialize, Serialize};

use super::history::CallHistory;
use super::outbox::Outbox;
use super::session::Origin;
use super::{FrontEnd, Timer, index};
use crate::{
    Application, ClientCall, ClientMigration, Config, Indication, Load, Message, Op, OpOf, Order, SessionId, Store,
    Token, numbers,
};

/// The name of the progress target that counts the synthetic clients' completed calls.
pub(crate) const TARGET: &str = "answered";

/// Prefix of the disk keys under which the clients' states are stored.
const PREFIX: &[u8] = b"client/";

/// Generates a client's next operation: [`Workload::draw`](crate::Workload::draw).
pub(crate) type Draw<A> = fn(&mut Rng, SessionId, u64, f64, Range<u32>) -> OpOf<A>;

/// A front end's synthetic clients and its call history.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Clients<A: Application> {
    #[serde(skip)]
    draw: Draw<A>,
    /// Every client that is or was attached to this front end, by client number.
    all: BTreeMap<u32, Client>,
    /// Number of calls completed at this front end.
    #[serde(rename = "over")]
    completed: u64,
    #[serde(rename = "journal")]
    pub history: CallHistory<A>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Client {
    #[serde(rename = "place")]
    location: Location,
    /// Number of migrations so far.
    moves: u32,
    /// Number of calls that the client has made, across all front ends.
    asked: u32,
    /// Number of calls that the client has completed, across all front ends.
    #[serde(rename = "over")]
    completed: u32,
    /// The value of `completed` when the client migrated to this front end.
    arrived: u32,
    token: Token,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Location {
    /// The client is attached to this front end.
    Here,
    /// The client is migrating to another front end, which has not acknowledged the migration yet.
    Moving,
    /// Migrated to another front end.
    Gone,
}

impl<A: Application> Clients<A> {
    /// Returns the number of calls that this client has made.
    pub fn asked(&self, client: u32) -> u32 {
        self.all.get(&client).map_or(0, |client| client.asked)
    }

    /// Returns this front end's progress as (completed calls, completed plus remaining calls).
    fn progress(&self, load: &Load) -> (u64, u64) {
        let here = self.all.values().filter(|client| client.location != Location::Gone);
        let left: u64 = here.map(|client| u64::from(load.calls.saturating_sub(client.completed))).sum();
        (self.completed, self.completed + left)
    }
}

impl<A: Application> FrontEnd<A> {
    /// Attaches synthetic clients to this front end, if the configuration has a load.
    pub(crate) fn set_workload(&mut self, draw: Draw<A>) {
        let history = CallHistory::default();
        self.clients = Some(Box::new(Clients { draw, all: BTreeMap::new(), completed: 0, history }));
    }

    /// Starts the clients, or resumes them from disk.
    pub(super) fn start_clients(&mut self, cx: &mut Context<'_, Store<A>>) {
        let (Some(clients), Some(load)) = (&mut self.clients, &cx.config.load) else { return cx.done() };
        clients.history = CallHistory::read(cx);
        let mut found = Vec::new();
        cx.scan(PREFIX, |key, bytes| {
            let number = key.strip_prefix(PREFIX).and_then(|key| key.try_into().ok()).map(u32::from_be_bytes);
            found.extend(number.zip(postcard::from_bytes::<Client>(bytes).ok()));
        });
        clients.all.extend(found);
        let first = index(cx.config, self.seat) * load.clients + 1;
        let mut changed = Vec::new();
        for number in first..first + load.clients {
            clients.all.entry(number).or_insert_with(|| {
                changed.push(number);
                Client {
                    location: Location::Here,
                    moves: 0,
                    asked: 0,
                    completed: 0,
                    arrived: 0,
                    token: Token::default(),
                }
            });
        }
        for (&number, client) in &mut clients.all {
            if client.completed < client.asked {
                let call = OperationId { session: number.into(), number: client.asked.into() };
                match clients.history.entries().iter().rfind(|entry| entry.operation == call) {
                    // The call's completion may have been persisted before the crash without the client's token, so
                    // recover the label from the completion. A call that has no completion has an unknown outcome.
                    Some(entry) => entry.end.iter().for_each(|end| client.token.label.merge(&end.label)),
                    // A crash may also have persisted the call count but not the history entry. That call was not sent.
                    None => client.asked = client.completed,
                }
                client.completed = client.asked;
                changed.push(number);
            }
        }
        clients.completed = clients.history.of_clients();
        let numbers: Vec<(u32, Location, u32)> =
            clients.all.iter().map(|(&number, client)| (number, client.location, client.moves)).collect();
        for number in changed {
            self.write_client(cx, number);
        }
        for (number, location, moves) in numbers {
            match location {
                Location::Here => self.think(cx, number),
                Location::Moving => self.resend_migration(cx, number, moves),
                Location::Gone => {}
            }
        }
        self.report(cx);
    }

    /// Schedules a client's next call, or starts its migration.
    fn think(&mut self, cx: &mut Context<'_, Store<A>>, number: u32) {
        let (Some(clients), Some(load)) = (&mut self.clients, &cx.config.load) else { return };
        let Some(client) = clients.all.get_mut(&number) else { return };
        if client.completed >= load.calls {
            return;
        }
        if load.roam_after > 0 && client.completed.saturating_sub(client.arrived) >= load.roam_after {
            return self.start_migration(cx, number);
        }
        let asked = client.asked;
        let pause = cx.rng.between(Duration::ZERO, load.think * 2);
        cx.set_timer(pause, crate::Timer::FrontEnd(Timer::Think { client: number, asked }));
    }

    pub(super) fn make_client_call(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        number: u32,
        asked: u32,
    ) {
        let (Some(clients), Some(load)) = (&mut self.clients, &cx.config.load) else { return };
        let Some(client) = clients.all.get_mut(&number) else { return };
        if client.location != Location::Here
            || client.asked != asked
            || client.completed != asked
            || asked >= load.calls
        {
            return;
        }
        client.asked += 1;
        let name = SessionId(number.into());
        let is_immediate = cx.rng.chance(load.immediate);
        let keys = if is_immediate { load.immediate_keys() } else { 0..load.keys };
        let op = (clients.draw)(&mut cx.rng, name, client.asked.into(), load.updates, keys);
        let is_update = matches!(op, Op::Update(_));
        let order = match is_immediate {
            true => Order::Immediate,
            false if is_update && cx.rng.chance(load.forced) => Order::Forced,
            false => Order::Causal,
        };
        let client_call = ClientCall {
            ticket: 0,
            session: client.session(number),
            seen: client.token.clone().into_seen(),
            order,
            wait: order == Order::Immediate || cx.rng.chance(0.5),
            op,
            // Replicas would refuse retries older than the deduplication window δ.
            timeout: cx.config.delta,
        };
        self.write_client(cx, number);
        if let Some(index) = self.submit(cx, out, client_call, Origin::Client(number)) {
            self.advance_session(cx, out, index);
        }
    }

    /// Handles the completion of a client's call.
    pub(super) fn client_answered(&mut self, cx: &mut Context<'_, Store<A>>, number: u32, token: Token) {
        let Some(clients) = &mut self.clients else { return };
        let Some(client) = clients.all.get_mut(&number) else { return };
        client.completed = client.asked;
        client.token.label.merge(&token.label);
        client.token.time = client.token.time.max(token.time);
        clients.completed += 1;
        self.write_client(cx, number);
        self.think(cx, number);
        self.report(cx);
    }

    /// Migrates a client to the next front end. With only one front end, the client returns to it in a new session.
    fn start_migration(&mut self, cx: &mut Context<'_, Store<A>>, number: u32) {
        let Some(clients) = &mut self.clients else { return };
        let Some(client) = clients.all.get_mut(&number) else { return };
        let handle = client.session(number);
        client.moves += 1;
        let moves = client.moves;
        let is_alone = cx.config.front_ends < 2;
        client.location = if is_alone { Location::Here } else { Location::Moving };
        client.arrived = client.completed;
        if let Some(index) = self.sessions.index(handle)
            && let Some(session) = self.sessions.at(index)
        {
            // The client's last result is still being delivered, so close the session afterwards.
            session.closing = true;
        }
        self.write_client(cx, number);
        if is_alone { self.think(cx, number) } else { self.resend_migration(cx, number, moves) }
    }

    /// Resends a client's migration until the next front end acknowledges it.
    pub(super) fn resend_migration(&mut self, cx: &mut Context<'_, Store<A>>, number: u32, moves: u32) {
        let Some(clients) = &self.clients else { return };
        let Some(client) = clients.all.get(&number) else { return };
        if client.location != Location::Moving || client.moves != moves {
            return;
        }
        let Some(to) = next_front_end(cx, self.seat) else { return };
        let token = client.token.to_string();
        cx.send(
            to,
            Message::ClientMigration(ClientMigration { client: number, moves, calls: client.completed, token }),
        );
        cx.set_timer(cx.config.retry_after, crate::Timer::FrontEnd(Timer::Roam { client: number, moves }));
    }

    /// Handles a client that migrates here from another front end.
    pub(crate) fn on_migration(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, migration: ClientMigration) {
        let (Some(clients), Some(load)) = (&mut self.clients, &cx.config.load) else { return };
        let ClientMigration { client: number, moves, calls, token } = migration;
        let numbers = 1..=load.clients.saturating_mul(cx.config.front_ends);
        // A client makes at least one call before each migration.
        let is_valid = numbers.contains(&number) && moves <= calls && calls <= load.calls;
        let (true, Ok(token)) = (is_valid, token.parse::<Token>()) else {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "an unknown client" });
        };
        let is_newer = clients.all.get(&number).is_none_or(|known| known.moves < moves);
        if is_newer {
            let client =
                Client { location: Location::Here, moves, asked: calls, completed: calls, arrived: calls, token };
            clients.all.insert(number, client);
            self.write_client(cx, number);
            self.think(cx, number);
            self.report(cx);
        }
        cx.send(from, Message::Arrived { client: number, moves });
    }

    /// Handles the acknowledgement of a migration.
    pub(crate) fn on_arrived(&mut self, cx: &mut Context<'_, Store<A>>, number: u32, moves: u32) {
        let Some(clients) = &mut self.clients else { return };
        let client = clients.all.get_mut(&number);
        if let Some(client) = client.filter(|client| client.location == Location::Moving && client.moves == moves) {
            client.location = Location::Gone;
            self.write_client(cx, number);
            self.report(cx);
        }
    }

    fn write_client(&self, cx: &mut Context<'_, Store<A>>, number: u32) {
        let client = self.clients.as_ref().and_then(|clients| clients.all.get(&number));
        // Encoding numbers and lists of known length cannot fail.
        let bytes = client.and_then(|client| postcard::to_vec(client).ok()).unwrap_or_default();
        cx.persist(&[PREFIX, &number.to_be_bytes()].concat(), &bytes);
    }

    fn report(&self, cx: &mut Context<'_, Store<A>>) {
        let (Some(clients), Some(load)) = (&self.clients, &cx.config.load) else { return };
        let (completed, all) = clients.progress(load);
        cx.progress(TARGET, completed, all);
        if completed == all {
            cx.done();
        }
    }
}

impl Client {
    /// Returns the client's session id. Each migration begins a new session, which continues from the token.
    fn session(&self, number: u32) -> SessionId {
        SessionId(u128::from(self.moves) << 32 | u128::from(number))
    }
}

/// Returns the next front end, wrapping around.
fn next_front_end<A: Application>(cx: &Context<'_, Store<A>>, seat: rumormill_core::Seat) -> Option<PeerId> {
    let Config { replicas, front_ends, .. } = cx.config;
    let next = replicas + (index(cx.config, seat) + 1) % (*front_ends).max(1);
    numbers(cx, seat, replicas + front_ends).get(next as usize).copied()
}
