//! Replicas under faults, over many seeds: acknowledged updates survive, reads are monotonic, no update is executed
//! twice or before its dependencies, all replicas converge, and logs and call tables drain.

mod client;
#[path = "../../../protocol/src/replica/tests/ledger.rs"]
mod ledger;
mod load;

use std::time::Duration;

use client::Client;
use ledger::Ledger;
use rumormill_core::plan::{DiskFate, Fault, FaultKind, Nemesis, Peers, Plan, Timed};
use rumormill_core::{
    Context, Instant, Launch, Outcome, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Stacks, Topology,
};
use rumormill_sim::{Settings, Simulation, StopRule};
use rumormill_store_protocol::{
    self as store, Ack, Application, CallId, Changed, Config, HlcTimestamp, InjectedBug, Message, PartError, Store,
};

/// A replica, or a client that calls replicas directly.
#[derive(Debug)]
enum Peer {
    Replica(Store<Ledger>),
    Client(Box<Client>),
}

#[derive(Clone, Debug)]
enum Timer {
    Store(store::Timer),
    /// Make the next call.
    Next,
    /// Retry the current call.
    Again {
        number: u64,
        tries: u32,
    },
}

#[derive(Clone, Debug)]
struct World {
    store: Config,
    calls: u32,
}

impl Stacks<Store<Ledger>> for Peer {
    const DISK_PREFIX: &'static str = "";

    fn config(config: &World) -> &Config {
        &config.store
    }

    fn message(inner: Message<Ledger>) -> Message<Ledger> {
        inner
    }

    fn timer(inner: store::Timer) -> Timer {
        Timer::Store(inner)
    }
}

impl Protocol for Peer {
    type Config = World;
    type Message = Message<Ledger>;
    type Timer = Timer;
    type Request = store::Request<Ledger>;
    type Indication = store::Indication<Ledger>;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        match self {
            Self::Replica(replica) => activate_replica(cx, |cx| replica.on_start(cx)),
            Self::Client(_) => cx.set_timer(Duration::from_millis(cx.me.0 * 3), Timer::Next),
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message<Ledger>) {
        match (self, message) {
            (Self::Replica(replica), message) => activate_replica(cx, |cx| replica.on_message(cx, from, message)),
            (Self::Client(client), Message::Replies(replies)) => client.take(cx, replies),
            // A replica that lost its disk sends its join request to every peer.
            (Self::Client(_), Message::Consensus(_)) => {}
            (Self::Client(_), message) => panic!("a client got {message:?}"),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Replica(replica), Timer::Store(timer)) => activate_replica(cx, |cx| replica.on_timer(cx, timer)),
            (Self::Client(client), Timer::Next) => client.next(cx),
            (Self::Client(client), Timer::Again { number, tries }) => client.wake(cx, number, tries),
            (_, timer) => panic!("a timer for another role: {timer:?}"),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: store::Request<Ledger>) {
        if let Self::Replica(replica) = self {
            activate_replica(cx, |cx| replica.on_request(cx, request));
        }
    }
}

/// Runs an event handler of a replica, and asserts that it reports no misbehaving peer.
fn activate_replica(cx: &mut Context<'_, Peer>, activate: impl FnOnce(&mut Context<'_, Store<Ledger>>)) {
    for indication in cx.embed::<Store<Ledger>>(activate) {
        assert!(!matches!(indication, store::Indication::Misbehaved { .. }), "{indication:?}");
        cx.indicate(indication);
    }
}

impl Launch for Peer {
    fn config(_: &Parameters) -> Result<World, ParameterError> {
        Err(ParameterError::Missing { name: "all".into() })
    }

    fn peer(config: &World, seat: Seat) -> Self {
        if seat.peerid <= config.store.replicas {
            Self::Replica(Store::new(&config.store, seat))
        } else {
            Self::Client(Box::new(Client::new(seat.peerid, config.store.replicas, config.calls)))
        }
    }
}

#[derive(Clone, Debug)]
struct Case {
    seed: u64,
    replicas: u32,
    ack: Ack,
    restarts: Restarts,
    skew: bool,
    bug: Option<InjectedBug>,
}

/// What happens to a replica's disk when it crashes.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Restarts {
    /// No replica crashes.
    None,
    /// Disks are kept.
    Kept,
    /// One replica at a time loses its disk, while the others crash and keep theirs.
    Lost,
}

const CLIENTS: u32 = 4;
const FAULTS_UNTIL: f64 = 20.0;
const DELTA: Duration = Duration::from_secs(8);

fn config(case: &Case) -> World {
    let store = Config {
        replicas: case.replicas,
        front_ends: 0,
        spares: 0,
        bootstrap_until: Instant::from_nanos(900_000_000),
        gossip_every: Duration::from_millis(100),
        gossip_after: 20,
        checkpoint_after: 4 << 10,
        delta: DELTA,
        ack: case.ack,
        consensus: rumormill_raft_protocol::Config::new(std::time::Duration::from_secs(1)),
        lease: None,
        retry_after: Duration::from_millis(400),
        overload: 0.02,
        load: None,
        flaw: case.bug,
    };
    World { store, calls: 60 }
}

