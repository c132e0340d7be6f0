//! Raft under every kind of fault, over many seeds: its properties hold, and injected bugs are found.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Intercept, Latency, Messages, Network, Peers, Plan, Timed};
use rumormill_core::property::Violation;
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_raft_protocol::{InjectedBug, ReplicatedLog, Role};
use rumormill_sim::{Checks, Settings, Simulation};
use rumormill_test_kit::seeds;

const SEEDS: u64 = 120;

/// When all faults end, in seconds.
const FAULTS_END: f64 = 20.0;

/// The minimum election timeout in scenarios with frequent elections.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(40);

struct RunResult {
    outcome: Outcome,
    violations: Vec<Violation>,
    events: Vec<Event>,
}

/// The fault plan and parameters generated from a seed.
struct Scenario {
    peers: u32,
    plan: Plan,
    parameters: Parameters,
}

/// A builder of fault plans.
struct Faults<'a> {
    rng: &'a mut Rng,
    peers: u32,
    plan: Plan,
}

impl Faults<'_> {
    fn at(&mut self, seconds: f64, fault: Fault) {
        self.plan.faults.push(Timed { at: Duration::from_secs_f64(seconds), fault });
    }

    fn request_all(&mut self, seconds: f64, text: String) {
        self.at(seconds, Fault::Request { peers: Peers::All, text });
    }

    fn random_peer(&mut self) -> u32 {
        1 + self.rng.below(self.peers.into()) as u32
    }

    /// Crashes and restarts a random peer. Only a fixed minority ever loses its disk: a quorum must stay intact.
    fn crash(&mut self, start: f64, length: f64, loses_disk: f64) {
        let peerid = self.random_peer();
        let is_lost = peerid <= (self.peers - 1) / 2 && self.rng.chance(loses_disk);
        let peers = Peers::Numbers(vec![peerid]);
        self.at(start, Fault::Crash { peers: peers.clone() });
        self.at(start + length, Fault::Restart { peers, disk: if is_lost { DiskFate::Lost } else { DiskFate::Kept } });
    }

    /// Partitions a random subset of the peers from the rest.
    fn partition(&mut self, start: f64, length: f64) {
        let some: Vec<u32> = (1..=self.peers).filter(|_| self.rng.chance(0.5)).collect();
        self.at(start, Fault::Partition { groups: vec![Peers::Numbers(some)] });
        self.at(start + length, Fault::Heal);
    }

    fn random_fault(&mut self, start: f64, length: f64) {
        let (who, other) = (self.random_peer(), self.random_peer());
        let [peers, others] = [who, other].map(|peerid| Peers::Numbers(vec![peerid]));
        match self.rng.below(8) {
            0..=2 => self.crash(start, length, 0.6),
            3 => {
                self.at(start, Fault::Pause { peers: peers.clone() });
                self.at(start + length, Fault::Resume { peers });
            }
            4 => {
                let offset_ns = self.rng.below(6_000_000_000) as i64 - 3_000_000_000;
                let drift_ppm = self.rng.below(400_000) as i32 - 200_000;
                self.at(start, Fault::Clock { peers, offset_ns, drift_ppm });
            }
            5 => {
                let both = self.rng.chance(0.5);
                self.at(start, Fault::Cut { from: peers, to: others, both });
            }
            6 => self.request_all(start, format!("hand over to {who}")),
            _ => self.partition(start, length),
        }
    }

    /// Heals all faults at `FAULTS_END` and returns the plan.
    fn end(mut self) -> Plan {
        self.at(FAULTS_END, Fault::Heal);
        self.at(FAULTS_END, Fault::Conditions(Conditions::default()));
        self.plan.faults.sort_by_key(|timed| timed.at);
        self.plan
    }
}

/// Generates ten faults of random kinds on a lossy network.
fn mixed(rng: &mut Rng) -> Scenario {
    let peers = 3 + rng.below(5) as u32;
    let mut faults = Faults { rng, peers, plan: Plan::default() };
    faults.request_all(0.01, "found".into());
    for read in 0..40 {
        let at = 0.3 + faults.rng.unit() * FAULTS_END;
        faults.request_all(at, format!("read {read}"));
    }
    for _ in 0..10 {
        let (start, length) = (0.5 + faults.rng.unit() * 15.0, 0.1 + faults.rng.unit() * 4.0);
        faults.random_fault(start, length);
    }
    let mut plan = faults.end();
    plan.network.conditions = Conditions {
        loss: rng.unit() * 0.1,
        duplication: rng.unit() * 0.1,
        reordering: rng.unit() * 0.2,
        reordering_by: Duration::from_millis(300),
        ..Conditions::default()
    };
    plan.disk.latency = Duration::from_millis(rng.below(20));
    let founders = (peers - rng.below(2) as u32).max(3);
    let parameters = [
        ("founders", Value::Count(founders.into())),
        ("create_every", Value::Span(Duration::from_millis(50 + rng.below(300)))),
        ("compact_every", Value::Count(5 + rng.below(60))),
    ];
    scenario(rng, peers, plan, parameters.into())
}

