//! Links with sessions: their guarantees under random faults, and how failures in that mode are shrunk and explained.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, Intercept, Messages, Nemesis, Peers, Plan};
use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Link, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_search::{Finding, Search, Subject};
use rumormill_sim::{Settings, Simulation, StopRule};
use rumormill_test_kit::scaled;
use serde::{Deserialize, Serialize};

use crate::beacon::{Beacon, peers, run, with};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

const SESSIONS: (u64, Fault) = (0, Fault::Sessions { timeout: ms(50) });

/// The number of a message, counted from the sender's start or last change of the link, and that epoch's random id.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Numbered {
    epoch: u64,
    number: u32,
}

impl Wire for Numbered {}

/// Sends numbered messages while it believes a link to be up, and notes every breach of a session's guarantees.
#[derive(Clone, Debug, Default, Serialize)]
struct Stream {
    /// For each link that is up: the epoch and number of the last message received, and of the last one sent.
    links: BTreeMap<u64, (Option<u64>, u32, u64, u32)>,
    changes: Vec<(u64, bool)>,
    senders: BTreeSet<u64>,
    breach: Option<String>,
}

impl Protocol for Stream {
    type Config = ();
    type Message = Numbered;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.done();
        cx.set_timer(ms(15), ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        // The write holds the messages back, so that a link can change before they leave.
        cx.persist(b"tick", b"");
        for (&to, (.., epoch, sent)) in &mut self.links {
            *sent += 1;
            cx.send(PeerId(to), Numbered { epoch: *epoch, number: *sent });
        }
        cx.set_timer(ms(15), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, from: PeerId, Numbered { epoch, number }: Numbered) {
        let is_next = self.links.get_mut(&from.0).is_some_and(|(known, received, ..)| {
            *received += 1;
            *known.get_or_insert(epoch) == epoch && *received == number
        });
        self.senders.insert(from.0);
        if !is_next {
            self.breach = Some(format!("message {number} from peer {} is not the next of a session", from.0));
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.changes.push((peer.0, link == Link::Up));
        self.senders.remove(&peer.0);
        match link {
            Link::Up if self.links.insert(peer.0, (None, 0, cx.rng.next_u64(), 0)).is_some() => {
                self.breach = Some("a link came up twice".into());
            }
            Link::Up => {}
            Link::Down => _ = self.links.remove(&peer.0),
        }
    }
}

impl Launch for Stream {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::<Self>::never_each("in_order", "a session breaks its guarantees", |it| it.state.breach.clone()),
            Property::<Self>::eventually_each(
                "reconnects",
                "it hears from all others in their current sessions",
                |it| it.state.senders.len() as u32 + 1 == it.seat.peers,
            ),
        ]
    }
}

fn streams(seed: u64, plan: Plan) -> Settings {
    Settings { plan, ..Settings::new(seed, 3) }
}

fn under_nemesis(seed: u64) -> Settings {
    // A message that is lost five times arrives after 16 latencies of up to 50 ms, and holds up its session until then.
    let mut nemesis = Nemesis::new(ms(600));
    nemesis.settle = ms(1_500);
    let mut settings = streams(seed, Plan::default().with_fault(ms(0), SESSIONS.1).with_nemesis(nemesis));
    settings.plan.disk.latency = ms(seed % 3 * 10);
    settings
}

#[test]
fn sessions_are_ordered_and_reliable_under_all_faults() {
    let summary = Search::new::<Stream>(1..=scaled(96, 1000), under_nemesis).check().unwrap();
    assert!(summary.dropped > 0 && summary.crashes > 0 && summary.branches > 0, "{summary}");
    assert!(summary.activity.handlers.link > 8 * summary.seeds, "{summary}");
}

#[test]
fn concrete_plan_reproduces_a_run_with_sessions() {
    for seed in 1..=30 {
        let mut adaptive = Simulation::<Stream>::new((), under_nemesis(seed)).unwrap();
        let report = adaptive.run();
        let concrete = Settings { plan: adaptive.concrete_plan(), threads: 2, ..under_nemesis(seed) };
        assert_eq!(Simulation::<Stream>::new((), concrete).unwrap().run().digest, report.digest, "seed {seed}");
    }
}

#[test]
fn a_nemesis_stalls_no_session_after_its_end() {
    let mut holds = 0;
    for seed in 1..=60 {
        let plan = Plan::default().with_sessions().with_nemesis(Nemesis::new(ms(1_000)));
        let mut simulation = Simulation::<Stream>::new((), streams(seed, plan)).unwrap();
        simulation.run();
        for timed in simulation.concrete_plan().faults {
            let Fault::Intercept { messages, action } = timed.fault else { continue };
            assert!(!matches!(action, Intercept::DelayNext(_)), "seed {seed}: such delays add up in a session");
            assert!(action != Intercept::DropNext || timed.at < ms(1_000), "seed {seed}: a drop breaks a session");
            if let (Intercept::HoldFor(span), Some(_)) = (action, messages.kind) {
                assert!(timed.at + span <= ms(1_000).max(timed.at + Duration::from_nanos(1)), "seed {seed}");
                holds += 1;
            }
        }
    }
    assert!(holds > 10, "{holds}");
}

