//! Tests peers of different types in one run: two-phase commit, and a broadcast whose sender equivocates.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::property::{Peer, Property, World};
use rumormill_core::testing::{Effect, TestPeer};
use rumormill_core::{
    Byzantine, Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Value, Wire, roles,
};
use rumormill_search::{Counterexample, Finding, Search, Subject};
use rumormill_sim::{Settings, Simulate, StopRule};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Message {
    Prepare,
    Vote(bool),
    Decide(bool),
    Send(u64),
    Echo(u64),
}

impl Wire for Message {}

/// Commits once a quorum of the storage nodes votes for it. Aborts on a timeout or on request.
#[derive(Clone, Debug, Default)]
struct Coordinator {
    votes: u64,
    decision: Option<bool>,
}

#[derive(Clone, Debug)]
struct Timeout;

#[derive(Debug)]
struct Abort;

impl Coordinator {
    fn decide(&mut self, cx: &mut Context<'_, Self>, commits: bool) {
        if self.decision.is_none() {
            self.decision = Some(commits);
            cx.send_all(cx.peer_ids(2..=4), &Message::Decide(commits));
            cx.indicate(commits);
        }
    }
}

impl Protocol for Coordinator {
    type Config = u64;
    type Message = Message;
    type Timer = Timeout;
    type Request = Abort;
    type Indication = bool;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.send_all(cx.peer_ids(2..=4), &Message::Prepare);
        cx.set_timer(Duration::from_secs(1), Timeout);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, message: Message) {
        self.votes += u64::from(message == Message::Vote(true));
        if self.votes == *cx.config {
            self.decide(cx, true);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, _: Timeout) {
        self.decide(cx, false);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, _: Abort) {
        self.decide(cx, false);
    }
}

/// Votes at random, and learns the outcome.
#[derive(Clone, Debug, Default)]
struct Storage {
    vote: Option<bool>,
    outcome: Option<bool>,
}

impl Protocol for Storage {
    type Config = u64;
    type Message = Message;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if let Message::Decide(commits) = message {
            self.outcome = Some(commits);
        } else {
            let vote = *self.vote.insert(cx.rng.chance(0.7));
            cx.send(from, Message::Vote(vote));
        }
    }
}

roles! {
    #[derive(Clone, Debug)]
    enum Commit {
        Coordinator(Coordinator),
        Storage(Storage),
    }
}

impl Launch for Commit {
    fn config(parameters: &Parameters) -> Result<u64, ParameterError> {
        parameters.count("quorum")
    }

    fn peer(_: &u64, seat: Seat) -> Self {
        if seat.peerid == 1 { Self::Coordinator(Coordinator::default()) } else { Self::Storage(Storage::default()) }
    }

    fn debug_view(&self) -> Option<String> {
        Some(format!("{self:?}"))
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::never_each("veto", "a node commits against its vote", |peer: &Peer<'_, Self>| {
                peer.as_role::<Storage>()
                    .is_some_and(|it| it.state.vote == Some(false) && it.state.outcome == Some(true))
            }),
            Property::eventually("decided", "three nodes know the outcome", |world: &World<'_, Self>| {
                world.peers_of::<Storage>().filter(|peer| peer.state.outcome.is_some()).count() == 3
            }),
        ]
    }
}

/// Delivers the value of peer 1 once a quorum echoes it or, if the quorum is 0, as soon as it arrives.
#[derive(Clone, Debug, Default)]
struct Member {
    echoes: BTreeMap<PeerId, u64>,
    delivered: Option<u64>,
}

impl Protocol for Member {
    type Config = u64;
    type Message = Message;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if cx.me == PeerId(1) {
            cx.send_all(cx.peer_ids(1..=4), &Message::Send(0));
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Send(value) if *cx.config == 0 => self.delivered = Some(value),
            Message::Send(value) => cx.send_all(cx.peer_ids(1..=4), &Message::Echo(value)),
            Message::Echo(value) => {
                self.echoes.entry(from).or_insert(value);
                if self.echoes.values().filter(|&&echo| echo == value).count() as u64 >= *cx.config {
                    self.delivered.get_or_insert(value);
                }
            }
            _ => {}
        }
    }
}

roles! {
    #[derive(Clone, Debug)]
    enum Broadcast {
        Member(Member),
        Liar(Byzantine<Member>),
    }
}