/// Plans network faults and a nemesis for the first 20 s. Clock skew, if enabled, is permanent.
fn plan(case: &Case) -> Plan {
    let mut rng = Rng::new(case.seed);
    let mut plan = Plan::default();
    let conditions = &mut plan.network.conditions;
    conditions.loss = rng.unit() * 0.2;
    conditions.duplication = rng.unit() * 0.1;
    (conditions.reordering, conditions.reordering_by) = (rng.unit() * 0.2, Duration::from_millis(500));
    let mut at = |seconds: f64, fault| plan.faults.push(Timed { at: Duration::from_secs_f64(seconds), fault });
    if case.skew {
        for peer in 1..=case.replicas + CLIENTS {
            let offset_ns = (rng.unit() * 3e9) as i64 - 1_500_000_000;
            let who = Peers::Numbers(vec![peer]);
            at(
                1.0 + rng.unit() * 5.0,
                Fault::Clock { peers: who, offset_ns, drift_ppm: rng.below(4000) as i32 - 2000 },
            );
        }
    }
    // Except with memory acks, keep outages shorter than the deduplication window minus the clock skew. After a longer
    // one, a replica cannot tell an unreachable update from a nonexistent one, and refuses calls that depend on it.
    let (starts, length): (&[f64], _) = if case.ack == Ack::Memory { (&[1.0], 15) } else { (&[1.0, 7.0, 13.0], 4) };
    let mut nemesis = Nemesis::new(Duration::from_secs(length));
    nemesis.peers = Peers::Numbers((1..=case.replicas).collect());
    nemesis.kinds = vec![FaultKind::Partition, FaultKind::Pause];
    nemesis.kinds.extend((case.restarts != Restarts::None).then_some(FaultKind::Crash));
    starts.iter().for_each(|&start| at(start, Fault::Nemesis(nemesis.clone())));
    at(FAULTS_UNTIL, Fault::Conditions(rumormill_core::plan::Conditions::default()));
    plan
}

/// A finished run.
struct Run {
    simulation: Simulation<Peer>,
    case: Case,
}

fn run(case: &Case) -> Run {
    let settings = Settings {
        topology: Topology::Full,
        plan: plan(case),
        time_limit: Duration::from_secs(60),
        stop: StopRule::TimeLimit,
        check_codec: case.seed.is_multiple_of(8),
        ..Settings::new(case.seed, case.replicas + CLIENTS)
    };
    let mut simulation = Simulation::<Peer>::new(config(case), settings).unwrap();
    if case.restarts == Restarts::Lost {
        lose_disks(&mut simulation, case);
    }
    assert_eq!(simulation.run().outcome, Outcome::Completed);
    Run { simulation, case: case.clone() }
}

/// Wipes a random replica's disk every few seconds, unless a replica is still down or recovering.
fn lose_disks(simulation: &mut Simulation<Peer>, case: &Case) {
    let mut rng = Rng::new(case.seed ^ 0xd15c);
    for _ in 0..6 {
        simulation.run_for(Duration::from_secs_f64(1.0 + rng.unit() * 3.0));
        let is_recovered = |peer: u32| simulation.is_up(peer) && !replica(simulation, peer).is_recovering();
        if (1..=case.replicas).all(is_recovered) {
            let peers = Peers::Numbers(vec![1 + rng.below(case.replicas.into()) as u32]);
            simulation.inject(Fault::Crash { peers: peers.clone() }).unwrap();
            simulation.run_for(Duration::from_secs_f64(rng.unit()));
            simulation.inject(Fault::Restart { peers, disk: DiskFate::Lost }).unwrap();
        }
    }
}

fn replica(simulation: &Simulation<Peer>, peer: u32) -> &store::Replica<Ledger> {
    match simulation.state(peer) {
        Some(Peer::Replica(Store::Replica(replica))) => replica,
        other => panic!("peer {peer} is no replica: {other:?}"),
    }
}

impl Run {
    fn replicas(&self) -> impl Iterator<Item = &store::Replica<Ledger>> {
        (1..=self.case.replicas).map(|peer| replica(&self.simulation, peer))
    }

    fn clients(&self) -> impl Iterator<Item = &Client> {
        (self.case.replicas + 1..=self.case.replicas + CLIENTS).map(|peer| match self.simulation.state(peer) {
            Some(Peer::Client(client)) => client.as_ref(),
            other => panic!("peer {peer} is no client: {other:?}"),
        })
    }

