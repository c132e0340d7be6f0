//! Leader election as a statechart, in the simulator. Despite message loss and partitions, each term has at most one
//! leader, and eventually all peers agree on one.
//!
//! `cargo run --release -p rumormill-charts --example election` runs elections in 200 networks and prints one of them.
//! A type with a chart is an [`Actor`], and [`Peer`] adapts it to a protocol, so it runs on every runtime.
#![allow(clippy::unwrap_used, reason = "an election's few events cannot fill the queue")]

use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;

use rumormill_charts::{Actor, Chart, ChartError, Cx, Event, Machine, Peer, State};
use rumormill_core::plan::{Conditions, Fault, Latency, Network, Peers, Plan, Timed};
use rumormill_core::{Launch, Parameters, Rng, Seat, Topology, Value};
use rumormill_sim::{Settings, Simulation, StopRule};
use serde::{Deserialize, Serialize};

/// Number of members in each network.
pub const PEERS: u32 = 5;

/// The payload of every event: the term, the sender, and for a vote its recipient.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Ballot {
    term: u64,
    by: u32,
    to: u32,
}

#[derive(Clone, Debug, Serialize)]
struct Member {
    me: u32,
    term: u64,
    /// Whether it has voted in this term.
    voted: bool,
    votes: BTreeSet<u32>,
    /// The terms in which it led.
    led: Vec<u64>,
}

type Here<'a> = Cx<'a, Member, Ballot>;

impl Member {
    fn ballot(&self, to: u32) -> Ballot {
        Ballot { term: self.term, by: self.me, to }
    }

    fn is_newer(&self, event: &Event<Ballot>) -> bool {
        event.payload.term > self.term
    }
}

/// Restarts the election timeout, which varies by member and term to make split votes rare.
fn wait(cx: &mut Here<'_>) {
    cx.cancel_all("ELECTION_TIMEOUT");
    let timeout_ms = 150 + 53 * (u64::from(cx.data.me) + cx.data.term) % 250;
    cx.after(Duration::from_millis(timeout_ms), "ELECTION_TIMEOUT").unwrap();
}

fn say(cx: &mut Here<'_>, signal: &'static str, to: u32) {
    let ballot = cx.data.ballot(to);
    cx.transmit("members", Event::new(signal, ballot)).unwrap();
}

fn begin(cx: &mut Here<'_>) {
    cx.data.term += 1;
    (cx.data.voted, cx.data.votes) = (true, BTreeSet::from([cx.data.me]));
    wait(cx);
    say(cx, "ASK", 0);
}

fn follow(cx: &mut Here<'_>, event: &Event<Ballot>) {
    (cx.data.term, cx.data.voted) = (event.payload.term, false);
    // Repost the event, so that the follower state handles it in the new term.
    cx.post_first(event.clone()).unwrap();
}

fn vote(cx: &mut Here<'_>, event: &Event<Ballot>) {
    cx.data.voted = true;
    wait(cx);
    say(cx, "VOTE", event.payload.by);
}

impl Actor for Member {
    type Payload = Ballot;

    fn chart() -> Result<Chart<Self, Ballot>, ChartError> {
        let in_term = |data: &Self, event: &Event<Ballot>| event.payload.term == data.term;
        let newer = Self::is_newer;
        let member = State::new("member").initial("follower").enter(wait);
        let member =
            member.on("ASK").when(newer).run(follow).go("follower").on("LEAD").when(newer).run(follow).go("follower");
        let follower = State::new("follower").within("member").on("ELECTION_TIMEOUT").go("candidate");
        let follower = follower.on("ASK").when(move |data, event| in_term(data, event) && !data.voted).hook(vote);
        let follower = follower.on("LEAD").when(in_term).hook(|cx, _| wait(cx));
        let candidate = State::new("candidate").within("member").enter(begin).on("ELECTION_TIMEOUT").go("candidate");
        let candidate = candidate.on("LEAD").when(in_term).go("follower");
        let counts = move |data: &Self, event: &Event<Ballot>| in_term(data, event) && event.payload.to == data.me;
        let wins = move |data: &Self, event: &Event<Ballot>| {
            let votes = data.votes.len() + usize::from(!data.votes.contains(&event.payload.by));
            counts(data, event) && votes > PEERS as usize / 2
        };
        let candidate = candidate.on("VOTE").when(wins).go("leader");
        let candidate = candidate.on("VOTE").when(counts).hook(|cx, event| _ = cx.data.votes.insert(event.payload.by));
        let lead = |cx: &mut Here<'_>| {
            cx.data.led.push(cx.data.term);
            cx.cancel_all("ELECTION_TIMEOUT");
            cx.every(Duration::ZERO, Duration::from_millis(50), "BEAT").unwrap();
        };
        let leader = State::new("leader").within("member").enter(lead).exit(|cx| _ = cx.cancel_all("BEAT"));
        let leader = leader.on("BEAT").hook(|cx, _| say(cx, "LEAD", 0));
        Chart::build("election").state(member).state(follower).state(candidate).state(leader).begin("member")
    }

    fn new(seat: Seat) -> Self {
        Self { me: seat.peerid, term: 0, voted: false, votes: BTreeSet::new(), led: Vec::new() }
    }
}

