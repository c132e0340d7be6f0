//! Raft under every kind of fault, over many seeds: its properties hold, and injected bugs are found.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Intercept, Latency, Messages, Nemesis, Network, Peers, Plan};
use rumormill_core::property::{Monitor, Property, Violation};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_raft_protocol::{InjectedBug, ReplicatedLog, Role};
use rumormill_search::{Search, Subject};
use rumormill_sim::{Checks, Settings, Simulation};
use rumormill_test_kit::{scaled, seeds};

const SEEDS: u64 = 120;

/// When all faults have ended.
const FAULTS_END: Duration = Duration::from_secs(20);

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

fn request_all(text: String) -> Fault {
    Fault::Request { peers: Peers::All, text }
}

/// A plan that bootstraps the group, and heals the network at `FAULTS_END`.
fn bootstrap() -> Plan {
    Plan::default()
        .with_fault(Duration::from_millis(10), request_all("bootstrap".into()))
        .with_fault(FAULTS_END, Fault::Heal)
        .with_fault(FAULTS_END, Fault::Conditions(Conditions::default()))
}

/// Returns a plan with 40 reads and 18 s of faults. That time is split among `nemeses` consecutive nemeses, so a higher
/// count yields more faults. Only a fixed minority of the initial members may lose their disks, preserving a quorum.
fn reads_and_faults(rng: &mut Rng, founders: u32, nemeses: u32) -> Plan {
    let (mut plan, start, duration) = (bootstrap(), Duration::from_millis(300), Duration::from_secs(18) / nemeses);
    for read in 0..40 {
        plan = plan.with_fault(rng.between(start, FAULTS_END), request_all(format!("read {read}")));
    }
    let nemesis = Nemesis {
        settle: Duration::ZERO,
        lose_disks: Peers::Numbers((1..=(founders - 1) / 2).collect()),
        requests: vec!["campaign".into(), "transfer to {peer}".into()],
        ..Nemesis::new(duration)
    };
    (0..nemeses).fold(plan, |plan, turn| plan.with_fault(start + duration * turn, Fault::Nemesis(nemesis.clone())))
}

/// Generates a scenario with long-lasting faults on a lossy network.
fn mixed(rng: &mut Rng) -> Scenario {
    let peers = 3 + rng.below(5) as u32;
    let founders = (peers - rng.below(2) as u32).max(3);
    let mut plan = reads_and_faults(rng, founders, 2);
    plan.network.conditions = Conditions {
        loss: rng.unit() * 0.1,
        duplication: rng.unit() * 0.1,
        reordering: rng.unit() * 0.2,
        reordering_by: Duration::from_millis(300),
        ..Conditions::default()
    };
    plan.disk.latency = Duration::from_millis(rng.below(20));
    let parameters = [
        ("founders", Value::Count(founders.into())),
        ("create_every", Value::Span(Duration::from_millis(50 + rng.below(300)))),
        ("compact_every", Value::Count(5 + rng.below(60))),
    ];
    scenario(rng, peers, plan, parameters.into())
}