    /// Describes the first violation, if any.
    fn verdict(&self, may_lose: bool) -> Result<(), String> {
        let first = replica(&self.simulation, 1);
        for (replica, peer) in self.replicas().zip(1..) {
            let value = replica.value();
            if value.digest() != first.value().digest() {
                return Err(format!("replica {peer} has {} updates, replica 1 {}", value.len(), first.value().len()));
            }
            // An update lost in a crash can be resubmitted by a delayed retry after its dependents have executed.
            let was_lost = |hlc| may_lose && self.clients().any(|client| client.lost.contains(hlc));
            let too_early = value.too_early().filter(|&hlc| !was_lost(hlc)).count();
            if (value.twice, too_early, value.below_low_watermark) != (0, 0, 0) {
                let Ledger { twice, below_low_watermark, .. } = value;
                return Err(format!(
                    "replica {peer}: {twice} twice, {too_early} too early, {below_low_watermark} too late"
                ));
            }
            // The log must drain even if dependencies were lost, because the members eventually agree to skip them.
            if (replica.log_len(), replica.sessions()) != (0, 0) {
                return Err(format!("replica {peer}: {} in the log, {} calls", replica.log_len(), replica.sessions()));
            }
        }
        for client in self.clients() {
            let lost = client.acknowledged.iter().filter(|&&call| !first.value().has(call)).count();
            if client.backwards > 0 || (lost > 0 && !may_lose) {
                return Err(format!("{} read backwards, {lost} acknowledged updates lost", client.backwards));
            }
            if !may_lose && client.unknown_dependencies > 0 {
                return Err(format!("{} calls depend on updates that no replica knows", client.unknown_dependencies));
            }
            if !may_lose && !client.is_done() {
                return Err(format!("a client is stuck: {client:?}"));
            }
        }
        Ok(())
    }

    fn acknowledged(&self) -> usize {
        self.clients().map(|client| client.acknowledged.len()).sum()
    }
}

fn all_hold(seeds: std::ops::Range<u64>, case: impl Fn(u64) -> Case, may_lose: bool) {
    let (mut acknowledged, seeds) = (0, rumormill_test_kit::seeds(seeds));
    for seed in seeds.clone() {
        let run = run(&case(seed));
        run.verdict(may_lose).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        acknowledged += run.acknowledged();
    }
    let most = seeds.count() * CLIENTS as usize * 30;
    assert!(acknowledged > most / 2, "the clients make progress: {acknowledged} of about {most}");
}

impl Case {
    fn new(seed: u64, ack: Ack, restarts: Restarts) -> Self {
        Self { seed, replicas: if seed.is_multiple_of(3) { 5 } else { 3 }, ack, restarts, skew: false, bug: None }
    }
}

#[test]
fn replicas_converge_under_message_loss_and_clock_skew() {
    all_hold(0..200, |seed| Case { skew: true, ..Case::new(seed, Ack::Fsync, Restarts::None) }, false);
}

#[test]
fn fsync_acknowledged_updates_survive_crashes() {
    let case = |seed: u64| Case { skew: seed.is_multiple_of(2), ..Case::new(seed, Ack::Fsync, Restarts::Kept) };
    all_hold(1000..1200, case, false);
}

#[test]
fn replicated_updates_survive_single_disk_loss() {
    let case = |seed: u64| Case { skew: seed.is_multiple_of(2), ..Case::new(seed, Ack::Replicas(1), Restarts::Lost) };
    all_hold(2000..2200, case, false);
}

#[test]
fn replicas_converge_when_unwritten_updates_are_lost() {
    let restarts = |seed: u64| if seed.is_multiple_of(2) { Restarts::Kept } else { Restarts::Lost };
    all_hold(3000..3200, |seed| Case::new(seed, Ack::Memory, restarts(seed)), true);
}

/// The snapshot's sender still waits for a dependency of an update. The receiver already knows it to be lost.
#[test]
fn an_update_that_waits_in_a_snapshot_is_executed_by_its_receiver() {
    run(&Case::new(3095, Ack::Memory, Restarts::Lost)).verdict(true).unwrap();
}

/// Shows that these tests can fail. One injected bug is skipped because it needs forced updates, which this load lacks.
#[test]
fn every_injected_bug_is_found() {
    for (bug, name) in InjectedBug::ALL.into_iter().filter(|&(bug, _)| bug != InjectedBug::CallersTime) {
        let restarts = if bug == InjectedBug::ReusedIncarnation { Restarts::Lost } else { Restarts::None };
        let case = |seed| Case { seed, replicas: 3, ack: Ack::Fsync, restarts, skew: false, bug: Some(bug) };
        let may_lose = restarts == Restarts::Lost;
        let found = (5000..5100).find_map(|seed| run(&case(seed)).verdict(may_lose).err().map(|why| (seed, why)));
        let (seed, why) = found.unwrap_or_else(|| panic!("{name} is not found"));
        println!("{name}: seed {seed}: {why}");
    }
}
