//! Chandy-Lamport snapshots of a running bank, with rollback recovery (Chandy, Lamport, TOCS 1985).
//!
//! Every peer keeps a balance in memory and sends money to the others. Peer 1 initiates snapshots. On its first marker,
//! a peer records its balance, then records each other channel until that channel's marker arrives. Only snapshots are
//! durable, so after a crash all peers roll back to the last complete one and continue on new channels.

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::channels::{Channels, Packet};
use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(40);
const RETRANSMIT_TICKS: u64 = 4;
const SNAPSHOT_TICKS: u64 = 12;
const BALANCE: u64 = 100;

pub struct Config {
    peers: u32,
    snapshots: u64,
    /// Injected bug: channel state is not recorded, so a snapshot misses the money in flight.
    ignores_channels: bool,
}

/// A snapshot's number, and the epoch in which it was taken. The default value denotes the initial state.
type Id = (u64, u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Transfer(u64),
    /// A snapshot marker. Also carries the id of the last complete snapshot, so that older ones can be deleted.
    Marker {
        id: Id,
        complete: Id,
    },
    /// Tells peer 1 that the sender's local snapshot is durable, and how much money that snapshot contains.
    Recorded {
        id: Id,
        money: u64,
    },
    /// Tells peer 1 that the sender has started a rollback.
    Recover,
    /// Tells the receiver which snapshot to restore. This is the first message on each channel in a new epoch.
    Restore(Id),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

/// A peer's local snapshot, including the state of its incoming channels.
#[derive(Clone, Serialize, Deserialize)]
struct Part {
    balance: u64,
    in_flight: Vec<u64>,
}

impl Part {
    fn money(&self) -> u64 {
        self.balance + self.in_flight.iter().sum::<u64>()
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Disk {
    epoch: u64,
    complete: Id,
    parts: Vec<(Id, Part)>,
}

/// The state that a rollback discards.
#[derive(Clone, Default, Serialize)]
struct Volatile {
    channels: Channels<Message>,
    /// `None` until the peer has restored a snapshot.
    balance: Option<u64>,
    /// The snapshot in progress, and the channels still awaiting a marker.
    recording: Option<(Id, Part, BTreeSet<PeerId>)>,
    /// At peer 1: the snapshot being collected, and the amount that each peer has reported.
    collecting: Option<(Id, BTreeMap<PeerId, u64>)>,
    /// The money sent minus the money received. Used by the property checks.
    outflow: i64,
}

#[derive(Clone, Default, Serialize)]
pub struct Snapshot {
    me: u32,
    ticks: u64,
    disk: Disk,
    state: Volatile,
    /// At peer 1: the total amount of money in the last complete snapshot.
    total: Option<u64>,
}

/// A request to roll the whole network back.
#[derive(Debug)]
pub struct Restore;

impl Protocol for Snapshot {
    type Config = Config;
    type Message = Packet<Message>;
    type Timer = ();
    type Request = Restore;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.show_requests(&[("restore", "Roll all peers back to the last snapshot")]);
        self.disk = cx.load(b"disk").unwrap_or_default();
        self.on_request(cx, Restore);
        self.report(cx);
        cx.set_timer(TICK, ());
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, Restore: Restore) {
        self.enter_epoch(cx, self.disk.epoch + 1);
        if self.me != 1 {
            self.send(cx, cx.peer_ids([1]), &Message::Recover);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.ticks += 1;
        if let (Some(balance), Some(&to)) = (&mut self.state.balance, cx.rng.choose(cx.neighbors)) {
            let amount = cx.rng.below(*balance / 4 + 1);
            *balance -= amount;
            self.state.outflow += amount as i64;
            cx.measure("balance", *balance);
            self.state.channels.send(cx, to, Message::Transfer(amount));
        }
        if self.me == 1 && self.state.collecting.is_none() && self.ticks.is_multiple_of(SNAPSHOT_TICKS) {
            let id = (self.disk.complete.0 + 1, self.disk.epoch);
            self.state.collecting = Some((id, BTreeMap::new()));
            cx.begin_operation(id.0, format_args!("snapshot {}", id.0));
            self.record(cx, id);
        }
        if self.ticks.is_multiple_of(RETRANSMIT_TICKS) {
            self.state.channels.retransmit(cx);
        }
        cx.set_timer(TICK, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, packet: Packet<Message>) {
        if packet.epoch() > self.disk.epoch {
            self.enter_epoch(cx, packet.epoch());
        }
        for message in self.state.channels.receive(cx, from, packet) {
            match message {
                Message::Transfer(amount) => self.credit(cx, from, amount),
                Message::Marker { id, complete } => self.on_marker(cx, from, id, complete),
                Message::Recorded { id, money } => self.collect(cx, from, id, money),
                Message::Restore(id) if self.state.balance.is_none() => self.restore(cx, id),
                Message::Restore(_) | Message::Recover => {}
            }
        }
    }
}

impl Snapshot {
    fn send(&mut self, cx: &mut Context<'_, Self>, peers: Vec<PeerId>, message: &Message) {
        peers.into_iter().for_each(|peer| self.state.channels.send(cx, peer, message.clone()));
    }

    fn credit(&mut self, cx: &Context<'_, Self>, from: PeerId, amount: u64) {
        self.state.balance = self.state.balance.map(|balance| balance + amount);
        self.state.outflow -= amount as i64;
        if let Some((_, part, open)) = &mut self.state.recording
            && open.contains(&from)
            && !cx.config.ignores_channels
        {
            part.in_flight.push(amount);
        }
    }

    /// Records the local balance, and sends a marker on every outgoing channel before any other message.
    fn record(&mut self, cx: &mut Context<'_, Self>, id: Id) {
        let part = Part { balance: self.state.balance.unwrap_or(0), in_flight: Vec::new() };
        self.state.recording = Some((id, part, cx.neighbors.iter().copied().collect()));
        self.send(cx, cx.neighbors.to_vec(), &Message::Marker { id, complete: self.disk.complete });
        cx.show_role("recording", format_args!("snapshot {}", id.0));
    }

    fn on_marker(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: Id, complete: Id) {
        if self.state.recording.is_none() {
            self.disk.complete = complete;
            self.record(cx, id);
        }
        let closes_last = |(_, _, open): &mut (Id, Part, BTreeSet<PeerId>)| open.remove(&from) && open.is_empty();
        let Some((id, part, _)) = self.state.recording.take_if(closes_last) else { return };
        cx.show_role("", "");
        cx.show_cell("Last snapshot", "balance", part.balance);
        cx.show_cell("Last snapshot", "in flight", part.money() - part.balance);
        self.send(cx, cx.peer_ids([1]), &Message::Recorded { id, money: part.money() });
        self.disk.parts.retain(|(kept, _)| *kept == complete);
        self.disk.parts.push((id, part));
        cx.save(b"disk", &self.disk);
    }

    fn collect(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: Id, money: u64) {
        let is_last = |(_, reports): &mut (Id, BTreeMap<PeerId, u64>)| {
            reports.insert(from, money);
            reports.len() == cx.config.peers as usize
        };
        let Some((_, reports)) = self.state.collecting.take_if(is_last) else { return };
        let total = *self.total.insert(reports.values().sum());
        self.disk.complete = id;
        cx.save(b"disk", &self.disk);
        cx.end_operation(id.0, format_args!("{total} in total"));
        self.report(cx);
    }

    /// Discards the volatile state. Only peer 1 knows which snapshot to restore, so the others wait for a `Restore`.
    fn enter_epoch(&mut self, cx: &mut Context<'_, Self>, epoch: u64) {
        if let Some((id, _)) = self.state.collecting {
            cx.fail_operation(id.0, "rolled back");
        }
        self.disk.epoch = epoch;
        cx.save(b"disk", &self.disk);
        self.state = Volatile { channels: Channels::new(epoch), ..Volatile::default() };
        if self.me == 1 {
            self.restore(cx, self.disk.complete);
        }
    }

    /// Restores the recorded balance, and redelivers the messages recorded as in flight.
    fn restore(&mut self, cx: &mut Context<'_, Self>, id: Id) {
        self.state.balance = Some(match self.disk.parts.iter().find(|(kept, _)| *kept == id) {
            Some((_, part)) => {
                cx.reach("a snapshot is restored");
                part.money()
            }
            None if id == Id::default() => BALANCE,
            None => return cx.halt(format_args!("snapshot {} is not on the disk", id.0)),
        });
        cx.show_role("", format_args!("restored snapshot {}", id.0));
        self.send(cx, cx.neighbors.to_vec(), &Message::Restore(id));
    }

    fn report(&self, cx: &mut Context<'_, Self>) {
        if self.me == 1 {
            cx.progress("snapshots", self.disk.complete.0, cx.config.snapshots);
        }
        if self.me != 1 || self.disk.complete.0 >= cx.config.snapshots {
            cx.done();
        }
    }
}

fn snapshots_are_consistent(peer: &Peer<'_, Snapshot>) -> Result<(), String> {
    let expected = BALANCE * u64::from(peer.seat.peers);
    let wrong = peer.state.total.filter(|total| *total != expected);
    wrong.map_or(Ok(()), |total| {
        Err(format!("snapshot {} has {total} in total, not {expected}", peer.state.disk.complete.0))
    })
}

/// Checks the total amount of money. Holds vacuously unless all peers are up and in the same epoch.
fn money_is_conserved(world: &World<'_, Snapshot>) -> Result<(), String> {
    let epoch = world.all().map(|peer| peer.state.disk.epoch).max();
    let money = world.all().map(|Peer { state: Snapshot { disk, state, .. }, is_up, .. }| {
        state.balance.filter(|_| is_up && Some(disk.epoch) == epoch).map(|balance| balance as i64 + state.outflow)
    });
    let expected = BALANCE as i64 * i64::from(world.count());
    let wrong = money.sum::<Option<i64>>().filter(|total| *total != expected);
    wrong.map_or(Ok(()), |total| Err(format!("the bank has {total}, not {expected}")))
}

impl Launch for Snapshot {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            peers: parameters::count(parameters, "peers", 4, 2..=100)? as u32,
            snapshots: parameters::count(parameters, "snapshots", 4, 1..=100)?,
            ignores_channels: parameters::choice(parameters, "bug", &[((), "ignores-channels")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { me: seat.peerid, ..Self::default() }
    }

    fn request(text: &str) -> Option<Restore> {
        (text == "restore").then_some(Restore)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::always_each(
                "snapshots_are_consistent",
                "every snapshot has all the money",
                snapshots_are_consistent,
            ),
            Property::always("money_is_conserved", "a rollback creates and destroys no money", money_is_conserved),
        ]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        vec![Coverage::reachable("a snapshot is restored")]
    }
}