impl Launch for Broadcast {
    fn config(parameters: &Parameters) -> Result<u64, ParameterError> {
        parameters.count("quorum")
    }

    fn peer(_: &u64, seat: Seat) -> Self {
        if seat.peerid > 1 {
            return Self::Member(Member::default());
        }
        Self::Liar(Byzantine::new(Member::default(), |cx, _, message| match message {
            Message::Send(_) => Some(Message::Send(cx.rng.below(2))),
            _ => Some(Message::Echo(cx.rng.below(2))),
        }))
    }

    fn debug_view(&self) -> Option<String> {
        Some(format!("{self:?}"))
    }

    fn properties() -> Vec<Property<Self>> {
        let values = |world: &World<'_, Self>| {
            world.peers_of::<Member>().filter_map(|peer| peer.state.delivered).collect::<BTreeSet<_>>().len()
        };
        vec![
            Property::always("consistency", "honest peers deliver the same value", move |world| values(world) <= 1),
            Property::always("silence", "no honest peer delivers", move |world| values(world) == 0),
            Property::always("three_honest", "the liar is left out", |world: &World<'_, Self>| {
                world.peers_of::<Member>().all(|peer| peer.seat.peerid > 1)
            }),
        ]
    }
}

/// Searches runs of four peers for a violation of one of these properties.
fn search<P: Simulate>(properties: &[&str], quorum: u64) -> Option<Box<Counterexample>> {
    let parameters = Parameters([("quorum".into(), Value::Count(quorum))].into());
    let settings = Settings { parameters, stop: StopRule::TimeLimit, ..Settings::new(1, 4) };
    let subject = Subject::new(P::properties().into_iter().filter(|it| properties.contains(&it.name)).collect());
    Search::of(subject, 1..=100, |_| settings.clone()).threads(1).run().finding.map(|finding| match finding {
        Finding::Counterexample(found) => found,
        other => panic!("{other:?}"),
    })
}

#[test]
fn a_coordinator_must_wait_for_all_storage_nodes() {
    assert!(search::<Commit>(&["veto", "decided"], 3).is_none());
    let text = search::<Commit>(&["veto"], 2).unwrap().explanation.join("\n");
    let (_, states) = text.split_once("Final states").unwrap();
    for shown in ["Coordinator", "decision", "Storage", "outcome"] {
        assert!(states.contains(shown), "{text}");
    }
}

#[test]
fn equivocation_breaks_a_broadcast_unless_echo_quorums_share_an_honest_peer() {
    for quorum in [0, 2] {
        let text = search::<Broadcast>(&["consistency"], quorum).unwrap().explanation.join("\n");
        assert!(text.contains("Send(0)") && text.contains("Send(1)") && text.contains("Liar"), "{text}");
    }
    assert!(search::<Broadcast>(&["consistency", "three_honest"], 3).is_none());
    assert!(search::<Broadcast>(&["silence"], 3).is_some(), "the quorum of 3 is reached in some run");
}

#[test]
fn a_request_reaches_only_a_role_of_its_type() {
    let request = |role: Commit| TestPeer::new(role, 3, PeerId(1), &[]).activate(|peer, cx| peer.on_request(cx, Abort));
    let effects = request(Commit::Coordinator(Coordinator::default()));
    assert!(matches!(effects.last(), Some(Effect::Indicate(it)) if format!("{it:?}") == "false"), "{effects:?}");
    let effects = request(Commit::Storage(Storage::default()));
    assert!(format!("{effects:?}").contains("Storage ignores requests"), "{effects:?}");
}

#[test]
fn a_byzantine_peer_drops_messages_by_receiver_and_keeps_its_timers() {
    let liar = Byzantine::new(Coordinator::default(), |_, to, message| (to == PeerId(3)).then_some(message));
    let mut peer = TestPeer::new(liar, 3, PeerId(1), &[]);
    let effects = peer.start();
    assert!(matches!(effects[..], [Effect::SetTimer { .. }, Effect::Send { to: PeerId(3), .. }]), "{effects:?}");
    let effects = peer.timer(Timeout);
    assert!(matches!(effects[..], [Effect::Send { to: PeerId(3), .. }, Effect::Indicate(false)]), "{effects:?}");
}