/// Generates many short faults, with message delays above the election timeout. This causes frequent elections and
/// partially replicated entries.
fn frequent_elections(rng: &mut Rng) -> Scenario {
    let peers = 3 + 2 * rng.below(2) as u32;
    let mut plan = reads_and_faults(rng, peers, 9);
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

fn settings(seed: u64, bug: &str, scenario: Scenario) -> Settings {
    let Scenario { peers, plan, mut parameters } = scenario;
    parameters.0.insert("flaw".into(), Value::Text(bug.into()));
    Settings {
        topology: Topology::Full,
        plan,
        time_limit: Duration::from_secs(120),
        parameters,
        check_codec: true,
        ..Settings::new(seed, peers)
    }
}

fn simulation(settings: Settings) -> Simulation<ReplicatedLog, Vec<Event>> {
    let config = ReplicatedLog::config(&settings.parameters).unwrap();
    Simulation::checked(config, settings, &Checks::new(ReplicatedLog::properties()), Vec::new()).unwrap()
}

fn finish(mut simulation: Simulation<ReplicatedLog, Vec<Event>>) -> RunResult {
    let report = simulation.run();
    RunResult { outcome: report.outcome, violations: report.violations, events: simulation.into_sink() }
}

fn random_settings(seed: u64, bug: &str) -> Settings {
    let mut rng = Rng::new(seed);
    let scenario = if seed.is_multiple_of(2) { mixed(&mut rng) } else { frequent_elections(&mut rng) };
    settings(seed, bug, scenario)
}

/// An adversary that watches the peers. It isolates each leader at or soon after its election and reconnects the
/// previous one, restarts voters right after they vote, and forces elections and concurrent leadership transfers.
/// Because it inspects Raft's state, it needs at most 100 runs for bugs that take a random nemesis millions of events.
struct Adversary {
    simulation: Simulation<ReplicatedLog, Vec<Event>>,
    rng: Rng,
    now: Duration,
    /// When the adversary last attacked a leader.
    acted: Duration,
    /// The votes seen so far, as (voter, term). Voter 0 is a sentinel that marks a term whose leader has been seen.
    seen: BTreeSet<(u32, u64)>,
    plans: Vec<(Duration, Fault)>,
}

impl Adversary {
    fn new(seed: u64, bug: &str) -> Self {
        let mut rng = Rng::new(seed);
        let peers = 3;
        let mut plan = bootstrap();
        (plan.network, plan.disk.latency) = (delaying_network(), Duration::ZERO);
        let mut scenario = scenario(&mut rng, peers, plan, short_timeouts().into());
        // Submit enough log entries that the run does not finish before the adversary does.
        scenario.parameters.0.insert("lines".into(), Value::PerPeer(vec![150; peers as usize].into()));
        Self {
            simulation: simulation(settings(seed, bug, scenario)),
            rng,
            now: Duration::ZERO,
            acted: Duration::ZERO,
            seen: BTreeSet::new(),
            plans: Vec::new(),
        }
    }

    fn run(mut self) -> RunResult {
        while self.now < FAULTS_END / 2 {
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

/// Counts of the protocol features exercised, summed over all runs.
#[derive(Clone, Copy, Debug, Default)]
struct Work {
    runs: u64,
    elections: u64,
    reads: u64,
    snapshots: u64,
    catch_ups: u64,
}

/// Checks that no peer misbehaves and that each read reflects everything committed before it was requested.
#[derive(Default)]
struct FreshReads {
    committed: u64,
    /// The commit index at the time of each read request, by request ID.
    requested: BTreeMap<u64, u64>,
    work: Arc<Mutex<Work>>,
}

impl Monitor for FreshReads {
    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Fault | Kind::Indicated | Kind::Note)
    }

    fn event(&mut self, event: &Event) -> Result<(), String> {
        match (event.kind, event.name.as_ref()) {
            (Kind::Fault, _) => self.requested.extend(number(event, "read ").map(|id| (id, self.committed))),
            (_, "Misbehaved") => return Err(event.text.clone()),
            (Kind::Indicated, "Committed") => self.committed = self.committed.max(number(event, "index: ").unwrap()),
            (Kind::Indicated, "Elected") => self.work.lock().unwrap().elections += 1,
            (Kind::Indicated, "Read") => {
                let committed = self.requested[&number(event, "id: ").unwrap()];
                if number(event, "index: ").unwrap() < committed {
                    return Err(format!("{} was requested at commit index {committed}", event.text));
                }
                self.work.lock().unwrap().reads += 1;
            }
            _ if event.text.starts_with("installs a snapshot") => self.work.lock().unwrap().snapshots += 1,
            _ if event.text.starts_with("catches up ") => self.work.lock().unwrap().catch_ups += 1,
            _ => {}
        }
        Ok(())
    }
}

#[test]
fn log_replication_is_safe_and_live_under_faults() {
    let work = Arc::new(Mutex::new(Work::default()));
    let (shared, mut properties) = (Arc::clone(&work), ReplicatedLog::properties());
    properties.push(Property::on_trace("reads_are_fresh", "no read is stale, and no peer misbehaves", move || {
        shared.lock().unwrap().runs += 1;
        FreshReads { work: Arc::clone(&shared), ..FreshReads::default() }
    }));
    let seeds = 1..=scaled(SEEDS / 8, SEEDS);
    Search::of(Subject::new(properties), seeds, |seed| random_settings(seed, "none")).guided(false).check().unwrap();
    // The faults must exercise every part of the protocol.
    let work = *work.lock().unwrap();
    assert!(work.elections.min(work.reads) > 5 * work.runs, "{work:?}");
    assert!(work.snapshots.min(work.catch_ups) > work.runs / 2, "{work:?}");
}

/// Returns the first of 100 seeds that exposes the bug, and its safety violation.
fn find_violation(bug: &str) -> (u64, Violation) {
    let is_safety_violation = |violation: &Violation| violation.property != "eventual_delivery";
    let result = |seed| Adversary::new(seed, bug).run().violations.into_iter().find(is_safety_violation);
    (0..100).find_map(|seed| Some((seed, result(seed)?))).unwrap_or_else(|| panic!("no seed shows {bug}"))
}

#[test]
fn correct_raft_withstands_the_adversary() {
    for seed in seeds(0..SEEDS / 2) {
        let result = Adversary::new(seed, "none").run();
        assert_eq!(result.violations, [], "seed {seed}");
        assert_eq!(result.outcome, Outcome::Completed, "seed {seed}");
    }
}

#[test]
fn injected_bugs_do_not_cause_panics() {
    for (_, bug) in InjectedBug::ALL {
        for seed in seeds(0..4) {
            let random = finish(simulation(random_settings(seed, bug)));
            for RunResult { violations, .. } in [random, Adversary::new(seed, bug).run()] {
                assert!(violations.iter().all(|found| found.property != "no_panic"), "{bug} {seed}: {violations:?}");
            }
        }
    }
}

#[test]
fn the_bug_of_not_persisting_votes_is_detected() {
    let (seed, violation) = find_violation("forgets-votes");
    assert!(violation.property.contains("leader"), "seed {seed}: {violation:?}");
}

#[test]
fn committing_old_term_entries_by_replica_count_is_detected() {
    let (seed, violation) = find_violation("counts-old-terms");
    assert_eq!(violation.property, "leader_lacks_committed", "seed {seed}: {violation:?}");
}

#[test]
fn reusing_an_incarnation_after_disk_loss_is_detected() {
    find_violation("reuses-incarnations");
}

#[test]
fn intercepts_match_pre_vote_messages_by_their_current_or_legacy_name() {
    let count_sent = |dropped: &str, kind: &str| {
        let messages = Messages { from: Peers::All, to: Peers::All, kind: Some(dropped.into()) };
        let drop = Fault::Intercept { messages, action: Intercept::DropFor(Duration::from_secs(2)) };
        let plan = bootstrap().with_fault(Duration::ZERO, drop);
        let scenario = scenario(&mut Rng::new(1), 3, plan, short_timeouts().into());
        let events = finish(simulation(settings(1, "none", scenario))).events;
        let early = events.iter().filter(|event| event.time.as_secs_f64() < 2.0);
        early.filter(|event| event.kind == Kind::Sent && event.name == kind).count()
    };
    for dropped in ["PreVote", "RequestVote"] {
        assert!(count_sent(dropped, "PreVote") > 0 && count_sent(dropped, "PreVoteResponse") == 0, "{dropped}");
    }
    assert!(count_sent("Heartbeat", "PreVoteResponse") > 0);
}
