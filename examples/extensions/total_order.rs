//! Total-order broadcast in three ways: Lamport's queue (1978), a fixed sequencer, and ISIS (Birman, Joseph, 1987).
//!
//! All three keep pending operations in a queue that is sorted by priority, and differ in how they agree on priorities.
//! They assume reliable FIFO channels and no crashes.

use std::collections::BTreeMap;

use rumormill::core::channels::{Channels, Packet};
use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

const RETRANSMIT_EVERY: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Algorithm {
    /// The priority is the sender's timestamp. An operation is stable once every peer has sent an equal or later one.
    Lamport,
    /// Peer 1 numbers the operations.
    Sequencer,
    /// Every peer proposes a priority, and the sender announces the greatest.
    Isis,
}

const ALGORITHMS: [(Algorithm, &str); 3] =
    [(Algorithm::Lamport, "lamport"), (Algorithm::Sequencer, "sequencer"), (Algorithm::Isis, "isis")];

pub struct Config {
    peers: u32,
    algorithm: Algorithm,
    operations: u32,
    /// Injected bug: operations of equal priority are delivered in arrival order.
    lacks_tie_break: bool,
}

/// An operation id: the sender's peer number and its sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Operation(u32, u32);

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// An operation, and the sender's logical time.
    Data(Operation, u64),
    /// In Lamport's algorithm, acknowledges an operation with the sender's logical time.
    Ack(u64),
    /// ISIS: a proposed priority.
    Propose(Operation, u64),
    /// An operation's final priority, in the ISIS and sequencer algorithms.
    Order(Operation, u64),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Debug)]
pub enum Timer {
    Submit,
    Retransmit,
}

#[derive(Clone, Serialize)]
struct Pending {
    operation: Operation,
    priority: u64,
    is_final: bool,
}

#[derive(Clone, Default, Serialize)]
pub struct TotalOrder {
    me: u32,
    channels: Channels<Message>,
    clock: u64,
    submitted: u32,
    queue: Vec<Pending>,
    /// In Lamport's algorithm, the latest logical time received from each peer.
    latest: BTreeMap<u32, u64>,
    /// ISIS: the priorities proposed for this peer's own operations, by sequence number.
    proposals: BTreeMap<u32, Vec<u64>>,
    log: Vec<Operation>,
    /// The number of messages sent to other peers, excluding channel acknowledgements and retransmissions.
    sent: u64,
}

impl Protocol for TotalOrder {
    type Config = Config;
    type Message = Packet<Message>;
    type Timer = Timer;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let is_sequencer = cx.config.algorithm == Algorithm::Sequencer && self.me == 1;
        cx.show_role(if is_sequencer { "sequencer" } else { "" }, "");
        cx.set_timer(Duration::from_millis(10), Timer::Submit);
        cx.set_timer(RETRANSMIT_EVERY, Timer::Retransmit);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Submit if self.submitted < cx.config.operations => {
                self.submit(cx);
                let pause = cx.rng.between(Duration::ZERO, Duration::from_millis(300));
                cx.set_timer(pause, Timer::Submit);
            }
            Timer::Submit => {}
            Timer::Retransmit => {
                self.channels.retransmit(cx);
                cx.set_timer(RETRANSMIT_EVERY, Timer::Retransmit);
            }
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, packet: Packet<Message>) {
        let Some(sender) = cx.peer_number(from) else { return };
        for message in self.channels.receive(cx, from, packet) {
            self.handle(cx, sender, message);
            self.deliver_stable(cx);
        }
    }
}

impl TotalOrder {
    fn send(&mut self, cx: &mut Context<'_, Self>, to: impl IntoIterator<Item = u32>, message: &Message) {
        for peer in cx.peer_ids(to) {
            self.sent += u64::from(peer != cx.me);
            self.channels.send(cx, peer, message.clone());
        }
    }

    fn submit(&mut self, cx: &mut Context<'_, Self>) {
        self.submitted += 1;
        let operation = Operation(self.me, self.submitted);
        cx.begin_operation(self.submitted.into(), format_args!("broadcast {operation}"));
        self.clock += u64::from(cx.config.algorithm == Algorithm::Lamport);
        let last = if cx.config.algorithm == Algorithm::Sequencer { 1 } else { cx.config.peers };
        self.send(cx, 1..=last, &Message::Data(operation, self.clock));
    }