/// Generates message loss, partitions and pauses, followed by a period without faults.
fn trouble(rng: &mut Rng) -> Plan {
    let conditions = Conditions { loss: rng.unit() * 0.2, duplication: 0.1, ..Conditions::default() };
    let latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(30) };
    let mut plan = Plan { network: Network { latency, conditions }, ..Plan::default() };
    for nth in 0..6 {
        let (at, drawn) = (Duration::from_secs(2 * nth), rng.below(99) as u32);
        let some = Peers::Random { count: 1 + rng.below(2) as u32, draw: drawn };
        let (fault, end) = match rng.below(2) {
            0 => (Fault::Partition { groups: vec![some] }, Fault::Heal),
            _ => (Fault::Pause { peers: some.clone() }, Fault::Resume { peers: some }),
        };
        plan.faults.push(Timed { at, fault });
        plan.faults.push(Timed { at: at + Duration::from_millis(500 + rng.below(1_400)), fault: end });
    }
    plan.faults.push(Timed { at: Duration::from_secs(13), fault: Fault::Conditions(Conditions::default()) });
    plan
}

/// A member's final state.
pub struct Fate {
    /// Its state: `leader`, `follower` or `candidate`.
    pub state: &'static str,
    /// Its term.
    pub term: u64,
    /// The terms in which it led.
    pub led: Vec<u64>,
    /// Its trace, with one line per transition.
    pub steps: Vec<String>,
}

/// Simulates 20 seconds with faults generated from the seed, and returns each member's final state.
///
/// # Errors
/// If the chart is invalid, or the simulation cannot start.
pub fn elect(seed: u64) -> Result<Vec<Fate>, Box<dyn Error>> {
    let parameters = Parameters([("peers".into(), Value::Count(PEERS.into()))].into());
    let settings = Settings {
        topology: Topology::Full,
        plan: trouble(&mut Rng::new(seed)),
        time_limit: Duration::from_secs(20),
        stop: StopRule::TimeLimit,
        check_codec: true,
        ..Settings::new(seed, PEERS)
    };
    let mut simulation = Simulation::<Peer<Member>>::new(Peer::<Member>::config(&parameters)?, settings)?;
    simulation.run();
    let machines = (1..=PEERS).filter_map(|peer| simulation.state(peer)?.machine());
    let fate = |machine: &Machine<Member, Ballot>| Fate {
        state: machine.state(),
        term: machine.data().term,
        led: machine.data().led.clone(),
        steps: machine.trace().iter().map(ToString::to_string).collect(),
    };
    Ok(machines.map(fate).collect())
}

#[allow(dead_code, reason = "unused in the test that includes this file")]
fn main() -> Result<(), Box<dyn Error>> {
    let (mut terms, mut doubled) = (BTreeSet::new(), 0);
    for seed in 0..200 {
        for term in elect(seed)?.iter().flat_map(|member| &member.led) {
            doubled += u32::from(!terms.insert((seed, *term)));
        }
    }
    println!("{} terms with a leader in 200 networks, {doubled} of them with two", terms.len());
    for (member, fate) in (1..).zip(elect(0)?) {
        println!("\nmember {member} of the first network is {} in term {}", fate.state, fate.term);
        fate.steps.iter().for_each(|step| println!("  {step}"));
    }
    Ok(())
}