#[test]
fn on_link_is_called_only_with_sessions_and_each_side_learns_in_its_own_time() {
    let changes = |plan: Plan, millis| {
        let settings = Settings { stop: StopRule::TimeLimit, time_limit: ms(millis), ..streams(1, plan) };
        let mut simulation = Simulation::<Stream>::new((), settings).unwrap();
        simulation.run();
        [(1, 2), (2, 1)].map(|(peer, other)| {
            let changes = simulation.state(peer).unwrap().changes.iter();
            changes.filter(|change| change.0 == other).map(|change| change.1).collect::<Vec<_>>()
        })
    };
    let plan = Plan::default().with_partition(ms(100)..ms(900), peers([1]));
    assert_eq!(changes(plan.clone(), 2000), [[false; 0]; 2]);
    let plan = plan.with_sessions();
    assert_eq!(changes(plan.clone(), 100), [[true]; 2]);
    assert_eq!(changes(plan.clone(), 899), [[true, false]; 2]);
    assert_eq!(changes(plan.clone(), 2000), [[true, false, true]; 2]);
    assert!((100..700).step_by(5).any(|millis| matches!(changes(plan.clone(), millis), [one, other] if one != other)));
}

#[test]
fn a_kill_closes_a_session_before_a_power_cut_would_be_noticed() {
    let seeds_that_notice = |fault: Fault| {
        let has_noticed = |seed: &u64| {
            let plan = Plan::default().with_fault(ms(0), Fault::Sessions { timeout: ms(5_000) });
            let settings = streams(*seed, plan.with_fault(ms(200), fault.clone()));
            let settings = Settings { stop: StopRule::TimeLimit, time_limit: ms(260), ..settings };
            let mut simulation = Simulation::<Stream>::new((), settings).unwrap();
            simulation.run();
            simulation.state(2).unwrap().changes.contains(&(1, false))
        };
        (1..=10).filter(has_noticed).count()
    };
    let peers = || peers([1]);
    assert_eq!(seeds_that_notice(Fault::Kill { peers: peers() }), 10);
    assert!(seeds_that_notice(Fault::Crash { peers: peers() }) < 3);
}

#[test]
fn random_loss_duplication_and_reordering_only_delay_a_session() {
    let conditions =
        Conditions { loss: 0.1, duplication: 0.5, reordering: 0.5, reordering_by: ms(250), ..Default::default() };
    let beats = |settings| run(Settings { time_limit: ms(3000), ..settings }).state(1).unwrap().beats_from(2);
    assert!(!beats(with([(0, Fault::Conditions(conditions))])).is_sorted());
    assert_eq!(beats(with([SESSIONS, (0, Fault::Conditions(conditions))]))[..25], Vec::from_iter(1..=25));
}

#[test]
fn a_delay_holds_up_later_messages_and_a_drop_loses_them() {
    let next =
        |action| Fault::Intercept { messages: Messages { from: peers([2]), to: peers([1]), kind: None }, action };
    let delay = (150, next(Intercept::DelayNext(ms(250))));
    let beats = |settings| run(settings).state(1).unwrap().beats_from(2);
    assert_eq!(beats(with([delay.clone()])), [1, 3, 4, 2, 5, 6, 7, 8, 9]);
    assert_eq!(beats(with([SESSIONS, delay.clone()])), [1, 2, 3, 4, 5, 6, 7, 8, 9]);
    let dropped = with([(0, Fault::Sessions { timeout: ms(10) }), delay, (400, next(Intercept::DropNext))]);
    assert_eq!(beats(dropped), [1, 5, 6, 7, 8, 9]);
}

#[test]
fn a_failure_keeps_its_sessions_through_shrinking_and_shows_the_changes_of_links() {
    let property = Property::<Stream>::never_each("one_session", "a link comes up again", |peer| {
        let ups = |other| peer.state.changes.iter().filter(|change| **change == (other, true)).count();
        peer.state.senders.iter().find(|&&other| ups(other) > 1).map(|other| format!("peer {other} has reconnected"))
    });
    let subject = Subject::new(vec![property]).with_serialized_states::<Stream>();
    let Some(Finding::Counterexample(found)) = Search::of(subject, 1..=50, under_nemesis).run().finding else {
        panic!("no link came up again");
    };
    assert!(found.settings.plan.faults.iter().any(|timed| timed.fault == SESSIONS.1), "{found}");
    let text = found.explanation.join("\n");
    assert!(found.story.is_sufficient && text.contains("notices that it is not connected to peer"), "{text}");
    assert!(!text.contains("is not the next of a session"), "the replay skipped a message:\n{text}");
}

#[test]
fn invalid_uses_of_sessions_are_refused() {
    let error = |settings| Simulation::<Beacon>::new((), settings).err().unwrap().to_string();
    let late = "plan.faults[0]: sessions() applies to the whole run; give it once, at time 0";
    assert_eq!(error(with([(1, SESSIONS.1)])), late);
    assert_eq!(error(with([SESSIONS, SESSIONS])), late.replace("[0]", "[1]"));
    assert!(error(with([(0, Fault::Sessions { timeout: ms(0) })])).contains("at least 1 ms"));
    let mut simulation = Simulation::<Beacon>::new((), with([(5, Fault::Crash { peers: Peers::All })])).unwrap();
    assert!(simulation.inject(SESSIONS.1).unwrap_err().to_string().contains("add it to the plan"));
    assert!(run(with([SESSIONS])).save().unwrap_err().to_string().contains("sessions"));
}