    fn handle(&mut self, cx: &mut Context<'_, Self>, from: u32, message: Message) {
        let everyone = 1..=cx.config.peers;
        match (message, cx.config.algorithm) {
            (Message::Data(operation, time), Algorithm::Lamport) => {
                self.latest.insert(from, time);
                self.clock = self.clock.max(time);
                self.queue.push(Pending { operation, priority: time, is_final: true });
                if from != self.me {
                    self.send(cx, everyone, &Message::Ack(self.clock));
                }
            }
            (Message::Ack(time), _) => _ = self.latest.insert(from, time),
            (Message::Data(operation, _), Algorithm::Sequencer) => {
                self.clock += 1;
                self.send(cx, everyone, &Message::Order(operation, self.clock));
            }
            (Message::Data(operation, _), Algorithm::Isis) => {
                self.clock += 1;
                self.queue.push(Pending { operation, priority: self.clock, is_final: false });
                self.send(cx, [from], &Message::Propose(operation, self.clock));
            }
            (Message::Propose(operation, priority), _) => {
                let proposals = self.proposals.entry(operation.1).or_default();
                proposals.push(priority);
                if proposals.len() == cx.config.peers as usize {
                    let agreed = self.proposals.remove(&operation.1).into_iter().flatten().fold(0, u64::max);
                    self.send(cx, everyone, &Message::Order(operation, agreed));
                }
            }
            (Message::Order(operation, priority), _) => {
                self.clock = self.clock.max(priority);
                self.queue.retain(|pending| pending.operation != operation);
                self.queue.push(Pending { operation, priority, is_final: true });
            }
        }
    }

    /// Delivers operations from the head of the queue while they are stable: no other can be ordered before them.
    fn deliver_stable(&mut self, cx: &mut Context<'_, Self>) {
        let config = cx.config;
        self.queue.sort_by_key(|pending| (pending.priority, (!config.lacks_tie_break).then_some(pending.operation)));
        let horizon = match config.algorithm {
            Algorithm::Lamport => {
                (1..=config.peers).map(|peer| *self.latest.get(&peer).unwrap_or(&0)).fold(u64::MAX, u64::min)
            }
            _ => u64::MAX,
        };
        let stable = self.queue.iter().take_while(|pending| pending.is_final && pending.priority <= horizon).count();
        if stable == 0 {
            return;
        }
        for Pending { operation, .. } in self.queue.drain(..stable) {
            self.log.push(operation);
            if operation.0 == self.me {
                cx.end_operation(operation.1.into(), format_args!("position {}", self.log.len()));
            }
        }
        let (length, total) = (self.log.len() as u64, u64::from(config.peers * config.operations));
        cx.show_log("Delivery order", 1..=length, length, |index| self.log[index as usize - 1]);
        cx.measure("messages per operation", self.sent / u64::from(self.submitted.max(1)));
        cx.progress("delivered", length, total);
        if length == total {
            cx.done();
        }
    }
}

/// Checks that all peers deliver in the same order. `longest` is the longest log seen in the run.
fn one_order(
    longest: &mut Vec<Operation>,
    peer: &Peer<'_, TotalOrder>,
    _: &World<'_, TotalOrder>,
) -> Result<(), String> {
    let log = &peer.state.log;
    if let Some((index, (own, other))) = log.iter().zip(&*longest).enumerate().find(|(_, (own, other))| own != other) {
        return Err(format!("it delivered {own} at position {}, where another peer delivered {other}", index + 1));
    }
    longest.extend(log.iter().skip(longest.len()));
    Ok(())
}

fn cost_matches_formula(world: &World<'_, TotalOrder>) -> Result<(), String> {
    let (n, each) = (u64::from(world.count()), u64::from(world.config.operations));
    let expected = match world.config.algorithm {
        Algorithm::Lamport => n * each * n * (n - 1),
        // The sequencer does not send its own operations to itself.
        Algorithm::Sequencer => n * each * n - each,
        Algorithm::Isis => n * each * 3 * (n - 1),
    };
    let sent: u64 = world.all().map(|peer| peer.state.sent).sum();
    if sent == expected { Ok(()) } else { Err(format!("{} operations took {sent} messages, not {expected}", n * each)) }
}

impl Launch for TotalOrder {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            peers: parameters::count(parameters, "peers", 4, 1..=50)? as u32,
            algorithm: parameters::choice(parameters, "algorithm", &ALGORITHMS)?.unwrap_or(Algorithm::Lamport),
            operations: parameters::count(parameters, "operations", 8, 1..=200)? as u32,
            lacks_tie_break: parameters::choice(parameters, "bug", &[((), "no-tie-break")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { me: seat.peerid, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::incremental("one_order", "all peers deliver in the same order", one_order),
            Property::eventually(
                "cost_matches_formula",
                "an operation takes N(N-1), N or 3(N-1) messages",
                cost_matches_formula,
            ),
        ]
    }
}
