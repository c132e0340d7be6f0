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
use rumormill_core::plan::{Conditions, Fault, FaultKind, Latency, Nemesis, Network, Plan};
use rumormill_core::property::{Property, World};
use rumormill_core::{Rng, Seat, Topology};
use rumormill_search::Search;
use rumormill_sim::{Settings, Simulation, StopRule};
use serde::{Deserialize, Serialize};

const PEERS: u32 = 5;

/// The payload of every event: the term, the sender and, for a vote, the candidate that was voted for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Ballot {
    term: u64,
    by: u32,
    to: u32,
}

/// The data of a member's chart.
#[derive(Clone, Debug, Serialize)]
pub struct Member {
    me: u32,
    term: u64,
    /// Whether this member has voted in the current term.
    voted: bool,
    votes: BTreeSet<u32>,
    /// The terms in which this member was the leader.
    pub led: Vec<u64>,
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

    fn properties() -> Vec<Property<Peer<Self>>> {
        let safety = Property::eventually("election_safety", "no term had two leaders", |world| {
            let mut terms = BTreeSet::new();
            machines(world).flat_map(|machine| &machine.data().led).all(|term| terms.insert(term))
        });
        let agreement = Property::eventually("agreement", "all members are in the term of the only leader", |world| {
            let leaders: Vec<_> = machines(world).filter(|machine| machine.state() == "leader").collect();
            leaders.len() == 1 && machines(world).all(|machine| machine.data().term == leaders[0].data().term)
        });
        vec![safety, agreement]
    }
}

/// The machines of all members.
pub fn machines<'a>(world: &World<'a, Peer<Member>>) -> impl Iterator<Item = &'a Machine<Member, Ballot>> {
    world.all().map(|peer| peer.state.machine().unwrap())
}

/// Returns the settings of a run with message loss, partitions and pauses, followed by a fault-free period.
pub fn settings(seed: u64) -> Settings {
    let conditions = Conditions { loss: Rng::new(seed).unit() * 0.2, duplication: 0.1, ..Conditions::default() };
    let latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(30) };
    let (kinds, duration) = (vec![FaultKind::Partition, FaultKind::Pause], Duration::from_secs(12));
    let plan = Plan { network: Network { latency, conditions }, ..Plan::default() }
        .with_nemesis(Nemesis { kinds, settle: Duration::from_secs(3), ..Nemesis::new(duration) })
        .with_fault(duration, Fault::Conditions(Conditions::default()));
    let (time_limit, stop) = (Duration::from_secs(16), StopRule::TimeLimit);
    Settings { topology: Topology::Full, plan, time_limit, stop, ..Settings::new(seed, PEERS) }
}

#[allow(dead_code, reason = "unused in the test that includes this file")]
fn main() -> Result<(), Box<dyn Error>> {
    println!("{}", Search::new::<Peer<Member>>(1..=200, settings).check()?);
    let mut simulation = Simulation::<Peer<Member>>::new(Member::chart()?, settings(1))?;
    simulation.run();
    for machine in (1..=PEERS).filter_map(|peer| simulation.state(peer)?.machine()) {
        let Member { me, term, .. } = machine.data();
        println!("\nmember {me} of the first network is {} in term {term}", machine.state());
        machine.trace().iter().for_each(|step| println!("  {step}"));
    }
    Ok(())
}