/// Generates a crash and a partition four times a second, with message delays above the election timeout. This causes
/// frequent elections and partially replicated entries.
fn frequent_elections(rng: &mut Rng) -> Scenario {
    let peers = 3 + 2 * rng.below(2) as u32;
    let mut faults = Faults { rng, peers, plan: Plan::default() };
    faults.request_all(0.01, "found".into());
    let (mut start, every) = (0.2, 0.25);
    while start < FAULTS_END - 3.0 {
        let [one, two, three] = [(); 3].map(|()| faults.rng.unit());
        faults.partition(start, every * (0.5 + two));
        faults.request_all(start + every * three, "campaign".into());
        faults.crash(start + every * one, 0.001 + 0.1 * two * two, 0.03);
        start += every;
    }
    let mut plan = faults.end();
    plan.network = delaying_network();
    plan.disk.latency = Duration::from_millis(rng.below(3));
    scenario(rng, peers, plan, short_timeouts().into())
}

/// A network that delays 30 % of the messages for longer than the election timeout.
fn delaying_network() -> Network {
    let reordering_by = Duration::from_millis(200);
    Network {
        latency: Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(9) },
        conditions: Conditions { reordering: 0.3, reordering_by, ..Conditions::default() },
    }
}

/// Parameters for a short election timeout and one entry per message.
fn short_timeouts() -> [(&'static str, Value); 3] {
    [
        ("timeout", Value::Span(ELECTION_TIMEOUT)),
        ("create_every", Value::Span(Duration::from_millis(100))),
        ("batch_bytes", Value::Count(6)),
    ]
}

fn scenario(rng: &mut Rng, peers: u32, plan: Plan, mut parameters: BTreeMap<&str, Value>) -> Scenario {
    let lines: Vec<u64> = (0..peers).map(|_| 10 + rng.below(60)).collect();
    parameters.insert("peers", Value::Count(peers.into()));
    parameters.insert("lines", Value::PerPeer(lines.into()));
    let parameters = Parameters(parameters.into_iter().map(|(name, value)| (name.to_string(), value)).collect());
    Scenario { peers, plan, parameters }
}

fn simulation(seed: u64, bug: &str, scenario: Scenario) -> Simulation<ReplicatedLog, Vec<Event>> {
    let Scenario { peers, plan, mut parameters } = scenario;
    parameters.0.insert("flaw".into(), Value::Text(bug.into()));
    let settings = Settings {
        topology: Topology::Full,
        plan,
        time_limit: Duration::from_secs(120),
        parameters: parameters.clone(),
        check_codec: true,
        ..Settings::new(seed, peers)
    };
    let config = ReplicatedLog::config(&parameters).unwrap();
    Simulation::checked(config, settings, &Checks::new(ReplicatedLog::properties()), Vec::new()).unwrap()
}

fn finish(mut simulation: Simulation<ReplicatedLog, Vec<Event>>) -> RunResult {
    let report = simulation.run();
    RunResult { outcome: report.outcome, violations: report.violations, events: simulation.into_sink() }
}

fn run(seed: u64, bug: &str) -> RunResult {
    let mut rng = Rng::new(seed);
    let scenario = if seed.is_multiple_of(2) { mixed(&mut rng) } else { frequent_elections(&mut rng) };
    finish(simulation(seed, bug, scenario))
}

/// An adversary that watches the peers. It isolates each leader at or soon after its election and reconnects the
/// previous one, restarts voters right after they vote, and forces elections and concurrent leadership transfers.
struct Nemesis {
    simulation: Simulation<ReplicatedLog, Vec<Event>>,
    rng: Rng,
    now: Duration,
    /// When it last attacked a leader.
    acted: Duration,
    /// The votes seen so far, as (voter, term). Voter 0 stands for the term's leader.
    seen: BTreeSet<(u32, u64)>,
    /// Scheduled faults.
    plans: Vec<(Duration, Fault)>,
}

impl Nemesis {
    fn new(seed: u64, bug: &str) -> Self {
        let mut rng = Rng::new(seed);
        let peers = 3;
        let mut faults = Faults { rng: &mut rng, peers, plan: Plan::default() };
        faults.request_all(0.01, "found".into());
        let mut plan = faults.end();
        (plan.network, plan.disk.latency) = (delaying_network(), Duration::ZERO);
        let mut scenario = scenario(&mut rng, peers, plan, short_timeouts().into());
        // Enough entries for the run to outlast the nemesis.
        scenario.parameters.0.insert("lines".into(), Value::PerPeer(vec![150; peers as usize].into()));
        Self {
            simulation: simulation(seed, bug, scenario),
            rng,
            now: Duration::ZERO,
            acted: Duration::ZERO,
            seen: BTreeSet::new(),
            plans: Vec::new(),
        }
    }

    fn run(mut self) -> RunResult {
        while self.now < Duration::from_secs_f64(FAULTS_END / 2.0) {
            self.now += Duration::from_millis(1);
            if self.simulation.run_until(Instant::ZERO + self.now).is_some() {
                break;
            }
            let (due, later) = std::mem::take(&mut self.plans).into_iter().partition(|(at, _)| *at <= self.now);
            self.plans = later;
            let due: Vec<(Duration, Fault)> = due;
            due.into_iter().for_each(|(_, fault)| self.inject(fault));
            self.observe();
        }
        for fault in [Fault::Heal, Fault::Resume { peers: Peers::All }] {
            self.inject(fault);
        }
        self.inject(Fault::Restart { peers: Peers::All, disk: DiskFate::Kept });
        finish(self.simulation)
    }

    fn inject(&mut self, fault: Fault) {
        // Injection fails once the run has ended.
        let _ = self.simulation.inject(fault);
    }

    /// Reacts to new votes and new leaders.
    fn observe(&mut self) {
        let peers: Vec<u32> = (1..).take_while(|&peerid| self.simulation.state(peerid).is_some()).collect();
        for &voter in &peers {
            let raft = self.simulation.state(voter).unwrap().raft();
            let is_vote = raft.voted_for().is_some_and(|chosen| chosen.peer.0 != u64::from(voter));
            if is_vote && self.seen.insert((voter, raft.term())) && self.rng.chance(0.5) {
                self.reboot(voter, peers.len() as u32);
            }
        }
        let raft = |peerid: &u32| self.simulation.state(*peerid).unwrap().raft();
        let leads = |peerid: &&u32| raft(peerid).role() == Role::Leader;
        let leader = peers.iter().copied().filter(|peerid| leads(&peerid)).max_by_key(|peerid| raft(peerid).term());
        let is_new = leader.is_some_and(|leader| self.seen.insert((0, raft(&leader).term())));
        if is_new || self.now >= self.acted + 8 * ELECTION_TIMEOUT {
            self.acted = self.now;
            match leader {
                Some(leader) => self.depose(leader, &peers),
                None => self.inject(Fault::Heal),
            }
        }
    }

    /// Restarts a voter, and sometimes pauses it so that requests queue up.
    fn reboot(&mut self, voter: u32, peers: u32) {
        let is_lost = voter <= (peers - 1) / 2 && self.rng.chance(0.1);
        let disk = if is_lost { DiskFate::Lost } else { DiskFate::Kept };
        let peers = Peers::Numbers(vec![voter]);
        self.inject(Fault::Crash { peers: peers.clone() });
        self.inject(Fault::Restart { peers: peers.clone(), disk });
        if self.rng.chance(0.3) {
            self.inject(Fault::Pause { peers: peers.clone() });
            self.plans.push((self.now + ELECTION_TIMEOUT, Fault::Resume { peers }));
        }
    }

    /// Isolates the leader and heals the previous partition, often after two concurrent leadership transfers. Also
    /// slows one link and forces an election.
    fn depose(&mut self, leader: u32, peers: &[u32]) {
        let mut end = self.now + Duration::from_millis(if self.rng.chance(0.5) { 0 } else { self.rng.below(40) });
        if self.rng.chance(0.7) {
            end += 2 * ELECTION_TIMEOUT;
            for successor in peers.iter().filter(|peerid| **peerid != leader) {
                let text = format!("hand over to {successor}");
                self.plans.push((end, Fault::Request { peers: Peers::All, text }));
            }
            end += ELECTION_TIMEOUT;
        }
        let from = Peers::Numbers(vec![leader]);
        self.plans.push((end, Fault::Heal));
        self.plans.push((end, Fault::Cut { from, to: Peers::All, both: true }));
        let [from, to] = [(); 2].map(|()| Peers::Numbers(self.rng.choose(peers).copied().into_iter().collect()));
        let conditions = Conditions { delay: Duration::from_millis(self.rng.below(40)), ..Conditions::default() };
        self.plans.push((end, Fault::Link { from, to, conditions: Some(conditions) }));
        let campaign_at = self.now + Duration::from_millis(self.rng.below(100));
        self.plans.push((campaign_at, Fault::Request { peers: Peers::All, text: "campaign".into() }));
    }
}

/// The number after `key` in the text of an event.
fn number(event: &Event, key: &str) -> Option<u64> {
    let digits = event.text.split(key).nth(1)?;
    digits.split(|char: char| !char.is_ascii_digit()).next()?.parse().ok()
}

/// Asserts that each read reflects everything committed before it was requested, and returns the number of reads.
fn reads_are_fresh(events: &[Event]) -> usize {
    let (mut committed, mut reads) = (0, 0);
    let mut before = BTreeMap::new();
    for event in events {
        match (event.kind, event.name.as_ref()) {
            (Kind::Fault, _) => {
                number(event, "read ").map(|id| before.insert(id, committed));
            }
            (Kind::Indicated, "Committed") => committed = committed.max(number(event, "index: ").unwrap()),
            (Kind::Indicated, "Read") => {
                let (id, index) = (number(event, "id: ").unwrap(), number(event, "index: ").unwrap());
                assert!(index >= before[&id], "{event:?} sees {index} of {}", before[&id]);
                reads += 1;
            }
            _ => {}
        }
    }
    reads
}

#[test]
fn under_faults_logs_agree_and_every_entry_is_applied() {
    let [mut elections, mut reads, mut snapshots, mut incarnations] = [0; 4];
    for seed in seeds(0..SEEDS) {
        let result = run(seed, "none");
        assert_eq!(result.violations, [], "seed {seed}");
        assert_eq!(result.outcome, Outcome::Completed, "seed {seed}");
        let count = |name: &str| result.events.iter().filter(|event| event.name == name).count();
        assert_eq!(count("Misbehaved"), 0, "seed {seed}");
        reads += reads_are_fresh(&result.events);
        elections += count("Elected");
        snapshots += result.events.iter().filter(|event| event.text.starts_with("installs a snapshot")).count();
        incarnations += result.events.iter().filter(|event| event.text.starts_with("catches up ")).count();
    }
    // The faults must exercise every part of the protocol.
    let work = [elections, reads, snapshots, incarnations];
    let runs = seeds(0..SEEDS).count();
    assert!(work.iter().zip([5 * runs, 5 * runs, runs / 2, runs / 2]).all(|(done, least)| *done > least), "{work:?}");
}

/// Returns the first of 100 seeds that exposes the bug, and its safety violation.
fn find_violation(bug: &str) -> (u64, Violation) {
    let is_safety_violation = |violation: &Violation| violation.property != "everyone_has_all";
    let result = |seed| Nemesis::new(seed, bug).run().violations.into_iter().find(is_safety_violation);
    (0..100).find_map(|seed| Some((seed, result(seed)?))).unwrap_or_else(|| panic!("no seed shows {bug}"))
}

#[test]
fn the_nemesis_finds_no_violation_without_an_injected_bug() {
    for seed in seeds(0..SEEDS / 2) {
        let result = Nemesis::new(seed, "none").run();
        assert_eq!(result.violations, [], "seed {seed}");
        assert_eq!(result.outcome, Outcome::Completed, "seed {seed}");
    }
}

#[test]
fn no_injected_bug_trips_an_assertion() {
    for (_, bug) in InjectedBug::ALL {
        for seed in seeds(0..4) {
            for RunResult { violations, .. } in [run(seed, bug), Nemesis::new(seed, bug).run()] {
                assert!(violations.iter().all(|found| found.property != "no_panic"), "{bug} {seed}: {violations:?}");
            }
        }
    }
}

#[test]
fn forgotten_votes_are_found() {
    let (seed, violation) = find_violation("forgets-votes");
    assert!(violation.property.contains("leader"), "seed {seed}: {violation:?}");
}

#[test]
fn counting_old_terms_is_found() {
    let (seed, violation) = find_violation("counts-old-terms");
    assert_eq!(violation.property, "leader_lacks_committed", "seed {seed}: {violation:?}");
}

#[test]
fn reused_incarnations_are_found() {
    find_violation("reuses-incarnations");
}

#[test]
fn faults_select_pre_votes_by_either_kind() {
    let count_sent = |dropped: &str, kind: &str| {
        let messages = Messages { from: Peers::All, to: Peers::All, kind: Some(dropped.into()) };
        let mut rng = Rng::new(1);
        let mut faults = Faults { rng: &mut rng, peers: 3, plan: Plan::default() };
        faults.at(0.0, Fault::Intercept { messages, action: Intercept::DropFor(Duration::from_secs(2)) });
        faults.request_all(0.01, "bootstrap".into());
        let plan = faults.end();
        let events = finish(simulation(1, "none", scenario(&mut rng, 3, plan, short_timeouts().into()))).events;
        let early = events.iter().filter(|event| event.time.as_secs_f64() < 2.0);
        early.filter(|event| event.kind == Kind::Sent && event.name == kind).count()
    };
    for dropped in ["PreVote", "RequestVote"] {
        assert!(count_sent(dropped, "PreVote") > 0 && count_sent(dropped, "PreVoteResponse") == 0, "{dropped}");
    }
    assert!(count_sent("Heartbeat", "PreVoteResponse") > 0);
}
